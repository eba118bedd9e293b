//! Checks that deploy requests with the same idempotency key start only one deployment, across retries and leader
//! changes.

use super::{Check, SimEvent};
use cluster::{Command, DeploymentId, Hash128};
use std::collections::BTreeMap;

/// The deployment of each idempotency key.
#[derive(Default)]
pub(super) struct Idempotency {
    deployments: BTreeMap<Hash128, DeploymentId>,
}

impl Check for Idempotency {
    fn name(&self) -> &'static str {
        "idempotency"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let Command::Deploy { request } = &taken.entry.command else { return Ok(()) };
        let (Some(once), Ok(applied)) = (request.once, &taken.result) else { return Ok(()) };
        let Some(deployment) = applied.deployment else { return Err("a deploy request has no deployment".to_owned()) };
        let first = *self.deployments.entry(once.key).or_insert(deployment);
        if first == deployment { Ok(()) } else { Err(format!("{deployment} repeats {first}")) }
    }
}
