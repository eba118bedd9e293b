//! `ekiden orphan`: containers that no assignment covers any more.

mod adopt;
mod list;
mod remove;

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use clap::Subcommand;
use wire::v3;

/// What is to be done with orphans.
#[derive(Clone, Debug, Subcommand)]
pub enum Orphan {
    /// List containers that nobody speaks of any more, and why
    #[command(alias = "ls")]
    List(list::List),
    /// Make such containers instances of their apps again, as they run
    Adopt(adopt::Adopt),
    /// End such containers and remove them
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

/// The ids of the orphans that were typed, as ends of them.
fn find(list: &v3::OrphanList, typed: &[String]) -> Result<Vec<String>> {
    let mut ids = Vec::new();
    for typed in typed {
        let mut found: Vec<_> =
            list.orphans.iter().map(|it| &it.id).filter(|it| it.ends_with(typed.as_str())).collect();
        // One container may be on the lists of two nodes that share an engine.
        found.sort_unstable();
        found.dedup();
        match found[..] {
            [id] => ids.push(id.clone()),
            [] => {
                let unknown = Error::new(Kind::NotFound, format!("there is no orphan `{typed}`"));
                return Err(unknown.hint("`ekiden orphan list` shows which there are"));
            }
            _ => return Err(Error::new(Kind::Usage, format!("`{typed}` may be {} orphans", found.len()))),
        }
    }
    Ok(ids)
}
