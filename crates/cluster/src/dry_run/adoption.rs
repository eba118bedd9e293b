//! Dry runs of orphan adoption, using the real command and planner on a copy of the state.

use crate::command::{Adopted, Adoption, Command, Principal, Rejected};
use crate::dry_run::rehearsal::Rehearsal;
use crate::state::State;
use model::protocol::Remembered;
use model::{AppId, Moment, NodeId};
use std::collections::BTreeMap;

/// Maximum number of plans in a dry run.
const PLANS_MAX: usize = 200;

/// The predicted effect of adopting an app's orphans.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outlook {
    /// The app no longer exists and adoption would recreate it.
    pub returns: bool,
    /// Desired instance count after adoption.
    pub instances: u32,
    /// Number of instances that would start.
    pub started: u32,
    /// Number of replacement or outdated instances that would stop.
    pub stopped: u32,
}

/// Groups orphans by app and run spec.
pub fn adoptions(remembered: impl IntoIterator<Item = (NodeId, Remembered)>) -> BTreeMap<AppId, Vec<Adoption>> {
    let mut all: BTreeMap<AppId, Vec<Adoption>> = BTreeMap::new();
    for (node, Remembered { assignment, seen }) in remembered {
        let Some(spec) = assignment.spec else { continue };
        let version = assignment.version.max(assignment.policy);
        let orphan = Adopted { node, ports: assignment.ports, reservation: assignment.reservation, seen };
        let of_app = all.entry(assignment.app).or_default();
        match of_app.iter_mut().find(|it| it.spec.run == spec.run) {
            Some(same) => {
                if same.version < version {
                    (same.version, same.spec.policy) = (version, spec.policy.clone());
                }
                same.orphans.push(orphan);
            }
            None => of_app.push(Adoption { version, spec: (*spec).clone(), orphans: vec![orphan] }),
        }
    }
    all
}

/// Predicts the effect of adopting an app's orphans.
///
/// # Errors
///
/// Fails if the cluster would reject the adoption.
pub fn foresee(state: &State, app: &AppId, adoptions: Vec<Adoption>, now: Moment) -> Result<Outlook, Rejected> {
    let n: usize = adoptions.iter().map(|it| it.orphans.len()).sum();
    let mut rehearsal = Rehearsal::of(state, now);
    rehearsal.follow(app.clone());
    rehearsal.ask(Principal::Leader, Command::AdoptOrphans { app: app.clone(), adoptions })?;
    rehearsal.run(PLANS_MAX);
    let tally = rehearsal.tally(app);
    Ok(Outlook {
        returns: state.live_app(app).is_none(),
        instances: rehearsal.state.live_app(app).map_or(0, |it| it.n_wanted()),
        started: tally.launched.values().sum::<u32>().saturating_sub(n as u32),
        stopped: tally.stopped.len() as u32,
    })
}
