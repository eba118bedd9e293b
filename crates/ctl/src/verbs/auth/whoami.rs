//! `ekiden whoami`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use clap::Args;
use wire::v3;

/// Say who you are to the cluster, and what you may do there.
#[derive(Clone, Debug, Args)]
pub struct Whoami {}

impl Whoami {
    pub(crate) async fn run(session: &mut Session<'_>) -> Result<()> {
        let (who, value) = session.ask::<v3::Session>(Request::get("/v3/session")).await?;
        if session.is_json() {
            return session.json(&value);
        }
        let scope = who.scope.unwrap_or_else(|| "/".to_owned());
        let text = match (who.name, who.role) {
            (Some(name), Some(role)) => format!("{name}, {role} of {scope}"),
            (_, Some(_)) => "nobody has a token here: everybody may do everything".to_owned(),
            _ => "nobody: the cluster wants a token, and none came, or one that is not good".to_owned(),
        };
        session.data(&format!("{text}\n"))
    }
}
