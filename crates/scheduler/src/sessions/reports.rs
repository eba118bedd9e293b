//! Handles messages from admitted agents and writes their reports to the log.

use super::{
    ACK_TIMEOUT_MS, Attempt, Effect, LinkId, LogRequest, LogRequestId, LogResult, NodeClock, OrphanReport, Phase,
    Report, Sessions,
};
use cluster::state::format_version::{CLOCKS, FOOTPRINTS, MISSING_VOLUMES};
use cluster::{Command, NodeId, NodeStatus, PullStatus, State, Timestamp};
use model::catalog::MAX_WRITERS;
use model::protocol::{FromAgent, ToAgent, limit_observations, limit_text};

/// Limit on the orphaned containers in one message.
const MAX_REPORTED_ORPHANS: usize = 10_000;

impl Sessions {
    pub(super) fn on_admitted_message(
        &mut self,
        link: LinkId,
        node: NodeId,
        message: FromAgent,
        state: &State,
        clock: Timestamp,
    ) {
        let Some(session) = self.links.get_mut(&link) else { return };
        match message {
            FromAgent::Alive => {
                session.alive = true;
                self.effects.push(Effect::Wake(link));
            }
            FromAgent::Heartbeat { generation, .. } => {
                session.alive = true;
                let continues = session.acked.is_none_or(|it| it < generation);
                session.acked = Some(generation);
                // Any progress restarts the timeout, since more assignments may have been sent in the meantime.
                session.unacked = session.unacked.filter(|it| it.0 > generation);
                if let Some(owes) = session.unacked.as_mut().filter(|_| continues) {
                    owes.1 = clock;
                }
                if session.unacked.is_none() {
                    self.clear_stalled(&node, state);
                }
                self.effects.push(Effect::Wake(link));
            }
            // Allow one report at a time, or an agent could flood the log or our memory.
            FromAgent::Report { .. } if session.report.is_some() => self.close_session(link, None),
            FromAgent::Report { sequence, observations, destroyed } => {
                let Ok((mut observations, mut destroyed)) = limit_observations(observations, destroyed) else {
                    return self.close_session(link, None);
                };
                for it in observations.iter_mut().filter(|it| it.evidence.is_some()) {
                    if !state.needs_diagnostics(it.instance) {
                        it.evidence = None;
                    }
                }
                for observation in &mut observations {
                    observation.volume_missing &= state.supports(MISSING_VOLUMES);
                }
                if self.nodes.get(&node).is_none_or(|it| it.n_reports == 0) {
                    observations.retain(|it| state.changes_state(&node, it));
                    let known = state.node(&node);
                    destroyed.retain(|it| known.is_some_and(|node| node.reservations.contains(it)));
                }
                if observations.is_empty() && destroyed.is_empty() {
                    session.reported = Some(sequence);
                    return self.effects.push(Effect::Wake(link));
                }
                let attempt = Attempt::RetryAt(clock);
                session.report = Some(Report { sequence, observations, destroyed, attempt });
                self.submit_report(link, node);
            }
            FromAgent::Pulled(mut result) => {
                let pull = state.app(&result.app).and_then(|app| app.target_pulls()?.get(&node));
                if pull.is_some_and(|it| it.status != PullStatus::Ready) {
                    result.error = result.error.map(limit_text);
                    self.submit(LogRequest::Pulled { link }, node.clone(), Command::ReportPull { node, result });
                }
            }
            FromAgent::Unassigned { unassigned: containers, .. } if containers.len() > MAX_REPORTED_ORPHANS => {
                self.close_session(link, None);
            }
            FromAgent::Unassigned { unassigned: mut containers, inventory } => {
                if !state.supports(FOOTPRINTS) {
                    // Agents resend periodically, so footprints arrive once all servers support them.
                    for it in &mut containers {
                        it.footprint = None;
                    }
                }
                let inventory = inventory.or_else(|| session.orphans.take()?.inventory);
                session.orphans = Some(OrphanReport { containers, inventory, attempt: Attempt::RetryAt(clock) });
                self.submit_orphans(link, &node, state);
            }
            FromAgent::Writers { writers } if writers.len() > MAX_WRITERS => self.close_session(link, None),
            FromAgent::Writers { writers } => {
                session.gone = Some(state.departed_writers(writers));
                self.effects.push(Effect::Wake(link));
            }
            FromAgent::Degraded { reason, consul_error } => {
                if let Some(seat) = self.nodes.get_mut(&node) {
                    (seat.degraded_reason, seat.consul_error) = (reason.map(limit_text), consul_error.map(limit_text));
                    self.submit_condition(&node, state);
                }
            }
            FromAgent::Hello { .. } => self.close_session(link, None),
        }
    }

    pub(super) fn submit_report(&mut self, link: LinkId, node: NodeId) {
        let Some(report) = self.links.get(&link).and_then(|it| it.report.as_ref()) else { return };
        let (observations, destroyed) = (report.observations.clone(), report.destroyed.clone());
        let command = Command::Report { node: node.clone(), observations, destroyed };
        self.nodes.entry(node.clone()).or_default().n_reports += 1;
        let question = self.submit(LogRequest::Reported { link, node: node.clone() }, node, command);
        if let Some(report) = self.links.get_mut(&link).and_then(|it| it.report.as_mut()) {
            report.attempt = Attempt::InFlight(question);
        }
    }

    pub(super) fn on_report_result(
        &mut self,
        link: LinkId,
        node: &NodeId,
        question: LogRequestId,
        response: &LogResult,
        clock: Timestamp,
    ) {
        if let Some(seat) = self.nodes.get_mut(node) {
            seat.n_reports = seat.n_reports.saturating_sub(1);
        }
        let Some(session) = self.links.get_mut(&link) else { return };
        let Some(report) = session.report.as_mut().filter(|it| it.attempt == Attempt::InFlight(question)) else {
            return;
        };
        match response {
            LogResult::Done => {
                session.reported = Some(report.sequence);
                session.report = None;
                self.effects.push(Effect::Wake(link));
            }
            // The heartbeat still counted. Keep the report here so that the agent need not reconnect.
            LogResult::RetryLater => report.attempt = Attempt::retry(clock),
            LogResult::Rejected { .. } => self.close_session(link, None),
            LogResult::Unavailable => self.close_session(link, Some(ToAgent::Elsewhere { leader: None })),
        }
    }

    /// Submits the reported orphaned containers if they differ from the state.
    pub(super) fn submit_orphans(&mut self, link: LinkId, node: &NodeId, state: &State) {
        let Some(session) = self.links.get_mut(&link) else { return };
        let Some(found) = session.orphans.as_ref() else { return };
        let unassigned = found.containers.clone();
        let command = match state.node(node) {
            Some(known) if state.needs_inventory(known, found.inventory.as_deref()) => {
                Command::ReportInventory { node: node.clone(), unassigned, inventory: found.inventory.clone() }
            }
            Some(known) if state.orphans_among(known, &unassigned) != known.orphans => {
                Command::ReportUnassigned { node: node.clone(), unassigned }
            }
            _ => {
                session.orphans = None;
                return;
            }
        };
        let question = self.submit(LogRequest::Orphans { link }, node.clone(), command);
        if let Some(found) = self.links.get_mut(&link).and_then(|it| it.orphans.as_mut()) {
            found.attempt = Attempt::InFlight(question);
        }
    }

    pub(super) fn on_orphans_result(
        &mut self,
        link: LinkId,
        question: LogRequestId,
        response: &LogResult,
        clock: Timestamp,
    ) {
        let Some(session) = self.links.get_mut(&link) else { return };
        // A newer list may have arrived, which has its own request.
        let Some(found) = session.orphans.as_mut().filter(|it| it.attempt == Attempt::InFlight(question)) else {
            return;
        };
        match response {
            LogResult::RetryLater => found.attempt = Attempt::retry(clock),
            LogResult::Done | LogResult::Rejected { .. } => session.orphans = None,
            LogResult::Unavailable => self.close_session(link, Some(ToAgent::Elsewhere { leader: None })),
        }
    }

    /// Records that an agent's clock is `ahead_ms` ahead of this server's.
    pub fn compare_clocks(&mut self, link: LinkId, ahead_ms: i64, state: &State) {
        let Some(Phase::Open { node }) = self.links.get(&link).map(|it| &it.phase) else { return };
        let node = node.clone();
        let (Some(seat), Some(there)) = (self.nodes.get_mut(&node), state.node(&node)) else { return };
        if seat.clock.get_or_insert_with(|| NodeClock::new(there.clock.clone())).observe(ahead_ms) {
            self.submit_condition(&node, state);
        }
    }

    pub(super) fn mark_stalled(&mut self, node: &NodeId, state: &State) {
        if let Some(seat) = self.nodes.get_mut(node) {
            seat.stalled = true;
            self.submit_condition(node, state);
        }
    }

    fn clear_stalled(&mut self, node: &NodeId, state: &State) {
        if let Some(seat) = self.nodes.get_mut(node).filter(|it| it.stalled) {
            seat.stalled = false;
            self.submit_condition(node, state);
        }
    }

    /// Submits a node's condition if it differs from the state.
    pub(super) fn submit_condition(&mut self, node: &NodeId, state: &State) {
        let Some(seat) = self.nodes.get_mut(node) else { return };
        if matches!(seat.degrade, Some(Attempt::InFlight(_))) {
            // This is called again when the request completes.
            return;
        }
        seat.degrade = None;
        let reason = seat.degraded_reason.clone().or_else(|| seat.stalled.then(stalled_reason));
        let Some(there) = state.node(node) else { return };
        let clock = seat.clock.as_ref().map_or(there.clock.as_ref(), NodeClock::wrong);
        let clock = clock.cloned().filter(|_| state.supports(CLOCKS));
        let logged = match &there.status {
            NodeStatus::Ready => None,
            NodeStatus::Degraded { reason } => Some(reason),
            NodeStatus::Lost { .. } => return,
        };
        if (logged, &there.consul_error, &there.clock) != (reason.as_ref(), &seat.consul_error, &clock) {
            let command =
                Command::Degrade { node: node.clone(), reason, consul_error: seat.consul_error.clone(), clock };
            let question = self.submit(LogRequest::Degraded { node: node.clone() }, node.clone(), command);
            if let Some(seat) = self.nodes.get_mut(node) {
                seat.degrade = Some(Attempt::InFlight(question));
            }
        }
    }

    pub(super) fn on_condition_result(
        &mut self,
        node: &NodeId,
        question: LogRequestId,
        response: &LogResult,
        state: &State,
        clock: Timestamp,
    ) {
        let Some(seat) = self.nodes.get_mut(node) else { return };
        if seat.degrade != Some(Attempt::InFlight(question)) {
            return;
        }
        seat.degrade = (*response == LogResult::RetryLater).then(|| Attempt::retry(clock));
        if seat.degrade.is_none() && *response == LogResult::Done {
            // The condition may have changed again.
            self.submit_condition(node, state);
        }
    }
}

fn stalled_reason() -> String {
    format!(
        "its agent sends heartbeats but has not acknowledged its assignments for {} s: check the agent's log, and \
         restart the agent if it is hung",
        ACK_TIMEOUT_MS / 1_000
    )
}
