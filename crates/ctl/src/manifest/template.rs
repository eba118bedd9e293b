//! Folders to begin with: programs, images, app files and the recipes of CI systems, made of templates.
//!
//! All of it is a function of what is wanted and of what is there. A folder keeps what it was made as ([`Lock`]), so that a
//! later release can bring what is newer beside what its people have changed.

use clap::ValueEnum;
use minijinja::syntax::SyntaxConfig;
use minijinja::{Environment, UndefinedBehavior, Value};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Where a folder keeps what it was made as.
pub(crate) const LOCK: &str = ".ekiden-template.json";

/// What a folder is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Template {
    /// A web server of Node.js alone, without packages
    Backend,
    /// A program that does one piece of work after another
    Worker,
    /// Pages, served by nginx
    Frontend,
}

/// Whose recipe is in it.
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

/// What a folder is made of.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Wish {
    pub(crate) template: Template,
    /// The app's name.
    pub(crate) name: String,
    pub(crate) ci: Ci,
}

/// What a folder was made as.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub(crate) struct Lock {
    #[serde(flatten)]
    pub(crate) wish: Wish,
    /// The release that made it.
    pub(crate) release: String,
    /// Each file as it was then.
    pub(crate) files: BTreeMap<String, String>,
}

/// What an update does to a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    /// It is new, or takes over what is newer.
    Write(String),
    /// Both sides have changed the same lines: they are marked, as git does.
    Conflict(String),
    /// The template has it no more, and nobody has changed it.
    Remove,
    /// The template has changed it, or has it newly, and it stays as it is: it was removed, or is somebody's own.
    Keep,
}

impl Ci {
    /// Where the system looks for its recipe, and what is in it: as in `docs/ci`.
    const fn recipe(self) -> (&'static str, &'static str) {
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
    /// The files that only this one has.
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

/// What every folder has.
const SHARED: [(&str, &str); 3] = [
    (".dockerignore", include_str!("../../templates/dockerignore")),
    ("README.md", include_str!("../../templates/README.md")),
    ("ekiden.yaml", include_str!("../../templates/ekiden.yaml")),
];

/// The files of a folder, by their paths in it.
///
/// # Errors
/// What is wrong with a template.
pub(crate) fn render(wish: &Wish) -> Result<BTreeMap<String, String>, minijinja::Error> {
    // Shells, YAML and the recipes of CI systems have a meaning for braces.
    let mut syntax = SyntaxConfig::builder();
    syntax.block_delimiters("[%", "%]").variable_delimiters("[=", "=]").comment_delimiters("[#", "#]");
    syntax.trim_blocks(true).lstrip_blocks(true).keep_trailing_newline(true);
    let mut engine = Environment::new();
    engine.set_syntax(syntax.build()?);
    engine.set_undefined_behavior(UndefinedBehavior::Strict);
    engine.set_auto_escape_callback(|_| minijinja::AutoEscape::None);
    let (recipe, text) = wish.ci.recipe();
    let template = wish.template.to_possible_value().map(|it| it.get_name().to_owned()).unwrap_or_default();
    let known = [("name", &*wish.name), ("template", &template), ("recipe", recipe)];
    let known: BTreeMap<&str, Value> = known.into_iter().map(|(name, it)| (name, it.into())).collect();
    let rendered = SHARED
        .iter()
        .chain(wish.template.files())
        .map(|(path, text)| Ok(((*path).to_owned(), engine.render_named_str(path, text, Value::from(known.clone()))?)));
    rendered.chain([Ok((recipe.to_owned(), text.to_owned()))]).collect()
}

/// What becomes of each file that a newer template has changed, or has newly, or no more.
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
