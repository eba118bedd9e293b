//! Finds the apps that a `config` command is about, in the app file and in the cluster.

use super::app_file::AppFile;
use super::variables;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::app;
use crate::error::{Error, Kind, Result};
use crate::manifest::{file, service_templates};
use crate::text;
use appfile::Overrides;
use clap::Args;
use serde_json::Value;
use std::collections::BTreeMap;
use std::path::Path;

/// The options that select apps.
#[derive(Clone, Debug, Default, Args)]
pub(super) struct SelectionOptions {
    /// Only this app, such as `web` or `/demo/web` [default: all apps in the app file, if they have the same image]
    #[arg(short, long, value_parser = text::id)]
    app: Option<String>,
    /// All apps in the app file, even if their images differ
    #[arg(long, conflicts_with = "app")]
    all: bool,
    /// The app file [default: ekiden.yaml]
    #[arg(short, long, value_name = "FILE")]
    file: Option<String>,
    /// Use the overrides of this environment in the app file
    #[arg(long, value_name = "NAME")]
    env: Option<String>,
}

/// The selected apps.
pub(super) struct Selection {
    pub(super) apps: Vec<String>,
    /// The app file, unless none here defines the apps.
    pub(super) file: Option<AppFile>,
    /// The definitions of the apps in that file.
    pub(super) written: BTreeMap<String, Value>,
}

impl SelectionOptions {
    /// Selects apps. `is_change` requires the user to choose if the file has unrelated apps, such as a database.
    pub(super) fn select(&self, session: &Session<'_>, is_change: bool) -> Result<Selection> {
        let Some(file) = self.read(session)? else { return self.outside_file() };
        let mut written = file.definitions()?;
        let names = written.keys().cloned().collect::<Vec<_>>().join(", ");
        if let Some(typed) = &self.app {
            let id = text::app_id(typed);
            let is_exact = typed.starts_with('/') || written.contains_key(&id);
            written.retain(|it, _| if is_exact { *it == id } else { it.ends_with(&id) });
            if written.is_empty() && typed.contains('/') {
                return self.outside_file();
            }
            if written.len() != 1 {
                let err = Error::new(Kind::NotFound, format!("`{typed}` does not name one app in {}", file.name));
                return Err(
                    err.hint(format!("its apps are {names}; for an app outside it, pass the full ID, such as {id}"))
                );
            }
        } else if is_change && !self.all && !file.has_one_source() {
            let err = Error::new(Kind::Usage, format!("the apps in {} have different images", file.name));
            return Err(err.hint(format!("choose one of {names} with `--app`, or use `--all`")));
        }
        Ok(Selection { apps: written.keys().cloned().collect(), file: Some(file), written })
    }

    fn read(&self, session: &Session<'_>) -> Result<Option<AppFile>> {
        let Some(name) = self.file.clone().or_else(|| file::default_app_file(session).ok()) else { return Ok(None) };
        let templates = service_templates::load(session, session.path(&name).parent().unwrap_or(Path::new("/")))?;
        let overrides = Overrides { environment: self.env.clone(), templates, ..Overrides::default() };
        Ok(Some(AppFile { text: file::read_file(session, &name)?, name, overrides }))
    }

    fn outside_file(&self) -> Result<Selection> {
        match &self.app {
            Some(app) if self.file.is_none() && self.env.is_none() => {
                Ok(Selection { apps: vec![text::app_id(app)], file: None, written: BTreeMap::new() })
            }
            Some(app) => Err(Error::new(Kind::NotFound, format!("no app file here defines {app}"))
                .hint("`--file` and `--env` need an app file with this app")),
            None => Err(Error::new(Kind::Usage, format!("no {} in this directory", file::DEFAULT_NAMES[0]))
                .hint("create it with `ekiden init`, or name a deployed app with `--app /demo/web`")),
        }
    }
}

impl Selection {
    /// Fetches the definitions of the apps that are deployed. An app that no file defines must be.
    pub(super) async fn deployed(&self, session: &Session<'_>) -> Result<BTreeMap<String, Value>> {
        let mut deployed = BTreeMap::new();
        for id in &self.apps {
            match session.request::<Value>(Request::get(app::path(id))).await {
                Ok((mut response, _)) => drop(deployed.insert(id.clone(), response["app"].take())),
                Err(err) if err.kind == Kind::NotFound && self.file.is_some() => {}
                Err(err) => return Err(err),
            }
        }
        Ok(deployed)
    }

    /// Returns whether values go into the file's `defaults`.
    pub(super) fn is_shared(&self) -> bool {
        self.apps.len() > 1 && self.file.as_ref().is_some_and(AppFile::can_have_defaults)
    }

    /// Returns the path of the secret for a variable. Each environment has its own.
    pub(super) fn secret_path(&self, variable: &str) -> Result<String> {
        let group = |id: &String| id.rsplit_once('/').unwrap_or_default().0.to_owned();
        let mut owner = self.apps.first().cloned().unwrap_or_default();
        if self.apps.len() > 1 {
            let shared = self.apps.iter().map(group).min_by_key(String::len).unwrap_or_default();
            if shared.is_empty() || !self.apps.iter().all(|it| it.starts_with(&format!("{shared}/"))) {
                let err =
                    Error::new(Kind::Usage, "these apps cannot share a secret, because they are not in one project");
                return Err(err.hint("set it for each app with `--app`"));
            }
            owner = format!("{shared}/shared");
        }
        if let Some(environment) = self.file.as_ref().and_then(|it| it.overrides.environment.as_ref()) {
            let name = environment.to_ascii_lowercase().replace(|it: char| !it.is_ascii_alphanumeric(), "-");
            owner = format!("{owner}.{}", name.trim_matches('-'));
        }
        Ok(variables::secret_path(&owner, variable))
    }

    /// Returns whether `use` gives this variable to one of the apps.
    pub(super) fn is_from_service(&self, variable: &str) -> bool {
        let Some(file) = &self.file else { return false };
        self.written.iter().any(|(app, definition)| file.is_from_service(app, definition, variable))
    }
}
