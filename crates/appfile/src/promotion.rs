//! Reads the app file that a release stores.

use crate::files::{self, Tree};
use crate::{App, FileError, Node, Overrides, Templates, text};
use std::collections::BTreeMap;
use std::io;
use wire::v3::ReleaseContent;

/// The hint for an app that still has `build` after [`apps`].
pub const MISSING_IMAGE: &str = "the release has no image for it; create a release with `--env` and `--image`";

/// Returns a release's apps for an environment, with the released images. An app without one keeps its `build`.
pub fn apps(content: &ReleaseContent, environment: Option<&str>, templates: Templates) -> Result<Vec<App>, FileError> {
    // A file without environments is the same in all of them.
    let environment = environment.filter(|_| crate::has_environments(&content.file));
    let requested = Overrides { environment: environment.map(str::to_owned), images: Vec::new(), templates };
    let (mut apps, mut faults) = crate::read(&content.file, &requested);
    let missing = || io::Error::other("the release does not contain it; create the release with a newer CLI");
    faults.extend(files::resolve(&mut apps, &mut |source| content.files.get(source).cloned().ok_or_else(missing)));
    let wrong: Vec<_> = faults.into_iter().filter(|it| !it.is_ignorable).collect();
    if !wrong.is_empty() {
        return Err(crate::diagnostics_error("the release's app file", &content.file, &wrong));
    }
    let mut by_context = crate::BuildSources::default();
    by_context.add(&mut apps, |context| std::path::Path::new(".").join(context));
    by_context.label();
    let project = project(&content.file, environment);
    for app in &mut apps {
        if let Some(image) = content.images.get(name_in(&project, &app.id)) {
            crate::set_image(app, image);
        }
    }
    Ok(apps)
}

/// Reads the sources in `files` that any environment of an app file needs, for a release to store.
///
/// # Errors
///
/// Fails if one cannot be read.
pub fn read_sources(
    text: &str,
    templates: &Templates,
    read: &mut dyn FnMut(&str) -> io::Result<Tree>,
) -> Result<BTreeMap<String, Tree>, FileError> {
    let root = crate::parse(text).ok();
    let named = root.as_ref().and_then(|root| root.get("environments")).and_then(Node::fields).unwrap_or_default();
    let mut trees = BTreeMap::new();
    for environment in named.iter().map(|field| Some(field.name.clone())).chain([None]) {
        // A file that has environments is always promoted to one of them.
        let is_promoted = environment.is_some() || named.is_empty();
        let requested = Overrides { environment, images: Vec::new(), templates: templates.clone() };
        let faults = files::resolve(&mut crate::read(text, &requested).0, &mut |source| {
            let tree = read(source)?;
            trees.insert(source.to_owned(), tree.clone());
            Ok(tree)
        });
        if is_promoted && !faults.is_empty() {
            return Err(crate::diagnostics_error("the app file", text, &faults));
        }
    }
    Ok(trees)
}

/// Returns an app's name within its project.
pub fn name_in<'a>(project: &str, id: &'a str) -> &'a str {
    id.strip_prefix(project).unwrap_or(id).trim_start_matches('/')
}

/// Returns a file's project as a path, or an empty string.
pub fn project(text: &str, environment: Option<&str>) -> String {
    let named = crate::project_of(text, environment);
    named.map(|it| text::app_id(&it)).filter(|it| it != "/").unwrap_or_default()
}
