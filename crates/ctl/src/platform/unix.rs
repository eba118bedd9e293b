//! Linux and macOS.

use super::directory_in;
use rustix::termios::{OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};
use std::ffi::OsStr;
use std::fs::{DirBuilder, File, Metadata, OpenOptions, Permissions};
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use tempfile::TempDir;
use tokio::net::UnixStream;
use tokio::signal::unix::{Signal, SignalKind, signal};
use wire::v3::TerminalSize;

pub(crate) const DEFAULT_EDITOR: &str = "vi";

pub(crate) const DOCKER_SOCKET: &str = "/var/run/docker.sock";

/// The programs that open a URL, with their first arguments, for Linux, WSL and macOS.
pub(crate) const URL_OPENERS: &[&[&str]] = &[&["xdg-open"], &["wslview"], &["open"]];

/// Follows the XDG base directory specification, also on macOS, as Git and most other command-line tools do.
pub(crate) fn config_dir() -> Option<PathBuf> {
    directory_in("XDG_CONFIG_HOME").or_else(|| Some(directory_in("HOME")?.join(".config")))
}

#[cfg(target_os = "linux")]
pub(crate) fn hostname() -> Option<String> {
    std::fs::read_to_string("/proc/sys/kernel/hostname").ok()
}

#[cfg(not(target_os = "linux"))]
pub(crate) fn hostname() -> Option<String> {
    rustix::system::uname().nodename().to_str().ok().map(str::to_owned)
}

/// Opens a file. If that creates it, only the user can read it.
pub(crate) fn open_private(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    options.mode(0o600).open(path)
}

/// Creates a directory and its parents, if they are missing, for the user alone.
pub(crate) fn create_private_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Creates a private directory for plaintext. On Linux it is in memory; macOS has no such place, and uses the user's
/// temporary directory.
pub(crate) fn plaintext_directory(prefix: &str, runtime_dir: Option<String>) -> Option<TempDir> {
    const TMPFS_MAGIC: i128 = 0x0102_1994;
    let mut builder = tempfile::Builder::new();
    builder.prefix(prefix).permissions(Permissions::from_mode(0o700));
    if !cfg!(target_os = "linux") {
        return builder.tempdir().ok();
    }
    let is_in_memory =
        |dir: &String| rustix::fs::statfs(dir).is_ok_and(|found| i128::from(found.f_type) == TMPFS_MAGIC);
    runtime_dir
        .into_iter()
        .chain(["/dev/shm".to_owned()])
        .filter(is_in_memory)
        .find_map(|dir| builder.tempdir_in(dir).ok())
}

/// Returns the permission bits of a file.
pub(crate) fn mode(metadata: &Metadata) -> u32 {
    metadata.permissions().mode() & 0o777
}

/// Returns the permissions of a new file that is not secret.
#[expect(clippy::unnecessary_wraps, reason = "Windows has none")]
pub(crate) fn public_permissions() -> Option<Permissions> {
    Some(Permissions::from_mode(0o644))
}

/// Creates a file that must not exist yet.
pub(crate) fn create_file(path: &Path, mode: u32) -> io::Result<File> {
    OpenOptions::new().write(true).create_new(true).mode(mode).open(path)
}

/// Creates a directory that must not exist yet.
pub(crate) fn create_directory(path: &Path, mode: u32) -> io::Result<()> {
    DirBuilder::new().mode(mode).create(path)
}

pub(crate) fn symlink(target: &Path, path: &Path) -> io::Result<()> {
    std::os::unix::fs::symlink(target, path)
}

#[expect(clippy::unnecessary_wraps, reason = "it can fail on Windows")]
pub(crate) fn path_from_bytes(bytes: &[u8]) -> Option<PathBuf> {
    Some(OsStr::from_bytes(bytes).into())
}

/// Returns the command that edits a file. Like Git, it lets the shell split `editor`, as in `code --wait`.
pub(crate) fn editor_command(editor: &str, file: &Path) -> tokio::process::Command {
    let mut command = tokio::process::Command::new("sh");
    command.args(["-c", &format!("{editor} \"$1\""), "sh"]).arg(file);
    command
}

pub(crate) async fn connect_to_docker() -> io::Result<UnixStream> {
    UnixStream::connect(DOCKER_SOCKET).await
}

/// Completes when the user presses Ctrl-C or a CI system cancels the job.
pub(crate) async fn interrupted() {
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt()).ok(), signal(SignalKind::terminate()).ok());
    tokio::select! {
        () = next_signal(&mut interrupt) => {}
        () = next_signal(&mut terminate) => {}
    }
}

/// Returns whether the terminal shows colors and moves its cursor for escape sequences.
pub(crate) fn enable_escape_sequences() -> bool {
    std::env::var_os("TERM").is_none_or(|name| name != "dumb")
}

/// Puts the terminal in raw mode, which passes on every key including Ctrl-C and echoes nothing. Restores it on drop.
pub(crate) struct RawMode {
    before: Termios,
}

impl RawMode {
    /// Returns `None` if stdin is not a terminal.
    pub(crate) fn enable() -> Option<Self> {
        let before = tcgetattr(io::stdin()).ok()?;
        let mut raw = before.clone();
        raw.make_raw();
        tcsetattr(io::stdin(), OptionalActions::Now, &raw).ok()?;
        Some(Self { before })
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, &self.before);
    }
}

/// Returns the terminal size, or `None` if stdout is not a terminal.
pub(crate) fn terminal_size() -> Option<TerminalSize> {
    let size = tcgetwinsize(io::stdout()).ok().filter(|it| it.ws_col > 0 && it.ws_row > 0)?;
    Some(TerminalSize { width: size.ws_col, height: size.ws_row })
}

/// Returns whether stdin is a terminal that another job has, so that reading it would stop this process.
pub(crate) fn is_in_background() -> bool {
    rustix::termios::tcgetpgrp(io::stdin()).is_ok_and(|group| group != rustix::process::getpgrp())
}

/// Returns whether stdin is known to have data, without reading any.
pub(crate) fn has_unread_input() -> bool {
    rustix::io::ioctl_fionread(io::stdin()).is_ok_and(|n_bytes| n_bytes > 0)
}

/// Watches for terminal resizes.
pub(crate) struct ResizeWatcher(Option<Signal>);

impl ResizeWatcher {
    /// Returns a watcher, which never fires unless `is_wanted`.
    pub(crate) fn new(is_wanted: bool) -> Self {
        Self(if is_wanted { signal(SignalKind::window_change()).ok() } else { None })
    }

    /// Waits for a resize and returns the new size.
    pub(crate) async fn next(&mut self) -> TerminalSize {
        loop {
            next_signal(&mut self.0).await;
            if let Some(size) = terminal_size() {
                return size;
            }
        }
    }
}

/// Never completes if the signal cannot be caught.
async fn next_signal(signals: &mut Option<Signal>) {
    match signals {
        Some(signals) => drop(signals.recv().await),
        None => std::future::pending().await,
    }
}
