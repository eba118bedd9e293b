//! `ekiden release diff`.

use super::{get, local_apps_of};
use crate::client::session::Session;
use crate::diff::between;
use crate::error::Result;
use crate::text;
use clap::Args;
use serde_json::Value;
use std::collections::BTreeMap;
use wire::v3;

/// Show the differences between two releases.
#[derive(Clone, Debug, Args)]
pub struct Diff {
    /// The old release, such as 1.3.0 or pay/1.3.0
    #[arg(value_parser = text::id)]
    before: String,
    /// The new release
    #[arg(value_parser = text::id)]
    after: String,
    /// Compare them with this environment's overrides
    #[arg(long, value_name = "NAME")]
    env: Option<String>,
}

impl Diff {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let mut both = Vec::new();
        for typed in [&self.before, &self.after] {
            both.push(self.apps(session, get(session, typed).await?.0)?);
        }
        let [before, after] = &both[..] else { return Ok(()) };
        let mut lines = Vec::new();
        for (id, now) in after {
            match before.get(id) {
                None => lines.push(format!("{id}  added\n")),
                Some(then) => lines.extend(between(then, now).iter().map(|it| format!("{id}  {it}\n"))),
            }
        }
        lines.extend(before.keys().filter(|it| !after.contains_key(*it)).map(|it| format!("{it}  removed\n")));
        if lines.is_empty() {
            session.note("no differences");
        }
        session.data(&lines.concat())
    }

    fn apps(&self, session: &Session<'_>, release: v3::Release) -> Result<BTreeMap<String, Value>> {
        let apps = local_apps_of(session, &release.content.unwrap_or_default(), self.env.as_deref())?;
        Ok(apps.into_iter().map(|it| (it.id, it.definition.to_json())).collect())
    }
}
