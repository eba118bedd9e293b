//! `ekiden audit`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Tone};
use crate::text;
use clap::Args;
use wire::v3;

/// Who changed something, or was not let, as all servers have written it down.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Audit {
    /// Only what this user did
    #[arg(long, value_name = "NAME", value_parser = text::user)]
    user: Option<String>,
    /// Only what was refused because of who asked
    #[arg(long)]
    denied: bool,
    /// Only what happened then or later: 10m, 2h, or 2026-11-28T12:00:00Z
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// Only the last so many
    #[arg(short = 'n', long, value_name = "N", default_value = "100")]
    tail: u32,
}

const AFTER_HELP: &str = "\
Servers keep it for months, in the folder `history` of their data directories: a line of JSON each, which ends with a sum \
of all before it. Whoever must trust it more than the servers' disks has the lines shipped as they come.";

impl Audit {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let tail = Some(self.tail.to_string());
        let given = [("user", &self.user), ("since", &self.since), ("tail", &tail)];
        let given = given.into_iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
        let request = given.fold(Request::get("/v3/audit"), |it, (name, value)| it.with(name, value));
        let (audit, value) = session.ask::<v3::Audit>(request.with_flag("denied", self.denied)).await?;
        for problem in &audit.problems {
            session.note(problem);
        }
        let rows = (&["TIME", "USER", "FROM", "REQUEST", "ANSWER", "SERVER"][..], row);
        session.list((&audit.entries, &value["entries"]), |_| true, rows, "Nobody has changed anything.")
    }
}

fn row(session: &Session<'_>, it: &v3::AuditEntry) -> Vec<Cell> {
    let tone = if matches!(it.status, 401 | 403) { Tone::Bad } else { Tone::Plain };
    vec![
        session.moment(&it.at).into(),
        it.user.as_deref().unwrap_or("-").into(),
        (&it.address).into(),
        format!("{} {}", it.method, it.path).into(),
        Cell::toned(it.status.to_string(), tone),
        (&it.member).into(),
    ]
}
