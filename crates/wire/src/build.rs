//! The versions of this binary, of servers and of agents.
//!
//! Every release up to 0.4.0 reports the version 0.1.0, so other facts identify those.

use crate::v3;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// What the first four releases report.
const UNNUMBERED: &str = "0.1.0";

/// The last release that reports [`UNNUMBERED`].
const LAST_UNNUMBERED: &str = "0.4.0";

/// The releases that report [`UNNUMBERED`], by format version.
const RELEASES: [(u32, &str); 3] = [(10, "0.2.0"), (11, "0.3.0"), (12, LAST_UNNUMBERED)];

/// Returns what `ekiden --version` prints after the name. The CLI's `packages.sh` and `scripts/deb` parse it.
pub fn version_text(commit: Option<&str>) -> String {
    Build::own(commit).to_string()
}

/// What is known about a binary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Build {
    pub version: String,
    /// Whether it may also be any earlier release.
    pub or_earlier: bool,
    pub format_version: Option<u32>,
    pub commit: Option<String>,
}

impl Build {
    pub fn own(commit: Option<&str>) -> Self {
        Self::reported(env!("CARGO_PKG_VERSION"), Some(model::FORMAT_VERSION), commit)
    }

    pub fn of_server(server: &v3::MemberState) -> Self {
        Self::reported(&server.version, server.format_version, server.commit.as_deref())
    }

    fn of_agent(versions: &BTreeMap<String, String>) -> Option<Self> {
        let get = |key: &str| versions.get(key).map(String::as_str);
        Some(match get("agent")? {
            UNNUMBERED if get("protocol").is_some() => Self::reported(LAST_UNNUMBERED, None, None),
            UNNUMBERED => Self { or_earlier: true, ..Self::reported("0.3.0", None, None) },
            version => Self::reported(version, get("format").and_then(|number| number.parse().ok()), get("commit")),
        })
    }

    pub fn reported(version: &str, format_version: Option<u32>, commit: Option<&str>) -> Self {
        let (version, or_earlier) = match RELEASES.iter().find(|release| Some(release.0) == format_version) {
            _ if version != UNNUMBERED => (version, false),
            Some(release) => (release.1, false),
            None => (LAST_UNNUMBERED, true),
        };
        Self { version: version.to_owned(), or_earlier, format_version, commit: commit.map(str::to_owned) }
    }

    /// Returns the parts of the version, for ordering.
    pub fn numbers(&self) -> Vec<u64> {
        self.version.split(['.', '-', '+']).map_while(|part| part.parse().ok()).collect()
    }

    /// Returns whether the two are known to be different builds.
    pub fn differs_from(&self, other: &Self) -> bool {
        let includes = |range: &Self, build: &Self| range.or_earlier && build.numbers() <= range.numbers();
        (self.version != other.version && !includes(self, other) && !includes(other, self))
            || self.format_version.zip(other.format_version).is_some_and(|(own, other)| own != other)
            || self.commit.as_ref().zip(other.commit.as_ref()).is_some_and(|(own, other)| own != other)
    }
}

impl fmt::Display for Build {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}{}", self.version, if self.or_earlier { " or earlier" } else { "" })?;
        let commit = self.commit.iter().map(|commit| format!("commit {commit}"));
        let details: Vec<_> =
            commit.chain(self.format_version.map(|number| format!("format version {number}"))).collect();
        if details.is_empty() { Ok(()) } else { write!(formatter, " ({})", details.join(", ")) }
    }
}

/// Returns the builds of the servers that reported one, oldest first.
pub fn of_servers(members: &[v3::Member]) -> Vec<Build> {
    let mut builds: Vec<_> = members.iter().filter_map(|member| member.state.as_ref()).map(Build::of_server).collect();
    builds.sort_by_key(|build| (build.numbers(), build.format_version));
    builds
}

/// Returns what an upgrade has left to do, each with its fix. The CLI calls this too, while the leader is not upgraded.
pub fn differences<'a>(
    members: &[v3::Member],
    agents: impl Iterator<Item = (&'a str, &'a BTreeMap<String, String>)>,
    written_format: Option<u32>,
) -> Vec<(String, &'static str)> {
    let (servers, mut found) = (of_servers(members), Vec::new());
    let Some(newest) = servers.last() else { return found };
    if servers.iter().any(|server| servers.iter().any(|other| other.differs_from(server))) {
        let all: BTreeSet<String> = servers.iter().map(Build::to_string).collect();
        let all = all.into_iter().collect::<Vec<_>>().join(", ");
        found.push((format!("servers run different versions: {all}"), "finish the upgrade"));
    } else if let Some((written, supported)) = written_format.zip(newest.format_version)
        && written < supported
        && servers.len() == members.len()
    {
        found.push((
            format!("the cluster still uses format version {written}, although its servers support {supported}"),
            "once you no longer need to downgrade, remove `pin_format_version` and restart that server",
        ));
    }
    for (node, versions) in agents {
        let is_other = |agent: &Build| servers.iter().all(|server| server.differs_from(agent));
        let Some(agent) = Build::of_agent(versions).filter(is_other) else { continue };
        let fix = if agent.numbers() > newest.numbers() {
            "upgrade the servers"
        } else {
            "install the servers' binary there and restart the agent; its containers keep running"
        };
        found.push((format!("the agent on {node} is version {agent}, but the cluster is {newest}"), fix));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    type Server = (&'static str, Option<u32>, Option<&'static str>);

    const CURRENT: Server = ("0.5.0", Some(13), Some("aa"));

    /// Returns the differences among two servers and one agent.
    fn found(servers: [Server; 2], agent: &[(&str, &str)], written_format: u32) -> String {
        let members = servers.map(|(version, format_version, commit)| {
            let (version, commit) = (version.to_owned(), commit.map(str::to_owned));
            let state = Some(v3::MemberState { version, commit, format_version, ..v3::MemberState::default() });
            v3::Member { state, ..v3::Member::default() }
        });
        let versions = agent.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())).collect();
        let all = differences(&members, [("a", &versions)].into_iter(), Some(written_format));
        if all.is_empty() { "none".to_owned() } else { all.into_iter().map(|(what, _)| what).collect() }
    }

    #[test]
    fn compares_the_version_format_and_commit_of_servers() {
        for (other, expected) in [
            (CURRENT, "none"),
            (("0.5.0", Some(13), None), "none"),
            (("0.5.0", Some(13), Some("bb")), "different versions"),
            (("0.5.0", Some(14), None), "different versions"),
            (("0.1.0", Some(12), None), "different versions: 0.4.0 (format version 12), 0.5.0"),
            (("0.1.0", Some(11), None), "different versions: 0.3.0 (format version 11), 0.5.0"),
            (("0.1.0", None, None), "different versions: 0.4.0 or earlier, 0.5.0"),
        ] {
            let found = found([CURRENT, other], &[], 13);
            assert!(found.contains(expected), "{found}");
        }
        assert!(
            found([("0.10.0", None, None), ("0.9.0", None, None)], &[("agent", "0.8.0")], 13)
                .ends_with("the cluster is 0.10.0")
        );
        assert!(found([CURRENT; 2], &[], 12).contains("still uses format version 12"));
    }

    #[test]
    fn names_an_agent_only_if_it_is_known_to_differ() {
        for (agent, expected) in [
            (&[("agent", "0.1.0")][..], "is version 0.3.0 or earlier,"),
            (&[("agent", "0.1.0"), ("protocol", "3")], "is version 0.4.0,"),
            (&[("agent", "0.5.0"), ("format", "14")], "is version 0.5.0 (format version 14),"),
            (&[("agent", "0.5.0"), ("commit", "aa")], "none"),
        ] {
            let found = found([CURRENT; 2], agent, 13);
            assert!(found.contains(expected), "{found}");
        }
        assert!(!found([("0.1.0", None, None); 2], &[("agent", "0.1.0")], 12).contains("agent"));
    }
}
