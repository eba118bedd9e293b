//! Executes the leader's plan. Each step is rechecked against the current state and skipped if it is no longer valid.
//!
//! The state can change between planning and applying. These checks enforce the guarantees (no overcommit, no update
//! below the minimum health capacity) regardless of the planner.

use super::Applier;
use super::deployments::rollback::only_canaries;
use super::stored_text::StoredText;
use crate::command::{Rejected, Step};
use crate::event::Event;
use crate::scheduling::pull_first;
use crate::scheduling::replica_stops;
use crate::scheduling::rollout::canary::{self, Pool};
use crate::scheduling::rollout::{self, HealthGate, MigrationLimits};
use crate::state::capacity;
use model::{
    App, AppId, AppVersion, Change, ChangeProgress, ClusterTime, Condition, Deployment, DeploymentId, FAILURES_KEPT,
    Goal, Health, HostPortSpec, Instance, InstanceId, Node, NodeId, NodeStatus, Outcome, PathId, PhaseTimings,
    Protocol, Readiness, Reservation, Since, StopReason, Tombstone, Trust, Version, VolumeRole,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// An app's instance counts while a plan is applied.
struct Counts {
    proof: HealthGate,
    /// Instances verified as healthy.
    serving: u32,
    /// Healthy instances, including those not verified yet.
    up: u32,
    /// Desired instances that run on reachable nodes, healthy or not.
    running: u32,
    /// Desired instances on the target version, or all desired instances if no update is in progress.
    new: u32,
    /// Instances that may have a running container.
    existing: u32,
    /// The outdated ones among `existing`.
    old: u32,
    /// Desired instances that are being migrated to other nodes.
    moving: u32,
}

impl Applier<'_> {
    pub(super) fn execute(&mut self, steps: Vec<Step>) -> Result<(), Rejected> {
        let mut counts = BTreeMap::new();
        let mut taken = false;
        for step in steps {
            taken |= match step {
                Step::FinishRestore => self.finish_restore(),
                _ if self.state.is_restoring() => false,
                Step::Launch { app, version, node, ports, reservation } => {
                    let place = LaunchTarget { node, ports, reservation };
                    self.launch(&app, version, place, &mut counts)
                }
                Step::Stop { instance, reason } => self.stop_if_still_valid(instance, reason, &mut counts),
                Step::Pull { app, version, node } => self.request_pull(&app, version, &node),
                Step::Follow { instance, version } => self.switch_health_checks(instance, version, &mut counts),
                Step::ShiftCanary { app } => self.shift_canary(&app),
                Step::Settle { deployment, app } => self.settle(deployment, &app),
                Step::Progress { deployment, app, progress } => self.progress(deployment, &app, progress),
                Step::Expire { deployment, reason } => self.expire(deployment, reason),
                Step::Unlock { lock } => self.expire_lock(lock),
                Step::ExpireVolume { volume } => self.expire_volume(volume),
                Step::Uncordon { node } => self.expire_cordon(&node),
                Step::EndEnvironment { path } => self.expire_environment(&path),
                Step::Tick { app, at } => self.tick(&app, at),
                Step::CancelMove { instance } => self.set_moves(instance, false),
                Step::Decline { app, version, reason } => self.record_placement_failure(&app, version, reason),
            };
        }
        if taken { Ok(()) } else { Err(Rejected::NoChange) }
    }

    fn launch(
        &mut self,
        app: &AppId,
        version: Version,
        place: LaunchTarget,
        counts: &mut BTreeMap<AppId, Counts>,
    ) -> bool {
        let Some(app) = self.state.live_app(app).map(Arc::clone) else { return false };
        let canary = canary::of(self.state, &app);
        let baseline = canary.and_then(|it| app.versions.get(&it.baseline));
        let mut launchable = app.target_version().into_iter().chain(baseline);
        let Some(aim) = launchable.find(|it| it.version == version).map(Arc::clone) else { return false };
        // An orphan may have been reported since the plan was made.
        if aim.spec.is_resident() && self.state.unsaved_orphans(&app.id).next().is_some() {
            return false;
        }
        if self.state.launch_blocker(&app).is_some() {
            return false;
        }
        let LaunchTarget { node, ports, reservation } = place;
        let Some(extra_bytes) = self.extra_disk_bytes(&app, &aim, &node, reservation) else { return false };
        let Some(shared) = self.shared_launch(&app, &node) else { return false };
        let is_restart = (reservation.is_some() && reservation == app.volume_to_restart())
            || (aim.spec.is_sharer() && self.state.restart_node(&app) == Some(&node));
        let disk_bytes = extra_bytes.saturating_add(shared.disk_bytes());
        let is_open = |node: &Node| node.is_schedulable() || (is_restart && node.status == NodeStatus::Ready);
        let accepts = |node: &&Arc<Node>| is_open(node) && fits(node, &aim, &ports, disk_bytes, self.now());
        let Some(node) = self.state.nodes.get(&node).filter(accepts) else { return false };
        // Another leader may have launched the missing instances already.
        if let Some(canary) = canary {
            if Pool::of(self.state, &app, canary, version != canary.baseline, self.now()).missing() == 0 {
                return false;
            }
        } else {
            let counts = counts.entry(app.id.clone()).or_insert_with(|| self.counts(&app));
            if !counts.allow_one_more(&app, &aim) {
                return false;
            }
            counts.new += 1;
            counts.existing += 1;
        }
        let (app_id, node, is_trial) =
            (app.id.clone(), node.id().clone(), node.trouble.as_ref().is_some_and(|it| it.cooldowns > 0));
        // Otherwise the change would copy the app.
        drop(app);
        let ordinal = self.next_ordinal();
        let id = InstanceId::derive(self.state.cluster, self.state.index, ordinal);
        if is_trial {
            self.change_node(&node, |node| {
                if let Some(trouble) = &mut node.trouble {
                    Arc::make_mut(trouble).trial = Some(id);
                }
            });
        }
        let shared = self.create_shared_volumes(shared, &node);
        self.allocate(&app_id, &aim, &node, Allocation { id, ports, reservation, shared, extra_bytes }).is_some()
    }

    /// Creates an instance on a node and allocates its resources. Returns `None` if the node does not exist.
    pub(super) fn allocate(
        &mut self,
        app: &AppId,
        aim: &AppVersion,
        node_id: &NodeId,
        allocation: Allocation,
    ) -> Option<Arc<Instance>> {
        let Allocation { id, ports, reservation, shared, extra_bytes } = allocation;
        let resources = aim.spec.run.resources;
        let node = Arc::make_mut(self.state.nodes.get_mut(node_id)?);
        let load_before = capacity::load(node);
        node.used = node.used.plus(&resources);
        node.instances.insert(id);
        for (port, (_, protocol)) in ports.iter().zip(aim.spec.run.host_ports()) {
            node.hold_port(*port, protocol, id);
            if is_dynamic_port(node, *port) {
                node.next_port = port.checked_add(1).unwrap_or(node.description.ports.first);
            }
        }
        let reservation = aim.spec.is_resident().then(|| reservation.unwrap_or(id));
        let mut new_reservation = None;
        if let Some(reservation) = reservation {
            let kept = self.state.reservations.get(&reservation).map(|it| it.disk_bytes);
            if kept.is_none() {
                node.used.disk_bytes += extra_bytes;
                node.reservations.insert(reservation);
                new_reservation = Some(reservation);
            }
            let disk_bytes = kept.unwrap_or(extra_bytes);
            let unused = self.state.reservations.get(&reservation).is_none_or(|it| it.unused);
            let known = self.state.reservations.get(&reservation);
            let record = Reservation {
                id: reservation,
                app: app.clone(),
                node: node_id.clone(),
                disk_bytes,
                holder: Some(id),
                pending_removal: false,
                unused,
                has_data: known.is_some_and(|it| it.has_data),
                has_disappeared: known.is_some_and(|it| it.has_disappeared),
                role: VolumeRole::Active,
                first_id: known.and_then(|it| it.first_id),
                is_standby: known.is_some_and(|it| it.is_standby),
            };
            self.state.reservations.insert(reservation, Arc::new(record));
        }
        self.state.capacity.update_load(node, load_before);
        self.change_app(app, |app| {
            app.instances.insert(id);
            app.reservations.extend(new_reservation);
            if let Some(run) = app.runs.as_mut().and_then(|it| Arc::make_mut(it).open.as_mut()) {
                run.instance = Some(id);
            }
        });
        let instance = self.put_instance(Instance {
            id,
            app: app.clone(),
            version: aim.version,
            run: aim.run,
            node: node_id.clone(),
            resources,
            ports,
            goal: Goal::Run,
            expedited: false,
            moves: false,
            condition: Condition::Staging,
            health: Health::Unknown,
            checks: Vec::new(),
            checks_version: Version::default(),
            follows: aim.configured,
            since: Since::default(),
            trial: None,
            readiness: Readiness::default(),
            reservation,
            shared,
            launched_at: self.time(),
            launched: self.now(),
            last_update_at: self.now(),
            started_at: None,
            started: None,
            ip: None,
            message: String::new(),
        });
        self.event(Event::InstanceLaunched { instance: Arc::clone(&instance) });
        Some(instance)
    }

    /// Returns the additional disk space that the instance's volumes need: 0 if it is not resident or reuses a
    /// reservation. Returns `None` if it may not use or create the reservation.
    fn extra_disk_bytes(
        &self,
        app: &App,
        aim: &AppVersion,
        node: &NodeId,
        reservation: Option<InstanceId>,
    ) -> Option<u64> {
        match reservation {
            Some(id) => {
                let it = self.state.reservations.get(&id)?;
                let free = it.app == app.id && it.node == *node && it.holder.is_none() && it.is_active();
                let is_moving = app.finishing_move().is_some_and(|current| current.source == id);
                (free && !is_moving && aim.spec.can_run_on(it)).then_some(0)
            }
            None if !aim.spec.is_resident() => Some(0),
            None if self.state.replica_nodes(app).any(|taken| taken == node) => None,
            None => (self.state.n_new_volumes(app, aim.spec.instances) > 0).then(|| aim.spec.volume_bytes()),
        }
    }

    fn stop_if_still_valid(
        &mut self,
        id: InstanceId,
        reason: StopReason,
        counts: &mut BTreeMap<AppId, Counts>,
    ) -> bool {
        let Some(instance) = self.state.instances.get(&id).filter(|it| it.goal == Goal::Run).map(Arc::clone) else {
            return false;
        };
        let app = self.state.apps.get(&instance.app).map(Arc::clone);
        if app.as_ref().is_some_and(|app| self.state.defers_stop(app, id, reason)) {
            return false;
        }
        if let Some(app) = &app
            && let Some(canary) = canary::of(self.state, app)
            && matches!(reason, StopReason::Replaced | StopReason::Surplus | StopReason::Drained)
        {
            let serves = self.is_verified(app, &instance, &HealthGate::of(self.state, app, self.now()));
            let pool = Pool::of(self.state, app, canary, app.is_current(&instance), self.now());
            if pool.stop_reason(self.state, &instance, serves) != Some(reason) {
                return false;
            }
        } else if let Some(app) = app {
            let counts = counts.entry(app.id.clone()).or_insert_with(|| self.counts(&app));
            let serves = self.is_verified(&app, &instance, &counts.proof);
            let is_up = self.is_up(&app, &instance);
            let roles = app.replication.as_deref().filter(|_| !app.removing && replica_stops::decides(reason));
            let right = match reason {
                _ if let Some(roles) = roles => {
                    replica_stops::reason(self.state, &app, roles, &instance) == Some(reason)
                }
                StopReason::Replaced => {
                    app.is_rolling_out() && !app.is_current(&instance) && (!serves || counts.can_spare_one(&app))
                }
                StopReason::Surplus => {
                    (!app.is_rolling_out() || app.is_current(&instance))
                        && counts.new > app.desired_count()
                        && (!serves || counts.can_spare_one(&app))
                        && (!is_up || counts.can_lose_one(&app))
                }
                StopReason::Removed => app.removing && !app.is_paused(),
                StopReason::Ended => instance.has_ended(),
                StopReason::Lost => rollout::is_due_for_replacement(self.state, &app, &instance, self.now()),
                StopReason::Unhealthy => instance.health == Health::Failed,
                StopReason::Stuck => rollout::stuck_at(self.state, &instance).is_some_and(|it| it <= self.now()),
                StopReason::Drained => self.state.must_move(&instance) && counts.can_move_one(&app, serves),
                StopReason::Overdue => app.overdue_at(&instance).is_some_and(|it| it <= self.now()),
                StopReason::Killed => false,
            };
            let is_replaced = reason == StopReason::Replaced || (reason == StopReason::Drained && roles.is_none());
            if !right || (is_replaced && !self.can_start_replacement(&app, &instance, counts)) {
                return false;
            }
            counts.running -= u32::from(self.is_running(&instance));
            counts.serving -= u32::from(serves);
            counts.up -= u32::from(is_up);
            if instance.is_desired() {
                counts.moving -= u32::from(self.state.must_move(&instance));
                let out_of_date = !app.is_current(&instance);
                counts.new -= u32::from(!app.is_rolling_out() || !out_of_date);
                if self.state.is_unreachable(&instance) && self.may_run(&app, &instance) {
                    counts.existing -= 1;
                    counts.old -= u32::from(out_of_date);
                }
            }
        }
        self.stop(&instance, self.recorded_stop_reason(&instance, reason));
        true
    }

    fn counts(&self, app: &App) -> Counts {
        let proof = HealthGate::of(self.state, app, self.now());
        let mut counts = Counts { proof, serving: 0, up: 0, running: 0, new: 0, existing: 0, old: 0, moving: 0 };
        for (_, members, one) in self.state.kinds(&app.id).filter(|(.., one)| !one.has_ended()) {
            let n = members.ids().len() as u32;
            let (wanted, out_of_date) = (one.is_desired(), !app.is_current(one));
            counts.serving += if wanted { proof.healthy_count(self.state, app, members, one) as u32 } else { 0 };
            counts.up += if self.is_up(app, one) { n } else { 0 };
            counts.running += if self.is_running(one) { n } else { 0 };
            counts.new += if wanted && (!app.is_rolling_out() || !out_of_date) { n } else { 0 };
            counts.moving += if wanted && self.state.must_move(one) { n } else { 0 };
            if self.may_run(app, one) {
                counts.existing += n;
                counts.old += if out_of_date { n } else { 0 };
            }
        }
        counts
    }

    fn is_verified(&self, app: &App, instance: &Instance, proof: &HealthGate) -> bool {
        instance.is_desired() && proof.counts(self.state, app, instance)
    }

    fn is_running(&self, instance: &Instance) -> bool {
        instance.is_desired() && instance.is_running() && !self.state.is_unreachable(instance)
    }

    /// Returns whether an instance's replacement runs already, or a node that may run it has its image.
    fn can_start_replacement(&self, app: &App, instance: &Instance, counts: &Counts) -> bool {
        if !self.state.waits_for_image(instance) || counts.running > app.desired_count() {
            return true;
        }
        let now = self.now();
        if pull_first::returns_to_volume(self.state, app, instance) {
            return app.has_image_on(&instance.node, now);
        }
        app.target_pulls().is_some_and(|pulls| pulls.values().any(|pull| pull.is_ready(now)))
    }

    fn is_up(&self, app: &App, instance: &Instance) -> bool {
        instance.is_desired() && app.is_instance_healthy(instance) && !self.state.is_unreachable(instance)
    }

    /// Switches an instance to new health checks, if allowed.
    fn switch_health_checks(&mut self, id: InstanceId, version: Version, counts: &mut BTreeMap<AppId, Counts>) -> bool {
        let Some(instance) = self.state.instances.get(&id).filter(|it| it.is_desired()).map(Arc::clone) else {
            return false;
        };
        let Some(app) = self.state.live_app(&instance.app).map(Arc::clone) else { return false };
        let Some(aim) = app.target_version().filter(|it| it.version == version) else { return false };
        let counts = counts.entry(app.id.clone()).or_insert_with(|| self.counts(&app));
        let right = app.is_rolling_out() && app.is_current(&instance) && app.has_outdated_checks(&instance);
        if !right || !counts.proof.may_switch_checks(&app, &instance) {
            return false;
        }
        counts.proof.on_trial = true;
        let instance = self.put_instance(Instance { follows: aim.configured, ..Instance::clone(&instance) });
        self.event(Event::InstanceReassigned { instance });
        true
    }

    /// Returns whether the instance counts toward an update's capacity limit. An unreachable one does not if it is
    /// stopping or lost.
    fn may_run(&self, app: &App, instance: &Instance) -> bool {
        !self.state.is_unreachable(instance)
            || (instance.is_desired() && !rollout::is_due_for_replacement(self.state, app, instance, self.now()))
    }

    fn settle(&mut self, id: DeploymentId, app: &AppId) -> bool {
        let Some(deployment) = self.running_deployment(id) else { return false };
        let Some(change) = deployment.changes.get(app).filter(|it| !it.settled) else { return false };
        let Some(record) = self.state.apps.get(app).filter(|it| it.deployment == Some(id)) else { return false };
        if !deployment.is_in_current_step(app) || !rollout::is_settled(self.state, record) {
            return false;
        }
        // A change that came from a superseded deployment stays blocked without failing the one that took over.
        let must_start = change.awaits_jobs && !change.carried;
        if let Some(job) = record.awaited_jobs().and_then(|it| it.first()).filter(|_| must_start) {
            self.fail(id, format!("job {job} did not succeed, so the new version of {app} was not started"));
            return true;
        }
        let change = Change { settled: true, pace: self.phase_timings(record, change), ..change.clone() };
        let (record, mut deployment) = (App::clone(record), Deployment::clone(deployment));
        if record.removing {
            self.remove_with_tombstone(record, deployment.version);
        } else {
            self.put_app(App { deployment: None, ..record });
        }
        deployment.changes.insert(app.clone(), change);
        deployment.open -= 1;
        deployment.progress_at = self.now();
        let step_done = deployment.open == 0;
        let all_done = step_done && deployment.step >= deployment.n_steps();
        let settled = Arc::new(deployment.clone());
        self.state.deployments.insert(id, Arc::clone(&settled));
        self.event(Event::DeploymentSettled { deployment: settled, app: app.clone() });
        if all_done {
            self.end_deployment(id, Outcome::Succeeded);
        } else if step_done {
            let deployment = self.next_step(deployment);
            self.event(Event::DeploymentStepped { deployment });
        }
        true
    }

    /// Measures how long a completed change spent in each phase, from one instance of each kind.
    fn phase_timings(&self, app: &App, change: &Change) -> Option<PhaseTimings> {
        let began = change.began?;
        let new = self.state.kinds(&app.id).filter(|it| it.2.launched >= began && it.2.is_running());
        let mut first = None;
        let pace = new.fold(PhaseTimings::default(), |pace, (_, _, it)| {
            first = Some(first.map_or(it.launched, |first: ClusterTime| first.min(it.launched)));
            let started = it.started.unwrap_or(it.launched);
            let good = app.healthy_since(it).unwrap_or(started);
            PhaseTimings {
                start_ms: pace.start_ms.max(started.since_ms(it.launched)),
                health_ms: pace.health_ms.max(good.since_ms(started)),
                ..pace
            }
        });
        first.map(|it| PhaseTimings { place_ms: it.since_ms(began), ..pace })
    }

    /// Removes a deleted app, leaving a tombstone with its versions for the group history.
    fn remove_with_tombstone(&mut self, app: App, removed: Version) {
        self.count_service_ports(Some(&app), None);
        self.release_volumes(&app);
        self.state.index_definition(app.desired(), None);
        self.state.apps.remove(&app.id);
        self.state.lookups.instance_indexes.remove_app(&app.id);
        self.end_pin(&app.id);
        let tombstone = Tombstone { removed, versions: app.versions };
        self.state.lookups.record_deleted_app(removed, app.id.clone());
        self.state.tombstones.entry(app.id.clone()).or_default().insert(removed, Arc::new(tombstone));
        let path = PathId::from(&app.id);
        self.event(Event::AppRemoved { app: app.id });
        self.clear_environment(&path);
    }

    /// Returns the deployment if it is active and not paused.
    fn running_deployment(&self, id: DeploymentId) -> Option<&Arc<Deployment>> {
        self.state.deployments.get(&id).filter(|it| it.is_active() && it.paused.is_none())
    }

    fn progress(&mut self, id: DeploymentId, app: &AppId, progress: ChangeProgress) -> bool {
        let Some(deployment) = self.running_deployment(id) else { return false };
        let Some(change) = deployment.changes.get(app).filter(|it| progress.beats(it.progress)) else { return false };
        let change = Change { progress: change.progress.best_of(progress), ..change.clone() };
        let mut deployment = Deployment::clone(deployment);
        deployment.changes.insert(app.clone(), change);
        deployment.progress_at = self.now();
        self.state.deployments.insert(id, Arc::new(deployment));
        true
    }

    /// Reports a placement failure once, until the app is fully healthy or changes.
    fn record_placement_failure(&mut self, id: &AppId, version: Version, reason: String) -> bool {
        let is_news =
            |it: &Arc<App>| !it.status_history.declined && it.target_version().is_some_and(|it| it.version == version);
        if !self.state.live_app(id).is_some_and(is_news) {
            return false;
        }
        self.change_app(id, |it| it.status_history.declined = true);
        self.event(Event::PlacementFailed { app: id.clone(), reason });
        true
    }

    fn expire(&mut self, id: DeploymentId, reason: String) -> bool {
        let Some(deployment) = self.state.deployments.get(&id).map(Arc::clone) else { return false };
        if self.state.fails_at(&deployment).is_none_or(|it| it > self.now()) {
            return false;
        }
        if deployment.observes_until.is_some() {
            self.finish_observing(&deployment);
        } else {
            self.fail(id, reason);
        }
        true
    }

    /// Fails a deployment and rolls it back if configured. During a canary, it always does.
    pub(super) fn fail(&mut self, id: DeploymentId, reason: String) {
        let Some(deployment) = self.state.deployments.get(&id).map(Arc::clone) else { return };
        let deployment = self.with_failures(&deployment);
        let canaries = only_canaries(&deployment);
        for (app, canary) in canaries.iter().flat_map(Deployment::canaries) {
            self.stop_canary_instances(app, canary);
        }
        let rolls_back = deployment.rolls_back || canaries.is_some();
        // A rollback is never undone, except for a canary that it inherited.
        let reverted = canaries.as_ref().filter(|_| deployment.is_rollback).unwrap_or(&*deployment);
        match rolls_back.then(|| self.rollback_targets(reverted)) {
            None => self.end_deployment(id, Outcome::Failed { reason, rolled_back_by: None }),
            Some(Ok(targets)) => {
                let by = self.next_deployment();
                let undone = self.rolled_back_versions(&deployment, &targets);
                let outcome = Outcome::Failed { reason: reason.clone(), rolled_back_by: Some(by) };
                self.revert(&deployment, targets, by, outcome);
                self.pin_rolled_back(&deployment, undone, &reason);
            }
            Some(Err(conflict @ (Rejected::ServiceInstances { .. } | Rejected::VolumeConflict(_)))) => {
                let rollback_conflict = Some(match conflict {
                    Rejected::ServiceInstances { app } => model::RollbackConflict::ServiceInstances { app },
                    _ => model::RollbackConflict::SharedVolume,
                });
                let deployment = Deployment { rollback_conflict, ..Deployment::clone(&deployment) };
                self.state.deployments.insert(id, Arc::new(deployment));
                self.end_deployment(id, Outcome::Failed { reason, rolled_back_by: None });
            }
            // Releases store these conflicts as text. A new one gets a code, as above.
            Some(Err(conflict)) => {
                let reason = StoredText::NotRolledBack { reason: &reason, conflict: &conflict }.render(self.state);
                self.end_deployment(id, Outcome::Failed { reason, rolled_back_by: None });
            }
        }
    }
}

impl Applier<'_> {
    /// Attaches the last failure of each unfinished app to a failed deployment.
    pub(super) fn with_failures(&mut self, deployment: &Deployment) -> Arc<Deployment> {
        let failures = deployment.changes.iter().filter(|(_, it)| !it.settled).filter_map(|(app, change)| {
            let failure = self.state.apps.get(app)?.last_failure.as_ref()?;
            (Some(failure.version) == change.to).then(|| (app.clone(), Arc::clone(failure)))
        });
        let failures = failures.take(FAILURES_KEPT).collect();
        let deployment = Arc::new(Deployment { failures, ..deployment.clone() });
        self.state.deployments.insert(deployment.id, Arc::clone(&deployment));
        deployment
    }
}

/// The placement for a new instance.
struct LaunchTarget {
    node: NodeId,
    ports: Vec<u16>,
    reservation: Option<InstanceId>,
}

/// An instance's allocation on its node.
pub(super) struct Allocation {
    pub(super) id: InstanceId,
    /// Its host ports.
    pub(super) ports: Vec<u16>,
    /// The reservation to reuse. If `None`, a resident instance creates its own.
    pub(super) reservation: Option<InstanceId>,
    /// The reservations of other apps that it mounts.
    pub(super) shared: model::SharedReservations,
    /// Additional disk space for its volumes.
    pub(super) extra_bytes: u64,
}

impl Counts {
    /// Returns whether enough verified instances remain if one stops.
    fn can_spare_one(&self, app: &App) -> bool {
        self.serving > app.target_version().map_or(0, |it| app.limits(it).0)
    }

    /// Returns whether enough healthy instances remain if one stops, verified or not.
    fn can_lose_one(&self, app: &App) -> bool {
        self.up > app.target_version().map_or(0, |it| app.limits(it).0)
    }

    /// Returns whether an instance on a draining node may stop.
    fn can_move_one(&self, app: &App, serves: bool) -> bool {
        let wanted = app.desired_count();
        let Some(moves) = app.target_version().map(|it| MigrationLimits::of(app, it)) else { return false };
        !app.is_rolling_out()
            && (!moves.launch_first || self.new > wanted)
            && (!serves || self.serving > moves.min_healthy)
    }

    /// Returns whether an instance is missing and the update limits allow another. A migrating instance allows one
    /// replacement.
    fn allow_one_more(&self, app: &App, aim: &AppVersion) -> bool {
        let (wanted, max_running) = (app.desired_count(), app.limits(aim).1);
        let replacing = app.is_rolling_out() && self.old > 0;
        if app.is_job() {
            return self.new < wanted && self.existing == 0;
        }
        if self.new < wanted {
            return !replacing || self.existing < max_running;
        }
        !app.is_rolling_out() && self.new - self.moving < wanted && self.existing < max_running
    }
}

/// Returns whether the node can accept an instance of this version with these host ports and extra disk space.
fn fits(node: &Node, aim: &AppVersion, ports: &[u16], extra_bytes: u64, now: ClusterTime) -> bool {
    let spec = &aim.spec;
    let mut needed = spec.run.resources;
    needed.disk_bytes = needed.disk_bytes.saturating_add(extra_bytes);
    let wanted: Vec<_> = spec.run.host_ports().collect();
    let as_wanted = |(port, (wanted, _)): (&u16, &(HostPortSpec, Protocol))| match wanted {
        HostPortSpec::Fixed(fixed) => fixed == port,
        _ => is_dynamic_port(node, *port),
    };
    let meets_none_before = |n: usize| {
        let before = ports[..n].iter().zip(&wanted);
        before.filter(|(port, _)| **port == ports[n]).all(|(_, (_, protocol))| !protocol.overlaps(wanted[n].1))
    };
    matches!(node.trust(now), Trust::Full | Trust::Trial { taken: false })
        && node.free().covers(&needed)
        && ports.len() == wanted.len()
        && ports.iter().zip(&wanted).all(as_wanted)
        && (0..ports.len()).all(meets_none_before)
        && ports.iter().zip(&wanted).all(|(port, (_, protocol))| node.port_holder(*port, *protocol).is_none())
}

/// Returns whether the port is in the node's dynamic range.
fn is_dynamic_port(node: &Node, port: u16) -> bool {
    (node.description.ports.first..=node.description.ports.last).contains(&port)
}
