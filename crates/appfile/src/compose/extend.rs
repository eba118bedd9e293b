//! Resolves `extends`.

use super::expansion_limits::Budget;
use super::forms::{items, pairs};
use super::log::ImportLog;
use super::variables::Definitions;
use super::yaml::Annotations;
use crate::input::{self, MAX_DEPTH};
use crate::{Data, Diagnostic, Field, Node};
use std::collections::{BTreeMap, BTreeSet};

/// Keys that are replaced whole.
const REPLACED_KEYS: [&str; 3] = ["command", "entrypoint", "test"];

/// Keys that are a list or a map and are merged by name.
const MERGED_KEYS: [&str; 7] = ["annotations", "depends_on", "environment", "labels", "networks", "sysctls", "ulimits"];

/// Keys that are a string or a list and are appended.
const APPENDED_KEYS: [&str; 5] = ["dns", "dns_search", "env_file", "profiles", "tmpfs"];

/// Resolves `extends` among the services of one file.
pub(super) struct Resolver<'a> {
    pub(super) services: BTreeMap<&'a str, &'a Node>,
    pub(super) annotations: &'a Annotations,
    pub(super) budget: &'a Budget,
}

impl Resolver<'_> {
    /// Returns a service with everything that it inherits.
    pub(super) fn resolve(&self, service: &Field, log: &mut ImportLog) -> Result<Node, Diagnostic> {
        let mut chain = vec![(service.name.as_str(), &service.node)];
        let mut current = &service.node;
        while let Some(extends) = current.fields().unwrap_or_default().iter().find(|it| it.name == "extends") {
            if extends.node.get("file").is_some() {
                log.blocked(
                    extends.at,
                    "it refers to another file; merge the files with `docker compose config` and import the result",
                );
                break;
            }
            let name = extends.node.get("service").unwrap_or(&extends.node).as_written().unwrap_or_default();
            let Some(base) = self.services.get(name).filter(|_| chain.iter().all(|it| it.0 != name)) else {
                log.blocked(extends.at, "the service does not exist, or the references form a cycle");
                break;
            };
            if chain.len() > MAX_DEPTH {
                return Err(Diagnostic::new(extends.at, input::too_deep("`extends` references")));
            }
            self.budget.spend_on_copy(base).map_err(|message| Diagnostic::new(extends.at, message))?;
            log.imported(extends);
            chain.push((name, base));
            current = base;
        }
        let mut whole = Node::new(service.node.at, Data::Null);
        for (_, node) in chain.into_iter().rev() {
            whole = self.merge("", whole, node.clone());
            self.remove_resets(&mut whole);
        }
        if let Data::Map(fields) = &mut whole.data {
            fields.retain(|it| it.name != "extends");
        }
        Ok(whole)
    }

    fn remove_resets(&self, node: &mut Node) {
        if let Data::Map(fields) = &mut node.data {
            fields.retain(|it| !self.annotations.resets.contains(&it.at));
            for field in fields {
                self.remove_resets(&mut field.node);
            }
        }
    }

    /// Merges `over` into `base` using Compose's rule for the key `name`.
    fn merge(&self, name: &str, base: Node, over: Node) -> Node {
        let at = over.at;
        let is_other_driver = || base.get("driver").zip(over.get("driver")).is_some_and(|(a, b)| a.data != b.data);
        if REPLACED_KEYS.contains(&name) || base.is_null() || (name == "logging" && is_other_driver()) {
            return over;
        }
        let (base, over) = match name {
            _ if over.is_null() => return base,
            "extra_hosts" => (Data::List(super::forms::hosts(&base)), Data::List(super::forms::hosts(&over))),
            _ if MERGED_KEYS.contains(&name) => (Data::Map(pairs(&base)), Data::Map(pairs(&over))),
            _ if APPENDED_KEYS.contains(&name) => (Data::List(items(&base)), Data::List(items(&over))),
            _ => (base.data, over.data),
        };
        let data = match (base, over) {
            (Data::Map(base), Data::Map(over)) => Data::Map(self.merge_fields(name, base, over)),
            (Data::List(mut base), Data::List(over)) => {
                let replaced: BTreeSet<String> = over.iter().map(|it| merge_key(name, it)).collect();
                base.retain(|it| !replaced.contains(&merge_key(name, it)));
                base.extend(over);
                Data::List(base)
            }
            (_, over) => over,
        };
        Node::new(at, data)
    }

    fn merge_fields(&self, parent: &str, base: Vec<Field>, over: Vec<Field>) -> Vec<Field> {
        let is_flat = matches!(parent, "environment" | "labels" | "sysctls" | "ulimits" | "options");
        let mut fields = Definitions::new();
        for field in base {
            fields.set(&field.name.clone(), field);
        }
        for mut field in over {
            let is_replaced = is_flat || self.annotations.overrides.contains(&field.at);
            if let Some(inherited) = fields.get(&field.name).filter(|_| !is_replaced) {
                field.node = self.merge(&field.name, inherited.node.clone(), field.node);
            }
            fields.set(&field.name.clone(), field);
        }
        fields.into_entries()
    }
}

/// Returns the merge key of a list entry: the target of a mount, or else the whole entry.
fn merge_key(name: &str, entry: &Node) -> String {
    let target = entry.get("target").or_else(|| entry.get("source")).unwrap_or(entry).as_written();
    match (name, target) {
        ("volumes", Some(text)) => text.split(':').nth(1).unwrap_or(text).to_owned(),
        ("secrets" | "configs", Some(text)) => text.to_owned(),
        _ => entry.to_json().to_string(),
    }
}
