//! What becomes of containers that no assignment covers when they are adopted: the real command and the real plans, played
//! on a copy of the cluster.

use crate::command::{Adopted, Adoption, Command, Principal, Rejected};
use crate::dry_run::rehearsal::Rehearsal;
use crate::state::State;
use model::protocol::Remembered;
use model::{AppId, Moment, NodeId};
use std::collections::BTreeMap;

/// A rehearsal ends after so many plans.
const PLANS_MAX: usize = 200;

/// What becomes of an app whose orphans are adopted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Outlook {
    /// The cluster has no such app now: they bring it back.
    pub returns: bool,
    /// So many instances it shall have then.
    pub instances: u32,
    /// So many are started.
    pub started: u32,
    /// So many are stopped, which took their places or are out of date.
    pub stopped: u32,
}

/// Puts together what belongs together: by app, and by what they run.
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

/// Says what adopting orphans of an app would do.
///
/// # Errors
/// The cluster would refuse it.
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
