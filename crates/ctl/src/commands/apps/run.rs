//! `ekiden run`.

mod input;
mod output;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::client::stream::Stream;
use crate::client::temp_group::TempGroup;
use crate::commands::change::{self, Accepted, Wait};
use crate::commands::inspect::logs::Logs;
use crate::error::{Error, Kind, Result};
use crate::progress::SeenReasons;
use crate::text;
use clap::Args;
use input::{Attachment, InputOptions};
use output::Output;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};
use std::time::Duration;
use wire::settings::AppSettings;
use wire::v2::{AppSingle, DeploymentResult};
use wire::v3::{AppSummary, Deployment, JobRun};

/// How long a detached run stays available after its timeout.
const RETENTION: Duration = Duration::from_hours(24);

/// How many polls a run may take to start before the reason for the wait is printed: five seconds.
const QUIET_POLLS: u32 = 50;

/// Run a job now, or a one-off command with an app's configuration.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Run {
    /// The job, or the app whose image, environment and secrets the command uses
    #[arg(value_parser = text::id)]
    pub(crate) id: String,
    /// The command and its arguments, after `--`
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<String>,
    /// Use this image instead of the app's
    #[arg(long, requires = "command")]
    image: Option<String>,
    /// Set an environment variable; repeatable
    #[arg(short = 'e', long = "env", value_name = "NAME=VALUE", requires = "command", value_parser = variable)]
    variables: Vec<(String, String)>,
    /// Fail the command if it runs longer than this
    #[arg(long, value_name = "TIME", default_value = "1h", requires = "command", value_parser = wire::time::parse_duration)]
    timeout: Duration,
    /// Do not wait for it to finish
    #[arg(short, long)]
    detach: bool,
    /// Stop the job's current run and start a new one
    #[arg(long)]
    force: bool,
    /// In a preview, run the command even if it could change data that the preview shares with its base
    #[arg(long, requires = "command")]
    allow_base_migration: bool,
    #[command(flatten)]
    input: InputOptions,
}

const AFTER_HELP: &str = "\
Prints the output of the job or command and exits with its exit code. A one-off command runs on any node, in a \
temporary group. It gets the app's secrets, networks and host volumes, but not its ports, health checks or persistent \
volumes. It reads your stdin, and has a terminal if you do.

  ekiden run /pay/backup                     run a job now
  ekiden run /pay/api -- ./manage.py check   run a one-off command
  ekiden run /pay/api -- python < fix.py     pipe a file to a command
  ekiden run /pay/api -- bash                open a shell
";

fn variable(typed: &str) -> std::result::Result<(String, String), String> {
    match typed.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.to_owned(), value.to_owned())),
        _ => Err("expected NAME=VALUE, such as LEVEL=debug".to_owned()),
    }
}

impl Run {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if self.command.is_empty() {
            let accepted = self.restart(session).await?;
            self.input.warn_if_ignored(session);
            return self
                .watch(session, accepted, Attachment::default())
                .await
                .map_err(|it| it.fail_on_closed_pipe("the job continues"));
        }
        let input = if self.detach { Attachment::default() } else { self.input.open(session).await? };
        let (place, accepted) = self.start_command(session, &input).await?;
        if self.detach {
            self.input.warn_if_ignored(session);
        }
        let ended = self.watch(session, accepted, input).await;
        let ended = ended.map_err(|it| it.fail_on_closed_pipe("the command is stopped if it was still running"));
        let is_over = |it: &Error| !matches!(it.kind, Kind::Unreachable | Kind::Temporary | Kind::Interrupted);
        if !self.detach && ended.as_ref().err().is_none_or(is_over) {
            place.remove(session).await?;
        }
        ended
    }

    /// Starts a run of the job.
    async fn restart(&self, session: &Session<'_>) -> Result<Accepted> {
        let id = text::app_id(&self.id);
        let found = session.request::<AppSummary>(Request::get(format!("/v3/apps{id}"))).await;
        // On Heroku, the first argument is the command.
        let is_command = |err: &Error| err.kind == Kind::NotFound && !self.id.contains('/');
        let hint = "name a job; for a command, use `ekiden run APP -- COMMAND`, and for a shell, `ekiden exec APP`";
        let (app, _) = found.map_err(|err| if is_command(&err) { err.hint(hint) } else { err })?;
        let Some(job) = app.job else {
            let err = Error::new(Kind::Usage, format!("{id} is not a job"));
            return Err(
                err.hint(format!("to run a one-off command with its configuration, use `ekiden run {id} -- COMMAND`"))
            );
        };
        if let Some(run) = job.run.filter(|_| !self.force) {
            let what = format!("run {} of {id} has been in progress since {}", run.number, run.started_at);
            return Err(Error::new(Kind::Locked, what).hint("use `--force` to stop it and start a new run"));
        }
        let request = Request::post(format!("/v2/apps{id}/restart"), "").with_flag("force", self.force);
        let (result, _) = session.request::<DeploymentResult>(request).await?;
        Ok(Accepted::new(id, result, "started"))
    }

    /// Starts the command in a temporary group.
    async fn start_command(&self, session: &Session<'_>, input: &Attachment) -> Result<(TempGroup, Accepted)> {
        let of = text::app_id(&self.id);
        let (_, value) = session.request::<AppSingle>(Request::get(format!("/v2/apps{of}"))).await?;
        let (around, name) = of.rsplit_once('/').unwrap_or(("", &of));
        let mut definition = self.definition(&value["app"])?;
        input.prepare(&mut definition);
        if self.allow_base_migration {
            wire::settings::set(&mut definition, &AppSettings::DECLARED.job_allows_base_migration, "true");
        }
        let place = TempGroup::create(session, around, Some(&of), self.timeout + RETENTION).await?;
        let id = format!("{}/{name}", place.path);
        definition.insert("id".to_owned(), id.clone().into());
        let deployment = place.start(session, definition).await?;
        let result = DeploymentResult { deployment_id: deployment.id, version: deployment.version };
        Ok((place, Accepted::new(id, result, "started")))
    }

    /// Converts the app's definition to a job that runs the command.
    fn definition(&self, app: &Value) -> Result<Map<String, Value>> {
        let mut job =
            appfile::one_off_job(app, &self.command, self.timeout).map_err(|what| Error::new(Kind::Usage, what))?;
        for (name, value) in &self.variables {
            job["env"][name] = value.as_str().into();
        }
        if let Some(image) = &self.image {
            job["container"]["docker"]["image"] = image.as_str().into();
        }
        match job {
            Value::Object(fields) => Ok(fields),
            _ => Err(Error::new(Kind::Unexpected, "the app's definition is not an object")),
        }
    }

    /// Prints the run's output until it finishes.
    async fn watch(&self, session: &mut Session<'_>, accepted: Accepted, mut input: Attachment) -> Result<()> {
        if self.detach {
            return change::finish(session, vec![accepted], &Wait::default()).await;
        }
        let Accepted { app, deployment, .. } = accepted;
        session.set_following([deployment.clone()]);
        // Machine-readable formats list log lines instead.
        let mut output = session.is_human_readable().then(|| Output::new(&deployment));
        let (logs, mut lines) = (Logs::for_deployment(&deployment), Stream::new(false, None));
        let (mut reasons, mut n_polls) = (SeenReasons::default(), 0_u32);
        let ended = loop {
            let seen: Deployment = get_with_retry(session, format!("/v3/deployments/{deployment}")).await?;
            if seen.status == "running" {
                input.poll(session, &app, output.as_mut()).await?;
            }
            // Read after polling the status, so that no output from before the exit is missed.
            match &mut output {
                Some(_) if seen.status != "running" || input.awaits_terminal() => {}
                Some(output) => output.copy(session).await?,
                None => logs.print_new(session, &mut lines).await?,
            }
            if seen.status != "running" {
                break seen;
            }
            n_polls = if output.as_ref().is_some_and(Output::is_active) { 0 } else { n_polls.saturating_add(1) };
            if n_polls > QUIET_POLLS {
                for it in reasons.filter_new(&seen.waiting) {
                    session.note(it);
                }
            }
            tokio::time::sleep(session.intervals().poll).await;
        };
        session.set_following([]);
        let summary: AppSummary = get_with_retry(session, format!("/v3/apps{app}")).await?;
        let of_this = |it: &JobRun| it.deployment.as_ref() == Some(&deployment);
        let run = summary.job.into_iter().flat_map(|it| it.runs).find(of_this).unwrap_or_default();
        let problem = match &mut output {
            Some(output) => output.finish(session, &run).await?,
            None => None,
        };
        if session.is_json() {
            session.json(&json!({ "app": app, "deployment": ended.id, "run": run }))?;
        }
        input.finish(session).await?;
        let result = conclude(&app, !self.command.is_empty(), &ended, &run);
        let Some(problem) = problem else { return result };
        let kind = result.err().map_or(Kind::Unexpected, |it| it.kind);
        let err = Error::new(kind, format!("the output is incomplete: {problem}"));
        let err = err.detail(format!("the command itself exited with code {}", run.exit_code.unwrap_or(0)));
        Err(err.hint(format!("run `ekiden logs {app}` to see the container's log")))
    }
}

/// Retries a request while the cluster is unavailable, as it is during a leader election.
async fn get_with_retry<T: DeserializeOwned>(session: &Session<'_>, path: String) -> Result<T> {
    loop {
        match session.request::<T>(Request::get(&path)).await {
            Err(err) if matches!(err.kind, Kind::Unreachable | Kind::Temporary) => {
                tokio::time::sleep(session.intervals().poll * 4).await;
            }
            result => return result.map(|it| it.0),
        }
    }
}

/// Converts the outcome of a run to the command's result.
fn conclude(app: &str, is_one_off: bool, ended: &Deployment, run: &JobRun) -> Result<()> {
    match (run.result.as_deref(), run.exit_code) {
        (Some("succeeded"), _) => Ok(()),
        (Some("failed"), Some(code)) => {
            // A program explains its own exit code, unless it was killed or never started.
            let why = run.message.as_deref().filter(|it| !it.ends_with(&format!("exited with code {code}")));
            Err(Error::new(Kind::ChildExit(code.clamp(1, 255) as u8), why.unwrap_or_default()))
        }
        _ => {
            let has_failed = ended.status == "failed" || run.result.as_deref() == Some("failed");
            let why = run.message.clone().or_else(|| (!ended.waiting.is_empty()).then(|| ended.waiting.join("; ")));
            let why = why.unwrap_or_else(|| format!("the deployment ended with status {}", ended.status));
            let kind = if has_failed { Kind::Failed } else { Kind::Superseded };
            let what = if is_one_off { "the command" } else { app };
            let err = Error::new(kind, format!("{what} did not complete: {why}"));
            // The temporary job of a one-off command is removed, so there is nothing left to explain.
            Err(if is_one_off { err } else { err.hint(format!("`ekiden explain {app}` shows details")) })
        }
    }
}
