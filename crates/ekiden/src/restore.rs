//! `ekiden server restore`: a cluster that begins again from a snapshot, on this machine.

use crate::config::ServerDir;
use crate::process::say;
use anyhow::{Context, bail};
use control::snapshot;
use identity::{Authority, Keyring, Role, Subject};
use scheduler::restoring;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

#[derive(Debug, clap::Args)]
pub(crate) struct RestoreArgs {
    /// What `ekiden snapshot save` or a member has written; `-` is stdin
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    pub(crate) dir: ServerDir,
    /// Go on without the cluster's keys, of which no copy is left: each agent is to be invited again, and each secret to be
    /// set anew
    #[arg(long)]
    without_keys: bool,
}

/// Makes a member that has the cluster alone, as it was saved.
pub(crate) fn restore(RestoreArgs { file, dir, without_keys }: &RestoreArgs) -> anyhow::Result<()> {
    let data_dir = &dir.path()?;
    let name = file.display();
    let bytes = read(file).with_context(|| format!("cannot read {name}"))?;
    let saved = snapshot::read(&bytes).with_context(|| format!("{name} cannot be used"))?;
    let (authority, keys) = (Authority::load(data_dir)?, Keyring::load(data_dir)?);
    let closed = keys.as_ref().map_or_else(Vec::new, |it| restoring::unopened(&saved.state, it));
    let lacks = match (&authority, &keys) {
        (None, _) => Some("the key of the cluster's authority is not there".to_owned()),
        (_, None) => Some("the keys of its secrets are not there".to_owned()),
        _ if !closed.is_empty() => Some(format!("the keys there are too old to open {}", some(&closed))),
        _ => None,
    };
    if let Some(why) = lacks.filter(|_| !without_keys) {
        bail!(missing(data_dir, &why));
    }

    let (cluster, now, content) = (saved.head.cluster.clone(), SystemTime::now(), saved.content());
    let id = restoring::restore(data_dir, &cluster, saved.state, now)
        .with_context(|| format!("cannot restore into {}", data_dir.display()))?;
    let is_known = authority.is_some();
    let authority = authority.map_or_else(|| Authority::found(&cluster, now), Ok)?;
    authority.store(data_dir)?;
    if keys.is_none() {
        Keyring::found(now)?.store(data_dir)?;
    }
    authority.papers(&Subject { cluster: cluster.clone(), role: Role::Member(id), since: 0 }, now)?.store(data_dir)?;
    say(&format!(
        "This is member {id} of cluster `{cluster}` now, and the only one, with what there was at {}: apps {}, \
         instances {}, nodes {}.\n\
         - No other member may run any more: empty their data directories, and invite them when this one leads.\n\
         - Take `id` and `members` out of server.toml, if they are there, and start it: `ekiden server --config FILE`\n\
         - What was launched since runs on, and is found as before: `ekiden orphan list`\n\
         - Deployments that were under way are paused: `ekiden deployment list`\n",
        content.head.time,
        content.apps.len(),
        content.n_instances,
        content.n_nodes,
    ));
    if !is_known {
        say(
            "- It has another authority: invite each agent again, and tell clients the new fingerprint, `ekiden server ca`\n",
        );
    }
    if *without_keys && content.n_secrets > 0 {
        say("- Secrets may not open any more: set each of them anew, `ekiden secret list`\n");
    }
    Ok(())
}

/// Why it is not done, and how the keys come there.
fn missing(data_dir: &Path, why: &str) -> String {
    let dir = data_dir.display();
    format!(
        "nothing was restored: {why}\n\
         No snapshot has them. Unpack the newest copy, which is kept apart from the snapshots:\n  \
         tar -C {dir} -xf ekiden-keys.tar\n\
         Where a member's data directory is left, such a copy is made of it by\n  \
         tar -C THAT_DIRECTORY -cf ekiden-keys.tar secret-keys identity/authority.pem\n\
         If there is none at all, `--without-keys` goes on with new ones"
    )
}

/// The first of them, and how many more there are.
fn some(paths: &[String]) -> String {
    let Some((first, rest)) = paths.split_first() else { return String::new() };
    if rest.is_empty() { first.clone() } else { format!("{first} and {} more", rest.len()) }
}

fn read(file: &Path) -> std::io::Result<Vec<u8>> {
    if file != Path::new("-") {
        return std::fs::read(file);
    }
    let mut bytes = Vec::new();
    std::io::stdin().read_to_end(&mut bytes)?;
    Ok(bytes)
}
