//! Runs a Docker credential helper, which issues the short-lived passwords of cloud registries.

use bollard::auth::DockerCredentials;
use serde::{Deserialize, Serialize};
use std::io;
use std::process::{ExitStatus, Output, Stdio};
use std::time::Duration;
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// What a helper prints if it has nothing for a registry.
const NOT_FOUND: &str = "credentials not found in native keychain";

/// The user name that marks the secret as an identity token.
const TOKEN_USER: &str = "<token>";

/// How much of a failed helper's output is logged.
const LOGGED_CHARS_MAX: usize = 1000;

/// Limits concurrent helpers, because their threads count against the `TasksMax` of the agent's unit.
static RUNNING: Semaphore = Semaphore::const_new(4);

/// A helper, and the registry to request credentials for.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(super) struct Helper {
    pub(super) program: String,
    pub(super) server: String,
}

/// Why a helper gave no credentials. An app's viewers can read this, so it never quotes the helper's output.
#[derive(Debug, thiserror::Error)]
pub(super) enum HelperError {
    #[error("cannot be run: {0}")]
    Start(#[from] io::Error),
    #[error("did not finish within {0:?}")]
    Timeout(Duration),
    #[error("failed ({0}); the agent's log has its message")]
    Failed(ExitStatus),
    #[error("printed an invalid response")]
    InvalidResponse,
    #[error("has no credentials for this registry")]
    NotFound,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Response {
    #[serde(default, alias = "username")]
    username: String,
    #[serde(alias = "secret")]
    secret: String,
}

impl Helper {
    /// Requests credentials, and kills the helper if it exceeds `limit`.
    pub(super) async fn get(&self, limit: Duration) -> Result<DockerCredentials, HelperError> {
        let output = timeout(limit, self.run()).await.map_err(|_| HelperError::Timeout(limit))??;
        self.interpret(&output)
    }

    async fn run(&self) -> io::Result<Output> {
        let _permit = RUNNING.acquire().await;
        let mut command = Command::new(&self.program);
        // systemd sets no HOME for the agent, and helpers look for their configuration there.
        command.arg("get").envs(std::env::home_dir().map(|home| ("HOME", home))).kill_on_drop(true);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        if let Some(mut stdin) = child.stdin.take() {
            // If the helper exits early, its status explains more than the broken pipe.
            let _ = stdin.write_all(self.server.as_bytes()).await;
        }
        child.wait_with_output().await
    }

    fn interpret(&self, output: &Output) -> Result<DockerCredentials, HelperError> {
        let (stdout, stderr) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        if stdout.trim() == NOT_FOUND {
            return Err(HelperError::NotFound);
        }
        if !output.status.success() {
            // Helpers print their errors on either stream. JSON is left out, because it may hold the password.
            let prose = stdout.split('{').next().unwrap_or_default();
            let printed: String = prose.chars().chain(stderr.chars()).take(LOGGED_CHARS_MAX).collect();
            tracing::warn!(program = %self.program, server = %self.server, ?printed, "a credential helper failed");
            return Err(HelperError::Failed(output.status));
        }
        let Response { username, secret } = serde_json::from_str(&stdout).map_err(|_| HelperError::InvalidResponse)?;
        let empty = DockerCredentials { serveraddress: Some(self.server.clone()), ..DockerCredentials::default() };
        if secret.is_empty() {
            Err(HelperError::NotFound)
        } else if username == TOKEN_USER {
            Ok(DockerCredentials { identitytoken: Some(secret), ..empty })
        } else {
            Ok(DockerCredentials { username: Some(username), password: Some(secret), ..empty })
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_mins(1);

    async fn get_from(script: &str, limit: Duration) -> Result<DockerCredentials, HelperError> {
        let dir = tempfile::tempdir().unwrap();
        let program = dir.path().join("helper").display().to_string();
        // A file that this process wrote may be open in another test's child, and could then not be executed.
        let write = r#"printf '#!/bin/sh\n%s\n' "$1" >"$0" && chmod +x "$0""#;
        assert!(Command::new("sh").args(["-c", write, &program, script]).status().await.unwrap().success());
        Helper { program, server: "r.example".to_owned() }.get(limit).await
    }

    #[tokio::test]
    async fn returns_a_password_or_an_identity_token() {
        let found = get_from(r#"printf '{"Username": "%s", "Secret": "%s"}' "$1" "$(cat)""#, LIMIT).await.unwrap();
        assert_eq!((found.username.as_deref(), found.password.as_deref()), (Some("get"), Some("r.example")));
        let found = get_from(r#"echo '{"Username": "<token>", "Secret": "hush"}'"#, LIMIT).await.unwrap();
        assert_eq!((found.username, found.password, found.identitytoken.as_deref()), (None, None, Some("hush")));
    }

    #[tokio::test]
    async fn errors_do_not_quote_the_output() {
        for (script, expected) in [
            ("echo hush; echo hush >&2; exit 3", "failed (exit status: 3); the agent's log has its message"),
            ("echo hush", "printed an invalid response"),
            ("echo credentials not found in native keychain; exit 1", "has no credentials for this registry"),
            (r#"echo '{"Username": "", "Secret": ""}'"#, "has no credentials for this registry"),
        ] {
            assert_eq!(get_from(script, LIMIT).await.unwrap_err().to_string(), expected);
        }
    }

    #[tokio::test]
    async fn a_hung_helper_times_out() {
        let result = get_from("exec sleep 600", Duration::from_millis(50)).await;
        assert!(matches!(result, Err(HelperError::Timeout(_))), "{result:?}");
    }
}
