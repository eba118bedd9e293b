//! The cluster secrets that an imported project needs, and where their values come from.

use super::forms;
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The source of a secret's value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SecretSource {
    /// The value itself.
    Text(String),
    /// A file whose content is the value.
    File(PathBuf),
    /// A variable that is not set.
    UnsetVariable(String),
    /// A secret or config that the Compose project does not define, by its name there.
    External(String),
}

/// A secret that the app file refers to.
#[derive(Clone, Debug)]
pub struct Secret {
    /// Its name within the project's group.
    pub name: String,
    pub source: SecretSource,
    /// The variable, secret or config that it stands for, for messages.
    pub description: String,
}

/// Assigns names. Services share a secret only if both its name and its value are the same.
#[derive(Debug, Default)]
pub(super) struct Secrets {
    by_name: BTreeMap<String, Secret>,
    names: BTreeMap<(String, SecretSource), String>,
}

impl Secrets {
    /// Returns the secret's name: `wanted`, or a variant of it if another value has that name.
    pub(super) fn add(&mut self, wanted: &str, service: &str, source: SecretSource, description: String) -> String {
        let base = Some(forms::name(wanted)).filter(|it| !it.is_empty()).unwrap_or_else(|| "secret".to_owned());
        let key = (base.clone(), source);
        if let Some(name) = self.names.get(&key) {
            return name.clone();
        }
        let qualified = forms::name(&format!("{service}-{base}"));
        let mut name = if self.by_name.contains_key(&base) { qualified.clone() } else { base };
        let mut number = self.by_name.len();
        while self.by_name.contains_key(&name) {
            number += 1;
            name = format!("{qualified}-{number}");
        }
        self.by_name.insert(name.clone(), Secret { name: name.clone(), source: key.1.clone(), description });
        self.names.insert(key, name.clone());
        name
    }

    /// All secrets, sorted by name.
    pub(super) fn into_list(self) -> Vec<Secret> {
        self.by_name.into_values().collect()
    }
}
