//! Contexts: named clusters with their URL, CA and token file.

use crate::error::{Error, Kind, Result};
use http_client::tls::{Fingerprint, Trust};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};

/// The file's path within the user's configuration directory.
const FILE: &str = "ekiden/contexts.yaml";

/// The contents of the contexts file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Contexts {
    /// The default context.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) current: Option<String>,
    #[serde(default)]
    pub(crate) contexts: BTreeMap<String, Context>,
}

/// The connection settings for a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Context {
    /// Comma-separated server URLs.
    pub(crate) url: String,
    /// The path of the CA certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ca: Option<PathBuf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) ca_fingerprint: Option<Fingerprint>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) token_file: Option<PathBuf>,
}

impl Context {
    /// Creates a context with only a URL.
    fn at(url: String) -> Self {
        Self { url, ca: None, ca_fingerprint: None, token_file: None }
    }

    /// Returns how to verify the servers' certificates.
    pub(crate) fn trust(&self) -> Trust {
        match (&self.ca_fingerprint, &self.ca) {
            (Some(it), _) => Trust::Pinned(it.clone()),
            (None, Some(file)) => Trust::File(file.clone()),
            (None, None) => Trust::System,
        }
    }
}

impl Contexts {
    /// Returns the file's path within `config_dir`.
    pub(crate) fn path(config_dir: &Path) -> PathBuf {
        config_dir.join(FILE)
    }

    /// Reads the file. A missing file has no contexts.
    pub(crate) fn read(path: &Path) -> Result<Self> {
        let text = match std::fs::read_to_string(path) {
            Ok(text) => text,
            Err(err) if err.kind() == ErrorKind::NotFound => return Ok(Self::default()),
            Err(err) => {
                return Err(Error::new(Kind::Usage, format!("cannot read {}: {err}", path.display())));
            }
        };
        serde_saphyr::from_str(&text).map_err(|err| {
            let err = Error::new(Kind::Usage, format!("invalid contexts file: {err}"));
            err.at(path.display().to_string()).hint("fix the file, or remove it and add the contexts again")
        })
    }

    /// Replaces the file atomically.
    pub(crate) fn write(&self, path: &Path) -> Result<()> {
        let failed = |err: &dyn std::fmt::Display| {
            Error::new(Kind::Unexpected, format!("cannot write {}: {err}", path.display()))
        };
        let text = serde_saphyr::to_string(self).map_err(|err| failed(&err))?;
        let parent = path.parent().unwrap_or(path);
        let unfinished = path.with_extension("unfinished");
        let write = || {
            std::fs::create_dir_all(parent)?;
            std::fs::File::create(&unfinished)?.write_all(text.as_bytes())?;
            std::fs::rename(&unfinished, path)
        };
        write().map_err(|err| failed(&err))
    }

    /// Looks up a context by name.
    pub(crate) fn get(&self, name: &str) -> Result<&Context> {
        self.contexts.get(name).ok_or_else(|| {
            let err = Error::new(Kind::NotFound, format!("context `{name}` not found"));
            let names: Vec<&str> = self.contexts.keys().map(String::as_str).collect();
            match (wire::definition::nearest(name, &names), &names[..]) {
                (Some(it), _) => err.hint(format!("did you mean `{it}`?")),
                (None, []) => err.hint("create one with `ekiden context add NAME URL`"),
                (None, names) => err.hint(format!("available contexts: {}", names.join(", "))),
            }
        })
    }
}

/// The connection options from the command line.
#[derive(Clone, Debug, Default)]
pub(crate) struct ContextSelector {
    pub(crate) url: Option<String>,
    pub(crate) context: Option<String>,
    pub(crate) ca: Option<PathBuf>,
    pub(crate) ca_fingerprint: Option<Fingerprint>,
    pub(crate) token_file: Option<PathBuf>,
}

/// The URL to use if none is configured.
const DEFAULT_URL: &str = "http://127.0.0.1:8080";

/// Looks up an environment variable.
type Var<'a> = &'a dyn Fn(&str) -> Option<String>;

impl ContextSelector {
    /// Returns the URL that overrides any context.
    fn url(&self, var: Var<'_>) -> Option<String> {
        let named = || var("EKIDEN_URL").filter(|it| !it.is_empty() && self.context.is_none());
        self.url.clone().or_else(named)
    }

    /// Returns the name of the selected context, if any.
    pub(crate) fn name(&self, var: Var<'_>, known: &Contexts) -> Option<String> {
        let named = || var("EKIDEN_CONTEXT").filter(|it| !it.is_empty());
        let name = self.context.clone().or_else(named).or_else(|| known.current.clone());
        name.filter(|_| self.url(var).is_none())
    }

    /// Resolves the connection settings. Flags override the environment, which overrides the file. At each level, a URL
    /// overrides a context name.
    pub(crate) fn resolve(&self, var: Var<'_>, contexts: &Path) -> Result<Context> {
        let mut chosen = if let Some(url) = self.url(var) {
            Context::at(url)
        } else {
            let known = Contexts::read(contexts)?;
            match self.name(var, &known) {
                Some(name) => known.get(&name)?.clone(),
                None => Context::at(DEFAULT_URL.to_owned()),
            }
        };
        let var = |name| var(name).filter(|it| !it.is_empty());
        let path = |name| var(name).map(PathBuf::from);
        let fingerprint = var("EKIDEN_CA_FINGERPRINT").map(|it| it.parse()).transpose();
        let fingerprint =
            fingerprint.map_err(|why: String| Error::new(Kind::Usage, format!("EKIDEN_CA_FINGERPRINT: {why}")))?;
        // A CA from a higher level replaces both the file and the fingerprint.
        let typed = (self.ca.clone(), self.ca_fingerprint.clone());
        let nearest = [typed, (path("EKIDEN_CA_FILE"), fingerprint)].into_iter().find(|it| *it != (None, None));
        if let Some(nearest) = nearest {
            (chosen.ca, chosen.ca_fingerprint) = nearest;
        }
        chosen.token_file = self.token_file.clone().or_else(|| path("EKIDEN_TOKEN_FILE")).or(chosen.token_file);
        Ok(chosen)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_override_environment_and_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = Contexts::path(dir.path());
        let context =
            |url: &str, ca: Option<&str>| Context { ca: ca.map(PathBuf::from), ..Context::at(url.to_owned()) };
        let contexts = BTreeMap::from([
            ("prod".to_owned(), context("https://prod", Some("/prod.pem"))),
            ("dev".to_owned(), context("http://dev", None)),
        ]);
        let file = Contexts { current: Some("dev".to_owned()), contexts };
        file.write(&path).unwrap();
        assert_eq!(Contexts::read(&path).unwrap(), file);
        let (url, name) = (Some("http://typed"), Some("prod"));
        for (typed, vars, expect) in [
            ((url, name), &[("EKIDEN_URL", "x")][..], context("http://typed", None)),
            ((None, name), &[("EKIDEN_URL", "x")], context("https://prod", Some("/prod.pem"))),
            ((None, None), &[("EKIDEN_URL", "x"), ("EKIDEN_CONTEXT", "prod")], context("x", None)),
            (
                (None, None),
                &[("EKIDEN_CONTEXT", "prod"), ("EKIDEN_CA_FILE", "/a")],
                context("https://prod", Some("/a")),
            ),
            ((None, None), &[("EKIDEN_URL", "")], context("http://dev", None)),
        ] {
            let var = |name: &str| vars.iter().find(|it| it.0 == name).map(|it| it.1.to_owned());
            let choice = ContextSelector {
                url: typed.0.map(str::to_owned),
                context: typed.1.map(str::to_owned),
                ..ContextSelector::default()
            };
            assert_eq!(choice.resolve(&var, &path).unwrap(), expect, "{typed:?} {vars:?}");
        }
        let digits = "0123456789abcdef".repeat(2);
        let var = |name: &str| (name == "EKIDEN_CA_FINGERPRINT").then(|| digits.clone());
        let pinned = ContextSelector { context: Some("prod".to_owned()), ..ContextSelector::default() }
            .resolve(&var, &path)
            .unwrap();
        assert_eq!(pinned.trust(), Trust::Pinned(digits.parse().unwrap()), "the fingerprint replaces the file");
        let none = dir.path().join("none");
        assert_eq!(ContextSelector::default().resolve(&|_| None, &none).unwrap(), context(DEFAULT_URL, None));
        let unknown = ContextSelector { context: Some("prd".to_owned()), ..ContextSelector::default() }
            .resolve(&|_| None, &path)
            .unwrap_err();
        assert_eq!((unknown.kind, unknown.hint.as_deref()), (Kind::NotFound, Some("did you mean `prod`?")));
    }

    #[test]
    fn reports_invalid_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("contexts.yaml");
        std::fs::write(&path, "contexts: { a: { uri: x } }").unwrap();
        let err = Contexts::read(&path).unwrap_err();
        assert!(err.message.contains("uri") && err.kind == Kind::Usage, "{err}");
    }
}
