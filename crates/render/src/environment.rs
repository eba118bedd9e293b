//! Renders environments and their apps' addresses.

use super::summary::image;
use super::task::host;
use cluster::copies::shared_data::Preview;
use cluster::scheduling::status;
use cluster::{App, ClusterTime, Environment, State, Timestamp};
use model::catalog;
use wire::{time, v3};

/// Renders an environment.
pub fn environment(state: &State, it: &Environment, now: (Timestamp, ClusterTime)) -> v3::Environment {
    v3::Environment {
        path: it.path.to_string(),
        base: it.base.as_ref().map(ToString::to_string),
        network_of: it.network_of.as_ref().map(ToString::to_string),
        owner: it.owner.clone(),
        link: Some(it.link.clone()).filter(|it| !it.is_empty()),
        since: time::print(it.since),
        until: it.until_time(now.0, now.1).map(time::print),
        ending: !it.is_live(now.1),
        suspended: state.is_suspended(it) || state.is_asleep(it),
        wakes_on_request: state.is_asleep(it),
        sleeps_at: it
            .rest
            .sleeps_by()
            .filter(|_| !state.is_asleep(it))
            .map(|due| time::print(now.0.plus_ms(due.since_ms(now.1)))),
        apps: state.apps_in(&it.path).filter(|it| !it.removing).map(|it| app(state, it, now.1)).collect(),
        shared: shared(state, it),
        allow_base_migration: it.allows_base_migration,
        needs_domain: it.base.is_some() && state.preview_domain().is_none(),
    }
}

fn shared(state: &State, environment: &Environment) -> Vec<v3::SharedResource> {
    let Some(base) = &environment.base else { return Vec::new() };
    let preview = Preview::with_changes(state, base, &environment.path, &[]);
    let mut all: Vec<_> =
        preview.shared_apps().map(|(id, has_data)| (if has_data { "data" } else { "app" }, id.as_str())).collect();
    all.sort_by_key(|(kind, _)| *kind != "data");
    all.extend(preview.shared_addresses().into_iter().map(|name| ("address", name)));
    all.extend(preview.shared_volumes().into_iter().map(|name| ("volume", name)));
    all.extend(preview.shared_secrets().into_iter().map(|path| ("secret", path.as_str())));
    all.into_iter().map(|(kind, name)| v3::SharedResource { kind: kind.to_owned(), name: name.to_owned() }).collect()
}

fn app(state: &State, it: &App, now: ClusterTime) -> v3::EnvironmentApp {
    let spec = &it.current.spec;
    let running = state.instances_of(it).filter(|it| it.is_running() && it.is_desired());
    let address = |host: String, port: Option<&u16>| port.map_or(host.clone(), |it| format!("{host}:{it}"));
    v3::EnvironmentApp {
        id: it.id.to_string(),
        status: status::of(state, it, now).word.name().to_owned(),
        image: image(&spec.run).map(str::to_owned),
        services: catalog::service_names(spec).iter().map(|it| format!("{it}.service.consul")).collect(),
        service_address: state.service_address(spec),
        addresses: running.map(|it| address(host(state, &it.node), it.ports.first())).collect(),
        urls: state.routes_of(it).iter().map(|route| state.edge().url(route)).collect(),
    }
}
