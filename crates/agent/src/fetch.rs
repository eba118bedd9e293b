//! Fetches and unpacks files into an instance's sandbox before it starts.
//!
//! The agent runs as root and users choose the URIs. So fetching is off by default and limited to sources that the
//! operator allows. The agent does its own unpacking, which rejects paths outside the sandbox, special files and
//! oversized content.

mod archive;
mod cache;
mod dial;
mod rules;

use crate::blocking_pool::BlockingPool;
use crate::dirs::{Dirs, private};
use crate::http_get::{self, Tls};
use archive::{Kind, Limits};
use cache::Cache;
use http_client::Proxies;
use hyper::header::{CONTENT_LENGTH, LOCATION};
use link::causes::with_causes;
use model::{Fetch, InstanceId};
use rules::Source;
pub use rules::{AllowedNetworks, FetchConfig};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_util::sync::CancellationToken;
use url::{Position, Url};

/// Maximum redirects. Each is checked like the original URL.
const MAX_REDIRECTS: usize = 5;

/// The interval between progress reports.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Downloads are written in chunks of this size, so that the cost of a blocking task per chunk is negligible.
const CHUNK_BYTES: usize = 1 << 20;

/// `O_NONBLOCK`, so that opening a FIFO does not wait for a writer.
const NONBLOCK: i32 = 0o4000;

/// Why a file could not be fetched.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The URI is malformed or not allowed.
    #[error(transparent)]
    Rule(#[from] rules::Error),
    /// The download failed.
    #[error("cannot fetch {uri}: {problem}")]
    Download {
        /// The URI, without its query.
        uri: String,
        /// The reason.
        problem: String,
    },
    /// The file could not be unpacked into the sandbox.
    #[error("cannot unpack {uri}: {source}")]
    Unpack {
        /// The URI, without its query.
        uri: String,
        /// The underlying error.
        source: archive::Error,
    },
    /// A local file operation failed.
    #[error("cannot access {}: {source}", path.display())]
    Io {
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// An instance's directories could not be used.
    #[error(transparent)]
    Dirs(crate::dirs::Error),
    /// The start was cancelled.
    #[error("the start was cancelled")]
    Cancelled,
}

/// Fetches files. Clones share state.
#[derive(Clone, Debug)]
pub(crate) struct Fetcher {
    config: Arc<FetchConfig>,
    proxies: Arc<Proxies>,
    dirs: Dirs,
    /// The node's advertised host name or address.
    node_address: String,
    /// The pool for short disk operations.
    disk_pool: BlockingPool,
    /// The pool for work that may last until the fetch timeout.
    file_pool: BlockingPool,
}

/// The instance being started, with its cancellation token and progress callback.
pub(crate) struct FetchContext<'a> {
    pub(crate) instance: InstanceId,
    pub(crate) abandoned: &'a CancellationToken,
    pub(crate) progress: &'a (dyn Fn(String) + Send + Sync),
}

impl Fetcher {
    pub(crate) fn new(
        config: FetchConfig,
        dirs: Dirs,
        reached_at: &str,
        disk_pool: BlockingPool,
        file_pool: BlockingPool,
    ) -> Self {
        let proxies = Arc::new(Proxies::from_env());
        Self { config: Arc::new(config), proxies, dirs, node_address: reached_at.to_owned(), disk_pool, file_pool }
    }

    /// Fetches all files into existing sandboxes. The size and time limits apply to the instance as a whole.
    pub(crate) async fn fetch_all(
        &self,
        sandboxes: &[(PathBuf, &[Fetch])],
        start: &FetchContext<'_>,
    ) -> Result<(), Error> {
        let deadline = Instant::now() + self.config.timeout;
        let mut limits =
            Limits { bytes_left: self.config.max_bytes, deadline, cancelled: start.abandoned.child_token() };
        // Stop the unpacking thread if this future is dropped.
        let _call_off = limits.cancelled.clone().drop_guard();
        for (sandbox, fetches) in sandboxes {
            for fetch in *fetches {
                limits = self.fetch(fetch, sandbox, limits, start).await?;
            }
        }
        Ok(())
    }

    async fn fetch(
        &self,
        fetch: &Fetch,
        sandbox: &Path,
        limits: Limits,
        start: &FetchContext<'_>,
    ) -> Result<Limits, Error> {
        let source = rules::source(&self.config, &fetch.uri)?;
        let name = rules::destination(fetch)?;
        let uri = rules::redact_uri(&fetch.uri);
        (start.progress)(format!("fetching {uri}"));
        let (file, temporary) = match source {
            Source::File(path) => {
                let fetcher = self.clone();
                (self.run_blocking(move || fetcher.open(&path)).await?, None)
            }
            Source::Web(url) => {
                let cache = Cache::new(&self.dirs.cache(), self.config.cache_bytes);
                let (cached, known) = (cache.clone(), fetch.uri.clone());
                let found = if fetch.cache { self.run_blocking(move || Ok(cached.find(&known))).await? } else { None };
                if let Some(file) = found {
                    (file, None)
                } else {
                    let part = self.dirs.download(start.instance);
                    self.download(url, &part, &limits, start).await?;
                    let (path, keep) = (part.clone(), fetch.cache.then(|| fetch.uri.clone()));
                    let open = move || {
                        let file = File::open(&path).map_err(|source| Error::Io { path: path.clone(), source })?;
                        if let Some(uri) = keep {
                            cache.insert(&uri, &path);
                        }
                        Ok(file)
                    };
                    (self.run_blocking(open).await?, Some(part))
                }
            }
        };
        let kind = if fetch.extract { Kind::of(&name) } else { None };
        (start.progress)(format!("{} {uri}", if kind.is_some() { "unpacking" } else { "placing" }));
        let (sandbox, executable) = (sandbox.to_owned(), fetch.executable);
        let unpack = move || {
            let mut limits = limits;
            let done = match kind {
                Some(kind) => archive::unpack(kind, file, &name, &sandbox, &mut limits),
                None => archive::put(file, &name, &sandbox, if executable { 0o755 } else { 0o644 }, &mut limits),
            };
            if let Some(part) = temporary {
                let _ = fs::remove_file(part);
            }
            done.map(|()| limits)
        };
        let unpacked = self.file_pool.run(unpack).await;
        match unpacked {
            Ok(Ok(limits)) => Ok(limits),
            Ok(Err(_)) if start.abandoned.is_cancelled() => Err(Error::Cancelled),
            Ok(Err(source)) => Err(Error::Unpack { uri, source }),
            Err(_) => Err(Error::Cancelled),
        }
    }

    /// Runs disk work on the blocking pool.
    async fn run_blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        self.disk_pool.run(work).await.unwrap_or(Err(Error::Cancelled))
    }

    /// Opens a regular file under an allowed directory. Checks the opened descriptor rather than the path, to avoid
    /// races.
    fn open(&self, path: &Path) -> Result<File, Error> {
        let io = |source| Error::Io { path: path.to_owned(), source };
        let file = File::options().read(true).custom_flags(NONBLOCK).open(path).map_err(io)?;
        let real = fs::read_link(format!("/proc/self/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&file))).map_err(io)?;
        rules::file_allowed(&self.config, path, &real)?;
        if !file.metadata().map_err(io)?.is_file() {
            return Err(io(io::Error::other("not a regular file")));
        }
        Ok(file)
    }

    async fn download(&self, url: Url, to: &Path, limits: &Limits, start: &FetchContext<'_>) -> Result<(), Error> {
        let shown = rules::redact_uri(url.as_str());
        let failed = |problem: String| Error::Download { uri: shown.clone(), problem };
        let left = limits.deadline.saturating_duration_since(Instant::now());
        let work = tokio::time::timeout(left, self.follow_redirects(url, to, limits.bytes_left, start));
        match start.abandoned.run_until_cancelled(work).await {
            None => Err(Error::Cancelled),
            Some(Err(_)) => Err(failed(format!("timed out after {} s", self.config.timeout.as_secs()))),
            Some(Ok(result)) => result,
        }
    }

    async fn follow_redirects(
        &self,
        mut url: Url,
        to: &Path,
        max_bytes: u64,
        start: &FetchContext<'_>,
    ) -> Result<(), Error> {
        for _ in 0..=MAX_REDIRECTS {
            let shown = rules::redact_uri(url.as_str());
            let failed = |problem: String| Error::Download { uri: shown.clone(), problem };
            let response = self.request(&url).await?;
            if response.status.is_redirection() {
                let to = response.headers.get(LOCATION).and_then(|it| it.to_str().ok());
                let to = to.and_then(|it| url.join(it).ok());
                let to = to.ok_or_else(|| {
                    failed(format!("the server returned {} without a valid Location header", response.status))
                })?;
                url = rules::check_url(&self.config, to)?;
                continue;
            }
            if !response.status.is_success() {
                return Err(failed(format!("the server returned {}", response.status)));
            }
            return self.receive(response, to, max_bytes, &shown, start).await;
        }
        Err(Error::Download { uri: rules::redact_uri(url.as_str()), problem: "too many redirects".to_owned() })
    }

    /// Streams a response body to a file.
    async fn receive(
        &self,
        mut response: http_get::GetResponse,
        to: &Path,
        max_bytes: u64,
        uri: &str,
        start: &FetchContext<'_>,
    ) -> Result<(), Error> {
        let failed = |problem: String| Error::Download { uri: uri.to_owned(), problem };
        let too_large = || failed(format!("the file exceeds the {max_bytes} bytes left for this instance"));
        let announced = response.headers.get(CONTENT_LENGTH).and_then(|it| it.to_str().ok()?.parse::<u64>().ok());
        if announced.is_some_and(|it| it > max_bytes) {
            return Err(too_large());
        }
        let path = to.to_owned();
        let io = |path: &Path| {
            let path = path.to_owned();
            move |source| Error::Io { path, source }
        };
        let create = move || private().create(true).truncate(true).write(true).open(&path).map_err(io(&path));
        let mut file = self.run_blocking(create).await?;
        let (mut received, mut reported) = (0u64, Instant::now());
        let mut piece = Vec::new();
        loop {
            let chunk = response.chunk().await.map_err(|it| failed(with_causes(&it)))?;
            received += chunk.as_ref().map_or(0, |it| it.len() as u64);
            if received > max_bytes {
                return Err(too_large());
            }
            piece.extend_from_slice(chunk.as_deref().unwrap_or_default());
            if piece.len() >= CHUNK_BYTES || chunk.is_none() {
                let (whole, path) = (std::mem::take(&mut piece), to.to_owned());
                let write = move || file.write_all(&whole).map(|()| file).map_err(io(&path));
                file = self.run_blocking(write).await?;
            }
            if chunk.is_none() {
                return Ok(());
            }
            if reported.elapsed() > PROGRESS_INTERVAL {
                reported = Instant::now();
                (start.progress)(format!("fetching {uri}: {} MiB so far", received >> 20));
            }
        }
    }

    /// Sends a request to the addresses that passed the checks. The name is resolved only once, to prevent DNS
    /// rebinding.
    async fn request(&self, url: &Url) -> Result<http_get::GetResponse, Error> {
        let shown = rules::redact_uri(url.as_str());
        let failed = |problem: String| Error::Download { uri: shown.clone(), problem };
        let port = url.port_or_known_default().unwrap_or(443);
        let host = url.host_str().unwrap_or_default();
        let bare = host.trim_start_matches('[').trim_end_matches(']');
        let proxy = dial::proxy_for(&self.proxies, url).map_err(|error| failed(error.to_string()))?;
        let found = tokio::net::lookup_host((bare, port)).await;
        let note = if proxy.is_some() { " (the node must resolve the name even when it uses a proxy)" } else { "" };
        let addresses: Vec<SocketAddr> = found.map_err(|it| failed(format!("{host}: {it}{note}")))?.collect();
        // Read on each request, because addresses can change.
        let own = rules::LocalAddresses::now(&self.node_address);
        for address in &addresses {
            rules::address_allowed(&self.config, url, address.ip(), &own)?;
        }
        let tls = if url.scheme() == "https" { Some(self.tls().map_err(failed)?) } else { None };
        let question = http_get::GetRequest {
            tls: tls.as_ref(),
            host: bare,
            authority: &url[Position::BeforeHost..Position::AfterPort],
            target: &url[Position::BeforePath..Position::AfterQuery],
        };
        let response = async {
            let stream = Box::pin(dial::connect(&addresses, proxy, &self.proxies)).await;
            let stream = stream.map_err(|it| format!("cannot connect to {host}:{port}: {it}"))?;
            // Boxed, because the TLS handshake future is as large as the rest of a start.
            Box::pin(http_get::get(stream, &question)).await.map_err(|it| with_causes(&it))
        };
        response.await.map_err(failed)
    }

    fn tls(&self) -> Result<Tls, String> {
        let trusted = self.config.ca_file.as_deref().map(load_ca_file).transpose()?;
        Tls::verifying(trusted.unwrap_or_default()).map_err(|it| with_causes(&it))
    }
}

/// Reads a CA file. Called for each download, so that the file can be replaced without a restart.
pub(crate) fn load_ca_file(file: &Path) -> Result<Vec<CertificateDer<'static>>, String> {
    let of_file = |problem: String| format!("{}: {problem}", file.display());
    let pem = fs::read(file).map_err(|it| of_file(it.to_string()))?;
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&pem).collect();
    let found = found.map_err(|it| of_file(it.to_string()))?;
    if found.is_empty() { Err(of_file("the file contains no certificate".to_owned())) } else { Ok(found) }
}

/// Copies data within the size and time limits.
fn copy(from: &mut dyn Read, to: &mut dyn Write, limits: &mut Limits) -> Result<u64, archive::Error> {
    let mut buffer = vec![0; 64 << 10];
    let mut copied = 0;
    loop {
        limits.check()?;
        let n = from.read(&mut buffer).map_err(archive::Error::Io)?;
        if n == 0 {
            return Ok(copied);
        }
        limits.take(n as u64)?;
        to.write_all(&buffer[..n]).map_err(archive::Error::Io)?;
        copied += n as u64;
    }
}

#[cfg(test)]
#[path = "fetch/tests.rs"]
mod tests;
