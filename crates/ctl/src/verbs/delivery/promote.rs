//! `ekiden promote`.

use super::{env, release};
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::change::{self, Wait};
use crate::verbs::deploying::deploy;
use clap::Args;
use serde_json::{Map, Value, json};

/// Bring a release to an environment.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Promote {
    /// The release, such as 1.4.0 or pay/1.4.0
    #[arg(value_parser = text::id)]
    release: String,
    /// The environment, one of those in the release's app file
    #[arg(long, value_name = "NAME")]
    to: String,
    /// Wait so long for deployments that hold one of the apps, and not end at once
    #[arg(long, value_name = "TIME")]
    wait_for_lock: Option<String>,
    /// Take over from deployments under way
    #[arg(long)]
    force: bool,
    /// Roll the deployment back when it has failed
    #[arg(long)]
    rollback: bool,
    /// The deployment has failed when it makes no progress for so long; 0 waits for ever
    #[arg(long, value_name = "TIME")]
    deadline: Option<String>,
    #[command(flatten)]
    wait: Wait,
}

const AFTER_HELP: &str = "\
It deploys the release's app file as it was, with the differences that the environment has in it, and the very images that \
were released. An older release brings that back. `ekiden flow` says how long releases take, and where that time goes.";

impl Promote {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (made, _) = release::get(session, &self.release).await?;
        let apps = release::apps_of(&made.content.unwrap_or_default(), Some(&self.to))?;
        let project = if made.project == "/" { "" } else { &made.project };
        let mut body = Map::from_iter([
            ("apps".to_owned(), apps.iter().map(|it| it.definition.to_json()).collect()),
            ("release".to_owned(), format!("{project}/{}", made.name).into()),
            ("environment".to_owned(), self.to.as_str().into()),
            ("comment".to_owned(), format!("release {}", made.name).into()),
        ]);
        body.extend(self.deadline.clone().map(|it| ("deadline".to_owned(), it.into())));
        body.extend(made.provenance.git.map(|it| ("git".to_owned(), json!(it))));
        body.extend(made.provenance.ci.map(|it| ("ci".to_owned(), json!(it))));
        for (name, wanted) in [("force", self.force), ("rollback", self.rollback)] {
            if wanted {
                body.insert(name.to_owned(), true.into());
            }
        }
        let request = deploy::request(&body, deploy::random_key());
        let request = match &self.wait_for_lock {
            Some(time) => request.with("waitForLock", time),
            None => request,
        };
        let (answer, _) = session.ask::<Value>(request).await?;
        change::finish(session, env::accepted(&answer), &self.wait).await
    }
}
