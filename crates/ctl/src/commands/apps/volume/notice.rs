//! What commands print about volumes before they remove apps or destroy data.

use super::short;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Kind, Result};
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use std::collections::BTreeMap;
use wire::v3::{StoredVolume, VolumeList};

/// The option of commands that remove apps.
#[derive(Clone, Debug, Args)]
pub(crate) struct DestroyData {
    /// Destroy the persistent volumes immediately instead of retaining them
    #[arg(long)]
    destroy_data: bool,
}

impl DestroyData {
    /// Prints what removing the app or group at `path` does to its volumes.
    pub(crate) async fn announce(&self, session: &mut Session<'_>, path: &str) -> Result<()> {
        if self.destroy_data {
            let volumes = super::fetch(session, path).await?.volumes;
            warn_destroyed(session, &volumes);
        } else {
            removal(session, path, |_| true).await;
        }
        Ok(())
    }

    /// Destroys the volumes at `path`, if the user asked for it. Call it after the removal was accepted.
    pub(crate) async fn apply(&self, session: &mut Session<'_>, path: &str) -> Result<()> {
        if !self.destroy_data {
            return Ok(());
        }
        for volume in super::fetch(session, path).await?.volumes.iter().filter(|it| it.status != "destroying") {
            match super::destroy(session, volume).await {
                Err(error) if error.kind != Kind::NotFound => {
                    return Err(error.detail(format!("{path} is removed, but not all its volumes are destroyed")));
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// Prints what happens to the volumes of those apps at `path` that are about to be removed.
pub(crate) async fn removal(session: &mut Session<'_>, path: &str, is_removed: impl Fn(&str) -> bool) {
    let Some(list) = lookup(session, Request::get("/v3/volumes").with("app", path)).await else { return };
    let is_attached = |it: &&StoredVolume| !matches!(it.status.as_str(), "retained" | "destroying" | "incoming");
    let volumes = list.volumes.iter().filter(is_attached).filter(|it| is_removed(&it.app));
    if list.retention_seconds == 0 {
        warn_destroyed(session, volumes);
        return;
    }
    let mut by_app: BTreeMap<&str, usize> = BTreeMap::new();
    for volume in volumes {
        *by_app.entry(&volume.app).or_default() += 1;
    }
    let time = period(list.retention_seconds);
    for (app, n) in by_app {
        let volumes = text::count(n, "volume");
        session.note(&format!(
            "{app}: keeping {volumes} for {time}; `ekiden volume restore {app}` brings the app back with its data"
        ));
    }
}

/// Warns that the selected volumes among those of `request` are about to be destroyed. Returns whether there may be any.
pub(crate) async fn destruction(
    session: &mut Session<'_>,
    request: Request,
    is_destroyed: impl Fn(&StoredVolume) -> bool,
) -> bool {
    let Some(VolumeList { volumes, .. }) = lookup(session, request).await else { return true };
    warn_destroyed(session, volumes.iter().filter(|it| is_destroyed(it)));
    volumes.iter().any(is_destroyed)
}

/// Warns that the cluster is about to forget the volumes on a node.
pub(crate) async fn node_removal(session: &mut Session<'_>, node: &str) {
    let list = lookup(session, Request::get("/v3/volumes").with("node", node)).await.unwrap_or_default();
    for it in list.volumes.iter().filter(|it| it.status != "destroying") {
        let (id, app, paths) = (short(&it.id), &it.app, it.paths.join(", "));
        warn(
            session,
            &format!("the cluster loses volume {id} of {app} ({paths}); its files stay on the disk of {node}"),
        );
    }
    if list.volumes.iter().any(|it| it.instance.is_some()) {
        warn(session, &format!("make sure that {node} is powered off, or its containers may still accept writes"));
    }
}

/// Warns that removing the environment at `path` destroys its volumes.
pub(crate) async fn environment(session: &mut Session<'_>, path: &str) {
    destruction(session, Request::get("/v3/volumes").with("app", path), |_| true).await;
}

/// Warns that wiping these instances destroys their volumes, and asks for confirmation if they have any.
pub(crate) async fn confirm_wipe(session: &mut Session<'_>, instances: &[impl AsRef<str>]) -> Result<()> {
    let is_wiped = |it: &StoredVolume| {
        it.instance.as_deref().is_some_and(|holder| instances.iter().any(|it| it.as_ref().ends_with(holder)))
    };
    if destruction(session, Request::get("/v3/volumes"), is_wiped).await {
        session.confirm("Destroy this data?")?;
    }
    Ok(())
}

/// Prints what happens to an app's current data when other data replaces it.
pub(crate) fn replaced(session: &mut Session<'_>, app: &str, retention_seconds: u64) {
    if retention_seconds == 0 {
        warn(session, &format!("this destroys the current data of {app}, because volume retention is off"));
    } else {
        let time = period(retention_seconds);
        session.note(&format!("{app}: once replaced, the current data is kept for {time} and then destroyed"));
    }
}

pub(super) fn warn_destroyed<'a>(session: &mut Session<'_>, volumes: impl IntoIterator<Item = &'a StoredVolume>) {
    for it in volumes.into_iter().filter(|it| it.status != "destroying") {
        let (id, app, paths, node) = (short(&it.id), &it.app, it.paths.join(", "), &it.node);
        warn(session, &format!("this permanently destroys volume {id} of {app} ({paths} on node {node})"));
    }
}

/// Lists volumes for a notice, and warns if that fails.
async fn lookup(session: &mut Session<'_>, request: Request) -> Option<VolumeList> {
    let list = session.request::<VolumeList>(request).await.map(|(list, _)| list);
    if list.as_ref().is_err_and(|error| error.kind == Kind::NotFound) {
        warn(session, "this server is too old to retain volumes; any affected volumes are destroyed");
    }
    session.checked("which volumes this affects", list)
}

fn warn(session: &mut Session<'_>, line: &str) {
    session.note_toned("warning: ", Tone::Busy, line);
}

/// A retention time in its largest whole unit.
fn period(seconds: u64) -> String {
    let units = [(86_400, "day"), (3_600, "hour"), (60, "minute")];
    let (size, unit) = units.into_iter().find(|it| seconds.is_multiple_of(it.0)).unwrap_or((1, "second"));
    text::count((seconds / size) as usize, unit)
}
