//! `ekiden data import`, `reset`, `clear` and `cancel`. The server runs the import; these commands start and follow it.

use super::recovery;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::volume;
use crate::commands::change;
use crate::error::{Error, Kind, Result};
use crate::follow::operations;
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use serde_json::json;
use std::time::{Duration, Instant};
use wire::v3::{self, ImportRequest};

/// How long to wait, after an import has finished, for the app to be on the right volumes only.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(30);

/// How an agent reports a container that got SIGKILL, as it does when the agent restarts during a restore command.
const KILLED: &str = "exited with code 137";

/// Replace an app's data with a snapshot, or with its state at a time. If that fails, the app returns to its previous data.
#[derive(Clone, Debug, Args)]
pub struct Import {
    #[command(flatten)]
    pub(in crate::commands) options: ImportOptions,
    /// The snapshot: /staging-db for the latest of that name, or /staging-db@2026-12-24T13:05:00.000Z
    ///
    /// With --at, the database whose continuous backup to restore [default: the app, or a preview's original]
    #[arg(required_unless_present = "at")]
    snapshot: Option<String>,
    /// Restore a continuous backup to this time, such as 2026-12-24T13:05:00Z, '2026-12-24 14:05:00+01' or `latest`
    #[arg(long, value_name = "TIME", value_parser = time)]
    at: Option<String>,
}

/// Replace an app's data with the last imported snapshot, or the one in its definition, or else an empty volume.
#[derive(Clone, Debug, Args)]
pub struct Reset {
    #[command(flatten)]
    pub(in crate::commands) options: ImportOptions,
}

/// Replace an app's data with an empty volume.
#[derive(Clone, Debug, Args)]
pub struct Clear {
    #[command(flatten)]
    pub(in crate::commands) options: ImportOptions,
}

/// Cancel a running import and return the app to its previous data.
#[derive(Clone, Debug, Args)]
pub struct Cancel {
    /// The app, such as /shop/db
    #[arg(value_parser = text::id)]
    pub(in crate::commands) app: String,
}

/// The arguments that all kinds of import share.
#[derive(Clone, Debug, Args)]
pub(in crate::commands) struct ImportOptions {
    /// The app, such as /shop/db
    #[arg(value_parser = text::id)]
    pub(in crate::commands) app: String,
    /// Replace only this volume, if the app has several instances
    #[arg(long, value_name = "VOLUME", value_parser = text::id)]
    volume: Option<String>,
    /// Continue even if the old instance may still be running on a lost or degraded node
    #[arg(long)]
    force: bool,
    /// Do not ask for confirmation
    #[arg(long, short)]
    yes: bool,
    /// Wait until the app is healthy on the new data [default]
    #[arg(long, overrides_with = "detach")]
    wait: bool,
    /// Return as soon as the import has started
    #[arg(long, overrides_with = "wait")]
    detach: bool,
    /// Stop waiting after this time; the import continues
    #[arg(long, value_name = "TIME", default_value = "10m", value_parser = wire::time::parse_duration)]
    timeout: Duration,
}

impl Import {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let request =
            ImportRequest { snapshot: self.snapshot.clone(), at: self.at.clone(), ..ImportRequest::default() };
        self.options.run(session, request).await
    }
}

impl Reset {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        self.options.run(session, ImportRequest { reset: true, ..ImportRequest::default() }).await
    }
}

impl Clear {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        self.options.run(session, ImportRequest { empty: true, ..ImportRequest::default() }).await
    }
}

impl Cancel {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let app = text::app_id(&self.app);
        let (import, _) = session.request::<v3::Import>(Request::delete(path(&app))).await?;
        // The import is cancelled, so a failure here is not an error.
        let steps = recovery::fetch(session, &app).await.ok();
        let result = match &steps {
            Some(steps) if steps.iter().any(|step| step.id == app) => "; the app still lacks its data",
            Some(_) if !import.previous_volumes.is_empty() => "; the app returns to its previous data",
            _ => "",
        };
        session.note(&format!("{app}  import cancelled{result}"));
        recovery::print(session, &steps.unwrap_or_default());
        change::done(session, "cancelled")
    }
}

impl ImportOptions {
    async fn run(&self, session: &mut Session<'_>, request: ImportRequest) -> Result<()> {
        let app = text::app_id(&self.app);
        let list = volume::fetch(session, &app).await?;
        // A volume that was lost with its node is not listed.
        let full_id = |typed: &String| {
            let listed = list.volumes.iter().find(|it| it.app == app && volume::short(&it.id) == typed);
            listed.map_or_else(|| typed.clone(), |it| it.id.clone())
        };
        let request = ImportRequest { volume: self.volume.as_ref().map(full_id), force: self.force, ..request };
        // An app whose volume is lost has no previous data. This only affects messages, so an error is ignored.
        let losses = recovery::fetch(session, &app).await.unwrap_or_default();
        let loss = losses.iter().find(|step| step.id == app).map(|step| step.kind.as_str());
        if list.volumes.iter().any(|it| it.app == app && matches!(it.status.as_str(), "in-use" | "unused")) {
            if loss != Some("data-missing") {
                volume::notice::replaced(session, &app, list.retention_seconds);
            }
            if !self.yes {
                session.confirm(&format!("Replace the data of {app}?"))?;
            }
        }
        let started = Instant::now();
        let (import, _) = session.request::<v3::Import>(Request::post(path(&app), json!(request).to_string())).await?;
        let data = import.snapshot.clone().unwrap_or_else(|| "an empty volume".to_owned());
        if import.waits_for_start {
            session.note(&format!("{app} is not running; it switches to {data} when it next starts"));
            return change::done(session, "started");
        }
        session.note(&format!("{app}  switching to {data}"));
        if self.detach && !self.wait {
            session.note(&format!("`ekiden app show {app}` shows the progress"));
            return change::done(session, "started");
        }
        let import = self.follow(session, &import).await?;
        if import.status != "succeeded" && loss.is_some() {
            let error =
                outcome_error(session, &import, &request).await.detail(format!("{app} still waits for its data"));
            return Err(error.hint(format!("run `ekiden status {app}`")));
        }
        let is_healthy = volume::wait_until_healthy(session, &app, SETTLE_TIMEOUT.min(self.timeout)).await;
        if import.status != "succeeded" {
            let error = outcome_error(session, &import, &request).await;
            return Err(with_app_state(error, &import, is_healthy.unwrap_or(false)));
        }
        session.note_toned("✓ ", Tone::Good, &format!("{app} runs on {data}  {}", text::duration(started.elapsed())));
        if list.retention_seconds > 0 && !import.previous_volumes.is_empty() && loss != Some("data-missing") {
            let ids: Vec<&str> = import.previous_volumes.iter().map(|it| volume::short(it)).collect();
            let condition = if self.force { ", once its node is back" } else { "" };
            session.note(&format!("`ekiden volume restore {}` restores the previous data{condition}", ids.join(" ")));
        }
        change::done(session, "succeeded")
    }

    async fn follow(&self, session: &mut Session<'_>, started: &v3::Import) -> Result<v3::Import> {
        if started.status != "running" {
            return Ok(started.clone());
        }
        let app = &started.app;
        let ended = operations::until_ended(
            session,
            started.operation.as_deref(),
            Some(self.timeout),
            async |session, ended| {
                let (import, _) = session.request::<v3::Import>(Request::get(path(app))).await?;
                if import.id != started.id {
                    return Err(Error::new(Kind::Superseded, format!("a newer import into {app} has started")));
                }
                if let Some(error) =
                    ended.as_ref().and_then(operations::failure).filter(|_| import.status == "succeeded")
                {
                    return Err(error);
                }
                Ok((import.status != "running").then_some(import))
            },
        );
        ended.await?.ok_or_else(|| {
            let what = format!("the import into {app} is still running after {}", text::duration(self.timeout));
            let hint = format!("`ekiden app show {app}` shows its progress; `ekiden data cancel {app}` cancels it");
            Error::new(Kind::TimedOut, what).hint(hint)
        })
    }
}

/// Returns the error for an import that failed or was cancelled.
async fn outcome_error(session: &Session<'_>, import: &v3::Import, request: &ImportRequest) -> Error {
    let app = &import.app;
    match &import.error {
        Some(error) => {
            let failed = Error::new(Kind::Failed, format!("the import into {app} failed: {error}"));
            if error.starts_with(KILLED) {
                return failed
                    .detail("the container was killed; if its agent restarted meanwhile, run the import again");
            }
            let Some(id) = &import.snapshot else { return failed };
            let name = id.split_once('@').map_or(id.as_str(), |(name, _)| name);
            let list = session.request::<v3::DataList>(Request::get("/v3/data").with("name", name)).await;
            let list = list.map(|(list, _)| list).unwrap_or_default();
            if request.at.is_some() || list.snapshots.is_empty() && !list.windows.is_empty() {
                return failed.detail("`ekiden data list` shows the times that can be restored");
            }
            failed.detail(snapshot_advice(id, &list.snapshots))
        }
        None => Error::new(Kind::Superseded, format!("the import into {app} was cancelled")),
    }
}

/// Advises on the snapshot of a failed import. `snapshots` has those with its name, newest first.
fn snapshot_advice(id: &str, snapshots: &[v3::DataSnapshot]) -> String {
    let is_usable = |snapshot: &&v3::DataSnapshot| {
        snapshot.status == "kept" && snapshot.verification.as_ref().is_none_or(|result| result.status != "failed")
    };
    let Some(damaged) = snapshots.iter().find(|snapshot| snapshot.id == id && !is_usable(snapshot)) else {
        return format!("run `ekiden data verify {id}` to test whether the snapshot can be restored");
    };
    let mut usable = snapshots.iter().filter(is_usable);
    match usable.find(|other| other.taken < damaged.taken && other.source_volume == damaged.source_volume) {
        Some(older) if older.format.as_deref() == Some("incremental") => format!(
            "{id} cannot be restored; the previous snapshot of the same volume may share its data, so run `ekiden data \
             verify {}` before you import that",
            older.id
        ),
        Some(older) => format!("{id} cannot be restored; the previous snapshot of the same volume is {}", older.id),
        None => format!("{id} cannot be restored; `ekiden data list {}` shows the other snapshots", damaged.name),
    }
}

/// Adds the state of the app, which has returned to its previous data.
fn with_app_state(error: Error, import: &v3::Import, is_healthy: bool) -> Error {
    let app = &import.app;
    match (import.previous_volumes.is_empty(), is_healthy) {
        (true, _) => error.hint(format!("run `ekiden explain {app}`")),
        (false, true) => error.detail(format!("{app} is back on its previous data")),
        (false, false) => error
            .detail(format!("{app} has its previous data again, but is not healthy yet"))
            .hint(format!("run `ekiden explain {app}`")),
    }
}

fn time(typed: &str) -> Result<String, &'static str> {
    if typed == "latest" {
        return Ok(typed.to_owned());
    }
    // PostgreSQL's log and Git put a space before the offset.
    let joined = typed.replace(" UTC", "Z").replace(" +", "+").replace(" -", "-");
    wire::time::normalize(&joined).ok_or("use a time with its UTC offset, such as 2026-12-24T13:05:00Z")
}

fn path(app: &str) -> String {
    format!("/v3/imports{app}")
}

#[cfg(test)]
mod tests {
    use super::time;

    #[test]
    fn a_time_is_accepted_as_other_programs_print_it() {
        for typed in ["2026-12-24 13:05:00 UTC", "2026-12-24 15:05:00 +0200", "2026-12-24 08:05:00 -05:00"] {
            assert_eq!(time(typed).as_deref(), Ok("2026-12-24T13:05:00.000Z"), "{typed}");
        }
        assert!(time("2026-12-24 13:05:00").is_err());
    }
}
