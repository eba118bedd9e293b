//! `ekiden volume restore`.

use super::{VolumeArg, notice, short};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use serde_json::json;
use std::time::Duration;
use wire::v3::{StoredVolume, VolumeRestore, VolumeRestoreRequest};

/// Restore a retained or unused volume to an app.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Restore {
    /// Volume ids from `ekiden volume list`, or an app for its most recently retained volumes
    #[arg(required = true, value_name = "VOLUME|APP", value_parser = text::id)]
    names: Vec<String>,
    /// Attach the volumes to this existing app instead of their original one
    #[arg(long, value_name = "APP", value_parser = text::id)]
    to: Option<String>,
    /// Replace this volume, if the app uses several
    #[arg(long, value_name = "VOLUME", value_parser = text::id)]
    replace: Vec<String>,
    /// Continue even if the old instance may still be running on a lost or degraded node, or the volume had disappeared
    #[arg(long)]
    force: bool,
    /// Wait until the app is healthy on the restored volumes
    #[arg(long)]
    wait: bool,
    /// Stop waiting after this time
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = wire::time::parse_duration)]
    timeout: Duration,
}

const AFTER_HELP: &str = "\
A removed app is re-created from its last definition. An existing app restarts on the restored volume, and the volume \
that it had until then is retained. To undo a restore, name that volume by its id.";

impl Restore {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let list = super::fetch(session, "/").await?;
        let mut volumes = Vec::new();
        for name in &self.names {
            match super::find(&list.volumes, name)? {
                VolumeArg::Volume(volume) => volumes.push(volume),
                VolumeArg::App(of_app) => volumes.extend(last_retained(&of_app)?),
            }
        }
        let replace = self.replace.iter().map(|name| match super::find(&list.volumes, name)? {
            VolumeArg::Volume(volume) => Ok(volume.id.clone()),
            VolumeArg::App(_) => {
                Err(Error::new(Kind::Usage, format!("--replace needs a volume id, but `{name}` is an app")))
            }
        });
        let body = VolumeRestoreRequest {
            volumes: volumes.iter().map(|it| it.id.clone()).collect(),
            app: self.to.as_deref().map(text::app_id),
            replace: replace.collect::<Result<_>>()?,
            force: self.force,
        };
        let app = body.app.as_ref().unwrap_or(&volumes[0].app);
        let is_current = |it: &StoredVolume| it.app == *app && matches!(it.status.as_str(), "in-use" | "unused");
        if list.volumes.iter().any(|it| is_current(it) && !body.volumes.contains(&it.id)) {
            if volumes.iter().any(|it| it.reason.as_deref() == Some("replaced")) {
                let warning = format!("this undoes an earlier import or restore of {app}");
                session.note_toned("warning: ", Tone::Busy, &warning);
            }
            notice::replaced(session, app, list.retention_seconds);
            session.confirm(&format!("Switch {app} to the restored data?"))?;
        }
        let request = Request::post("/v3/volumes/restore", json!(body).to_string());
        let (restored, value) = session.request::<VolumeRestore>(request).await?;
        let app = &restored.app;
        if restored.deployment_id.is_some() {
            session.note(&format!("{app}  re-created"));
        }
        for volume in &restored.volumes {
            session.note(&format!("volume {}  restored to {app}", short(volume)));
        }
        for volume in &restored.replaced {
            session.note(&format!("volume {}  replaced", short(volume)));
        }
        if self.wait {
            if !super::wait_until_healthy(session, app, self.timeout).await? {
                let what = format!(
                    "the volumes are restored, but {app} is not healthy after {}",
                    text::duration(self.timeout)
                );
                return Err(Error::new(Kind::TimedOut, what).hint(format!("run `ekiden explain {app}`")));
            }
            super::wait_for_sharers(session, app, self.timeout).await?;
            session.note_toned("✓ ", Tone::Good, &format!("{app} has the restored data"));
        }
        if session.is_json() { session.json(&value) } else { Ok(()) }
    }
}

/// Returns the app's most recently retained volumes. Those of failed imports, and those that an earlier restore has
/// replaced or passed over, can only be restored by id.
fn last_retained<'a>(of_app: &[&'a StoredVolume]) -> Result<Vec<&'a StoredVolume>> {
    let retained = || of_app.iter().copied().filter(|it| it.reason.as_deref().is_some_and(|it| it != "import-failed"));
    let Some(last) = retained().map(|it| &it.retained_at).max() else {
        let app = &of_app[0].app;
        return Err(Error::new(Kind::NotFound, format!("{app} has no retained volumes")).hint(format!(
            "if it is still being removed, try again; or choose an id from `ekiden volume list {app}`"
        )));
    };
    let newest = retained().filter(|volume| volume.retained_at == *last);
    let (superseded, chosen): (Vec<_>, Vec<_>) = newest.partition(|volume| volume.superseded);
    if chosen.is_empty() {
        let ids: Vec<&str> = superseded.iter().map(|volume| short(&volume.id)).collect();
        let what = format!("the volumes of {} were already restored; nothing was changed", of_app[0].app);
        let hint =
            format!("to switch to the data that is still retained, run `ekiden volume restore {}`", ids.join(" "));
        return Err(Error::new(Kind::NotFound, what).hint(hint));
    }
    Ok(chosen)
}
