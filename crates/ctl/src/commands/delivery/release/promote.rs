//! `ekiden release promote`.

use crate::client::session::Session;
use crate::commands::change::{self, Wait};
use crate::commands::delivery::{env, release};
use crate::commands::deploying::deploy;
use crate::error::Result;
use crate::text;
use clap::Args;
use serde_json::{Map, Value, json};

/// Promote a release to an environment.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Promote {
    /// The release, such as 1.4.0 or pay/1.4.0
    #[arg(value_parser = text::id)]
    release: String,
    /// An environment from the release's app file
    #[arg(long, value_name = "NAME")]
    to: String,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    /// Roll back if the deployment fails
    #[arg(long)]
    rollback: bool,
    /// Fail the deployment if it makes no progress for this long; 0 disables
    #[arg(long, value_name = "TIME")]
    deadline: Option<String>,
    #[command(flatten)]
    wait: Wait,
}

const AFTER_HELP: &str = "\
Deploys the release's app file with the environment's overrides and exactly the released images. To roll back, \
promote an older release. `ekiden release stats` shows how long releases take, by stage.

If another deployment locks one of the apps, use --wait-for-lock TIME to wait instead of failing.";

impl Promote {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (made, _) = release::get(session, &self.release).await?;
        let apps = release::local_apps_of(session, &made.content.unwrap_or_default(), Some(&self.to))?;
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
        // An earlier server would otherwise deploy the apps without their files.
        let has_files = apps.iter().any(|app| app.definition.get(appfile::files::KEY).is_some());
        let request = deploy::request(&body, deploy::random_key()).with_flag("strict", has_files);
        let (response, _) = session.request::<Value>(request).await?;
        let ids: Vec<String> = apps.into_iter().map(|it| it.id).collect();
        change::finish_with_urls(session, env::accepted(&response), &self.wait, &ids).await
    }
}
