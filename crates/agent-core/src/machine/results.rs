//! Handles results from Docker, probes and Consul.

use super::Agent;
use crate::port_wait;
use crate::tracked_instance::TrackedInstance;
use crate::{
    Container, ContainerAction, ContainerOrigin, Exit, ListedContainer, ListedState, Note, OperationResult, Output,
    ProbeOutcome, SaveDiagnosticsResult, SavedDiagnostics,
};
use model::protocol::limit_diagnostics;
use model::{InstanceId, ReadinessResponse, Termination, TerminationKind, Timestamp, UnassignedContainer};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Number of retries after saving only part of the diagnostics. They span a few seconds.
const SAVE_RETRIES: u32 = 3;

impl Agent {
    pub(super) fn on_list(&mut self, epoch: u64, containers: Vec<ListedContainer>, now: Timestamp) {
        let first = !self.daemon.listed;
        self.daemon.listed(now);
        self.registrations_stale |= first;
        let mut unknown = BTreeMap::new();
        let mut listed = BTreeSet::new();
        for ListedContainer { instance, listing, origin } in containers {
            listed.insert(instance);
            if let Some(assignment) = self.gone.remove(&instance) {
                // The container reappeared after its removal, and the stop still applies.
                self.instances
                    .insert(instance, TrackedInstance { orphan: true, ..TrackedInstance::new(assignment, None) });
            }
            let Some(known) = self.instances.get_mut(&instance) else {
                // Another agent on the same Docker daemon reports its own containers.
                if !self.quarantined.contains_key(&instance) && origin.agent.is_none_or(|it| it == self.settings.agent)
                {
                    self.outputs.push(Output::Note(Note::Quarantined(instance)));
                }
                let ContainerOrigin { app, node, agent, footprint } = origin;
                let running = matches!(listing, ListedState::Running { .. });
                unknown.insert(instance, UnassignedContainer { instance, app, node, agent, running, footprint });
                continue;
            };
            if known.busy.is_some() || known.epoch > epoch {
                continue;
            }
            match listing {
                ListedState::Running { ip, ipv6 } => {
                    known.adopted |= known.container.is_none();
                    self.observe(instance, Container::Running { ip, ipv6 }, now);
                }
                // It ran before and now lacks a container, so inspect it before touching the others.
                ListedState::Created if known.ran || known.assignment.started => self.inspect(instance),
                ListedState::Created => self.observe(instance, Container::Created, now),
                ListedState::Exited if matches!(known.container, Some(Container::Exited(_))) => {}
                ListedState::Exited => self.inspect(instance),
            }
        }
        if self.quarantined != unknown {
            self.quarantined = unknown;
            self.registrations_stale = true;
        }
        let unlisted = |it: &&TrackedInstance| !listed.contains(&it.id()) && it.busy.is_none() && it.epoch <= epoch;
        let missing: Vec<InstanceId> = self.instances.values().filter(unlisted).map(TrackedInstance::id).collect();
        for instance in missing {
            let known = &self.instances[&instance];
            let was_there = known.ran || known.assignment.started;
            match known.container {
                Some(Container::Absent) => {}
                None if !was_there => self.observe(instance, Container::Absent, now),
                // Confirm a missing container by inspection before treating it as gone.
                _ => self.inspect(instance),
            }
        }
    }

    pub(super) fn on_hint(&mut self, instance: InstanceId) {
        let gone =
            |it: &TrackedInstance| it.busy.is_none() && it.assignment.stop && it.container == Some(Container::Absent);
        if self.instances.get(&instance).is_some_and(|it| !gone(it)) {
            self.inspect(instance);
        }
    }

    pub(super) fn on_exit(&mut self, instance: InstanceId, exit: Exit, now: Timestamp) {
        match self.instances.get_mut(&instance) {
            Some(known) if known.busy.is_none() && known.is_running() => {
                // An inspection in progress may still see it running.
                self.epoch += 1;
                known.epoch = self.epoch;
                self.observe(instance, Container::Exited(exit), now);
            }
            _ => self.on_hint(instance),
        }
    }

    pub(super) fn inspect(&mut self, instance: InstanceId) {
        let Some(known) = self.instances.get_mut(&instance) else { return };
        if known.busy.is_some() || known.inspecting {
            known.reinspect = true;
            return;
        }
        known.inspecting = true;
        known.reinspect = false;
        self.epoch += 1;
        self.outputs.push(Output::Inspect { instance, epoch: self.epoch });
    }

    pub(super) fn on_inspection(
        &mut self,
        instance: InstanceId,
        epoch: u64,
        container: Result<Container, String>,
        now: Timestamp,
    ) {
        let Some(known) = self.instances.get_mut(&instance) else { return };
        known.inspecting = false;
        let fresh = known.busy.is_none() && known.epoch <= epoch;
        match container {
            Ok(container) if fresh => {
                known.adopted |= known.container.is_none();
                self.observe(instance, container, now);
            }
            Ok(_) => {}
            Err(message) => self.daemon.on_failed_call(&message, now),
        }
        self.reinspect_if_needed(instance);
    }

    pub(super) fn reinspect_if_needed(&mut self, instance: InstanceId) {
        if self.instances.get(&instance).is_some_and(|it| it.reinspect && it.busy.is_none()) {
            self.inspect(instance);
        }
    }

    pub(super) fn on_progress(&mut self, instance: InstanceId, message: String) {
        if let Some(known) = self.instances.get_mut(&instance)
            && known.busy == Some(ContainerAction::Start)
        {
            known.message = message;
            self.reporter.changed(instance);
        }
    }

    pub(super) fn on_network_started(&mut self, instance: InstanceId, ip: String) {
        if let Some(known) = self.instances.get_mut(&instance).filter(|it| it.busy == Some(ContainerAction::Start)) {
            known.starting_ip = Some(ip);
        }
    }

    pub(super) fn on_operation_result(&mut self, instance: InstanceId, result: OperationResult, now: Timestamp) {
        self.epoch += 1;
        let Some(known) = self.instances.get_mut(&instance) else { return };
        let Some(operation) = known.busy.take() else { return };
        known.epoch = self.epoch;
        known.start_cancelled = false;
        known.starting_ip = None;
        self.dirty.insert(instance);
        self.reporter.changed(instance);
        match result {
            OperationResult::Succeeded(container) => {
                known.tries = 0;
                self.observe(instance, container, now);
            }
            OperationResult::Cancelled => known.reinspect |= known.container.is_none(),
            OperationResult::Unavailable { message } => {
                known.message = format!("waiting for Docker: {message}");
                known.container = None;
                known.back_off(now);
                self.daemon.on_failed_call(&message, now);
            }
            OperationResult::Rejected { message, container } => {
                self.on_rejected(instance, operation, message, container, now);
            }
            OperationResult::DiskFull { message, container } => {
                self.daemon.on_disk_full(message.clone(), now);
                self.on_rejected(instance, operation, message, container, now);
            }
        }
        self.reinspect_if_needed(instance);
    }

    /// Handles the result of saving diagnostics. Partial saves are retried a few times and then accepted, so that an
    /// unreadable log or a full disk cannot hold resources forever.
    pub(super) fn on_diagnostics_saved(&mut self, instance: InstanceId, result: SaveDiagnosticsResult, now: Timestamp) {
        self.epoch += 1;
        let Some(known) =
            self.instances.get_mut(&instance).filter(|it| it.busy == Some(ContainerAction::SaveDiagnostics))
        else {
            return;
        };
        known.busy = None;
        known.epoch = self.epoch;
        self.dirty.insert(instance);
        let mut kept = match result {
            SaveDiagnosticsResult::Saved(evidence) => SavedDiagnostics { evidence: Some(evidence) },
            SaveDiagnosticsResult::Gone => SavedDiagnostics::default(),
            SaveDiagnosticsResult::Partial { message, evidence } if known.n_partial_saves >= SAVE_RETRIES => {
                self.outputs.push(Output::Note(Note::DiagnosticsNotSaved { instance, message }));
                SavedDiagnostics { evidence: Some(evidence) }
            }
            SaveDiagnosticsResult::Partial { .. } => {
                known.n_partial_saves += 1;
                known.back_off(now);
                return self.reinspect_if_needed(instance);
            }
            SaveDiagnosticsResult::Unavailable { message } => {
                known.back_off(now);
                self.daemon.on_failed_call(&message, now);
                return self.reinspect_if_needed(instance);
            }
        };
        if let Some(evidence) = &mut kept.evidence {
            limit_diagnostics(Arc::make_mut(evidence));
        }
        known.diagnostics = Some(kept);
        known.tries = 0;
        self.reporter.changed(instance);
        self.outputs.push(Output::Save);
        self.reinspect_if_needed(instance);
    }

    pub(super) fn on_rejected(
        &mut self,
        instance: InstanceId,
        operation: ContainerAction,
        message: String,
        container: Container,
        now: Timestamp,
    ) {
        let Some(known) = self.instances.get_mut(&instance) else { return };
        if operation == ContainerAction::Start {
            let refused = Termination { kind: TerminationKind::NotStarted, exit_code: None, message };
            let end = known.earlier_end().unwrap_or(refused);
            known.ended.get_or_insert_with(|| end.clone());
            known.container = Some(container);
            let app = known.assignment.app.clone();
            self.outputs.push(Output::Note(Note::Exited { instance, app, end }));
            self.outputs.push(Output::Save);
        } else {
            known.back_off(now);
            if known.tries > 1 {
                self.outputs.push(Output::Note(Note::Stuck { instance, message }));
            }
            self.observe(instance, container, now);
        }
    }

    pub(super) fn observe(&mut self, instance: InstanceId, container: Container, now: Timestamp) {
        let Some(known) = self.instances.get_mut(&instance) else { return };
        if known.container.as_ref() == Some(&container) && known.ended.is_some() != known.is_running() {
            return;
        }
        let end = known.observe(container, now);
        if let Some(end) = end.filter(|_| !known.assignment.stop) {
            let app = known.assignment.app.clone();
            self.outputs.push(Output::Note(Note::Exited { instance, app, end }));
        }
        self.record_volume_use(instance);
        self.dirty.insert(instance);
        self.reporter.changed(instance);
        self.registrations_stale = true;
        self.outputs.push(Output::Save);
    }

    pub(super) fn on_probe(&mut self, instance: InstanceId, check: u32, outcome: ProbeOutcome, now: Timestamp) {
        let Some(known) = self.instances.get_mut(&instance) else { return };
        self.dirty.insert(instance);
        if port_wait::is_port_check(check) {
            if known.record_port_probe(check, outcome, now) {
                self.reporter.changed(instance);
                self.registrations_stale = true;
                self.outputs.push(Output::Save);
            }
            return;
        }
        let leave_after = known.assignment.leave_after;
        if let Some(trial) = known.trial.as_mut().filter(|it| it.checks.spec(check).is_some()) {
            // The trial is evaluated with the next probes.
            if trial.checks.record(check, outcome, leave_after, now) {
                self.reporter.changed(instance);
            }
            return;
        }
        let Some(checks) = known.checks.as_mut() else { return };
        let before = (checks.health(), checks.is_below_threshold(), checks.missed_one());
        if checks.record(check, outcome, leave_after, now) {
            self.reporter.changed(instance);
            if (checks.health(), checks.is_below_threshold(), checks.missed_one()) != before {
                self.registrations_stale = true;
                self.outputs.push(Output::Save);
            }
        }
    }

    pub(super) fn on_readiness_probe(
        &mut self,
        instance: InstanceId,
        response: Result<ReadinessResponse, String>,
        now: Timestamp,
    ) {
        let Some(known) = self.instances.get_mut(&instance) else { return };
        let Some(asking) = known.readiness_probe.as_mut() else { return };
        let readiness = asking.record(response, &known.readiness, now);
        if readiness != known.readiness {
            known.readiness = readiness;
            known.update_readiness_probe(now);
            self.reporter.changed(instance);
            self.outputs.push(Output::Save);
        }
        self.dirty.insert(instance);
    }

    pub(super) fn on_published(&mut self, revision: Option<u64>, now: Timestamp) {
        for known in self.instances.values_mut() {
            let Some(leaving) = known.deregistration.as_mut() else { continue };
            // Do not wait long when publishing failed. Still drain, since it may have partly succeeded.
            if revision.is_none_or(|it| leaving.revision <= it) && !leaving.confirmed {
                leaving.confirmed = revision.is_some();
                leaving.until = leaving.until.min(now.plus_ms(self.settings.drain_ms));
            }
            self.dirty.insert(known.id());
        }
    }
}
