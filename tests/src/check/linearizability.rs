//! Checks that each app's history of requests and responses is linearizable. It uses the same black-box checker as the
//! tests of real servers.

use super::{Check, Fact, Told};
use crate::histories::{self, Counterexample, Figures, History, Op};
use crate::sim::machine::Taken;
use cluster::{AppId, Command, Rejected, State};
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct Linearizability {
    history: History,
    /// Open operations by request name, one for each app that the request touches.
    asked: BTreeMap<String, Vec<(AppId, usize)>>,
    /// The cached result, with the history length that it is for.
    judged: Option<(usize, Result<Figures, Counterexample>)>,
}

impl Check for Linearizability {
    fn name(&self) -> &'static str {
        "linearizability"
    }

    fn see(&mut self, fact: &Fact<'_>) -> Result<(), String> {
        match fact {
            Fact::Asked { name, command } => {
                let asked = ops(command).into_iter();
                let asked = asked.map(|(app, op)| (app.clone(), self.history.call(app.as_str(), op))).collect();
                self.asked.insert((*name).to_owned(), asked);
            }
            Fact::Answered { name, answer } => {
                let asked = self.asked.remove(*name).unwrap_or_default();
                let is_alone = asked.len() == 1;
                for (app, id) in asked {
                    self.history.returned(id, told(answer, &app, is_alone));
                }
            }
            Fact::Applied { first: true, taken, .. } => self.others(taken),
            Fact::AsksToRead { name, app } => {
                let id = self.history.call(app.as_str(), Op::Read);
                self.asked.insert((*name).to_owned(), vec![((*app).clone(), id)]);
            }
            Fact::Read { name, there, .. } => {
                for (_, id) in self.asked.remove(*name).unwrap_or_default() {
                    self.history.returned(id, (*there).clone().map_or(histories::Told::NoApp, histories::Told::Is));
                }
            }
            Fact::Calm { .. } => return self.judge(),
            _ => {}
        }
        Ok(())
    }
}

impl Linearizability {
    fn judge(&mut self) -> Result<(), String> {
        let n = self.history.len();
        let judged = self.judged.take().filter(|it| it.0 == n);
        let (_, verdict) = self.judged.insert(judged.unwrap_or_else(|| (n, self.history.check())));
        match verdict {
            Ok(it) if it.given_up > 0 => Err("too many concurrent operations to check".to_owned()),
            Ok(_) => Ok(()),
            Err(it) => Err(it.to_string()),
        }
    }

    /// Records indirect changes, such as a rollback, as operations that complete immediately.
    fn others(&mut self, taken: &Taken) {
        let named = ops(&taken.entry.command);
        for app in taken.before.apps().chain(taken.after.apps()).map(|it| &it.id) {
            let (before, after) = (seen(&taken.before, app), seen(&taken.after, app));
            if before == after || named.iter().any(|it| it.0 == app) {
                continue;
            }
            let (op, version) = match after {
                None => (Op::Remove, None),
                Some(it) => (Op::Put { mark: it.mark.unwrap_or_default(), instances: it.instances }, it.version),
            };
            let id = self.history.call(app.as_str(), op);
            self.history.returned(id, histories::Told::Done { version });
        }
    }
}

/// Returns a command's operations on the apps that it names.
fn ops(command: &Command) -> Vec<(&AppId, Op)> {
    let put = |it: &cluster::AppSpec| Op::Put { mark: it.run.image.clone(), instances: Some(it.instances) };
    match command {
        Command::PutApps { apps, .. } => apps.iter().map(|(it, _)| (&it.id, put(it))).collect(),
        Command::Deploy { order } => order.apps.iter().map(|(it, _)| (&it.id, put(it))).collect(),
        Command::ScaleApps { apps, .. } => {
            apps.iter().map(|it| (&it.app, Op::Scale { instances: it.instances })).collect()
        }
        Command::RemoveApp { app, .. } => vec![(app, Op::Remove)],
        _ => Vec::new(),
    }
}

fn told(answer: &Told, app: &AppId, is_alone: bool) -> histories::Told {
    match answer {
        // A retry; the first request applied the change.
        Told::Done(_, Ok(applied)) if applied.repeated => histories::Told::Refused,
        // In a multi-app request, an unchanged app keeps its version.
        Told::Done(_, Ok(applied)) => {
            histories::Told::Done { version: applied.version.filter(|_| is_alone).map(|it| it.0.to_string()) }
        }
        Told::Done(_, Err(Rejected::NoApp { app: it })) if it == app => histories::Told::NoApp,
        Told::Done(_, Err(_)) | Told::NotDone => histories::Told::Refused,
        Told::Unknown => histories::Told::Unknown,
    }
}

/// Returns the app as a user would read it.
pub(crate) fn seen(state: &State, app: &AppId) -> Option<histories::App> {
    let current = &state.live_app(app)?.current;
    Some(histories::App {
        mark: Some(current.spec.run.image.clone()),
        instances: Some(current.spec.instances),
        version: Some(current.version.0.to_string()),
    })
}
