//! `ekiden auth token create`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use clap::builder::PossibleValuesParser;
use serde_json::json;
use wire::v3;

/// Create an API token and print it once. A cluster's first token must be an admin token for `/`. Once it exists, every
/// request needs a token.
#[derive(Clone, Debug, Args)]
pub struct Create {
    /// The token's owner, such as anna or ci
    #[arg(value_parser = text::user)]
    name: String,
    /// The role; each includes the previous ones: viewer reads, deployer changes apps, operator runs commands in
    /// containers and manages nodes, admin manages tokens
    #[arg(long, value_name = "ROLE", default_value = "viewer",
          value_parser = PossibleValuesParser::new(["viewer", "deployer", "operator", "admin"]))]
    role: String,
    /// Limit the token to this app, pod or group and its contents
    #[arg(long, value_name = "ID", default_value = "/", value_parser = text::id)]
    scope: String,
    /// Token lifetime [default: no expiry]
    #[arg(long, alias = "for", value_name = "TIME")]
    ttl: Option<String>,
    /// Replace this owner's existing token
    #[arg(long)]
    replace: bool,
}

impl Create {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let body = json!({
            "name": self.name,
            "role": self.role,
            "scope": text::app_id(&self.scope),
            "for": self.ttl,
            "replace": self.replace,
        });
        let (made, value) = session.request::<v3::Token>(Request::post("/v3/tokens", body.to_string())).await?;
        let lost = |it: Error| it.fail_on_closed_pipe("the token was created but not delivered; repeat with --replace");
        if session.is_json() {
            return session.json(&value).map_err(lost);
        }
        let token = made
            .token
            .ok_or_else(|| Error::new(Kind::Unexpected, "the server created the token but did not return it"))?;
        let until = made.until.map_or_else(|| "with no expiry".to_owned(), |it| format!("valid until {it}"));
        session.note(&format!(
            "Created a token for {} with role {} on {}, {until}. It will not be shown again:",
            made.name, made.role, made.scope
        ));
        session.data(&format!("{}\n", text::line(&token))).map_err(lost)
    }
}
