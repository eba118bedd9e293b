//! `ekiden deploy`.

use super::plan::Plan;
use crate::builds::{self, BuildOptions, Builds, Push};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::{self, Accepted, Wait};
use crate::diff;
use crate::error::{Kind, Result};
use crate::follow::OnCertainFailure;
use crate::manifest::deploy_request::{DeployOptions, PreparedDeploy};
use crate::manifest::directory::DirectoryOptions;
use crate::output::table::Tone;
use clap::Args;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::time::Duration;
use wire::codes::Code;
use wire::v2::{AppSingle, DeploymentResult};
use wire::v3::DeployResponse;

/// Enough for an ordinary rollout, such as the one that `ekiden config set` has just started.
pub(crate) const RUNNING_DEPLOYMENT_WAIT: Duration = Duration::from_mins(2);

/// Create or update apps from app files.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Deploy {
    #[command(flatten)]
    order: DeployOptions,
    #[command(flatten)]
    build: BuildOptions,
    /// Apply exactly the plan saved by `ekiden plan --out FILE`, or fail if it is stale
    #[arg(long, value_name = "FILE", conflicts_with_all = ["files", "env", "images", "comment", "deadline", "rollback", "refresh", "no_push"])]
    plan: Option<String>,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    /// Apply the change only once, even if the command is repeated with this key within 24 hours
    #[arg(long, value_name = "KEY")]
    idempotency_key: Option<String>,
    /// Run `ekiden plan` instead
    #[arg(long, hide = true, conflicts_with = "plan")]
    dry_run: bool,
    #[command(flatten)]
    wait: DeployWait,
}

/// The options for waiting that `deploy` and `apply` share.
#[derive(Clone, Debug, Args)]
pub(super) struct DeployWait {
    #[command(flatten)]
    wait: Wait,
    /// With --wait and a version 2 app file, do not stop at a failure that needs a change, such as a crash loop
    #[arg(long, conflicts_with = "fail_fast")]
    keep_waiting: bool,
}

impl DeployWait {
    /// Returns how to wait for this request.
    pub(super) fn of(&self, request: &PreparedDeploy) -> Wait {
        let on_certain_failure = if self.keep_waiting {
            OnCertainFailure::KeepWaiting
        } else if request.is_version_2() {
            OnCertainFailure::Stop
        } else {
            OnCertainFailure::Unspecified
        };
        Wait { on_certain_failure, ..self.wait.clone() }
    }
}

const AFTER_HELP: &str = "\
The file is an app's complete definition: omitted fields revert to their defaults. All apps go into one deployment, \
and either all are accepted or none. With a version 2 app file, it replaces a failing deployment of the same apps, \
and --wait waits up to two minutes for any other.

Apps that have `build` are built first, here or on a node, and pushed if their `image` names a registry. Otherwise \
the layers that the cluster lacks are uploaded to it. With --no-build, they run the tag in `image` if it names a \
registry, and otherwise keep the image that they have.

Ekiden records the commit and build, which it detects from the variables of CircleCI, GitHub Actions, GitLab CI, \
Buildkite and Jenkins, and from the Git work tree. `ekiden app versions ID` shows them.";

impl Deploy {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if self.dry_run {
            return Plan::of(self.order.clone(), DirectoryOptions::default(), &self.build).run(session).await;
        }
        let mut wanted = match &self.plan {
            Some(file) => PreparedDeploy::from_saved_plan(session, file)?,
            None => self.order.read(session)?,
        };
        wanted.keep_shared_services(session).await?;
        if self.force {
            wanted.body.insert("force".to_owned(), true.into());
        }
        let builds = self.build_images(session, &mut wanted).await?;
        let before = fetch_existing(session, &wanted.ids).await?;
        let deployed = match self.send(session, &wanted).await {
            Err(err)
                if self.waits_for_deployments(session, &wanted) && err.code.as_deref() == Some(Code::Locked.name()) =>
            {
                session.wait_for_locks(RUNNING_DEPLOYMENT_WAIT.min(self.wait.wait.limit(Duration::ZERO)));
                self.send(session, &wanted).await?
            }
            Err(err) if !builds.is_empty() && err.code.as_deref() == Some(Code::KeyTaken.name()) => {
                self.replay(session, &builds, &mut wanted).await?
            }
            sent => sent?,
        };
        let id_of_it = &deployed.deployment.id;
        let after = fetch_existing(session, &wanted.ids).await?;

        let mut accepted = Vec::new();
        for id in wanted.ids.clone() {
            let version = after.get(&id).and_then(|it| it["version"].as_str()).unwrap_or(&deployed.deployment.version);
            let result = DeploymentResult { deployment_id: id_of_it.clone(), version: version.to_owned() };
            let did = match (before.get(&id), after.get(&id)) {
                _ if deployed.unchanged.contains(&id) => {
                    accepted.push(Accepted::unchanged(id, result, None));
                    continue;
                }
                (None, _) => "created",
                // The definition is unchanged, but the running instances do not match it.
                (Some(before), Some(after)) if before["version"] == after["version"] => {
                    accepted.push(Accepted::unchanged(id, result, Some(id_of_it)));
                    continue;
                }
                (Some(before), Some(after)) => {
                    Self::print_diff(session, &id, before, after);
                    "updated"
                }
                (Some(_), None) => "updated",
            };
            accepted.push(Accepted::new(id, result, did));
        }
        change::finish_with_urls(session, accepted, &self.wait.of(&wanted), &wanted.ids).await
    }

    fn waits_for_deployments(&self, session: &Session<'_>, wanted: &PreparedDeploy) -> bool {
        wanted.is_version_2() && self.wait.wait.is_wanted && !session.waits_for_locks()
    }

    /// Puts the final image of each app that has `build` into the request.
    async fn build_images(&self, session: &mut Session<'_>, wanted: &mut PreparedDeploy) -> Result<Builds> {
        if self.build.no_build {
            let images = builds::existing_images(session, &wanted.sources).await?;
            wanted.set_images(&images);
            return Ok(Builds::default());
        }
        let builds = Builds::find(session, &wanted.sources, |_| true)?.with_options(&self.build);
        if builds.is_empty() {
            return Ok(builds);
        }
        // A dry run finds invalid definitions and missing permissions.
        wanted.set_images(&builds.pending_images());
        let dry_run = Request::post("/v3/plan", Value::Object(wanted.body.clone()).to_string());
        match session.request::<wire::v3::Plan>(self.order.reading.care.apply_to(dry_run)).await {
            Ok((plan, _)) if self.waits_for_deployments(session, wanted) && is_locked(&plan) => {}
            // A repeated request succeeds even while its own deployment holds the lock.
            Ok((plan, _)) if self.idempotency_key.is_none() => wanted.check_accepted(session, plan)?,
            Err(err) if err.kind != Kind::Locked => return Err(wanted.locate_errors(err)),
            _ => {}
        }
        wanted.set_images(&builds.run_for_cluster(session, Push::AllTags).await?);
        Ok(builds)
    }

    /// Repeats a request whose idempotency key is taken, with the images that are deployed. Without a build cache, the
    /// same source produces another image, so a rerun differs from the first run in its images alone.
    async fn replay(
        &self,
        session: &mut Session<'_>,
        builds: &Builds,
        wanted: &mut PreparedDeploy,
    ) -> Result<DeployResponse> {
        wanted.set_images(&builds.deployed_images(session).await?);
        let deployed = self.send(session, wanted).await?;
        let warning = "the new build was not deployed, because an earlier run used this idempotency key";
        session.note_toned("warning: ", Tone::Busy, warning);
        Ok(deployed)
    }

    async fn send(&self, session: &Session<'_>, wanted: &PreparedDeploy) -> Result<DeployResponse> {
        let key = self.idempotency_key.clone().unwrap_or_else(random_key);
        let request = self.order.reading.care.apply_to(request(&wanted.body, key));
        let response = session.request::<DeployResponse>(request).await;
        Ok(response.map_err(|err| wanted.locate_errors(err))?.0)
    }

    fn print_diff(session: &mut Session<'_>, id: &str, before: &Value, after: &Value) {
        for line in diff::between(before, after) {
            session.note(&format!("{id}  {line}"));
        }
    }
}

fn is_locked(plan: &wire::v3::Plan) -> bool {
    plan.refused.as_ref().is_some_and(|problem| problem.code == Code::Locked.name())
}

/// Builds an idempotent deploy request.
pub(crate) fn request(body: &Map<String, Value>, key: String) -> Request {
    Request::post("/v3/deploy", Value::Object(body.clone()).to_string()).idempotency_key(key)
}

/// Returns a unique idempotency key, so that a failed request can be retried safely.
pub(crate) fn random_key() -> String {
    // The standard library seeds these from the system's random source.
    let half = || RandomState::new().hash_one(());
    format!("{:016x}{:016x}", half(), half())
}

/// Fetches the apps that exist, as raw JSON. Invalid IDs are skipped; the deploy request reports them along with any
/// other errors.
async fn fetch_existing(session: &Session<'_>, ids: &[String]) -> Result<BTreeMap<String, Value>> {
    let mut found = BTreeMap::new();
    for id in ids {
        let request = Request::get(format!("/v2/apps{id}"));
        match session.request_optional::<AppSingle>(request).await {
            Ok(None) => {}
            Ok(Some((_, mut value))) => {
                found.insert(id.clone(), value["app"].take());
            }
            Err(err) if err.kind == Kind::Invalid => {}
            Err(err) => return Err(err),
        }
    }
    Ok(found)
}
