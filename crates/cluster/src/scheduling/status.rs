//! How an app is, in one word: the only place that decides it. The API, the command line and the web UI say what stands
//! here.
//!
//! [`RULES`] is the table: the first rule that holds counts, the gravest stands first.

use crate::scheduling::place::{Reason, Rules};
use crate::scheduling::rollout;
use crate::state::{State, Tally};
use model::{App, Cause, EndKind, Failure, Instance, Moment, Streak, Timestamp};
use std::collections::BTreeMap;

#[cfg(test)]
mod tests;

/// How an app is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Word {
    /// It misses instances that are on nodes that are lost.
    Lost,
    /// What is started ends again.
    CrashLooping,
    /// It cannot be started, or its next launch waits after a failure.
    Delayed,
    /// No node takes what it misses.
    Waiting,
    /// A deployment changes it.
    Deploying,
    /// It shall have no instances.
    Suspended,
    /// It is a job whose last run failed, or an app whose first release command failed.
    Failed,
    /// It is a job, and nothing is to be done.
    Idle,
    /// Fewer serve than shall.
    Degraded,
    /// All is well.
    Running,
}

impl Word {
    /// All of them, the gravest first.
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

    /// Whether it waits for a node, or for better times, and not only for its turn: what people call the queue.
    pub const fn waits(self) -> bool {
        matches!(self, Self::Lost | Self::CrashLooping | Self::Delayed | Self::Waiting)
    }

    /// As it is written everywhere.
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

/// One line of the table.
pub struct Rule {
    /// The word.
    pub word: Word,
    /// When it is the right one, for people: `docs/status.md` has the same sentence.
    pub holds_while: &'static str,
    holds: fn(&Facts<'_>) -> bool,
}

/// Which word an app has: that of the first rule that holds. The last one always does.
pub const RULES: [Rule; 10] = [
    Rule {
        word: Word::Lost,
        holds_while: "fewer instances serve than shall, and some that shall run are on nodes that are lost",
        holds: |it| it.serving < it.wanted && it.n_lost > 0,
    },
    Rule {
        word: Word::CrashLooping,
        holds_while: "an instance ran and failed, one that was launched after that ran and failed as well, and since then \
                      all has not been well for long enough",
        holds: |it| it.failing.is_some_and(|it| it.again && it.ran),
    },
    Rule {
        word: Word::Delayed,
        holds_while: "its instances cannot be started, or the next launch is put off after a failure",
        holds: |it| it.delayed_until.is_some() || it.failing.is_some_and(|it| !it.ran),
    },
    Rule {
        word: Word::Waiting,
        holds_while: "an instance is to be launched now, and no node takes it",
        holds: |it| it.declined().is_some(),
    },
    Rule {
        word: Word::Deploying,
        holds_while: "a deployment changes it",
        holds: |it| it.app.deployment.is_some() || it.app.removing,
    },
    Rule {
        word: Word::Suspended,
        holds_while: "it shall have no instances",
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
    Rule { word: Word::Idle, holds_while: "it is a job, and no run is under way", holds: |it| it.wanted == 0 },
    Rule {
        word: Word::Degraded,
        holds_while: "fewer instances serve than shall",
        // A job's instance is on its way, and nobody misses it.
        holds: |it| it.serving < it.wanted && !it.app.is_job(),
    },
    Rule { word: Word::Running, holds_while: "none of the others holds", holds: |_| true },
];

/// How an app is, why, and since when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// In one word.
    pub word: Word,
    /// Why, in a few words that stand behind that one: `memory`, `2 of 3`; mostly empty where all is well.
    pub reason: String,
    /// Since when. It does not begin anew with each of several failures in a row.
    pub since: Timestamp,
    /// When the next launch is tried, where that is put off.
    pub next_retry: Option<Timestamp>,
    /// How many instances failed and had to be replaced since the definition was changed last, or the app restarted.
    pub restarts: u32,
}

/// How an app is, as of `now`.
pub fn of(state: &State, app: &App, now: Moment) -> Status {
    let facts = Facts::of(state, app, now);
    let word = RULES.iter().find(|it| (it.holds)(&facts)).map_or(Word::Running, |it| it.word);
    let next_retry = facts.delayed_until.map(|it| on_calendar(state, it));
    let since = Some(facts.since(word)).filter(|it| *it > Timestamp(0)).unwrap_or(app.current.version);
    Status { word, reason: facts.reason(word), since, next_retry, restarts: app.standing.restarts }
}

/// A moment to come as clocks will show it, in whole seconds: clocks differ by less, and who asks twice gets one answer.
pub fn on_calendar(state: &State, moment: Moment) -> Timestamp {
    let at = state.clock(moment);
    Timestamp(at.0.div_ceil(1000).saturating_mul(1000))
}

/// When something was, for people: as it was noted. Where a clock was ahead then and that is a time to come, it is
/// reckoned back from now.
fn as_noted(state: &State, at: Timestamp, moment: Moment) -> Timestamp {
    if at <= state.time() {
        return at;
    }
    Timestamp(state.time().0.saturating_sub(state.moment().since_ms(moment)))
}

/// What the rules ask.
struct Facts<'a> {
    state: &'a State,
    app: &'a App,
    now: Moment,
    wanted: u32,
    serving: u32,
    n_lost: u32,
    /// Failures in a row that are not over.
    failing: Option<Streak>,
    /// The next launch is put off till then.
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

    /// Why nodes decline what is to be launched now; none if there is nothing to launch, or a node takes it.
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
            Word::Deploying if app.removing => "is removed".to_owned(),
            Word::Deploying if *wanted == 0 && app.held.is_none() => "stops".to_owned(),
            Word::Deploying if app.held.is_some() => "others come first".to_owned(),
            Word::Deploying => format!("{} of {wanted}", self.state.tally(app).new.serving.min(*wanted)),
            Word::Degraded => format!("{serving} of {wanted}"),
            Word::Suspended | Word::Idle | Word::Running => String::new(),
        }
    }

    /// The lost nodes on which instances are that shall run, the first one lost before the others.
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

/// The reason that most nodes give; of equal ones that of those that came furthest.
pub fn scarcest(declined: &BTreeMap<Reason, u32>) -> &'static str {
    declined.iter().max_by_key(|it| *it.1).map_or("no node", |it| it.0.word())
}

/// How an instance failed, in a few words.
fn cause(it: &Failure) -> String {
    match (it.kind, it.exit_code) {
        (EndKind::NotStarted, _) => Cause::of(&it.message).name().to_owned(),
        (EndKind::OutOfMemory, _) => "out of memory".to_owned(),
        (EndKind::Unhealthy, _) => "health check".to_owned(),
        (EndKind::Vanished, None) => "container gone".to_owned(),
        (EndKind::Vanished, Some(_)) => "machine stopped".to_owned(),
        (EndKind::Finished | EndKind::Failed | EndKind::Killed, Some(code)) => format!("exit code {code}"),
        (EndKind::Finished | EndKind::Failed | EndKind::Killed, None) => "ended".to_owned(),
    }
}
