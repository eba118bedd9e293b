//! Builds the deploy request for `ekiden deploy` and `ekiden plan`.

use crate::client::remote;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::file::{self, AppFileOptions, Source};
use appfile::{App, Diagnostic, Version};
use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use wire::v3::Plan;

/// The arguments that `deploy` and `plan` share.
#[derive(Clone, Debug, Args)]
pub(crate) struct DeployOptions {
    /// App files or Marathon definitions, in YAML or JSON; `-` reads stdin [default: ekiden.yaml]
    #[arg(value_name = "FILE")]
    pub(crate) files: Vec<String>,
    #[command(flatten)]
    pub(crate) reading: AppFileOptions,
    /// A comment to record in the version history
    #[arg(long, value_name = "TEXT")]
    comment: Option<String>,
    /// Fail the deployment if it makes no progress for this long; 0 disables
    #[arg(long, value_name = "TIME")]
    deadline: Option<String>,
    /// Roll back if the deployment fails
    #[arg(long)]
    rollback: bool,
    /// Resolve image tags again, and deploy those that point to a new image
    #[arg(long)]
    refresh: bool,
}

/// A deploy request and the files that it came from.
#[derive(Debug, Default)]
pub(crate) struct PreparedDeploy {
    /// The app IDs, in file order.
    pub(crate) ids: Vec<String>,
    pub(crate) body: Map<String, Value>,
    pub(crate) sources: Vec<Source>,
}

/// The file format of a saved plan.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct SavedPlan {
    /// Identifies the format.
    kind: String,
    /// The deploy request.
    request: Map<String, Value>,
    /// The changes that it would make.
    pub(crate) plan: Plan,
}

/// The `kind` of a saved plan.
const PLAN_KIND: &str = "Plan/v1";

/// The request's field that lets it replace a failing deployment. Version 2 app files set it.
const TAKE_OVER: &str = "takeOver";

impl DeployOptions {
    /// Reads the files and builds the request.
    pub(crate) fn read(&self, session: &mut Session<'_>) -> Result<PreparedDeploy> {
        let files = if self.files.is_empty() { vec![file::default_app_file(session)?] } else { self.files.clone() };
        let sources = files.iter().map(|it| file::apps(session, it, &self.reading)).collect::<Result<Vec<_>>>()?;
        self.prepare(session, sources)
    }

    /// Builds the request for files that have been read.
    pub(crate) fn prepare(&self, session: &Session<'_>, mut sources: Vec<Source>) -> Result<PreparedDeploy> {
        file::share_services(&mut sources)?;
        file::label_build_sources(session, &mut sources);
        let mut body = session.provenance();
        let given = [("comment", &self.comment), ("deadline", &self.deadline)];
        body.extend(given.into_iter().filter_map(|(name, it)| Some((name.to_owned(), it.clone()?.into()))));
        for (name, wanted) in [("rollback", self.rollback), ("refresh", self.refresh)] {
            if wanted {
                body.insert(name.to_owned(), true.into());
            }
        }
        if are_version_2(&sources) {
            body.insert(TAKE_OVER.to_owned(), true.into());
        }
        let apps = sources.iter().flat_map(Source::apps).map(|it| it.definition.to_json());
        body.extend(self.reading.env.clone().map(|it| ("environment".to_owned(), it.into())));
        body.insert("apps".to_owned(), apps.collect());
        Ok(PreparedDeploy { ids: unique_ids(&sources)?, body, sources })
    }
}

impl PreparedDeploy {
    /// Loads a saved plan.
    pub(crate) fn from_saved_plan(session: &Session<'_>, file: &str) -> Result<Self> {
        let text = std::fs::read(session.path(file));
        let text = text.map_err(|err| Error::new(Kind::NotFound, format!("cannot read {file}: {err}")))?;
        let saved = serde_json::from_slice(&text).ok().filter(|it: &SavedPlan| it.kind == PLAN_KIND);
        let SavedPlan { request: mut body, plan, .. } = saved.ok_or_else(|| {
            Error::new(Kind::Invalid, format!("{file} is not a saved plan"))
                .hint("create one with `ekiden plan --out FILE`")
        })?;
        let apps = body.get("apps").and_then(Value::as_array);
        let ids = apps.into_iter().flatten().filter_map(|it| Some(it["id"].as_str()?.to_owned())).collect();
        body.insert("plan".to_owned(), plan.token.into());
        Ok(Self { ids, body, sources: Vec::new() })
    }

    /// Saves the request and its plan for [`Self::from_saved_plan`].
    pub(crate) fn save(&self, session: &Session<'_>, file: &str, plan: Plan) -> Result<()> {
        let saved = SavedPlan { kind: PLAN_KIND.to_owned(), request: self.body.clone(), plan };
        let text = serde_json::to_string_pretty(&saved).map_err(|err| Error::new(Kind::Unexpected, err.to_string()))?;
        file::write(&session.path(file), &(text + "\n"))
    }

    /// Returns whether the apps come from version 2 app files, directly or through a saved plan.
    pub(crate) fn is_version_2(&self) -> bool {
        self.body.contains_key(TAKE_OVER)
    }

    /// Fails if the plan shows that a version 2 deploy would be rejected, unless the user waits for locks.
    pub(crate) fn check_accepted(&self, session: &Session<'_>, plan: Plan) -> Result<()> {
        match plan.refused {
            Some(problem) if self.is_version_2() && !session.waits_for_locks() => Err(remote::problem_error(problem)),
            _ => Ok(()),
        }
    }

    /// Replaces the images of some apps, given by app ID.
    pub(crate) fn set_images(&mut self, images: &BTreeMap<String, String>) {
        let apps = self.body.get_mut("apps").and_then(Value::as_array_mut).into_iter().flatten();
        for (app, id) in apps.zip(&self.ids) {
            if let Some((image, new)) = app.pointer_mut("/container/docker/image").zip(images.get(id)) {
                *image = new.as_str().into();
            }
        }
    }

    /// Maps validation errors to positions in the files, if they all concern apps.
    pub(crate) fn locate_errors(&self, err: Error) -> Error {
        if let (true, [source, ..]) = (err.violations.is_empty(), &self.sources[..]) {
            let reword = |it: &str| Diagnostic::in_terms_of(source.text(), it).into_boxed_str();
            return Error { message: reword(&err.message), hint: err.hint.as_deref().map(reword), ..err };
        }
        let place = |(path, error): &(String, String)| Some((path.strip_prefix("/apps")?.to_owned(), error.clone()));
        match err.violations.iter().map(place).collect::<Option<Vec<_>>>() {
            Some(violations) => file::locate_errors(Error { violations, ..err }, &self.sources),
            None => err,
        }
    }
}

/// Returns whether every file that defines apps has `version: 2`.
fn are_version_2(sources: &[Source]) -> bool {
    let mut files = sources.iter().map(Source::apps).filter(|apps| !apps.is_empty()).peekable();
    files.peek().is_some() && files.all(|apps| apps.iter().any(|app| app.version >= Version::V2))
}

fn unique_ids(sources: &[Source]) -> Result<Vec<String>> {
    let mut seen = BTreeSet::new();
    for source in sources {
        for App { id, .. } in source.apps() {
            if !seen.insert(id.clone()) {
                return Err(Error::new(Kind::Invalid, format!("{id} is defined twice")).at(&source.file));
            }
        }
    }
    Ok(sources.iter().flat_map(Source::apps).map(|it| it.id.clone()).collect())
}
