//! `ekiden cluster runbook`: the alert runbooks, embedded so that they work offline.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::Table;
use clap::Args;
use serde_json::json;

/// Print the runbook for an alert, or list the alerts that have one. Works without a cluster.
#[derive(Clone, Debug, Args)]
pub struct Runbook {
    /// The alert, such as EkidenNodeLost or nodelost
    #[arg(value_name = "ALERT")]
    name: Option<String>,
}

/// A runbook.
struct Page {
    /// The alert's name.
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

/// In the order of `deploy/prometheus/alerts.yml`.
const PAGES: &[Page] = pages! {
    EkidenNoLeader EkidenMemberDown EkidenCommandsRefused EkidenDiskSlow EkidenClocksApart EkidenCertificateRunsOut
    EkidenBackupOld EkidenErrors
    EkidenNodeLost EkidenManyNodesSilent EkidenNodeDegraded EkidenDiskPressure EkidenNodeClockWrong EkidenAgentDown
    EkidenGatewayDown EkidenDockerAway EkidenConsulAway EkidenLittleRoom
    EkidenAppDown EkidenAppCrashLooping EkidenAppWaiting EkidenAppDegraded EkidenDeploymentFailed EkidenOutOfMemory
    EkidenMemoryNearLimit EkidenCpuShort EkidenBudgetSpent EkidenBudgetForecast
    EkidenRouteCertificateExpiring EkidenRouteCertificateFailing
    EkidenDataBackupFailing EkidenWalArchiveFailing EkidenDataBackupOnNode
    EkidenDataBackupVerificationFailed EkidenDataBackupUnverified
    EkidenReplicaOutOfSync EkidenVolumeNearlyFull EkidenVolumeDiskNearlyFull
};

impl Page {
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
            let all: Vec<_> = PAGES.iter().map(|it| json!({ "alert": it.name, "text": it.text })).collect();
            return session.json(&all);
        }
        let mut table = Table::new(&["ALERT", "SUMMARY|WHAT IT MEANS"]);
        for it in PAGES {
            table.row(vec![it.name.into(), it.summary().into()]);
        }
        session.table(&table, "")
    }
}

/// Finds a runbook, ignoring case and the `Ekiden` prefix.
fn find(typed: &str) -> Result<&'static Page> {
    let plain = |it: &str| {
        let it = it.to_lowercase().replace(['-', '_', ' '], "");
        it.strip_prefix("ekiden").unwrap_or(&it).to_owned()
    };
    PAGES.iter().find(|it| plain(it.name) == plain(typed)).ok_or_else(|| {
        let err = Error::new(Kind::NotFound, format!("no runbook for `{typed}`"));
        err.hint("list the runbooks with `ekiden cluster runbook`")
    })
}
