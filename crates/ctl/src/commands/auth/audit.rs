//! `ekiden auth audit`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Tone};
use crate::text;
use clap::Args;
use wire::v3;

/// Show the audit log of all servers: changes and denied requests.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Audit {
    /// Show only this user's requests
    #[arg(long, value_name = "NAME", value_parser = text::user)]
    user: Option<String>,
    /// Show only denied requests
    #[arg(long)]
    denied: bool,
    /// Show only entries since this time: 10m, 2h or 2026-11-28T12:00:00Z
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Show only the last N entries
    #[arg(short = 'n', long, value_name = "N", default_value = "100")]
    tail: u32,
}

const AFTER_HELP: &str = "\
Servers keep the audit log for months, in the `history` directory under their data directory. Each entry is a JSON \
line that ends with a hash of all earlier entries. If you cannot trust the servers' disks, ship the lines to another \
system as they are written.";

impl Audit {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let tail = Some(self.tail.to_string());
        let given = [("user", &self.user), ("since", &self.since), ("tail", &tail)];
        let given = given.into_iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
        let request = given.fold(Request::get("/v3/audit"), |it, (name, value)| it.with(name, value));
        let (audit, value) = session.request::<v3::Audit>(request.with_flag("denied", self.denied)).await?;
        for problem in &audit.problems {
            session.note(problem);
        }
        let rows = (&["TIME", "USER", "FROM", "REQUEST", "STATUS|ANSWER", "SERVER"][..], row);
        session.list((&audit.entries, &value["entries"]), |_| true, rows, "No audit entries.")
    }
}

fn row(session: &Session<'_>, it: &v3::AuditEntry) -> Vec<Cell> {
    let tone = if matches!(it.status, 401 | 403) { Tone::Bad } else { Tone::Plain };
    vec![
        session.format_time(&it.at).into(),
        it.user.as_deref().unwrap_or("-").into(),
        (&it.address).into(),
        format!("{} {}", it.method, it.path).into(),
        Cell::toned(it.status.to_string(), tone),
        (&it.member).into(),
    ]
}
