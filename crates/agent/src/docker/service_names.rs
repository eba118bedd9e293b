//! Makes service names resolve in an instance's containers, through the node's gateway or through Docker aliases.

use super::spec::ContainerRequest;
use bollard::models::{ContainerCreateBody, EndpointSettings, NetworkingConfig};
use model::gateway::{Attachment, NameMode, SEARCH_DOMAIN, service_name};
use model::{AppId, Network, PathId};

/// The target of a link for a name that the container may not use.
const NOWHERE: &str = "isolated.invalid";

/// How one instance is attached.
pub(super) struct Wiring<'a> {
    pub(super) app: &'a AppId,
    pub(super) network: &'a Network,
    pub(super) attachment: &'a Attachment,
    /// The network that replaces Docker's default bridge.
    pub(super) bridge: Option<&'a str>,
    /// The search domains that Docker would give the containers.
    pub(super) host_search: &'a [String],
}

/// Returns the zone whose bridge replaces the default one. Aliases need a bridge of their own, which all apps share.
pub(super) fn zone_of(attachment: &Attachment, network: &Network) -> Option<PathId> {
    match attachment.names {
        _ if *network != Network::Bridge => None,
        NameMode::Off => None,
        NameMode::Resolver(_) => attachment.zone.clone(),
        NameMode::Aliases => Some(PathId::root()),
    }
}

/// Returns the search domains that Docker gives containers: the daemon's, or else the host's.
pub(super) fn search_domains(daemon_json: &str, resolv_conf: &str) -> Vec<String> {
    let daemon: serde_json::Value = serde_json::from_str(daemon_json).unwrap_or_default();
    let mut domains: Vec<&str> =
        daemon["dns-search"].as_array().into_iter().flatten().filter_map(|it| it.as_str()).collect();
    if domains.is_empty() {
        let mut lines =
            resolv_conf.lines().filter_map(|it| it.strip_prefix("search").or_else(|| it.strip_prefix("domain")));
        domains.extend(
            lines.next_back().unwrap_or_default().split_whitespace().take_while(|it| !it.starts_with(['#', ';'])),
        );
    }
    domains.into_iter().filter(|it| *it != ".").map(str::to_owned).collect()
}

impl Wiring<'_> {
    /// Changes the containers that have a network of their own. A pod's other containers inherit the settings.
    pub(super) fn apply(&self, containers: &mut [ContainerRequest]) {
        let count = if *self.network == Network::Host { containers.len() } else { 1 };
        for container in containers.iter_mut().take(count) {
            self.configure(&mut container.body);
        }
    }

    fn configure(&self, body: &mut ContainerCreateBody) {
        let host = body.host_config.get_or_insert_default();
        if let Some(bridge) = self.bridge {
            host.network_mode = Some(bridge.to_owned());
        }
        let own_search = match (self.attachment.names, self.bridge) {
            (NameMode::Resolver(resolver), _) if host.dns.is_none() => {
                host.dns = Some(vec![resolver.to_string()]);
                // Short names do not work on the host network. On a named network, Docker's names must come first.
                if *self.network != Network::Bridge {
                    return;
                }
                vec![SEARCH_DOMAIN.to_owned()]
            }
            (NameMode::Aliases, Some(bridge)) => {
                let search: Vec<String> = self.attachment.search.iter().map(search_domain).collect();
                let endpoints_config = Some([(bridge.to_owned(), self.endpoint(&search))].into());
                body.networking_config = Some(NetworkingConfig { endpoints_config });
                search
            }
            _ => return,
        };
        // On these bridges Docker defaults to 0. Then another container's host name would win over a service name, and
        // musl would ignore search domains.
        if self.bridge.is_some() && !host.dns_options.iter().flatten().any(|it| it.starts_with("ndots:")) {
            host.dns_options.get_or_insert_default().push("ndots:1".to_owned());
        }
        host.dns_search = Some(match host.dns_search.take() {
            Some(users) => users.into_iter().filter(|it| it != ".").chain(own_search).collect(),
            None => own_search.into_iter().chain(self.host_search.iter().cloned()).collect(),
        });
    }

    /// Returns the container's own names, and links for the names that are known already. Docker never looks a linked
    /// name up elsewhere, so it does not lead to the base's app while a preview's copy is down.
    fn endpoint(&self, search: &[String]) -> EndpointSettings {
        let group = search_domain(&self.app.group());
        let short =
            self.app.segments().next_back().into_iter().chain(self.attachment.own_aliases.iter().map(String::as_str));
        let aliases = short.map(|it| format!("{it}.{group}")).chain([service_name(self.app)]).collect();
        let mut links = Vec::new();
        for (name, target) in &self.attachment.aliases {
            let target = target.as_deref().unwrap_or(NOWHERE);
            links.push(format!("{target}:{name}"));
            if !name.contains('.') {
                links.extend(search.iter().map(|domain| format!("{target}:{name}.{domain}")));
            }
        }
        EndpointSettings { aliases: Some(aliases), links: Some(links), ..EndpointSettings::default() }
    }
}

/// Returns the domain in which a group's apps have their short names.
fn search_domain(group: &PathId) -> String {
    let labels = group.segments().rev().filter(|it| !it.is_empty()).map(|it| it.replace('.', "_"));
    labels.chain([SEARCH_DOMAIN.to_owned()]).collect::<Vec<_>>().join(".")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use std::collections::BTreeMap;

    /// Returns the bodies of a pod's two containers, which both start with this host configuration.
    fn wire(attachment: &Attachment, network: &Network, host_config: &Value) -> Vec<Value> {
        let body: ContainerCreateBody = serde_json::from_value(json!({ "HostConfig": host_config })).unwrap();
        let mut containers =
            vec![ContainerRequest { name: String::new(), force_pull: false, body, wanted: Vec::new() }; 2];
        let (app, bridge) = (AppId::parse("/pr/web").unwrap(), zone_of(attachment, network).map(|_| "zone"));
        Wiring { app: &app, network, attachment, bridge, host_search: &["example.com".to_owned()] }
            .apply(&mut containers);
        containers.iter().map(|it| json!(it.body)).collect()
    }

    #[test]
    fn containers_use_the_gateway_unless_the_app_names_a_resolver() {
        let names = NameMode::Resolver([198, 18, 0, 1].into());
        let attachment = Attachment { names, zone: PathId::parse("/pr").ok(), ..Attachment::default() };
        let named = Network::Container { name: "shop".to_owned(), labels: BTreeMap::new() };
        let dns = json!(["198.18.0.1"]);
        let in_zone = |search: [&str; 2]| json!({ "NetworkMode": "zone", "Dns": dns, "DnsOptions": ["ndots:1"], "DnsSearch": search });
        for (network, given, expect) in [
            (Network::Bridge, json!({}), in_zone([SEARCH_DOMAIN, "example.com"])),
            (Network::Bridge, json!({ "DnsSearch": ["own.test"] }), in_zone(["own.test", SEARCH_DOMAIN])),
            (Network::Bridge, json!({ "Dns": ["192.0.2.1"] }), json!({ "NetworkMode": "zone", "Dns": ["192.0.2.1"] })),
            (named, json!({ "NetworkMode": "shop" }), json!({ "NetworkMode": "shop", "Dns": dns })),
            (Network::Host, json!({}), json!({ "Dns": dns })),
        ] {
            let bodies = wire(&attachment, &network, &given);
            assert_eq!(bodies[0]["HostConfig"], expect, "{network:?} {given}");
            assert_eq!(bodies[1]["HostConfig"], if network == Network::Host { expect } else { given });
        }
        assert_eq!(wire(&Attachment::default(), &Network::Bridge, &json!({}))[0], json!({ "HostConfig": {} }));
    }

    #[test]
    fn aliases_pin_known_names_in_every_search_domain() {
        let aliases = [("db", Some("db.pr.ekiden.internal")), ("db.prod.ekiden.internal", None)];
        let attachment = Attachment {
            names: NameMode::Aliases,
            aliases: aliases.map(|(name, target)| (name.to_owned(), target.map(str::to_owned))).into(),
            search: ["/pr", "/"].map(|it| PathId::parse(it).unwrap()).into(),
            own_aliases: vec!["www".to_owned()],
            ..Attachment::default()
        };
        let expect = json!({
            "Aliases": ["web.pr.ekiden-search.internal", "www.pr.ekiden-search.internal", "web.pr.ekiden.internal"],
            "Links": [
                "db.pr.ekiden.internal:db",
                "db.pr.ekiden.internal:db.pr.ekiden-search.internal",
                "db.pr.ekiden.internal:db.ekiden-search.internal",
                "isolated.invalid:db.prod.ekiden.internal",
            ],
        });
        assert_eq!(
            wire(&attachment, &Network::Bridge, &json!({}))[0]["NetworkingConfig"]["EndpointsConfig"]["zone"],
            expect
        );
    }

    #[test]
    fn search_domains_come_from_the_daemon_or_the_host() {
        let host = "domain old.test\nnameserver 192.0.2.1\nsearch a.test b.test # two\n";
        assert_eq!(search_domains("", host), ["a.test", "b.test"]);
        assert_eq!(search_domains(r#"{ "dns-search": ["c.test"] }"#, host), ["c.test"]);
        assert_eq!(search_domains("{}", "search .\n"), [""; 0]);
    }
}
