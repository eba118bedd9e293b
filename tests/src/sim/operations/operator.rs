//! The user, who follows one script after another and redeploys the project if it is down.

use super::delays::Delays;
use super::disks::Disks;
use super::project::{DB, Project, WEB, primary_volume};
use super::requests::{Attempt, change_operation};
use super::script::{self, Step};
use super::store::Store;
use crate::sim::machine::AppliedEntry;
use crate::sim::rng::Rng;
use crate::sim::world::{Recovery, World};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::testing::conflicts::Pair;
use cluster::{AppId, Command, Event, OperationKind as Kind, Rejected, State, node_loss};
use model::operation::OperationChange;
use std::collections::{BTreeSet, VecDeque};

/// A step that has not succeeded after this long is skipped. Mixed runs give most steps a third of it.
const PATIENCE_MS: u64 = 20_000;

/// The pause between requests of one step.
const RETRY_MS: u64 = 1_000;

#[derive(Debug)]
pub(super) struct Operator {
    project: Project,
    /// The only pair to draw.
    pair: Option<Pair>,
    steps: VecDeque<Step>,
    progress: Progress,
    /// The hosts that were powered off to make an operation begin.
    off: Vec<usize>,
}

/// What has happened during the current step.
#[derive(Debug, Default)]
struct Progress {
    since: u64,
    retry_at: u64,
    begun: BTreeSet<Kind>,
    was_refused: bool,
    /// Seeds the choices that stay the same for all attempts.
    variant: u64,
}

impl Operator {
    pub(super) fn new(pair: Option<Pair>, rng: &mut Rng) -> Self {
        let kinds: Vec<Kind> = pair.into_iter().flat_map(<[Kind; 2]>::from).collect();
        let steps = if kinds.is_empty() { VecDeque::new() } else { script::draw(&kinds, rng) };
        Self { project: Project::draw(&kinds, rng), pair, steps, progress: Progress::default(), off: Vec::new() }
    }

    pub(super) fn is_done(&self) -> bool {
        self.pair.is_some() && self.steps.is_empty()
    }

    pub(super) fn follow(&mut self, taken: &AppliedEntry) {
        self.progress.was_refused |= matches!(taken.result, Err(Rejected::InProgress(_) | Rejected::Locked { .. }));
        let events = taken.result.iter().flat_map(|applied| &applied.events);
        self.progress.begun.extend(events.filter_map(|event| match event {
            Event::OperationChanged { operation } => {
                taken.before.operation(operation.id).is_none().then_some(operation.kind)
            }
            Event::InstanceLaunched { instance } => {
                Some(if taken.after.app(&instance.app)?.is_job() { Kind::Job } else { Kind::Start })
            }
            _ => None,
        }));
    }

    /// Returns the next request, if one is due.
    pub(super) fn tick(
        &mut self,
        world: &mut World,
        state: &State,
        delays: &mut Delays,
        disks: &Disks,
        store: &mut Store,
    ) -> Option<Command> {
        if state.format_version() < FORMAT_VERSION || state.nodes().count() < world.nodes.len() {
            return None;
        }
        if world.faults_stopped {
            self.steps = [Step::Settle].into();
        } else if self.steps.is_empty() {
            let allowed: Vec<Kind> = Kind::ALL.into_iter().filter(|kind| self.project.allows(*kind)).collect();
            let kinds: Vec<Kind> = (0..world.rng.range(2, 5)).map(|_| *world.rng.pick(&allowed)).collect();
            self.steps = script::draw(&kinds, &mut world.rng);
        }
        let (step, waited_ms) = (*self.steps.front()?, world.now - self.progress.since);
        let (mut wanted, mut request) = (None, None);
        let is_finished = match step {
            Step::Settle => {
                *delays = Delays::default();
                if is_down(state) && self.is_request_due(world) {
                    request = Some(self.project.deploy(&mut world.rng));
                }
                is_settled(state)
            }
            Step::BackUp => {
                let (app, intact) = (state.app(&DB), store.intact(state));
                let source = app.zip(primary_volume(state));
                let is_taken = source
                    .zip(intact.last())
                    .is_some_and(|((_, volume), newest)| newest.origin.volume == Some(volume.data_id()));
                wanted = if is_taken { Some(Kind::Verification) } else { app.map(|app| app.backup_kind()) };
                wanted = wanted.filter(|_| state.agent_operations().next().is_none());
                source.is_some_and(|(app, volume)| node_loss::last_verified(app, volume, &intact).is_some())
            }
            Step::Begin(kind) => {
                wanted = Some(kind);
                self.progress.begun.contains(&kind) || self.progress.was_refused || !self.project.allows(kind)
            }
            Step::Cancel(kind) => {
                let operation = state.active_operations().find(|operation| operation.kind == kind);
                request = operation.map(|operation| change_operation(OperationChange::Cancel(operation.id)));
                true
            }
            Step::Hold(kind, part) => {
                delays.held.entry(kind).or_insert((part, world.now));
                true
            }
            Step::Free(kind) => {
                delays.held.remove(&kind);
                true
            }
            Step::Repair => {
                (delays.refusing, delays.fails_probes) = (None, false);
                self.off.drain(..).for_each(|host| world.undo(Recovery::Node(host)));
                true
            }
            Step::Pause(ms) => waited_ms >= ms,
        };
        let needs_fault = matches!(step, Step::Begin(Kind::Restore | Kind::Failover));
        let patience_ms = if self.pair.is_some() || needs_fault { PATIENCE_MS } else { PATIENCE_MS / 3 };
        if (is_finished || waited_ms >= patience_ms) && !world.faults_stopped {
            world.log(format_args!("step {step:?} ends, finished: {is_finished}"));
            self.steps.pop_front();
            self.progress = Progress { since: world.now, variant: world.rng.any(), ..Progress::default() };
        } else if let Some(kind) = wanted
            && self.is_request_due(world)
        {
            let (project, off, variant) = (&mut self.project, &mut self.off, Rng::new(self.progress.variant));
            let pair = self.pair;
            request =
                Attempt { world, state, delays, disks, store, project, off, pair, variant, waited_ms }.begin(kind);
        }
        request
    }

    fn is_request_due(&mut self, world: &World) -> bool {
        let is_due = world.now >= self.progress.retry_at;
        if is_due {
            self.progress.retry_at = world.now + RETRY_MS;
        }
        is_due
    }
}

/// Returns whether an app would stay without instances.
fn is_down(state: &State) -> bool {
    let is_stopped = |id: &AppId| {
        state.app(id).is_none_or(|app| {
            app.is_stopped() || (app.desired_count() == 0 && !app.is_asleep() && app.deployment.is_none())
        })
    };
    is_stopped(&DB) || is_stopped(&WEB)
}

fn is_settled(state: &State) -> bool {
    let has_replicas = state.app(&DB).is_some_and(|app| {
        app.desired_count() > 0 && app.replication.as_ref().is_none_or(|roles| roles.is_complete(app.desired_count()))
    });
    has_replicas && state.active_operations().next().is_none()
}
