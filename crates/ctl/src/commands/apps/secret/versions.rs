//! `ekiden secret versions`.

use super::path;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Cell;
use crate::text;
use clap::Args;
use wire::v3;

/// List a secret's retained versions, newest first, with who set each and when.
#[derive(Clone, Debug, Args)]
pub struct Versions {
    /// The secret, such as pay/db-password
    #[arg(value_parser = text::id)]
    id: String,
}

impl Versions {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (secret, value) = session.request::<v3::Secret>(Request::get(path(&self.id))).await?;
        let versions = secret.versions.unwrap_or_default();
        let rows = (&["VERSION", "AGE", "BY"][..], row);
        session.list((&versions, &value["versions"]), |_| true, rows, "No versions.")
    }
}

fn row(session: &Session<'_>, it: &v3::SecretVersion) -> Vec<Cell> {
    vec![(&it.version).into(), Cell::right(session.age(&it.version)), (&it.by).into()]
}
