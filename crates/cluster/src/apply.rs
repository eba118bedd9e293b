//! Applies log entries to the state.
//!
//! Every server applies the same entries in the same order and must reach the same state. Code here may depend only on
//! the state and the entry, never on a clock or randomness. A rejected entry changes only the index and the time:
//! [`State::apply`] undoes it, so a command may fail after it has changed the state.
//!
//! Any message that is stored in the state is part of the format. Store a new reason as a code; see `stored_text`.

mod admission;
mod certificates;
mod costs;
pub(crate) mod deployments;
mod environments;
mod execute;
mod history;
mod image_pulls;
pub(crate) mod job_runs;
mod locks;
pub(crate) mod membership;
mod mutes;
mod notifications;
mod operations;
mod policy_enforcement;
mod report;
mod routes;
mod secrets;
mod service_names;
mod service_ports;
mod services;
mod sleep;
mod start_failures;
pub(crate) mod storage;
mod stored_images;
mod stored_text;
mod targets;
mod tokens;

pub use membership::orphans::MAX_ORPHANS;

pub use deployments::tree::KEPT_TREE_VERSIONS;
pub use deployments::versions::KEPT_VERSIONS;
pub use membership::moves::MoveBlocker;

use crate::command::{Applied, Command, Entry, Principal, Rejected};
use crate::event::Event;
use crate::state::State;
use crate::state::format_version::{
    FAILURE_CODES, JOB_GATES, NO_BACKOFF_ON_HOST_FAILURE, SHARED_BACKOFF, UNDO_ALL_COMMANDS,
};
use crate::state::routes::RouteIndex;
use job_runs::jobs::AttemptResult;
use membership::adopt::AdoptedBy;
use model::{
    App, AppId, ClusterId, ClusterTime, Comparison, Condition, Deployment, DeploymentId, FailedInstance, Failure,
    FailureCode, Goal, Hash128, Instance, InstanceId, Node, NodeId, Outcome, PathId, Reservation, Settings,
    StartFailureCause, StopReason, TerminationKind, Timestamp, Version, VersionFailure,
};
use std::collections::BTreeSet;
use std::sync::Arc;
use stored_text::StoredText;

/// Number of deployments retained. The oldest finished ones are dropped first.
pub const KEPT_DEPLOYMENTS: usize = 1_000;

impl State {
    /// Applies one log entry.
    ///
    /// # Errors
    ///
    /// Returns the rejection for the caller, which is the same on every server.
    ///
    /// # Panics
    ///
    /// Panics if the entry's index does not increase. The log or the caller is then broken, and continuing would make
    /// the servers diverge.
    pub fn apply(&mut self, entry: Entry) -> Result<Applied, Rejected> {
        assert!(entry.index > self.index, "entry {} after {}: the log goes backwards", entry.index, self.index);
        self.index = entry.index;
        self.time = entry.time;
        // 0 is reserved for state that has no cluster time yet.
        self.moment = self.moment.max(entry.moment).max(ClusterTime(1));
        self.check_access(&entry.principal, &entry.command)?;
        let checkpoint = self.needs_checkpoint(&entry.command).then(|| self.clone());
        let applied = Applied { index: entry.index, ..Applied::default() };
        let mut change = Applier::new(self, applied, entry.principal);
        let result = change.dispatch(entry.command);
        // A repeated request gets the original's result, and must not change anything either.
        if let Some(checkpoint) = checkpoint.filter(|_| result.is_err() || change.applied.repeated) {
            *change.state = checkpoint;
        }
        result?;
        change.fail_crashed_canaries();
        change.undo_refused_images();
        change.record_drift_authors();
        change.update_sleep();
        change.update_volumes();
        change.review_lost_instances();
        change.update_operations();
        change.update_status_histories();
        Ok(change.applied)
    }

    /// Changes a state that no log has produced yet, or a copy of one, and discards the events.
    fn change_directly(&mut self, change: impl FnOnce(&mut Applier<'_>)) {
        change(&mut Applier::new(self, Applied::default(), Principal::Leader));
    }

    /// Returns whether to keep a copy of the state, so that the command can be undone. The copy is cheap, but every
    /// change then has to copy the tree nodes that the two states share.
    fn needs_checkpoint(&self, command: &Command) -> bool {
        match command {
            // These are most of the log. They skip what is no longer valid, and are rejected only if that is everything.
            Command::Report { .. } | Command::ReportPull { .. } | Command::Execute { .. } => false,
            Command::Deploy { .. } | Command::Apply { .. } | Command::PutEnvironment { .. } => true,
            _ => self.supports(UNDO_ALL_COMMANDS),
        }
    }
}

/// The context for applying one entry: the state and the results so far.
struct Applier<'a> {
    state: &'a mut State,
    applied: Applied,
    /// Counts the ids derived from this entry.
    ordinal: u32,
    /// The apps affected so far.
    touched: BTreeSet<AppId>,
    /// The apps that a directory prunes in this entry. Their removal is not drift.
    pruned: BTreeSet<AppId>,
    /// The apps whose canary lost an instance to a crash in this entry.
    crashed_canaries: BTreeSet<AppId>,
    /// The databases that refused their image in this entry.
    refused_images: BTreeSet<AppId>,
    /// The apps and nodes whose waiting operations must be reviewed.
    changed_claims: BTreeSet<model::operation::Subject>,
    /// The caller.
    principal: Principal,
}

impl<'a> Applier<'a> {
    fn new(state: &'a mut State, applied: Applied, principal: Principal) -> Self {
        let (touched, pruned, crashed_canaries) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        Self {
            state,
            applied,
            ordinal: 0,
            touched,
            pruned,
            crashed_canaries,
            refused_images: BTreeSet::new(),
            changed_claims: BTreeSet::new(),
            principal,
        }
    }

    fn dispatch(&mut self, command: Command) -> Result<(), Rejected> {
        match command {
            Command::Bootstrap { cluster } => self.bootstrap(cluster),
            Command::Configure { settings } => self.configure(settings),
            Command::PutApps { apps, force } => self.put_apps(apps, force),
            Command::ScaleApps { apps, force } => self.scale_apps(&apps, force),
            Command::Autoscale { app, from, to, readings } => self.autoscale(&app, from, to, readings),
            Command::ChangeSleep { change } => self.change_sleep(change),
            Command::RestartApp { app, force } => self.restart_app(&app, force),
            Command::RemoveApp { app, force } => self.remove_app(&app, force),
            Command::RestoreApp { app, version, pin, force } => {
                self.restore_apps(&[(app, version)], pin.as_ref(), force)
            }
            Command::RestoreApps { apps, pin, force } => self.restore_apps(&apps, pin.as_ref(), force),
            Command::PutGroup { update, absent, force } => self.put_group(update, absent, force),
            Command::ScaleGroup { group, factor_ppm, force } => self.scale_group(&group, factor_ppm, force),
            Command::RestoreGroup { group, version, force } => self.restore_group(&group, version, force),
            Command::RemoveGroup { group, force } => self.remove_group(&group, force),
            Command::RollBack { deployment } => self.roll_back(deployment),
            Command::Cancel { deployment } => self.cancel(deployment),
            Command::Deploy { mut request } => {
                request.apps.iter_mut().for_each(|(spec, _)| self.keep_preview_record(spec));
                self.apply_deploy_request(*request, Vec::new())
            }
            Command::Apply { request } => self.apply_directory(&request),
            Command::PutEnvironment { path, options, request } => self.put_environment(path, options, *request),
            Command::EndEnvironment { path } => self.end_environment(&path),
            Command::Pause { deployment } => self.pause(deployment),
            Command::Continue { deployment } => self.resume(deployment),
            Command::JudgeCanary { deployment, app, since, verdict } => {
                self.judge_canary(deployment, &app, since, *verdict)
            }
            Command::PromoteCanaries { deployment, one_step } => self.promote_canaries(deployment, one_step),
            Command::Kill { instances, scale, force, wipe } => self.kill(&instances, scale, force, wipe),
            Command::ChangeVolumes { change } => self.change_volumes(change),
            Command::ChangeOperation { change } => self.change_operation(*change),
            Command::ResetBackoff { app } => self.reset_backoff(&app),
            Command::SetMaintenance { app, maintenance } => self.set_maintenance(&app, maintenance),
            Command::Lock { path, options } => self.lock(path, options),
            Command::Pin { app, options } => self.pin(&app, options),
            Command::Unlock { lock, broken } => self.unlock(lock, broken),
            Command::RecordExec { instance, command } => self.record_exec(instance, command),
            Command::AddToken { options } => self.add_token(options),
            Command::RevokeToken { name } => self.revoke_token(&name),
            Command::LogOut { everywhere } => self.log_out(everywhere),
            Command::SetSecret { path, sealed, restart, force } => self.set_secret(path, sealed, restart, force),
            Command::RemoveSecret { path } => self.remove_secret(path),
            Command::RenewCertificate { name } => {
                self.request_renewal(name);
                Ok(())
            }
            Command::ChangeCertificates { change } => self.change_certificates(*change),
            Command::AddImage { name, image } => self.add_image(name, *image),
            Command::ChangeImages { change } => self.change_images(change),
            Command::ChangeLedger { channel, change } => self.change_ledger(channel, *change),
            Command::RecordCosts { monthly } => self.record_costs(&monthly),
            Command::SetNodeDefaults { change } => self.set_node_defaults(*change),
            Command::SetRunPolicy { path, policy } => self.set_run_policy(path, policy),
            Command::AddRelease { project, release } => self.add_release(project, *release),
            Command::AddPerfReport { app, report } => {
                self.add_perf_report(app, *report);
                Ok(())
            }
            Command::Compare {} => {
                self.compare();
                Ok(())
            }
            Command::Compared { member, index, sum } => self.record_checksum(member, index, sum),
            Command::Announce { member, format_version } => self.record_format_support(member, format_version),
            Command::RaiseFormatVersion { format_version } => self.raise_format_version(format_version),
            Command::InviteMember { member } => self.reserve_member_id(member),
            Command::AddMembers { members } => self.add_members(members),
            Command::RemoveMember { member } => self.remove_member(member),
            Command::Revoke { agent } => {
                self.revoke(agent);
                Ok(())
            }
            Command::Register { node } => self.register(node),
            Command::MarkLost { node } => self.mark_lost(&node),
            Command::SetBreakerNodes { lost } => self.set_breaker_nodes(lost),
            Command::Degrade { node, reason, consul_error, clock } => self.degrade(&node, reason, consul_error, clock),
            Command::Cordon { node, options } => self.cordon(&node, options),
            Command::Move { instances } => self.mark_to_move(&instances),
            Command::RemoveNode { node } => self.remove_node(&node),
            Command::RegisterGateway { agent, info } => self.register_gateway(agent, info),
            Command::Mute { problem, until, reason } => self.mute(problem, until, reason),
            Command::Unmute { problem } => self.unmute(&problem),
            Command::ApproveEdge { agent, approved } => self.approve_edge(agent, approved),
            Command::RemoveGateway { node } => self.remove_gateway(&node),
            Command::ReportUnassigned { node, unassigned } => self.update_orphans(&node, &unassigned),
            Command::ReportInventory { node, unassigned, inventory } => {
                self.record_inventory(&node, &unassigned, inventory.map(|it| *it))
            }
            Command::RemoveOrphans { instances } => self.remove_orphans(&instances),
            Command::AdoptOrphans { app, adoptions } => self.adopt(&app, adoptions, AdoptedBy::User),
            Command::Report { node, observations, destroyed } => self.report(&node, observations, &destroyed),
            Command::ReportPull { node, result } => self.report_pull(&node, result),
            Command::Execute { steps } => self.execute(steps),
        }
    }

    fn bootstrap(&mut self, cluster: ClusterId) -> Result<(), Rejected> {
        if self.state.cluster != ClusterId::default() {
            return Err(Rejected::NoChange);
        }
        self.state.cluster = cluster;
        Ok(())
    }

    fn configure(&mut self, settings: Settings) -> Result<(), Rejected> {
        if self.state.settings == settings {
            return Err(Rejected::NoChange);
        }
        self.state.settings = settings;
        self.state.count_chosen_service_ports();
        self.state.routes = RouteIndex::of(self.state);
        Ok(())
    }

    fn record_format_support(&mut self, member: u64, format_version: u32) -> Result<(), Rejected> {
        if self.state.supported_formats.insert(member, format_version) == Some(format_version) {
            Err(Rejected::NoChange)
        } else {
            Ok(())
        }
    }

    fn compare(&mut self) {
        self.state.comparison = Comparison { index: self.state.index, asked: self.now(), sums: imbl::OrdMap::new() };
    }

    fn record_checksum(&mut self, member: u64, index: u64, sum: Hash128) -> Result<(), Rejected> {
        let known = &mut self.state.comparison;
        if known.index != index || known.sums.contains_key(&member) || !self.state.members.contains_key(&member) {
            return Err(Rejected::NoChange);
        }
        known.sums.insert(member, sum);
        Ok(())
    }

    fn raise_format_version(&mut self, format_version: u32) -> Result<(), Rejected> {
        if format_version <= self.state.format_version() {
            return Err(Rejected::NoChange);
        }
        let had_job_gates = self.state.supports(JOB_GATES);
        self.state.format_version = format_version;
        if !had_job_gates && self.state.supports(JOB_GATES) {
            self.state.block_unreleased_apps();
        }
        self.touch_apps_with_volumes();
        self.track_everything();
        Ok(())
    }

    fn reset_backoff(&mut self, app: &AppId) -> Result<(), Rejected> {
        let mut app = self.live_app(app)?;
        app.backoff = model::Backoff::default();
        self.event(Event::BackoffReset { app: app.id.clone() });
        self.put_app(app);
        Ok(())
    }

    /// Stops instances and, with `scale`, lowers their apps' counts to match. Shortens the grace period of those
    /// already stopping.
    fn kill(&mut self, instances: &[InstanceId], scale: bool, force: bool, wipe: bool) -> Result<(), Rejected> {
        let mut victims: Vec<Arc<Instance>> = instances
            .iter()
            .filter_map(|it| self.state.instances.get(it))
            .filter(|it| it.is_desired())
            .map(Arc::clone)
            .collect();
        victims.sort_by_key(|it| it.id);
        victims.dedup_by_key(|it| it.id);
        // Locks protect volume data, which cannot be replaced like an instance.
        for victim in victims.iter().filter(|it| wipe && it.reservation.is_some()) {
            self.check_lock(&PathId::from(&victim.app))?;
        }
        if scale {
            self.scale_down_by(&victims, force)?;
        }
        for instance in instances {
            self.expedite_stop(*instance);
        }
        for victim in victims {
            self.applied.killed.push(victim.id);
            if let Some(reservation) = victim.reservation.filter(|_| wipe) {
                self.mark_reservation_for_deletion(reservation);
            }
            self.stop(&victim, StopReason::Killed);
        }
        Ok(())
    }

    /// Records that a user ran a command in an instance.
    fn record_exec(&mut self, id: InstanceId, command: String) -> Result<(), Rejected> {
        let instance = self.state.instances.get(&id).filter(|it| it.condition == Condition::Running).map(Arc::clone);
        let instance = instance.ok_or(Rejected::NotRunning { instance: id })?;
        if self.state.wakes_on_request() {
            self.postpone_suspension(&BTreeSet::from([instance.app.clone()]));
        }
        self.event(Event::InstanceExec { instance, command });
        Ok(())
    }

    fn set_node_defaults(&mut self, change: model::DefaultsChange) -> Result<(), Rejected> {
        if change.recovery.is_some() && self.state.node_defaults.recovery.is_none() {
            // An older agent would store its backups unencrypted, and take encrypted ones for damaged.
            if let Some(old) = self.state.nodes().find(|node| !node.description.encrypts_backups()) {
                return Err(Rejected::InvalidDefaults(model::DefaultsError::OldAgent(old.id().clone())));
            }
        }
        let changed = self.state.node_defaults.changed(change).map_err(Rejected::InvalidDefaults)?;
        self.state.check_domain(&changed).map_err(Rejected::InvalidDefaults)?;
        let is_new = |path: &&model::PathId| self.state.node_defaults.previews.users_secret() != Some(*path);
        if let Some(path) = changed.previews.users_secret().filter(is_new).filter(|it| self.state.secret(it).is_none())
        {
            return Err(Rejected::NoSecret { path: path.clone() });
        }
        self.state.node_defaults = Arc::new(changed);
        self.match_ledgers_to_channels();
        Ok(())
    }

    fn event(&mut self, event: Event) {
        self.applied.events.push(event);
    }

    /// Returns the cluster time, for measuring durations.
    fn now(&self) -> ClusterTime {
        self.state.moment
    }

    /// Returns the wall-clock time, for display and for dates.
    fn time(&self) -> Timestamp {
        self.state.time
    }

    /// Returns a new version: the current time, kept strictly increasing even if clocks go backward.
    fn new_version(&mut self) -> Version {
        self.state.newest_version = self.time().max(self.state.newest_version.plus_ms(1));
        self.state.newest_version
    }

    fn next_ordinal(&mut self) -> u32 {
        self.ordinal += 1;
        self.ordinal - 1
    }

    fn next_deployment(&mut self) -> DeploymentId {
        let ordinal = self.next_ordinal();
        DeploymentId::derive(self.state.cluster, self.state.index, ordinal)
    }

    /// Returns a mutable copy of an app that is not being removed.
    fn live_app(&self, id: &AppId) -> Result<App, Rejected> {
        self.state.live_app(id).map(|it| App::clone(it)).ok_or_else(|| Rejected::NoApp { app: id.clone() })
    }

    fn touch(&mut self, app: &AppId) {
        if !self.touched.contains(app) {
            self.touched.insert(app.clone());
        }
    }

    /// Updates the status history of each affected app.
    fn update_status_histories(&mut self) {
        let now = (self.time(), self.now());
        for id in std::mem::take(&mut self.touched) {
            let Some(app) = self.state.apps.get(&id) else { continue };
            let (whole, before) = (self.state.is_fully_healthy(app), app.status_history);
            if whole != before.whole || before.since == Timestamp(0) {
                self.change_app(&id, |app| app.status_history.set_healthy(whole, now));
            }
        }
    }

    fn put_app(&mut self, app: App) {
        self.touch(&app.id);
        let app = Arc::new(app);
        let before = self.state.apps.insert(app.id.clone(), Arc::clone(&app));
        self.state.index_definition(before.as_ref().and_then(|it| it.desired()), app.desired());
        if before
            .is_some_and(|it| !Arc::ptr_eq(&it.current, &app.current) || it.held != app.held || it.gate != app.gate)
        {
            self.state.lookups.instance_indexes.update_definition(&app, &self.state.instances, &self.state.nodes);
        }
    }

    /// Changes an app in place, if it exists. Copies it only if a view still shares it.
    fn change_app(&mut self, id: &AppId, change: impl FnOnce(&mut App)) {
        self.touch(id);
        let state = &mut *self.state;
        let Some(app) = state.apps.get_mut(id) else { return };
        let (current, held, aim) = (Arc::clone(&app.current), app.held, app.target_version().map(|it| it.version));
        let before = (!app.removing).then(|| Arc::clone(&current));
        let app = Arc::make_mut(app);
        change(app);
        let after = (!app.removing).then(|| Arc::clone(&app.current));
        if !Arc::ptr_eq(&current, &app.current) || held != app.held || aim != app.target_version().map(|it| it.version)
        {
            state.lookups.instance_indexes.update_definition(app, &state.instances, &state.nodes);
        }
        self.state.index_definition(before.as_ref().map(|it| &it.spec), after.as_ref().map(|it| &it.spec));
    }

    fn put_node(&mut self, node: Node) {
        let id = node.id().clone();
        self.state.capacity.replace(self.state.nodes.get(&id).map(AsRef::as_ref), Some(&node));
        self.state.lookups.put_node(&node);
        let node = Arc::new(node);
        let before = self.state.nodes.insert(id, Arc::clone(&node));
        self.state.reindex_node(before.as_deref(), &node);
        if before.is_some_and(|it| it.lost_at() != node.lost_at()) {
            let there = node.instances.iter().filter_map(|it| self.state.instances.get(it));
            self.touched.extend(there.map(|it| it.app.clone()));
        }
    }

    fn put_instance(&mut self, instance: Instance) -> Arc<Instance> {
        self.touch(&instance.app);
        self.touch_owners(&instance);
        let instance = Arc::new(instance);
        let before = self.state.instances.insert(instance.id, Arc::clone(&instance));
        self.state.index_instance(before.as_deref(), Some(&instance));
        instance
    }

    /// Changes a node in place; does nothing if it is gone.
    fn change_node(&mut self, id: &NodeId, change: impl FnOnce(&mut Node)) {
        if let Some(node) = self.state.nodes.get(id) {
            let mut node = Node::clone(node);
            change(&mut node);
            self.put_node(node);
        }
    }

    /// Sets an instance's goal to stop.
    fn stop(&mut self, instance: &Instance, reason: StopReason) {
        let mut instance = instance.clone();
        instance.goal = Goal::Stop(reason);
        if reason == StopReason::Stuck {
            let message = format!("Task was killed since it did not start in time. Last news: {}", instance.message);
            self.count_failure(&instance, TerminationKind::NotStarted, None, &message);
            let words = instance.message.clone();
            self.record_start_failure(&instance, StartFailureCause::Time, &words);
        }
        if reason == StopReason::Unhealthy {
            let cause = instance.checks.iter().find_map(|it| it.last_failure_cause.clone()).unwrap_or_default();
            let message = format!("Task was killed since health check failed. Reason: {cause}");
            self.count_failure(&instance, TerminationKind::Unhealthy, None, &message);
        }
        let tried = match reason {
            StopReason::Killed => Some(AttemptResult::stopped(StoredText::KilledByUser.render(self.state))),
            StopReason::Stuck => {
                Some(AttemptResult { has_run: false, ..AttemptResult::failed("it did not start in time".to_owned()) })
            }
            StopReason::Lost => Some(AttemptResult::failed(format!("node {} was lost", instance.node))),
            StopReason::Overdue => {
                let message = StoredText::AttemptTimedOut.render(self.state);
                self.count_failure(&instance, TerminationKind::Failed, None, &message);
                Some(AttemptResult::failed(message))
            }
            _ => None,
        };
        let instance = self.put_instance(instance);
        self.event(Event::InstanceStopping { instance: Arc::clone(&instance) });
        if let Some(tried) = tried {
            self.finish_attempt(&instance, tried);
        }
    }

    /// Cuts the grace period of a stopping instance to the minimum.
    fn expedite_stop(&mut self, id: InstanceId) {
        let is_ending = |it: &&Arc<Instance>| it.goal != Goal::Run && !it.has_ended() && !it.expedited;
        if let Some(instance) = self.state.instances.get(&id).filter(is_ending) {
            let instance = self.put_instance(Instance { expedited: true, ..Instance::clone(instance) });
            self.event(Event::InstanceReassigned { instance });
        }
    }

    /// Records an instance's failure and backs off the app's next launch.
    fn count_failure(&mut self, instance: &Instance, kind: TerminationKind, exit_code: Option<i64>, message: &str) {
        let (time, now) = (self.time(), self.now());
        let Some(app) = self.state.apps.get(&instance.app) else { return };
        let mut app = App::clone(app);
        let volume = instance.reservation.filter(|_| kind == TerminationKind::NotStarted);
        let code = volume.and_then(|volume| FailureCode::from_agent_message(message, volume));
        let code = code.filter(|_| self.state.supports(FAILURE_CODES));
        let code = code.or_else(|| self.note_refused_image(&app, instance, exit_code));
        let failure = Arc::new(Failure {
            instance: instance.id,
            node: instance.node.clone(),
            kind,
            exit_code,
            text: if code.is_some() { String::new() } else { message.to_owned() },
            code,
            at: time,
            version: instance.version,
            evidence: None,
        });
        app.last_failure = Some(failure);
        if app.is_current(instance) {
            let (policy, launched) = (&app.current.spec.policy, instance.launched);
            // Count simultaneous failures once. Otherwise a Docker crash under fifty instances would cause minutes of
            // backoff.
            let is_counted = self.state.supports(SHARED_BACKOFF) && app.backoff.is_same_incident(launched, now);
            // An instance that vanishes on every start still backs off.
            let is_blameless = self.state.supports(NO_BACKOFF_ON_HOST_FAILURE)
                && kind == TerminationKind::Vanished
                && app.backoff.is_outlived(policy, launched, now);
            if !is_counted && !is_blameless {
                app.backoff = app.backoff.after_failure(policy, launched, now);
            }
            app.status_history
                .record_failure(FailedInstance::of(instance, app.required_checks(instance).0, kind, now), (time, now));
        }
        self.put_app(app);
        self.fail_observers_of(instance, message);
        self.count_canary_failure(instance, kind);
    }

    /// Removes an instance whose container is gone and frees its resources.
    fn remove_instance(&mut self, instance: &Arc<Instance>) {
        self.state.index_instance(Some(instance), None);
        self.state.instances.remove(&instance.id);
        if let Some(app) = self.state.apps.get(&instance.app) {
            let mut app = App::clone(app);
            app.instances.remove(&instance.id);
            self.put_app(app);
        }
        self.change_node(&instance.node, |node| {
            node.used = node.used.minus(&instance.resources);
            node.instances.remove(&instance.id);
            for port in &instance.ports {
                node.release_port(*port, instance.id);
            }
            node.hold_ports_of_orphans();
        });
        self.end_trial(instance);
        if let Some(reservation) = instance.reservation {
            self.free_reservation(reservation, instance.id);
        }
        self.release_shared_volumes(instance);
        self.event(Event::InstanceRemoved { instance: Arc::clone(instance) });
    }

    /// Releases a reservation so that it can be reused or destroyed.
    fn free_reservation(&mut self, id: InstanceId, holder: InstanceId) {
        let Some(reservation) = self.state.reservations.get(&id).filter(|it| it.holder == Some(holder)) else { return };
        let reservation = Arc::new(Reservation { holder: None, ..Reservation::clone(reservation) });
        self.state.reservations.insert(id, Arc::clone(&reservation));
        if reservation.pending_removal {
            self.event(Event::ReservationChanged { reservation });
        }
    }

    /// Detaches a reservation from its app and marks it for deletion.
    fn mark_reservation_for_deletion(&mut self, id: InstanceId) {
        let Some(reservation) = self.state.reservations.get(&id).filter(|it| !it.pending_removal) else { return };
        let reservation = Arc::new(Reservation { pending_removal: true, ..Reservation::clone(reservation) });
        if let Some(app) = self.state.apps.get(&reservation.app) {
            let mut app = App::clone(app);
            app.reservations.remove(&id);
            self.put_app(app);
        }
        self.state.reservations.insert(id, Arc::clone(&reservation));
        self.event(Event::ReservationChanged { reservation });
    }

    /// Removes a reservation whose volumes were destroyed and frees its disk space.
    fn forget_reservation(&mut self, id: InstanceId) {
        let Some(reservation) = self.state.reservations.remove(&id) else { return };
        self.change_node(&reservation.node, |node| {
            node.reservations.remove(&id);
            node.used.disk_bytes = node.used.disk_bytes.saturating_sub(reservation.disk_bytes);
        });
        self.event(Event::ReservationChanged { reservation });
    }

    /// Ends a deployment and unlocks its apps. A failure is recorded on their versions.
    fn end_deployment(&mut self, id: DeploymentId, outcome: Outcome) {
        let Some(deployment) = self.state.deployments.get(&id) else { return };
        let mut deployment = Deployment::clone(deployment);
        let failing = VersionFailure::of(&outcome);
        let mut unfinished = Vec::new();
        for (app, change) in &deployment.changes {
            let Some(record) = self.state.apps.get(app) else { continue };
            let holds = record.deployment == Some(id);
            // Completed changes count as failed only if they are rolled back.
            let failed = failing.filter(|it| !change.settled || *it == VersionFailure::RolledBack).zip(change.to);
            let failed = failed.filter(|(_, to)| record.origins.get(to).is_some_and(|it| it.deployment == id));
            if !holds && failed.is_none() {
                continue;
            }
            if holds && change.runs && !change.settled && !matches!(outcome, Outcome::Superseded { .. }) {
                unfinished.push(app.clone());
            }
            self.change_app(app, |app| {
                if holds {
                    (app.deployment, app.held, app.image_pulls) = (None, None, None);
                }
                if let Some((failing, to)) = failed
                    && let Some(arrival) = app.origins.get_mut(&to)
                {
                    arrival.failed = Some(failing);
                }
            });
        }
        self.state.active.remove(&id);
        deployment.abort_canaries();
        deployment.outcome = Some(outcome);
        deployment.ended_at = Some(self.time());
        self.forget_pruned_apps(&deployment);
        let deployment = Arc::new(deployment);
        self.state.deployments.insert(id, Arc::clone(&deployment));
        self.state.lookups.ended.insert(id);
        self.event(Event::DeploymentEnded { deployment });
        for job in unfinished {
            self.end_run(&job, AttemptResult::stopped(StoredText::DeploymentEnded.render(self.state)));
        }
        self.prune_deployments();
    }

    fn prune_deployments(&mut self) {
        while self.state.deployments.len() > KEPT_DEPLOYMENTS {
            let Some(oldest) = self.state.lookups.ended.remove_min() else { return };
            self.state.deployments.remove(&oldest);
        }
    }
}
