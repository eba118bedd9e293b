//! `ekiden context add`.

use crate::client::contexts::{Context, Contexts};
use crate::client::remote::{Remote, distrust};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use clap::Args;
use http_client::tls::{Fault, Trust};

/// Remember a cluster by a name. The first one is talked to from now on.
#[derive(Clone, Debug, Args)]
pub struct Add {
    /// The name
    name: String,
    /// Its servers, separated by commas
    #[arg(value_name = "URL,…")]
    servers: String,
    /// Talk to it from now on
    #[arg(long = "use")]
    is_used: bool,
    /// Write over one of this name
    #[arg(long)]
    force: bool,
}

impl Add {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = session.contexts();
        let mut known = Contexts::read(&path)?;
        if known.contexts.contains_key(&self.name) && !self.force {
            let err = Error::new(Kind::Locked, format!("there is a context `{}` already", self.name));
            return Err(err.hint("`--force` writes over it"));
        }
        let ca = session.ca().map(std::path::absolute).transpose().unwrap_or_default();
        let token_file = session.token_file().map(std::path::absolute).transpose().unwrap_or_default();
        let ca_fingerprint = session.ca_fingerprint();
        let mut context = Context { url: self.servers.clone(), ca, ca_fingerprint, token_file };
        // Whether the URLs are some, and the CA is one.
        let remote = Remote::new(&self.servers, &context.trust(), None, None)?;
        if let Some((server, authority)) = remote.stranger().await {
            let question = format!(
                "{server} is vouched for by an authority that is not known here, {authority}. Does `ekiden server ca` \
                 on the machine of a member say the same?"
            );
            // Who has named an authority has answered already.
            if context.trust() != Trust::System || !session.has_yes(&question) {
                return Err(distrust(&Fault::Authority(authority)).at(server));
            }
            context.ca_fingerprint = Some(authority);
        }
        known.contexts.insert(self.name.clone(), context);
        if self.is_used || known.current.is_none() {
            known.current = Some(self.name.clone());
            session.note(&format!("{} is talked to from now on", self.name));
            session.warn_of_environment();
        }
        known.write(&path)
    }
}
