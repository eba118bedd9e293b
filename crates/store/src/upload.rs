//! Uploads that leave nothing behind when they fail. A bucket keeps, and bills for, the parts of an unfinished upload,
//! and the writers of `object_store` do not abort one whose last parts fail.

use crate::{Config, describe, for_short_requests, is_bucket, with_default_timeout};
use object_store::aws::Checksum;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{MultipartUpload, ObjectStore, ObjectStoreExt, PutPayload};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::task::JoinSet;

/// The minimum part size in bytes and the maximum part count of an upload. S3 allows 10,000 parts.
const PART_SIZE_MIN: u64 = 8 << 20;
const PARTS_MAX: u64 = 9_000;

/// The number of parts that are uploaded concurrently.
const CONCURRENT_PARTS: usize = 4;

/// The time limit of a request that uploads one part. The client's default, 30 seconds, is too short for slow links.
const UPLOAD_TIMEOUT: &str = "10m";

/// An object up to this size gets the time limit of a short request instead.
const SMALL_BYTES_MAX: usize = 256 << 10;

/// Writes objects to a store.
///
/// A bucket with Object Lock requires a checksum header, which some other services reject. The header is therefore
/// sent once the bucket has asked for it.
#[derive(Debug)]
pub struct Uploader {
    config: Config,
    is_read_only: bool,
    needs_checksum: AtomicBool,
    /// By whether they send the header, and whether they are for small objects.
    clients: [[OnceLock<Arc<dyn ObjectStore>>; 2]; 2],
}

impl Uploader {
    pub fn new(config: Config) -> Self {
        Self { config, is_read_only: false, needs_checksum: AtomicBool::new(false), clients: Default::default() }
    }

    /// Returns an uploader that refuses every write.
    pub fn read_only(config: Config) -> Self {
        Self { is_read_only: true, ..Self::new(config) }
    }

    /// Fails if the store must not be changed.
    pub fn check_writable(&self) -> io::Result<()> {
        if self.is_read_only { Err(io::Error::other("a restore drill only reads it")) } else { Ok(()) }
    }

    /// Stores an object that is in memory.
    ///
    /// # Errors
    /// Fails if a request fails.
    pub async fn put(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        self.upload(path, content, content.len() as u64).await
    }

    /// Stores `content`, which has about `size` bytes, in parts if it is large.
    ///
    /// # Errors
    /// Fails if reading or a request fails.
    pub async fn upload(&self, path: &Path, content: impl AsyncRead + Unpin, size: u64) -> io::Result<()> {
        let parts = Parts { content, part_size: part_size(size), capacity: size.min(part_size(size)) as usize };
        self.send(path, parts).await
    }

    /// Like [`Self::upload`]. The object then survives a power loss, and until then the store does not have it.
    pub async fn upload_atomically(&self, path: &Path, content: impl AsyncRead + Unpin, size: u64) -> io::Result<()> {
        if is_bucket(&self.config.store) {
            return self.upload(path, content, size).await;
        }
        // In a directory, `object_store` would give the file its name before its content is on the disk.
        let staged = Path::parse(format!("{path}.new")).map_err(io::Error::other)?;
        self.upload(&staged, content, size).await?;
        self.sync(&staged).await?;
        self.client(true)?.rename(&staged, path).await?;
        self.sync(path).await
    }

    /// Flushes a file and its parent directories in the store to disk, which `object_store` does not do.
    pub async fn sync(&self, path: &Path) -> io::Result<()> {
        if is_bucket(&self.config.store) {
            return Ok(());
        }
        let file = LocalFileSystem::new_with_prefix(&self.config.store)?.path_to_filesystem(path)?;
        for path in file.ancestors().take(path.parts().count() + 1) {
            tokio::fs::File::open(path).await?.sync_all().await?;
        }
        Ok(())
    }

    /// Stores a small object as a multipart upload of one part, which tests the requests that large objects need.
    ///
    /// # Errors
    /// Fails if a request fails.
    pub async fn put_as_part(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        self.send(path, Parts { content, part_size: content.len() as u64, capacity: content.len() }).await
    }

    async fn send(&self, path: &Path, mut parts: Parts<impl AsyncRead + Unpin>) -> io::Result<()> {
        self.check_writable()?;
        let first = PutPayload::from(parts.read().await?);
        let is_whole = (first.content_length() as u64) < parts.part_size;
        let begun = match self.begin(path, first.clone(), is_whole).await {
            Err(error) if asks_for_checksum(&error) => {
                self.needs_checksum.store(true, Ordering::Relaxed);
                self.begin(path, first, is_whole).await
            }
            begun => begun,
        };
        let Some(mut upload) = begun? else { return Ok(()) };
        let result = parts.send(upload.as_mut()).await;
        if result.is_err() {
            let _ = upload.abort().await;
        }
        result
    }

    /// Sends a whole object, or its first part. Returns the upload for the remaining parts.
    async fn begin(
        &self,
        path: &Path,
        first: PutPayload,
        is_whole: bool,
    ) -> io::Result<Option<Box<dyn MultipartUpload>>> {
        let objects = self.client(first.content_length() <= SMALL_BYTES_MAX)?;
        if is_whole {
            objects.put(path, first).await?;
            return Ok(None);
        }
        let mut upload = objects.put_multipart(path).await?;
        if let Err(error) = upload.put_part(first).await {
            let _ = upload.abort().await;
            return Err(error.into());
        }
        Ok(Some(upload))
    }

    fn client(&self, is_small: bool) -> io::Result<&Arc<dyn ObjectStore>> {
        let needs_checksum = self.needs_checksum.load(Ordering::Relaxed);
        let client = &self.clients[usize::from(needs_checksum)][usize::from(is_small)];
        if let Some(client) = client.get() {
            return Ok(client);
        }
        let opened = self.config.open_with(|builder| {
            let builder = if needs_checksum { builder.with_checksum_algorithm(Checksum::SHA256) } else { builder };
            if is_small { for_short_requests(builder) } else { with_default_timeout(builder, UPLOAD_TIMEOUT) }
        });
        let (objects, _) = opened.map_err(io::Error::other)?;
        Ok(client.get_or_init(|| objects))
    }
}

fn asks_for_checksum(error: &io::Error) -> bool {
    let text = describe(error).to_ascii_lowercase();
    text.contains("x-amz-checksum") || text.contains("content-md5")
}

struct Parts<R> {
    content: R,
    part_size: u64,
    /// The expected size of a part.
    capacity: usize,
}

impl<R: AsyncRead + Unpin> Parts<R> {
    /// Returns the next part, which is empty at the end.
    async fn read(&mut self) -> io::Result<Vec<u8>> {
        let mut part = Vec::with_capacity(self.capacity);
        (&mut self.content).take(self.part_size).read_to_end(&mut part).await?;
        Ok(part)
    }

    async fn send(&mut self, upload: &mut dyn MultipartUpload) -> io::Result<()> {
        let mut requests = JoinSet::new();
        let mut part = self.read().await?;
        while !part.is_empty() {
            requests.spawn(upload.put_part(part.into()));
            if requests.len() >= CONCURRENT_PARTS
                && let Some(result) = requests.join_next().await
            {
                result??;
            }
            part = self.read().await?;
        }
        while let Some(result) = requests.join_next().await {
            result??;
        }
        upload.complete().await?;
        Ok(())
    }
}

fn part_size(size: u64) -> u64 {
    size.div_ceil(PARTS_MAX).max(PART_SIZE_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Plaintext;
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::{TcpListener, TcpStream};
    use std::sync::mpsc;

    #[test]
    fn uploads_of_any_size_stay_within_the_part_limits_of_s3() {
        for size in [0, 1 << 20, 100 << 30, 5 << 40] {
            let part = part_size(size);
            assert!((5 << 20..=5 << 30).contains(&part) && size.div_ceil(part) <= 10_000, "{size}: {part}");
        }
    }

    /// Responds to one request as a bucket that begins uploads and rejects their second part, and any without a checksum.
    fn reject_parts(stream: &TcpStream, requests: &mpsc::Sender<String>) {
        let mut reader = BufReader::new(stream);
        let head: Vec<String> = (&mut reader).lines().map_while(Result::ok).take_while(|it| !it.is_empty()).collect();
        let Some(request) = head.first() else { return };
        let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let _ = io::copy(&mut io::Read::take(reader, length.unwrap_or_default()), &mut io::sink());
        let _ = requests.send(request.clone());
        let has_checksum = head.iter().any(|line| line.starts_with("x-amz-checksum-sha256"));
        let (status, body) = if request.starts_with("PUT") && !has_checksum {
            ("400 Bad Request", "an x-amz-checksum- header is required")
        } else if request.contains("partNumber=2") {
            ("403 Forbidden", "")
        } else {
            ("200 OK", "<InitiateMultipartUploadResult><UploadId>7</UploadId></InitiateMultipartUploadResult>")
        };
        let mut writer = stream;
        let _ = write!(writer, "HTTP/1.1 {status}\r\netag: 1\r\nconnection: close\r\n\r\n{body}");
    }

    #[tokio::test]
    async fn adds_a_required_checksum_and_aborts_uploads_whose_parts_fail() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let config = Config {
            store: "s3://bucket".to_owned(),
            endpoint: Some(format!("http://{}", listener.local_addr().unwrap())),
            region: None,
            key: Some(("id".to_owned(), Plaintext::new(&b"secret"[..]))),
        };
        let (sender, requests) = mpsc::channel();
        std::thread::spawn(move || {
            for stream in listener.incoming() {
                let sender = sender.clone();
                std::thread::spawn(move || reject_parts(&stream.unwrap(), &sender));
            }
        });
        let content = vec![0; PART_SIZE_MIN as usize + 1];
        Uploader::new(config).upload(&Path::from("file"), &content[..], PART_SIZE_MIN + 1).await.unwrap_err();
        let requests: Vec<String> = requests.try_iter().collect();
        let methods: Vec<_> = requests.iter().filter_map(|line| line.split(' ').next()).collect();
        assert_eq!(methods, ["POST", "PUT", "DELETE", "POST", "PUT", "PUT", "DELETE"], "{requests:?}");
    }
}
