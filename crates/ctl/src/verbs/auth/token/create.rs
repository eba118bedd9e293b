//! `ekiden token create`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use clap::builder::PossibleValuesParser;
use serde_json::json;
use wire::v3;

/// Make a token for a person or a program, and print it once. The first one of a cluster is an admin's for `/`, and from
/// then on whoever has none may do nothing.
#[derive(Clone, Debug, Args)]
pub struct Create {
    /// Whose it is to be, such as anna or ci
    #[arg(value_parser = text::user)]
    name: String,
    /// What it is good for, also for all before it: see; change apps; run commands in containers and look after nodes; make
    /// tokens
    #[arg(long, value_name = "ROLE", default_value = "viewer",
          value_parser = PossibleValuesParser::new(["viewer", "deployer", "operator", "admin"]))]
    role: String,
    /// With which app, pod or group, and all that is in it
    #[arg(long, value_name = "ID", default_value = "/", value_parser = text::id)]
    scope: String,
    /// For how long it is good; until it is revoked unless it is said
    #[arg(long = "for", value_name = "TIME")]
    lasts: Option<String>,
    /// Take the place of the one that this name has
    #[arg(long)]
    replace: bool,
}

impl Create {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let body = json!({
            "name": self.name,
            "role": self.role,
            "scope": text::app_id(&self.scope),
            "for": self.lasts,
            "replace": self.replace,
        });
        let (made, value) = session.ask::<v3::Token>(Request::post("/v3/tokens", body.to_string())).await?;
        let lost = |it: Error| it.fail_on_closed_pipe("the token was created but not delivered; repeat with --replace");
        if session.is_json() {
            return session.json(&value).map_err(lost);
        }
        let token =
            made.token.ok_or_else(|| Error::new(Kind::Unexpected, "the server has made a token, and keeps it"))?;
        let until = made.until.map_or_else(|| "until it is revoked".to_owned(), |it| format!("until {it}"));
        session
            .note(&format!("{} is {} of {}, {until}. The token is not shown again:", made.name, made.role, made.scope));
        session.data(&format!("{}\n", text::line(&token))).map_err(lost)
    }
}
