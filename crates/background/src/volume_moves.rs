//! Carries out volume moves: the I/O shell around [`cluster::volume_moves`].

use crate::runner::{RunsOn, Task};
use cluster::volume_moves::{self, Action, Attempts, Pass};
use cluster::{AppId, Command, InstanceId, MoveStep, Principal, VolumeChange};
use control::{ControlPlane, CopyError, Freshness, VolumeCopy};
use model::protocol::CopyProgress;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::sleep;

/// How often a waiting move looks at the state. The app may be stopped meanwhile.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The pause after a pass or a step has failed.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// What the leader is doing for a running move.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Activity {
    /// It waits, or tries again after this error.
    Waiting(String),
    Copying(CopyProgress),
}

/// The activity of each running move, by its target. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct MoveActivities(Arc<Mutex<BTreeMap<InstanceId, Activity>>>);

impl MoveActivities {
    pub fn of(&self, target: InstanceId) -> Option<Activity> {
        self.lock().get(&target).cloned()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<InstanceId, Activity>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Runs a driver for each running move.
pub struct VolumeMoveTask {
    control: Arc<dyn ControlPlane>,
    activities: MoveActivities,
    drivers: JoinSet<()>,
    /// The drivers by the target of their move.
    driven: BTreeMap<InstanceId, AbortHandle>,
}

impl VolumeMoveTask {
    pub fn new(control: Arc<dyn ControlPlane>, activities: MoveActivities) -> Self {
        Self { control, activities, drivers: JoinSet::new(), driven: BTreeMap::new() }
    }
}

impl Task for VolumeMoveTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = Duration::from_millis(250);

    async fn run(&mut self) {
        while self.drivers.try_join_next().is_some() {}
        self.driven.retain(|_, driver| !driver.is_finished());
        self.activities.lock().retain(|target, _| self.driven.contains_key(target));
        let Ok(state) = self.control.view(Freshness::Local).await else { return };
        for (app, current) in state.running_moves() {
            self.driven.entry(current.target).or_insert_with(|| {
                let (control, activities) = (Arc::clone(&self.control), self.activities.clone());
                self.drivers.spawn(Driver { control, activities, app: app.clone(), target: current.target }.run())
            });
        }
    }

    fn reset(&mut self) {
        self.drivers.abort_all();
        self.driven.clear();
        self.activities.lock().clear();
    }
}

/// Drives one move to its end.
struct Driver {
    control: Arc<dyn ControlPlane>,
    activities: MoveActivities,
    app: AppId,
    target: InstanceId,
}

impl Driver {
    async fn run(self) {
        let (mut attempts, mut generation) = (Attempts::default(), 0);
        while let Ok(state) = self.control.view(Freshness::Local).await
            && let Some(current) =
                state.running_move(&self.app).filter(|current| current.target == self.target).cloned()
        {
            if std::mem::replace(&mut generation, current.generation) != generation {
                attempts = Attempts::default();
            }
            let Some(action) = volume_moves::next_action_of(&state, &self.app, &attempts, self.control.moment()) else {
                return;
            };
            drop(state);
            match action {
                Action::Wait(reason) => {
                    attempts.passes.clear();
                    self.show(Activity::Waiting(reason));
                    sleep(POLL_INTERVAL).await;
                }
                Action::Copy { from, to, is_final } => {
                    let (app, source, target) = (self.app.clone(), current.source, self.target);
                    self.copy(&VolumeCopy { app, from, to, source, target, generation, is_final }, &mut attempts).await;
                }
                Action::Submit(step) => self.submit(generation, step).await,
            }
        }
    }

    /// Runs a pass, unless the move leaves its phase or a node is lost first.
    async fn copy(&self, copy: &VolumeCopy, attempts: &mut Attempts) {
        // The agents of a new leader connect within moments, which is no reason to start the app again.
        let connected = self.control.queryable_nodes();
        if let Some(node) = [&copy.from, &copy.to].into_iter().find(|node| !connected.contains(node)) {
            self.show(Activity::Waiting(format!("waiting for the agent on {node} to connect")));
            return sleep(POLL_INTERVAL).await;
        }
        let (started, show) = (Instant::now(), |progress| self.show(Activity::Copying(progress)));
        let result = tokio::select! {
            result = self.control.copy_volume(copy, &show) => result,
            () = self.until_obsolete(copy) => return,
        };
        let error = match result {
            Ok(CopyProgress { changed_bytes, received_bytes }) => {
                let duration_ms = started.elapsed().as_millis() as u64;
                let is_final = copy.is_final;
                tracing::info!(app = %self.app, changed_bytes, received_bytes, duration_ms, is_final, "copied a volume");
                return attempts.passes.push(Pass { changed_bytes, duration_ms });
            }
            Err(CopyError::Interrupted(error)) => {
                attempts.was_interrupted = true;
                error
            }
            Err(CopyError::Failed(error)) => {
                (attempts.error, attempts.n_errors) = (Some(error.clone()), attempts.n_errors + 1);
                error
            }
        };
        tracing::warn!(app = %self.app, error, "cannot copy a volume");
        self.show(Activity::Waiting(format!("trying again, because {error}")));
        if !copy.is_final {
            sleep(RETRY_DELAY).await;
        }
    }

    async fn until_obsolete(&self, copy: &VolumeCopy) {
        while let Ok(state) = self.control.view(Freshness::Local).await {
            let current = state.running_move(&self.app);
            let is_lost = |node| state.node(node).is_none_or(|node| node.is_lost());
            if current.is_none_or(|it| it.generation != copy.generation) || is_lost(&copy.from) || is_lost(&copy.to) {
                return;
            }
            drop(state);
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn submit(&self, generation: u64, step: MoveStep) {
        tracing::info!(app = %self.app, ?step, "advancing a volume move");
        let change = VolumeChange::StepMove { app: self.app.clone(), generation, step };
        if let Err(error) = self.control.submit(Principal::Leader, Command::ChangeVolumes { change }).await {
            tracing::warn!(app = %self.app, %error, "cannot advance a volume move");
            sleep(RETRY_DELAY).await;
        }
    }

    fn show(&self, activity: Activity) {
        self.activities.lock().insert(self.target, activity);
    }
}
