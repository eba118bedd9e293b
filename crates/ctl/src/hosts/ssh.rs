//! Runs scripts on a host as root, with the system's `ssh`.

use super::script::{OUTPUT_MARKER, Script};
use super::target::Target;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use std::ffi::OsString;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use tempfile::TempDir;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::process::Command;

/// The exit code of `ssh` when the connection fails.
const SSH_FAILED: i32 = 255;

/// The variable that holds the password for `sudo`.
const PASSWORD_VARIABLE: &str = "EKIDEN_SUDO_PASSWORD";

const OPTIONS: [&str; 5] =
    ["ConnectTimeout=15", "ServerAliveInterval=15", "RemoteCommand=none", "ClearAllForwardings=yes", "ForwardAgent=no"];

/// How the user becomes root.
enum Privilege {
    Root,
    Sudo,
    SudoWithPassword(String),
}

/// A connection to a host.
pub(crate) struct Ssh {
    pub(crate) target: Target,
    /// The host's address as this machine knows it, which may be on none of its interfaces.
    pub(crate) address: Option<Ipv4Addr>,
    /// Its fully qualified name, if this machine reaches it by one. The address may change, as on EC2.
    pub(crate) name: Option<String>,
    /// The port on which its SSH server listens.
    pub(crate) port: u16,
    privilege: Privilege,
    arguments: Vec<OsString>,
    search_path: Option<String>,
    dir: PathBuf,
    /// Holds the socket of the shared connection.
    control: Option<TempDir>,
}

impl Ssh {
    /// Connects, and finds out how to become root. `ssh` and `sudo` may prompt the user.
    pub(crate) async fn connect(session: &mut Session<'_>, target: &Target) -> Result<Self> {
        let mut ssh = Self::locate(session, target).await;
        let greeting = format!("echo '{OUTPUT_MARKER}'; id -u; echo \"$SSH_CONNECTION\"");
        let greeting = ssh.read("sh", greeting.as_bytes()).await?;
        let words: Vec<&str> = greeting.split_whitespace().collect();
        ssh.address = ssh.address.or_else(|| words.get(3)?.parse().ok());
        ssh.port = words.get(4).and_then(|port| port.parse().ok()).unwrap_or(ssh.port);
        if words.first() != Some(&"0") {
            ssh.use_sudo(session).await?;
        }
        Ok(ssh)
    }

    /// Looks up a host's name and address, without connecting.
    pub(crate) async fn locate(session: &Session<'_>, target: &Target) -> Self {
        let mut options: Vec<String> = OPTIONS.map(str::to_owned).into();
        if !session.is_interactive() {
            options.push("BatchMode=yes".to_owned());
        }
        // Windows cannot share connections. The temporary directory of macOS is too long for a socket's path.
        let control = cfg!(unix).then(|| tempfile::tempdir_in("/tmp").ok()).flatten();
        if let Some(dir) = &control {
            let path = format!("ControlPath={}", dir.path().join("ssh").display());
            options.extend(["ControlMaster=auto".to_owned(), "ControlPersist=5m".to_owned(), path]);
        }
        let options = options.into_iter().flat_map(|option| ["-o".to_owned(), option]);
        let mut ssh = Self {
            target: target.clone(),
            address: None,
            name: None,
            port: 22,
            privilege: Privilege::Root,
            arguments: options.chain(["-T".to_owned()]).map(OsString::from).collect(),
            search_path: session.var("PATH"),
            dir: session.path("."),
            control,
        };
        if let Some((name, address)) = ssh.resolve().await {
            (ssh.name, ssh.address) = (Some(name).filter(|name| is_qualified(name)), Some(address));
        }
        ssh
    }

    /// Returns the name and the address by which this machine knows the host.
    pub(crate) fn names(&self) -> Vec<String> {
        self.name.iter().cloned().chain(self.address.map(|address| address.to_string())).collect()
    }

    /// Runs a script and returns its output.
    pub(crate) async fn run(&self, script: &Script) -> Result<String> {
        self.read("sh", script.text().as_bytes()).await
    }

    /// Copies a file to `destination`, which must need no quoting.
    pub(crate) async fn upload(&self, file: &Path, destination: &'static str) -> Result<()> {
        let opened = tokio::fs::File::open(file).await;
        let input =
            opened.map_err(|err| Error::new(Kind::NotFound, format!("cannot read {}: {err}", file.display())))?;
        self.execute(&format!("dd of={destination} bs=1M status=none"), input).await.map(drop)
    }

    async fn use_sudo(&mut self, session: &mut Session<'_>) -> Result<()> {
        self.privilege = Privilege::Sudo;
        let Err(mut refusal) = self.execute("true", &b""[..]).await else { return Ok(()) };
        if refusal.kind == Kind::Unreachable {
            return Err(refusal);
        }
        // sudo and sudo-rs word their refusals differently, so any refusal may mean that a password is needed.
        let prompt = format!("Password for sudo on {}: ", self.target);
        if let Some(password) = session.var(PASSWORD_VARIABLE).or_else(|| session.prompt_password(&prompt)) {
            self.privilege = Privilege::SudoWithPassword(password);
            let Err(error) = self.execute("true", &b""[..]).await else { return Ok(()) };
            refusal = error;
        }
        let error = Error::new(Kind::Denied, format!("cannot become root on {}", refusal.message));
        Err(error.hint(format!("connect as root or as a user who may run sudo; {PASSWORD_VARIABLE} sets its password")))
    }

    /// Returns the host name that the user's SSH configuration gives the target, and its address.
    async fn resolve(&self) -> Option<(String, Ipv4Addr)> {
        let printed = Command::from(self.command(&["-G"])).stdin(Stdio::null()).output().await.ok()?.stdout;
        let printed = String::from_utf8_lossy(&printed);
        let name = printed.lines().find_map(|line| line.strip_prefix("hostname "))?;
        tokio::net::lookup_host((name.trim(), 0)).await.ok()?.find_map(|address| match address.ip() {
            IpAddr::V4(address) if !address.is_loopback() => Some((name.trim().to_owned(), address)),
            _ => None,
        })
    }

    async fn read(&self, program: &str, input: &[u8]) -> Result<String> {
        let printed = self.execute(program, input).await?;
        let Some((_, output)) = printed.split_once(OUTPUT_MARKER) else {
            let error = Error::new(Kind::Unexpected, format!("{}: the login does not run commands", self.target));
            return Err(printed.lines().take(3).fold(error, Error::detail));
        };
        Ok(output.trim().to_owned())
    }

    /// Runs a command as root. The user's login shell parses it, so it uses no syntax in which shells differ.
    async fn execute(&self, program: &str, input: impl AsyncRead + Unpin) -> Result<String> {
        let (prefix, password) = match &self.privilege {
            Privilege::Root => ("", String::new()),
            Privilege::Sudo => ("env LC_ALL=C sudo -n ", String::new()),
            // With `-k`, sudo always consumes the password, so the program never reads it.
            Privilege::SudoWithPassword(password) => ("sudo -k -S --prompt= ", format!("{password}\n")),
        };
        let mut command = Command::from(self.command(&[]));
        command.arg(format!("{prefix}{program}")).kill_on_drop(true);
        let spawned = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
        let cannot_run = |err| Error::new(Kind::Unexpected, format!("cannot run ssh: {err}")).hint("install OpenSSH");
        let mut child = spawned.map_err(cannot_run)?;
        let stdin = child.stdin.take();
        let feed = async {
            let Some(mut stdin) = stdin else { return };
            // If the command exits early, its own error explains why.
            let _ = tokio::io::copy(&mut password.as_bytes().chain(input), &mut stdin).await;
        };
        let ((), output) = tokio::join!(feed, child.wait_with_output());
        let output = output.map_err(cannot_run)?;
        if output.status.success() {
            return Ok(String::from_utf8_lossy(&output.stdout).into_owned());
        }
        Err(self.failure(&output))
    }

    /// Makes the last line of the error output the message, and the others its details.
    fn failure(&self, output: &Output) -> Error {
        let (mut printed, stdout) = (String::from_utf8_lossy(&output.stderr), String::from_utf8_lossy(&output.stdout));
        // cloud-init rejects root's login on standard output. A script's own output may contain a token.
        if output.status.code() != Some(SSH_FAILED) && !stdout.contains(OUTPUT_MARKER) {
            printed = format!("{stdout}\n{printed}").into();
        }
        let mut lines: Vec<&str> = printed.lines().map(str::trim_end).filter(|line| !line.is_empty()).collect();
        let message = lines.pop().map_or_else(|| format!("the command failed ({})", output.status), str::to_owned);
        let error = if output.status.code() == Some(SSH_FAILED) {
            let mut hint = format!("check that `{}` works without a prompt", self.target.command());
            if printed.contains("HOST IDENTIFICATION HAS CHANGED") {
                hint.push_str("; if you have reinstalled the host, remove its old key with `ssh-keygen -R HOST`");
            }
            Error::new(Kind::Unreachable, format!("{}: {message}", self.target)).hint(hint)
        } else {
            Error::new(Kind::Unexpected, format!("{}: {message}", self.target))
        };
        lines.into_iter().fold(error, Error::detail)
    }

    fn command(&self, flags: &[&str]) -> std::process::Command {
        let mut command = std::process::Command::new("ssh");
        command.envs(self.search_path.as_ref().map(|path| ("PATH", path))).env_remove(PASSWORD_VARIABLE);
        command.current_dir(&self.dir).args(&self.arguments).args(flags).args(self.target.arguments());
        command
    }
}

impl Drop for Ssh {
    /// Closes the shared connection.
    fn drop(&mut self) {
        if self.control.as_ref().is_some_and(|dir| dir.path().join("ssh").exists()) {
            let _ = self.command(&["-O", "exit"]).stdin(Stdio::null()).output();
        }
    }
}

/// Returns whether a name can be in a certificate, and needs no search domain.
fn is_qualified(name: &str) -> bool {
    let is_label = |label: &str| !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    name.contains('.') && name.split('.').all(is_label) && name.parse::<Ipv4Addr>().is_err()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_full_host_names_are_saved() {
        assert!(is_qualified("vm-1.example"));
        assert!(!["vm-1", "10.0.0.1", "vm_1.example", "vm.example."].into_iter().any(is_qualified));
    }
}
