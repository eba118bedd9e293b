//! Copies of an app, one of each side, in an environment that goes with them.

use super::definition;
use super::load::{Requests, Source};
use super::readings::{Answers, readings};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::follow::{self, Verdict, Wait};
use crate::output::table::Tone;
use crate::verbs::change;
use crate::verbs::delivery::env;
use crate::verbs::delivery::perf::blocks::{Sides, patiently};
use crate::verbs::deploying::deploy;
use perf::measured::{Pair, Side};
use perf::reading::Reading;
use serde_json::{Map, Value, json};
use std::time::Duration;
use tokio::task::JoinSet;
use wire::v2::{AppSingle, DeploymentResult, Task};
use wire::v3::{AppSummary, Deployed, EnvironmentRequest, Usage, Used};

/// What is left where nobody ended it goes so long after the last run began.
const KEPT: Duration = Duration::from_hours(1);

/// A job that makes load may take so long.
const LOAD_TIMEOUT: Duration = Duration::from_mins(30);

/// What instances use is known for spans of so many seconds, which begin at any time.
const SPAN_S: u64 = 5;

/// Before what is measured there is load for so long: then all of the first span is under it, wherever that begins.
const LEAD: Duration = Duration::from_secs(SPAN_S + 1);

/// Two copies of an app, of which at most one has an instance.
pub(super) struct Copies {
    /// The environment's path.
    group: String,
    definitions: Pair<Map<String, Value>>,
    load: Source,
    timeout: Duration,
    /// On which all run, once the first has found it.
    node: Option<String>,
    n_runs: u32,
}

impl Copies {
    /// Those of an app that is there; nothing is made yet.
    pub(super) async fn of(
        session: &Session<'_>,
        app: &str,
        images: Pair<String>,
        load: Source,
        timeout: Duration,
    ) -> Result<Self> {
        let (_, value) = session.ask::<AppSingle>(Request::get(format!("/v2/apps{app}"))).await?;
        let (around, _) = app.rsplit_once('/').unwrap_or_default();
        let group = format!("{around}/perf-{}", &deploy::random_key()[..8]);
        let copy = |side: &str, image: &str| {
            let copy = definition::copy(&value["app"], &format!("{group}/{side}"), image);
            copy.map_err(|why| Error::new(Kind::Usage, format!("{app} cannot be copied: {why}")))
        };
        let definitions = Pair { parent: copy("parent", &images.parent)?, child: copy("child", &images.child)? };
        Ok(Self { group, definitions, load, timeout, node: None, n_runs: 0 })
    }

    /// Ends the environment. Where that cannot be, it says so: there is more to be told than that.
    pub(super) async fn remove(&self, session: &mut Session<'_>) {
        let ended = session.tell_empty(Request::delete(env::url(&self.group))).await;
        if let Err(err) = ended.or_else(|err| if err.kind == Kind::NotFound { Ok(()) } else { Err(err) }) {
            let what = format!("{} is left, and goes by itself within an hour: {}", self.group, err.what);
            session.note_toned("warning: ", Tone::Busy, &what);
        }
    }

    /// Makes the environment, or has it go on for longer.
    async fn renew(&self, session: &Session<'_>) -> Result<()> {
        let ttl = Some(format!("{}s", KEPT.as_secs()));
        env::put(session, &self.group, &EnvironmentRequest { ttl, ..EnvironmentRequest::default() }).await?;
        Ok(())
    }

    async fn deploy(&self, session: &mut Session<'_>, apps: &[&Map<String, Value>]) -> Result<()> {
        let body = Map::from_iter([("apps".to_owned(), json!(apps))]);
        let (deployed, _) = session.ask::<Deployed>(deploy::request(&body, deploy::random_key())).await?;
        self.settle(session, deployed.deployment.id, self.timeout).await
    }

    /// Waits until a deployment is done.
    async fn settle(&self, session: &mut Session<'_>, deployment: String, timeout: Duration) -> Result<()> {
        let wait = Wait { is_wanted: true, timeout, fail_fast: true, is_terse: true };
        let ends = follow::follow(session, vec![deployment], &wait).await?;
        match ends.iter().find(|it| it.verdict != Verdict::Succeeded) {
            None => Ok(()),
            // It does not go on: all of it is removed.
            Some(end) => Err(Error { hint: None, ..change::failure(end, &wait) }),
        }
    }

    fn definition(&self, side: Side) -> &Map<String, Value> {
        match side {
            Side::Parent => &self.definitions.parent,
            Side::Child => &self.definitions.child,
        }
    }

    /// Gives one side an instance, or takes it away.
    async fn scale(&self, session: &mut Session<'_>, side: Side, instances: u32) -> Result<()> {
        let definition = self.definition(side);
        let mut body = json!({ "instances": instances });
        if let Some(node) = &self.node {
            let own = definition.get("constraints").and_then(Value::as_array).into_iter().flatten();
            body["constraints"] = own.cloned().chain([json!(["hostname", "CLUSTER", node])]).collect();
        }
        let request = Request::put(format!("/v2/apps{}", id(definition)), body.to_string());
        let (result, _) = session.ask::<DeploymentResult>(request).await?;
        self.settle(session, result.deployment_id, self.timeout).await
    }

    /// Measures the one that runs.
    async fn measure(&mut self, session: &mut Session<'_>, side: Side, what: &str) -> Result<Vec<Reading>> {
        let request = Request::get(format!("/v2/apps{}", id(self.definition(side))));
        let (app, _) = session.ask::<AppSingle>(request).await?;
        let task = app.app.tasks.into_iter().flatten().find(|it| it.state == "TASK_RUNNING");
        let task = task.ok_or_else(|| Error::new(Kind::Failed, "its instance has ended"))?;
        self.node.clone_from(&task.slave_id);
        let host = if task.host.contains(':') { format!("[{}]", task.host) } else { task.host.clone() };
        let target = task.ports.first().map(|port| format!("{host}:{port}"));
        let (used, answers) = match (self.load.clone(), target) {
            (Source::Image(image), target) => (self.under_job(session, &image, target, &task).await?, None),
            (Source::Requests(requests, lasting), Some(target)) if !requests.are_none() => {
                let (used, answers) = under_requests(session, requests, target, lasting, &task, what).await?;
                (used, Some(answers))
            }
            (Source::Requests(_, lasting), _) => {
                patiently(session, what, tokio::time::sleep(LEAD + lasting)).await;
                (usage(session, &task, &last(lasting)).await?, None)
            }
        };
        if let Some(bad) = answers.as_ref().filter(|it| side == Side::Parent && it.are_all_bad()) {
            let why = bad.fault.as_deref().unwrap_or_default();
            let err = Error::new(Kind::Usage, format!("the parent has no good answer to any request: {why}"));
            return Err(err.hint("--path says what is asked for, --header and --body how"));
        }
        Ok(readings(start(&task), &used, answers.as_ref()))
    }

    /// Has a job make the load, and returns what was used while it ran.
    async fn under_job(
        &self,
        session: &mut Session<'_>,
        image: &str,
        target: Option<String>,
        task: &Task,
    ) -> Result<Vec<Used>> {
        let id = format!("{}/load", self.group);
        let job = json!({
            "id": id, "instances": 1, "cpus": 0.5, "mem": 256,
            "container": { "type": "DOCKER", "docker": { "image": image } },
            // There it reaches all that its node reaches.
            "networks": [{ "mode": "host" }],
            // It runs when its definition is another one.
            "env": { "TARGET": target.unwrap_or_default(), "RUN": self.n_runs.to_string() },
            "labels": { "EKIDEN_JOB": "true", "EKIDEN_TIMEOUT": LOAD_TIMEOUT.as_secs().to_string() },
        });
        let body = Map::from_iter([("apps".to_owned(), json!([job]))]);
        let (deployed, _) = session.ask::<Deployed>(deploy::request(&body, deploy::random_key())).await?;
        self.settle(session, deployed.deployment.id, LOAD_TIMEOUT).await?;
        let (summary, _) = session.ask::<AppSummary>(Request::get(format!("/v3/apps{id}"))).await?;
        let run = summary.job.and_then(|it| it.runs.into_iter().next()).unwrap_or_default();
        let Some(began) = wire::time::parse(&run.started_at) else { return Ok(Vec::new()) };
        let since = wire::time::print(began.plus_ms((SPAN_S + 1) * 1000));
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

/// Asks an instance for so long, and returns what it used meanwhile and how it answered.
async fn under_requests(
    session: &mut Session<'_>,
    requests: Requests,
    target: String,
    lasting: Duration,
    task: &Task,
    what: &str,
) -> Result<(Vec<Used>, Answers)> {
    // It ends with us.
    let mut asking = JoinSet::new();
    asking.spawn(requests.send(target, LEAD + lasting));
    patiently(session, what, tokio::time::sleep(LEAD + lasting)).await;
    let used = usage(session, task, &last(lasting)).await?;
    let sent = asking.join_all().await.concat();
    Ok((used, Answers::of(&sent, LEAD, lasting)))
}

/// From when on spans are asked for, such that the first began no sooner than [`LEAD`] before the last so many seconds.
///
/// The server tells the span in which that moment lies, and spans by their ends: the first one ends after it, less one span,
/// and began another one sooner. No clocks are compared, but for those of the cluster.
fn last(lasting: Duration) -> String {
    format!("{}s", lasting.as_secs().saturating_sub(SPAN_S - 1))
}

async fn usage(session: &Session<'_>, task: &Task, since: &str) -> Result<Vec<Used>> {
    let request = Request::get("/v3/stats").with("instance", &task.id).with("since", since).with("step", "5s");
    let (usage, _) = session.ask::<Usage>(request).await?;
    Ok(usage.instances.into_iter().flat_map(|it| it.values).collect())
}

/// From when it was placed until it was healthy; without health checks, until it ran.
fn start(task: &Task) -> Option<Duration> {
    let time = |it: &Option<String>| wire::time::parse(it.as_deref()?);
    let healthy = task.health_check_results.iter().flatten().filter_map(|it| time(&it.first_success)).max();
    let served = healthy.max(time(&task.started_at))?;
    Some(Duration::from_millis(served.0.saturating_sub(time(&task.staged_at)?.0)))
}

fn id(definition: &Map<String, Value>) -> &str {
    definition.get("id").and_then(Value::as_str).unwrap_or_default()
}
