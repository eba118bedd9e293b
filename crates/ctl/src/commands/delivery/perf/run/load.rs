//! Load generation: open-loop requests at a constant rate, or a job from an image.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use bytes::Bytes;
use clap::Args;
use http_body_util::{BodyExt as _, Full};
use hyper::header::{HeaderMap, HeaderName, HeaderValue};
use hyper::{Method, Request};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout_at};

/// Slower responses count as failures.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum number of requests in flight. Each uses a connection.
const MAX_IN_FLIGHT: usize = 500;

/// A higher rate would measure the load generator instead.
const RATE_MAX: f64 = 10_000.0;

/// The load options.
#[derive(Clone, Debug, Args)]
pub(super) struct Load {
    /// Requests per second, regardless of pending responses; 0 sends none
    #[arg(long, value_name = "N/s", default_value = "50/s", value_parser = rate)]
    rate: f64,
    /// The path to request; several are used in turn
    #[arg(long = "path", value_name = "PATH", default_value = "/", value_parser = path)]
    paths: Vec<String>,
    /// POST this file as the body of each request
    #[arg(long, value_name = "FILE")]
    body: Option<String>,
    /// Add this header to each request; repeatable
    #[arg(long = "header", value_name = "NAME:VALUE", value_parser = header)]
    headers: Vec<(HeaderName, HeaderValue)>,
    /// How long to measure each run, after six seconds of warm-up
    #[arg(long, alias = "for", value_name = "TIME", default_value = "10s", value_parser = parse_duration)]
    duration: Duration,
    /// Generate the load with a job from this image instead; it finds the app at $TARGET, and each run lasts until it
    /// exits
    #[arg(long = "load", value_name = "IMAGE", conflicts_with_all = ["rate", "paths", "body", "headers", "duration"])]
    image: Option<String>,
}

fn rate(typed: &str) -> Result<f64, String> {
    let number = typed.strip_suffix("/s").unwrap_or(typed).parse::<f64>().ok();
    let wrong = || format!("`{typed}` is not a valid rate; use a form such as 50/s, up to {RATE_MAX}/s");
    number.filter(|it| (0.0..=RATE_MAX).contains(it)).ok_or_else(wrong)
}

fn path(typed: &str) -> Result<String, String> {
    let is_one = typed.starts_with('/') && typed.parse::<hyper::Uri>().is_ok();
    if is_one { Ok(typed.to_owned()) } else { Err("expected a path such as /orders?page=1".to_owned()) }
}

fn header(typed: &str) -> Result<(HeaderName, HeaderValue), String> {
    let header = || {
        let (name, value) = typed.split_once(':')?;
        Some((name.trim().parse().ok()?, value.trim().parse().ok()?))
    };
    header().ok_or_else(|| "expected a header such as Accept:application/json".to_owned())
}

fn parse_duration(typed: &str) -> Result<Duration, String> {
    let duration = wire::time::parse_duration(typed)?;
    // Usage is sampled every five seconds and kept for an hour.
    let is_one = (Duration::from_secs(5)..=Duration::from_mins(30)).contains(&duration);
    if is_one { Ok(Duration::from_secs(duration.as_secs())) } else { Err("must be between 5s and 30m".to_owned()) }
}

/// The source of the load.
#[derive(Clone, Debug)]
pub(super) enum Source {
    /// The built-in generator, for this duration.
    Requests(Requests, Duration),
    /// A job from this image, until it exits.
    Image(String),
}

/// The requests to send, and their rate.
#[derive(Clone, Debug)]
pub(super) struct Requests {
    rate: f64,
    method: Method,
    paths: Vec<String>,
    headers: HeaderMap,
    body: Bytes,
}

impl Load {
    /// Resolves the options and reads the body file.
    pub(super) fn read(&self, session: &Session<'_>) -> Result<Source> {
        if let Some(image) = &self.image {
            return Ok(Source::Image(image.clone()));
        }
        let body = self.body.as_ref().map(|file| {
            let failed = |err| Error::new(Kind::NotFound, format!("cannot read the request body: {err}")).at(file);
            std::fs::read(session.path(file)).map_err(failed)
        });
        let body = body.transpose()?;
        let requests = Requests {
            rate: self.rate,
            method: if body.is_some() { Method::POST } else { Method::GET },
            paths: self.paths.clone(),
            headers: self.headers.iter().cloned().collect(),
            body: body.unwrap_or_default().into(),
        };
        Ok(Source::Requests(requests, self.duration))
    }
}

/// The result of a request.
#[derive(Clone, Debug)]
pub(super) struct RequestResult {
    /// Its scheduled time, relative to the first request.
    pub(super) due: Duration,
    /// The time from then until the response was complete.
    pub(super) latency: Duration,
    /// Why it failed, if it did.
    pub(super) error: Option<String>,
}

impl Requests {
    /// Returns whether the rate is zero.
    pub(super) fn is_disabled(&self) -> bool {
        self.rate == 0.0
    }

    /// Sends requests to `target` for `duration`, then waits for the remaining responses.
    pub(super) async fn send(self, target: String, duration: Duration) -> Vec<RequestResult> {
        let client: Client<HttpConnector, Full<Bytes>> = Client::builder(TokioExecutor::new()).build_http();
        let began = Instant::now();
        let (mut waiting, mut all) = (JoinSet::new(), Vec::new());
        for (n, path) in (0_u32..).zip(self.paths.iter().cycle()) {
            let due = Duration::from_secs_f64(f64::from(n) / self.rate);
            if due >= duration {
                break;
            }
            sleep_until(began + due).await;
            while let Some(done) = waiting.try_join_next() {
                all.extend(done);
            }
            if waiting.len() >= MAX_IN_FLIGHT {
                let error = Some(format!("{MAX_IN_FLIGHT} requests are already in flight"));
                all.push(RequestResult { due, latency: Duration::ZERO, error });
                continue;
            }
            let request = self.request(&target, path);
            let client = client.clone();
            waiting.spawn(async move {
                let error = match request {
                    Ok(request) => timeout_at(began + due + RESPONSE_TIMEOUT, send_request(&client, request)).await,
                    Err(err) => Ok(Err(err.to_string())),
                };
                let error = error.unwrap_or_else(|_| Err("timed out after 10 s".to_owned())).err();
                RequestResult { due, latency: (began + due).elapsed(), error }
            });
        }
        all.extend(waiting.join_all().await);
        all
    }

    fn request(&self, target: &str, path: &str) -> Result<Request<Full<Bytes>>, hyper::http::Error> {
        let mut request = Request::builder().method(&self.method).uri(format!("http://{target}{path}"));
        if let Some(headers) = request.headers_mut() {
            headers.clone_from(&self.headers);
        }
        request.body(Full::from(self.body.clone()))
    }
}

/// Sends a request and reads the whole response.
async fn send_request(
    client: &Client<HttpConnector, Full<Bytes>>,
    request: Request<Full<Bytes>>,
) -> Result<(), String> {
    let mut response = client.request(request).await.map_err(|err| err.to_string())?;
    while let Some(part) = response.frame().await {
        part.map_err(|err| err.to_string())?;
    }
    let status = response.status();
    if status.is_client_error() || status.is_server_error() { Err(format!("HTTP {status}")) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    fn requests(rate: f64) -> Requests {
        let (method, paths) = (Method::GET, vec!["/a".to_owned(), "/b".to_owned()]);
        Requests { rate, method, paths, headers: HeaderMap::new(), body: Bytes::new() }
    }

    #[tokio::test]
    async fn sends_requests_without_waiting_for_responses() {
        const N: usize = 20;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let target = listener.local_addr().unwrap().to_string();
        // Respond only after all requests have arrived.
        let server = tokio::spawn(async move {
            let mut asked = Vec::new();
            while asked.len() < N {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut head = [0; 64];
                let n = stream.read(&mut head).await.unwrap();
                asked.push((String::from_utf8_lossy(&head[..n]).into_owned(), stream));
            }
            for (n, (_, stream)) in asked.iter_mut().enumerate() {
                let status = if n == 0 { "503 Busy" } else { "200 OK" };
                let response = format!("HTTP/1.1 {status}\r\ncontent-length: 2\r\n\r\nok");
                stream.write_all(response.as_bytes()).await.unwrap();
            }
            asked.iter().filter(|it| it.0.starts_with("GET /b ")).count()
        });
        let mut sent = requests(200.0).send(target, Duration::from_millis(100)).await;
        assert_eq!(server.await.unwrap(), N / 2);
        sent.sort_by_key(|it| it.due);
        let (first, last) = (&sent[0], &sent[N - 1]);
        assert_eq!((sent.len(), last.due), (N, Duration::from_millis(95)));
        // Latency is measured from the scheduled time.
        assert!(first.latency >= last.due, "{first:?}");
        let faults: Vec<&str> = sent.iter().filter_map(|it| it.error.as_deref()).collect();
        assert_eq!(faults, ["HTTP 503 Service Unavailable"]);
    }

    #[tokio::test]
    async fn refused_connections_count_as_failures() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let target = listener.local_addr().unwrap().to_string();
        drop(listener);
        let sent = requests(100.0).send(target, Duration::from_millis(30)).await;
        assert!(sent.len() == 3 && sent.iter().all(|it| it.error.is_some()), "{sent:?}");
    }

    #[test]
    fn validates_load_options() {
        assert_eq!([rate("50/s"), rate("0.5"), rate("0")], [Ok(50.0), Ok(0.5), Ok(0.0)]);
        assert_eq!(parse_duration("1m"), Ok(Duration::from_mins(1)));
        assert!(path("/orders?page=1").is_ok() && header("Accept: text/html").is_ok());
        assert!(["-1", "20000/s", "fast", "NaN"].iter().all(|it| rate(it).is_err()));
        assert!(["4s", "31m", "long"].iter().all(|it| parse_duration(it).is_err()));
        assert!(["orders", "/a b"].iter().all(|it| path(it).is_err()));
        assert!(["Accept", "a b: c"].iter().all(|it| header(it).is_err()));
    }
}
