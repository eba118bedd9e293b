//! Hostnames: Docker's DNS never resolves a name to instances of two apps, such as a database and its copy in a preview.

use super::{Check, SimEvent};
use cluster::{Event, Instance, Network, State};

/// Stateless: checks each instance at launch.
#[derive(Default)]
pub(super) struct Hostnames;

impl Check for Hostnames {
    fn name(&self) -> &'static str {
        "hostnames"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Applied { first: true, taken, .. } = fact else { return Ok(()) };
        let (events, state) = (taken.result.iter().flat_map(|it| &it.events), &taken.after);
        for event in events {
            let Event::InstanceLaunched { instance } = event else { continue };
            let Some(name) = dns_name(state, instance) else { continue };
            let mut others = state.instances().filter(|it| it.app != instance.app);
            if let Some(other) = others.find(|it| dns_name(state, it).as_ref() == Some(&name)) {
                return Err(format!("{} and {} both have the DNS name {name}", instance.app, other.app));
            }
        }
        Ok(())
    }
}

fn dns_name(state: &State, instance: &Instance) -> Option<String> {
    let spec = state.spec_of(instance)?;
    let Network::Container { name: network, .. } = &spec.run.network else { return None };
    spec.run.parameters.iter().find(|(key, _)| key == "hostname").map(|(_, name)| format!("{name} on {network}"))
}
