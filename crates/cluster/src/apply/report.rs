//! Applies agent reports. Only they change an instance's condition, and it never moves backward.

use super::Applier;
use super::job_runs::jobs;
use super::stored_text::StoredText;
use crate::command::Rejected;
use crate::event::Event;
use crate::state::State;
use model::protocol::{Observation, ObservedState};
use model::{
    App, ClusterTime, Condition, Deployment, DeploymentId, Diagnostics, Failure, Goal, Health, Instance, InstanceId,
    NodeId, Reservation, Since, StartFailureCause, StopReason, Termination, TerminationKind,
};
use std::sync::Arc;

impl Applier<'_> {
    /// Applies an agent's observations. Those about other nodes' instances are ignored.
    pub(super) fn report(
        &mut self,
        node: &NodeId,
        observations: Vec<Observation>,
        destroyed: &[InstanceId],
    ) -> Result<(), Rejected> {
        let known = self.state.nodes.get(node).ok_or_else(|| Rejected::NoNode { node: node.clone() })?;
        if known.is_lost() {
            // It must register again first: its instances may have been replaced meanwhile.
            return Err(Rejected::NoNode { node: node.clone() });
        }
        let mut changed = false;
        for observation in observations {
            let own = self.state.instances.get(&observation.instance).filter(|it| it.node == *node);
            if let Some(instance) = own.map(Arc::clone) {
                changed |= self.observe(&instance, observation);
            } else if observation.seen == ObservedState::Removed {
                changed |= self.forget_orphan(node, observation.instance);
            }
        }
        for id in destroyed {
            let reported = |it: &&Arc<Reservation>| it.node == *node && it.pending_removal && it.holder.is_none();
            if self.state.reservations.get(id).as_ref().is_some_and(reported) {
                self.forget_reservation(*id);
                changed = true;
            }
        }
        if changed { Ok(()) } else { Err(Rejected::NoChange) }
    }

    /// Applies one observation. Returns whether it changed anything.
    pub(super) fn observe(&mut self, instance: &Arc<Instance>, observation: Observation) -> bool {
        let (reported, seen) = (observation.evidence.clone(), changes_state(instance, &observation));
        let has_volume_changed = self.observe_volume(instance, &observation);
        if seen {
            self.apply_observation(instance, observation);
        }
        let kept = reported.is_some_and(|it| self.store_diagnostics(instance, &it));
        seen || kept || has_volume_changed
    }

    fn apply_observation(&mut self, instance: &Arc<Instance>, observation: Observation) {
        let Observation { checks_version, trial, seen, .. } = observation;
        match seen {
            ObservedState::Staging { message } => self.observe_staging(instance, message),
            ObservedState::Running { ip, health, checks, readiness } => {
                let after =
                    Instance { health, checks, checks_version, trial, readiness, ip, ..Instance::clone(instance) };
                self.observe_running(instance, after);
            }
            ObservedState::Ended(end) => drop(self.observe_end(instance, end)),
            ObservedState::Removed => {
                let gone = StoredText::ContainerRemoved.render(self.state);
                let end = Termination { kind: TerminationKind::Vanished, exit_code: None, message: gone };
                let last = self.observe_end(instance, end).unwrap_or_else(|| Arc::clone(instance));
                self.remove_instance(&last);
            }
        }
    }

    fn observe_staging(&mut self, instance: &Instance, message: String) {
        self.put_instance(Instance { message, last_update_at: self.now(), ..instance.clone() });
    }

    fn observe_running(&mut self, before: &Instance, mut after: Instance) {
        // Readiness is permanent, even if the agent forgot it and probes again.
        after.readiness.ready |= before.readiness.ready;
        if before.is_running() && !before.awaits_port() {
            after.readiness.closed_port = None;
        }
        let port_opened = before.awaits_port() && !after.awaits_port();
        // Track since when each state has held without interruption.
        let now = self.now();
        let since = |is_so: bool, before: Option<ClusterTime>| is_so.then(|| before.unwrap_or(now));
        after.since = Since {
            running: since(true, before.since.running.filter(|_| !port_opened)),
            healthy: since(after.health == Health::Healthy, before.since.healthy),
            ready: since(after.readiness.ready, before.since.ready),
        };
        let started = before.condition == Condition::Staging;
        let passed_others = after.checks_version != before.checks_version && before.is_running();
        let became_ready = after.readiness.ready && !before.readiness.ready;
        if started {
            after.condition = Condition::Running;
            after.started_at = Some(self.time());
            after.started = Some(self.now());
            after.message = String::new();
        }
        let instance = self.put_instance(after);
        if started {
            self.record_start(&instance);
            self.event(Event::InstanceChanged { instance: Arc::clone(&instance) });
        }
        if became_ready || passed_others || port_opened {
            self.event(Event::InstanceReady { instance: Arc::clone(&instance) });
        }
        if before.health != instance.health {
            if instance.health == Health::Failed && instance.is_desired() {
                self.record_unhealthy(&instance);
            }
            self.event(Event::HealthChanged { instance, before: before.health });
        }
    }

    /// Records an exit and returns the updated instance, or `None` if the exit was known.
    fn observe_end(&mut self, instance: &Instance, mut end: Termination) -> Option<Arc<Instance>> {
        if instance.has_ended() {
            return None;
        }
        if end.kind != TerminationKind::NotStarted {
            self.mark_volume_used(instance);
        }
        match instance.goal {
            // A requested stop is classified by its reason, not by the exit code.
            Goal::Stop(StopReason::Unhealthy) => end.kind = TerminationKind::Unhealthy,
            Goal::Stop(_) => end.kind = TerminationKind::Killed,
            // The cluster replaced it after the backup that it was restored from.
            Goal::Run if self.was_replaced_after_backup(instance, &end) => {}
            Goal::Run if end.kind.is_failure() && !self.is_job_completion(instance, end.kind) => {
                let cause = instance.checks.iter().filter(|it| !it.alive).find_map(|it| it.last_failure_cause.as_ref());
                let message = match cause {
                    Some(cause) => StoredText::ExitedUnhealthy { message: &end.message, cause }.render(self.state),
                    None => end.message.clone(),
                };
                self.count_failure(instance, end.kind, end.exit_code, &message);
                if end.kind == TerminationKind::NotStarted {
                    self.record_start_failure(instance, StartFailureCause::of(&end.message), &end.message);
                }
            }
            Goal::Run => {}
        }
        let app = self.state.apps.get(&instance.app);
        let tried = app.and_then(|it| jobs::attempt_result(it, instance, &end, self.state));
        let message = end.message.clone();
        let ended = Instance { condition: Condition::Ended(end), message, ..instance.clone() };
        let ended = self.put_instance(ended);
        self.event(Event::InstanceChanged { instance: Arc::clone(&ended) });
        if let Some(tried) = tried {
            self.finish_attempt(&ended, tried);
        }
        Some(ended)
    }

    fn was_replaced_after_backup(&self, instance: &Instance, end: &Termination) -> bool {
        end.kind == TerminationKind::Vanished && end.exit_code.is_none() && self.state.predates_restore(instance)
    }

    /// Returns whether this exit is the successful completion of a job.
    fn is_job_completion(&self, instance: &Instance, kind: TerminationKind) -> bool {
        kind == TerminationKind::Finished && self.state.apps.get(&instance.app).is_some_and(|it| it.is_job())
    }
}

impl Applier<'_> {
    /// Attaches an instance's diagnostics to the failure records that lack them. Returns whether there were any.
    fn store_diagnostics(&mut self, instance: &Instance, evidence: &Arc<Diagnostics>) -> bool {
        let mut kept = false;
        if let Some(app) = self.state.apps.get(&instance.app)
            && let Some(failure) = app.last_failure.as_ref().filter(|it| it.instance == instance.id)
            && failure.evidence.is_none()
        {
            let failure = Failure { evidence: Some(Arc::clone(evidence)), ..Failure::clone(failure) };
            let app = App { last_failure: Some(Arc::new(failure)), ..App::clone(app) };
            self.put_app(app);
            kept = true;
        }
        for id in self.state.deployments_needing_diagnostics(instance).collect::<Vec<_>>() {
            let mut deployment = Deployment::clone(&self.state.deployments[&id]);
            let known = deployment.failures.get(&instance.app).map(|it| Failure::clone(it));
            let failure = known.unwrap_or_else(|| self.failure_of(instance, evidence));
            let failure = Failure { evidence: Some(Arc::clone(evidence)), ..failure };
            deployment.failures.insert(instance.app.clone(), Arc::new(failure));
            self.state.deployments.insert(id, Arc::new(deployment));
            kept = true;
        }
        kept
    }

    /// Builds the failure record for an instance that ran but never became healthy for its deployment.
    fn failure_of(&self, instance: &Instance, evidence: &Diagnostics) -> Failure {
        let cause = evidence.health.as_ref().map(|it| it.cause.as_str());
        let message = match cause {
            Some(cause) => StoredText::NeverHealthy { cause }.render(self.state),
            None => StoredText::StoppedWithDeployment.render(self.state),
        };
        Failure {
            instance: instance.id,
            node: instance.node.clone(),
            kind: TerminationKind::Killed,
            exit_code: evidence.exit_code,
            text: message,
            code: None,
            at: self.time(),
            version: instance.version,
            evidence: None,
        }
    }
}

impl State {
    /// Returns the failed deployments that lack this instance's diagnostics.
    fn deployments_needing_diagnostics(&self, instance: &Instance) -> impl Iterator<Item = DeploymentId> {
        self.deployments.values().filter(|it| it.needs_diagnostics_of(instance)).map(|it| it.id)
    }

    /// Returns whether the cluster should store an instance's diagnostics, because it or its deployment failed. Other
    /// diagnostics stay on the node.
    pub fn needs_diagnostics(&self, id: InstanceId) -> bool {
        let Some(instance) = self.instances.get(&id) else { return false };
        let lacks = |it: &Failure| it.instance == id && it.evidence.is_none();
        let app = self.apps.get(&instance.app);
        let fails = instance.goal == Goal::Run && !instance.has_ended();
        fails
            || app.and_then(|it| it.last_failure.as_ref()).is_some_and(|it| lacks(it))
            || self.deployments_needing_diagnostics(instance).next().is_some()
    }

    /// Returns whether an observation would change the state. Agents report everything on each connection, and only
    /// changes are worth a log entry.
    pub fn changes_state(&self, node: &NodeId, observation: &Observation) -> bool {
        let Observation { instance: id, seen, .. } = observation;
        let Some(instance) = self.instances.get(id) else {
            let orphans = self.nodes.get(node).map(|it| &it.orphans);
            return *seen == ObservedState::Removed && orphans.is_some_and(|it| it.contains_key(id));
        };
        let is_wanted = || observation.evidence.is_some() && self.needs_diagnostics(*id);
        let changes_volume = || self.outdated_volume(instance, observation).is_some();
        instance.node == *node && (changes_state(instance, observation) || is_wanted() || changes_volume())
    }
}

fn changes_state(
    instance: &Instance,
    Observation { checks_version: by, trial: failing, seen, .. }: &Observation,
) -> bool {
    let staging = instance.condition == Condition::Staging;
    match seen {
        ObservedState::Staging { message: reported } => staging && instance.message != *reported,
        ObservedState::Running { .. } if instance.has_ended() => false,
        ObservedState::Running { .. } if staging => true,
        ObservedState::Running { ip: at, health: now, checks: results, readiness: reported } => {
            let Instance { ip, health, checks, checks_version, trial, readiness, since, .. } = instance;
            let is_ready = reported.ready || readiness.ready;
            (ip, health, checks, checks_version, trial) != (at, now, results, by, failing)
                || (is_ready, &reported.response) != (readiness.ready, &readiness.response)
                || (instance.awaits_port() && reported.closed_port != readiness.closed_port)
                || since.running.is_none()
                || since.healthy.is_some() != (*health == Health::Healthy)
                || since.ready.is_some() != readiness.ready
        }
        ObservedState::Ended(_) => !instance.has_ended(),
        ObservedState::Removed => true,
    }
}
