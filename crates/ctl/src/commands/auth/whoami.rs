//! `ekiden auth whoami`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use clap::Args;
use wire::v3;

/// Show your user name, role and scope.
#[derive(Clone, Debug, Args)]
pub struct Whoami {}

impl Whoami {
    pub(crate) async fn run(session: &mut Session<'_>) -> Result<()> {
        let (who, value) = session.request::<v3::Session>(Request::get("/v3/session")).await?;
        if session.is_json() {
            return session.json(&value);
        }
        let scope = who.scope.unwrap_or_else(|| "/".to_owned());
        let text = match (who.name, who.role) {
            (Some(name), Some(role)) => format!("{name}, {role} of {scope}"),
            (_, Some(_)) => "authentication is disabled: all requests are allowed".to_owned(),
            _ => "not authenticated: the token is missing, expired or revoked".to_owned(),
        };
        session.data(&format!("{text}\n"))
    }
}
