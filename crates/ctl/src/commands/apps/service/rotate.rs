//! `ekiden service rotate`.

use super::catalog;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::secret;
use crate::commands::change::Wait;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use serde_json::json;
use wire::v3;

/// Give a service a new random password, then restart the service and the apps that use it.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Rotate {
    /// The service, such as /shop/db
    #[arg(value_name = "SERVICE", value_parser = text::id)]
    pub(super) id: String,
    /// Override running deployments, and rotate even if an app's last deployment failed
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

const AFTER_HELP: &str = "\
With `replicas`, the old password works until all apps have restarted. Without, an app cannot connect from the time \
the service restarts until the app has restarted too. The rotation is one deployment, which continues if this command or a server is interrupted.";

impl Rotate {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let service = catalog::find(session, &self.id).await?;
        let Some(path) = &service.secret else {
            return Err(Error::new(Kind::Usage, format!("{} has no password", service.id)));
        };
        let restarted = text::count(service.apps.len(), "app");
        session.confirm(&format!("Change the password of {}, and restart it and {restarted}?", service.id))?;
        let body = json!({ "generate": true, "restart": true }).to_string();
        let request = Request::put(secret::path(path), body).with_flag("force", self.force);
        let (secret, _) = session.request::<v3::Secret>(request).await?;
        secret::report_set(session, &secret, &self.wait).await
    }
}
