//! Checks that the servers, the agents and the CLI are the same build, and that an upgrade is complete.

use super::checks::{Check, ClusterData, Finding, Severity};
use crate::version::Build;
use std::collections::BTreeSet;
use wire::v3;

pub(super) fn versions(members: &[v3::Member], seen: &ClusterData) -> Vec<Finding> {
    let mut check = Check::new("versions");
    let servers: Vec<Build> = members.iter().filter_map(|member| member.state.as_ref()).map(Build::of_server).collect();
    let Some(newest) = servers.iter().max_by_key(|build| (build.numbers(), build.format_version)) else {
        return Vec::new();
    };
    let is_other = |build: &Build| servers.iter().all(|server| server.differs_from(build));
    if servers.iter().any(|server| servers.iter().any(|other| other.differs_from(server))) {
        let all: BTreeSet<String> = servers.iter().map(Build::to_string).collect();
        let what = format!("servers run different versions: {}", all.into_iter().collect::<Vec<_>>().join(", "));
        check.add(Severity::Odd, what, "finish the upgrade");
    } else if let Some((written, supported)) = seen.format_version.zip(newest.format_version)
        && written < supported
        && servers.len() == members.len()
    {
        check.add(
            Severity::Odd,
            format!("the cluster still uses format version {written}, although its servers support {supported}"),
            "once you no longer need to downgrade, remove `pin_format_version` and restart that server",
        );
    }
    if is_other(&seen.version) {
        let what = format!("the CLI is version {}, but the cluster is {newest}", seen.version);
        check.add(Severity::Odd, what, "use the CLI version that matches the cluster");
    }
    for node in seen.nodes.iter().flatten() {
        if let Some(agent) = Build::of_agent(node).filter(is_other) {
            let what = format!("the agent on {} is version {agent}, but the cluster is {newest}", node.name);
            let remedy = if agent.numbers() > newest.numbers() {
                "upgrade the servers"
            } else {
                "install the servers' binary there and restart the agent; its containers keep running"
            };
            check.add(Severity::Odd, what, remedy);
        }
    }
    check.or(format!("all on {newest}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::inventory::Inventory;

    type Server = (&'static str, Option<u32>, Option<&'static str>);

    const CURRENT: Server = ("0.5.0", Some(13), Some("aa"));

    /// Returns the findings for two servers and one agent.
    fn found(servers: [Server; 2], agent: &[(&str, &str)], format_version: u32) -> String {
        let Inventory { mut members, mut nodes, .. } = Inventory::of(&["a", "b"], &["a"]);
        for (member, (version, format_version, commit)) in members.iter_mut().zip(servers) {
            let (version, commit) = (version.to_owned(), commit.map(str::to_owned));
            member.state = Some(v3::MemberState { version, commit, format_version, ..v3::MemberState::default() });
        }
        nodes[0].versions = agent.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).collect();
        let (version, format_version) = (Build::reported(CURRENT.0, CURRENT.1, CURRENT.2), Some(format_version));
        let seen = ClusterData { nodes: Some(nodes), version, format_version, ..ClusterData::default() };
        versions(&members, &seen).into_iter().map(|finding| finding.what).collect::<Vec<_>>().join("; ")
    }

    #[test]
    fn compares_the_version_format_and_commit_of_servers() {
        for (other, expected) in [
            (CURRENT, "all on 0.5.0 (commit aa, format version 13)"),
            (("0.5.0", Some(13), None), "all on 0.5.0"),
            (("0.5.0", Some(13), Some("bb")), "different versions"),
            (("0.5.0", Some(14), None), "different versions"),
            (("0.1.0", Some(12), None), "different versions: 0.4.0 (format version 12), 0.5.0"),
            (("0.1.0", Some(11), None), "different versions: 0.3.0 (format version 11), 0.5.0"),
            (("0.1.0", None, None), "different versions: 0.4.0 or earlier, 0.5.0"),
        ] {
            let found = found([CURRENT, other], &[], 13);
            assert!(found.contains(expected), "{found}");
        }
        assert!(found([("0.10.0", None, None), ("0.9.0", None, None)], &[], 13).ends_with("the cluster is 0.10.0"));
        assert!(found([CURRENT; 2], &[], 12).contains("still uses format version 12"));
    }

    #[test]
    fn names_an_agent_only_if_it_is_known_to_differ() {
        for (agent, expected) in [
            (&[("agent", "0.1.0")][..], "is version 0.3.0 or earlier,"),
            (&[("agent", "0.1.0"), ("protocol", "3")], "is version 0.4.0,"),
            (&[("agent", "0.5.0"), ("format", "14")], "is version 0.5.0 (format version 14),"),
            (&[("agent", "0.5.0"), ("commit", "aa")], "all on"),
        ] {
            let found = found([CURRENT; 2], agent, 13);
            assert!(found.contains(expected), "{found}");
        }
        assert!(!found([("0.1.0", None, None); 2], &[("agent", "0.1.0")], 12).contains("agent"));
    }
}
