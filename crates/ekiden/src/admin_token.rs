//! `ekiden server admin-token`, and the running server's side of it.

use crate::config::ServerDir;
use crate::process::print_stderr;
use anyhow::{Context, bail, ensure};
use cluster::Hash128;
use identity::token_request::TokenRequest;
use identity::{Credentials, Role};
use serde::{Deserialize, Serialize};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

/// How often the server looks for a request, and the command for the response.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// A server that has not taken a request by then is not running.
const PICKUP_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the server tries to commit the token, which is enough for several elections.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Debug, clap::Args)]
#[command(after_help = "Run this on the host of any running server, as root or as the server's user.")]
pub(crate) struct AdminTokenArgs {
    /// The name of the token's owner
    #[arg(default_value = "recovery")]
    name: String,
    /// Revoke the existing token of that name
    #[arg(long)]
    replace: bool,
    #[command(flatten)]
    dir: ServerDir,
}

#[derive(Debug, Serialize, Deserialize)]
struct Request {
    name: String,
    /// The token's hash, in hexadecimal.
    hash: String,
    replace: bool,
}

#[derive(Debug, Serialize, Deserialize)]
struct Response {
    error: Option<String>,
}

/// Has the running server add a new token, and prints it.
pub(crate) async fn create(args: AdminTokenArgs) -> anyhow::Result<()> {
    let AdminTokenArgs { name, replace, dir } = args;
    let data_dir = dir.path()?;
    ensure!(
        cluster::Requester::is_name(&name),
        "the name must be 1 to {} printable characters",
        cluster::Requester::NAME_CHARS_MAX
    );
    let role = Credentials::load(&data_dir).ok().flatten().map(|credentials| credentials.subject().role);
    ensure!(
        matches!(role, Some(Role::Member(_))),
        "cannot read a server's certificate in {}; run this command on a server, as root or as the server's user",
        data_dir.display()
    );
    let token = api::transport::user::new_token().context("cannot generate a token")?;
    let Hash128(high, low) = control::truncated_sha256(&token);
    let hash = format!("{high:016x}{low:016x}");
    let text = toml::to_string(&Request { name: name.clone(), hash: hash.clone(), replace })?;
    let request = TokenRequest::send(&data_dir, hash, &text)?;
    if let Some(error) = wait_for_response(&request).await?.error {
        bail!(error);
    }
    print_stderr(&format!("Created the admin token `{name}`. It is shown only once:\n"));
    writeln!(std::io::stdout(), "{token}").context("cannot write to stdout")
}

/// Handles the requests in a server's data directory.
pub(crate) async fn serve(api: api::Api, data_dir: PathBuf) {
    loop {
        sleep(POLL_INTERVAL).await;
        if let Err(error) = handle_next(&api, &data_dir).await {
            tracing::warn!("cannot handle a request for an admin token: {error:#}");
        }
    }
}

async fn wait_for_response(request: &TokenRequest) -> anyhow::Result<Response> {
    let sent = Instant::now();
    while sent.elapsed() < 2 * PICKUP_TIMEOUT + COMMIT_TIMEOUT {
        if let Some(text) = request.take_response()? {
            return Ok(toml::from_str(&text)?);
        }
        if sent.elapsed() > PICKUP_TIMEOUT && request.withdraw()? {
            bail!("the server on this host is not running, or is an earlier release; start it and try again");
        }
        sleep(POLL_INTERVAL).await;
    }
    bail!("the server stopped before it responded; start it and try again with `--replace`")
}

async fn handle_next(api: &api::Api, data_dir: &Path) -> anyhow::Result<()> {
    let data_dir = data_dir.to_owned();
    let Some((request, text)) = spawn_blocking(move || TokenRequest::take(&data_dir)).await?? else { return Ok(()) };
    let error = add_token(api, &text).await.err().map(|error| format!("{error:#}"));
    let text = toml::to_string(&Response { error })?;
    Ok(spawn_blocking(move || request.respond(&text)).await??)
}

async fn add_token(api: &api::Api, request: &str) -> anyhow::Result<()> {
    let Request { name, hash, replace } = toml::from_str(request)?;
    let hash = u128::from_str_radix(&hash, 16)?;
    let added = api.add_local_admin_token(&name, Hash128((hash >> 64) as u64, hash as u64), replace);
    let no_quorum = "a majority of the servers did not respond; start them and try again with `--replace`";
    timeout(COMMIT_TIMEOUT, added).await.context(no_quorum)??;
    tracing::warn!(name, "created an admin token for `ekiden server admin-token`");
    Ok(())
}
