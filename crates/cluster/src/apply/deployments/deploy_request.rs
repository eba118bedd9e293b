//! Deploy requests: idempotent app changes whose outcome the client waits for.
//!
//! A repeated request is applied only once. Its deployment covers every app in the request, including those whose
//! definition is unchanged but that are not running as desired. A request that matches a deployment in progress returns
//! that deployment.

use crate::apply::Applier;
use crate::apply::targets::{Cause, Target, Targets};
use crate::command::{DeployCommand, Rejected};
use crate::scheduling::rollout;
use crate::state::State;
use model::{
    App, CompletedRequest, DeploymentId, GroupSpec, IDEMPOTENCY_KEYS_MAX, IDEMPOTENCY_TTL_MS, IdempotencyKey, PathId,
};

impl Applier<'_> {
    pub(crate) fn apply_deploy_request(
        &mut self,
        request: DeployCommand,
        groups: Vec<(PathId, Option<GroupSpec>)>,
    ) -> Result<(), Rejected> {
        self.deploy_with(request, Targets { cause: Cause::Request, groups, ..Targets::default() })
    }

    /// Deploys the requested apps together with other targets, which also give the cause.
    pub(super) fn deploy_with(&mut self, mut request: DeployCommand, others: Targets) -> Result<(), Rejected> {
        let password_events = self.add_passwords(std::mem::take(&mut request.passwords))?;
        self.deploy_requested_apps(request, others)?;
        if !self.applied.repeated {
            self.applied.events.extend(password_events);
        }
        Ok(())
    }

    fn deploy_requested_apps(&mut self, request: DeployCommand, others: Targets) -> Result<(), Rejected> {
        let DeployCommand { apps, force, once, options, passwords: _ } = request;
        if let Some(before) = once.and_then(|it| self.state.completed_request(it)) {
            if once.is_some_and(|it| it.body != before.once.body) {
                return Err(Rejected::KeyTaken { deployment: before.deployment });
            }
            (self.applied.deployment, self.applied.repeated) = (Some(before.deployment), true);
            return Ok(());
        }
        for (spec, expect) in &apps {
            self.check_expectation(&spec.id, *expect)?;
        }
        let defined: Vec<_> = apps.iter().map(|(spec, _)| spec.id.clone()).collect();
        let mut targets = Targets { options, ..others };
        targets.apps.extend(apps.into_iter().map(|(spec, _)| Target::Spec(Box::new(spec), None)));
        // Normalize first, or a repeated request would differ from the stored definitions.
        self.keep_service_ports(&mut targets);
        if targets.cause.is_directory() {
            self.keep_digests(&mut targets);
        }
        self.resolve_addresses(&mut targets)?;
        self.sync_release_jobs(&mut targets)?;
        if let Some(id) = self.matching_deployment(&targets) {
            self.applied.deployment = Some(id);
        } else {
            self.deploy(targets, force)?;
        }
        for app in &defined {
            self.confirm_dropped_settings(app);
        }
        if let (Some(once), Some(deployment)) = (once, self.applied.deployment) {
            self.record_idempotency_key(once, deployment);
        }
        Ok(())
    }

    /// Returns the deployment that is already rolling out all of these targets, if any.
    fn matching_deployment(&self, targets: &Targets) -> Option<DeploymentId> {
        let unchanged = |target: &Target| {
            let app = self.state.live_app(target.app())?;
            let is_same_removal = matches!(target, Target::Removed(_)) && self.state.awaits_removal(app);
            (is_same_removal || !self.is_change(target)).then_some(app)
        };
        let is_done = |it: &App| targets.cause.is_directory() && it.deployment.is_none() && self.state.is_converged(it);
        let open = targets.apps.iter().map(unchanged).filter(|app| !app.is_some_and(|it| is_done(it)));
        let mut holders = open.map(|app| app?.deployment);
        let first = holders.next()?.filter(|_| targets.renewed.is_empty())?;
        holders.all(|it| it == Some(first)).then_some(first)
    }

    fn record_idempotency_key(&mut self, once: IdempotencyKey, deployment: DeploymentId) {
        let (now, index, state) = (self.now(), self.state.index, &mut *self.state);
        state.completed_requests.insert(index, CompletedRequest { once, deployment, at: now });
        state.lookups.idempotency_keys.insert(once.key, index);
        while let Some((index, oldest)) = state.completed_requests.get_min().copied()
            && (state.completed_requests.len() > IDEMPOTENCY_KEYS_MAX || oldest.at.plus_ms(IDEMPOTENCY_TTL_MS) <= now)
        {
            state.completed_requests.remove(&index);
            // The key may have been reused since.
            if state.lookups.idempotency_keys.get(&oldest.once.key) == Some(&index) {
                state.lookups.idempotency_keys.remove(&oldest.once.key);
            }
        }
    }
}

impl State {
    /// Returns the result of the earlier request with this idempotency key, if it is still retained.
    pub fn completed_request(&self, once: IdempotencyKey) -> Option<CompletedRequest> {
        let completed_requests = self.completed_requests.get(self.lookups.idempotency_keys.get(&once.key)?).copied();
        completed_requests.filter(|it| it.at.plus_ms(IDEMPOTENCY_TTL_MS) > self.moment)
    }

    /// Returns whether an app runs exactly its desired instances on the desired version.
    pub(crate) fn is_converged(&self, app: &App) -> bool {
        // Evaluate it as a deployment would.
        let turning = App { deployment: Some(DeploymentId::FIRST), held: None, ..app.clone() };
        rollout::is_settled(self, &turning)
    }
}
