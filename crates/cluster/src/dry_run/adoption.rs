//! Dry runs of orphan adoption, using the real command and planner on a copy of the state.

use crate::command::{Adoption, Command, Principal, Rejected};
use crate::dry_run::simulator::DryRun;
use crate::state::State;
use model::{AppId, ClusterTime};

/// Maximum number of plans in a dry run.
const PLANS_MAX: usize = 200;

/// The predicted effect of adopting an app's orphans.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct AdoptionPreview {
    /// The app no longer exists and adoption would recreate it.
    pub recreates_app: bool,
    /// Desired instance count after adoption.
    pub instances: u32,
    /// Number of instances that would start.
    pub started: u32,
    /// Number of replacement or outdated instances that would stop.
    pub stopped: u32,
}

/// Predicts the effect of adopting an app's orphans.
///
/// # Errors
///
/// Fails if the cluster would reject the adoption.
pub fn dry_run(
    state: &State,
    app: &AppId,
    adoptions: Vec<Adoption>,
    now: ClusterTime,
) -> Result<AdoptionPreview, Rejected> {
    let n: usize = adoptions.iter().map(|it| it.orphans.len()).sum();
    let mut dry_run = DryRun::of(state, now);
    dry_run.track(app.clone());
    dry_run.submit(Principal::Leader, Command::AdoptOrphans { app: app.clone(), adoptions })?;
    dry_run.run(PLANS_MAX);
    let tally = dry_run.tally(app);
    Ok(AdoptionPreview {
        recreates_app: state.live_app(app).is_none(),
        instances: dry_run.state.live_app(app).map_or(0, |it| it.desired_count()),
        started: tally.launched.values().sum::<u32>().saturating_sub(n as u32),
        stopped: tally.stopped.len() as u32,
    })
}
