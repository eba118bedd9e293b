//! Reports missing data and secrets, with the steps that `GET /v3/recovery` advises.

use super::{Input, names};
use crate::{Action, Findings, Fix, Kind, Problem, Subject};
use cluster::recovery::{self, BackupSearch, Remedy};
use model::{App, PathId};
use wire::v3::RecoveryStep;

/// A search is repeated much sooner, but can take two minutes.
const SEARCH_AGE_S_MAX: u64 = 300;

pub(super) fn check(input: Input<'_>, found: &mut Findings) {
    let (state, nothing) = (input.state, (Vec::new(), BackupSearch::default()));
    let observed = input.seen.backup_search.as_ref().and_then(|search| search.fresh(input.now, SEARCH_AGE_S_MAX));
    let (searched, search) = observed.unwrap_or(&nothing);
    for step in render::recovery_steps(state, &PathId::root(), search) {
        let (Some(kind), Ok(path)) = (Kind::parse(&step.kind), PathId::parse(&step.id)) else { continue };
        match (kind, state.app(&path.as_app())) {
            (Kind::ClusterRestoring, _) => {
                let problem = Problem::new(kind, Subject::Cluster, &step.message).fix(Fix::manual(step.advice));
                let problem = problem.concerning(names(state.apps().map(|app| &app.id)));
                found.add(problem.fix(Fix::inspect("ekiden cluster doctor")));
            }
            (Kind::SecretChanged, _) => {
                // The step's message names all users of the secret, and a caller may see only some of them.
                let message = format!(
                    "{path} has changed since the cluster's backup, so new instances would not get its current value"
                );
                let problem = Problem::new(kind, Subject::Secret(path), message).fix(advice(&step, false));
                found.add(problem.concerning(step.apps));
            }
            (_, Some(app)) => lost_data(input, app, kind, &step, searched.contains(&path).then_some(search), found),
            (_, None) => {}
        }
    }
}

fn advice(step: &RecoveryStep, can_lose_data: bool) -> Fix {
    Fix::new(Action::Recover { command: step.command.clone(), can_lose_data }, &step.advice)
}

fn lost_data(
    Input { state, .. }: Input<'_>,
    app: &App,
    kind: Kind,
    step: &RecoveryStep,
    search: Option<&BackupSearch>,
    found: &mut Findings,
) {
    let id = &app.id;
    let mut problem = Problem::new(kind, id, format!("{id}: {}", step.message));
    let (mut can_lose_data, mut needs_search) = (kind == Kind::PrimaryMissing, false);
    if kind == Kind::PrimaryMissing {
        problem = state.active_volumes(app).fold(problem, |problem, volume| problem.caused_by_loss_of(&volume.node));
    }
    for loss in recovery::losses(state, app) {
        problem = problem.caused_by_loss_of(loss.node());
        let is_known = search.is_some_and(|search| {
            let backup = recovery::last_good_backup(state, app, loss, &search.usable);
            search.unread(state, app, loss.node(), backup).is_none()
        });
        match recovery::remedy(state, app, loss) {
            // The advice then only says how to make the backups readable.
            Remedy::Import if !is_known => {
                needs_search = search.is_none();
                if state.node(loss.node()).is_some_and(|node| node.is_lost()) {
                    found.not_checked(&[Kind::NodeLost], loss.node(), "the backups of its volumes are unknown");
                }
            }
            Remedy::Import | Remedy::RemoveApp => can_lose_data = true,
            Remedy::AdoptOrphan(_) | Remedy::RestoreVolume | Remedy::CopyFrom(_) => {}
        }
    }
    if needs_search {
        found.not_checked(&[kind], id, format!("the stores have not been searched for backups of {id} yet"));
    } else {
        problem = problem.fix(advice(step, can_lose_data));
    }
    found.add(problem.fix(Fix::inspect(format!("ekiden explain {id}"))));
}
