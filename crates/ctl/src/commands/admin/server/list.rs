//! `ekiden server list`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Tone};
use crate::text;
use clap::Args;
use wire::v3;

/// List servers with the status that each reports. Works without a leader.
#[derive(Clone, Debug, Args)]
pub struct List {}

impl List {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (list, value) = session.request::<v3::MemberList>(Request::get("/v3/members")).await?;
        let heading = ["ADDRESS", "STATUS", "ID", "ROLE", "APPLIED", "BEHIND", "CLOCK", "DISK FREE", "VERSION"];
        let wide = if session.is_wide() { &["TERM", "DIRECTORY"][..] } else { &[] };
        let heading = [&heading, wide, &[""]].concat();
        session.list((&list.members, &value["members"]), |_| true, (&heading, row), "No servers.")
    }
}

fn row(session: &Session<'_>, it: &v3::Member) -> Vec<Cell> {
    let tone = match it.status.as_str() {
        "leading" | "following" => Tone::Good,
        _ => Tone::Bad,
    };
    let output = |say: fn(&v3::MemberState) -> String| it.state.as_ref().map_or_else(|| "-".to_owned(), say);
    let free = |it: &v3::MemberState| match (it.disk_free, it.disk_full) {
        (_, true) => "full".to_owned(),
        (Some(free), _) => text::mebibytes(free.0),
        (None, _) => "-".to_owned(),
    };
    let mut row = vec![
        (&it.address).into(),
        Cell::toned(&it.status, tone),
        Cell::right(it.id.map_or_else(|| output(|it| it.id.to_string()), |id| id.to_string())),
        output(|it| it.role.clone()).into(),
        Cell::right(output(|it| it.applied.to_string())),
        Cell::right(output(|it| it.behind.to_string())),
        Cell::right(output(|it| clock(it.clock_ahead_ms))),
        Cell::right(output(free)),
        output(|it| it.version.clone()).into(),
    ];
    if session.is_wide() {
        row.extend([Cell::right(output(|it| it.term.to_string())), output(|it| it.data_dir.clone()).into()]);
    }
    row.push(it.reason.as_deref().unwrap_or_default().into());
    row
}

/// Formats a clock offset: `+0.1s`.
fn clock(ahead_ms: i64) -> String {
    format!("{:+.1}s", ahead_ms as f64 / 1000.0)
}
