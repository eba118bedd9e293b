//! Converts a service's network mode and names.

use super::forms::{pairs, texts};
use super::service::AppBuilder;
use crate::{Field, Node};
use std::collections::BTreeSet;
use wire::settings::{self, AppSettings};

/// The longest host name that Linux accepts.
const HOSTNAME_BYTES_MAX: usize = 64;

impl AppBuilder<'_> {
    /// Converts the service's names and ports.
    pub(super) fn network(&mut self, service: &Node) {
        let key =
            |name: &str| service.fields().unwrap_or_default().iter().find(|it| it.name == name && !it.node.is_null());
        if let Some(mode) = key("network_mode") {
            self.mode(mode);
        }
        // As in Compose, the host network has neither names nor published ports.
        if self.fields.contains_key("network") {
            return self.stop_before_update();
        }
        let mut names = vec![self.service.to_owned()];
        names.extend(key("networks").map(|it| self.networks(it)).unwrap_or_default());
        let others = ["container_name", "hostname"].into_iter().filter_map(|it| key(it)?.node.as_written());
        names.extend(others.map(str::to_owned));
        names.extend(self.project.relations.link_aliases(self.service).map(str::to_owned));
        self.aliases(&names);
        self.hostname(key("hostname"));
        self.ports(service, &names);
    }

    fn mode(&mut self, key: &Field) {
        match key.node.as_written().unwrap_or_default() {
            "" | "bridge" | "default" => {}
            "host" if self.project.relations.has_dependencies(self.service) => self.block(
                key,
                "the services that it depends on are not on its loopback address, because they may run on another \
                 node; remove `network_mode` and call them by name",
            ),
            "host" => self.put("network", "host"),
            "none" => self.skip(key, "every app has a network; omit `ports` to keep it unreachable"),
            _ => self.block(key, "containers that share a network namespace must be in one pod; see `ekiden help pod`"),
        }
    }

    /// Returns the service's aliases on all of its networks.
    fn networks(&mut self, key: &Field) -> Vec<String> {
        let (networks, mut aliases) = (pairs(&key.node), Vec::new());
        if networks.iter().any(|it| it.name != "default") {
            self.log.differs(key.at, "all apps in the file can reach each other");
        }
        for it in networks.iter().flat_map(|it| it.node.fields().unwrap_or_default()) {
            if it.name == "aliases" {
                aliases.extend(texts(&it.node));
            } else if it.node.as_written().is_some_and(|it| self.project.mentions.by_others(it, self.service)) {
                self.block(it, "Docker assigns container addresses; make the other services use this one's name");
            } else {
                self.skip(it, "Docker assigns container addresses");
            }
        }
        aliases
    }

    /// Makes the app resolve under the names that Compose gives it, in addition to its own.
    fn aliases(&mut self, names: &[String]) {
        let own = super::forms::name(self.service);
        let names: BTreeSet<String> = names.iter().map(|it| it.to_ascii_lowercase()).collect();
        let aliases: Vec<String> = names.into_iter().filter(|it| !it.is_empty() && *it != own).collect();
        if !aliases.is_empty() {
            settings::set(&mut self.fields, &AppSettings::DECLARED.service_aliases, aliases.join(","));
        }
    }

    /// Names the container after its service, so that the name leads to its own address, on which it may listen. Programs
    /// such as RabbitMQ also store their data under the host name. Replicas keep Docker's names, which are unique.
    fn hostname(&mut self, given: Option<&Field>) {
        match given.and_then(|it| it.node.as_written()).filter(|it| !it.is_empty()) {
            Some(given) => self.parameters.push(("hostname", given.to_owned())),
            None if self.service.len() > HOSTNAME_BYTES_MAX => {}
            None if self.has_replicas() && !self.fields.contains_key("volumes") => {}
            None => self.parameters.push(("hostname", self.service.to_owned())),
        }
    }
}
