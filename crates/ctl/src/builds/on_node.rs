//! Builds images on the cluster's nodes, with one job for each architecture.

use super::placement::{Placement, Size};
use super::plan::{self, Job};
use super::transcript::Transcript;
use super::upload::{self, CHUNK_BYTES, REPLY_TIMEOUT, UNEXPECTED};
use super::{Images, list_nodes, source};
use crate::client::remote::{Request, Socket};
use crate::client::session::Session;
use crate::client::temp_group::TempGroup;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use image_build::BuildRequest;
use image_build::dockerfile::Plan;
use serde_json::{Map, Value, json};
use std::fs::File;
use std::io::{Read, Seek as _};
use std::time::{Duration, Instant};
use tokio_tungstenite::tungstenite::Message;
use wire::settings::{self, AppSettings};
use wire::v3::{BUILDER_IMAGE, Deployment, Node, UploadReply};
use wire::{Redactor, v2};

const BUILD_TIMEOUT: Duration = Duration::from_hours(1);

/// How long the job may wait for room on its node.
const START_TIMEOUT: Duration = Duration::from_mins(5);

/// How long the cluster may take to record the end of the job, or its removal.
const END_TIMEOUT: Duration = Duration::from_secs(15);

pub(super) const CLIENT_HINT: &str = "on a machine with Docker, `--build-on client` builds there instead";

/// A build whose Dockerfile a node supports.
pub(super) struct NodeBuild<'a> {
    job: &'a Job,
    request: BuildRequest,
    plans: Vec<(&'a str, Plan)>,
}

impl<'a> NodeBuild<'a> {
    pub(super) fn prepare(session: &Session<'_>, job: &'a Job, nodes: &'a [Node]) -> Result<Self> {
        let refused = |why: String| Error::new(Kind::Invalid, format!("cannot build {}", job.apps())).detail(why);
        if let Some(remote) = job.targets.iter().find_map(|target| target.remote.as_ref()) {
            let err = refused(format!("a build on a node cannot push {}", remote.name()));
            return Err(err.hint(format!("remove `image` to store the image in the cluster; {CLIENT_HINT}")));
        }
        let (request, mut plans) = (source::request(session, &job.recipe)?, Vec::new());
        for architecture in plan::wanted_architectures(&job.recipe, nodes) {
            let plan = Plan::new(&request, architecture).map_err(|err| refused(err.to_string()).hint(CLIENT_HINT))?;
            plans.push((architecture, plan));
        }
        if plans.is_empty() {
            return Err(refused("no node has reported its architecture".to_owned()).hint("run `ekiden node list`"));
        }
        Ok(Self { job, request, plans })
    }

    /// Builds the image, and stores it for each app. Its jobs run in `group`, or else in the first app's group.
    pub(super) async fn run(
        &self,
        session: &mut Session<'_>,
        placement: Placement,
        group: Option<&str>,
    ) -> Result<Images> {
        let (first, context) = (&self.job.targets[0], source::pack(&self.job.recipe)?);
        let parent = group.unwrap_or_else(|| first.owner.rsplit_once('/').unwrap_or_default().0);
        let mut configs = Vec::new();
        for (architecture, plan) in &self.plans {
            let nodes = list_nodes(session).await?;
            let (node, size) = placement.choose(&nodes, architecture, &first.app)?;
            let (apps, from, Size { cpus, mib }) = (self.job.apps(), &self.job.context, size);
            session.note(&format!("building {apps} from `{from}` on {node} ({architecture}, cpus {cpus}, {mib} MiB)"));
            let refused = |err| job_refused(err, &apps, parent);
            let group =
                TempGroup::create(session, parent, None, START_TIMEOUT + BUILD_TIMEOUT).await.map_err(refused)?;
            let id = format!("{}/build", group.path);
            let deployment = group.start(session, definition(&id, node, size)).await.map_err(refused)?;
            let built = self.run_in(session, &id, &deployment.id, plan, &context).await;
            let removed = remove(session, &group, &id).await;
            configs.push(built?);
            removed?;
        }
        session.note_toned("✓ ", Tone::Good, &format!("built {}", self.job.apps()));
        let built: Vec<&str> = self.plans.iter().map(|(architecture, _)| *architecture).collect();
        if let Some(warning) = plan::architecture_warning(&self.job.apps(), &built, &list_nodes(session).await?) {
            session.note_toned("warning: ", Tone::Busy, &warning);
        }
        let mut images = Images::new();
        for target in &self.job.targets {
            images.insert(target.app.clone(), upload::combine(session, &target.owner, &configs).await?);
        }
        Ok(images)
    }

    /// Runs the build in its job, and returns the image's configuration.
    async fn run_in(
        &self,
        session: &mut Session<'_>,
        job: &str,
        deployment: &str,
        plan: &Plan,
        mut context: &File,
    ) -> Result<String> {
        let (line, task) = (source::encode(&self.request)?, running_task(session, job, deployment).await?);
        let request = Request::get(format!("/v3/instances/{task}/build")).with("app", &self.job.targets[0].owner);
        let request = plan.images().into_iter().fold(request, |request, image| request.with("image", image));
        let mut socket = session.socket(&request).await.map_err(|err| err.hint(CLIENT_HINT))?;
        let mut redactor = Redactor::default();
        for secret in self.request.secrets.values() {
            redactor.add(&String::from_utf8_lossy(secret));
        }
        let mut transcript = Transcript::new(&redactor);
        let exchange = async {
            context.rewind().map_err(|err| err.to_string())?;
            send_input(&mut socket, line.as_slice().chain(context)).await?;
            upload::next_reply_with(&mut socket, REPLY_TIMEOUT, |output| transcript.write(session, output)).await
        };
        let reply = exchange.await;
        transcript.write(session, b"\n");
        let Ok(UploadReply::Built { config, .. }) = reply else {
            let reason = reply.err().unwrap_or_else(|| UNEXPECTED.to_owned());
            let kind = if reason == upload::LOST { Kind::Temporary } else { Kind::Unexpected };
            let err = Error::new(kind, format!("cannot build {}", self.job.apps()));
            return Err(transcript.hidden(session).fold(err, Error::detail).detail(redactor.clean(&reason)));
        };
        // Removing the job earlier would record it as stopped.
        let began = Instant::now();
        while status(session, deployment).await?.status == "running" && began.elapsed() < END_TIMEOUT {
            tokio::time::sleep(session.intervals().poll).await;
        }
        Ok(config)
    }
}

/// Words the refusal of the job in terms of the build, because the user cannot edit its definition.
fn job_refused(err: Error, apps: &str, group: &str) -> Error {
    let text = format!("{} {:?}", err.message, err.violations);
    let cannot = format!("cannot start the job that builds {apps}");
    let hint = if text.contains("may run as root") {
        return Error::new(err.kind, format!("{cannot}: a run policy with `noRoot` forbids builds on a node"))
            .hint(CLIENT_HINT);
    } else if err.kind == Kind::Denied {
        format!("use a token with the `deployer` role for /{}; {CLIENT_HINT}", group.trim_start_matches('/'))
    } else if text.contains(" MiB") || text.contains(" cpus") {
        "to fit the quota, lower `--build-mem` or `--build-cpus`".to_owned()
    } else {
        CLIENT_HINT.to_owned()
    };
    Error { message: format!("{cannot}: {}", err.message).into(), ..err }.hint(hint)
}

fn definition(id: &str, node: &str, size: Size) -> Map<String, Value> {
    // The init process reaps what the build's commands leave behind.
    let docker = json!({ "image": BUILDER_IMAGE, "parameters": [{ "key": "init", "value": "true" }] });
    let fields = [
        ("id", json!(id)),
        ("cpus", json!(size.cpus)),
        ("mem", json!(size.mib)),
        ("constraints", json!([["hostname", "CLUSTER", node]])),
        ("networks", json!([{ "mode": "container/bridge" }])),
        ("container", json!({ "type": "DOCKER", "docker": docker, "portMappings": [] })),
    ];
    let mut job = fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    let declared = AppSettings::DECLARED;
    settings::set(&mut job, &declared.job, "true");
    settings::set(&mut job, &declared.job_stdin, "true");
    settings::set(&mut job, &declared.job_timeout_s, BUILD_TIMEOUT.as_secs().to_string());
    settings::set(&mut job, &declared.deadline_s, "0");
    job
}

async fn running_task(session: &Session<'_>, job: &str, deployment: &str) -> Result<String> {
    let began = Instant::now();
    loop {
        let (list, _) = session.request::<v2::TaskList>(Request::get(format!("/v2/apps{job}/tasks"))).await?;
        if let Some(task) = list.tasks.into_iter().find(|task| task.state == "TASK_RUNNING") {
            return Ok(task.id);
        }
        let seen = status(session, deployment).await?;
        if seen.status != "running" || began.elapsed() > START_TIMEOUT {
            let err = Error::new(Kind::CannotPlace, "the job of the build did not start").hint(CLIENT_HINT);
            return Err(seen.waiting.into_iter().fold(err, Error::detail));
        }
        tokio::time::sleep(session.intervals().poll).await;
    }
}

async fn status(session: &Session<'_>, deployment: &str) -> Result<Deployment> {
    Ok(session.request(Request::get(format!("/v3/deployments/{deployment}"))).await?.0)
}

/// Removes the job, and waits until it is gone, so that it takes no quota and no lock from the deploy that follows.
async fn remove(session: &Session<'_>, group: &TempGroup, job: &str) -> Result<()> {
    // The server removes the job of a failed build too.
    group.remove(session).await.or_else(|err| if err.kind == Kind::NotFound { Ok(()) } else { Err(err) })?;
    let began = Instant::now();
    for path in [format!("/v3/apps{job}"), format!("/v3/environments{}", group.path)] {
        while session.request_optional::<Value>(Request::get(&path)).await?.is_some() && began.elapsed() < END_TIMEOUT {
            tokio::time::sleep(session.intervals().poll).await;
        }
    }
    Ok(())
}

/// The last message is empty. If the server stops reading, its reply has the reason.
async fn send_input(socket: &mut Socket, mut input: impl Read) -> Result<(), String> {
    loop {
        let mut chunk = Vec::new();
        let length = input.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut chunk).map_err(|err| err.to_string())?;
        if upload::send(socket, Message::binary(chunk)).await.is_err() || length == 0 {
            return Ok(());
        }
    }
}
