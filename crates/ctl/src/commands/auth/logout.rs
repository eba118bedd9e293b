//! `ekiden auth logout`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use wire::v3;

/// Log out. Revokes the session's token and deletes the local copy.
#[derive(Clone, Debug, Args)]
pub struct Logout {
    /// End all your sessions, including those in browsers and on other hosts
    #[arg(long)]
    everywhere: bool,
}

impl Logout {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let keeper = session.token_store()?;
        let (who, _) = session.request::<v3::Session>(Request::get("/v3/session")).await?;
        match who.name {
            Some(name) if !who.is_oidc_session => {
                let err = Error::new(Kind::Usage, format!("{name} is using an API token, not a login session"));
                let name = text::shell_word(&name);
                return Err(err.hint(format!("an admin can revoke it with `ekiden auth token revoke {name}`")));
            }
            Some(name) => {
                session.request_empty(Request::delete("/v3/session").with_flag("everywhere", self.everywhere)).await?;
                session.note(&format!("{name} is logged out{}", if self.everywhere { " everywhere" } else { "" }));
            }
            None => session.note("You are already logged out"),
        }
        keeper.delete()
    }
}
