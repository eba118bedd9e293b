//! The cluster's authority, as operators see it: `ekiden server ca` and `ekiden server ca rotate`.

use crate::config::ServerDir;
use crate::process::say;
use anyhow::{Context, ensure};
use identity::{Authority, rotation};
use std::io::Write as _;
use std::path::Path;
use std::time::{Duration, SystemTime};
use tokio::time::{Instant, sleep};

/// Everybody who is connected has another certificate after this time.
const OVERLAP_MIN: Duration = Duration::from_secs(30);

/// A member that runs comes to it in this time.
const DRAWN_WITHIN: Duration = Duration::from_secs(15);

/// How often it is looked whether it has.
const LOOK_EVERY: Duration = Duration::from_millis(200);

#[derive(Debug, clap::Args)]
pub(crate) struct CaArgs {
    #[command(flatten)]
    dir: ServerDir,
    #[command(subcommand)]
    verb: Option<CaVerb>,
}

#[derive(Debug, clap::Subcommand)]
enum CaVerb {
    /// Have another authority take the place of the one that there is, which is believed for a while longer
    Rotate(RotateArgs),
}

#[derive(Debug, clap::Args)]
struct RotateArgs {
    /// For how long the one that there is goes on being believed, 30s at least; 10m where its key was stolen
    #[arg(long = "within", default_value = "30d", value_parser = ctl::parse_duration, value_name = "TIME")]
    overlap: Duration,
}

/// Does what was typed.
pub(crate) async fn run(args: CaArgs) -> anyhow::Result<()> {
    let data_dir = args.dir.path()?;
    match args.verb {
        None => show(&data_dir),
        Some(CaVerb::Rotate(RotateArgs { overlap })) => rotate(&data_dir, overlap).await,
    }
}

/// What to say where the directory is not a member's.
pub(crate) fn none_in(data_dir: &Path) -> String {
    let dir = data_dir.display();
    format!("there is no authority in {dir}: type this on the machine of a member, with its data directory")
}

/// Prints what clients need, and how far a rotation is.
fn show(data_dir: &Path) -> anyhow::Result<()> {
    let authority = Authority::load(data_dir)?.with_context(|| none_in(data_dir))?;
    let all = authority.fingerprints();
    if let (Some(alone_from), [earlier @ .., _]) = (authority.alone_from(), &all[..]) {
        say(&format!(
            "It takes the place of {}, which is believed until {}. By then:\n\
             - clients that know the API by that fingerprint need the new one, and files with its certificate the ones below;\n\
             - machines that are away come back, or are invited again.\n",
            earlier.join(" and "),
            identity::shown(alone_from)
        ));
        let lacking: Vec<String> = rotation::lacking(data_dir)?.iter().map(|it| format!("member {it}")).collect();
        if !lacking.is_empty() {
            say(&format!(
                "It is believed for longer while this is so: {} has not got the new one. Start it, or remove it.\n",
                lacking.join(", ")
            ));
        }
    }
    say(&format!("Its fingerprint: {}\n", authority.fingerprint()));
    write!(std::io::stdout(), "{}", authority.certificates()).context("cannot print")
}

async fn rotate(data_dir: &Path, overlap: Duration) -> anyhow::Result<()> {
    ensure!(overlap >= OVERLAP_MIN, "in less than {} s not all have a new certificate", OVERLAP_MIN.as_secs());
    let mut authority = Authority::load(data_dir)?.with_context(|| none_in(data_dir))?;
    // What the member would refuse is refused here.
    authority.rotate("", SystemTime::now(), overlap)?;
    rotation::want(data_dir, overlap)?;
    let asked = Instant::now();
    while rotation::is_wanted(data_dir)? {
        if asked.elapsed() > DRAWN_WITHIN {
            say("The member of this machine does not run. It makes the new authority when it is started.\n");
            return Ok(());
        }
        sleep(LOOK_EVERY).await;
    }
    say(
        "There is a new authority. Members and agents change over by themselves; `ekiden server ca` shows how far it is.\n",
    );
    show(data_dir)
}
