//! Version history output for apps, groups and pods.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::{Cell, Table, Tone};
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Prints the definition at a version's API path.
pub(crate) async fn definition(session: &mut Session<'_>, path: String) -> Result<()> {
    let (_, value) = session.request::<Value>(Request::get(path)).await?;
    session.json(&value)
}

/// Prints a table of versions and marks `current`. Fetches each version from `path` and fills `columns` with its
/// `cells`.
pub(crate) async fn table<T: DeserializeOwned>(
    session: &mut Session<'_>,
    versions: &[String],
    current: &str,
    path: impl Fn(&str) -> String,
    (columns, cells): (&[&'static str], impl Fn(T) -> Vec<Cell>),
) -> Result<()> {
    let mut table = Table::new(&[&["VERSION", "AGE"], columns, &[""]].concat());
    for version in versions {
        let (then, _) = session.request::<T>(Request::get(path(version))).await?;
        let mut row = vec![version.into(), Cell::right(session.age(version))];
        row.extend(cells(then));
        row.push(Cell::toned(if version == current { "current" } else { "" }, Tone::Good));
        table.row(row);
    }
    session.table(&table, "No versions.")
}
