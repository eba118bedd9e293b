//! `ekiden locks`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Tone};
use crate::text;
use clap::Args;
use wire::v3;

/// List locks and pins with their owner, expiry and reason.
#[derive(Clone, Debug, Args)]
pub struct Locks {
    /// List only those that would block a change to this app, pod or group
    #[arg(value_parser = text::id)]
    pub(crate) id: Option<String>,
}

impl Locks {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let request = Request::get("/v3/locks");
        let request = match &self.id {
            Some(id) => request.with("path", text::app_id(id)),
            None => request,
        };
        let (list, value) = session.request::<v3::LockList>(request).await?;
        let rows = (&["PATH", "KIND", "OWNER", "AGE", "UNTIL", "WHY"][..], row);
        session.list((&list.locks, &value["locks"]), |_| true, rows, "Nothing is locked or pinned.")
    }
}

fn row(session: &Session<'_>, lock: &v3::Lock) -> Vec<Cell> {
    let why = match (&lock.version, lock.reason.as_str()) {
        (Some(version), "") => format!("at version {version}"),
        (Some(version), reason) => format!("at version {version}: {reason}"),
        (None, reason) => reason.to_owned(),
    };
    let link = lock.link.as_ref().map(|it| format!(" ({it})")).unwrap_or_default();
    vec![
        (&lock.path).into(),
        Cell::toned(&lock.kind, Tone::Busy),
        (&lock.owner).into(),
        session.age(&lock.since).into(),
        lock.until.as_deref().unwrap_or("-").into(),
        (why + &link).into(),
    ]
}
