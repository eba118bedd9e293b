//! The format version in clusters with mixed server versions.

use crate::support::Cluster;
use cluster::state::level::LEVEL;
use cluster::*;

#[test]
fn format_version_rises_once_all_servers_support_it() {
    let mut cluster = Cluster::with_nodes(0);
    assert_eq!((cluster.state.level(), cluster.state.rise([1, 2, 3])), (1, None));
    for member in 1..=3 {
        let said = cluster.state.announcement(member, false).expect("it is not known yet");
        assert_eq!(cluster.state.rise([1, 2, 3]), None, "server {member} runs an older version");
        cluster.ask(said).unwrap();
        assert_eq!(cluster.state.announcement(member, false), None, "it is announced once");
    }
    let rise = cluster.state.rise([1, 2, 3]).unwrap();
    assert_eq!(rise, Command::Raise { level: LEVEL });
    cluster.ask(rise).unwrap();
    assert_eq!((cluster.state.level(), cluster.state.rise([1, 2, 3])), (LEVEL, None));
    // A new server must announce its version first. The format version never drops.
    assert_eq!(cluster.state.rise([1, 2, 3, 4]), None);
    assert_eq!(cluster.ask(Command::Raise { level: 1 }).unwrap_err(), Rejected::Nothing);
}

#[test]
fn pinned_server_holds_format_version() {
    let mut cluster = Cluster::with_nodes(0);
    let says = |cluster: &mut Cluster, member: u64, holds: bool| {
        let said = cluster.state.announcement(member, holds).expect("it is not known yet");
        cluster.ask(said.clone()).unwrap();
        said
    };
    assert_eq!(
        says(&mut cluster, 1, true),
        Command::Announce { member: 1, level: LEVEL },
        "a new cluster has no older format to pin"
    );
    cluster.ask(Command::Raise { level: LEVEL - 1 }).unwrap();
    says(&mut cluster, 2, true);
    says(&mut cluster, 3, false);
    assert_eq!(cluster.state.rise([1, 2, 3]), None);
    assert_eq!(cluster.state.announcement(2, true), None);
    says(&mut cluster, 2, false);
    assert_eq!(cluster.state.rise([1, 2, 3]), Some(Command::Raise { level: LEVEL }));
}

#[test]
fn downgraded_server_holds_format_version() {
    let mut cluster = Cluster::with_nodes(0);
    for (member, level) in [(1, LEVEL), (2, LEVEL), (3, LEVEL), (2, 1)] {
        cluster.ask(Command::Announce { member, level }).unwrap();
    }
    assert_eq!(cluster.state.rise([1, 2, 3]), None);
}
