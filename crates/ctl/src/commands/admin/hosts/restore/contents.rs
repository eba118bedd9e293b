//! Brings back the images and the data of a rebuilt cluster, and waits for its apps.
//!
//! The leader restores the images by itself, and chooses each volume's backup. This module starts those imports.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::admin::settings;
use crate::commands::apps::data::recovery;
use crate::commands::apps::volume;
use crate::error::{Error, Kind, Result};
use crate::hosts::inventory::wait_for;
use crate::output::table::{Cell, Table, Tone};
use crate::text;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use wire::v3::{self, AppSummary, ImportRequest, RecoveryStep};

/// How long the apps may take to become healthy once their data is back.
const APPS_TIMEOUT: Duration = Duration::from_mins(5);

/// How long an unreadable store or a failing image is tried again.
const OBSTACLE_TIMEOUT: Duration = Duration::from_mins(3);

/// What came back, and what did not.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report {
    #[serde(skip)]
    is_drill: bool,
    #[serde(skip)]
    store_faults: BTreeSet<String>,
    data: Vec<Dataset>,
    warnings: Vec<String>,
    failures: Vec<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Dataset {
    app: String,
    /// `restored`, `empty`, `deferred` until the app starts, or `missing`.
    status: &'static str,
    backup: Option<String>,
    /// The time of the data.
    as_of: Option<String>,
}

/// Prints what a wait is for whenever that changes, and ends the wait at its deadline.
struct Wait {
    deadline: Instant,
    last_note: String,
}

pub(super) async fn restore(session: &mut Session<'_>, is_drill: bool, timeout: Duration) -> Result<Report> {
    let mut wait = Wait { deadline: Instant::now() + timeout, last_note: String::new() };
    let mut report = Report { is_drill, ..Report::default() };
    report.restore_images(session, &mut wait).await?;
    report.restore_data(session, &mut wait).await?;
    report.wait_for_apps(session).await?;
    Ok(report)
}

impl Report {
    pub(super) fn print(&self, session: &mut Session<'_>) -> Result<()> {
        self.warnings.iter().for_each(|warning| session.warn(warning));
        if session.is_json() {
            return session.json(self);
        }
        let mut table = Table::new(&["APP", "DATA", "AS OF", "AGE"]);
        for Dataset { app, status, as_of, .. } in &self.data {
            let tone = match *status {
                "restored" => Tone::Good,
                "missing" => Tone::Bad,
                _ => Tone::Busy,
            };
            let age = as_of.as_ref().map_or_else(|| "-".to_owned(), |time| text::age(session.now_ms(), time));
            table.row(vec![app.into(), Cell::toned(*status, tone), as_of.as_deref().unwrap_or("-").into(), age.into()]);
        }
        session.table(&table, "no app has a volume")
    }

    pub(super) fn into_result(self) -> Result<()> {
        if self.failures.is_empty() {
            return Ok(());
        }
        Err(self.failures.into_iter().fold(Error::new(Kind::Failed, "not everything was restored"), Error::detail))
    }

    /// Adds the faults that an earlier run has found in the store, and returns all of them.
    pub(super) fn add_store_faults(&mut self, earlier: Vec<String>) -> &BTreeSet<String> {
        for fault in earlier {
            self.record_store_fault(fault);
        }
        &self.store_faults
    }

    /// Records something that the store could not provide. A restore continues without it, but a drill fails.
    fn record_store_fault(&mut self, message: String) {
        if self.store_faults.insert(message.clone()) {
            if self.is_drill { &mut self.failures } else { &mut self.warnings }.push(message);
        }
    }

    async fn restore_images(&mut self, session: &mut Session<'_>, wait: &mut Wait) -> Result<()> {
        let mut failing_since = None;
        loop {
            let images = get::<v3::ImageList>(session, "/v3/images").await?.images;
            let recovery = get::<v3::ClusterSettings>(session, settings::PATH).await?.recovery.unwrap_or_default();
            let absent = images.iter().filter(|image| image.nodes.is_empty());
            let (missing, pending): (Vec<_>, Vec<_>) =
                absent.partition(|image| recovery.missing_images.contains(&image.name));
            if pending.is_empty() {
                for name in missing.iter().map(|image| &image.name) {
                    self.record_store_fault(format!(
                        "the store lacks the image {name}; if an app needs it, deploy that app again"
                    ));
                }
                return Ok(());
            }
            failing_since = recovery.image_error.as_ref().map(|_| failing_since.unwrap_or_else(Instant::now));
            if let Some((error, since)) = recovery.image_error.zip(failing_since)
                && since.elapsed() >= OBSTACLE_TIMEOUT
            {
                self.failures.push(format!("cannot restore {}: {error}", text::count(pending.len(), "image")));
                return Ok(());
            }
            wait.pause(session, format!("restoring {}", text::count(pending.len(), "image"))).await?;
        }
    }

    async fn restore_data(&mut self, session: &mut Session<'_>, wait: &mut Wait) -> Result<()> {
        // A failed import marks a damaged backup, and the server then chooses an earlier one.
        let mut tried = BTreeSet::new();
        // By app and ID.
        let mut imports: BTreeMap<(String, String), v3::Import> = BTreeMap::new();
        let mut last_progress = Instant::now();
        loop {
            let loading = refresh_imports(session, &mut imports).await?;
            let steps = wait_for(session, async || recovery::fetch(session, "/").await).await?;
            let mut due = next_imports(&steps);
            due.retain(|step| tried.insert((step.id.clone(), step.volume.clone(), step.backup.clone())));
            for step in &due {
                match start_import(session, step).await {
                    Ok(import) => drop(imports.insert((import.app.clone(), import.id.clone()), import)),
                    Err(error) => self.warnings.push(format!("{}: {}", step.id, error.message)),
                }
            }
            let is_unknown = |step: &&RecoveryStep| step.source.as_deref() == Some("unknown");
            let note = if !loading.is_empty() || !due.is_empty() {
                last_progress = Instant::now();
                let apps: BTreeSet<String> =
                    loading.into_iter().chain(due.iter().map(|step| step.id.clone())).collect();
                format!("loading the data of {}", text::list(apps))
            } else if steps.iter().any(|step| step.kind == "cluster-restoring") {
                "waiting for the nodes to report".to_owned()
            } else if steps.iter().any(|step| is_unknown(&step)) && last_progress.elapsed() < OBSTACLE_TIMEOUT {
                "searching the store for backups".to_owned()
            } else {
                self.record_data(imports.into_values(), &steps);
                return Ok(());
            };
            wait.pause(session, note).await?;
        }
    }

    fn record_data(&mut self, imports: impl Iterator<Item = v3::Import>, remaining: &[RecoveryStep]) {
        for v3::Import { app, snapshot, status, error, .. } in imports {
            let status = match (status.as_str(), &snapshot) {
                ("succeeded" | "running", None) => {
                    self.warnings.push(format!("{app} had no backup, so it starts empty"));
                    "empty"
                }
                ("succeeded", Some(_)) => "restored",
                ("running", Some(_)) => {
                    if self.is_drill {
                        self.warnings.push(format!("{app} is not running, so the drill did not test its backup"));
                    }
                    "deferred"
                }
                _ => {
                    let (backup, why) = (snapshot.as_deref().unwrap_or("an empty volume"), error.unwrap_or(status));
                    self.record_store_fault(format!("{app} could not load {backup}: {why}"));
                    continue;
                }
            };
            let as_of = snapshot.as_deref().and_then(time_of).map(str::to_owned);
            self.data.push(Dataset { app, status, backup: snapshot, as_of });
        }
        for RecoveryStep { id, message, advice, .. } in remaining.iter().filter(|step| step.source.is_some()) {
            self.data.push(Dataset { app: id.clone(), status: "missing", backup: None, as_of: None });
            self.failures.push(format!("{id}: {message}; {advice}"));
        }
        self.data.dedup_by(|one, other| one.app == other.app && one.status == "missing" && other.status == "missing");
    }

    async fn wait_for_apps(&mut self, session: &mut Session<'_>) -> Result<()> {
        // Apps whose data or image is missing would only use up the time.
        let timeout = if self.failures.is_empty() { APPS_TIMEOUT } else { Duration::ZERO };
        let mut wait = Wait { deadline: Instant::now() + timeout, last_note: String::new() };
        let mut retried = BTreeSet::new();
        let waiting = loop {
            let mut apps = get::<v3::AppSummaryList>(session, "/v3/apps").await?.apps;
            apps.retain(|app| !is_back(app, self.is_drill));
            // An app may have failed until now for lack of its database or its image.
            for app in apps.iter().filter(|app| app.how.next_retry_at.is_some() && retried.insert(app.id.clone())) {
                let _ = session.request_empty(Request::delete(format!("/v2/queue{}/delay", app.id))).await;
            }
            let note = format!("waiting for {}", text::list(apps.iter().map(|app| app.id.clone())));
            if apps.is_empty() || wait.pause(session, note).await.is_err() {
                break apps;
            }
        };
        // In a drill, an app may depend on an outside service, or on another node.
        let list = if self.is_drill { &mut self.warnings } else { &mut self.failures };
        list.extend(waiting.into_iter().map(|AppSummary { id, how, .. }| {
            let reason = how.reason.map(|reason| format!(" ({reason})")).unwrap_or_default();
            format!("{id} is {}{reason}; see `ekiden explain {id}`", how.status)
        }));
        Ok(())
    }
}

impl Wait {
    async fn pause(&mut self, session: &mut Session<'_>, note: String) -> Result<()> {
        if Instant::now() >= self.deadline {
            return Err(Error::new(Kind::TimedOut, format!("timed out while {note}")).hint("see `ekiden status`"));
        }
        if note != self.last_note {
            session.note(&note);
            self.last_note = note;
        }
        tokio::time::sleep(session.intervals().poll * 10).await;
        Ok(())
    }
}

/// Repeats the request through an election.
async fn get<T: DeserializeOwned>(session: &Session<'_>, path: &str) -> Result<T> {
    wait_for(session, async || Ok(session.request(Request::get(path)).await?.0)).await
}

/// Records the last import of each app with data, which an earlier run may have started. Returns the apps that are loading.
async fn refresh_imports(
    session: &Session<'_>,
    imports: &mut BTreeMap<(String, String), v3::Import>,
) -> Result<Vec<String>> {
    let operations = get::<v3::OperationList>(session, "/v3/operations").await?.operations;
    let importing = operations.into_iter().filter(|operation| operation.kind == "import");
    let volumes = wait_for(session, async || volume::fetch(session, "/").await).await?.volumes;
    let mut apps: BTreeSet<String> = imports.keys().map(|(app, _)| app.clone()).collect();
    apps.extend(importing.filter_map(|operation| operation.app).chain(volumes.into_iter().map(|stored| stored.app)));
    let mut loading = Vec::new();
    for app in apps {
        let import = match get::<v3::Import>(session, &format!("/v3/imports{app}")).await {
            Err(error) if error.kind == Kind::NotFound => continue,
            result => result?,
        };
        loading.extend((import.status == "running" && !import.waits_for_start).then(|| app.clone()));
        imports.insert((app, import.id.clone()), import);
    }
    Ok(loading)
}

async fn start_import(session: &Session<'_>, step: &RecoveryStep) -> Result<v3::Import> {
    let (snapshot, volume) = (step.backup.clone(), step.volume.clone());
    let body = ImportRequest { empty: snapshot.is_none(), snapshot, volume, ..ImportRequest::default() };
    Ok(session.request(Request::post(format!("/v3/imports{}", step.id), json!(body).to_string())).await?.0)
}

/// Returns the step to take next for each app, which runs one import at a time.
fn next_imports(steps: &[RecoveryStep]) -> Vec<&RecoveryStep> {
    let is_decided = |step: &&RecoveryStep| matches!(step.source.as_deref(), Some("backup" | "empty"));
    let apps: BTreeSet<&str> = steps.iter().map(|step| step.id.as_str()).collect();
    let next = |app: &str| {
        let own = || steps.iter().filter(|step| step.id == app);
        // The replicas of a service are replaced together, so the newest backup of any of them wins.
        if own().any(|step| step.volume.is_none() && step.source.as_deref() == Some("unknown")) {
            return None;
        }
        own().filter(is_decided).max_by_key(|step| step.backup.as_deref().and_then(time_of))
    };
    apps.into_iter().filter_map(next).collect()
}

/// Returns the time in a snapshot's ID. Such times sort as text.
fn time_of(snapshot: &str) -> Option<&str> {
    snapshot.split_once('@').map(|(_, time)| time)
}

fn is_back(app: &AppSummary, is_drill: bool) -> bool {
    let instances = &app.instances;
    let n_serving = if instances.checked { instances.healthy } else { instances.running };
    let is_held = app.how.reason.as_deref() == Some("drill");
    app.job.is_some() || is_held || n_serving >= if is_drill { instances.wanted.min(1) } else { instances.wanted }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(app: &str, volume: Option<&str>, source: &str, time: Option<&str>) -> RecoveryStep {
        RecoveryStep {
            id: app.to_owned(),
            volume: volume.map(str::to_owned),
            source: Some(source.to_owned()).filter(|source| !source.is_empty()),
            backup: time.map(|time| format!("{app}@{time}")),
            ..RecoveryStep::default()
        }
    }

    #[test]
    fn a_backup_that_does_not_load_fails_a_drill_even_if_an_earlier_one_loads() {
        let import = |status: &str, time: &str| v3::Import {
            app: "/db".to_owned(),
            snapshot: Some(format!("/db@{time}")),
            status: status.to_owned(),
            ..v3::Import::default()
        };
        for is_drill in [false, true] {
            let mut report = Report { is_drill, ..Report::default() };
            report.record_data([import("failed", "2"), import("succeeded", "1")].into_iter(), &[]);
            assert_eq!(report.warnings.is_empty(), is_drill);
            let faults = report.add_store_faults(Vec::new()).iter().cloned().collect();
            assert_eq!(report.into_result().is_err(), is_drill);

            let mut repeated = Report { is_drill, ..Report::default() };
            repeated.record_data([import("succeeded", "1")].into_iter(), &[]);
            repeated.add_store_faults(faults);
            assert_eq!(repeated.into_result().is_err(), is_drill);
        }
    }

    #[test]
    fn imports_only_what_the_server_has_decided_and_the_newest_backup_of_any_replica() {
        let steps = [
            step("/cache", None, "empty", None),
            step("/lost-later", None, "", Some("1")),
            step("/replicas", None, "backup", Some("1")),
            step("/replicas", None, "backup", Some("2")),
            step("/replicas", None, "empty", None),
            step("/scheduled", None, "lacking", None),
            step("/shards", Some("a"), "unknown", None),
            step("/shards", Some("b"), "backup", Some("1")),
            step("/unread", None, "empty", None),
            step("/unread", None, "unknown", Some("1")),
        ];
        assert_eq!(next_imports(&steps), [&steps[0], &steps[3], &steps[7]]);
    }
}
