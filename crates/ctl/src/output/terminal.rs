//! Terminal control for interactive sessions.

use rustix::termios::{OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};
use std::io;
use tokio::signal::unix::{Signal, SignalKind, signal};
use wire::v3::TerminalSize;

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
pub(crate) fn size() -> Option<TerminalSize> {
    let size = tcgetwinsize(io::stdout()).ok().filter(|it| it.ws_col > 0 && it.ws_row > 0)?;
    Some(TerminalSize { width: size.ws_col, height: size.ws_row })
}

/// Watches for terminal resizes.
pub(crate) struct ResizeWatcher(Option<Signal>);

/// Returns a resize watcher, which never fires unless `is_wanted`.
pub(crate) fn watch_resizes(is_wanted: bool) -> ResizeWatcher {
    ResizeWatcher(if is_wanted { signal(SignalKind::window_change()).ok() } else { None })
}

impl ResizeWatcher {
    /// Waits for a resize and returns the new size.
    pub(crate) async fn next(&mut self) -> TerminalSize {
        loop {
            match &mut self.0 {
                Some(signal) => drop(signal.recv().await),
                None => std::future::pending().await,
            }
            if let Some(size) = size() {
                return size;
            }
        }
    }
}
