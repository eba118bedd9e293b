//! Adds the blobs of an image that this node has built.

use super::files::{Files, Partial};
use super::{Error, Uploads};
use image_build::SavedImage;
use model::Digest;
use model::protocol::BuiltImage;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use tokio::sync::RwLockReadGuard;

impl Uploads {
    /// Reads the output of `docker save`. The blobs stay at least until the guard is dropped.
    pub(crate) async fn import(&self, saved: PathBuf) -> Result<(BuiltImage, RwLockReadGuard<'_, ()>), Error> {
        let in_use = self.in_use.read().await;
        Ok((self.on_disk(move |files| import(files, &saved)).await?, in_use))
    }
}

fn import(files: &Files, saved: &Path) -> Result<BuiltImage, Error> {
    let (image, mut blobs) = (SavedImage::read(std::fs::File::open(saved)?)?, Vec::new());
    for name in image.layer_digests().chain([&image.config_digest]) {
        let digest = Digest::try_from(name.clone()).map_err(io::Error::other)?;
        blobs.push(files.verified(&digest).or_else(|_| {
            let mut partial = files.create()?;
            image.compress(name, &mut partial)?;
            files.commit(&partial, digest)
        })?);
    }
    Ok(BuiltImage { config: image.config, blobs })
}

impl Write for Partial {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.append(bytes).map(|()| bytes.len()).map_err(io::Error::other)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
