//! What an agent knows of one instance.

use super::readiness::Asking;
use super::{Checks, Container, Kept, Next, SavedInstance, Wanted, end_of, next};
use model::protocol::bound_observation;
use model::protocol::{Assignment, Observation, Remembered, Seen};
use model::{
    AppSpec, CheckResult, End, EndKind, Health, HealthAnswer, HealthCheck, InstanceId, Readiness, ReadinessCheck,
    SOUND_MS, Timestamp, Version,
};

/// The pause before a failed operation is tried again, milliseconds; doubles up to [`AGAIN_MAX_MS`].
const AGAIN_MS: u64 = 500;

/// The longest pause before one is started again that ends again and again while no scheduler answers, milliseconds.
const ALONE_MAX_MS: u64 = 300_000;

/// The longest pause before a failed operation is tried again, milliseconds.
const AGAIN_MAX_MS: u64 = 30_000;

/// The exit code that Docker's engine, when it starts, gives the containers that it had running and finds dead.
const FOUND_DEAD: i64 = 255;

/// What an agent knows of one instance.
#[derive(Clone, Debug)]
pub(super) struct Known {
    /// What was ordered.
    pub(super) assignment: Assignment,
    /// A scheduler ordered it since this process started. What is only remembered may have been replaced meanwhile
    /// and is not started.
    pub(super) confirmed: bool,
    /// A scheduler no longer speaks of it: it is left as it is.
    pub(super) orphan: bool,
    /// That is so because the cluster was restored from a backup that did not have it.
    pub(super) unsaved: bool,
    /// What is there; `None` if that is not known.
    pub(super) container: Option<Container>,
    /// The operation under way.
    pub(super) busy: Option<Next>,
    /// The start under way was called off.
    pub(super) abandoned: bool,
    /// What was looked at before this is out of date.
    pub(super) epoch: u64,
    /// An inspection is under way.
    pub(super) inspecting: bool,
    /// Another look is due after that, or after the operation.
    pub(super) hinted: bool,
    /// Failed operations in a row.
    pub(super) tries: u32,
    /// No operation before this.
    pub(super) retry_at: Timestamp,
    /// What is being done or waited for, for people.
    pub(super) message: String,
    /// Its health checks, while it runs.
    pub(super) checks: Option<Checks>,
    /// The version by whose health checks it is judged.
    pub(super) judged_by: Version,
    /// Those health checks.
    pub(super) judged: Vec<HealthCheck>,
    /// Those that it is told to follow, until it has passed them.
    pub(super) trial: Option<Trial>,
    /// What its readiness check has said.
    pub(super) readiness: Readiness,
    /// That check, while the instance runs and is not ready.
    pub(super) asking: Option<Asking>,
    /// Results from before a restart of the agent.
    pub(super) remembered: Vec<CheckResult>,
    /// It was running when this process first looked.
    pub(super) adopted: bool,
    /// The agent saw it running.
    pub(super) ran: bool,
    /// The agent ended its container.
    pub(super) stopping: bool,
    /// How it ended.
    pub(super) ended: Option<End>,
    /// What a health check that failed was answered last, before its end.
    pub(super) last_answer: Option<HealthAnswer>,
    /// The cluster has it in its log that it ended.
    pub(super) is_over: bool,
    /// It was started again while no scheduler answered, and none has spoken of it since.
    pub(super) again: Option<Again>,
    /// What it left behind is safe, or is given up.
    pub(super) kept: Option<Kept>,
    /// So often it could not be kept whole.
    pub(super) n_partly: u32,
    /// Consul may have an entry for it.
    pub(super) advertised: bool,
    /// Its way out of Consul, before its container is stopped.
    pub(super) leaving: Option<Leaving>,
    /// The stop under way: when it began, and when it is cut short at the latest, if it was hurried.
    pub(super) stop: Option<StopUnderWay>,
}

/// Other health checks than those by which an instance is judged. It is judged by them when they have succeeded for as
/// long as a new instance must live: one that turns out wrong takes nobody out.
#[derive(Clone, Debug)]
pub(super) struct Trial {
    /// Their answers.
    pub(super) checks: Checks,
    /// Since when all have succeeded.
    since: Option<Timestamp>,
}

/// An instance that goes on although it has ended.
#[derive(Clone, Debug)]
pub(super) struct Again {
    /// So often in a row.
    n: u32,
    /// The last time then.
    at: Timestamp,
    /// How it had ended.
    end: End,
}

/// A container's end that is under way.
#[derive(Clone, Copy, Debug)]
pub(super) struct StopUnderWay {
    began_at: Timestamp,
    /// From its polite to its hard signal, milliseconds, as the engine was told.
    grace_ms: u64,
    /// The hard signal is to be given then: there is less time now than the engine was told.
    pub(super) kill_at: Option<Timestamp>,
}

/// An instance's way out of Consul.
#[derive(Clone, Copy, Debug)]
pub(super) struct Leaving {
    /// The first wish without it.
    pub(super) revision: u64,
    /// That wish is known to be carried out.
    pub(super) confirmed: bool,
    /// The container is stopped then at the latest.
    pub(super) until: Timestamp,
}

impl Known {
    /// An instance that a scheduler speaks of for the first time.
    pub(super) fn new(assignment: Assignment, container: Option<Container>) -> Self {
        Self {
            judged_by: assignment.policy,
            judged: assignment.spec.as_ref().map(|it| it.policy.health_checks.clone()).unwrap_or_default(),
            trial: None,
            assignment,
            confirmed: true,
            orphan: false,
            unsaved: false,
            container,
            busy: None,
            abandoned: false,
            epoch: 0,
            inspecting: false,
            hinted: false,
            tries: 0,
            retry_at: Timestamp(0),
            message: String::new(),
            checks: None,
            readiness: Readiness::default(),
            asking: None,
            remembered: Vec::new(),
            adopted: false,
            ran: false,
            stopping: false,
            ended: None,
            last_answer: None,
            is_over: false,
            again: None,
            kept: None,
            n_partly: 0,
            advertised: false,
            leaving: None,
            stop: None,
        }
    }

    /// An instance remembered from before a restart of the agent.
    pub(super) fn remembered(saved: SavedInstance) -> Self {
        let mut known = Self::new(saved.assignment, None);
        known.confirmed = false;
        known.remembered = saved.checks;
        known.ran = saved.ran;
        known.ended = saved.ended;
        known.is_over = saved.is_over;
        known.readiness = saved.readiness;
        known.kept = saved.kept;
        if let Some((by, checks)) = saved.judged {
            (known.judged_by, known.judged) = (by, checks);
        }
        known
    }

    /// What to remember of it.
    pub(super) fn saved(&self) -> SavedInstance {
        let earlier = self.earlier_end().filter(|_| !self.is_running());
        SavedInstance {
            assignment: self.assignment.clone(),
            checks: self.checks.as_ref().map_or_else(|| self.remembered.clone(), Checks::results),
            ran: self.ran || earlier.is_some(),
            ended: self.ended.clone().or(earlier),
            is_over: self.is_over,
            readiness: self.readiness.clone(),
            kept: self.kept.clone(),
            judged: Some((self.judged_by, self.judged.clone())),
        }
    }

    /// Takes in what is wanted now. An end that is under way has no more time than it would have if it began with this.
    pub(super) fn take_order(&mut self, order: Assignment) {
        let before = std::mem::replace(&mut self.assignment, order);
        // An order to remove an orphan knows nothing of the volumes that it has.
        self.assignment.reservation = self.assignment.reservation.or(before.reservation);
        // They come once, and are needed again if it ends while no scheduler answers.
        if self.assignment.secrets.is_empty() && !self.assignment.stop {
            self.assignment.secrets = before.secrets;
        }
        if let Some(stop) = self.stop.as_mut().filter(|_| self.busy == Some(Next::Stop))
            && self.assignment.kill_grace_ms < stop.grace_ms
        {
            stop.grace_ms = self.assignment.kill_grace_ms;
            stop.kill_at = Some(stop.began_at.plus_ms(stop.grace_ms));
        }
    }

    /// The engine was told to end the container.
    pub(super) fn stops(&mut self, now: Timestamp) {
        self.stopping = true;
        self.stop = Some(StopUnderWay { began_at: now, grace_ms: self.assignment.kill_grace_ms, kill_at: None });
    }

    /// When the end that is under way is to be cut short, if it is.
    pub(super) fn kill_at(&self) -> Option<Timestamp> {
        self.stop.filter(|_| self.busy == Some(Next::Stop))?.kill_at
    }

    /// Which instance.
    pub(super) const fn id(&self) -> InstanceId {
        self.assignment.instance
    }

    /// What the cluster wants of it.
    pub(super) const fn wanted(&self) -> Wanted {
        if self.assignment.stop {
            Wanted::Stop
        } else {
            Wanted::Run { over: self.ended.is_some() || self.ran || self.assignment.started }
        }
    }

    /// What to do about it, time apart.
    pub(super) fn next(&self) -> Next {
        let ran = self.ran || self.assignment.started || matches!(self.container, Some(Container::Exited(_)));
        let kept = self.kept.is_some() || !ran;
        match next(self.wanted(), self.container.as_ref(), kept) {
            Next::Start if self.orphan || !(self.confirmed || self.again.is_some()) => Next::Nothing,
            next => next,
        }
    }

    /// Whether its container runs.
    pub(super) const fn is_running(&self) -> bool {
        matches!(self.container, Some(Container::Running { .. }))
    }

    /// What its health checks say together.
    pub(super) fn health(&self) -> Health {
        self.checks.as_ref().map_or(Health::Unknown, Checks::health)
    }

    /// The health checks' definitions that it is to follow.
    fn check_specs(&self) -> &[HealthCheck] {
        self.assignment.spec.as_ref().map_or(&[], |it| &it.policy.health_checks)
    }

    /// Whether it may be in discovery. One that nobody speaks of any more may not: whoever replaced it does not know that it
    /// answers too. But one that a backup did not have was replaced by nobody.
    pub(super) const fn is_found(&self) -> bool {
        (!self.orphan || self.unsaved) && !self.assignment.stop
    }

    /// Whether requests may be sent to it.
    pub(super) fn is_serving(&self) -> bool {
        self.is_running() && self.is_found() && self.is_well()
    }

    /// Whether its health checks, if it has any, let it serve.
    fn is_well(&self) -> bool {
        let forgiven = || self.checks.as_ref().is_some_and(Checks::are_forgiven);
        self.judged.is_empty() || self.health() == Health::Healthy || forgiven()
    }

    /// Whether nothing but single failures keeps it from serving.
    pub(super) fn missed_one(&self) -> bool {
        let missed = || self.checks.as_ref().is_some_and(Checks::missed_one);
        self.is_running() && self.is_found() && missed()
    }

    /// What is to be told of it; nothing if nothing is known, or only that it is about to start.
    pub(super) fn seen(&self) -> Option<Seen> {
        if self.orphan { None } else { self.looks() }
    }

    fn looks(&self) -> Option<Seen> {
        let container = self.container.as_ref();
        if self.assignment.stop && matches!(container, Some(Container::Absent)) && self.busy.is_none() {
            return Some(Seen::Removed);
        }
        if let Some(end) = &self.ended {
            return Some(Seen::Ended(end.clone()));
        }
        match container {
            Some(Container::Running { ip, .. }) => Some(Seen::Running {
                ip: ip.clone(),
                health: self.health(),
                checks: self.checks.as_ref().map(Checks::results).unwrap_or_default(),
                readiness: self.readiness.clone(),
            }),
            Some(Container::Exited(_)) => None,
            _ if self.ran || self.assignment.started || self.assignment.stop || self.message.is_empty() => None,
            _ => Some(Seen::Staging { message: self.message.clone() }),
        }
    }

    /// What is told of it, when this is what is seen.
    pub(super) fn observed(&self, seen: Seen) -> Observation {
        let trial = self.trial.as_ref().and_then(|it| it.checks.cause());
        let evidence = self.kept.as_ref().and_then(|it| it.evidence.clone());
        Observation { instance: self.id(), judged_by: self.judged_by, trial, seen, evidence }
    }

    /// What is remembered of one that runs although nobody speaks of it any more.
    pub(super) fn remembers(&self) -> Option<Remembered> {
        let runs = self.orphan && self.is_running() && self.assignment.spec.is_some();
        let mut seen = self.observed(self.looks().filter(|_| runs)?);
        bound_observation(&mut seen);
        Some(Remembered { assignment: self.assignment.clone(), seen })
    }

    /// Its readiness check's definition, as long as it is to be asked.
    fn readiness_spec(&self) -> Option<&ReadinessCheck> {
        let spec = self.assignment.spec.as_ref().filter(|_| self.is_running() && !self.readiness.ready)?;
        spec.policy.readiness_checks.first()
    }

    /// Asks as it is to be asked now: from now on, as before, or not at all.
    pub(super) fn redefine_asking(&mut self, now: Timestamp) {
        let same = |it: &Asking| self.readiness_spec() == Some(it.spec());
        if !self.asking.as_ref().is_some_and(same) {
            self.asking = self.readiness_spec().map(|it| Asking::new(it, now));
        }
    }

    /// Takes in new definitions of its checks. Who serves goes on being judged by what it passed, until it has passed
    /// what it is asked now.
    pub(super) fn redefine_checks(&mut self, now: Timestamp) {
        self.redefine_asking(now);
        let specs = self.check_specs().to_vec();
        let Some(checks) = self.checks.as_ref() else { return };
        let asks_more = !checks.ask(&specs) && !specs.is_empty() && self.is_well();
        let first = self.trial.as_ref().map_or_else(|| checks.end(), |it| it.checks.end());
        if !asks_more {
            if !checks.are(&specs) || self.trial.is_some() {
                self.is_judged_by(checks.redefined(&specs, first, now));
            }
        } else if self.trial.as_ref().is_none_or(|it| !it.checks.are(&specs)) {
            self.trial = Some(Trial { checks: checks.redefined(&specs, first, now), since: None });
        }
    }

    /// Looks whether it has passed the health checks that it is told to follow; whether that is so.
    pub(super) fn passes_trial(&mut self, now: Timestamp) -> bool {
        let live_ms = self.assignment.min_live_ms;
        let Some(trial) = self.trial.as_mut() else { return false };
        if trial.checks.health() != Health::Healthy {
            trial.since = None;
            return false;
        }
        let passes = trial.since.get_or_insert(now).plus_ms(live_ms) <= now;
        if passes {
            let checks = trial.checks.clone();
            self.is_judged_by(checks);
        }
        passes
    }

    /// When [`Known::passes_trial`] may turn, or another probe of the trial is due.
    pub(super) fn trial_wakes_at(&self) -> Option<Timestamp> {
        let trial = self.trial.as_ref()?;
        let passes_at = trial.since.map(|it| it.plus_ms(self.assignment.min_live_ms));
        trial.checks.wake_at().into_iter().chain(passes_at).min()
    }

    fn is_judged_by(&mut self, checks: Checks) {
        self.judged = checks.specs();
        self.judged_by = self.assignment.policy;
        self.checks = Some(checks);
        self.trial = None;
    }

    /// Takes in what is there; returns its end, if that is what was seen.
    pub(super) fn observe(&mut self, container: Container, now: Timestamp) -> Option<End> {
        let mut end = None;
        match &container {
            Container::Running { .. } if self.checks.is_none() => {
                let spread =
                    self.id().to_string().bytes().fold(0u64, |sum, it| sum.wrapping_mul(31).wrapping_add(it.into()));
                let remembered = std::mem::take(&mut self.remembered);
                if !self.ran {
                    self.judged = self.check_specs().to_vec();
                    self.judged_by = self.assignment.policy;
                }
                self.checks = Some(Checks::new(&self.judged, now, &remembered, spread));
                self.ran = true;
                // What it leaves behind from now on is still to be kept.
                (self.last_answer, self.kept) = (None, None);
                self.tries = 0;
                self.message.clear();
            }
            Container::Exited(exit) => {
                // What ends with its machine ends with its agent, whose next process finds it so at its first look.
                let is_first_look = self.container.is_none() && self.tries == 0 && !self.stopping;
                let is_cut_short = is_first_look && exit.code == Some(FOUND_DEAD) && !exit.rest;
                let how = || if is_cut_short { cut_short() } else { end_of(exit, self.stopping) };
                end = self.ended.is_none().then(how);
                self.ran = true;
            }
            Container::Absent if self.was_wanted_running() => {
                let message = "its container is gone, and Ekiden did not remove it".to_owned();
                end = Some(End { kind: EndKind::Vanished, exit_code: None, message });
            }
            Container::Running { .. } | Container::Created | Container::Absent => {}
        }
        if !matches!(container, Container::Running { .. }) {
            if let Some(checks) = self.checks.take() {
                self.last_answer = checks.last_answer();
            }
            self.trial = None;
        }
        self.container = Some(container);
        if self.assignment.stop {
            self.redefine_asking(now);
        } else {
            self.redefine_checks(now);
        }
        if let Some(end) = &end {
            self.ended = Some(end.clone());
        }
        end
    }

    /// Whether it has ended, shall run, and can be started as it was: with all that it had. Where there is no container of
    /// it somebody else has removed it, or this is a copy of another machine's directory, and its volumes are not here.
    pub(super) fn may_go_on(&self) -> bool {
        let was_tried = self.again.is_some();
        let is_kept = match &self.container {
            Some(Container::Absent) => was_tried,
            Some(Container::Exited(exit)) => !exit.rest && self.kept.is_some(),
            _ => false,
        };
        let has_secrets = |it: &AppSpec| {
            it.run.secrets.is_empty() || it.run.secrets.keys().all(|it| self.assignment.secrets.contains_key(it))
        };
        // One that never ran may be wrong in itself: that is for a scheduler to judge.
        let never = |it: &End| matches!((it.kind, it.exit_code), (EndKind::NotStarted, _) | (EndKind::Vanished, None));
        let has_run = self.ended.as_ref().is_some_and(|it| !never(it));
        let is_wanted = !self.assignment.stop && !self.orphan && !self.is_over;
        // What a job has done, or tried to do, is not done again unasked.
        let spec = self.assignment.spec.as_deref().filter(|it| !it.policy.is_job());
        is_wanted && has_run && self.busy.is_none() && is_kept && spec.is_some_and(has_secrets)
    }

    /// Is to be started again, as if it had never been; the sooner the longer it ran.
    pub(super) fn go_on(&mut self, now: Timestamp) {
        let Some(end) = self.ended.take() else { return };
        let before = self.again.take().filter(|it| now.since_ms(it.at) < SOUND_MS);
        let n = before.map_or(0, |it| it.n);
        let pause = if n == 0 { 0 } else { (AGAIN_MS << n.min(10)).min(ALONE_MAX_MS) };
        self.retry_at = now.plus_ms(pause);
        self.again = Some(Again { n: n + 1, at: self.retry_at, end });
        (self.ran, self.stopping, self.assignment.started) = (false, false, false);
    }

    /// How it had ended before it was started again, if it was. Whoever hears of its end hears of this one: it has run, and
    /// its volumes have been written to.
    pub(super) fn earlier_end(&self) -> Option<End> {
        self.again.as_ref().map(|it| it.end.clone())
    }

    /// A scheduler answers again: what does not run by now has ended, and is for the cluster to replace.
    pub(super) fn is_heard_of(&mut self) {
        if let Some(again) = self.again.take()
            && !self.is_running()
        {
            (self.ended, self.ran) = (Some(again.end), true);
        }
    }

    /// Whether its container should be there, in the last anyone knows.
    const fn was_wanted_running(&self) -> bool {
        !self.assignment.stop && self.ended.is_none() && (self.ran || self.assignment.started)
    }

    /// An operation failed; it is tried again after a pause.
    pub(super) fn pause(&mut self, now: Timestamp) {
        self.retry_at = now.plus_ms(AGAIN_MS.saturating_mul(1 << self.tries.min(10)).min(AGAIN_MAX_MS));
        self.tries = self.tries.saturating_add(1);
    }
}

/// The end of an instance whose machine stopped under it.
fn cut_short() -> End {
    let message = format!("found dead when its agent started, as after a power cut (exit code {FOUND_DEAD})");
    End { kind: EndKind::Vanished, exit_code: Some(FOUND_DEAD), message }
}
