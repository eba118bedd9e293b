//! A host with its connection and its facts.

use super::facts::Facts;
use super::plan::Roles;
use super::script::{self, Script};
use super::ssh::Ssh;
use super::target::Target;
use super::{API_PORT, config};
use crate::client::session::Session;
use crate::error::{Error, Result};
use crate::text;
use futures::future::join_all;

/// A host that a command works on.
pub(crate) struct Host {
    pub(crate) ssh: Ssh,
    /// Its state before the command changed anything.
    pub(crate) facts: Facts,
}

impl Host {
    /// Connects to one host.
    pub(crate) async fn survey(session: &mut Session<'_>, target: &Target) -> Result<Self> {
        Self::describe(Ssh::connect(session, target).await).await
    }

    /// Connects to all hosts. The error names each one that failed.
    pub(crate) async fn survey_all(session: &mut Session<'_>, targets: &[Target]) -> Result<Vec<Self>> {
        session.note(&format!("checking {}", text::count(targets.len(), "host")));
        // One at a time, so that the prompts of `ssh` and `sudo` do not mix.
        let mut connections = Vec::new();
        for target in targets {
            connections.push(Ssh::connect(session, target).await);
        }
        on_all(connections.into_iter().map(Self::describe)).await.map_err(unchanged)
    }

    /// Returns the URL at which this machine reaches the API of a server that advertises `address`.
    pub(crate) fn api_url(&self, address: &str) -> String {
        let name = self.ssh.name.clone().filter(|name| config::covers(&self.facts, name));
        let external = name.or_else(|| self.ssh.address.map(|address| address.to_string()));
        format!("https://{}:{API_PORT}", external.as_deref().unwrap_or(address))
    }

    /// Returns a file in Base64, or nothing if there is none.
    pub(crate) async fn read(&self, path: &str) -> Result<String> {
        self.ssh.run(&Script::reading(&[script::SERVER]).call("print_file", [path])).await
    }

    async fn describe(connection: Result<Ssh>) -> Result<Self> {
        let ssh = connection?;
        let ports = Roles { is_server: true, is_edge: true }.ports().into_iter().map(|port| port.to_string());
        let printed = ssh.run(&Script::reading(&[script::FACTS, script::FIREWALL]).call("facts", ports)).await?;
        Ok(Self { ssh, facts: Facts::parse(&printed) })
    }
}

/// Runs a step on several hosts at once, and waits for all of them even if one fails.
pub(crate) async fn on_all<T>(steps: impl IntoIterator<Item = impl Future<Output = Result<T>>>) -> Result<Vec<T>> {
    let (mut done, mut failure) = (Vec::new(), None::<Error>);
    for result in join_all(steps).await {
        match (result, &mut failure) {
            (Ok(value), _) => done.push(value),
            (Err(error), None) => failure = Some(error),
            (Err(error), Some(first)) => first.details.push(format!("also {}", error.message)),
        }
    }
    failure.map_or(Ok(done), Err)
}

/// Adds to an error that no host was changed.
pub(crate) fn unchanged(error: Error) -> Error {
    error.detail("nothing was changed")
}

/// Adds to an error that the command can be repeated.
pub(crate) fn resumable(error: Error) -> Error {
    const RESUME: &str = "run the command again";
    let remedy = error.hint.as_deref().unwrap_or("fix the cause").trim_end_matches(RESUME).trim_end_matches(" and ");
    let hint = format!("{remedy}, and {RESUME}; it continues where it stopped");
    error.hint(hint)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::Kind;

    #[test]
    fn says_once_that_the_command_can_be_repeated() {
        let error = Error::new(Kind::Failed, "a move failed");
        for error in [error.clone(), error.hint("fix the cause and run the command again")] {
            let expected = "fix the cause, and run the command again; it continues where it stopped";
            assert_eq!(resumable(error).hint.as_deref(), Some(expected));
        }
    }
}
