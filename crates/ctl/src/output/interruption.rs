//! Makes Ctrl-C and SIGTERM stop a command that is busy, such as one that parses many files.

use crate::error::Kind;
use crate::platform;
use std::io::Write as _;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use tokio::sync::oneshot;

/// How long the command has to notice the signal. One that is waiting for I/O does so at once.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(1);

/// Completes when the process is interrupted. If the command does not yield in time, another thread ends the process.
pub(super) async fn watch() {
    let (signal, signaled) = oneshot::channel();
    // The watcher learns that the command has noticed when this sender is dropped.
    let (_watching, watched) = mpsc::channel::<()>();
    let _ = std::thread::Builder::new().spawn(move || {
        let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else { return };
        runtime.block_on(platform::interrupted());
        let _ = signal.send(());
        if watched.recv_timeout(NOTICE_TIMEOUT) == Err(RecvTimeoutError::Timeout) {
            let _ = writeln!(std::io::stderr(), "error: interrupted");
            std::process::exit(Kind::Interrupted.code().into());
        }
    });
    if signaled.await.is_err() {
        // The thread could not start.
        platform::interrupted().await;
    }
}
