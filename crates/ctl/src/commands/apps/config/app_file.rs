//! Changes the variables of apps in the text of an app file. This module does no I/O.

use super::variables::{self, Change};
use crate::error::{Error, Kind, Result};
use crate::manifest::file;
use crate::text;
use appfile::{Node, Overrides, text_edit};
use serde_json::Value;
use std::collections::BTreeMap;

/// An app file, read for one environment.
#[derive(Clone)]
pub(super) struct AppFile {
    pub(super) name: String,
    pub(super) text: String,
    pub(super) overrides: Overrides,
}

impl AppFile {
    /// Returns the definitions of the apps, without services and release jobs.
    pub(super) fn definitions(&self) -> Result<BTreeMap<String, Value>> {
        let (apps, mut faults) = appfile::read(&self.text, &self.overrides);
        faults.retain(|it| !it.is_ignorable);
        if !faults.is_empty() {
            return Err(Error::in_file(&self.name, &self.text, &faults));
        }
        Ok(file::own_apps(&apps).into_iter().map(|it| (it.id.clone(), it.definition.to_json())).collect())
    }

    /// Returns whether all apps are built from the same source or run the same image.
    pub(super) fn has_one_source(&self) -> bool {
        let (apps, _) = appfile::read(&self.text, &self.overrides);
        let source = |app: &&appfile::App| match &app.build {
            Some(build) => format!("{:?}", build.recipe),
            None => app.definition.to_json()["container"]["docker"]["image"].to_string(),
        };
        let sources: Vec<String> = file::own_apps(&apps).iter().map(source).collect();
        sources.iter().all(|it| *it == sources[0])
    }

    /// Returns whether the file has `apps` by name, and so can have `defaults`.
    pub(super) fn can_have_defaults(&self) -> bool {
        appfile::parse(&self.text).is_ok_and(|root| root.get("apps").and_then(Node::fields).is_some())
    }

    /// Returns whether a variable of an app comes from `use`, which is the case if the file does not spell it out.
    pub(super) fn is_from_service(&self, app: &str, definition: &Value, variable: &str) -> bool {
        let Ok(root) = appfile::parse(&self.text).map(|it| it.to_json()) else { return false };
        let own = self.path_of(app).unwrap_or_default();
        let mut maps = [Vec::new(), self.scope()]
            .into_iter()
            .flat_map(|scope| [[&scope[..], &["defaults".to_owned()]].concat(), [&scope[..], &own].concat()]);
        let is_written = maps.any(|path| !path.iter().fold(&root, |map, key| &map[key])["env"][variable].is_null());
        !is_written && !definition["env"][variable].is_null()
    }

    /// Makes the changes for each of `apps`. With `is_shared`, new values go into `defaults`.
    pub(super) fn change(&mut self, apps: &[String], changes: &[(String, Change)], is_shared: bool) -> Result<()> {
        let before = self.definitions()?;
        let mut wanted = Vec::new();
        for (app, definition) in before.iter().filter(|it| apps.contains(it.0)) {
            for (key, entries) in variables::entries(definition, changes)? {
                wanted.extend(entries.into_iter().map(|(name, value)| (app, key, name, value)));
            }
        }
        let (scope, defaults) = (self.scope(), ["defaults".to_owned()]);
        for (app, key, name, value) in &wanted {
            let place = |map: &[String]| [&scope[..], map, &[(*key).to_owned(), name.clone()]].concat();
            let own = place(&self.path_of(app).ok_or_else(|| self.cannot_edit(name))?);
            // Another app may still use a secret that this one drops.
            let is_unanimous = apps.iter().all(|app| wanted.iter().any(|it| (it.0, it.1, &it.2) == (app, *key, name)));
            let shared = (is_shared && is_unanimous).then(|| place(&defaults));
            // Each step is tried only if the app does not have the wanted value yet. `null` hides an inherited entry.
            let mut steps = Vec::new();
            if value.is_null() {
                steps.extend(shared.iter().chain([&own]).map(|it| (it, None)));
            }
            steps.extend(shared.iter().chain([&own]).map(|it| (it, Some(value))));
            for (path, value_at_path) in steps {
                if self.has(app, key, name, value) {
                    break;
                }
                let path: Vec<&str> = path.iter().map(String::as_str).collect();
                let edited = match value_at_path {
                    Some(value) => text_edit::set(&self.text, &path, value),
                    None => text_edit::remove(&self.text, &path),
                };
                self.text = edited.ok_or_else(|| self.cannot_edit(name))?;
            }
        }
        self.definitions()
            .map_err(|err| err.detail(format!("this is how {} would look; it was not changed", self.name)))?;
        match wanted.iter().find(|(app, key, name, value)| !self.has(app, key, name, value)) {
            Some((_, _, name, _)) => Err(self.cannot_edit(name)),
            None => Ok(()),
        }
    }

    /// Returns whether an app's `env` or `secrets` has this entry. The file can be invalid between two edits.
    fn has(&self, app: &str, key: &str, name: &str, value: &Value) -> bool {
        let (apps, _) = appfile::read(&self.text, &self.overrides);
        let Some(entries) = apps.iter().find(|it| it.id == app).map(|it| it.definition.to_json()) else { return false };
        entries[key].get(name).map_or(value.is_null(), |it| !it.is_null() && variables::is_same(it, value))
    }

    /// Returns the path of the part of the file to edit.
    fn scope(&self) -> Vec<String> {
        self.overrides.environment.iter().flat_map(|it| ["environments".to_owned(), it.clone()]).collect()
    }

    /// Returns the path of an app within the scope, which is empty in a file that is a single app.
    fn path_of(&self, app: &str) -> Option<Vec<String>> {
        let root = appfile::parse(&self.text).ok()?;
        if !self.can_have_defaults() {
            return root.get("id").map(|_| Vec::new());
        }
        let project = appfile::project_of(&self.text, self.overrides.environment.as_deref()).unwrap_or_default();
        let scoped = self.scope().iter().try_fold(&root, |map, key| map.get(key));
        let mut fields = [scoped, Some(&root)].into_iter().filter_map(|it| it?.get("apps")?.fields()).flatten();
        let field = fields.find(|field| {
            let id = field.node.get("id").and_then(Node::as_written).unwrap_or(&field.name);
            app == text::app_id(&if id.starts_with('/') {
                id.to_owned()
            } else {
                format!("{}/{id}", project.trim_matches('/'))
            })
        })?;
        Some(vec!["apps".to_owned(), field.name.clone()])
    }

    fn cannot_edit(&self, variable: &str) -> Error {
        Error::new(Kind::Invalid, format!("cannot change {variable} in {}; nothing was changed", self.name))
            .detail("the value may come from a YAML anchor or from several places, or the file is a list of apps")
            .hint(
                "edit `env` in the file, and run `ekiden deploy`; `ekiden secret set --help` shows how to add a secret",
            )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: &str = "\
project: shop
defaults:
  image: a
  env: { A: a }
apps:
  web:
    use: { db: postgres }
    release: migrate
  worker:
    env: { A: own, B: b }
environments:
  prod: { project: prod }
";

    fn file(environment: Option<&str>) -> AppFile {
        let overrides = Overrides { environment: environment.map(str::to_owned), ..Overrides::default() };
        AppFile { name: "ekiden.yaml".to_owned(), text: FILE.to_owned(), overrides }
    }

    fn changed(mut file: AppFile, apps: &[&str], name: &str, change: Change) -> Result<AppFile> {
        let apps: Vec<String> = apps.iter().map(|it| (*it).to_owned()).collect();
        file.change(&apps, &[(name.to_owned(), change)], apps.len() > 1).map(|()| file)
    }

    const BOTH: [&str; 2] = ["/shop/web", "/shop/worker"];

    #[test]
    fn a_value_for_all_apps_also_replaces_their_own() {
        let text = changed(file(None), &BOTH, "A", Change::Plain("x".to_owned())).unwrap().text;
        assert_eq!(text, FILE.replace("A: a", "A: x").replace("A: own", "A: x"));
        let text = changed(file(None), &BOTH, "A", Change::Unset).unwrap().text;
        assert_eq!(text, FILE.replace("  env: { A: a }\n", "").replace("A: own, ", ""));
    }

    #[test]
    fn one_app_can_drop_a_default() {
        let text = changed(file(None), &["/shop/worker"], "A", Change::Unset).unwrap().text;
        assert_eq!(text, FILE.replace("A: own, B: b", "B: b, A: null"));
    }

    #[test]
    fn a_secret_is_declared_and_removed_with_its_variable() {
        let with = changed(file(None), &BOTH, "KEY", Change::Secret("shop/shared.key".to_owned())).unwrap();
        let lines = "{ A: a, KEY: { secret: KEY } }\n  secrets:\n    KEY: { source: shop/shared.key }\n";
        assert_eq!(with.text, FILE.replace("{ A: a }\n", lines));
        assert_eq!(changed(with, &BOTH, "KEY", Change::Unset).unwrap().text, FILE);
    }

    #[test]
    fn an_environment_gets_only_overrides() {
        let text = changed(file(Some("prod")), &["/prod/worker"], "B", Change::Plain("x".to_owned())).unwrap().text;
        assert_eq!(text, FILE.replace("project: prod", "project: prod, apps: { worker: { env: { B: x } } }"));
    }

    #[test]
    fn the_address_of_a_service_cannot_be_replaced() {
        let (file, url) = (file(None), Change::Plain("x".to_owned()));
        let web = &file.definitions().unwrap()["/shop/web"];
        assert!(file.is_from_service("/shop/web", web, "DATABASE_URL") && !file.is_from_service("/shop/web", web, "A"));
        assert!(changed(file.clone(), &["/shop/web"], "DATABASE_URL", url).is_err());
    }
}
