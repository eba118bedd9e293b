//! What is written while members are of several versions.

use crate::support::Cluster;
use cluster::state::level::LEVEL;
use cluster::*;

#[test]
fn what_is_new_is_written_once_all_members_read_it() {
    let mut cluster = Cluster::with_nodes(0);
    assert_eq!((cluster.state.level(), cluster.state.rise([1, 2, 3])), (1, None));
    for member in 1..=3 {
        let said = cluster.state.announcement(member, false).expect("it is not known yet");
        assert_eq!(cluster.state.rise([1, 2, 3]), None, "member {member} is of an earlier version");
        cluster.ask(said).unwrap();
        assert_eq!(cluster.state.announcement(member, false), None, "it is said once");
    }
    let rise = cluster.state.rise([1, 2, 3]).unwrap();
    assert_eq!(rise, Command::Raise { level: LEVEL });
    cluster.ask(rise).unwrap();
    assert_eq!((cluster.state.level(), cluster.state.rise([1, 2, 3])), (LEVEL, None));
    // One that joins says it first; what is written already stays.
    assert_eq!(cluster.state.rise([1, 2, 3, 4]), None);
    assert_eq!(cluster.ask(Command::Raise { level: 1 }).unwrap_err(), Rejected::Nothing);
}

#[test]
fn a_member_that_holds_keeps_what_is_written_as_it_was() {
    let mut cluster = Cluster::with_nodes(0);
    let says = |cluster: &mut Cluster, member: u64, holds: bool| {
        let said = cluster.state.announcement(member, holds).expect("it is not known yet");
        cluster.ask(said.clone()).unwrap();
        said
    };
    assert_eq!(says(&mut cluster, 1, true), Command::Announce { member: 1, level: LEVEL }, "there was nothing before");
    cluster.ask(Command::Raise { level: LEVEL - 1 }).unwrap();
    says(&mut cluster, 2, true);
    says(&mut cluster, 3, false);
    assert_eq!(cluster.state.rise([1, 2, 3]), None);
    assert_eq!(cluster.state.announcement(2, true), None);
    says(&mut cluster, 2, false);
    assert_eq!(cluster.state.rise([1, 2, 3]), Some(Command::Raise { level: LEVEL }));
}

#[test]
fn a_member_that_is_taken_back_holds_the_level_down() {
    let mut cluster = Cluster::with_nodes(0);
    for (member, level) in [(1, LEVEL), (2, LEVEL), (3, LEVEL), (2, 1)] {
        cluster.ask(Command::Announce { member, level }).unwrap();
    }
    assert_eq!(cluster.state.rise([1, 2, 3]), None);
}
