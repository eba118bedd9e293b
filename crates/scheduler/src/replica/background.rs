//! Slow work that must not block the replica thread: writing snapshots and preallocating segments.

use std::sync::Arc;
use std::sync::mpsc::{self, SyncSender};
use std::thread;
use std::time::Instant;

use super::Event;
use crate::log::{Disk, Preallocation, SnapshotFile, write_snapshot};
use crate::machine::StateMachine;
use crate::member::SnapshotJob;
use link::causes::with_causes;

/// The background thread. Exits with the replica.
pub(super) struct BackgroundWorker<M: StateMachine> {
    work: mpsc::Sender<Work<M>>,
}

enum Work<M: StateMachine> {
    Snapshot(SnapshotJob<M>, u64),
    Prepare(Preallocation),
}

impl<M: StateMachine> BackgroundWorker<M> {
    pub(super) fn start(disk: Arc<dyn Disk>, inbox: &SyncSender<Event<M>>) -> Self {
        let (work, todo) = mpsc::channel();
        let inbox = inbox.clone();
        thread::Builder::new()
            .name("replica-side".to_owned())
            .spawn(move || {
                for work in todo {
                    let event = match work {
                        Work::Snapshot(chore, next_frame) => Event::Snapshotted(snapshot(&*disk, chore, next_frame)),
                        Work::Prepare(preparation) => Event::Prepared(prepare(preparation)),
                    };
                    if inbox.send(event).is_err() {
                        return;
                    }
                }
            })
            .expect("failed to spawn a thread");
        Self { work }
    }

    pub(super) fn snapshot(&self, chore: SnapshotJob<M>, next_frame: u64) {
        // The thread lives as long as the replica.
        let _ = self.work.send(Work::Snapshot(chore, next_frame));
    }

    pub(super) fn prepare(&self, preparation: Preallocation) {
        let _ = self.work.send(Work::Prepare(preparation));
    }
}

/// Writes a snapshot. A failure only costs disk space: the log is kept and the snapshot is retried later.
fn snapshot<M: StateMachine>(disk: &dyn Disk, chore: SnapshotJob<M>, next_frame: u64) -> Option<SnapshotFile> {
    let began = Instant::now();
    let file = chore.run(next_frame);
    if let Err(error) = write_snapshot(disk, &file) {
        tracing::error!(error = with_causes(&error), "cannot write a snapshot");
        return None;
    }
    let took_ms = began.elapsed().as_millis() as u64;
    tracing::info!(index = file.mark.index, bytes = file.data.len(), took_ms, "wrote a snapshot");
    Some(file)
}

fn prepare(preparation: Preallocation) -> Option<crate::log::Spare> {
    preparation
        .run()
        .inspect_err(|error| {
            let error = with_causes(error);
            tracing::error!(error, "cannot preallocate the next log segment; the disk may be full");
        })
        .ok()
}
