//! The session of a build. [`model::protocol::TunnelTarget::Build`] describes its messages.

use super::channels::{ChannelReader, disconnected};
use super::error::Error;
use crate::disk::{self, Disks};
use crate::docker::{Build, BuildError, BuildJob, Docker};
use image_build::{BuildRequest, REQUEST_BYTES_MAX, context};
use model::protocol::{FromExec, ToExec};
use model::{AppId, InstanceId, Stream};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read};
use std::path::Path;
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;

/// A build stops when a disk is this full, which leaves the rest to the apps.
const DISK_PERCENT_MAX: u8 = 95;

const DISK_INTERVAL: Duration = Duration::from_millis(250);

pub(super) async fn serve(
    docker: &Docker,
    instance: InstanceId,
    (app, allowed_images): (&AppId, &BTreeSet<String>),
    input: mpsc::Receiver<ToExec>,
    output: &mpsc::Sender<FromExec>,
) -> Result<(), Error> {
    let uploads = docker.uploads().ok_or(BuildError::NotWaiting)?;
    let job = BuildJob::begin(docker, instance).await?;
    let _ = output.send(FromExec::Started).await;
    let work = async {
        let (context, saved) = (job.dir.join("context"), job.dir.join("image"));
        let path = context.clone();
        let received = spawn_blocking(move || receive(ChannelReader::new(input), &path)).await;
        let request = &received.map_err(io::Error::other)?.map_err(Error::BuildInput)?;
        Build { docker, job: &job, app, allowed_images, request, context: &context, output }.save_to(&saved).await?;
        Ok(uploads.import(saved).await?)
    };
    let result: Result<_, Error> = tokio::select! {
        result = Box::pin(work) => result,
        () = job.stopped(docker) => Err(BuildError::Stopped.into()),
        () = disk_fills(docker, &job.dir) => Err(Error::DiskFull { percent: DISK_PERCENT_MAX }),
        () = output.closed() => Err(disconnected().into()),
    };
    job.end(docker, result.is_ok()).await;
    let (image, _in_use) = result?;
    let _ = output.send(FromExec::Output(Stream::Stdout, serde_json::json!(image).to_string().into())).await;
    output.closed().await;
    Ok(())
}

/// Reads the request, and stores and checks the context that follows it.
fn receive(input: impl Read, path: &Path) -> io::Result<BuildRequest> {
    let (mut input, mut line) = (BufReader::new(input), String::new());
    input.by_ref().take(REQUEST_BYTES_MAX as u64 + 1).read_line(&mut line)?;
    let request = serde_json::from_str(&line)?;
    io::copy(&mut input.take(context::BYTES_MAX), &mut File::create(path)?)?;
    context::unpack_into(File::open(path)?, None, &mut tar::Builder::new(io::sink()))?;
    Ok(request)
}

async fn disk_fills(docker: &Docker, dir: &Path) {
    let mut disks = Disks::new(docker.clone(), None);
    loop {
        let dir = dir.to_owned();
        let own = spawn_blocking(move || disk::used_percent(&dir)).await.unwrap_or_default();
        if own.max(disks.used_percent().await) >= Some(DISK_PERCENT_MAX) {
            return;
        }
        tokio::time::sleep(DISK_INTERVAL).await;
    }
}
