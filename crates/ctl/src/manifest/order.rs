//! What is to be deployed, as the command line says it: for `ekiden deploy`, and for `ekiden plan`, which saves it.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::appfile::{App, Fault};
use crate::manifest::file::{self, Reading, Source};
use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use wire::v3::Plan;

/// What is wanted, and how it is to be carried out.
#[derive(Clone, Debug, Args)]
pub(crate) struct Order {
    /// App files, in YAML or JSON, with short forms or in Marathon's words; `-` is stdin. Without one, the ekiden.yaml of
    /// this directory
    #[arg(value_name = "FILE")]
    files: Vec<String>,
    #[command(flatten)]
    pub(crate) reading: Reading,
    /// Why, for those who look at the versions later
    #[arg(long, value_name = "TEXT")]
    comment: Option<String>,
    /// The deployment has failed when it makes no progress for so long; 0 waits for ever
    #[arg(long, value_name = "TIME")]
    deadline: Option<String>,
    /// Roll the deployment back when it has failed
    #[arg(long)]
    rollback: bool,
    /// Look up again what the tags of the images stand for: one that was pushed anew is deployed
    #[arg(long)]
    refresh: bool,
}

/// What the cluster is asked for.
#[derive(Debug, Default)]
pub(crate) struct Wanted {
    /// The apps, in the order of the files.
    pub(crate) ids: Vec<String>,
    /// The request's body.
    pub(crate) body: Map<String, Value>,
    /// The files that it was read from.
    sources: Vec<Source>,
}

/// A plan as it is saved.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) struct Saved {
    /// Says what the file is.
    kind: String,
    /// What was asked for.
    request: Map<String, Value>,
    /// What would come of it.
    pub(crate) plan: Plan,
}

/// What a file with a saved plan says that it is.
const SAVED: &str = "Plan/v1";

impl Order {
    /// Reads the files.
    pub(crate) fn read(&self, session: &mut Session<'_>) -> Result<Wanted> {
        let files = if self.files.is_empty() { vec![file::own(session)?] } else { self.files.clone() };
        let sources = files.iter().map(|it| file::apps(session, it, &self.reading)).collect::<Result<Vec<_>>>()?;
        let mut body = session.provenance();
        let given = [("comment", &self.comment), ("deadline", &self.deadline)];
        body.extend(given.into_iter().filter_map(|(name, it)| Some((name.to_owned(), it.clone()?.into()))));
        for (name, wanted) in [("rollback", self.rollback), ("refresh", self.refresh)] {
            if wanted {
                body.insert(name.to_owned(), true.into());
            }
        }
        let apps = sources.iter().flat_map(Source::apps).map(|it| it.definition.to_json());
        body.extend(self.reading.env.clone().map(|it| ("environment".to_owned(), it.into())));
        body.insert("apps".to_owned(), apps.collect());
        Ok(Wanted { ids: distinct(&sources)?, body, sources })
    }
}

impl Wanted {
    /// What was planned, to be done as it was planned.
    pub(crate) fn planned(session: &Session<'_>, file: &str) -> Result<Self> {
        let text = std::fs::read(session.path(file));
        let text = text.map_err(|err| Error::new(Kind::NotFound, format!("cannot read {file}: {err}")))?;
        let saved = serde_json::from_slice(&text).ok().filter(|it: &Saved| it.kind == SAVED);
        let Saved { request: mut body, plan, .. } = saved.ok_or_else(|| {
            Error::new(Kind::Invalid, format!("{file} is no saved plan")).hint("`ekiden plan --out FILE` saves one")
        })?;
        let apps = body.get("apps").and_then(Value::as_array);
        let ids = apps.into_iter().flatten().filter_map(|it| Some(it["id"].as_str()?.to_owned())).collect();
        body.insert("plan".to_owned(), plan.token.into());
        Ok(Self { ids, body, sources: Vec::new() })
    }

    /// What came of it, as a file that [`Self::planned`] reads.
    pub(crate) fn save(&self, session: &Session<'_>, file: &str, plan: Plan) -> Result<()> {
        let saved = Saved { kind: SAVED.to_owned(), request: self.body.clone(), plan };
        let text = serde_json::to_string_pretty(&saved).map_err(|err| Error::new(Kind::Unexpected, err.to_string()))?;
        file::write(&session.path(file), &(text + "\n"))
    }

    /// Says where in the files it stands what is refused, unless it is none of the apps.
    pub(crate) fn blame(&self, err: Error) -> Error {
        if let (true, [source, ..]) = (err.violations.is_empty(), &self.sources[..]) {
            let reword = |it: &str| Fault::in_terms_of(source.text(), it).into_boxed_str();
            return Error { what: reword(&err.what), hint: err.hint.as_deref().map(reword), ..err };
        }
        let place = |(path, error): &(String, String)| Some((path.strip_prefix("/apps")?.to_owned(), error.clone()));
        match err.violations.iter().map(place).collect::<Option<Vec<_>>>() {
            Some(violations) => file::blame(Error { violations, ..err }, &self.sources),
            None => err,
        }
    }
}

fn distinct(sources: &[Source]) -> Result<Vec<String>> {
    let mut seen = BTreeSet::new();
    for source in sources {
        for App { id, .. } in source.apps() {
            if !seen.insert(id.clone()) {
                return Err(Error::new(Kind::Invalid, format!("{id} is there twice")).at(&source.file));
            }
        }
    }
    Ok(sources.iter().flat_map(Source::apps).map(|it| it.id.clone()).collect())
}
