//! `ekiden group scale`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change::{self, Wait};
use crate::error::Result;
use crate::text;
use clap::Args;
use serde_json::json;
use wire::v2::DeploymentResult;

/// Scale every app in a group by a factor, rounding up.
#[derive(Clone, Debug, Args)]
pub struct Scale {
    /// The group, such as /demo
    #[arg(value_parser = text::id)]
    id: String,
    /// The factor: 2 doubles, 0.5 halves and 0 stops all instances
    #[arg(value_parser = factor, allow_negative_numbers = true)]
    factor: f64,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    wait: Wait,
}

impl Scale {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let id = text::app_id(&self.id);
        if self.factor == 0.0 {
            session.confirm(&format!("Stop all instances of all apps in {id}?"))?;
        }
        let body = json!({ "scaleBy": wire::v2::Number(self.factor) }).to_string();
        let request = Request::put(super::path(&self.id), body).with_flag("force", self.force);
        let (result, _) = session.request::<DeploymentResult>(request).await?;
        let accepted = change::group_result(session, id, result, "scaled").await;
        change::finish(session, vec![accepted], &self.wait).await
    }
}

fn factor(typed: &str) -> Result<f64, String> {
    let wrong = || format!("`{typed}` is not a valid factor; expected a number such as 2 or 0.5");
    typed.parse().ok().filter(|it: &f64| it.is_finite() && *it >= 0.0).ok_or_else(wrong)
}
