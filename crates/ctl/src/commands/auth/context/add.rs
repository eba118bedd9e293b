//! `ekiden context add`.

use crate::client::contexts::{Context, Contexts};
use crate::client::remote::{Remote, tls_error};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use http_client::tls::{TlsError, Trust};

/// Add a context for a cluster. The first context becomes the current one.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Add {
    /// The context name
    name: String,
    /// The server URLs, comma-separated
    #[arg(value_name = "URL,…")]
    servers: String,
    /// Make it the current context
    #[arg(long = "use")]
    is_used: bool,
    /// Overwrite an existing context with this name; it keeps its token unless all servers are different
    #[arg(long)]
    force: bool,
}

const AFTER_HELP: &str = "\
A context is a name for a cluster's connection settings. It also saves --token-file and --ca-file or --ca-fingerprint. \
The first context becomes the current one.

  ekiden context add prod https://10.0.0.1:8080 --token-file ~/prod-token";

impl Add {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let path = session.contexts();
        let mut known = Contexts::read(&path)?;
        if known.contexts.contains_key(&self.name) && !self.force {
            let err = Error::new(Kind::Locked, format!("context `{}` already exists", self.name));
            return Err(err.hint("use `--force` to overwrite it"));
        }
        let ca = session.ca().map(std::path::absolute).transpose().unwrap_or_default();
        let token_file = session.token_file().map(std::path::absolute).transpose().unwrap_or_default();
        let ca_fingerprint = session.ca_fingerprint();
        let mut context = Context { url: self.servers.clone(), ca, ca_fingerprint, token_file };
        // Validates the URLs and the CA.
        let remote = Remote::new(&self.servers, &context.trust(), None, None)?;
        if let Some((server, authority)) = remote.untrusted_server().await {
            let question = format!(
                "The certificate of {server} is signed by an unknown CA with the fingerprint {authority}. Does \
                 `ekiden server ca` on a server print the same fingerprint?"
            );
            // Do not prompt if the user has already specified a CA.
            if context.trust() != Trust::System || !session.prompt_yes_no(&question) {
                return Err(tls_error(&TlsError::UnknownCa(authority)).at(server));
            }
            context.ca_fingerprint = Some(authority);
        }
        if let Some(before) = known.contexts.get(&self.name) {
            self.keep_token(session, before, &mut context);
        }
        known.contexts.insert(self.name.clone(), context);
        if self.is_used || known.current.is_none() {
            known.current = Some(self.name.clone());
            session.note(&format!("switched to context {}", self.name));
            session.warn_if_context_overridden();
        }
        known.write(&path)
    }

    /// Keeps the token of the replaced context if the new one has one of its servers. Another cluster must not get it.
    fn keep_token(&self, session: &mut Session<'_>, before: &Context, context: &mut Context) {
        let Some(file) = before.token_file.as_ref().filter(|_| context.token_file.is_none()) else { return };
        let servers =
            |urls: &str| urls.split(',').map(|it| it.trim().trim_end_matches('/').to_owned()).collect::<Vec<_>>();
        let shown = file.display().to_string();
        if servers(&before.url).iter().any(|it| servers(&context.url).contains(it)) {
            context.token_file = Some(file.clone());
            return session.note(&format!("context {} keeps its token in {shown}", self.name));
        }
        let warning = format!(
            "context {} has other servers now, so it no longer uses its token; if this is the same cluster, repeat the \
             command with `--token-file {}`, or else run `ekiden auth login`",
            self.name,
            text::shell_path(&shown)
        );
        session.note_toned("warning: ", Tone::Busy, &warning);
    }
}
