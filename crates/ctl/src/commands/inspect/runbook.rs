//! `ekiden cluster runbook`: the alert runbooks, embedded so that they work offline.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::Table;
use clap::Args;
use serde_json::json;
use wire::problem_kinds;

/// Print the runbook for an alert or a problem code, or list the runbooks. Works without a cluster.
#[derive(Clone, Debug, Args)]
pub struct Runbook {
    /// The alert or problem code, such as EkidenNodeLost or two-servers
    #[arg(value_name = "ALERT")]
    name: Option<String>,
}

/// A runbook.
#[derive(Clone, Copy)]
struct Page {
    /// The alert's name, or else the problem's code.
    name: &'static str,
    /// Markdown, with the name as its heading and one sentence per line.
    text: &'static str,
}

macro_rules! pages {
    ($($name:ident)*) => {
        &[$(Page {
            name: stringify!($name),
            text: include_str!(concat!("../../../../../docs/runbooks/", stringify!($name), ".md")),
        }),*]
    };
}

/// The alerts that belong to no kind of problem.
const OTHER_ALERTS: &[Page] = pages! {
    EkidenNoLeader EkidenCommandsRefused EkidenDiskSlow EkidenCertificateRunsOut EkidenErrors EkidenAgentDown
    EkidenOutOfMemory EkidenMemoryNearLimit EkidenCpuShort EkidenProblem
};

/// Returns the runbooks by name.
fn all() -> Vec<Page> {
    let mut pages: Vec<_> = problem_kinds::Kind::ALL.iter().copied().map(Page::of).collect();
    pages.extend(OTHER_ALERTS);
    pages.sort_by_key(|page| page.name);
    pages.dedup_by_key(|page| page.name);
    pages
}

impl Page {
    fn of(kind: problem_kinds::Kind) -> Self {
        Self { name: kind.declaration().page, text: kind.declaration().runbook }
    }

    /// Returns the first sentence.
    fn summary(&self) -> &'static str {
        self.text.lines().skip(1).find(|it| !it.is_empty()).unwrap_or_default()
    }
}

impl Runbook {
    pub(crate) fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if let Some(name) = &self.name {
            let page = find(name)?;
            return if session.is_json() {
                session.json(&json!({ "alert": page.name, "text": page.text }))
            } else {
                session.data(page.text)
            };
        }
        if session.is_json() {
            let all: Vec<_> = all().iter().map(|it| json!({ "alert": it.name, "text": it.text })).collect();
            return session.json(&all);
        }
        let mut table = Table::new(&["ALERT", "SUMMARY|WHAT IT MEANS"]);
        for it in all() {
            table.row(vec![it.name.into(), it.summary().into()]);
        }
        session.table(&table, "")
    }
}

/// Finds a runbook, ignoring case and the `Ekiden` prefix.
fn find(typed: &str) -> Result<Page> {
    let plain = |it: &str| {
        let it = it.to_lowercase().replace(['-', '_', ' '], "");
        it.strip_prefix("ekiden").unwrap_or(&it).to_owned()
    };
    let by_name = all().into_iter().find(|page| plain(page.name) == plain(typed));
    by_name.or_else(|| problem_kinds::Kind::parse(typed).map(Page::of)).ok_or_else(|| {
        let err = Error::new(Kind::NotFound, format!("no runbook for `{typed}`"));
        err.hint("list the runbooks with `ekiden cluster runbook`")
    })
}
