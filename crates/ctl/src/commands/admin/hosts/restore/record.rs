//! What a restore has decided from the backup. The first host keeps it as `/etc/ekiden/restored-from`.

use super::backup::Found;
use crate::client::session::Session;
use crate::commands::admin::hosts::first_server;
use crate::error::{Error, Kind, Result};
use crate::hosts::config::SSH_ATTRIBUTE;
use crate::hosts::facts::Facts;
use crate::hosts::host::Host;
use crate::text;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use store::cluster_backup::SavedNode;

type Attributes = BTreeMap<String, String>;

/// `end_drill` in `scripts/restore.sh` reads the field `drill`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) cluster: String,
    /// The ID of the lost cluster.
    pub(super) id: String,
    pub(super) drill: bool,
    /// The result of [`first_server::sorted_names`].
    pub(super) hosts: String,
    /// The attributes of the new nodes, by name.
    pub(super) attributes: BTreeMap<String, Attributes>,
    store: String,
    backup: String,
    time: String,
}

impl Record {
    pub(super) fn new(store: &str, drill: bool, found: &Found, hosts: &[Host]) -> Self {
        let names: Vec<&str> = hosts.iter().map(|host| host.facts.name.as_str()).collect();
        let head = found.summary.head.clone();
        Self {
            cluster: head.cluster,
            id: head.id,
            drill,
            hosts: first_server::sorted_names(hosts),
            attributes: inherit_attributes(&found.backup.manifest.nodes, &names),
            store: store.to_owned(),
            backup: found.path.clone(),
            time: head.time,
        }
    }

    /// Returns the record of the restore that has set up this host, if one has.
    pub(super) fn of(facts: &Facts) -> Option<Self> {
        serde_json::from_str(facts.restored_from.as_ref()?).ok()
    }

    pub(super) fn context_name(&self) -> String {
        if self.drill { format!("{}-drill", self.cluster) } else { self.cluster.clone() }
    }

    /// Fails unless a repeated command asks for the restore that has begun.
    pub(super) fn check_same(&self, store: &str, drill: bool, backup: Option<&str>) -> Result<()> {
        if self.store == store && self.drill == drill && backup.is_none_or(|path| path == self.backup) {
            return Ok(());
        }
        let (what, flag) = if self.drill { ("a restore drill", " --drill") } else { ("a restored cluster", "") };
        Err(Error::new(Kind::Locked, format!("these hosts already run {what}; nothing was changed"))
            .hint(format!("use clean hosts, or continue with --from {} --backup {}{flag}", self.store, self.backup)))
    }

    pub(super) fn describe(&self, session: &mut Session<'_>, found: Option<&Found>) {
        let (time, age) = (&self.time, text::age(session.now_ms(), &self.time));
        let Some(Found { summary, .. }) = found else {
            return session.note(&format!("continuing the restore of the cluster's state of {time}"));
        };
        let counts = [(summary.apps.len(), "app"), (summary.n_secrets, "secret"), (summary.n_tokens, "token")];
        let counts = counts.map(|(n, noun)| text::count(n, noun)).join(", ");
        session.note(&format!("{} has the cluster's state of {time} ({age} old): {counts}", self.backup));
        for (node, attributes) in self.attributes.iter().filter(|(_, attributes)| !attributes.is_empty()) {
            let pairs: Vec<String> = attributes.iter().map(|(key, value)| format!("{key}={value}")).collect();
            session.note(&format!("{node} gets the attributes {}", pairs.join(", ")));
        }
    }
}

/// Gives each new node the attributes of the old one with its name, or else those of the next old one.
fn inherit_attributes(old: &[SavedNode], names: &[&str]) -> BTreeMap<String, Attributes> {
    let mut unmatched = old.iter().filter(|node| !names.contains(&node.name.as_str()));
    let inherit = |name: &&str| {
        let mut attributes =
            old.iter().find(|node| node.name == *name).or_else(|| unmatched.next())?.attributes.clone();
        attributes.retain(|key, _| key != SSH_ATTRIBUTE && key != wire::PUBLIC_IP_ATTRIBUTE);
        Some(((*name).to_owned(), attributes))
    };
    names.iter().filter_map(inherit).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_inherit_attributes_by_name_and_then_in_order() {
        let rack = |name: &str| Attributes::from([("rack".to_owned(), name.to_owned())]);
        let old = ["a", "b"].map(|name| {
            let mut attributes = rack(name);
            attributes.insert(SSH_ATTRIBUTE.to_owned(), format!("root@{name}"));
            SavedNode { name: name.to_owned(), address: String::new(), attributes }
        });
        let expected = [("x".to_owned(), rack("b")), ("a".to_owned(), rack("a"))];
        assert_eq!(inherit_attributes(&old, &["x", "a", "y"]), expected.into());
    }
}
