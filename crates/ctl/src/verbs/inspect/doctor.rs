//! `ekiden doctor`.

mod apps;
mod examine;
mod machine;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::{Table, Tone};
use crate::text;
use clap::Args;
use examine::{Finding, Mark, Seen, examine};
use serde::de::DeserializeOwned;
use wire::{v2, v3};

/// Check cluster health and suggest fixes.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Doctor {
    /// Also check this host's Docker daemon and Consul agent
    #[arg(long)]
    local: bool,
}

const AFTER_HELP: &str = "\
✓ marks a passed check, ! a warning and ✗ a problem. The exit code is 1 if there are problems, and 0 otherwise.";

impl Doctor {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let findings = examine(&self.look(session).await?);
        let printed = print(session, &findings);
        // A closed pipe must not turn a failure into success.
        match findings.iter().filter(|it| it.status == Mark::Wrong).count() {
            0 => printed,
            1 => Err(Error::new(Kind::Unexpected, "found 1 problem")),
            n => Err(Error::new(Kind::Unexpected, format!("found {n} problems"))),
        }
    }

    async fn look(&self, session: &Session<'_>) -> Result<Seen> {
        let servers = session.ping().await?;
        let mut seen = Seen { version: env!("CARGO_PKG_VERSION").to_owned(), ..Seen::default() };
        if servers.iter().any(|it| it.1.is_none()) {
            // Read the clock right after the servers' response, so that clock skew is measured accurately.
            let unchecked = &mut seen.unchecked;
            let members: Option<v3::MemberList> = ask(session, "members", "/v3/members", unchecked).await;
            seen.now_ms = session.now_ms();
            seen.members = members.map(|it| it.members);
            let list: Option<v3::NodeList> = ask(session, "nodes", "/v3/nodes", unchecked).await;
            (seen.nodes, seen.breaker) = list.map(|it| (it.nodes, it.breaker)).unzip();
            let list: Option<v3::DeploymentList> = ask(session, "deployments", "/v3/deployments", unchecked).await;
            seen.deployments = list.map(|it| it.deployments);
            seen.queue = ask(session, "apps", "/v2/queue", unchecked).await.map(|it: v2::Queue| it.queue);
            let apps = session.ask::<v3::AppSummaryList>(Request::get("/v3/apps")).await;
            seen.apps = apps.map(|it| it.0.apps).unwrap_or_default();
        }
        seen.servers = servers;
        if self.local {
            seen.machine = vec![("docker", machine::docker().await), ("consul", machine::consul().await)];
        }
        Ok(seen)
    }
}

/// Requests the data for a check. A failure is recorded, and the other checks continue.
async fn ask<T: DeserializeOwned>(
    session: &Session<'_>,
    check: &'static str,
    path: &str,
    unchecked: &mut Vec<(&'static str, String)>,
) -> Option<T> {
    let response = session.ask::<T>(Request::get(path)).await;
    response.map(|it| it.0).map_err(|err| unchecked.push((check, err.what.into()))).ok()
}

fn print(session: &mut Session<'_>, findings: &[Finding]) -> Result<()> {
    if session.is_json() {
        return session.json(&findings);
    }
    if session.is_for_people() {
        let lines: String = findings.iter().map(|it| lines(session, it)).collect();
        return session.data(&lines);
    }
    let mut table = Table::new(&["CHECK", "STATUS", "WHAT", "REMEDY"]);
    for it in findings {
        let remedy = it.remedy.as_deref().unwrap_or_default();
        table.row(vec![it.check.into(), it.status.word().into(), (&it.what).into(), remedy.into()]);
    }
    session.table(&table, "")
}

fn lines(session: &Session<'_>, finding: &Finding) -> String {
    let tone = match finding.status {
        Mark::Well => Tone::Good,
        Mark::Odd => Tone::Busy,
        Mark::Wrong => Tone::Bad,
    };
    let head =
        format!("{} {:<12} {}\n", session.paint(tone, finding.status.sign()), finding.check, text::line(&finding.what));
    let remedy = finding.remedy.as_ref().map(|it| format!("{:15}→ {}\n", "", text::line(it)));
    head + &remedy.unwrap_or_default()
}
