//! Labels the apps that are built from one directory, so that the cluster makes them all wait for its release commands.
//!
//! Their images cannot show this: each app may have its own repository, build target or arguments.

use super::document::App;
use super::settings;
use super::tree::Data;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use wire::settings::AppSettings;

/// Apps by the directory from which they are built.
#[derive(Default)]
pub struct BuildSources<'a>(BTreeMap<PathBuf, Vec<&'a mut App>>);

impl<'a> BuildSources<'a> {
    /// Adds the apps of a file. `resolve` returns the same path for every spelling of a build context.
    pub fn add(&mut self, apps: &'a mut [App], resolve: impl Fn(&Path) -> PathBuf) {
        for app in apps {
            if let Some(context) = app.source.as_deref().map(&resolve) {
                self.0.entry(context).or_default().push(app);
            }
        }
    }

    /// Labels the apps of each source that has a release command and several apps.
    ///
    /// A source is named after an app, because paths differ between machines.
    pub fn label(self) {
        for apps in self.0.into_values().filter(|apps| apps.len() > 1) {
            let Some(name) = apps.iter().filter(|app| has_release(app)).map(|app| app.id.clone()).min() else {
                continue;
            };
            for app in apps {
                let at = app.definition.at;
                if let Data::Map(fields) = &mut app.definition.data {
                    settings::insert(fields, at, &AppSettings::DECLARED.build_source, &name);
                }
            }
        }
    }
}

fn has_release(app: &App) -> bool {
    let settings = wire::settings::of(&app.definition.to_json());
    settings.release_line.is_set() || settings.release_exec.is_set()
}
