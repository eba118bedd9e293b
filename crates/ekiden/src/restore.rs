//! `ekiden server restore`: restores a cluster from a snapshot on this host.

use crate::config::ServerDir;
use crate::process::print_stderr;
use anyhow::{Context, bail};
use cluster::rebuilt::Purpose;
use control::snapshot;
use identity::{Ca, Keyring, Role, Subject};
use scheduler::restoring;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

#[derive(Debug, clap::Args)]
pub(crate) struct RestoreArgs {
    /// A snapshot from `ekiden cluster snapshot save` or a scheduled backup; `-` reads stdin
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    pub(crate) dir: ServerDir,
    /// Restore without the cluster's keys; every agent must join again and every secret must be set again
    #[arg(long)]
    without_keys: bool,
    /// Forget all nodes, and give the cluster a new ID; `ekiden cluster restore` runs this on its first host
    #[arg(long, conflicts_with = "without_keys")]
    hosts_lost: bool,
    /// Make the cluster a restore drill, which only reads its store, sends no notifications and runs no jobs
    #[arg(long, requires = "hosts_lost")]
    drill: bool,
}

/// Creates a single-server cluster from a snapshot.
pub(crate) fn restore(RestoreArgs { file, dir, without_keys, hosts_lost, drill }: &RestoreArgs) -> anyhow::Result<()> {
    let data_dir = &dir.path()?;
    let name = file.display();
    let bytes = read(file).with_context(|| format!("cannot read {name}"))?;
    let saved = snapshot::read(&bytes).with_context(|| format!("cannot restore from {name}"))?;
    let (authority, keys) = (Ca::load(data_dir)?, Keyring::load(data_dir)?);
    let closed = keys.as_ref().map_or_else(Vec::new, |it| restoring::undecryptable_secrets(&saved.state, it));
    let lacks = match (&authority, &keys) {
        (None, _) => Some("the CA key is missing".to_owned()),
        (_, None) => Some("the encryption keys for secrets are missing".to_owned()),
        // A backup in the store includes its keys, so there are no newer ones.
        _ if !closed.is_empty() && !hosts_lost => {
            Some(format!("the encryption keys are too old to decrypt {}", summarize_paths(&closed)))
        }
        _ => None,
    };
    if let Some(why) = lacks.filter(|_| !without_keys) {
        bail!(missing_keys_message(data_dir, &why));
    }

    let (cluster, now) = (saved.head.cluster.clone(), SystemTime::now());
    let content = snapshot::summarize(&bytes).with_context(|| format!("cannot restore from {name}"))?;
    let restored = if *hosts_lost {
        let purpose = if *drill { Purpose::Drill } else { Purpose::Production };
        restoring::rebuild(data_dir, &cluster, saved.state, now, purpose)
    } else {
        restoring::restore(data_dir, &cluster, saved.state, now)
    };
    let id = restored.with_context(|| format!("cannot restore into {}", data_dir.display()))?;
    let is_known = authority.is_some();
    let authority = authority.map_or_else(|| Ca::generate(&cluster, now), Ok)?;
    authority.store(data_dir)?;
    if keys.is_none() {
        Keyring::generate(now)?.store(data_dir)?;
    }
    authority
        .issue_credentials(&Subject { cluster: cluster.clone(), role: Role::Member(id), since: 0 }, now)?
        .store(data_dir)?;
    if *hosts_lost {
        print_stderr(&format!(
            "This host is now server {id}, the only server of cluster `{cluster}`, which has no nodes.\n"
        ));
        for secret in closed {
            print_stderr(&format!("warning: cannot decrypt {secret}; set it again\n"));
        }
        return Ok(());
    }
    print_stderr(&format!(
        "This host is now server {id}, the only server of cluster `{cluster}`. Restored the state of {}: apps {}, \
         instances {}, nodes {}.\n\
         - Stop all other servers and empty their data directories. Join them again once this server is the leader.\n\
         - Remove `id` and the list of servers from server.toml, if present, then run `ekiden server --config FILE`\n\
         - Running containers are not touched. Once the agents have reported, the cluster adopts those that are newer \
         than the snapshot.\n\
         - Then run `ekiden cluster doctor`, which names the volumes that have changed since, and the \
         changed secrets that running instances use\n\
         - If the snapshot has none of your tokens, run `ekiden server admin-token` here once the server is running\n\
         - Deployments that were in progress are paused: `ekiden deployment list`\n",
        content.head.time,
        content.apps.len(),
        content.n_instances,
        content.n_nodes,
    ));
    if !is_known {
        print_stderr(
            "- The cluster has a new CA. Join each agent again, and give clients the new fingerprint: `ekiden server \
             ca`\n",
        );
    }
    if *without_keys && content.n_secrets > 0 {
        print_stderr("- Secrets may no longer be decryptable. Set each one again: `ekiden secret list`\n");
    }
    Ok(())
}

/// Returns the error message for missing keys.
fn missing_keys_message(data_dir: &Path, why: &str) -> String {
    let dir = data_dir.display();
    format!(
        "nothing was restored: {why}\n\
         Snapshots do not contain keys. Unpack your latest backup of the keys:\n  \
         tar -C {dir} -xf ekiden-keys.tar\n\
         If a server's data directory survives, you can create that backup from it:\n  \
         tar -C THAT_DIRECTORY -cf ekiden-keys.tar secret-keys identity/authority.pem\n\
         If the keys are lost, use `--without-keys` to restore with new ones"
    )
}

/// Formats a list as "first and N more".
fn summarize_paths(paths: &[String]) -> String {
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
