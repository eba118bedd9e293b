//! `ekiden node orphan`: containers that the cluster no longer manages.

mod adopt;
mod list;
mod remove;

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use clap::Subcommand;
use wire::v3;

/// The subcommands of `ekiden node orphan`.
#[derive(Clone, Debug, Subcommand)]
pub enum Orphan {
    /// List orphaned containers and why they are orphaned
    #[command(alias = "ls")]
    List(list::List),
    /// Adopt orphaned containers as app instances without restarting them
    Adopt(adopt::Adopt),
    /// Stop and remove orphaned containers
    #[command(alias = "rm")]
    Remove(remove::Remove),
}

impl Orphan {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::List(it) => it.run(session).await,
            Self::Adopt(it) => it.run(session).await,
            Self::Remove(it) => it.run(session).await,
        }
    }
}

/// Resolves ID suffixes to full orphan IDs.
fn find(list: &v3::OrphanList, typed: &[String]) -> Result<Vec<String>> {
    let mut ids = Vec::new();
    for typed in typed {
        let mut found: Vec<_> =
            list.orphans.iter().map(|it| &it.id).filter(|it| it.ends_with(typed.as_str())).collect();
        // Two nodes that share a Docker daemon may list the same container.
        found.sort_unstable();
        found.dedup();
        match found[..] {
            [id] => ids.push(id.clone()),
            [] => {
                let unknown = Error::new(Kind::NotFound, format!("orphan `{typed}` not found"));
                return Err(unknown.hint("list orphans with `ekiden node orphan list`"));
            }
            _ => {
                return Err(Error::new(
                    Kind::Usage,
                    format!("`{typed}` is ambiguous: it matches {} orphans", found.len()),
                ));
            }
        }
    }
    Ok(ids)
}
