//! `ekiden auth token list`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Cell;
use clap::Args;
use wire::v3;

/// List tokens with their roles and scopes.
#[derive(Clone, Debug, Args)]
pub struct List {}

impl List {
    pub(crate) async fn run(session: &mut Session<'_>) -> Result<()> {
        let (list, value) = session.request::<v3::TokenList>(Request::get("/v3/tokens")).await?;
        let rows = (&["NAME", "ROLE", "SCOPE", "AGE", "BY", "UNTIL"][..], row);
        let nothing = "No tokens, so anyone can do anything. Enable authentication with `ekiden auth token create NAME --role \
             admin`.";
        session.list((&list.tokens, &value["tokens"]), |_| true, rows, nothing)
    }
}

fn row(session: &Session<'_>, token: &v3::Token) -> Vec<Cell> {
    vec![
        (&token.name).into(),
        (&token.role).into(),
        (&token.scope).into(),
        session.age(&token.since).into(),
        if token.is_oidc_session { "login".into() } else { (&token.by).into() },
        token.until.as_deref().unwrap_or("-").into(),
    ]
}
