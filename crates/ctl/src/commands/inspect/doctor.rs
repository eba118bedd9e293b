//! `ekiden cluster doctor`.

mod apps;
mod checks;
mod hosts;
mod isolation;
mod local;
mod routes;
mod versions;
mod volumes;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::admin::settings;
use crate::commands::apps::data::{backups, recovery};
use crate::commands::apps::volume;
use crate::error::{Error, Kind, Result};
use crate::output::table::{Table, Tone};
use crate::text;
use crate::version::Build;
use checks::{ClusterData, Finding, Severity, run_checks};
use clap::Args;
use serde::de::DeserializeOwned;
use wire::{v2, v3};

/// Check cluster health and suggest fixes.
#[derive(Clone, Debug, Default, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Doctor {
    /// Also check this host's Docker daemon and Consul agent
    #[arg(long)]
    local: bool,
}

const AFTER_HELP: &str = "\
✓ marks a passed check, ! a warning and ✗ a problem. The exit code is 1 if there are problems, and 0 otherwise. \
A check whose request fails is a problem, or a warning if your token does not allow it.";

impl Doctor {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let findings = run_checks(&self.collect(session).await?);
        let printed = print(session, &findings);
        // A closed pipe must not turn a failure into success.
        match findings.iter().filter(|it| it.status == Severity::Wrong).count() {
            0 => printed,
            1 => Err(Error::new(Kind::Unexpected, "found 1 problem")),
            n => Err(Error::new(Kind::Unexpected, format!("found {n} problems"))),
        }
    }

    async fn collect(&self, session: &Session<'_>) -> Result<ClusterData> {
        let servers = session.ping().await?;
        let mut seen = ClusterData { version: Build::own(session.commit()), ..ClusterData::default() };
        if servers.iter().any(|it| it.1.is_none()) {
            // Read the clock right after the servers' response, so that clock skew is measured accurately.
            let unchecked = &mut seen.unchecked;
            let members: Option<v3::MemberList> = fetch(session, "members", "/v3/members", unchecked).await;
            seen.now_ms = session.now_ms();
            seen.format_version = members.as_ref().and_then(|list| list.format_version);
            seen.members = members.map(|it| it.members);
            let list: Option<v3::NodeList> = fetch(session, "nodes", "/v3/nodes", unchecked).await;
            (seen.nodes, seen.breaker) = list.map(|it| (it.nodes, it.breaker)).unzip();
            let list: Option<v3::DeploymentList> = fetch(session, "deployments", "/v3/deployments", unchecked).await;
            seen.deployments = list.map(|it| it.deployments);
            seen.queue = fetch(session, "apps", "/v2/queue", unchecked).await.map(|it: v2::Queue| it.queue);
            seen.apps = optional("apps", get::<v3::AppSummaryList>(session, "/v3/apps").await, unchecked).apps;
            seen.published = optional("isolation", isolation::published_apps(session).await, unchecked);
            seen.routes = optional("routes", get(session, "/v3/routes").await, unchecked);
            seen.gateways =
                optional("routes", get::<v3::GatewayList>(session, "/v3/gateways").await, unchecked).gateways;
            seen.data_backups = optional("data", backups::fetch_list(session, "/").await, unchecked);
            seen.volumes = optional("volumes", volume::fetch(session, "/").await, unchecked).volumes;
            seen.settings = optional("store", settings::fetch(session, true).await, unchecked).0;
            seen.recovery = optional("recovery", recovery::fetch(session, "/").await, unchecked);
            let list = get::<v3::CertificateList>(session, "/v3/certificates").await;
            seen.certificates = optional("certificates", list, unchecked).certificates;
        }
        seen.servers = servers;
        if self.local {
            seen.machine = vec![("docker", local::docker().await), ("consul", local::consul().await)];
        }
        Ok(seen)
    }
}

/// Requests the data for a check. A failure is recorded, and the other checks continue.
async fn fetch<T: DeserializeOwned>(
    session: &Session<'_>,
    check: &'static str,
    path: &str,
    unchecked: &mut Vec<(&'static str, Error)>,
) -> Option<T> {
    get(session, path).await.map_err(|error| unchecked.push((check, error))).ok()
}

/// Returns the data of a feature that older servers lack. Any other failure is recorded.
fn optional<T: Default>(check: &'static str, response: Result<T>, unchecked: &mut Vec<(&'static str, Error)>) -> T {
    response.unwrap_or_else(|error| {
        if error.kind != Kind::NotFound {
            unchecked.push((check, error));
        }
        T::default()
    })
}

async fn get<T: DeserializeOwned>(session: &Session<'_>, path: &str) -> Result<T> {
    Ok(session.request(Request::get(path)).await?.0)
}

fn print(session: &mut Session<'_>, findings: &[Finding]) -> Result<()> {
    if session.is_json() {
        return session.json(&findings);
    }
    if session.is_human_readable() {
        let lines: String = findings.iter().map(|it| lines(session, it)).collect();
        return session.data(&lines);
    }
    let mut table = Table::new(&["CHECK", "STATUS", "WHAT", "REMEDY"]);
    for it in findings {
        let suggestion = it.remedy.as_deref().unwrap_or_default();
        table.row(vec![it.check.into(), it.status.as_str().into(), (&it.what).into(), suggestion.into()]);
    }
    session.table(&table, "")
}

fn lines(session: &Session<'_>, finding: &Finding) -> String {
    let tone = match finding.status {
        Severity::Well => Tone::Good,
        Severity::Odd => Tone::Busy,
        Severity::Wrong => Tone::Bad,
    };
    let head = format!(
        "{} {:<12} {}\n",
        session.paint(tone, finding.status.symbol()),
        finding.check,
        text::line(&finding.what)
    );
    let suggestion = finding.remedy.as_ref().map(|it| format!("{:15}→ {}\n", "", text::line(it)));
    head + &suggestion.unwrap_or_default()
}
