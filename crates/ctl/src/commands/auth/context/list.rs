//! `ekiden context list`.

use crate::client::contexts::Contexts;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Table, Tone};
use clap::Args;
use http_client::tls::Trust;
use serde_json::json;

/// List contexts.
#[derive(Clone, Debug, Args)]
pub struct List {}

impl List {
    pub(crate) fn run(session: &mut Session<'_>) -> Result<()> {
        let known = Contexts::read(&session.contexts())?;
        let is_current = |name: &String| known.current.as_ref() == Some(name);
        if session.is_json() {
            let all = known.contexts.iter();
            let all =
                all.map(|(name, it)| json!({ "name": name, "url": it.url, "ca": it.ca, "caFingerprint": it.ca_fingerprint, "current": is_current(name) }));
            return session.json(&all.collect::<Vec<_>>());
        }
        let mut table = Table::new(&["NAME", "URL", "CA", ""]);
        for (name, it) in &known.contexts {
            let ca = match it.trust() {
                Trust::System => "-".to_owned(),
                Trust::File(file) => file.display().to_string(),
                Trust::Pinned(fingerprint) => fingerprint.to_string(),
            };
            let current = if is_current(name) { "current" } else { "" };
            table.row(vec![name.into(), (&it.url).into(), ca.into(), Cell::toned(current, Tone::Good)]);
        }
        session.table(&table, "No contexts. Create one with `ekiden context add NAME URL`.")
    }
}
