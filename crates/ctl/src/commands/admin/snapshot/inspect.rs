//! `ekiden cluster snapshot inspect`.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::{Card, Cell};
use clap::Args;

/// Verify a snapshot and show its cluster and object counts. Rejects truncated or modified files. `-o json` also lists
/// its apps.
#[derive(Clone, Debug, Args)]
pub struct Inspect {
    /// A snapshot from `ekiden cluster snapshot save` or a scheduled backup; `-` reads stdin
    #[arg(value_name = "FILE")]
    file: String,
}

impl Inspect {
    pub(crate) fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let file = &self.file;
        let bytes = if file == "-" { session.stdin() } else { std::fs::read(session.path(file)) };
        let bytes = bytes.map_err(|err| Error::new(Kind::NotFound, format!("cannot read {file}: {err}")))?;
        let saved = snapshot_file::summarize(&bytes);
        let content =
            saved.map_err(|err| Error::new(Kind::Invalid, format!("{file} is not a usable snapshot: {err}")))?;
        if session.is_json() {
            return session.json(&content);
        }
        let mut card = Card::new(&content.head.cluster, Vec::new());
        card.field("created|made", &content.head.time);
        card.field("entry", content.head.index.to_string());
        let (version, format_version) = (&content.head.version, content.head.format_version);
        let shown = Cell::from(format!("{version}, format version {format_version}"));
        card.field("version", shown.in_csv(format!("{version}, formats of level {format_version}")));
        card.field("apps", content.apps.len().to_string());
        card.field("instances", content.n_instances.to_string());
        card.field("nodes", content.n_nodes.to_string());
        let n_secrets = content.n_secrets;
        card.field("secrets", Cell::from(format!("{n_secrets}, encrypted")).in_csv(format!("{n_secrets}, sealed")));
        card.field("tokens", content.n_tokens.to_string());
        session.card(&card)
    }
}
