//! Checks that each app's history of requests and responses is linearizable. It uses the same black-box checker as the
//! tests of real servers.

use super::{Check, ClientOutcome, SimEvent};
use crate::histories::{self, Counterexample, History, HistoryStats, Op};
use crate::sim::machine::AppliedEntry;
use cluster::{AppId, Command, Rejected, State};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Linearizability {
    history: History,
    /// Open operations by request name, one for each app that the request touches.
    pending: BTreeMap<String, Vec<(AppId, usize)>>,
    /// The cached result, with the history length that it is for.
    cached_result: Option<(usize, Result<HistoryStats, Counterexample>)>,
}

impl Check for Linearizability {
    fn name(&self) -> &'static str {
        "linearizability"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        match fact {
            SimEvent::Requested { name, command } => {
                let asked = ops(command).into_iter();
                let asked = asked.map(|(app, op)| (app.clone(), self.history.call(app.as_str(), op))).collect();
                self.pending.insert((*name).to_owned(), asked);
            }
            SimEvent::Responded { name, answer } => {
                let asked = self.pending.remove(*name).unwrap_or_default();
                let is_alone = asked.len() == 1;
                for (app, id) in asked {
                    self.history.returned(id, to_outcome(answer, &app, is_alone));
                }
            }
            SimEvent::Applied { first: true, taken, .. } => self.record_indirect_changes(taken),
            SimEvent::ReadStarted { name, app } => {
                let id = self.history.call(app.as_str(), Op::Read);
                self.pending.insert((*name).to_owned(), vec![((*app).clone(), id)]);
            }
            SimEvent::Read { name, there, .. } => {
                for (_, id) in self.pending.remove(*name).unwrap_or_default() {
                    self.history
                        .returned(id, (*there).clone().map_or(histories::OpResult::NoApp, histories::OpResult::Found));
                }
            }
            SimEvent::Quiescent { .. } => return self.check_history(),
            _ => {}
        }
        Ok(())
    }
}

impl Linearizability {
    fn check_history(&mut self) -> Result<(), String> {
        let n = self.history.len();
        let judged = self.cached_result.take().filter(|it| it.0 == n);
        let (_, verdict) = self.cached_result.insert(judged.unwrap_or_else(|| (n, self.history.check())));
        match verdict {
            Ok(it) if it.unchecked > 0 => Err("too many concurrent operations to check".to_owned()),
            Ok(_) => Ok(()),
            Err(it) => Err(it.to_string()),
        }
    }

    /// Records indirect changes, such as a rollback, as operations that complete immediately.
    fn record_indirect_changes(&mut self, taken: &AppliedEntry) {
        let named = ops(&taken.entry.command);
        for app in taken.before.apps().chain(taken.after.apps()).map(|it| &it.id) {
            let (before, after) = (read_app(&taken.before, app), read_app(&taken.after, app));
            if before == after || named.iter().any(|it| it.0 == app) {
                continue;
            }
            let (op, version) = match after {
                None => (Op::Remove, None),
                Some(it) => (Op::Put { mark: it.mark.unwrap_or_default(), instances: it.instances }, it.version),
            };
            let id = self.history.call(app.as_str(), op);
            self.history.returned(id, histories::OpResult::Done { version });
        }
    }
}

/// Returns a command's operations on the apps that it names.
fn ops(command: &Command) -> Vec<(&AppId, Op)> {
    let put = |it: &cluster::AppSpec| Op::Put { mark: it.run.image.clone(), instances: Some(it.instances) };
    match command {
        Command::PutApps { apps, .. } => apps.iter().map(|(it, _)| (&it.id, put(it))).collect(),
        Command::Deploy { request } => request.apps.iter().map(|(it, _)| (&it.id, put(it))).collect(),
        Command::ScaleApps { apps, .. } => {
            apps.iter().map(|it| (&it.app, Op::Scale { instances: it.instances })).collect()
        }
        Command::RemoveApp { app, .. } => vec![(app, Op::Remove)],
        _ => Vec::new(),
    }
}

fn to_outcome(response: &ClientOutcome, app: &AppId, is_alone: bool) -> histories::OpResult {
    match response {
        // A retry; the first request applied the change.
        ClientOutcome::Done(_, Ok(applied)) if applied.repeated => histories::OpResult::Failed,
        // In a multi-app request, an unchanged app keeps its version.
        ClientOutcome::Done(_, Ok(applied)) => {
            histories::OpResult::Done { version: applied.version.filter(|_| is_alone).map(|it| it.0.to_string()) }
        }
        ClientOutcome::Done(_, Err(Rejected::NoApp { app: it })) if it == app => histories::OpResult::NoApp,
        ClientOutcome::Done(_, Err(_)) | ClientOutcome::NotDone => histories::OpResult::Failed,
        ClientOutcome::Unknown => histories::OpResult::Unknown,
    }
}

/// Returns the app as a user would read it.
pub(crate) fn read_app(state: &State, app: &AppId) -> Option<histories::App> {
    let current = &state.live_app(app)?.current;
    Some(histories::App {
        mark: Some(current.spec.run.image.clone()),
        instances: Some(current.spec.instances),
        version: Some(current.version.0.to_string()),
    })
}
