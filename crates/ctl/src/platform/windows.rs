//! Windows 10 and later. The `unix` module documents the items.

use super::directory_in;
use std::fs::{self, File, Metadata, OpenOptions, Permissions};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use tempfile::TempDir;
use tokio::net::windows::named_pipe::{ClientOptions, NamedPipeClient};
use tokio::signal::windows::{ctrl_break, ctrl_c, ctrl_close};
use winapi_util::sysinfo::{ComputerNameKind, get_computer_name};
use winapi_util::{HandleRef, console};
use wire::v3::TerminalSize;

pub(crate) const DEFAULT_EDITOR: &str = "notepad";

pub(crate) const DOCKER_SOCKET: &str = r"\\.\pipe\docker_engine";

/// `cmd /c start` would interpret the `&` in a URL.
pub(crate) const URL_OPENERS: &[&[&str]] = &[&["rundll32", "url.dll,FileProtocolHandler"]];

/// The flags of `SetConsoleMode` for input.
const PROCESSED_INPUT: u32 = 0x1;
const LINE_INPUT: u32 = 0x2;
const ECHO_INPUT: u32 = 0x4;
const VIRTUAL_TERMINAL_INPUT: u32 = 0x200;

/// The flags of `SetConsoleMode` for output.
const PROCESSED_OUTPUT: u32 = 0x1;
const VIRTUAL_TERMINAL_PROCESSING: u32 = 0x4;
const NO_AUTOMATIC_RETURN: u32 = 0x8;

/// A console reports resizes only to a program that reads its input as events, so its size is polled.
const RESIZE_POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(crate) fn config_dir() -> Option<PathBuf> {
    directory_in("XDG_CONFIG_HOME").or_else(|| directory_in("APPDATA"))
}

pub(crate) fn hostname() -> Option<String> {
    get_computer_name(ComputerNameKind::PhysicalDnsHostname).ok()?.into_string().ok()
}

/// A file in the user's profile inherits an access list that excludes other users. Any other gets such a list before
/// anything is written to it.
pub(crate) fn open_private(options: &mut OpenOptions, path: &Path) -> io::Result<File> {
    let is_new = !path.exists();
    let file = options.open(path)?;
    let profile = directory_in("USERPROFILE").and_then(|profile| fs::canonicalize(profile).ok());
    let is_in_profile =
        profile.zip(fs::canonicalize(path).ok()).is_some_and(|(profile, path)| path.starts_with(profile));
    if is_new && !is_in_profile {
        restrict_to_user(path).inspect_err(|_| drop(fs::remove_file(path)))?;
    }
    Ok(file)
}

fn restrict_to_user(path: &Path) -> io::Result<()> {
    let variable = |name| std::env::var(name).map_err(|_| io::Error::other(format!("{name} is not set")));
    let grant = format!(r"{}\{}:F", variable("USERDOMAIN")?, variable("USERNAME")?);
    let mut icacls = Command::new("icacls");
    icacls.arg(path).args(["/inheritance:r", "/grant:r", &grant]).stdin(Stdio::null());
    if icacls.output()?.status.success() {
        return Ok(());
    }
    Err(io::Error::other("icacls cannot restrict the file to its owner; choose a path in your profile directory"))
}

pub(crate) fn create_private_directory(path: &Path) -> io::Result<()> {
    fs::create_dir_all(path)
}

/// Windows has no directory in memory, but the temporary one is in the user's profile.
pub(crate) fn plaintext_directory(prefix: &str, _runtime_dir: Option<String>) -> Option<TempDir> {
    tempfile::Builder::new().prefix(prefix).tempdir().ok()
}

pub(crate) fn mode(metadata: &Metadata) -> u32 {
    if metadata.is_dir() { 0o755 } else { 0o644 }
}

pub(crate) const fn public_permissions() -> Option<Permissions> {
    None
}

pub(crate) fn create_file(path: &Path, _mode: u32) -> io::Result<File> {
    File::create_new(path)
}

pub(crate) fn create_directory(path: &Path, _mode: u32) -> io::Result<()> {
    fs::create_dir(path)
}

/// The target is never examined, since it may name a network share.
pub(crate) fn symlink(target: &Path, path: &Path) -> io::Result<()> {
    let target: PathBuf = target.components().collect();
    std::os::windows::fs::symlink_file(target, path).map_err(|err| {
        io::Error::new(err.kind(), format!("cannot create a symbolic link, which needs Developer Mode: {err}"))
    })
}

pub(crate) fn path_from_bytes(bytes: &[u8]) -> Option<PathBuf> {
    str::from_utf8(bytes).ok().map(PathBuf::from)
}

/// `cmd` splits `editor`, and finds batch files such as `code.cmd`.
pub(crate) fn editor_command(editor: &str, file: &Path) -> tokio::process::Command {
    let mut command = tokio::process::Command::new("cmd");
    command.raw_arg(format!(r#"/d /s /c "{editor} "%EKIDEN_EDITED_FILE%"""#)).env("EKIDEN_EDITED_FILE", file);
    command
}

#[expect(clippy::unused_async, reason = "it waits on Unix")]
pub(crate) async fn connect_to_docker() -> io::Result<NamedPipeClient> {
    ClientOptions::new().open(DOCKER_SOCKET)
}

pub(crate) async fn interrupted() {
    let (Ok(mut interrupt), Ok(mut stop), Ok(mut close)) = (ctrl_c(), ctrl_break(), ctrl_close()) else {
        return std::future::pending().await;
    };
    tokio::select! {
        _ = interrupt.recv() => {}
        _ = stop.recv() => {}
        _ = close.recv() => {}
    }
}

pub(crate) fn enable_escape_sequences() -> bool {
    // A terminal that is no console, such as that of Git Bash, has no mode and needs none.
    let enable = |handle: HandleRef| match console::mode(&handle) {
        Ok(mode) => console::set_mode(&handle, mode | PROCESSED_OUTPUT | VIRTUAL_TERMINAL_PROCESSING).is_ok(),
        Err(_) => true,
    };
    enable(HandleRef::stdout()) && enable(HandleRef::stderr())
}

pub(crate) struct RawMode {
    input: u32,
    output: Option<u32>,
}

impl RawMode {
    pub(crate) fn enable() -> Option<Self> {
        let input = console::mode(HandleRef::stdin()).ok()?;
        let raw = input & !(PROCESSED_INPUT | LINE_INPUT | ECHO_INPUT) | VIRTUAL_TERMINAL_INPUT;
        console::set_mode(HandleRef::stdin(), raw).ok()?;
        let output = console::mode(HandleRef::stdout()).ok();
        if let Some(mode) = output {
            let _ = console::set_mode(HandleRef::stdout(), mode | NO_AUTOMATIC_RETURN);
        }
        Some(Self { input, output })
    }
}

impl Drop for RawMode {
    fn drop(&mut self) {
        let _ = console::set_mode(HandleRef::stdin(), self.input);
        if let Some(mode) = self.output {
            let _ = console::set_mode(HandleRef::stdout(), mode);
        }
    }
}

pub(crate) fn terminal_size() -> Option<TerminalSize> {
    let window = console::screen_buffer_info(HandleRef::stdout()).ok()?.window_rect();
    let length = |from: i16, to: i16| u16::try_from(to - from + 1).ok().filter(|length| *length > 0);
    Some(TerminalSize { width: length(window.left, window.right)?, height: length(window.top, window.bottom)? })
}

/// Has the last size, or `None` if it never fires.
pub(crate) struct ResizeWatcher(Option<TerminalSize>);

impl ResizeWatcher {
    pub(crate) fn new(is_wanted: bool) -> Self {
        Self(terminal_size().filter(|_| is_wanted))
    }

    pub(crate) async fn next(&mut self) -> TerminalSize {
        let Some(last) = &mut self.0 else { return std::future::pending().await };
        loop {
            if let Some(size) = terminal_size().filter(|size| size != last) {
                *last = size;
                return size;
            }
            tokio::time::sleep(RESIZE_POLL_INTERVAL).await;
        }
    }
}

/// Windows has no job control.
pub(crate) const fn is_in_background() -> bool {
    false
}

/// Returns whether stdin is known to have data, which it never is without reading.
pub(crate) const fn has_unread_input() -> bool {
    false
}
