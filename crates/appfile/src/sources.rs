//! Labels the apps that are built from one directory, so that the cluster makes them all wait for its release commands.
//!
//! Their images cannot show this: each app may have its own repository, build target or arguments.

use super::document::App;
use super::expand::insert_at;
use super::tree::{Data, Node};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use wire::definition::{BUILD_SOURCE_LABEL, RELEASE_COMMAND_LABEL, RELEASE_EXEC_LABEL};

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
                    insert_at(fields, at, &["labels", BUILD_SOURCE_LABEL], Node::text(at, &name));
                }
            }
        }
    }
}

fn has_release(app: &App) -> bool {
    let labels = app.definition.get("labels");
    labels.is_some_and(|labels| labels.get(RELEASE_COMMAND_LABEL).or_else(|| labels.get(RELEASE_EXEC_LABEL)).is_some())
}
