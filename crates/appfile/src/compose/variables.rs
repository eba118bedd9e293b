//! Variables from the environment and from env files, and which of them look confidential.

use std::collections::BTreeMap;
use std::rc::Rc;

/// A variable that is defined outside the Compose file.
#[derive(Clone, Debug)]
pub(super) struct Variable {
    pub(super) name: String,
    pub(super) value: String,
    /// The env file that defines it, or "the environment". Empty for a variable that Compose defines itself.
    pub(super) origin: Rc<str>,
    /// Whether it looks confidential, or is built from a variable that does.
    pub(super) is_sensitive: bool,
}

impl Variable {
    pub(super) fn new(name: &str, value: &str, origin: impl Into<Rc<str>>) -> Self {
        let is_sensitive = is_sensitive(name, value);
        Self { name: name.to_owned(), value: value.to_owned(), origin: origin.into(), is_sensitive }
    }
}

/// Finds a variable by name.
pub(super) type Lookup<'a> = &'a dyn Fn(&str) -> Option<Variable>;

/// Entries by name, in the order of their first definition. A later definition replaces the value.
#[derive(Debug)]
pub(super) struct Definitions<T> {
    positions: BTreeMap<String, usize>,
    entries: Vec<T>,
}

impl<T> Definitions<T> {
    pub(super) const fn new() -> Self {
        Self { positions: BTreeMap::new(), entries: Vec::new() }
    }

    pub(super) fn set(&mut self, name: &str, entry: T) {
        if let Some(position) = self.positions.get(name) {
            self.entries[*position] = entry;
        } else {
            self.positions.insert(name.to_owned(), self.entries.len());
            self.entries.push(entry);
        }
    }

    pub(super) fn get(&self, name: &str) -> Option<&T> {
        self.positions.get(name).map(|it| &self.entries[*it])
    }

    pub(super) fn into_entries(self) -> Vec<T> {
        self.entries
    }
}

/// Returns whether a variable looks confidential, by its name or value.
pub(super) fn is_sensitive(name: &str, value: &str) -> bool {
    has_secret_name(name) || has_password(value)
}

fn has_secret_name(name: &str) -> bool {
    const ANYWHERE: [&str; 5] = ["CREDENTIAL", "PASSPHRASE", "PASSWD", "PASSWORD", "SECRET"];
    const WORD_ENDINGS: [&str; 6] = ["KEY", "KEYS", "PASS", "PWD", "SALT", "TOKEN"];
    const LAST_WORDS: [&str; 7] = ["AUTH", "COOKIE", "DSN", "JWT", "PAT", "PEPPER", "PW"];
    const HARMLESS_ENDINGS: [&str; 9] =
        ["_DIR", "_FILE", "_PATH", "BYPASS", "COMPASS", "PARTITION_KEY", "PUBLIC_KEY", "ROUTING_KEY", "SORT_KEY"];
    let name = name.to_ascii_uppercase();
    if matches!(&*name, "PWD" | "OLDPWD") || HARMLESS_ENDINGS.iter().any(|it| name.ends_with(it)) {
        return false;
    }
    let words: Vec<&str> = name.split(|it: char| !it.is_ascii_alphabetic()).filter(|it| !it.is_empty()).collect();
    ANYWHERE.iter().any(|it| name.contains(it))
        || words.iter().any(|word| WORD_ENDINGS.iter().any(|it| word.ends_with(it)))
        || words.last().is_some_and(|it| LAST_WORDS.contains(it))
}

/// Recognizes a URL with a password, a connection string with one, and a private key.
fn has_password(value: &str) -> bool {
    const MARKERS: [&str; 7] = ["password=", "pwd=", "secret=", "token=", "accountkey=", "@tcp(", "private key-----"];
    let is_login = |rest: &str| {
        let user = rest.split('/').next().and_then(|it| it.rsplit_once('@'));
        user.and_then(|it| it.0.split_once(':')).is_some_and(|it| !it.1.is_empty())
    };
    let lowercase = value.to_ascii_lowercase();
    value.split("://").skip(1).any(is_login) || MARKERS.iter().any(|it| lowercase.contains(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_confidential_names() {
        let names = "POSTGRES_PASSWORD db_pass SECRET_KEY_BASE API_KEY GITHUB_TOKEN PGPASSWORD APP_KEY MYSQL_PWD DBPASS \
                     apiKey AUTH_SALT SENTRY_DSN spring.datasource.password ADMIN_PW KEY2 RABBITMQ_ERLANG_COOKIE";
        for name in names.split(' ') {
            assert!(is_sensitive(name, "x"), "{name}");
        }
        for name in ["POSTGRES_PASSWORD_FILE", "PASSENGER", "KEYBOARD", "SORT_KEY", "COMPASS", "PWD", "AUTH_MODE"] {
            assert!(!is_sensitive(name, "x"), "{name}");
        }
    }

    #[test]
    fn recognizes_confidential_values() {
        for value in ["postgres://app:hush@db/app", "redis://:hush@cache", "Server=db;Password=hush", "a:b@tcp(db)/c"] {
            assert!(is_sensitive("URL", value), "{value}");
        }
        for value in ["postgres://app@db/app", "http://a:80/b@c", "a:b@c", "redis://:@cache"] {
            assert!(!is_sensitive("URL", value), "{value}");
        }
    }
}
