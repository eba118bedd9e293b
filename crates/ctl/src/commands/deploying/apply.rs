//! `ekiden apply`.

use super::deploy::{DeployWait, random_key};
use super::plan::{Plan, directory};
use crate::builds::{self, BuildOptions, Builds, Push};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::{self, Accepted};
use crate::error::{Error, Result};
use crate::manifest::deploy_request::DeployOptions;
use crate::manifest::directory::{DirectoryOptions, PreparedApply};
use crate::text;
use clap::{Arg, Args};
use wire::codes::Code;
use wire::v2::DeploymentResult;
use wire::v3::{ApplyPlan, DeployResponse, PlannedApp};

/// Apply the app files, policies and secrets of a directory as one change.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP, mut_arg("files", directory_argument))]
pub struct Apply {
    #[command(flatten)]
    order: DeployOptions,
    #[command(flatten)]
    directory: DirectoryOptions,
    /// Fail unless --prune removes exactly this many apps
    #[arg(long, value_name = "N", requires = "prune")]
    expect_count: Option<usize>,
    #[command(flatten)]
    build: BuildOptions,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    /// Run `ekiden plan` instead
    #[arg(long, hide = true)]
    dry_run: bool,
    #[command(flatten)]
    wait: DeployWait,
}

const AFTER_HELP: &str = "\
Ekiden reads the app files, the policy files and secrets.enc.yaml in DIR and its subdirectories, and shows the \
changes. Either all of them are accepted or none. A changed secret restarts the apps that use it.

`ekiden plan DIR` only shows the changes, and `ekiden drift DIR` lists what was changed by hand since the last apply.";

fn directory_argument(files: Arg) -> Arg {
    files.value_name("DIR").num_args(1).action(clap::ArgAction::Set).help("The directory [default: .]")
}

impl Apply {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let dir = self.order.files.first().map_or(".", String::as_str);
        if self.dry_run {
            let plan = Plan::of(self.order.clone(), self.directory.clone(), &self.build);
            return plan.plan_directory(session, dir).await;
        }
        let mut wanted = self.directory.read(session, dir, &self.order)?;
        wanted.deploy.keep_shared_services(session).await?;
        if self.force {
            wanted.deploy.body.insert("force".to_owned(), true.into());
        }
        self.build_images(session, &mut wanted).await?;
        let plan = self.plan(session, &wanted).await?;
        if session.is_human_readable() && !session.is_quiet() {
            let text = directory::print(session, &wanted, &plan, &Builds::default());
            session.data(&text).map_err(|err| err.fail_on_closed_pipe("nothing was changed"))?;
        }
        self.confirm(session, &plan)?;
        if plan.up_to_date {
            return change::finish_with_urls(session, Vec::new(), &self.wait.of(&wanted.deploy), &wanted.deploy.ids)
                .await;
        }
        wanted.deploy.body.insert("plan".to_owned(), plan.plan.token.as_str().into());
        let deployed = self.send(session, &wanted).await?;
        report_objects(session, &plan);
        if deployed.deployment.changes.is_empty() {
            session.print_warnings();
            return change::done(session, if plan.plan.changes == 0 { change::UNCHANGED } else { "succeeded" });
        }
        let accepted = plan.plan.apps.iter().map(|it| accepted(it, &deployed)).collect();
        change::finish_with_urls(session, accepted, &self.wait.of(&wanted.deploy), &wanted.deploy.ids).await
    }

    /// Puts the final image of each app that has `build` into the request.
    async fn build_images(&self, session: &mut Session<'_>, wanted: &mut PreparedApply) -> Result<()> {
        if self.build.no_build {
            let images = builds::existing_images(session, &wanted.deploy.sources).await?;
            wanted.deploy.set_images(&images);
            return Ok(());
        }
        let builds = Builds::find(session, &wanted.deploy.sources, |_| true)?.with_options(&self.build);
        if builds.is_empty() {
            return Ok(());
        }
        // A dry run finds invalid definitions and missing permissions before the build starts.
        wanted.deploy.set_images(&builds.pending_images());
        let plan = self.plan(session, wanted).await?;
        wanted.deploy.check_accepted(session, plan.plan)?;
        wanted.deploy.set_images(&builds.run_for_cluster(session, Push::AllTags).await?);
        Ok(())
    }

    async fn plan(&self, session: &Session<'_>, wanted: &PreparedApply) -> Result<ApplyPlan> {
        Ok(directory::fetch(session, wanted, &self.order.reading.care).await?.0)
    }

    fn confirm(&self, session: &mut Session<'_>, plan: &ApplyPlan) -> Result<()> {
        let removed = plan.dropped.iter().filter(|it| it.kind == "app" && it.kept.is_none());
        let removed: Vec<String> = removed.map(|it| it.path.clone()).collect();
        if !removed.is_empty() || self.expect_count.is_some() {
            return session.confirm_removal("Apply with --prune", &removed, self.expect_count);
        }
        match plan.plan.changes {
            0 => Ok(()),
            n => session.confirm(&format!("Apply {}?", text::count(n as usize, "change"))),
        }
    }

    async fn send(&self, session: &Session<'_>, wanted: &PreparedApply) -> Result<DeployResponse> {
        let request = Request::post("/v3/apply", wanted.body()).idempotency_key(random_key());
        match session.request(self.order.reading.care.apply_to(request)).await {
            Ok((deployed, _)) => Ok(deployed),
            Err(err) if err.code.as_deref() == Some(Code::StalePlan.name()) => {
                let message = "the cluster changed after the plan was shown; nothing was changed".into();
                Err(Error { message, ..err }.hint("run the command again to see the new plan"))
            }
            Err(err) => Err(wanted.locate_errors(err)),
        }
    }
}

/// Reports the secrets and policies that were changed. They take effect immediately.
fn report_objects(session: &mut Session<'_>, plan: &ApplyPlan) {
    for it in plan.objects.iter().filter(|it| it.action != change::UNCHANGED) {
        session.note(&format!("{} {}  {}d", it.kind, it.path, it.action));
    }
    for it in plan.dropped.iter().filter(|it| it.kind != "app" && it.kept.is_none()) {
        session.note(&format!("{} {}  removed", it.kind, it.path));
    }
}

fn accepted(app: &PlannedApp, deployed: &DeployResponse) -> Accepted {
    let id = &deployed.deployment.id;
    let result = |version: &String| DeploymentResult { deployment_id: id.clone(), version: version.clone() };
    let did = match app.action.as_str() {
        "create" => "created",
        "remove" if app.step > 1 => "to be removed",
        "remove" => "removed",
        "scale" => "scaled",
        "restart" => "restarted",
        "finish" => {
            let version = app.version.as_ref().unwrap_or(&deployed.deployment.version);
            return Accepted::unchanged(app.id.clone(), result(version), Some(id));
        }
        _ => "updated",
    };
    Accepted::new(app.id.clone(), result(&deployed.deployment.version), did)
}
