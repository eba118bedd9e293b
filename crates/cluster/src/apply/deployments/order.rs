//! Deploy requests: idempotent app changes whose outcome the client waits for.
//!
//! A repeated request is applied only once. Its deployment covers every app in the request, including those whose
//! definition is unchanged but that are not running as desired. A request that matches a deployment in progress returns
//! that deployment.

use super::deploy::{Target, Targets};
use crate::apply::Changing;
use crate::command::{Order, Rejected};
use crate::scheduling::rollout;
use crate::state::State;
use model::{Answered, App, DeploymentId, GroupSpec, ONCE_KEPT, ONCE_MS, Once, PathId};

impl Changing<'_> {
    pub(crate) fn carry_out(&mut self, order: Order, groups: Vec<(PathId, Option<GroupSpec>)>) -> Result<(), Rejected> {
        let Order { apps, force, once, terms } = order;
        if let Some(before) = once.and_then(|it| self.state.answered(it)) {
            if once.is_some_and(|it| it.body != before.once.body) {
                return Err(Rejected::KeyTaken { deployment: before.deployment });
            }
            (self.applied.deployment, self.applied.repeated) = (Some(before.deployment), true);
            return Ok(());
        }
        for (spec, expect) in &apps {
            self.check_expectation(&spec.id, *expect)?;
        }
        let targets = apps.into_iter().map(|(spec, _)| Target::Spec(Box::new(spec), None)).collect();
        let mut targets = Targets { terms, groups, is_order: true, ..Targets::of(targets) };
        // Normalize first, or a repeated request would differ from the stored definitions.
        self.keep_service_ports(&mut targets);
        self.keep_addresses(&mut targets)?;
        self.sync_release_jobs(&mut targets)?;
        if let Some(id) = self.same_under_way(&targets.apps) {
            self.applied.deployment = Some(id);
        } else {
            self.deploy(targets, force)?;
        }
        if let (Some(once), Some(deployment)) = (once, self.applied.deployment) {
            self.remember(once, deployment);
        }
        Ok(())
    }

    /// Returns the deployment that is already rolling out all of these targets, if any.
    fn same_under_way(&self, targets: &[Target]) -> Option<DeploymentId> {
        let holder = |it: &Target| self.state.live_app(it.app())?.deployment.filter(|_| !self.is_change(it));
        let first = holder(targets.first()?)?;
        targets.iter().all(|it| holder(it) == Some(first)).then_some(first)
    }

    fn remember(&mut self, once: Once, deployment: DeploymentId) {
        let (now, index, state) = (self.now(), self.state.index, &mut *self.state);
        state.answered.insert(index, Answered { once, deployment, at: now });
        state.lookups.answered.insert(once.key, index);
        while let Some((index, oldest)) = state.answered.get_min().copied()
            && (state.answered.len() > ONCE_KEPT || oldest.at.plus_ms(ONCE_MS) <= now)
        {
            state.answered.remove(&index);
            // The key may have been reused since.
            if state.lookups.answered.get(&oldest.once.key) == Some(&index) {
                state.lookups.answered.remove(&oldest.once.key);
            }
        }
    }
}

impl State {
    /// Returns the result of the earlier request with this idempotency key, if it is still retained.
    pub fn answered(&self, once: Once) -> Option<Answered> {
        let answered = self.answered.get(self.lookups.answered.get(&once.key)?).copied();
        answered.filter(|it| it.at.plus_ms(ONCE_MS) > self.moment)
    }

    /// Returns whether an app runs exactly its desired instances on the desired version.
    pub(crate) fn runs_as_wanted(&self, app: &App) -> bool {
        // Evaluate it as a deployment would.
        let turning = App { deployment: Some(DeploymentId::FIRST), held: None, ..app.clone() };
        rollout::is_settled(self, &turning)
    }
}
