//! The versions of the programs that the agent runs for volumes. `ekiden cluster doctor` reports a missing one.

use model::NodeDescription;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;
use tokio::sync::watch;

/// A program, and the argument that prints its version.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Program {
    name: &'static str,
    version_argument: &'static str,
}

pub(crate) const RESTIC: Program = Program { name: "restic", version_argument: "version" };
const RSYNC: Program = Program { name: "rsync", version_argument: "--version" };

/// How soon the agent notices that a program was installed, upgraded or removed.
const CHECK_INTERVAL: Duration = Duration::from_mins(1);

impl Program {
    /// Returns the version, such as `0.14.0`, or `None` if the program cannot run.
    pub(crate) async fn version(self) -> Option<String> {
        let mut command = Command::new(self.name);
        let output = command.arg(self.version_argument).stdin(Stdio::null()).kill_on_drop(true).output().await.ok()?;
        version_in(&String::from_utf8_lossy(&output.stdout))
    }
}

/// Keeps the versions in the node's description current.
///
/// Each announced change makes the agent reconnect, so the first one is left to `describe_docker` to announce.
pub(crate) async fn describe_forever(
    description: watch::Sender<NodeDescription>,
    describe_docker: impl Future<Output = ()>,
) {
    describe(&description, false).await;
    describe_docker.await;
    loop {
        tokio::time::sleep(CHECK_INTERVAL).await;
        describe(&description, true).await;
    }
}

async fn describe(description: &watch::Sender<NodeDescription>, announce: bool) {
    for program in [RSYNC, RESTIC] {
        let version = program.version().await;
        description.send_if_modified(|node| {
            let previous = match version.clone() {
                Some(version) => node.versions.insert(program.name.to_owned(), version),
                None => node.versions.remove(program.name),
            };
            announce && previous != version
        });
    }
}

fn version_in(output: &str) -> Option<String> {
    let words = output.lines().next()?.split_whitespace();
    let mut words = words.map(|word| word.trim_start_matches('v'));
    words.find(|word| word.starts_with(|first: char| first.is_ascii_digit())).map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_version_in_the_first_line() {
        for (output, version) in [
            ("restic 0.14.0 compiled with go1.19.8 on linux/amd64\n", Some("0.14.0")),
            ("rsync  version v3.2.3  protocol version 31\nCopyright (C) 1996", Some("3.2.3")),
            ("not found\n1", None),
        ] {
            assert_eq!(version_in(output).as_deref(), version);
        }
    }
}
