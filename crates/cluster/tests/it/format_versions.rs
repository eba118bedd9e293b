//! The format version in clusters with mixed server versions.

use crate::support::Cluster;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::*;

#[test]
fn format_version_rises_once_all_servers_support_it() {
    let mut cluster = Cluster::with_nodes(0);
    assert_eq!((cluster.state.format_version(), cluster.state.format_upgrade([1, 2, 3])), (1, None));
    for member in 1..=3 {
        let output = cluster.state.announcement(member, false).expect("it is not known yet");
        assert_eq!(cluster.state.format_upgrade([1, 2, 3]), None, "server {member} runs an older version");
        cluster.submit(output).unwrap();
        assert_eq!(cluster.state.announcement(member, false), None, "it is announced once");
    }
    let rise = cluster.state.format_upgrade([1, 2, 3]).unwrap();
    assert_eq!(rise, Command::RaiseFormatVersion { format_version: FORMAT_VERSION });
    cluster.submit(rise).unwrap();
    assert_eq!((cluster.state.format_version(), cluster.state.format_upgrade([1, 2, 3])), (FORMAT_VERSION, None));
    // A new server must announce its version first. The format version never drops.
    assert_eq!(cluster.state.format_upgrade([1, 2, 3, 4]), None);
    assert_eq!(cluster.submit(Command::RaiseFormatVersion { format_version: 1 }).unwrap_err(), Rejected::NoChange);
}

#[test]
fn pinned_server_holds_format_version() {
    let mut cluster = Cluster::with_nodes(0);
    let says = |cluster: &mut Cluster, member: u64, holds: bool| {
        let output = cluster.state.announcement(member, holds).expect("it is not known yet");
        cluster.submit(output.clone()).unwrap();
        output
    };
    assert_eq!(
        says(&mut cluster, 1, true),
        Command::Announce { member: 1, format_version: FORMAT_VERSION },
        "a new cluster has no older format to pin"
    );
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION - 1 }).unwrap();
    says(&mut cluster, 2, true);
    says(&mut cluster, 3, false);
    assert_eq!(cluster.state.format_upgrade([1, 2, 3]), None);
    assert_eq!(cluster.state.announcement(2, true), None);
    says(&mut cluster, 2, false);
    assert_eq!(
        cluster.state.format_upgrade([1, 2, 3]),
        Some(Command::RaiseFormatVersion { format_version: FORMAT_VERSION })
    );
}

#[test]
fn downgraded_server_holds_format_version() {
    let mut cluster = Cluster::with_nodes(0);
    for (member, format_version) in [(1, FORMAT_VERSION), (2, FORMAT_VERSION), (3, FORMAT_VERSION), (2, 1)] {
        cluster.submit(Command::Announce { member, format_version }).unwrap();
    }
    assert_eq!(cluster.state.format_upgrade([1, 2, 3]), None);
}
