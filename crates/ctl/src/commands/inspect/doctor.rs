//! `ekiden cluster doctor`: the server's problems, and the checks that only a client can make.

mod edges;
mod finding;
mod local;
mod servers;

use super::problem::report;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::{Table, Tone};
use crate::text;
use clap::Args;
use finding::{Finding, Status};
use wire::v3::{MemberList, NodeList};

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
        let mut findings = check_cluster(session).await?;
        if self.local {
            findings.extend(local::check().await);
        }
        finding::arrange(&mut findings);
        let printed = print(session, &findings);
        // A closed pipe must not turn a failure into success.
        match findings.iter().filter(|finding| finding.status == Status::Wrong).count() {
            0 => printed,
            1 => Err(Error::new(Kind::Unexpected, "found 1 problem")),
            n => Err(Error::new(Kind::Unexpected, format!("found {n} problems"))),
        }
    }
}

async fn check_cluster(session: &mut Session<'_>) -> Result<Vec<Finding>> {
    let pings = session.ping().await?;
    let mut findings = servers::urls(&pings);
    let n_reachable = pings.iter().filter(|(_, error)| error.is_none()).count();
    if n_reachable == 0 {
        return Ok(findings);
    }
    let members = fetch_members(session, n_reachable).await;
    let members = members.map_err(|error| findings.push(Finding::unchecked("members", &error))).unwrap_or_default();
    findings.extend(servers::from_client(session, &members.members));
    // Without a leader every other request fails too, so those failures would be noise.
    if let Some(outage) = servers::outage(&members.members) {
        findings.extend(servers::without_list(&members, &NodeList::default()));
        findings.push(outage);
        return Ok(findings);
    }
    let list = if let Some(list) = report::fetch_optional(session, "/", true).await.transpose() {
        list
    } else {
        let nodes = session.request::<NodeList>(Request::get("/v3/nodes")).await.unwrap_or_default().0;
        findings.extend(servers::without_list(&members, &nodes));
        report::of_older_server(session, "/").await
    };
    match list {
        Ok(list) => findings.extend(finding::of_list(&list)),
        // A check without the apps proves nothing, whatever the reason.
        Err(error) => findings.push(Finding { status: Status::Wrong, ..Finding::unchecked("apps", &error) }),
    }
    findings.extend(edges::check(session).await.unwrap_or_else(|error| vec![Finding::unchecked("edges", &error)]));
    Ok(findings)
}

/// Prefers the view of a server that reaches the leader, because one that is cut off sees an outage where there is none.
async fn fetch_members(session: &Session<'_>, n_reachable: usize) -> Result<MemberList> {
    let (mut list, _) = session.request::<MemberList>(Request::get("/v3/members")).await?;
    for _ in 1..n_reachable {
        if servers::outage(&list.members).is_none() {
            break;
        }
        session.prefer_next_server()?;
        list = session.request::<MemberList>(Request::get("/v3/members")).await.map_or(list, |(other, _)| other);
    }
    Ok(list)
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
        table.row(vec![(&it.check).into(), it.status.as_str().into(), (&it.what).into(), suggestion.into()]);
    }
    session.table(&table, "")
}

fn lines(session: &Session<'_>, finding: &Finding) -> String {
    let (tone, symbol) = match finding.status {
        Status::Well => (Tone::Good, "✓"),
        Status::Odd => (Tone::Busy, "!"),
        Status::Wrong => (Tone::Bad, "✗"),
    };
    let what = report::nested(session, &text::line(&finding.what), finding.cause.is_some());
    let head = format!("{} {:<12} {what}\n", session.paint(tone, symbol), text::line(&finding.check));
    let suggestion = finding.remedy.as_ref().map(|it| format!("{:15}→ {}\n", "", text::line(it)));
    head + &suggestion.unwrap_or_default()
}
