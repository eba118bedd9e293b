//! The terminal of this process, while another program has it.

use rustix::termios::{OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};
use std::io;
use tokio::signal::unix::{Signal, SignalKind, signal};
use wire::v3::TerminalSize;

/// A terminal that passes every key on, also Ctrl-C, and echoes none; as it was when this is dropped.
pub(crate) struct Raw {
    before: Termios,
}

impl Raw {
    /// Nothing where stdin is no terminal.
    pub(crate) fn begin() -> Option<Self> {
        let before = tcgetattr(io::stdin()).ok()?;
        let mut raw = before.clone();
        raw.make_raw();
        tcsetattr(io::stdin(), OptionalActions::Now, &raw).ok()?;
        Some(Self { before })
    }
}

impl Drop for Raw {
    fn drop(&mut self) {
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, &self.before);
    }
}

/// How much it shows; nothing where stdout is none.
pub(crate) fn size() -> Option<TerminalSize> {
    let size = tcgetwinsize(io::stdout()).ok().filter(|it| it.ws_col > 0 && it.ws_row > 0)?;
    Some(TerminalSize { width: size.ws_col, height: size.ws_row })
}

/// Says when its size changes.
pub(crate) struct Resized(Option<Signal>);

/// Of this process's terminal, if it is of interest.
pub(crate) fn resized(is_wanted: bool) -> Resized {
    Resized(if is_wanted { signal(SignalKind::window_change()).ok() } else { None })
}

impl Resized {
    /// The next size.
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
