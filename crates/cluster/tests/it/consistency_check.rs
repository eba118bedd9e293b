//! Servers compare state checksums to detect one that has diverged.

use crate::support::{Cluster, app};
use cluster::state::format_version;
use cluster::*;
use std::collections::BTreeMap;

fn three_servers() -> Cluster {
    let mut cluster = Cluster::with_nodes(1);
    for member in 1..=3 {
        cluster.submit(Command::Announce { member, format_version: format_version::FORMAT_VERSION }).unwrap();
    }
    cluster.submit(Command::RaiseFormatVersion { format_version: format_version::FORMAT_VERSION }).ok();
    let member = |id: u64| (id, Member { link: format!("10.0.0.{id}:4800"), http: String::new(), disk: id });
    cluster.submit(Command::AddMembers { members: BTreeMap::from([member(1), member(2), member(3)]) }).unwrap();
    cluster
}

fn report_checksum(cluster: &mut Cluster, member: u64, sum: u64) -> Result<Applied, Rejected> {
    let index = cluster.state.comparison().index;
    cluster.submit(Command::Compared { member, index, sum: Hash128(sum, 0) })
}

#[test]
fn detects_only_the_diverged_server() {
    let mut cluster = three_servers();
    cluster.submit(Command::Compare {}).unwrap();
    let strayed = |it: &Cluster| (1..=3).filter(|id| it.state.has_diverged(*id)).collect::<Vec<_>>();
    report_checksum(&mut cluster, 1, 7).unwrap();
    report_checksum(&mut cluster, 2, 8).unwrap();
    assert_eq!(strayed(&cluster), [0; 0], "a tie is inconclusive");
    assert_eq!(
        report_checksum(&mut cluster, 2, 7).unwrap_err(),
        Rejected::NoChange,
        "a reported checksum cannot be changed"
    );
    report_checksum(&mut cluster, 3, 7).unwrap();
    assert_eq!(strayed(&cluster), [2]);
    // Another format version encodes the same state differently.
    cluster.submit(Command::Announce { member: 2, format_version: format_version::FORMAT_VERSION + 1 }).unwrap();
    assert_eq!(strayed(&cluster), [0; 0]);
    cluster.submit(Command::Compare {}).unwrap();
    let late = Command::Compared { member: 1, index: cluster.state.comparison().index - 1, sum: Hash128(1, 1) };
    assert_eq!(cluster.submit(late).unwrap_err(), Rejected::NoChange);
}

#[test]
fn unchanged_state_is_not_compared_again() {
    let mut cluster = three_servers();
    for n in 0..100 {
        cluster.put(app(&format!("/a{n}"), 0)).unwrap();
    }
    let now = cluster.state.moment();
    assert!(cluster.state.is_comparison_due(now));
    cluster.submit(Command::Compare {}).unwrap();
    assert!(!cluster.state.is_comparison_due(now.plus_ms(600_000)), "nothing has changed");
    for n in 0..100 {
        cluster.put(app(&format!("/b{n}"), 0)).unwrap();
    }
    let asked = cluster.state.comparison().asked;
    assert!(!cluster.state.is_comparison_due(asked.plus_ms(59_999)));
    assert!(cluster.state.is_comparison_due(asked.plus_ms(60_000)));
}
