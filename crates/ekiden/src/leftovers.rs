//! Finds the containers that earlier runs of `ekiden dev` left behind.

use agent::inventory::Container;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

/// The names of temporary data directories start with this.
pub(crate) const TEMPORARY_PREFIX: &str = "ekiden-dev-";

/// A run of `ekiden dev` whose temporary data directory still exists.
struct Run {
    data_dir: PathBuf,
    is_running: bool,
}

/// Describes the Ekiden containers on the Docker daemon at `docker_host`. Call it before this run starts any.
pub(crate) async fn report(docker_host: &str) -> String {
    match agent::inventory::list(docker_host).await {
        Ok(containers) => describe(&containers, &runs(&std::env::temp_dir())),
        Err(error) => format!("warning: cannot list the containers of earlier runs: {error}\n\n"),
    }
}

/// Returns this user's runs in `parent`, by agent ID.
fn runs(parent: &Path) -> BTreeMap<u64, Run> {
    let user = rustix::process::geteuid().as_raw();
    let entries = std::fs::read_dir(parent).into_iter().flatten().flatten();
    entries
        .filter(|it| it.file_name().to_string_lossy().starts_with(TEMPORARY_PREFIX))
        .filter(|it| it.metadata().is_ok_and(|it| it.is_dir() && it.uid() == user))
        .filter_map(|it| {
            let agent_dir = it.path().join("agent");
            Some((
                agent::node_id_of(&agent_dir)?,
                Run { data_dir: it.path(), is_running: agent::is_in_use(&agent_dir) },
            ))
        })
        .collect()
}

fn describe(containers: &[Container], runs: &BTreeMap<u64, Run>) -> String {
    let mut by_agent: BTreeMap<u64, Vec<&Container>> = BTreeMap::new();
    for container in containers {
        by_agent.entry(container.agent).or_default().push(container);
    }
    let (mut left, mut unknown) = (String::new(), String::new());
    for (id, containers) in by_agent {
        let list = containers.iter().fold(String::new(), |mut text, it| {
            let _ = writeln!(text, "  {}  {}  {}", it.app, it.name, it.status);
            text
        });
        match runs.get(&id) {
            Some(Run { is_running: true, .. }) => {}
            Some(Run { data_dir, .. }) => {
                let dir = shell_word(&data_dir.to_string_lossy());
                let label = agent::LABEL_AGENT;
                let _ = writeln!(
                    left,
                    "warning: an earlier run left these containers, which this run does not manage:\n{list}  \
                     To resume that run with its apps and volumes: ekiden dev --data-dir {dir}\n  \
                     To remove the containers: docker rm -f $(docker ps -aq --filter label={label}={id:016x})\n"
                );
            }
            None => unknown.push_str(&list),
        }
    }
    if !unknown.is_empty() {
        let _ = writeln!(
            left,
            "warning: these containers belong to earlier runs or to other agents on this host; \
             this run does not manage them:\n{unknown}  \
             To remove one that you no longer need: docker rm -f NAME\n"
        );
    }
    left
}

/// Quotes a word for a shell if it needs quotes.
pub(crate) fn shell_word(word: &str) -> String {
    let is_plain = word.chars().all(|it| it.is_ascii_alphanumeric() || "/._-".contains(it));
    if is_plain { word.to_owned() } else { format!("'{}'", word.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::{self, File};

    fn container(agent: u64, app: &str) -> Container {
        Container { agent, app: format!("/{app}"), name: format!("{app}_1"), status: "Up 2 hours".to_owned() }
    }

    #[test]
    fn reports_only_containers_of_stopped_and_unknown_runs() {
        let parent = tempfile::Builder::new().prefix("my tmp").tempdir().unwrap();
        for id in [1, 2] {
            let dir = parent.path().join(format!("{TEMPORARY_PREFIX}{id}/agent"));
            fs::create_dir_all(&dir).unwrap();
            fs::write(dir.join("id"), format!("{id:016x}\n")).unwrap();
        }
        let lock = File::create(parent.path().join(format!("{TEMPORARY_PREFIX}2/agent/lock"))).unwrap();
        lock.lock().unwrap();

        let runs = runs(parent.path());
        let text = describe(&[container(3, "other"), container(2, "live"), container(1, "db")], &runs);
        let expected = format!(
            "\
warning: an earlier run left these containers, which this run does not manage:
  /db  db_1  Up 2 hours
  To resume that run with its apps and volumes: ekiden dev --data-dir '{}/ekiden-dev-1'
  To remove the containers: docker rm -f $(docker ps -aq --filter label=ekiden.agent=0000000000000001)

warning: these containers belong to earlier runs or to other agents on this host; this run does not manage them:
  /other  other_1  Up 2 hours
  To remove one that you no longer need: docker rm -f NAME

",
            parent.path().display()
        );
        assert_eq!(text, expected);
        assert_eq!(describe(&[], &runs), "");
    }
}
