//! Computes an app's one-word status, as shown by the API, the CLI and the web UI.
//!
//! [`RULES`] is ordered from most to least severe, and the first match wins.

use crate::scheduling::place::{Reason, Rules};
use crate::scheduling::rollout;
use crate::state::{State, Tally};
use model::{App, Cause, EndKind, Failure, Instance, Moment, Streak, Timestamp};
use std::collections::BTreeMap;

#[cfg(test)]
mod tests;

/// An app's status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Word {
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
    /// A job's last run failed, or an app's first release command failed.
    Failed,
    /// A job has no run in progress.
    Idle,
    /// Fewer instances are healthy than desired.
    Degraded,
    /// The app runs as desired.
    Running,
}

impl Word {
    /// All statuses, most severe first.
    pub const ALL: [Self; 10] = [
        Self::Lost,
        Self::CrashLooping,
        Self::Delayed,
        Self::Waiting,
        Self::Deploying,
        Self::Suspended,
        Self::Failed,
        Self::Idle,
        Self::Degraded,
        Self::Running,
    ];

    /// Returns whether the app is in the launch queue, waiting for a node or a retry.
    pub const fn waits(self) -> bool {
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
    pub word: Word,
    /// A description of the condition. `docs/reference/events-and-statuses.md` has the same sentence.
    pub holds_while: &'static str,
    holds: fn(&Facts<'_>) -> bool,
}

/// The status rules. The first match wins, and the last rule always matches.
pub const RULES: [Rule; 10] = [
    Rule {
        word: Word::Lost,
        holds_while: "fewer instances are healthy than desired, and some are on lost nodes",
        holds: |it| it.serving < it.wanted && it.n_lost > 0,
    },
    Rule {
        word: Word::CrashLooping,
        holds_while: "an instance ran and failed, a later one also ran and failed, and the app has not been healthy for \
                 long enough since",
        holds: |it| it.failing.is_some_and(|it| it.again && it.ran),
    },
    Rule {
        word: Word::Delayed,
        holds_while: "its instances cannot start, or the next launch is delayed after a failure",
        holds: |it| it.delayed_until.is_some() || it.failing.is_some_and(|it| !it.ran),
    },
    Rule {
        word: Word::Waiting,
        holds_while: "an instance is ready to launch, but no node fits it",
        holds: |it| it.declined().is_some(),
    },
    Rule {
        word: Word::Deploying,
        holds_while: "a deployment is changing it",
        holds: |it| it.app.deployment.is_some() || it.app.removing,
    },
    Rule {
        word: Word::Suspended,
        holds_while: "it is scaled to zero instances",
        holds: |it| it.app.aim().unwrap_or(&it.app.current).spec.instances == 0,
    },
    Rule {
        word: Word::Failed,
        holds_while: "it is a job whose last run failed and no run is in progress, or an app that never started because its \
                      release command failed",
        holds: |it| {
            it.wanted == 0 && (it.app.aim().is_none() || it.app.runs.as_ref().is_some_and(|it| it.has_failed()))
        },
    },
    Rule { word: Word::Idle, holds_while: "it is a job with no run in progress", holds: |it| it.wanted == 0 },
    Rule {
        word: Word::Degraded,
        holds_while: "fewer instances are healthy than desired",
        // A job is not degraded while its instance starts.
        holds: |it| it.serving < it.wanted && !it.app.is_job(),
    },
    Rule { word: Word::Running, holds_while: "no other status applies", holds: |_| true },
];

/// An app's status with its reason and start time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// The one-word status.
    pub word: Word,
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
pub fn of(state: &State, app: &App, now: Moment) -> Status {
    let facts = Facts::of(state, app, now);
    let word = RULES.iter().find(|it| (it.holds)(&facts)).map_or(Word::Running, |it| it.word);
    let next_retry = facts.delayed_until.map(|it| on_calendar(state, it));
    let since = Some(facts.since(word)).filter(|it| *it > Timestamp(0)).unwrap_or(app.current.version);
    Status { word, reason: facts.reason(word), since, next_retry, restarts: app.standing.restarts }
}

/// Converts a future cluster time to wall-clock time. Rounds up to whole seconds, so that small clock differences do
/// not change the result.
pub fn on_calendar(state: &State, moment: Moment) -> Timestamp {
    let at = state.clock(moment);
    Timestamp(at.0.div_ceil(1000).saturating_mul(1000))
}

/// Returns the recorded wall-clock time of a past event. If a fast clock put it in the future, derives it from cluster
/// time instead.
fn as_noted(state: &State, at: Timestamp, moment: Moment) -> Timestamp {
    if at <= state.time() {
        return at;
    }
    Timestamp(state.time().0.saturating_sub(state.moment().since_ms(moment)))
}

/// The inputs of the rules.
struct Facts<'a> {
    state: &'a State,
    app: &'a App,
    now: Moment,
    wanted: u32,
    serving: u32,
    n_lost: u32,
    /// The current streak of failures.
    failing: Option<Streak>,
    /// When the launch backoff ends.
    delayed_until: Option<Moment>,
}

impl<'a> Facts<'a> {
    fn of(state: &'a State, app: &'a App, now: Moment) -> Self {
        let (wanted, Tally { new, old, .. }) = (app.n_wanted(), state.tally(app));
        let is_delayed = wanted > 0 && app.backoff.until > now && rollout::missing(state, app, now) > 0;
        Self {
            state,
            app,
            now,
            wanted,
            serving: new.serving + old.serving,
            n_lost: new.lost + old.lost,
            failing: app.standing.failing(now).filter(|_| wanted > 0),
            delayed_until: is_delayed.then_some(app.backoff.until),
        }
    }

    /// Counts the nodes' reasons for rejecting a due launch. Returns `None` if no launch is due or a node fits.
    fn declined(&self) -> Option<BTreeMap<Reason, u32>> {
        let Self { state, app, now, .. } = *self;
        if rollout::missing(state, app, now) == 0 || rollout::decide(state, app, now).launch == 0 {
            return None;
        }
        let rules = Rules::of(state, app, now);
        let mut declined = BTreeMap::new();
        for node in state.nodes() {
            *declined.entry(rules.refusal(node)?).or_default() += 1;
        }
        Some(declined)
    }

    fn since(&self, word: Word) -> Timestamp {
        let Self { state, app, .. } = self;
        let standing = as_noted(state, app.standing.since, app.standing.moment);
        match word {
            Word::Lost => self.lost_nodes().first().map_or(standing, |it| it.0),
            Word::CrashLooping | Word::Delayed => {
                self.failing.map_or(standing, |it| as_noted(state, it.since, it.moment))
            }
            Word::Deploying => app.deployment.and_then(|it| state.deployment(it)).map_or(standing, |it| it.version),
            Word::Suspended => app.current.scaled,
            Word::Failed | Word::Idle => {
                let end = app.runs.as_ref().and_then(|it| it.last()).and_then(|it| it.end.as_ref());
                end.map_or(app.current.configured, |it| it.at)
            }
            Word::Waiting | Word::Degraded | Word::Running => standing,
        }
    }

    fn reason(&self, word: Word) -> String {
        let Self { app, serving, wanted, .. } = self;
        let blocked_by = app.awaited_jobs().and_then(|it| it.first());
        match word {
            Word::Failed if let Some(job) = blocked_by => format!("job {job} has not succeeded"),
            Word::Running | Word::Idle if let Some(job) = blocked_by => {
                format!("previous version; job {job} has not succeeded")
            }
            Word::Lost => match &self.lost_nodes()[..] {
                [(_, node)] => format!("node {node}"),
                nodes => format!("{} nodes", nodes.len()),
            },
            Word::CrashLooping | Word::Delayed | Word::Failed => {
                app.last_failure.as_deref().map(cause).unwrap_or_default()
            }
            Word::Waiting => self.declined().map(|it| scarcest(&it).to_owned()).unwrap_or_default(),
            Word::Deploying if app.is_paused() => "paused".to_owned(),
            Word::Deploying if app.removing => "removing".to_owned(),
            Word::Deploying if *wanted == 0 && app.held.is_none() => "stopping".to_owned(),
            Word::Deploying if app.held.is_some() => "waiting for its turn".to_owned(),
            Word::Deploying => format!("{} of {wanted}", self.state.tally(app).new.serving.min(*wanted)),
            Word::Degraded => format!("{serving} of {wanted}"),
            Word::Suspended | Word::Idle | Word::Running => String::new(),
        }
    }

    /// Returns the lost nodes that have desired instances, earliest loss first.
    fn lost_nodes(&self) -> Vec<(Timestamp, String)> {
        let there = |it: &Instance| it.is_wanted() && self.state.is_unreachable(it);
        let kinds = self.state.kinds(&self.app.id).filter(|it| there(it.2));
        let nodes = kinds.flat_map(|it| it.1.places().keys()).filter_map(|it| self.state.node(it));
        let mut lost: Vec<_> = nodes
            .filter_map(|it| Some((as_noted(self.state, it.lost_since()?, it.lost_at()?), it.id().to_string())))
            .collect();
        lost.sort_unstable();
        lost.dedup();
        lost
    }
}

/// Returns the most common rejection reason. Ties go to the later placement filter.
pub fn scarcest(declined: &BTreeMap<Reason, u32>) -> &'static str {
    declined.iter().max_by_key(|it| *it.1).map_or("no node", |it| it.0.word())
}

/// Returns a short description of a failure.
fn cause(it: &Failure) -> String {
    match (it.kind, it.exit_code) {
        (EndKind::NotStarted, _) => Cause::of(&it.message).name().to_owned(),
        (EndKind::OutOfMemory, _) => "out of memory".to_owned(),
        (EndKind::Unhealthy, _) => "health check".to_owned(),
        (EndKind::Vanished, None) => "container gone".to_owned(),
        (EndKind::Vanished, Some(_)) => "node stopped".to_owned(),
        (EndKind::Finished | EndKind::Failed | EndKind::Killed, Some(code)) => format!("exit code {code}"),
        (EndKind::Finished | EndKind::Failed | EndKind::Killed, None) => "exited".to_owned(),
    }
}
