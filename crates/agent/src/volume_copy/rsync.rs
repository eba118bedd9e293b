//! The two rsync processes of a copy. They talk through their standard input and output, and open no port.

use super::Error;
use super::peer::Peer;
use std::ffi::OsString;
use std::io;
use std::path::Path;
use std::process::Stdio;
use tokio::io::AsyncReadExt as _;
use tokio::process::Command;

/// The sender runs as a daemon for the sake of `chroot`. The app keeps running, and could otherwise replace a
/// directory with a symbolic link to the node's own files.
pub(super) const DAEMON_CONFIG: &str = "\
use chroot = yes
read only = yes
uid = 0
gid = 0
numeric ids = yes
reverse lookup = no
forward lookup = no
log file = /dev/null
[volume]
path = %EKIDEN_VOLUME_DIR%
";

/// Moves the receiver's standard input and output to descriptors 3 and 4, where [`REMOTE_SHELL`] finds them.
const WRAPPER: &str = r#"exec rsync "$@" 3<&0 4>&1 </dev/null >&2"#;

/// Takes the place of `ssh`. Like `ssh`, it exits when the sender has closed its output.
const REMOTE_SHELL: &str = "--rsh=sh -c 'exec 5<&0; cat <&5 >&4 3<&- & exec cat <&3 4>&- 5<&-' sh";

/// SELinux labels belong to the node, and ACLs have their own option.
const OPTIONS: [&str; 13] = [
    "--archive",
    "--hard-links",
    "--acls",
    "--xattrs",
    "--filter=-x security.selinux",
    "--filter=-x system.*",
    "--sparse",
    "--numeric-ids",
    "--modify-window=-1",
    "--partial",
    "--force",
    "--blocking-io",
    REMOTE_SHELL,
];

/// The exit codes for files that changed or vanished while they were copied.
const SOURCE_CHANGED: [i32; 2] = [23, 24];

/// The exit code of a shell that cannot find a program.
const NOT_FOUND: i32 = 127;

/// How much of rsync's error output is reported.
const ERROR_BYTES_MAX: u64 = 600;

/// What one run of the receiver copies.
pub(super) enum Selection<'a> {
    /// The contents of the files that this list names, whatever their sizes and times.
    Listed(&'a Path),
    /// Everything whose metadata differs. It also deletes what the sender no longer has.
    Tree,
}

/// Serves `dir` to one run of the receiver. The receiver reports the errors of both.
pub(super) async fn serve(config: &Path, dir: &Path, peer: &mut Peer) -> Result<(), Error> {
    let mut command = Command::new("rsync");
    command.args(["--server", "--daemon"]).arg(option("--config=", config)).arg(".").env("EKIDEN_VOLUME_DIR", dir);
    run(command, peer).await.map(drop)
}

/// Copies from the sender into `dir`. Unless `is_exact`, files may change meanwhile.
pub(super) async fn fetch(selection: Selection<'_>, dir: &Path, is_exact: bool, peer: &mut Peer) -> Result<(), Error> {
    let mut command = Command::new("sh");
    command.args(["-c", WRAPPER, "sh"]).args(OPTIONS);
    match selection {
        Selection::Listed(list) => {
            command.args(["--ignore-times", "--ignore-missing-args", "--from0"]).arg(option("--files-from=", list))
        }
        Selection::Tree => command.arg("--delete"),
    };
    command.arg("sender::volume/").arg(dir);
    let Exit { code, errors } = run(command, peer).await?;
    match code {
        Some(0) => Ok(()),
        Some(code) if !is_exact && SOURCE_CHANGED.contains(&code) => Ok(()),
        Some(NOT_FOUND) => Err(Error::NoRsync),
        _ if errors.contains("chroot failed") || errors.contains("setgroups failed") => Err(Error::Rsync(format!(
            "{errors}; the other node's agent must run as root with CAP_SYS_CHROOT and CAP_SETGID"
        ))),
        _ => Err(Error::Rsync(errors)),
    }
}

struct Exit {
    code: Option<i32>,
    /// The start of the error output, on one line.
    errors: String,
}

/// Runs a process until it and its children are gone. They exit when the connection ends, since their pipes close.
async fn run(mut command: Command, peer: &mut Peer) -> Result<Exit, Error> {
    let spawned =
        command.env("LC_ALL", "C").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let mut child =
        spawned.map_err(|error| if error.kind() == io::ErrorKind::NotFound { Error::NoRsync } else { error.into() })?;
    let (Some(input), Some(output), Some(mut stderr)) = (child.stdin.take(), child.stdout.take(), child.stderr.take())
    else {
        return Err(io::Error::other("rsync was started without its pipes").into());
    };
    let read_errors = async {
        let mut start = Vec::new();
        (&mut stderr).take(ERROR_BYTES_MAX).read_to_end(&mut start).await?;
        tokio::io::copy(&mut stderr, &mut tokio::io::sink()).await?;
        Ok::<_, io::Error>(String::from_utf8_lossy(&start).lines().take(2).collect::<Vec<_>>().join("; "))
    };
    let (connected, errors) = tokio::join!(peer.connect(input, output), read_errors);
    let status = child.wait().await?;
    connected?;
    Ok(Exit { code: status.code(), errors: errors? })
}

fn option(name: &str, path: &Path) -> OsString {
    let mut option = OsString::from(name);
    option.push(path);
    option
}
