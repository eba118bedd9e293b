//! Project templates: source code, Dockerfile, app file and CI configuration.
//!
//! This module does no I/O. A project records the files that it was generated with ([`TemplateLock`]), so that a later release
//! can merge template updates with the user's changes.

use clap::ValueEnum;
use minijinja::syntax::SyntaxConfig;
use minijinja::{Environment, UndefinedBehavior, Value};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The lock file in a generated project.
pub(crate) const LOCK_FILE: &str = ".ekiden-template.json";

/// A project template.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Template {
    /// A Node.js web server with no dependencies
    Backend,
    /// A background worker
    Worker,
    /// A static site served by nginx
    Frontend,
}

/// The CI system to generate a configuration for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Ci {
    /// GitHub Actions
    #[default]
    Github,
    /// GitLab CI
    Gitlab,
    /// CircleCI
    #[serde(rename = "circleci")]
    #[value(name = "circleci")]
    Circle,
    /// Buildkite
    Buildkite,
    /// Jenkins
    Jenkins,
}

/// The parameters of a generated project.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct ProjectSpec {
    pub(crate) template: Template,
    /// The name of the project, or without one, of the app.
    pub(crate) name: String,
    pub(crate) ci: Ci,
    /// Whether the app file has `version` and `project`. An update never adds them, because that would change the app's
    /// behaviour, and the IDs of the app and its databases.
    #[serde(default)]
    pub(crate) has_project: bool,
}

/// The record of how a project was generated.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct TemplateLock {
    #[serde(flatten)]
    pub(crate) wish: ProjectSpec,
    /// The Ekiden version that generated it.
    pub(crate) release: String,
    /// The original content of each file.
    pub(crate) files: BTreeMap<String, String>,
}

/// What an update does to a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// The file is new, or merged cleanly.
    Write(String),
    /// Both sides changed the same lines. Contains Git-style conflict markers.
    Conflict(String),
    /// The template dropped the file, and the user had not modified it.
    Remove,
    /// The template changed or added the file, but the user has removed it or has their own version.
    Keep,
}

impl Ci {
    /// Returns the path and content of the CI configuration.
    const fn config_file(self) -> (&'static str, &'static str) {
        match self {
            Self::Github => (".github/workflows/deploy.yml", include_str!("../../../../docs/ci/github.yml")),
            Self::Gitlab => (".gitlab-ci.yml", include_str!("../../../../docs/ci/gitlab.yml")),
            Self::Circle => (".circleci/config.yml", include_str!("../../../../docs/ci/circleci.yml")),
            Self::Buildkite => (".buildkite/pipeline.yml", include_str!("../../../../docs/ci/buildkite.yml")),
            Self::Jenkins => ("Jenkinsfile", include_str!("../../../../docs/ci/Jenkinsfile")),
        }
    }
}

impl Template {
    /// Returns the files specific to this template.
    const fn files(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::Backend => &[
                ("Dockerfile", include_str!("../../templates/backend/Dockerfile")),
                ("server.mjs", include_str!("../../templates/backend/server.mjs")),
            ],
            Self::Worker => &[
                ("Dockerfile", include_str!("../../templates/worker/Dockerfile")),
                ("worker.mjs", include_str!("../../templates/worker/worker.mjs")),
            ],
            Self::Frontend => &[
                ("Dockerfile", include_str!("../../templates/frontend/Dockerfile")),
                ("nginx.conf", include_str!("../../templates/frontend/nginx.conf")),
                ("site/index.html", include_str!("../../templates/frontend/site/index.html")),
                ("site/style.css", include_str!("../../templates/frontend/site/style.css")),
            ],
        }
    }
}

/// Files common to all templates.
const SHARED: [(&str, &str); 3] = [
    (".dockerignore", include_str!("../../templates/dockerignore")),
    ("README.md", include_str!("../../templates/README.md")),
    ("ekiden.yaml", include_str!("../../templates/ekiden.yaml")),
];

/// Renders a project's files, by relative path.
///
/// # Errors
///
/// Fails if a template is invalid.
pub(crate) fn render(requested: &ProjectSpec) -> Result<BTreeMap<String, String>, minijinja::Error> {
    let (recipe, text) = requested.ci.config_file();
    let template = requested.template.to_possible_value().map(|it| it.get_name().to_owned()).unwrap_or_default();
    let (project, app) = match (requested.has_project, requested.template) {
        (false, _) => ("", &*requested.name),
        (true, Template::Worker) => (&*requested.name, "worker"),
        (true, _) => (&*requested.name, "web"),
    };
    let known =
        [("name", &*requested.name), ("project", project), ("app", app), ("template", &*template), ("recipe", recipe)];
    let rendered = SHARED
        .iter()
        .chain(requested.template.files())
        .map(|(path, text)| Ok(((*path).to_owned(), fill(text, known.map(|(name, it)| (name, it.to_owned())))?)));
    rendered.chain([Ok((recipe.to_owned(), text.to_owned()))]).collect()
}

/// Renders one template with these values.
pub(crate) fn fill(
    text: &str,
    values: impl IntoIterator<Item = (&'static str, String)>,
) -> Result<String, minijinja::Error> {
    // Braces have a meaning in shells, YAML and CI configurations.
    let mut syntax = SyntaxConfig::builder();
    syntax.block_delimiters("[%", "%]").variable_delimiters("[=", "=]").comment_delimiters("[#", "#]");
    syntax.trim_blocks(true).lstrip_blocks(true).keep_trailing_newline(true);
    let mut engine = Environment::new();
    engine.set_syntax(syntax.build()?);
    engine.set_undefined_behavior(UndefinedBehavior::Strict);
    engine.set_auto_escape_callback(|_| minijinja::AutoEscape::None);
    let values: BTreeMap<&str, Value> = values.into_iter().map(|(name, it)| (name, it.as_str().into())).collect();
    engine.render_named_str("template", text, Value::from(values))
}

/// Returns the change for each file that a newer template modified, added or removed.
pub(crate) fn update(
    made: &BTreeMap<String, String>,
    newer: &BTreeMap<String, String>,
    there: impl Fn(&str) -> Option<String>,
) -> BTreeMap<String, Change> {
    let mut changes = BTreeMap::new();
    for (path, newer) in newer.iter().filter(|(path, text)| made.get(*path) != Some(text)) {
        let change = match (made.get(path), there(path)) {
            (_, Some(there)) if there == *newer => continue,
            (None, None) => Change::Write(newer.clone()),
            (None, Some(_)) | (Some(_), None) => Change::Keep,
            (Some(made), Some(there)) => match diffy::merge(made, &there, newer) {
                Ok(merged) => Change::Write(merged),
                Err(marked) => Change::Conflict(marked),
            },
        };
        changes.insert(path.clone(), change);
    }
    for (path, made) in made.iter().filter(|it| !newer.contains_key(it.0)) {
        match there(path) {
            Some(there) if there == *made => drop(changes.insert(path.clone(), Change::Remove)),
            Some(_) => drop(changes.insert(path.clone(), Change::Keep)),
            None => {}
        }
    }
    changes
}

#[cfg(test)]
mod tests;
