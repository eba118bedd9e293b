//! Names of services in definitions: `${service.pay/worker}` in a variable stands for where that app is found.
//!
//! They are looked up when a definition is accepted, and kept with it in [`RunSpec::addresses`]; agents are told the text.

use super::RunSpec;
use std::collections::BTreeSet;

/// What stands before the name of a service. A curly bracket ends it.
const OPEN: &str = "${service.";

impl RunSpec {
    /// The services that its variables name, as they stand between the brackets.
    pub fn named_services(&self) -> BTreeSet<&str> {
        let of_pod = self.pod.iter().flat_map(|it| &it.containers).flat_map(|it| it.env.values());
        let names = self.env.values().chain(of_pod).flat_map(|it| it.split(OPEN).skip(1));
        names.filter_map(|it| it.split_once('}')).map(|(name, _)| name).collect()
    }

    /// Puts the addresses in place of the names.
    pub fn put_addresses(&mut self) {
        let addresses = std::mem::take(&mut self.addresses);
        let of_pod = self.pod.iter_mut().flat_map(|it| &mut it.containers).flat_map(|it| it.env.values_mut());
        for value in self.env.values_mut().chain(of_pod).filter(|it| it.contains(OPEN)) {
            for (name, address) in &addresses {
                *value = value.replace(&format!("{OPEN}{name}}}"), address);
            }
        }
    }
}
