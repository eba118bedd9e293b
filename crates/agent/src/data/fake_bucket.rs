//! An S3 service in memory, for tests and benchmarks that count, delay or fail requests.

#![allow(clippy::missing_panics_doc, reason = "only tests use it")]

use model::Plaintext;
use percent_encoding::percent_decode_str;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// S3 returns at most this many entries in one response.
const PAGE_SIZE: usize = 1000;

type Hook = Arc<dyn Fn(&BucketRequest) -> Option<u16> + Send + Sync>;

/// A status, header lines and a body.
type Response = (u16, String, Vec<u8>);

/// The bucket `s3://bucket`, on a loopback port. Clones share it.
#[derive(Clone)]
pub struct FakeBucket {
    endpoint: String,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    objects: BTreeMap<String, Vec<u8>>,
    /// The parts of unfinished multipart uploads, by key and number.
    uploads: BTreeMap<String, BTreeMap<u32, Vec<u8>>>,
    requests: Vec<BucketRequest>,
    hook: Option<Hook>,
}

/// A request to a [`FakeBucket`].
#[derive(Clone, Debug)]
pub struct BucketRequest {
    /// The HTTP method, or `LIST`.
    pub method: String,
    /// The object's key, or the prefix of a list.
    pub key: String,
    /// The headers, with lowercase names.
    pub headers: BTreeMap<String, String>,
    /// The query parameters.
    pub query: BTreeMap<String, String>,
}

impl FakeBucket {
    /// Serves until the process exits.
    pub fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("bind a loopback port");
        let endpoint = format!("http://{}", listener.local_addr().expect("read the address"));
        let bucket = Self { endpoint, state: Arc::default() };
        let served = bucket.clone();
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let bucket = served.clone();
                std::thread::spawn(move || bucket.serve(&stream));
            }
        });
        bucket
    }

    pub fn config(&self) -> store::Config {
        store::Config {
            store: "s3://bucket".to_owned(),
            endpoint: Some(self.endpoint.clone()),
            region: Some("test".to_owned()),
            key: Some(("id".to_owned(), Plaintext::new(*b"secret"))),
        }
    }

    /// Runs `hook` before each response. It may sleep, and may return the status with which the request fails.
    pub fn on_request(&self, hook: impl Fn(&BucketRequest) -> Option<u16> + Send + Sync + 'static) {
        self.lock().hook = Some(Arc::new(hook));
    }

    /// Returns the requests since the last call.
    pub fn take_requests(&self) -> Vec<BucketRequest> {
        std::mem::take(&mut self.lock().requests)
    }

    /// Adds the descriptions of an app's incremental snapshots, an hour apart, and stand-ins for their data.
    pub fn add_snapshots(&self, app: &str, count: u64) {
        let repository = format!("of{}-00000000-1", app.replace('/', "-"));
        let objects = &mut self.lock().objects;
        objects.insert(format!("_restic/{repository}/config"), vec![0]);
        for hour in 1..=count {
            let (taken, id) = (model::Timestamp(hour * 3_600_000), format!("{hour:064x}"));
            objects.insert(format!("_restic/{repository}/snapshots/{id}"), vec![0]);
            let stored = model::ResticSnapshot { repository: repository.clone(), id, ..Default::default() };
            let description = serde_json::json!({
                "name": app, "app": app, "taken": taken, "volumes": ["data"], "bytes": 1, "kept_bytes": 1,
                "format": { "restic": stored },
            });
            objects.insert(format!("{}/{taken}.json", &app[1..]), description.to_string().into_bytes());
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn serve(&self, mut stream: &TcpStream) -> io::Result<()> {
        let mut reader = BufReader::new(stream);
        while let Some((request, body)) = read_request(&mut reader) {
            self.lock().requests.push(request.clone());
            let hook = self.lock().hook.clone();
            let (status, headers, body) = match hook.and_then(|hook| hook(&request)) {
                Some(400) => error(400, "InvalidRequest", "an x-amz-checksum- header is required"),
                Some(status) => error(status, "AccessDenied", "Access Denied."),
                None => self.lock().respond(&request, body),
            };
            let date = "last-modified: Thu, 01 Jan 2026 00:00:00 GMT";
            let head = format!("HTTP/1.1 {status} -\r\n{date}\r\ncontent-length: {}\r\n{headers}\r\n", body.len());
            stream.write_all(&[head.as_bytes(), if request.method == "HEAD" { &[] } else { &body }].concat())?;
        }
        Ok(())
    }
}

impl State {
    fn respond(&mut self, request: &BucketRequest, body: Vec<u8>) -> Response {
        let tag = |object: &[u8]| format!("etag: \"{}\"\r\n", crc32fast::hash(object));
        let is_multipart = request.query.contains_key("uploadId");
        match (request.method.as_str(), self.objects.get(&request.key)) {
            ("LIST", _) => (200, String::new(), self.list(request).into_bytes()),
            ("POST", _) if request.query.contains_key("uploads") => {
                let result = "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>";
                (200, String::new(), result.into())
            }
            ("PUT", _) if is_multipart => {
                let (headers, number) = (tag(&body), request.query["partNumber"].parse().expect("a part number"));
                self.uploads.entry(request.key.clone()).or_default().insert(number, body);
                (200, headers, Vec::new())
            }
            ("POST", _) if is_multipart => {
                let parts = self.uploads.remove(&request.key).unwrap_or_default();
                self.objects.insert(request.key.clone(), parts.into_values().flatten().collect());
                let result = "<CompleteMultipartUploadResult><ETag>1</ETag></CompleteMultipartUploadResult>";
                (200, String::new(), result.into())
            }
            ("DELETE", _) if is_multipart => {
                self.uploads.remove(&request.key);
                (204, String::new(), Vec::new())
            }
            ("PUT", _) => {
                let headers = tag(&body);
                self.objects.insert(request.key.clone(), body);
                (200, headers, Vec::new())
            }
            ("DELETE", _) => {
                self.objects.remove(&request.key);
                (204, String::new(), Vec::new())
            }
            ("POST", _) => {
                let mut deleted = String::new();
                for (key, _) in
                    String::from_utf8_lossy(&body).split("<Key>").filter_map(|rest| rest.split_once("</Key>"))
                {
                    self.objects.remove(key);
                    let _ = write!(deleted, "<Deleted><Key>{key}</Key></Deleted>");
                }
                (200, String::new(), format!("<DeleteResult>{deleted}</DeleteResult>").into_bytes())
            }
            _ if request.key.is_empty() => (200, String::new(), b"<LocationConstraint/>".to_vec()),
            (_, None) => error(404, "NoSuchKey", "The specified key does not exist."),
            (_, Some(object)) => {
                let range =
                    request.headers.get("range").and_then(|range| range.strip_prefix("bytes=")?.split_once('-'));
                let Some((first, last)) = range else { return (200, tag(object), object.clone()) };
                let (first, last) =
                    (first.parse().unwrap_or(0), last.parse().unwrap_or(usize::MAX).min(object.len() - 1));
                let headers = format!("{}content-range: bytes {first}-{last}/{}\r\n", tag(object), object.len());
                (206, headers, object[first..=last].to_vec())
            }
        }
    }

    fn list(&self, request: &BucketRequest) -> String {
        let (prefix, mut entries, mut next) = (&request.key, Vec::new(), String::new());
        let has_delimiter = request.query.get("delimiter").is_some_and(|delimiter| delimiter == "/");
        let mut from = request.query.get("continuation-token").unwrap_or(prefix).clone();
        while let Some((key, object)) = self.objects.range(from..).next().filter(|(key, _)| key.starts_with(prefix)) {
            if entries.len() == PAGE_SIZE {
                next = format!("<IsTruncated>true</IsTruncated><NextContinuationToken>{key}</NextContinuationToken>");
                break;
            }
            if let Some((directory, _)) = key[prefix.len()..].split_once('/').filter(|_| has_delimiter) {
                entries.push(format!("<CommonPrefixes><Prefix>{prefix}{directory}/</Prefix></CommonPrefixes>"));
                from = format!("{prefix}{directory}/{}", char::MAX);
            } else {
                let (size, tag) = (object.len(), crc32fast::hash(object));
                entries.push(format!(
                    "<Contents><Key>{key}</Key><Size>{size}</Size><ETag>{tag}</ETag>\
                     <LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
                ));
                from = format!("{key}\0");
            }
        }
        entries.sort();
        format!("<ListBucketResult>{next}{}</ListBucketResult>", entries.concat())
    }
}

fn error(status: u16, code: &str, message: &str) -> Response {
    (status, String::new(), format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>").into_bytes())
}

fn read_request(reader: &mut BufReader<&TcpStream>) -> Option<(BucketRequest, Vec<u8>)> {
    let head: Vec<String> = reader.lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let mut words = head.first()?.split(' ');
    let (mut method, url) = (words.next()?, url::Url::parse(&format!("http://host{}", words.next()?)).ok()?);
    let headers = head.iter().filter_map(|line| line.split_once(": "));
    let headers: BTreeMap<_, _> = headers.map(|(name, value)| (name.to_lowercase(), value.to_owned())).collect();
    let query: BTreeMap<_, _> = url.query_pairs().into_owned().collect();
    let path = url.path().strip_prefix("/bucket")?.trim_start_matches('/');
    let mut key = percent_decode_str(path).decode_utf8_lossy().into_owned();
    if key.is_empty() && query.contains_key("list-type") {
        (method, key) = ("LIST", query.get("prefix").cloned().unwrap_or_default());
    }
    let mut body = vec![0; headers.get("content-length").map_or(Ok(0), |length| length.parse()).ok()?];
    reader.read_exact(&mut body).ok()?;
    if headers.contains_key("x-amz-decoded-content-length") {
        body = join_signed_chunks(&body)?;
    }
    Some((BucketRequest { method: method.to_owned(), key, headers, query }, body))
}

/// Restic sends a body in chunks, each after a line with its size and signature.
fn join_signed_chunks(mut rest: &[u8]) -> Option<Vec<u8>> {
    let mut body = Vec::new();
    loop {
        let mut line = String::new();
        rest.read_line(&mut line).ok()?;
        let size = usize::from_str_radix(line.split(';').next()?, 16).ok()?;
        if size == 0 {
            return Some(body);
        }
        body.extend(rest.get(..size)?);
        rest = rest.get(size + 2..)?;
    }
}
