//! `ekiden perf run`.

mod copies;
mod definition;
mod load;
mod readings;

use super::gate::Gate;
use super::output::Subject;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use copies::Copies;
use load::Load;
use perf::measured::Pair;
use std::time::Duration;
use wire::v3::{VersionInfo, VersionList};

/// Compare two images of an app on the cluster under the same load, and fail if the second is worse.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Run {
    /// The app; both sides use its current definition with a different image
    #[arg(long, value_name = "ID", value_parser = text::id)]
    app: String,
    /// The image under test
    #[arg(long, value_name = "IMAGE")]
    child: String,
    /// The baseline image, or an app version that has it [default: that of the nearest ancestor commit, or else the
    /// current version]
    #[arg(long, value_name = "VERSION|IMAGE")]
    parent: Option<String>,
    /// The name to use in reports [default: the app ID]
    #[arg(long)]
    name: Option<String>,
    /// Fail if an instance is not healthy within this time
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = wire::time::parse_duration)]
    timeout: Duration,
    #[command(flatten)]
    load: Load,
    #[command(flatten)]
    gate: Gate,
}

const AFTER_HELP: &str = "\
Each run uses a new instance on the same node, in a temporary environment that is removed afterwards, even after \
Ctrl-C. An app without ports, or with --rate 0, is measured per second instead of per request.

  ekiden perf run --app pay/api --child registry.example/pay-api:$SHA --path /orders --rate 100/s

Compares CPU time, memory, network traffic, latencies, errors and start time. CPU time, memory-p95, latency-p95, \
errors and any metric named by --metric can fail. Exit code 7 means that one is significantly worse, by more than \
--fail.";

/// Metrics that only warn unless the user names them, because they are redundant or noisy.
const ONLY_WARN: [&str; 7] = [
    "peak-memory",
    "memory-growth",
    "network-per-request",
    "network-per-second",
    "latency-p50",
    "latency-p99",
    "start-time",
];

/// Limits the search for a version's commit.
const ANCESTORS_MAX: &str = "--max-count=1000";

/// The baseline build.
#[derive(Debug, PartialEq, Eq)]
struct Parent {
    image: String,
    /// Empty if only an image was given.
    version: String,
    sha: String,
}

impl Parent {
    /// Resolves `--parent`. Defaults to the version built from the nearest ancestor, or else the current version.
    fn find(typed: Option<&str>, versions: &[VersionInfo], ancestors: &[&str]) -> Result<Self> {
        let is_version = |it: &str| wire::time::parse(it).is_some();
        let found = match typed {
            Some(image) if !is_version(image) => {
                return Ok(Self { image: image.to_owned(), version: String::new(), sha: String::new() });
            }
            Some(version) => versions.iter().find(|it| it.version == version),
            None => {
                let built_of = |sha: &&str| versions.iter().find(|it| sha_of(it) == *sha);
                ancestors.iter().find_map(built_of).or_else(|| versions.iter().find(|it| it.wanted))
            }
        };
        let found = found.ok_or_else(|| {
            let what = format!("version {} of the app not found", typed.unwrap_or("`current`"));
            Error::new(Kind::NotFound, what).hint("list versions with `ekiden app versions ID -o wide`")
        })?;
        // The tag may point to another image by now.
        let image = match found.digest.as_str() {
            digest if digest.is_empty() || found.image.contains('@') => found.image.clone(),
            digest => format!("{}@{digest}", found.image),
        };
        Ok(Self { image, version: found.version.clone(), sha: sha_of(found).to_owned() })
    }
}

/// Returns a version's commit, or an empty string.
fn sha_of(it: &VersionInfo) -> &str {
    it.provenance.git.as_ref().and_then(|it| it.sha.as_deref()).unwrap_or_default()
}

impl Run {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let app = text::app_id(&self.app);
        let (list, _) = session.request::<VersionList>(Request::get(format!("/v3/apps{app}/versions"))).await?;
        // Prefer an ancestor, because the current version may have changes that the branch lacks, which would skew the
        // comparison.
        let ancestors = session.git(&["rev-list", "--skip=1", ANCESTORS_MAX, "HEAD"]).unwrap_or_default();
        let ancestors: Vec<&str> = ancestors.lines().collect();
        let parent = Parent::find(self.parent.as_deref(), &list.versions, &ancestors)?;
        let of =
            if parent.sha.is_empty() { String::new() } else { format!(", from commit {}", text::line(&parent.sha)) };
        session.note(&format!("the parent is {}{of}", parent.image));
        let images = Pair { parent: parent.image.clone(), child: self.child.clone() };
        let load = self.load.read(session)?;
        let mut copies = Copies::new(session, &app, images, load, self.timeout).await?;
        let name = self.name.clone().unwrap_or_else(|| app.trim_start_matches('/').to_owned());
        let subject = Subject { name, parent_version: parent.version, parent_sha: parent.sha, app: Some(app.clone()) };
        let ended = self.gate.compare(session, &mut copies, &subject, &ONLY_WARN).await;
        copies.remove(session).await;
        ended
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::v3::{Commit, Provenance};

    #[test]
    fn resolves_parent_from_ancestor_current_version_or_image() {
        let version = |version: &str, image: &str, digest: &str, sha: &str| {
            let commit = Commit { sha: Some(sha.to_owned()), ..Commit::default() };
            VersionInfo {
                version: version.to_owned(),
                image: image.to_owned(),
                digest: digest.to_owned(),
                wanted: sha == "c3",
                provenance: Provenance { git: Some(commit), ..Provenance::default() },
                ..VersionInfo::default()
            }
        };
        let [new, old] = ["2026-11-21T05:24:40.000Z", "2026-11-21T05:19:52.000Z"];
        let versions = [version(new, "api:latest", "sha256:12", "c3"), version(old, "api:1", "", "c1")];
        for (typed, ancestors, image, of, sha) in [
            (None, &[][..], "api:latest@sha256:12", new, "c3"),
            (None, &["b7", "c2", "c1", "c0"], "api:1", old, "c1"),
            (None, &["b7", "c3", "c1"], "api:latest@sha256:12", new, "c3"),
            (None, &["of", "another", "clone"], "api:latest@sha256:12", new, "c3"),
            (Some(old), &["c3"], "api:1", old, "c1"),
            (Some("api:0"), &["c3"], "api:0", "", ""),
        ] {
            let expect = Parent { image: image.to_owned(), version: of.to_owned(), sha: sha.to_owned() };
            assert_eq!(Parent::find(typed, &versions, ancestors).unwrap(), expect, "{typed:?} {ancestors:?}");
        }
        let unknown = Parent::find(Some("2026-11-21T05:19:53.000Z"), &versions, &[]).unwrap_err();
        assert_eq!(unknown.kind, Kind::NotFound);
    }
}
