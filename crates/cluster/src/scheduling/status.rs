//! Computes an app's one-word status, as shown by the API, the CLI and the web UI.
//!
//! [`RULES`] is ordered from most to least severe, and the first match wins.

use crate::scheduling::launch_hold::LaunchHold;
use crate::scheduling::place::{PlacementRules, Reason};
use crate::scheduling::replica_status;
use crate::scheduling::{diagnosis, pull_first, rollout};
use crate::state::replicas::is_up;
use crate::state::{State, Tally};
use model::{App, ClusterTime, Failure, Instance, StartFailureCause, Streak, TerminationKind, Timestamp};
use std::cell::OnceCell;
use std::collections::BTreeMap;

#[cfg(test)]
mod tests;

/// An app's status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum StatusKind {
    /// Instances are missing because their nodes are lost.
    Lost,
    /// Instances keep exiting.
    CrashLooping,
    /// Instances cannot start, or the next launch is in backoff.
    Delayed,
    /// No node fits the missing instances.
    Waiting,
    /// A deployment is changing the app.
    Deploying,
    /// The app is scaled to zero.
    Suspended,
    /// The app is idle, and runs no instances until a request wakes it.
    Sleeping,
    /// The app was woken, and no instance serves yet.
    Waking,
    /// A job's last run failed, or an app's first release command failed.
    Failed,
    /// A job has no run in progress.
    Idle,
    /// Fewer instances are healthy than desired, or one has lost its volume.
    Degraded,
    /// The app runs as desired.
    Running,
}

impl StatusKind {
    /// All statuses, most severe first.
    pub const ALL: [Self; 12] = [
        Self::Lost,
        Self::CrashLooping,
        Self::Delayed,
        Self::Waiting,
        Self::Deploying,
        Self::Suspended,
        Self::Sleeping,
        Self::Waking,
        Self::Failed,
        Self::Idle,
        Self::Degraded,
        Self::Running,
    ];

    /// Returns whether the app is in the launch queue, waiting for a node or a retry.
    pub const fn is_queued(self) -> bool {
        matches!(self, Self::Lost | Self::CrashLooping | Self::Delayed | Self::Waiting)
    }

    /// Returns the name used in the API and the CLI.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Lost => "lost",
            Self::CrashLooping => "crash-looping",
            Self::Delayed => "delayed",
            Self::Waiting => "waiting",
            Self::Deploying => "deploying",
            Self::Suspended => "suspended",
            Self::Sleeping => "sleeping",
            Self::Waking => "waking",
            Self::Failed => "failed",
            Self::Idle => "idle",
            Self::Degraded => "degraded",
            Self::Running => "running",
        }
    }
}

/// The condition for one status.
pub struct Rule {
    /// The resulting status.
    pub word: StatusKind,
    /// A description of the condition. `docs/reference/events-and-statuses.md` has the same sentence.
    pub description: &'static str,
    matches: fn(&Facts<'_>) -> bool,
}

/// The status rules. The first match wins, and the last rule always matches.
pub const RULES: [Rule; 12] = [
    Rule {
        word: StatusKind::Lost,
        description: "fewer instances are healthy than desired, and some are on lost nodes",
        // A replicated service whose primary runs is only degraded.
        matches: |it| it.serving < it.wanted && it.n_lost > 0 && !it.has_primary(),
    },
    Rule {
        word: StatusKind::CrashLooping,
        description: "an instance ran and failed, a later one also ran and failed, and the app has not been healthy for \
                 long enough since",
        matches: |it| it.failing.is_some_and(|it| it.again && it.ran),
    },
    Rule {
        word: StatusKind::Delayed,
        description: "its instances cannot start, or the next launch is delayed after a failure",
        matches: |it| {
            it.delayed_until.is_some() || it.failing.is_some_and(|it| !it.ran) || it.app.has_failed_pull(it.now)
        },
    },
    Rule {
        word: StatusKind::Waiting,
        description: "an instance is ready to launch, but no node fits it, or it waits for its data or a cluster restore",
        matches: |it| it.awaited().is_some() || it.declined().is_some(),
    },
    Rule {
        word: StatusKind::Deploying,
        description: "a deployment is changing it",
        matches: |it| it.app.deployment.is_some() || it.app.removing,
    },
    Rule {
        word: StatusKind::Suspended,
        description: "it is scaled to zero instances",
        matches: |it| it.app.target_version().unwrap_or(&it.app.current).spec.instances == 0,
    },
    Rule {
        word: StatusKind::Sleeping,
        description: "it is idle, and has no instances until a request wakes it",
        matches: |it| it.app.is_asleep(),
    },
    Rule {
        word: StatusKind::Waking,
        description: "it was woken, and no instance is healthy yet",
        matches: |it| it.app.is_waking(),
    },
    Rule {
        word: StatusKind::Failed,
        description: "it is a job whose last run failed and no run is in progress, or an app that never started because its \
                      release command failed",
        matches: |it| {
            it.wanted == 0
                && (it.app.target_version().is_none() || it.app.runs.as_ref().is_some_and(|it| it.has_failed()))
        },
    },
    Rule { word: StatusKind::Idle, description: "it is a job with no run in progress", matches: |it| it.wanted == 0 },
    Rule {
        word: StatusKind::Degraded,
        description: "fewer instances are healthy or in sync than desired, or one has lost its volume",
        // A job is not degraded while its instance starts.
        matches: |it| {
            (it.serving < it.wanted && !it.app.is_job())
                || it.has_lost_volume()
                || replica_status::shortfall(it.app).is_some()
        },
    },
    Rule { word: StatusKind::Running, description: "no other status applies", matches: |_| true },
];

/// An app's status with its reason and start time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// The one-word status.
    pub word: StatusKind,
    /// A short reason shown after the status, such as `memory` or `2 of 3`. Usually empty for a healthy app.
    pub reason: String,
    /// When the status began. Consecutive failures do not reset it.
    pub since: Timestamp,
    /// The time of the next launch attempt, during backoff.
    pub next_retry: Option<Timestamp>,
    /// Failed instances replaced since the last definition change or restart.
    pub restarts: u32,
}

/// Returns an app's status as of `now`.
pub fn of(state: &State, app: &App, now: ClusterTime) -> Status {
    let facts = Facts::of(state, app, now);
    let word = RULES.iter().find(|it| (it.matches)(&facts)).map_or(StatusKind::Running, |it| it.word);
    let next_retry = facts.delayed_until.map(|it| to_wall_clock(state, it));
    let since = Some(facts.since(word)).filter(|it| *it > Timestamp(0)).unwrap_or(app.current.version);
    Status { word, reason: facts.reason(word), since, next_retry, restarts: app.status_history.restarts }
}

/// Converts a future cluster time to wall-clock time. Rounds up to whole seconds, so that small clock differences do
/// not change the result.
pub fn to_wall_clock(state: &State, moment: ClusterTime) -> Timestamp {
    let at = state.clock(moment);
    Timestamp(at.0.div_ceil(1000).saturating_mul(1000))
}

/// Returns the recorded wall-clock time of a past event. If a fast clock put it in the future, derives it from cluster
/// time instead.
fn recorded_time(state: &State, at: Timestamp, moment: ClusterTime) -> Timestamp {
    if at <= state.time() {
        return at;
    }
    Timestamp(state.time().0.saturating_sub(state.moment().since_ms(moment)))
}

/// The inputs of the rules.
struct Facts<'a> {
    state: &'a State,
    app: &'a App,
    now: ClusterTime,
    wanted: u32,
    serving: u32,
    n_lost: u32,
    /// The current streak of failures.
    failing: Option<Streak>,
    /// When the launch backoff ends.
    delayed_until: Option<ClusterTime>,
    /// Both the status and its reason need these, and counting them visits every node.
    rejections: OnceCell<Option<BTreeMap<Reason, u32>>>,
}

impl<'a> Facts<'a> {
    fn of(state: &'a State, app: &'a App, now: ClusterTime) -> Self {
        let (wanted, Tally { new, old, .. }) = (app.desired_count(), state.tally(app));
        let is_delayed = wanted > 0 && app.backoff.until > now && rollout::missing(state, app, now) > 0;
        Self {
            state,
            app,
            now,
            wanted,
            serving: new.serving + old.serving,
            n_lost: new.lost + old.lost,
            failing: app.status_history.failing(now).filter(|_| wanted > 0),
            delayed_until: is_delayed.then_some(app.backoff.until),
            rejections: OnceCell::new(),
        }
    }

    fn has_primary(&self) -> bool {
        self.app.replication.as_ref().is_some_and(|roles| is_up(self.state, self.app, roles.primary))
    }

    fn has_lost_volume(&self) -> bool {
        self.state.active_volumes(self.app).any(|volume| volume.has_disappeared)
    }

    /// Returns what a missing instance waits for, if it is not capacity.
    fn awaited(&self) -> Option<&'static str> {
        let Self { state, app, now, .. } = *self;
        if self.serving >= self.wanted || rollout::missing(state, app, now) == 0 {
            return None;
        }
        LaunchHold::of(state, app)
            .and_then(|it| it.label())
            .or_else(|| state.awaits_data(app).then_some("data missing"))
    }

    /// Counts the nodes' reasons for rejecting a due launch. Returns `None` if no launch is due or a node fits.
    fn declined(&self) -> Option<&BTreeMap<Reason, u32>> {
        self.rejections.get_or_init(|| self.count_rejections()).as_ref()
    }

    fn count_rejections(&self) -> Option<BTreeMap<Reason, u32>> {
        let Self { state, app, now, .. } = *self;
        if state.deployment_waits_on(app) {
            return None;
        }
        let after_stops = pull_first::after_held_stops(state, app, now);
        let state = after_stops.as_ref().unwrap_or(state);
        if rollout::missing(state, app, now) == 0 || rollout::decide(state, app, now).launch == 0 {
            return None;
        }
        let rules = PlacementRules::of(state, app, now);
        let mut declined = BTreeMap::new();
        for node in state.nodes() {
            *declined.entry(rules.rejection(node)?).or_default() += 1;
        }
        Some(declined)
    }

    fn since(&self, word: StatusKind) -> Timestamp {
        let Self { state, app, .. } = self;
        let status_history = recorded_time(state, app.status_history.since, app.status_history.moment);
        match word {
            StatusKind::Lost => self.lost_nodes().first().map_or(status_history, |it| it.0),
            StatusKind::CrashLooping | StatusKind::Delayed => {
                self.failing.map_or(status_history, |it| recorded_time(state, it.since, it.moment))
            }
            StatusKind::Deploying => {
                app.deployment.and_then(|it| state.deployment(it)).map_or(status_history, |it| it.version)
            }
            StatusKind::Suspended => app.current.scaled,
            StatusKind::Sleeping | StatusKind::Waking => app.sleep.map_or(status_history, |it| it.since),
            StatusKind::Failed | StatusKind::Idle => {
                let end = app.runs.as_ref().and_then(|it| it.last()).and_then(|it| it.end.as_ref());
                end.map_or(app.current.configured, |it| it.at)
            }
            StatusKind::Waiting | StatusKind::Degraded | StatusKind::Running => status_history,
        }
    }

    fn reason(&self, word: StatusKind) -> String {
        let Self { app, serving, wanted, .. } = self;
        let blocked_by = app.awaited_jobs().and_then(|it| it.first());
        match word {
            StatusKind::Failed if let Some(job) = blocked_by => format!("job {job} has not succeeded"),
            StatusKind::Running | StatusKind::Idle if let Some(job) = blocked_by => {
                format!("previous version; job {job} has not succeeded")
            }
            StatusKind::Lost => match &self.lost_nodes()[..] {
                [(_, node)] => format!("node {node}"),
                nodes => format!("{} nodes", nodes.len()),
            },
            StatusKind::CrashLooping | StatusKind::Delayed | StatusKind::Failed => {
                app.last_failure.as_deref().map(cause).unwrap_or_default()
            }
            StatusKind::Waiting if let Some(awaited) = self.awaited() => awaited.to_owned(),
            StatusKind::Waiting => self.declined().map(top_rejection_reason).unwrap_or_default().to_owned(),
            StatusKind::Deploying if app.is_paused() => "paused".to_owned(),
            StatusKind::Deploying if let Some(canary) = self.state.running_canary(app) => {
                let cause = if canary.lacks_traffic() { ", too little traffic" } else { "" };
                format!("canary at {}%{cause}", canary.weight)
            }
            StatusKind::Deploying if app.removing => "removing".to_owned(),
            StatusKind::Deploying if *wanted == 0 && app.held.is_none() => "stopping".to_owned(),
            StatusKind::Deploying if app.held.is_some() => "waiting for its turn".to_owned(),
            StatusKind::Deploying => format!("{} of {wanted}", self.state.tally(app).new.serving.min(*wanted)),
            StatusKind::Degraded if self.has_lost_volume() => "data missing".to_owned(),
            StatusKind::Degraded if let Some(shortfall) = replica_status::shortfall(app) => shortfall,
            StatusKind::Degraded => format!("{serving} of {wanted}"),
            StatusKind::Waking => {
                self.state.waking_dependencies(app).first().map(|it| format!("after {}", it.id)).unwrap_or_default()
            }
            StatusKind::Suspended | StatusKind::Sleeping | StatusKind::Idle | StatusKind::Running => String::new(),
        }
    }

    /// Returns the lost nodes that have desired instances, earliest loss first.
    fn lost_nodes(&self) -> Vec<(Timestamp, String)> {
        let there = |it: &Instance| it.is_desired() && self.state.is_unreachable(it);
        let kinds = self.state.kinds(&self.app.id).filter(|it| there(it.2));
        let nodes = kinds.flat_map(|it| it.1.per_node().keys()).filter_map(|it| self.state.node(it));
        let mut lost: Vec<_> = nodes
            .filter_map(|it| Some((recorded_time(self.state, it.lost_since()?, it.lost_at()?), it.id().to_string())))
            .collect();
        lost.sort_unstable();
        lost.dedup();
        lost
    }
}

/// Returns the most common reason of the available nodes, if there are any. Ties go to the later placement filter.
pub fn top_rejection_reason(declined: &BTreeMap<Reason, u32>) -> &'static str {
    declined
        .iter()
        .max_by_key(|(reason, n)| (**reason != Reason::AgentMaintenance, **n))
        .map_or("no node", |it| it.0.label())
}

/// Returns a short description of a failure.
fn cause(it: &Failure) -> String {
    match (it.kind, it.exit_code) {
        (TerminationKind::NotStarted, _) => match StartFailureCause::of(&it.text) {
            StartFailureCause::Refused if diagnosis::is_bad_command(it) => "cannot run its command".to_owned(),
            StartFailureCause::Refused => "cannot start".to_owned(),
            cause => cause.name().to_owned(),
        },
        (TerminationKind::OutOfMemory, _) => "out of memory".to_owned(),
        (TerminationKind::Unhealthy, _) => "health check".to_owned(),
        (TerminationKind::Vanished, None) => "container gone".to_owned(),
        (TerminationKind::Vanished, Some(_)) => "node stopped".to_owned(),
        (TerminationKind::Finished | TerminationKind::Failed | TerminationKind::Killed, Some(code)) => {
            format!("exit code {code}")
        }
        (TerminationKind::Finished | TerminationKind::Failed | TerminationKind::Killed, None) => "exited".to_owned(),
    }
}
