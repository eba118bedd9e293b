//! Finds the host names and addresses that services are configured with.

use super::forms::{pairs, texts};
use crate::{Field, Node};
use std::collections::BTreeMap;

/// The words `name`, `name:port` and `udp://name`, each with up to two services that contain it.
#[derive(Debug, Default)]
pub(super) struct Mentions<'a>(BTreeMap<String, Vec<&'a str>>);

impl<'a> Mentions<'a> {
    pub(super) fn of(services: &[(&'a Field, Node)]) -> Self {
        let mut mentions = Self::default();
        for &(service, ref node) in services {
            for variable in node.get("environment").map(pairs).unwrap_or_default() {
                mentions.scan(variable.node.as_written().unwrap_or_default(), &service.name, true);
            }
            for key in ["command", "entrypoint", "dns", "extra_hosts"] {
                // A bare word in a command is more likely an argument than a host.
                for text in node.get(key).map(texts).unwrap_or_default() {
                    mentions.scan(&text, &service.name, false);
                }
            }
        }
        mentions
    }

    /// Returns whether a service other than `own` contains the word.
    pub(super) fn by_others(&self, word: &str, own: &str) -> bool {
        self.0.get(&word.to_ascii_lowercase()).is_some_and(|services| services.iter().any(|it| *it != own))
    }

    fn scan(&mut self, text: &str, service: &'a str, has_bare_names: bool) {
        let text = text.to_ascii_lowercase();
        let is_separator = |it: char| !it.is_ascii_alphanumeric() && !"-_.:".contains(it);
        for word in text.split(is_separator).filter(|it| has_bare_names || it.contains([':', '.'])) {
            for it in word.split(':').chain([word]) {
                self.add(it.to_owned(), service);
            }
        }
        for rest in text.split("udp://").skip(1) {
            let host = rest.split(|it| it == ':' || is_separator(it)).next().unwrap_or_default();
            self.add(format!("udp://{host}"), service);
        }
    }

    fn add(&mut self, word: String, service: &'a str) {
        let services = self.0.entry(word).or_default();
        if services.len() < 2 && !services.contains(&service) {
            services.push(service);
        }
    }
}
