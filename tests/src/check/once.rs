//! Checks that deploy requests with the same idempotency key start only one deployment, across retries and leader
//! changes.

use super::{Check, Fact};
use cluster::{Command, DeploymentId, Sum};
use std::collections::BTreeMap;

/// The deployment of each idempotency key.
#[derive(Default)]
pub(super) struct Once {
    carried_out: BTreeMap<Sum, DeploymentId>,
}

impl Check for Once {
    fn name(&self) -> &'static str {
        "idempotency"
    }

    fn see(&mut self, fact: &Fact<'_>) -> Result<(), String> {
        let Fact::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let Command::Deploy { order } = &taken.entry.command else { return Ok(()) };
        let (Some(once), Ok(applied)) = (order.once, &taken.result) else { return Ok(()) };
        let Some(deployment) = applied.deployment else { return Err("a deploy request has no deployment".to_owned()) };
        let first = *self.carried_out.entry(once.key).or_insert(deployment);
        if first == deployment { Ok(()) } else { Err(format!("{deployment} repeats {first}")) }
    }
}
