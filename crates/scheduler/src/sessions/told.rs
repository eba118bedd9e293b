//! Handles messages from admitted agents and writes their reports to the log.

use super::{
    Answer, Asked, Attempt, Effect, LinkId, NodeClock, OBEYS_WITHIN_MS, Phase, Question, Report, Sessions, Strangers,
};
use cluster::state::level::{CLOCKS, FOOTPRINTS};
use cluster::{Command, NodeId, NodeStatus, State, Timestamp};
use model::catalog::MAX_WRITERS;
use model::protocol::{FromAgent, ToAgent, bound_observations, bound_text};

/// Limit on the orphaned containers in one message.
const STRANGERS_TOLD_MAX: usize = 10_000;

impl Sessions {
    pub(super) fn told(&mut self, link: LinkId, node: NodeId, message: FromAgent, state: &State, clock: Timestamp) {
        let Some(session) = self.links.get_mut(&link) else { return };
        match message {
            FromAgent::Alive => {
                session.alive = true;
                self.effects.push(Effect::Wake(link));
            }
            FromAgent::Obeys { generation, .. } => {
                session.alive = true;
                let goes_on = session.obeys.is_none_or(|it| it < generation);
                session.obeys = Some(generation);
                // Any progress restarts the timeout, since more assignments may have been sent in the meantime.
                session.owes = session.owes.filter(|it| it.0 > generation);
                if let Some(owes) = session.owes.as_mut().filter(|_| goes_on) {
                    owes.1 = clock;
                }
                if session.owes.is_none() {
                    self.undeafen(&node, state);
                }
                self.effects.push(Effect::Wake(link));
            }
            // Allow one report at a time, or an agent could flood the log or our memory.
            FromAgent::Report { .. } if session.report.is_some() => self.end(link, None),
            FromAgent::Report { sequence, observations, destroyed } => {
                let Ok((mut observations, mut destroyed)) = bound_observations(observations, destroyed) else {
                    return self.end(link, None);
                };
                for it in observations.iter_mut().filter(|it| it.evidence.is_some()) {
                    if !state.wants_evidence(it.instance) {
                        it.evidence = None;
                    }
                }
                if self.nodes.get(&node).is_none_or(|it| it.n_reports == 0) {
                    observations.retain(|it| state.is_news(&node, it));
                    let known = state.node(&node);
                    destroyed.retain(|it| known.is_some_and(|node| node.reservations.contains(it)));
                }
                if observations.is_empty() && destroyed.is_empty() {
                    session.reported = Some(sequence);
                    return self.effects.push(Effect::Wake(link));
                }
                let attempt = Attempt::WaitsUntil(clock);
                session.report = Some(Report { sequence, observations, destroyed, attempt });
                self.submit_report(link, node);
            }
            FromAgent::Strangers { strangers } if strangers.len() > STRANGERS_TOLD_MAX => self.end(link, None),
            FromAgent::Strangers { mut strangers } => {
                if state.level() < FOOTPRINTS {
                    // Agents resend periodically, so footprints arrive once all servers support them.
                    for it in &mut strangers {
                        it.footprint = None;
                    }
                }
                session.strangers = Some(Strangers { strangers, attempt: Attempt::WaitsUntil(clock) });
                self.find(link, &node, state);
            }
            FromAgent::Writers { writers } if writers.len() > MAX_WRITERS => self.end(link, None),
            FromAgent::Writers { writers } => {
                session.gone = Some(state.gone_among(writers));
                self.effects.push(Effect::Wake(link));
            }
            FromAgent::Degraded { reason, mute } => {
                if let Some(seat) = self.nodes.get_mut(&node) {
                    (seat.own, seat.mute) = (reason.map(bound_text), mute.map(bound_text));
                    self.degrade(&node, state);
                }
            }
            FromAgent::Hello { .. } => self.end(link, None),
        }
    }

    pub(super) fn submit_report(&mut self, link: LinkId, node: NodeId) {
        let Some(report) = self.links.get(&link).and_then(|it| it.report.as_ref()) else { return };
        let (observations, destroyed) = (report.observations.clone(), report.destroyed.clone());
        let command = Command::Report { node: node.clone(), observations, destroyed };
        self.nodes.entry(node.clone()).or_default().n_reports += 1;
        let question = self.ask(Asked::Reported { link, node: node.clone() }, node, command);
        if let Some(report) = self.links.get_mut(&link).and_then(|it| it.report.as_mut()) {
            report.attempt = Attempt::Asked(question);
        }
    }

    pub(super) fn reported(
        &mut self,
        link: LinkId,
        node: &NodeId,
        question: Question,
        answer: &Answer,
        clock: Timestamp,
    ) {
        if let Some(seat) = self.nodes.get_mut(node) {
            seat.n_reports = seat.n_reports.saturating_sub(1);
        }
        let Some(session) = self.links.get_mut(&link) else { return };
        let Some(report) = session.report.as_mut().filter(|it| it.attempt == Attempt::Asked(question)) else { return };
        match answer {
            Answer::Done => {
                session.reported = Some(report.sequence);
                session.report = None;
                self.effects.push(Effect::Wake(link));
            }
            // The heartbeat still counted. Keep the report here so that the agent need not reconnect.
            Answer::NotNow => report.attempt = Attempt::again(clock),
            Answer::Refused { .. } => self.end(link, None),
            Answer::Gone => self.end(link, Some(ToAgent::Elsewhere { leader: None })),
        }
    }

    /// Submits the reported orphaned containers if they differ from the state.
    pub(super) fn find(&mut self, link: LinkId, node: &NodeId, state: &State) {
        let Some(session) = self.links.get_mut(&link) else { return };
        let Some(found) = session.strangers.as_ref() else { return };
        if state.node(node).is_none_or(|it| state.orphans_among(it, &found.strangers) == it.orphans) {
            session.strangers = None;
            return;
        }
        let command = Command::FindStrangers { node: node.clone(), strangers: found.strangers.clone() };
        let question = self.ask(Asked::Strangers { link }, node.clone(), command);
        if let Some(found) = self.links.get_mut(&link).and_then(|it| it.strangers.as_mut()) {
            found.attempt = Attempt::Asked(question);
        }
    }

    pub(super) fn found(&mut self, link: LinkId, question: Question, answer: &Answer, clock: Timestamp) {
        let Some(session) = self.links.get_mut(&link) else { return };
        // A newer list may have arrived, which has its own request.
        let Some(found) = session.strangers.as_mut().filter(|it| it.attempt == Attempt::Asked(question)) else {
            return;
        };
        match answer {
            Answer::NotNow => found.attempt = Attempt::again(clock),
            Answer::Done | Answer::Refused { .. } => session.strangers = None,
            Answer::Gone => self.end(link, Some(ToAgent::Elsewhere { leader: None })),
        }
    }

    /// Records that an agent's clock is `ahead_ms` ahead of this server's.
    pub fn compare_clocks(&mut self, link: LinkId, ahead_ms: i64, state: &State) {
        let Some(Phase::Open { node }) = self.links.get(&link).map(|it| &it.phase) else { return };
        let node = node.clone();
        let (Some(seat), Some(there)) = (self.nodes.get_mut(&node), state.node(&node)) else { return };
        if seat.clock.get_or_insert_with(|| NodeClock::new(there.clock.clone())).see(ahead_ms) {
            self.degrade(&node, state);
        }
    }

    pub(super) fn deafen(&mut self, node: &NodeId, state: &State) {
        if let Some(seat) = self.nodes.get_mut(node) {
            seat.deaf = true;
            self.degrade(node, state);
        }
    }

    fn undeafen(&mut self, node: &NodeId, state: &State) {
        if let Some(seat) = self.nodes.get_mut(node).filter(|it| it.deaf) {
            seat.deaf = false;
            self.degrade(node, state);
        }
    }

    /// Submits a node's condition if it differs from the state.
    pub(super) fn degrade(&mut self, node: &NodeId, state: &State) {
        let Some(seat) = self.nodes.get_mut(node) else { return };
        if matches!(seat.degrade, Some(Attempt::Asked(_))) {
            // This is called again when the request completes.
            return;
        }
        seat.degrade = None;
        let reason = seat.own.clone().or_else(|| seat.deaf.then(deafness));
        let Some(there) = state.node(node) else { return };
        let clock = seat.clock.as_ref().map_or(there.clock.as_ref(), NodeClock::wrong);
        let clock = clock.cloned().filter(|_| state.level() >= CLOCKS);
        let logged = match &there.status {
            NodeStatus::Ready => None,
            NodeStatus::Degraded { reason } => Some(reason),
            NodeStatus::Lost { .. } => return,
        };
        if (logged, &there.mute, &there.clock) != (reason.as_ref(), &seat.mute, &clock) {
            let command = Command::Degrade { node: node.clone(), reason, mute: seat.mute.clone(), clock };
            let question = self.ask(Asked::Degraded { node: node.clone() }, node.clone(), command);
            if let Some(seat) = self.nodes.get_mut(node) {
                seat.degrade = Some(Attempt::Asked(question));
            }
        }
    }

    pub(super) fn degraded(
        &mut self,
        node: &NodeId,
        question: Question,
        answer: &Answer,
        state: &State,
        clock: Timestamp,
    ) {
        let Some(seat) = self.nodes.get_mut(node) else { return };
        if seat.degrade != Some(Attempt::Asked(question)) {
            return;
        }
        seat.degrade = (*answer == Answer::NotNow).then(|| Attempt::again(clock));
        if seat.degrade.is_none() && *answer == Answer::Done {
            // The condition may have changed again.
            self.degrade(node, state);
        }
    }
}

fn deafness() -> String {
    format!(
        "its agent sends heartbeats but has not acknowledged its assignments for {} s: check the agent's log, and \
         restart the agent if it is hung",
        OBEYS_WITHIN_MS / 1_000
    )
}
