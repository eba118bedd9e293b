//! `ekiden app versions`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Table, Tone};
use crate::text;
use clap::Args;
use serde_json::Value;
use wire::v3::{VersionInfo, VersionList};

/// List an app's versions, newest first, with their author, commit and deployment status.
#[derive(Clone, Debug, Args)]
pub struct Versions {
    /// The app, such as /demo/web
    #[arg(value_parser = text::id)]
    pub(in crate::commands) id: String,
    /// The maximum number of versions to list
    #[arg(long, alias = "max-count", default_value_t = 10, value_name = "N")]
    limit: usize,
}

impl Versions {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let request = Request::get(format!("/v3/apps{}/versions", text::app_id(&self.id)));
        let (list, value) = session.request::<VersionList>(request).await?;
        if session.is_json() {
            let newest: Vec<&Value> = value["versions"].as_array().into_iter().flatten().take(self.limit).collect();
            return session.json(&newest);
        }
        let shown = || list.versions.iter().take(self.limit);
        let has_comments = !session.is_csv() && shown().any(|it| it.provenance.comment.is_some());
        let mut heading = vec!["VERSION", "AGE", "INSTANCES", "IMAGE", "BY", "COMMIT", "DEPLOYMENT", ""];
        heading.extend(has_comments.then_some("COMMENT"));
        let mut table = Table::new(&heading);
        for it in shown() {
            let mut cells = row(session, it);
            cells.extend(has_comments.then(|| it.provenance.comment.as_deref().unwrap_or("-").into()));
            table.row(cells);
        }
        session.table(&table, "No versions.")
    }
}

fn row(session: &Session<'_>, it: &VersionInfo) -> Vec<Cell> {
    /// Long enough to identify a commit.
    const SHORT_SHA: usize = 10;
    let known = |it: Option<&str>| it.unwrap_or("-").to_owned();
    let git = it.provenance.git.as_ref();
    let sha = git.and_then(|it| it.sha.as_deref());
    let sha = sha.map(|it| if session.is_wide() { it } else { it.get(..SHORT_SHA).unwrap_or(it) });
    let commit = [sha, git.and_then(|it| it.branch.as_deref())].into_iter().flatten().collect::<Vec<_>>().join(" ");
    let ci = it.provenance.ci.as_ref().and_then(|it| it.actor.as_deref());
    let by = &it.provenance.requested_by;
    let tone = match it.status.as_deref() {
        None | Some("succeeded") => Tone::Plain,
        Some("running") => Tone::Busy,
        Some(_) => Tone::Bad,
    };
    vec![
        (&it.version).into(),
        Cell::right(session.age(&it.version)),
        Cell::right(it.instances.to_string()),
        if session.is_wide() && !it.digest.is_empty() {
            format!("{}@{}", it.image, it.digest)
        } else {
            it.image.clone()
        }
        .into(),
        known(by.name.as_deref().or(ci).or(by.address.as_deref())).into(),
        known(Some(&*commit).filter(|it| !it.is_empty())).into(),
        Cell::toned(known(it.status.as_deref()), tone),
        Cell::toned(if it.wanted { "current" } else { "" }, Tone::Good),
    ]
}
