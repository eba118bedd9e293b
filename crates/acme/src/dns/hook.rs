//! Runs an operator's command that changes DNS records.

use std::net::IpAddr;
use std::process::Stdio;
use std::time::Duration;
use tokio::process::Command;

/// A command that gets three more arguments: the action, the record's name, and its value.
#[derive(Clone, Debug)]
pub struct Hook {
    /// The executable. No shell is involved.
    pub program: String,
    /// Its first arguments.
    pub arguments: Vec<String>,
    /// It is killed after this long.
    pub timeout: Duration,
}

impl Hook {
    /// Adds or removes one A or AAAA record.
    ///
    /// # Errors
    /// Returns a message for the operator.
    pub async fn change_address(&self, add: bool, name: &str, address: IpAddr) -> Result<(), String> {
        self.run([if add { "add-address" } else { "remove-address" }, &format!("{name}."), &address.to_string()]).await
    }

    pub(super) async fn run(&self, arguments: [&str; 3]) -> Result<(), String> {
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).args(arguments).stdin(Stdio::null()).kill_on_drop(true);
        let failure = match tokio::time::timeout(self.timeout, command.output()).await {
            Ok(Ok(output)) if output.status.success() => return Ok(()),
            Ok(Ok(output)) => {
                let errors = String::from_utf8_lossy(&output.stderr);
                let last = errors.lines().rfind(|it| !it.trim().is_empty()).unwrap_or("it printed no error");
                format!("failed ({}): {last}", output.status)
            }
            Ok(Err(error)) => format!("cannot be started: {error}"),
            Err(_) => format!("did not finish within {:?}", self.timeout),
        };
        Err(format!("the DNS hook {} {failure}", self.program))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn run(script: &str, timeout_ms: u64) -> Result<(), String> {
        let arguments = ["-c", script, "hook"].map(str::to_owned).to_vec();
        let hook = Hook { program: "sh".to_owned(), arguments, timeout: Duration::from_millis(timeout_ms) };
        hook.run(["present", "a b", "$HOME;"]).await
    }

    #[tokio::test]
    async fn passes_arguments_unchanged_and_reports_the_last_error_line() {
        assert_eq!(run("true", 60_000).await, Ok(()));
        let failure = run(r#"echo first >&2; echo "$#|$1|$2|$3" >&2; exit 3"#, 60_000).await.unwrap_err();
        assert_eq!(failure, "the DNS hook sh failed (exit status: 3): 3|present|a b|$HOME;");
    }

    #[tokio::test]
    async fn stops_a_hook_that_hangs() {
        assert_eq!(run("exec sleep 600", 50).await.unwrap_err(), "the DNS hook sh did not finish within 50ms");
    }
}
