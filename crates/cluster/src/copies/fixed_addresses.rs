//! Finds addresses that lead to an app of the base even from a preview that has its own copy of that app.
//!
//! Service names lead to the copy. Consul names and host ports do not, and the gateway cannot block them.

use crate::state::State;
use model::catalog::service_names;
use model::gateway::{hosts_in, service_name};
use model::{AppSpec, HostPortSpec, Network, Volume};

/// The addresses at which a container on a bridge reaches its own node.
const DOCKER_HOSTS: [&str; 2] = ["172.17.0.1", "host.docker.internal"];

const LOOPBACK_HOSTS: [&str; 2] = ["127.0.0.1", "localhost"];

/// Returns whether an app keeps data that a preview's copy must not share.
pub fn has_data(spec: &AppSpec) -> bool {
    let is_kept = |volume: &Volume| matches!(volume, Volume::Persistent(_) | Volume::External(_));
    spec.run.volumes.iter().any(is_kept) || spec.backing_service().is_some()
}

/// Returns the problem and the fix if the variables or commands of `app` have a fixed address of one of `originals`.
pub(crate) fn in_definition(state: &State, app: &AppSpec, originals: &[&AppSpec]) -> Option<String> {
    let run = &app.run;
    let of_pod = run.pod.iter().flat_map(|pod| &pod.containers).flat_map(|container| container.env.values());
    let settings = &app.policy.settings;
    let commands = [&settings.release_line, &settings.data_dump, &settings.data_restore, &settings.data_anonymize];
    let commands = commands.into_iter().filter_map(|command| command.text()).chain(settings.release_exec.text());
    let values = run.env.values().chain(&run.cmd).chain(&run.args).chain(of_pod);
    let values: Vec<&str> = values.map(String::as_str).chain(commands).collect();
    find(state, app, &values, originals).map(|problem| format!("its definition {problem}"))
}

/// Returns the problem and the fix if `values`, which `app` gets, have a fixed address of one of `originals`.
pub fn find(state: &State, app: &AppSpec, values: &[&str], originals: &[&AppSpec]) -> Option<String> {
    // An app may advertise its own address.
    let mut others = originals.iter().filter(|original| state.base_ids(&app.id).all(|own| own != original.id));
    others.find_map(|original| {
        let kind = address_kind(state, app, values, original)?;
        let name = original.id.segments().next_back()?;
        Some(format!(
            "has {kind} of '{}', which leads to the base's data instead of the preview's copy; refer to that app as \
             `${{service.{name}}}` in a variable, or by its service name on the bridge network",
            original.id
        ))
    })
}

fn address_kind(state: &State, app: &AppSpec, values: &[&str], original: &AppSpec) -> Option<&'static str> {
    let addresses: Vec<(&str, Option<u16>)> = values.iter().flat_map(|value| hosts_in(value)).collect();
    let has_host = |is_wanted: &dyn Fn(&str) -> bool| addresses.iter().any(|(host, _)| is_wanted(host));
    let consul_names: Vec<String> = service_names(original).iter().map(|name| format!(".{name}.service.")).collect();
    // A tag may precede the name.
    if has_host(&|host| consul_names.iter().any(|name| format!(".{host}").contains(name))) {
        return Some("the Consul name");
    }
    // The gateway cannot tell which app on the host network is calling.
    let is_on_host = app.run.network == Network::Host;
    if is_on_host && has_host(&|host| host == service_name(&original.id)) {
        return Some("the full name");
    }
    let is_node = |host: &str| {
        let own = if is_on_host { LOOPBACK_HOSTS } else { DOCKER_HOSTS };
        own.contains(&host) || state.nodes().any(|node| node.description.address == host || node.id().as_str() == host)
    };
    let is_published = |port: u16| original.run.host_ports().any(|(spec, _)| spec == HostPortSpec::Fixed(port));
    // The host and the port may be in separate variables.
    let has_separate_port = values.iter().any(|value| value.parse().is_ok_and(is_published));
    let is_address = |(host, port): &(&str, Option<u16>)| port.map_or(has_separate_port, is_published) && is_node(host);
    addresses.iter().any(is_address).then_some("the host port")
}
