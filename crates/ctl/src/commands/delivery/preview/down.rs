//! `ekiden preview down`.

use super::PreviewSelector;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::volume::notice;
use crate::commands::change::{self, Wait};
use crate::commands::delivery::env;
use crate::error::{Error, Kind, Result};
use clap::Args;
use wire::v3::EnvironmentList;

/// Remove a preview and everything in it. Succeeds if it has already expired.
#[derive(Clone, Debug, Args)]
pub struct Down {
    #[command(flatten)]
    which: PreviewSelector,
    #[command(flatten)]
    wait: Wait,
}

impl Down {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = self.which.path(session).await?;
        notice::environment(session, &path).await;
        match env::remove_environment(session, &path, &self.wait).await {
            Err(err) if err.kind == Kind::NotFound => {
                if self.which.place.project.is_none() && self.which.place.group.is_none() {
                    check_no_namesake(session, &path).await?;
                }
                session.note(&format!("{path}  does not exist"));
                change::done(session, change::UNCHANGED)
            }
            ended => ended,
        }
    }
}

/// Fails if a preview with the same name runs in another group and the user did not specify one. It is not removed,
/// because it may belong to another project.
async fn check_no_namesake(session: &Session<'_>, path: &str) -> Result<()> {
    let name = path.rsplit('/').next().unwrap_or_default();
    let (list, _) = session.request::<EnvironmentList>(Request::get("/v3/environments")).await?;
    let mut running = list.environments.iter().filter(|it| !it.ending);
    let Some(group) = running.find_map(|it| it.path.strip_suffix(&format!("/{name}"))) else { return Ok(()) };
    let problem = format!("preview {path} not found, but {group}/{name} is running; nothing was removed");
    Err(Error::new(Kind::NotFound, problem)
        .hint(format!("to remove that one, run `ekiden preview down {name} --in {group}`")))
}
