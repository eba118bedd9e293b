//! `ekiden task`: the instances of apps.

mod kill;
mod list;
mod show;
mod stop;

pub(crate) use list::List;

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::follow::Wait;
use crate::output::table::{Cell, Table, Tone};
use crate::text;
use clap::Subcommand;
use serde_json::Value;
use std::collections::BTreeSet;
use wire::v2;

/// The state of a task on a lost node. Its health check results are from before the loss.
pub(crate) const UNREACHABLE: &str = "TASK_UNREACHABLE";

/// Further causes of failing health checks are omitted.
const CAUSES_MAX: usize = 3;

/// The subcommands of `ekiden task`.
#[derive(Clone, Debug, Subcommand)]
pub enum Task {
    /// List tasks
    #[command(alias = "ls")]
    List(list::List),
    /// Show a task
    #[command(alias = "get")]
    Show(show::Show),
    /// Kill tasks so that they are replaced
    Kill(kill::Kill),
    /// Kill one task so that it is replaced
    Stop(stop::Stop),
}

impl Task {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Show(it) => it.run(session).await,
            Self::Kill(it) => it.run(session).await,
            Self::Stop(it) => it.run(session).await,
        }
    }
}

/// Formats tasks as a table.
pub(crate) fn table(session: &Session<'_>, tasks: &[v2::Task]) -> Table {
    let mut table = Table::new(&["ID", "APP", "NODE", "PORTS", "STATE", "HEALTH", "VERSION", "AGE"]);
    for task in tasks {
        let (health, tone) = health(task);
        let ports: Vec<_> = task.ports.iter().map(u16::to_string).collect();
        let since = task.started_at.as_ref().or(task.staged_at.as_ref());
        table.row(vec![
            if session.is_wide() { task.id.as_str() } else { text::short_id(&task.id) }.into(),
            (&task.app_id).into(),
            node(task).into(),
            if ports.is_empty() { "-".to_owned() } else { ports.join(",") }.into(),
            state(&task.state).into(),
            Cell::toned(health, tone),
            Cell::toned(session.format_time(task.version.as_deref().unwrap_or("-")), Tone::Muted),
            Cell::toned(since.map_or_else(|| "-".to_owned(), |it| session.age(it)), Tone::Muted),
        ]);
    }
    table
}

/// Returns the name of a task's node. Several nodes may share an address, as on a laptop.
fn node(task: &v2::Task) -> &str {
    task.slave_id.as_deref().unwrap_or(&task.host)
}

/// Finds the single task whose ID ends with `typed`, both parsed and as raw JSON.
pub(crate) async fn find(session: &Session<'_>, typed: &str) -> Result<(v2::Task, Value)> {
    let (all, value) = session.request::<v2::TaskList>(Request::get("/v2/tasks")).await?;
    let values = value["tasks"].as_array().into_iter().flatten();
    let mut found: Vec<_> = all.tasks.into_iter().zip(values).filter(|(it, _)| it.id.ends_with(typed)).collect();
    let n = found.len();
    match found.pop() {
        Some((task, value)) if n == 1 => Ok((task, value.clone())),
        Some(_) => Err(Error::new(Kind::Usage, format!("`{typed}` is ambiguous: it matches {n} tasks"))),
        None => Err(unknown(typed)),
    }
}

fn unknown(typed: &str) -> Error {
    Error::new(Kind::NotFound, format!("task `{typed}` not found")).hint("list tasks with `ekiden task list`")
}

/// Converts `TASK_RUNNING` to `Running`.
pub(crate) fn state(state: &str) -> String {
    let word = state.strip_prefix("TASK_").unwrap_or(state).to_lowercase();
    let mut letters = word.chars();
    letters.next().map(|first| first.to_uppercase().chain(letters).collect()).unwrap_or_default()
}

fn health(task: &v2::Task) -> (&'static str, Tone) {
    match task.health_check_results.as_deref() {
        None | Some([]) => ("-", Tone::Muted),
        Some(_) if task.state == UNREACHABLE => ("unknown", Tone::Muted),
        Some(results) if results.iter().all(|it| it.alive) => ("healthy", Tone::Good),
        Some(results) if results.iter().any(is_unhealthy) => ("unhealthy", Tone::Bad),
        Some(_) => ("unknown", Tone::Muted),
    }
}

/// Returns the distinct reasons why the health checks of reachable tasks fail.
pub(crate) fn failing_checks(tasks: &[v2::Task]) -> impl Iterator<Item = &str> {
    let reachable = tasks.iter().filter(|task| task.state != UNREACHABLE);
    let failing = reachable.flat_map(|task| task.health_check_results.iter().flatten()).filter(|result| !result.alive);
    let causes: BTreeSet<&str> = failing.filter_map(|result| result.last_failure_cause.as_deref()).collect();
    causes.into_iter().take(CAUSES_MAX)
}

/// Returns whether a health check is failing. Failures in the grace period do not count.
pub(crate) fn is_unhealthy(result: &v2::Health) -> bool {
    !result.alive && result.consecutive_failures.0 > 0.0
}

/// Prints which tasks were killed.
pub(crate) fn report_killed(session: &mut Session<'_>, killed: &v2::TaskList, value: &Value) -> Result<()> {
    if session.is_json() {
        return session.json(&value["tasks"]);
    }
    for task in &killed.tasks {
        session.data(&format!("{}\n", text::line(&task.id)))?;
    }
    session.note(&format!("killed {}", text::count(killed.tasks.len(), "instance")));
    Ok(())
}

/// Warns that a kill without `--scale` starts no deployment to wait for.
pub(crate) fn warn_of_unused_wait(session: &mut Session<'_>, wait: &Wait) {
    if wait.is_wanted {
        let warning = "--wait has no effect without --scale; the replacements may not be running yet";
        session.note_toned("warning: ", Tone::Busy, warning);
    }
}
