//! Flushes a file system while another process fills it.
//!
//! The kernel collects gigabytes before it starts to write, so a flush at the end would leave the disk idle until then.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const INTERVAL: Duration = Duration::from_millis(250);

/// Runs `work`, and flushes the file system of `dir` meanwhile. The caller still flushes what is left at the end.
///
/// Fails if a flush does, because the kernel may report that error only once.
pub(crate) async fn while_flushing<T>(dir: &Path, work: impl Future<Output = T>) -> io::Result<T> {
    let dir = Arc::new(tokio::fs::File::open(dir).await?.into_std().await);
    let done = CancellationToken::new();
    let flush = async {
        while done.run_until_cancelled(tokio::time::sleep(INTERVAL)).await.is_some() {
            let dir = Arc::clone(&dir);
            tokio::task::spawn_blocking(move || rustix::fs::syncfs(dir)).await??;
        }
        Ok::<_, io::Error>(())
    };
    let work = async {
        let result = work.await;
        done.cancel();
        result
    };
    let (result, flushed) = tokio::join!(work, flush);
    flushed.map(|()| result)
}
