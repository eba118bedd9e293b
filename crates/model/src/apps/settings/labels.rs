//! Converts settings to and from labels, without loss.
//!
//! Marathon's API has no other place for them. The Raft log, snapshots and cluster RPC keep the same form, so that
//! servers and agents of every release read them and compute the same state hash. Decoding is their migration.

use super::{AppSettings, Declaration, PortSettings, PreviewRecord, RouteSettings, SettingsTable};
use crate::{Policy, PortSpec};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;

/// Labels by name.
pub type Labels = BTreeMap<String, String>;

/// The start of every label that represents a setting.
pub const LABEL_PREFIX: &str = "EKIDEN_";

/// The start of the labels of routes.
pub const ROUTE_LABEL_PREFIX: &str = "EKIDEN_INGRESS_";

/// Maximum number of routes of an app.
pub const ROUTES_MAX: usize = 100;

/// Returns the label of a setting of an app's `n`th route.
pub fn route_label(n: usize, declaration: &Declaration) -> String {
    format!("{ROUTE_LABEL_PREFIX}{n}_{}", declaration.label)
}

/// Splits `3_HOST` into its number and the rest. The number has no sign or leading zeros.
pub fn split_numbered(name: &str) -> Option<(usize, &str)> {
    let (digits, rest) = name.split_once('_')?;
    Some((digits.parse().ok().filter(|n: &usize| n.to_string() == digits)?, rest))
}

/// What a label of an app represents.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// A setting of the app.
    App(&'static Declaration),
    /// A setting of the route with this number.
    Route(usize, &'static Declaration),
    /// A part of the server's [`PreviewRecord`].
    Server,
    /// Nothing, although it starts with [`LABEL_PREFIX`].
    Unknown,
    /// One of the user's own labels.
    User,
}

impl Target {
    /// Returns what a label represents.
    pub fn of(label: &str) -> Self {
        let route = || {
            let (n, field) = split_numbered(label.strip_prefix(ROUTE_LABEL_PREFIX)?)?;
            Some(Self::Route(n, RouteSettings::declaration(field).filter(|_| n < ROUTES_MAX)?))
        };
        if !label.starts_with(LABEL_PREFIX) {
            Self::User
        } else if PreviewRecord::declaration(label).is_some() {
            Self::Server
        } else {
            AppSettings::declaration(label).map(Self::App).or_else(route).unwrap_or(Self::Unknown)
        }
    }
}

fn labels_of(table: &impl SettingsTable) -> impl Iterator<Item = (String, String)> {
    table.entries().map(|entry| (entry.declaration.label.to_owned(), entry.text.to_owned()))
}

impl AppSettings {
    /// Returns the labels that represent the settings.
    pub fn to_labels(&self) -> Labels {
        let mut labels = self.unknown.clone();
        labels.extend(labels_of(self));
        for (n, route) in &self.routes {
            labels.extend(route.entries().map(|entry| (route_label(*n, entry.declaration), entry.text.to_owned())));
        }
        labels
    }

    /// Removes the settings that the labels with this prefix would represent but for a misspelling.
    pub fn clear_unknown(&mut self, prefix: &str) {
        self.unknown.retain(|label, _| !label.starts_with(prefix));
    }

    /// Sets the setting that a label represents. Returns false if the label is not the app's to set.
    pub fn set_label(&mut self, label: &str, text: &str) -> bool {
        match Target::of(label) {
            Target::App(declaration) => self.set_text(declaration.label, Some(text)),
            Target::Route(n, declaration) => self.routes.entry(n).or_default().set_text(declaration.label, Some(text)),
            Target::Unknown => {
                self.unknown.insert(label.to_owned(), text.to_owned());
                true
            }
            Target::Server | Target::User => false,
        }
    }
}

impl Policy {
    /// Returns the labels that Marathon clients and containers see: the user's own, and the settings.
    pub fn marathon_labels(&self) -> Labels {
        let mut labels = self.settings.to_labels();
        labels.extend(self.labels.clone());
        labels
    }

    /// Returns the value of one of [`Self::marathon_labels`].
    pub fn marathon_label(&self, label: &str) -> Option<&str> {
        fn text<'a>(table: &'a impl SettingsTable, wanted: &Declaration) -> Option<&'a str> {
            Some(table.entries().find(|entry| entry.declaration.label == wanted.label)?.text)
        }
        match Target::of(label) {
            Target::App(declaration) => text(&self.settings, declaration),
            Target::Route(n, declaration) => text(self.settings.routes.get(&n)?, declaration),
            Target::Unknown => self.settings.unknown.get(label).map(String::as_str),
            Target::User => self.labels.get(label).map(String::as_str),
            Target::Server => None,
        }
    }

    /// Adds labels in their stored form: each becomes a setting, a part of the preview record or a label of the user.
    pub fn add_labels<N: Into<String>, T: Into<String>>(&mut self, labels: impl IntoIterator<Item = (N, T)>) {
        for (label, text) in labels {
            let (label, text) = (label.into(), text.into());
            if !self.settings.set_label(&label, &text) && !self.preview.set_text(&label, Some(&text)) {
                self.labels.insert(label, text);
            }
        }
    }
}

impl Serialize for Policy {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        debug_assert!(!self.labels.keys().any(|label| label.starts_with(LABEL_PREFIX)), "a setting is in the labels");
        let mut labels = self.settings.to_labels();
        labels.extend(labels_of(&self.preview));
        if labels.is_empty() {
            return Self::serialize(self, serializer);
        }
        let mut stored = self.clone();
        stored.labels.append(&mut labels);
        Self::serialize(&stored, serializer)
    }
}

impl<'de> Deserialize<'de> for Policy {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut policy = Self::deserialize(deserializer)?;
        let settings: Vec<_> = policy.labels.extract_if(.., |label, _| label.starts_with(LABEL_PREFIX)).collect();
        policy.add_labels(settings);
        Ok(policy)
    }
}

impl PortSettings {
    /// Moves the settings out of a port's labels.
    pub fn take_from(labels: &mut Labels) -> Self {
        let mut settings = Self::default();
        labels.retain(|label, text| !settings.set_text(label, Some(text)));
        settings
    }
}

impl PortSpec {
    /// Returns the labels that Marathon clients see: the user's own, and the settings.
    pub fn marathon_labels(&self) -> Labels {
        self.labels.clone().into_iter().chain(labels_of(&self.settings)).collect()
    }
}

impl Serialize for PortSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        debug_assert!(self.labels.keys().all(|label| PortSettings::declaration(label).is_none()));
        if self.settings == PortSettings::default() {
            return Self::serialize(self, serializer);
        }
        Self::serialize(&Self { labels: self.marathon_labels(), ..self.clone() }, serializer)
    }
}

impl<'de> Deserialize<'de> for PortSpec {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut port = Self::deserialize(deserializer)?;
        port.settings = PortSettings::take_from(&mut port.labels);
        Ok(port)
    }
}
