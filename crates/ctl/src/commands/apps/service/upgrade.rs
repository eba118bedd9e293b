//! `ekiden service upgrade`.

use super::catalog;
use crate::client::session::Session;
use crate::commands::change::{self, Accepted, Wait};
use crate::commands::deploying::deploy;
use crate::error::Result;
use crate::text;
use clap::Args;
use serde_json::json;
use wire::v2::DeploymentResult;
use wire::v3::DeployResponse;

/// Restart a service with the servers' newest built-in template.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Upgrade {
    /// The service, such as /shop/db
    #[arg(value_name = "SERVICE", value_parser = text::id)]
    pub(super) id: String,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

const AFTER_HELP: &str = "\
A service keeps its template, with the scripts that start it and back it up, until you run this command or deploy a \
change that restarts it. The image, the data and the settings of `use` stay as they are. A service that has the newest \
template is not restarted.";

impl Upgrade {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let id = catalog::find(session, &self.id).await?.id;
        session.confirm(&format!("Restart {id} if there is a newer template?"))?;
        let mut body = session.provenance();
        let fields = [
            ("apps", json!([{ "id": id, "set": {} }])),
            ("upgradeServices", json!(true)),
            ("force", json!(self.force)),
        ];
        body.extend(fields.map(|(name, value)| (name.to_owned(), value)));
        // Servers of earlier releases would otherwise ignore the field, and report success.
        let request = deploy::request(&body, deploy::random_key()).with_flag("strict", true);
        let (DeployResponse { deployment, unchanged, .. }, _) = session.request(request).await?;
        let result = DeploymentResult { deployment_id: deployment.id, version: deployment.version };
        let accepted = if unchanged.contains(&id) {
            Accepted::unchanged(id, result, None)
        } else {
            Accepted::new(id, result, "updated")
        };
        change::finish(session, vec![accepted], &self.wait).await
    }
}
