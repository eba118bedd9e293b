//! `ekiden server ca` and `ekiden server ca rotate`.

use crate::config::ServerDir;
use crate::process::print_stderr;
use anyhow::{Context, ensure};
use identity::{Ca, rotation};
use std::io::Write as _;
use std::path::Path;
use std::time::{Duration, SystemTime};
use tokio::time::{Instant, sleep};

/// The time that all connected peers need to get a new certificate.
const MIN_GRACE_PERIOD: Duration = Duration::from_secs(30);

/// A running server picks up a rotation request within this time.
const ROTATION_TIMEOUT: Duration = Duration::from_secs(15);

const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, clap::Args)]
pub(crate) struct CaArgs {
    #[command(flatten)]
    dir: ServerDir,
    #[command(subcommand)]
    verb: Option<CaCommand>,
}

#[derive(Debug, clap::Subcommand)]
enum CaCommand {
    /// Replace the CA; the old CA stays trusted for a grace period
    Rotate(RotateArgs),
}

#[derive(Debug, clap::Args)]
struct RotateArgs {
    /// How long the old CA stays trusted, at least 30s; use 10m if its key was stolen
    #[arg(long = "grace-period", alias = "within", default_value = "30d", value_parser = ctl::parse_duration, value_name = "TIME")]
    overlap: Duration,
}

/// Runs the command.
pub(crate) async fn run(args: CaArgs) -> anyhow::Result<()> {
    let data_dir = args.dir.path()?;
    match args.verb {
        None => show(&data_dir),
        Some(CaCommand::Rotate(RotateArgs { overlap })) => rotate(&data_dir, overlap).await,
    }
}

/// Returns the error message for a directory without a CA.
pub(crate) fn missing_ca_message(data_dir: &Path) -> String {
    let dir = data_dir.display();
    format!("no CA found in {dir}; run this command on a server, with its data directory")
}

/// Prints the CA certificates and the progress of any rotation.
fn show(data_dir: &Path) -> anyhow::Result<()> {
    let authority = Ca::load(data_dir)?.with_context(|| missing_ca_message(data_dir))?;
    let all = authority.fingerprints();
    if let (Some(alone_from), [earlier @ .., _]) = (authority.overlap_end(), &all[..]) {
        print_stderr(&format!(
            "This CA replaces {}, which is trusted until {}. Before then:\n\
             - give clients the new fingerprint, or the certificates below if they use a CA file;\n\
             - bring offline hosts back online, or they will need a new join token.\n",
            earlier.join(" and "),
            identity::format_unix_time(alone_from)
        ));
        let lacking: Vec<String> =
            rotation::servers_lacking_key(data_dir)?.iter().map(|it| format!("server {it}")).collect();
        if !lacking.is_empty() {
            print_stderr(&format!(
                "The old CA stays trusted until all servers have the new one. Still waiting for {}; start or remove \
                 each.\n",
                lacking.join(", ")
            ));
        }
    }
    print_stderr(&format!("Fingerprint: {}\n", authority.fingerprint()));
    write!(std::io::stdout(), "{}", authority.certificates()).context("cannot write to stdout")
}

async fn rotate(data_dir: &Path, overlap: Duration) -> anyhow::Result<()> {
    ensure!(
        overlap >= MIN_GRACE_PERIOD,
        "the grace period must be at least {} s, so that all hosts can get a new certificate",
        MIN_GRACE_PERIOD.as_secs()
    );
    let mut authority = Ca::load(data_dir)?.with_context(|| missing_ca_message(data_dir))?;
    // Fail early on anything that the server would reject.
    authority.rotate("", SystemTime::now(), overlap)?;
    rotation::request_rotation(data_dir, overlap)?;
    let asked = Instant::now();
    while rotation::is_requested(data_dir)? {
        if asked.elapsed() > ROTATION_TIMEOUT {
            print_stderr("The server on this host is not running. It will create the new CA when it starts.\n");
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
    print_stderr(
        "Created a new CA. Servers and agents switch to it automatically; run `ekiden server ca` to check progress.\n",
    );
    show(data_dir)
}
