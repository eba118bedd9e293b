//! `ekiden volume remove`.

use super::{VolumeArg, notice};
use crate::client::session::Session;
use crate::commands::change;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use wire::v3::StoredVolume;

/// Destroy retained or unused volumes and their data. Without a terminal, this needs --yes.
#[derive(Clone, Debug, Args)]
pub struct Remove {
    /// Volume ids from `ekiden volume list`, or an app for all its retained and unused volumes
    #[arg(required = true, value_name = "VOLUME|APP", value_parser = text::id)]
    names: Vec<String>,
}

impl Remove {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let all = super::fetch(session, "/").await?.volumes;
        let mut volumes: Vec<&StoredVolume> = Vec::new();
        for name in &self.names {
            let named = match super::find(&all, name)? {
                VolumeArg::Volume(volume) => vec![volume],
                VolumeArg::App(volumes) => volumes,
            };
            let removable = named.iter().filter(|it| matches!(it.status.as_str(), "retained" | "unused"));
            let removable: Vec<&StoredVolume> = removable.copied().collect();
            if removable.is_empty() {
                let (app, status) = (&named[0].app, &named[0].status);
                let what =
                    format!("only retained and unused volumes can be removed; the status of `{name}` is {status}");
                return Err(Error::new(Kind::Locked, what)
                    .hint(format!("`ekiden data clear {app}` gives a running app an empty volume")));
            }
            volumes.extend(removable);
        }
        volumes.sort_by(|a, b| a.id.cmp(&b.id));
        volumes.dedup_by(|a, b| a.id == b.id);
        notice::warn_destroyed(session, volumes.iter().copied());
        if !session.confirm_or_decline(&format!("Destroy {}?", text::count(volumes.len(), "volume"))) {
            return Err(Error::new(Kind::Usage, "nothing was destroyed").hint("confirm with `--yes`"));
        }
        for volume in volumes {
            super::destroy(session, volume).await?;
        }
        change::done(session, "removed")
    }
}
