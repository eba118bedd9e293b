//! The versions of this binary, of servers and of agents.
//!
//! Every release up to 0.4.0 reports the version 0.1.0, so other facts identify those.

use std::fmt;
use wire::v3;

/// What the first four releases report.
const UNNUMBERED: &str = "0.1.0";

/// The last release that reports [`UNNUMBERED`].
const LAST_UNNUMBERED: &str = "0.4.0";

/// The releases that report [`UNNUMBERED`], by format version.
const RELEASES: [(u32, &str); 3] = [(10, "0.2.0"), (11, "0.3.0"), (12, LAST_UNNUMBERED)];

/// Returns what `ekiden --version` prints after the name. `hosts/scripts/packages.sh` and `scripts/deb` parse it.
pub fn version_text(commit: Option<&str>) -> String {
    Build::own(commit).to_string()
}

/// What is known about a binary.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Build {
    pub(crate) version: String,
    /// Whether it may also be any earlier release.
    pub(crate) or_earlier: bool,
    pub(crate) format_version: Option<u32>,
    pub(crate) commit: Option<String>,
}

impl Build {
    pub(crate) fn own(commit: Option<&str>) -> Self {
        Self::reported(env!("CARGO_PKG_VERSION"), Some(wire::FORMAT_VERSION), commit)
    }

    pub(crate) fn of_server(server: &v3::MemberState) -> Self {
        Self::reported(&server.version, server.format_version, server.commit.as_deref())
    }

    pub(crate) fn of_agent(node: &v3::Node) -> Option<Self> {
        let get = |key: &str| node.versions.get(key).map(String::as_str);
        Some(match get("agent")? {
            UNNUMBERED if get("protocol").is_some() => Self::reported(LAST_UNNUMBERED, None, None),
            UNNUMBERED => Self { or_earlier: true, ..Self::reported("0.3.0", None, None) },
            version => Self::reported(version, get("format").and_then(|number| number.parse().ok()), get("commit")),
        })
    }

    pub(crate) fn reported(version: &str, format_version: Option<u32>, commit: Option<&str>) -> Self {
        let (version, or_earlier) = match RELEASES.iter().find(|release| Some(release.0) == format_version) {
            _ if version != UNNUMBERED => (version, false),
            Some(release) => (release.1, false),
            None => (LAST_UNNUMBERED, true),
        };
        Self { version: version.to_owned(), or_earlier, format_version, commit: commit.map(str::to_owned) }
    }

    /// Returns the parts of the version, for ordering.
    pub(crate) fn numbers(&self) -> Vec<u64> {
        self.version.split(['.', '-', '+']).map_while(|part| part.parse().ok()).collect()
    }

    /// Returns whether the two are known to be different builds.
    pub(crate) fn differs_from(&self, other: &Self) -> bool {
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
