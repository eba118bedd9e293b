//! Writes the output of a dump command to a file.

use super::Data;
use super::command::{self, DumpOutput, Tail, WAITING_MAX};
use super::compress::{self, Sizes};
use super::snapshot_error::SnapshotError;
use crate::docker::Docker;
use model::protocol::{FromExec, ToExec};
use model::{InstanceId, Stream};
use std::io;
use std::path::PathBuf;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

impl Data {
    /// Runs the command `line` in an instance. If it is cancelled, its processes are killed before this returns.
    pub(super) async fn dump(
        &self,
        docker: &Docker,
        instance: InstanceId,
        line: &str,
        file: PathBuf,
        cancelled: &CancellationToken,
    ) -> Result<Sizes, SnapshotError> {
        let (input, input_receiver) = mpsc::channel(1);
        let (output_sender, mut output) = mpsc::channel(WAITING_MAX);
        let _ = input.send(ToExec::InputEnds).await;
        let write = self.inner.pool.run(move || {
            let (mut dump, mut stderr) = (DumpOutput::new(compress::create(&file)?), Tail::default());
            while let Some(message) = output.blocking_recv() {
                match message {
                    FromExec::Output(Stream::Stderr, bytes) => stderr.push(&bytes),
                    FromExec::Output(_, bytes) => dump.write(&bytes)?,
                    _ => {}
                }
            }
            let (compressed, bytes) = dump.finish();
            Ok::<_, io::Error>((bytes, compress::finish(compressed)?, stderr))
        });
        let run = async move { docker.exec(&command::dump(instance, line), input_receiver, &output_sender).await };
        let mut both = Box::pin(futures::future::join(write, run));
        let Some((written, exit)) = cancelled.run_until_cancelled(&mut both).await else {
            // This disconnects the command's client.
            drop(input);
            let _ = both.await;
            return Err(SnapshotError::Cancelled);
        };
        let (bytes, kept_bytes, stderr) = written?.map_err(SnapshotError::Staging)?;
        command::check_exit("dump", exit, &stderr).map_err(SnapshotError::Dump)?;
        Ok((bytes.map_err(|problem| SnapshotError::Dump(stderr.append_to(problem)))?, kept_bytes))
    }
}
