//! The part of `ekiden status` that shows the problems that need attention.

use crate::client::session::Session;
use crate::commands::inspect::problem::report;
use crate::error::Result;
use crate::output::table::{Cell, Table};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use wire::v3::{AppSummary, ClusterProblem, ProblemList};

/// Further causes, and further effects of each, are only counted, unless the output is wide.
const CAUSES_MAX: usize = 30;
const EFFECTS_MAX: usize = 8;

/// Further fixes are left to `ekiden problem list`, except for recovery steps.
const FIXES_MAX: usize = 10;

/// A longer status would widen every row, so it follows the table in full.
const STATUS_BYTES_MAX: usize = 100;

pub(super) fn to_json(list: &ProblemList, group: &str) -> Vec<Value> {
    let problems = list.all().filter(|problem| problem.needs_attention()).map(|problem| {
        let ClusterProblem { subject, status, code, severity, .. } = problem;
        let mut row = json!({ "id": subject.id, "status": status, "next": next(problem, true) });
        if !code.is_empty() {
            (row["code"], row["severity"]) = (json!(code), json!(severity));
        }
        row
    });
    let unchecked = json!({ "id": group, "status": "not-checked", "next": "ekiden cluster doctor" });
    problems.chain((!list.not_checked.is_empty()).then_some(unchecked)).collect()
}

pub(super) fn print(
    session: &mut Session<'_>,
    list: &ProblemList,
    apps: &[AppSummary],
    has_warnings: bool,
) -> Result<()> {
    let (causes, quiet): (Vec<_>, Vec<_>) = list.problems.iter().partition(|problem| problem.needs_attention());
    if !causes.is_empty() {
        print_table(session, &causes, apps)?;
    }
    let mut printed = BTreeSet::new();
    for problem in list.all().filter(|problem| problem.needs_attention()) {
        let Some(fix) = problem.fixes.iter().find(|fix| fix.action != "inspect") else { continue };
        let line = format!("{}: {}", problem.subject.id, report::describe(fix));
        if (printed.len() < FIXES_MAX || fix.action == "recover") && printed.insert(line.clone()) {
            session.note(&line);
        }
    }
    if !report::note_uncertain(session, list) && causes.is_empty() && !has_warnings {
        session.note("Nothing needs attention.");
    }
    if !quiet.is_empty() {
        session.note(&format!("notices and muted problems: {}; see `ekiden problem list`", quiet.len()));
    }
    Ok(())
}

fn print_table(session: &mut Session<'_>, causes: &[&ClusterProblem], apps: &[AppSummary]) -> Result<()> {
    if session.is_human_readable() {
        session.data("\n")?;
    }
    let (mut table, mut n_omitted) = (Table::new(&["ATTENTION", "STATUS", "SINCE", "RESTARTS", "NEXT"]), 0);
    let mut shortened = Vec::new();
    for (n_cause, cause) in causes.iter().enumerate() {
        for (n_effect, problem) in cause.with_effects().filter(|problem| problem.needs_attention()).enumerate() {
            if !session.is_wide() && (n_cause >= CAUSES_MAX || n_effect > EFFECTS_MAX) {
                n_omitted += 1;
                continue;
            }
            let (id, message) = (&problem.subject.id, problem.message.as_str());
            let rest = message.strip_prefix(id.as_str()).unwrap_or_default();
            let predicate = [" is ", ": ", " "].into_iter().find_map(|link| rest.strip_prefix(link));
            let mut status = predicate.unwrap_or(message).to_owned();
            if status.len() > STATUS_BYTES_MAX && session.is_human_readable() && !session.is_wide() {
                shortened.push(format!("{id}: {status}"));
                status = wire::shell::clip(&status, STATUS_BYTES_MAX);
            }
            let restarts = apps.iter().find(|app| app.id == *id && app.how.restarts > 0);
            table.row(vec![
                report::nested(session, id, n_effect > 0).into(),
                Cell::toned(status, report::tone(problem)),
                session.age(&problem.since).into(),
                Cell::right(restarts.map_or_else(|| "-".to_owned(), |app| app.how.restarts.to_string())),
                next(problem, false).into(),
            ]);
        }
    }
    session.table(&table, "")?;
    for line in &shortened {
        session.note(line);
    }
    if n_omitted > 0 {
        session.note(&format!("and {n_omitted} more; list them all with `ekiden status -o wide`"));
    }
    Ok(())
}

/// Returns the command to run next. The table has no room for the conditions of one that can lose data.
fn next(problem: &ClusterProblem, may_lose_data: bool) -> String {
    let mut fixes = problem.fixes.iter().filter(|fix| may_lose_data || !fix.can_lose_data);
    fixes.find_map(|fix| fix.command.clone()).unwrap_or_else(|| format!("ekiden explain {}", problem.code))
}
