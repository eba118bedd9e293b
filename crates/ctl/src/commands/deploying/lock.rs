//! `ekiden lock`, and shared code for locks and pins.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use serde_json::{Value, json};
use wire::v3;

/// Lock an app, a pod, or a group and its contents against changes by other users.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Lock {
    /// The app, pod or group, such as /staging; / locks everything
    #[arg(value_parser = text::id)]
    pub(crate) id: String,
    #[command(flatten)]
    terms: LockOptions,
}

const AFTER_HELP: &str = "\
A lock expires after 2 hours, or after --ttl, which can be up to a week. Its owner can renew it by running the \
command again. Failed instances of a locked app are still replaced. A blocked command exits with code 6 and prints \
the lock's owner, reason and expiry.";

/// The options of a lock or pin.
#[derive(Clone, Debug, Args)]
pub(crate) struct LockOptions {
    /// The reason for the lock or pin, which blocked users see
    #[arg(long, value_name = "TEXT")]
    reason: Option<String>,
    /// How long until the lock or pin expires, such as 2h
    #[arg(long, alias = "for", value_name = "TIME", value_parser = parse_ttl)]
    ttl: Option<String>,
    /// A link to more information, such as an issue or a build
    #[arg(long, value_name = "URL")]
    link: Option<String>,
}

/// Validates a duration and passes it on unchanged.
pub(crate) fn parse_ttl(typed: &str) -> Result<String, String> {
    wire::time::parse_duration(typed).map(|_| typed.to_owned())
}

impl LockOptions {
    /// Returns the fields of the API request.
    pub(crate) fn to_json(&self) -> Value {
        json!({ "reason": self.reason, "for": self.ttl, "link": self.link })
    }
}

impl Lock {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let taken = acquire(session, &self.id, "manual", &self.terms).await;
        taken.map_err(|err| {
            // Renewing a lock needs no reason, and only the server knows whether this is a renewal.
            let is_silent = self.terms.reason.as_ref().is_none_or(|it| it.trim().is_empty());
            if is_silent && err.violations.iter().any(|(path, _)| path == "/reason") {
                return Error::new(Kind::Usage, "a new lock requires a reason").hint("use --reason");
            }
            err
        })
    }
}

/// Creates a lock or pin and reports it.
pub(crate) async fn acquire(session: &mut Session<'_>, id: &str, kind: &str, terms: &LockOptions) -> Result<()> {
    let mut body = terms.to_json();
    (body["path"], body["kind"]) = (json!(text::app_id(id)), json!(kind));
    let (lock, value) = session.request::<v3::Lock>(Request::post("/v3/locks", body.to_string())).await?;
    print_lock(session, &lock);
    if session.is_json() { session.json(&value) } else { Ok(()) }
}

/// Releases the lock on exactly this path, or the pins on it and below it.
pub(crate) async fn release(
    session: &mut Session<'_>,
    id: &str,
    kind: &str,
    refine: impl Fn(Request) -> Request,
) -> Result<()> {
    let path = text::app_id(id);
    let request = Request::get("/v3/locks").with("path", &path);
    let (list, _) = session.request::<v3::LockList>(request).await?;
    // Pins are on apps, so a group stands for the pins of its apps.
    let is_inside = |it: &v3::Lock| kind == "pin" && it.path.starts_with(&format!("{path}/"));
    let locks: Vec<_> = list.locks.iter().filter(|it| it.kind == kind && (it.path == path || is_inside(it))).collect();
    if locks.is_empty() {
        let what = if kind == "pin" { "pinned" } else { "locked" };
        let err = Error::new(Kind::NotFound, format!("{path} is not {what}"));
        let around = list.locks.iter().find(|it| it.kind == kind && it.path != path);
        let others = around.map(|it| format!("{} is held by {}", it.path, it.owner));
        return Err(err.hint(others.unwrap_or_else(|| "list locks and pins with `ekiden locks`".to_owned())));
    }
    let did = if kind == "pin" { "unpinned" } else { "unlocked" };
    for lock in locks {
        session.request_empty(refine(Request::delete(format!("/v3/locks/{}", lock.id)))).await?;
        session.note(&format!("{}  {did}", lock.path));
    }
    crate::commands::change::done(session, did)
}

/// Prints a lock's path, owner and expiry.
pub(crate) fn print_lock(session: &mut Session<'_>, lock: &v3::Lock) {
    let what = match &lock.version {
        Some(version) => format!("pinned to version {version}"),
        None => "locked".to_owned(),
    };
    let until = match &lock.until {
        Some(until) => format!("until {until}"),
        None => format!("until `ekiden unpin {}`", lock.path),
    };
    session.note(&format!("{}  {what} by {} {until}", lock.path, lock.owner));
}
