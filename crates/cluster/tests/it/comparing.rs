//! Servers compare state checksums to detect one that has diverged.

use crate::support::{Cluster, app};
use cluster::state::level;
use cluster::*;
use std::collections::BTreeMap;

fn of_three() -> Cluster {
    let mut cluster = Cluster::with_nodes(1);
    for member in 1..=3 {
        cluster.ask(Command::Announce { member, level: level::LEVEL }).unwrap();
    }
    cluster.ask(Command::Raise { level: level::LEVEL }).ok();
    let member = |id: u64| (id, Member { link: format!("10.0.0.{id}:4800"), http: String::new(), disk: id });
    cluster.ask(Command::AddMembers { members: BTreeMap::from([member(1), member(2), member(3)]) }).unwrap();
    cluster
}

fn tell(cluster: &mut Cluster, member: u64, sum: u64) -> Result<Applied, Rejected> {
    let index = cluster.state.comparison().index;
    cluster.ask(Command::Compared { member, index, sum: Sum(sum, 0) })
}

#[test]
fn detects_only_the_diverged_server() {
    let mut cluster = of_three();
    cluster.ask(Command::Compare {}).unwrap();
    let strayed = |it: &Cluster| (1..=3).filter(|id| it.state.has_strayed(*id)).collect::<Vec<_>>();
    tell(&mut cluster, 1, 7).unwrap();
    tell(&mut cluster, 2, 8).unwrap();
    assert_eq!(strayed(&cluster), [0; 0], "a tie is inconclusive");
    assert_eq!(tell(&mut cluster, 2, 7).unwrap_err(), Rejected::Nothing, "a reported checksum cannot be changed");
    tell(&mut cluster, 3, 7).unwrap();
    assert_eq!(strayed(&cluster), [2]);
    // Another format version encodes the same state differently.
    cluster.ask(Command::Announce { member: 2, level: level::LEVEL + 1 }).unwrap();
    assert_eq!(strayed(&cluster), [0; 0]);
    cluster.ask(Command::Compare {}).unwrap();
    let late = Command::Compared { member: 1, index: cluster.state.comparison().index - 1, sum: Sum(1, 1) };
    assert_eq!(cluster.ask(late).unwrap_err(), Rejected::Nothing);
}

#[test]
fn unchanged_state_is_not_compared_again() {
    let mut cluster = of_three();
    for n in 0..100 {
        cluster.put(app(&format!("/a{n}"), 0)).unwrap();
    }
    let now = cluster.state.moment();
    assert!(cluster.state.is_to_be_compared(now));
    cluster.ask(Command::Compare {}).unwrap();
    assert!(!cluster.state.is_to_be_compared(now.plus_ms(600_000)), "nothing has changed");
    for n in 0..100 {
        cluster.put(app(&format!("/b{n}"), 0)).unwrap();
    }
    let asked = cluster.state.comparison().asked;
    assert!(!cluster.state.is_to_be_compared(asked.plus_ms(59_999)));
    assert!(cluster.state.is_to_be_compared(asked.plus_ms(60_000)));
}
