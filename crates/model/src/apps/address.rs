//! Service references: `${service.pay/worker}` in an environment variable expands to that app's address.
//!
//! References are resolved when a definition is accepted and stored in [`RunSpec::addresses`]. Agents receive the
//! expanded text.

use crate::RunSpec;
use std::collections::BTreeSet;

/// The prefix of a service reference, which ends at `}`.
const OPEN: &str = "${service.";

impl RunSpec {
    /// Returns the service names referenced by its environment variables.
    pub fn named_services(&self) -> BTreeSet<&str> {
        let of_pod = self.pod.iter().flat_map(|it| &it.containers).flat_map(|it| it.env.values());
        let names = self.env.values().chain(of_pod).flat_map(|it| it.split(OPEN).skip(1));
        names.filter_map(|it| it.split_once('}')).map(|(name, _)| name).collect()
    }

    /// Expands service references to their addresses.
    pub fn expand_addresses(&mut self) {
        let addresses = std::mem::take(&mut self.addresses);
        let of_pod = self.pod.iter_mut().flat_map(|it| &mut it.containers).flat_map(|it| it.env.values_mut());
        for value in self.env.values_mut().chain(of_pod).filter(|it| it.contains(OPEN)) {
            for (name, address) in &addresses {
                *value = value.replace(&format!("{OPEN}{name}}}"), address);
            }
        }
    }
}
