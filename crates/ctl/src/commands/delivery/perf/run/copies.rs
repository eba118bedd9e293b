//! Runs one copy of an app per side, in a temporary environment.

use super::definition;
use super::load::{Requests, Source};
use super::readings::{ResponseStats, readings};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::client::temp_group::put_environment;
use crate::commands::change;
use crate::commands::delivery::env;
use crate::commands::delivery::perf::blocks::{Sides, with_heartbeat};
use crate::commands::deploying::deploy;
use crate::error::{Error, Kind, Result};
use crate::follow::{self, Wait, WatchOutcome};
use crate::output::table::Tone;
use perf::measured::{Pair, Side};
use perf::reading::Reading;
use serde_json::{Map, Value, json};
use std::time::Duration;
use tokio::task::JoinSet;
use wire::settings::{self, AppSettings};
use wire::v2::{AppSingle, DeploymentResult, Task};
use wire::v3::{AppSummary, DeployResponse, Usage, UsagePoint};

/// If cleanup fails, the environment expires this long after the last run started.
const ENVIRONMENT_TTL: Duration = Duration::from_hours(1);

const LOAD_TIMEOUT: Duration = Duration::from_mins(30);

/// Resource usage is sampled in intervals of this many seconds, with arbitrary alignment.
const SAMPLE_INTERVAL_S: u64 = 5;

/// Load starts this long before the measurement, so that the first interval is fully under load.
const LEAD: Duration = Duration::from_secs(SAMPLE_INTERVAL_S + 1);

/// Two copies of an app, of which at most one has an instance.
pub(super) struct Copies {
    /// The app that is copied.
    app: String,
    /// The environment's path.
    group: String,
    definitions: Pair<Map<String, Value>>,
    load: Source,
    timeout: Duration,
    /// The node of the first run, which all later runs use.
    node: Option<String>,
    n_runs: u32,
}

impl Copies {
    /// Prepares copies of an existing app without creating anything.
    pub(super) async fn new(
        session: &Session<'_>,
        app: &str,
        images: Pair<String>,
        load: Source,
        timeout: Duration,
    ) -> Result<Self> {
        let (_, value) = session.request::<AppSingle>(Request::get(format!("/v2/apps{app}"))).await?;
        let (around, _) = app.rsplit_once('/').unwrap_or_default();
        let group = format!("{around}/perf-{}", &deploy::random_key()[..8]);
        let copy = |side: &str, image: &str| {
            let copy = definition::copy(&value["app"], &format!("{group}/{side}"), image);
            copy.map_err(|why| Error::new(Kind::Usage, format!("cannot copy {app}: {why}")))
        };
        let definitions = Pair { parent: copy("parent", &images.parent)?, child: copy("child", &images.child)? };
        Ok(Self { app: app.to_owned(), group, definitions, load, timeout, node: None, n_runs: 0 })
    }

    /// Removes the environment. A failure is only a warning, because the comparison's result matters more.
    pub(super) async fn remove(&self, session: &mut Session<'_>) {
        let ended = session.request_empty(Request::delete(env::url(&self.group))).await;
        if let Err(err) = ended.or_else(|err| if err.kind == Kind::NotFound { Ok(()) } else { Err(err) }) {
            let what = format!("cannot remove {}, which expires within an hour: {}", self.group, err.message);
            session.note_toned("warning: ", Tone::Busy, &what);
        }
    }

    /// Creates the environment or extends its lifetime.
    async fn renew(&self, session: &Session<'_>) -> Result<()> {
        put_environment(session, &self.group, Some(&self.app), ENVIRONMENT_TTL).await
    }

    async fn deploy(&self, session: &mut Session<'_>, apps: &[&Map<String, Value>]) -> Result<()> {
        let body = Map::from_iter([("apps".to_owned(), json!(apps))]);
        let (deployed, _) = session.request::<DeployResponse>(deploy::request(&body, deploy::random_key())).await?;
        self.wait_for_deployment(session, deployed.deployment.id, self.timeout).await
    }

    /// Waits for a deployment to finish.
    async fn wait_for_deployment(
        &self,
        session: &mut Session<'_>,
        deployment: String,
        timeout: Duration,
    ) -> Result<()> {
        let wait = Wait { is_wanted: true, timeout: Some(timeout), fail_fast: true, is_terse: true, ..Wait::default() };
        let ends = follow::follow(session, vec![deployment], &wait).await?;
        match ends.iter().find(|it| it.outcome != WatchOutcome::Succeeded) {
            None => Ok(()),
            // Drop the hint, because the deployment is about to be removed.
            Some(end) => Err(Error { hint: None, ..change::failure(end, &wait) }),
        }
    }

    fn definition(&self, side: Side) -> &Map<String, Value> {
        match side {
            Side::Parent => &self.definitions.parent,
            Side::Child => &self.definitions.child,
        }
    }

    /// Scales one side to zero or one instance.
    async fn scale(&self, session: &mut Session<'_>, side: Side, instances: u32) -> Result<()> {
        let definition = self.definition(side);
        let mut body = json!({ "instances": instances });
        if let Some(node) = &self.node {
            let own = definition.get("constraints").and_then(Value::as_array).into_iter().flatten();
            body["constraints"] = own.cloned().chain([json!(["hostname", "CLUSTER", node])]).collect();
        }
        let request = Request::put(format!("/v2/apps{}", id(definition)), body.to_string());
        let (result, _) = session.request::<DeploymentResult>(request).await?;
        self.wait_for_deployment(session, result.deployment_id, self.timeout).await
    }

    /// Measures the running instance.
    async fn measure(&mut self, session: &mut Session<'_>, side: Side, what: &str) -> Result<Vec<Reading>> {
        let request = Request::get(format!("/v2/apps{}", id(self.definition(side))));
        let (app, _) = session.request::<AppSingle>(request).await?;
        let task = app.app.tasks.into_iter().flatten().find(|it| it.state == "TASK_RUNNING");
        let task = task.ok_or_else(|| Error::new(Kind::Failed, "the instance exited"))?;
        self.node.clone_from(&task.slave_id);
        let host = if task.host.contains(':') { format!("[{}]", task.host) } else { task.host.clone() };
        let target = task.ports.first().map(|port| format!("{host}:{port}"));
        let (used, responses) = match (self.load.clone(), target) {
            (Source::Image(image), target) => (self.under_job(session, &image, target, &task).await?, None),
            (Source::Requests(requests, duration), Some(target)) if !requests.is_disabled() => {
                let (used, responses) = under_requests(session, requests, target, duration, &task, what).await?;
                (used, Some(responses))
            }
            (Source::Requests(_, duration), _) => {
                with_heartbeat(session, what, tokio::time::sleep(LEAD + duration)).await;
                (usage(session, &task, &since_parameter(duration)).await?, None)
            }
        };
        if let Some(bad) = responses.as_ref().filter(|it| side == Side::Parent && it.all_failed()) {
            let why = bad.first_error.as_deref().unwrap_or_default();
            let err = Error::new(Kind::Usage, format!("every request to the parent failed: {why}"));
            return Err(err.hint("adjust the request with --path, --header and --body"));
        }
        Ok(readings(startup_time(&task), &used, responses.as_ref()))
    }

    /// Runs a job that generates the load, and returns the usage while it ran.
    async fn under_job(
        &self,
        session: &mut Session<'_>,
        image: &str,
        target: Option<String>,
        task: &Task,
    ) -> Result<Vec<UsagePoint>> {
        let id = format!("{}/load", self.group);
        let mut job = json!({
            "id": id, "instances": 1, "cpus": 0.5, "mem": 256,
            "container": { "type": "DOCKER", "docker": { "image": image } },
            // On the host network, it can reach everything that its node can.
            "networks": [{ "mode": "host" }],
            // A job runs again only if its definition changes.
            "env": { "TARGET": target.unwrap_or_default(), "RUN": self.n_runs.to_string() },
        });
        if let Some(job) = job.as_object_mut() {
            settings::set(job, &AppSettings::DECLARED.job, "true");
            settings::set(job, &AppSettings::DECLARED.job_timeout_s, LOAD_TIMEOUT.as_secs().to_string());
        }
        let body = Map::from_iter([("apps".to_owned(), json!([job]))]);
        let (deployed, _) = session.request::<DeployResponse>(deploy::request(&body, deploy::random_key())).await?;
        self.wait_for_deployment(session, deployed.deployment.id, LOAD_TIMEOUT).await?;
        let (summary, _) = session.request::<AppSummary>(Request::get(format!("/v3/apps{id}"))).await?;
        let run = summary.job.and_then(|it| it.runs.into_iter().next()).unwrap_or_default();
        let Some(began) = wire::time::parse(&run.started_at) else { return Ok(Vec::new()) };
        let since = wire::time::print(began.plus_ms((SAMPLE_INTERVAL_S + 1) * 1000));
        let until = run.ended_at.unwrap_or_default();
        let all = usage(session, task, &since).await?;
        Ok(all.into_iter().filter(|it| (&since..=&until).contains(&&it.time)).collect())
    }
}

impl Sides for Copies {
    async fn prepare(&mut self, session: &mut Session<'_>) -> Result<()> {
        self.renew(session).await?;
        self.deploy(session, &[&self.definitions.parent, &self.definitions.child]).await
    }

    async fn run(&mut self, session: &mut Session<'_>, side: Side, what: &str) -> Result<Vec<Reading>> {
        self.n_runs += 1;
        self.renew(session).await?;
        self.scale(session, side, 1).await.map_err(|err| err.at(what))?;
        let readings = self.measure(session, side, what).await.map_err(|err| err.at(what))?;
        self.scale(session, side, 0).await.map_err(|err| err.at(what))?;
        Ok(readings)
    }
}

/// Sends requests to an instance, and returns its usage and response statistics.
async fn under_requests(
    session: &mut Session<'_>,
    requests: Requests,
    target: String,
    duration: Duration,
    task: &Task,
    what: &str,
) -> Result<(Vec<UsagePoint>, ResponseStats)> {
    // Dropping the set aborts the task.
    let mut asking = JoinSet::new();
    asking.spawn(requests.send(target, LEAD + duration));
    with_heartbeat(session, what, tokio::time::sleep(LEAD + duration)).await;
    let used = usage(session, task, &since_parameter(duration)).await?;
    let sent = asking.join_all().await.concat();
    Ok((used, ResponseStats::new(&sent, LEAD, duration)))
}

/// Returns a `since` value whose first interval starts at most [`LEAD`] before the last `duration` seconds.
///
/// The server labels intervals by their end and includes the one that contains the given time, so the first can start
/// up to two intervals earlier. A relative time avoids comparing the local clock with the cluster's.
fn since_parameter(duration: Duration) -> String {
    format!("{}s", duration.as_secs().saturating_sub(SAMPLE_INTERVAL_S - 1))
}

async fn usage(session: &Session<'_>, task: &Task, since: &str) -> Result<Vec<UsagePoint>> {
    let request = Request::get("/v3/stats").with("instance", &task.id).with("since", since).with("step", "5s");
    let (usage, _) = session.request::<Usage>(request).await?;
    Ok(usage.instances.into_iter().flat_map(|it| it.values).collect())
}

/// Returns the time from placement until the task was healthy, or running if it has no health checks.
fn startup_time(task: &Task) -> Option<Duration> {
    let time = |it: &Option<String>| wire::time::parse(it.as_deref()?);
    let healthy = task.health_check_results.iter().flatten().filter_map(|it| time(&it.first_success)).max();
    let served = healthy.max(time(&task.started_at))?;
    Some(Duration::from_millis(served.0.saturating_sub(time(&task.staged_at)?.0)))
}

fn id(definition: &Map<String, Value>) -> &str {
    definition.get("id").and_then(Value::as_str).unwrap_or_default()
}
