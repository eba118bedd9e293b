//! `ekiden volume`: list, move, restore and remove persistent volumes.

mod list;
pub(crate) mod moving;
pub(crate) mod notice;
mod remove;
mod restore;

pub(crate) use list::table;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::progress::Progress;
use crate::text;
use clap::Subcommand;
use std::time::{Duration, Instant};
use wire::v3::{StoredVolume, VolumeList};

/// The length of a volume id in tables and messages.
const SHORT_ID: usize = 12;

/// The subcommands of `ekiden volume`.
#[derive(Clone, Debug, Subcommand)]
pub enum Volume {
    /// List persistent volumes, including unused and retained ones
    #[command(alias = "ls")]
    List(list::List),
    /// Move a volume and its instance to another node
    Move(moving::Move),
    /// Restore a retained or unused volume to an app
    Restore(restore::Restore),
    /// Destroy retained or unused volumes
    #[command(alias = "rm")]
    Remove(remove::Remove),
}

impl Volume {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Move(it) => it.run(session).await,
            Self::Restore(it) => it.run(session).await,
            Self::Remove(it) => it.run(session).await,
        }
    }
}

/// Fetches the volumes of an app, or of all apps in a group.
pub(crate) async fn fetch(session: &Session<'_>, path: &str) -> Result<VolumeList> {
    Ok(session.request::<VolumeList>(Request::get("/v3/volumes").with("app", path)).await?.0)
}

/// The end of a volume id, which is unique in a cluster.
pub(crate) fn short(id: &str) -> &str {
    id.get(id.len().saturating_sub(SHORT_ID)..).unwrap_or(id)
}

/// What a `VOLUME|APP` argument resolves to.
enum VolumeArg<'a> {
    Volume(&'a StoredVolume),
    App(Vec<&'a StoredVolume>),
}

/// Resolves a volume id, its short form, or an app id.
fn find<'a>(all: &'a [StoredVolume], typed: &str) -> Result<VolumeArg<'a>> {
    let app = text::app_id(typed);
    let of_app: Vec<_> = all.iter().filter(|it| it.app == app).collect();
    if !of_app.is_empty() {
        return Ok(VolumeArg::App(of_app));
    }
    let matching: Vec<_> = all.iter().filter(|it| typed.len() >= SHORT_ID && it.id.ends_with(typed)).collect();
    match matching[..] {
        [volume] => Ok(VolumeArg::Volume(volume)),
        [] => Err(Error::new(Kind::NotFound, format!("`{typed}` is neither a volume nor an app with volumes"))
            .hint("run `ekiden volume list` to see all volumes")),
        _ => Err(Error::new(Kind::Usage, format!("`{typed}` matches {} volumes", matching.len()))
            .hint("use the full id from `ekiden volume list -o wide`")),
    }
}

async fn destroy(session: &mut Session<'_>, volume: &StoredVolume) -> Result<()> {
    session.request_empty(Request::delete(format!("/v3/volumes/{}", volume.id))).await?;
    session.note(&format!("volume {} of {}  removed", short(&volume.id), volume.app));
    Ok(())
}

/// Waits until the app is healthy on its volumes and has left all others. Returns false on timeout.
pub(crate) async fn wait_until_healthy(session: &mut Session<'_>, app: &str, timeout: Duration) -> Result<bool> {
    wait_until_healthy_on(session, app, timeout, |_| true).await
}

/// Waits until the apps that share an app's volume are healthy on it. They restart after the app itself.
async fn wait_for_sharers(session: &mut Session<'_>, app: &str, timeout: Duration) -> Result<()> {
    let started = Instant::now();
    let mut progress = Progress::new(session, false);
    let result = loop {
        let error = match fetch(session, app).await {
            Ok(list) => {
                let pending: Vec<String> = list.volumes.into_iter().flat_map(|volume| volume.pending_sharers).collect();
                let Some(first) = pending.first() else { break Ok(()) };
                let names = pending.join(", ");
                progress.show(session, &[format!("waiting for {names} to be healthy")], &[]);
                let what = format!("{app} has its new volume, but the apps that share it are not healthy yet: {names}");
                Error::new(Kind::TimedOut, what).hint(format!("run `ekiden explain {first}`"))
            }
            Err(error) if matches!(error.kind, Kind::Unreachable | Kind::Temporary) => error,
            Err(error) => break Err(error),
        };
        if started.elapsed() > timeout {
            break Err(error);
        }
        tokio::time::sleep(session.intervals().poll).await;
    };
    progress.clear(session);
    result
}

/// Like [`wait_until_healthy`], for only some of the app's volumes.
async fn wait_until_healthy_on(
    session: &mut Session<'_>,
    app: &str,
    timeout: Duration,
    matters: impl Fn(&StoredVolume) -> bool,
) -> Result<bool> {
    let started = Instant::now();
    let mut progress = Progress::new(session, false);
    loop {
        let mut volumes = fetch(session, app).await?.volumes;
        volumes.retain(&matters);
        let is_ready = |it: &StoredVolume| if it.status == "in-use" { it.healthy } else { it.instance.is_none() };
        let is_done = volumes.iter().all(is_ready);
        if is_done || started.elapsed() > timeout {
            progress.clear(session);
            return Ok(is_done);
        }
        let is_starting = volumes.iter().any(|it| it.status == "in-use" && !it.healthy);
        let line =
            if is_starting { format!("waiting for {app} to be healthy") } else { "stopping the old instance".into() };
        progress.show(session, &[line], &[]);
        tokio::time::sleep(session.intervals().poll).await;
    }
}
