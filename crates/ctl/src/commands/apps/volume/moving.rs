//! `ekiden volume move`.

use super::{VolumeArg, short};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::{Error, Kind, Result};
use crate::follow::operations;
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use serde_json::json;
use std::time::{Duration, Instant};
use wire::v3::{StoredVolume, VolumeList, VolumeMove, VolumeMoveRequest};

/// How long the app may take to become healthy after its volume has moved, or after the move has failed.
const START_TIMEOUT: Duration = Duration::from_mins(10);

/// Move a volume and its instance to another node.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Move {
    /// A volume id from `ekiden volume list`, or an app that has one volume
    #[arg(value_name = "VOLUME|APP", value_parser = text::id)]
    name: String,
    /// The new node [default: the best one that has room]
    #[arg(long, value_name = "NODE", value_parser = text::id)]
    to: Option<String>,
    /// Cancel the app's running move; it keeps its volume
    #[arg(long, conflicts_with_all = ["to", "detach"])]
    cancel: bool,
    /// Return as soon as the move has started
    #[arg(long)]
    detach: bool,
    /// Stop waiting after this time; the move continues [default: no limit]
    #[arg(long, value_name = "TIME", value_parser = wire::time::parse_duration)]
    timeout: Option<Duration>,
}

const AFTER_HELP: &str = "\
The volume is copied while the app runs. The instance then stops for the last changes, and starts on the new node. The \
old volume is retained. The move continues if you interrupt this command; run it again to follow the progress. If the \
move fails, the app keeps its old volume and the exit code is 3.";

impl Move {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let all = super::fetch(session, "/").await?.volumes;
        let named = match super::find(&all, &self.name)? {
            VolumeArg::Volume(volume) => vec![volume],
            VolumeArg::App(volumes) => volumes,
        };
        if self.cancel {
            let (cancelled, _) = session.request::<VolumeMove>(Request::delete(path(&named[0].app))).await?;
            session.note(&format!("{}  move cancelled; its volume stays on {}", cancelled.app, cancelled.from));
            return change::done(session, "cancelled");
        }
        let volume = choose(&named)?;
        if volume.moving_to.is_none() && self.to.as_ref() == Some(&volume.node) {
            session.note(&format!("volume {} of {} is already on {}", short(&volume.id), volume.app, volume.node));
            return change::done(session, "succeeded");
        }
        let started = start(session, volume, self.to.as_deref()).await?;
        if self.detach {
            session.note(&format!("`ekiden volume move {}` follows the progress", short(&volume.id)));
            return change::done(session, "started");
        }
        follow_together(session, started, &all, self.timeout).await?;
        change::done(session, "succeeded")
    }
}

/// Moves the chosen volumes off a node, one at a time, and waits for each. After one fails, it tries the others.
pub(crate) async fn evacuate(
    session: &mut Session<'_>,
    node: &str,
    is_chosen: fn(&StoredVolume) -> bool,
) -> Result<()> {
    let (list, _) = session.request::<VolumeList>(Request::get("/v3/volumes").with("node", node)).await?;
    let mut volumes: Vec<&StoredVolume> = list.volumes.iter().filter(|volume| is_chosen(volume)).collect();
    // An app moves one volume at a time.
    volumes.sort_by_key(|volume| volume.moving_to.is_none());
    let mut failure = None;
    for volume in volumes {
        let before = super::fetch(session, "/").await?.volumes;
        // It may have moved together with an earlier one.
        let Some(volume) = before.iter().find(|current| current.id == volume.id && is_chosen(current)) else {
            continue;
        };
        let result = match start(session, volume, None).await {
            Ok(started) => follow_together(session, started, &before, None).await,
            Err(error) if error.kind == Kind::Locked => Err(Error::new(Kind::CannotPlace, error.message)),
            Err(error) => return Err(error),
        };
        if let Err(error) = result {
            session.note_toned("! ", Tone::Busy, &format!("{}  {}", volume.app, error.message));
            failure.get_or_insert(error.kind);
        }
    }
    let Some(kind) = failure else { return Ok(()) };
    Err(Error::new(kind, format!("not all volumes have left {node}, which stays cordoned"))
        .hint("fix the cause and run the command again"))
}

/// Returns whether a volume has data that is on no other node, and that an app uses or a user can restore.
pub(crate) fn must_leave(volume: &StoredVolume) -> bool {
    let is_dispensable = volume.reason.as_deref() == Some("moved") || volume.fault.as_deref() == Some("missing");
    is_attached(volume) || (volume.status == "retained" && !is_dispensable)
}

/// Returns whether a volume is one of an app's own.
pub(crate) fn is_attached(volume: &StoredVolume) -> bool {
    matches!(volume.status.as_str(), "in-use" | "unused" | "importing" | "fallback")
}

fn path(app: &str) -> String {
    format!("/v3/moves{app}")
}

/// Returns the one volume that a name stands for.
fn choose<'a>(named: &[&'a StoredVolume]) -> Result<&'a StoredVolume> {
    let app = &named[0].app;
    let has_attached = named.iter().any(|volume| is_attached(volume));
    let is_meant = if has_attached { is_attached } else { must_leave };
    let own: Vec<&StoredVolume> = named.iter().copied().filter(|volume| is_meant(volume)).collect();
    let moving = named.iter().find(|volume| volume.moving_to.is_some());
    match (moving, &own[..]) {
        (Some(volume), _) | (None, [volume]) => Ok(volume),
        (None, []) => Err(Error::new(Kind::Locked, format!("a volume that is {} cannot be moved", named[0].status))
            .hint(format!("run `ekiden volume list {app}` to see the volumes that {app} has"))),
        (None, _) => Err(Error::new(Kind::Usage, format!("{app} has {} volumes", own.len()))
            .hint(format!("choose an id from `ekiden volume list {app}`"))),
    }
}

/// Starts a move, or returns the volume's running one if that has the same destination.
async fn start(session: &mut Session<'_>, volume: &StoredVolume, to: Option<&str>) -> Result<VolumeMove> {
    let request = if volume.moving_to.as_deref().is_some_and(|node| to.is_none_or(|to| to == node)) {
        Request::get(path(&volume.app))
    } else {
        let body = VolumeMoveRequest { volume: volume.id.clone(), to: to.map(str::to_owned) };
        Request::post("/v3/moves", json!(body).to_string())
    };
    let (started, _) = session.request::<VolumeMove>(request).await?;
    session.note(&format!(
        "{}  moving volume {} from {} to {}",
        started.app,
        short(&volume.id),
        started.from,
        started.to
    ));
    Ok(started)
}

/// Follows a move and those that it started for the other volumes of its sharers. `before` lists the volumes before it.
async fn follow_together(
    session: &mut Session<'_>,
    started: VolumeMove,
    before: &[StoredVolume],
    timeout: Option<Duration>,
) -> Result<()> {
    let is_companion = |volume: &&StoredVolume| {
        let was_at_rest = before.iter().any(|old| old.id == volume.id && old.moving_to.is_none());
        was_at_rest && volume.id != started.source && volume.moving_to.as_ref() == Some(&started.to)
    };
    let (volumes, mut moves) = (super::fetch(session, "/").await?.volumes, Vec::new());
    for volume in volumes.iter().filter(is_companion) {
        // An app becomes healthy only when all of its volumes have arrived.
        let companion = start(session, volume, None).await?;
        moves.push(poll(session, companion, timeout).await?);
    }
    for current in std::iter::once(started).chain(moves) {
        follow(session, current, timeout).await?;
    }
    Ok(())
}

/// Waits until the move has ended and the app is healthy again.
async fn follow(session: &mut Session<'_>, started: VolumeMove, timeout: Option<Duration>) -> Result<()> {
    let begun = Instant::now();
    let cancel = format!("ekiden volume move {} --cancel", started.app);
    session.note(&format!("the move continues if you interrupt this command; `{cancel}` cancels it"));
    let ended = poll(session, started, timeout).await?;
    let VolumeMove { app, from, to, .. } = &ended;
    if ended.status != "succeeded" {
        let error = match &ended.error {
            Some(error) => Error::new(Kind::Failed, format!("the move of {app} to {to} failed: {error}")),
            None => Error::new(Kind::Superseded, format!("the move of {app} to {to} was cancelled")),
        };
        let hint = "fix the cause and run the command again; without `--to`, it prefers another node";
        let error = error.detail("the app was not given the copy");
        return Err(if ended.error.is_some() { error.hint(hint) } else { error });
    }
    let (old, volumes) = (short(&ended.source), super::fetch(session, app).await?.volumes);
    let is_retained = volumes.iter().any(|volume| volume.id == ended.source && volume.status == "retained");
    // A cluster without operations reports a move as finished before the app has restarted.
    // Another instance may be stopped on purpose, such as a replica on a drained node.
    let is_moved = |volume: &StoredVolume| volume.id == ended.target;
    if !super::wait_until_healthy_on(session, app, timeout.unwrap_or(START_TIMEOUT), is_moved).await? {
        let error = Error::new(Kind::TimedOut, format!("the volume is on {to}, but {app} is not healthy yet"));
        let back = format!("ekiden volume move {} --to {from}", short(&ended.target));
        return Err(error.hint(format!("run `ekiden explain {app}`; `{back}` moves it back")));
    }
    session.note_toned("✓ ", Tone::Good, &format!("{app} has its volume on {to}  {}", text::duration(begun.elapsed())));
    if is_retained {
        session.note(&format!("the old volume is retained on {from}; `ekiden volume remove {old}` frees its space"));
    }
    Ok(())
}

/// Waits until a move has ended.
async fn poll(session: &mut Session<'_>, started: VolumeMove, timeout: Option<Duration>) -> Result<VolumeMove> {
    let app = &started.app;
    let ended =
        operations::until_ended(session, started.operation.as_deref(), timeout, async |session, _| {
            match session.request_optional::<VolumeMove>(Request::get(path(app))).await? {
                Some((now, _)) if now.target == started.target => {
                    Ok((!matches!(now.status.as_str(), "copying" | "finishing")).then_some(now))
                }
                Some(_) => Err(Error::new(Kind::Superseded, format!("a newer move of {app} has started"))),
                None => Err(Error::new(Kind::Superseded, format!("{app} was removed, which cancelled its move"))),
            }
        });
    ended.await?.ok_or_else(|| {
        let what = format!("the move of {app} is still running after {}", text::duration(timeout.unwrap_or_default()));
        let hint = format!("`ekiden volume move {app}` follows it; `ekiden volume move {app} --cancel` cancels it");
        Error::new(Kind::TimedOut, what).hint(hint)
    })
}
