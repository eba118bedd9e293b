//! `ekiden auth policy show`.

use super::{path, rules};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use wire::v3;

/// Show a group's run policy. The policies of its parent groups also apply to its apps.
#[derive(Clone, Debug, Args)]
pub struct Show {
    /// The group, such as pay, or / for all apps
    #[arg(value_parser = text::id)]
    id: String,
}

impl Show {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (policy, value) = if text::app_id(&self.id) == "/" {
            // The root's path is the list endpoint.
            let (list, value) = session.request::<v3::RunPolicyList>(Request::get("/v3/policies")).await?;
            let at = list.policies.iter().position(|it| it.path == "/");
            let at = at.ok_or_else(|| {
                Error::new(Kind::NotFound, "/ has no run policy").hint("create one with `ekiden auth policy set /`")
            })?;
            (list.policies[at].clone(), value["policies"][at].clone())
        } else {
            session.request::<v3::RunPolicy>(Request::get(path(&self.id))).await?
        };
        if session.is_json() {
            return session.json(&value);
        }
        let lines = rules(&policy).into_iter().map(|(name, rule)| format!("{name:<13} {}\n", text::line(&rule)));
        session.data(&lines.collect::<String>())
    }
}
