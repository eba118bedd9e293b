//! Reads HTTP/1 messages as leniently as common clients and servers do, without the library that the gateway uses.

use std::collections::BTreeMap;
use std::io;
use tokio::io::{AsyncBufRead, AsyncBufReadExt as _, AsyncReadExt as _};

/// Values by lowercase name, with bytes beyond ASCII escaped.
pub(crate) type Fields = BTreeMap<String, Vec<String>>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Message {
    /// A request's method and URL, or a response's status.
    pub(crate) start: String,
    pub(crate) headers: Fields,
    pub(crate) body: Vec<u8>,
    pub(crate) trailers: Fields,
    pub(crate) is_complete: bool,
}

impl Message {
    /// Reads a head, and skips interim responses other than 101.
    pub(crate) async fn read_head(from: &mut (impl AsyncBufRead + Unpin)) -> io::Result<Self> {
        loop {
            let first = line(from).await?;
            let words: Vec<_> = first.split(|it| *it == b' ').filter(|it| !it.is_empty()).map(text).collect();
            let start = if first.starts_with(b"HTTP/") { words[1].clone() } else { words[..2].join(" ") };
            let headers = fields(from).await?;
            if !start.starts_with('1') || start == "101" {
                return Ok(Self { start, headers, ..Self::default() });
            }
        }
    }

    pub(crate) async fn read_body(&mut self, from: &mut (impl AsyncBufRead + Unpin)) {
        self.is_complete = self.try_read_body(from).await.is_ok();
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name).map(|it| it[0].as_str())
    }

    async fn try_read_body(&mut self, from: &mut (impl AsyncBufRead + Unpin)) -> io::Result<()> {
        if self.headers.contains_key("transfer-encoding") {
            loop {
                let size = u64::from_str_radix(text(&line(from).await?).split(';').next().unwrap(), 16).unwrap();
                if size == 0 {
                    self.trailers = fields(from).await?;
                    return Ok(());
                }
                self.read_exact(from, size).await?;
                assert_eq!(line(from).await?, b"");
            }
        }
        match self.header("content-length").map(|it| it.split(',').next().unwrap().parse::<u64>().unwrap()) {
            Some(size) => self.read_exact(from, size).await,
            None if self.start.contains(' ') => Ok(()),
            None => from.read_to_end(&mut self.body).await.map(drop),
        }
    }

    async fn read_exact(&mut self, from: &mut (impl AsyncBufRead + Unpin), size: u64) -> io::Result<()> {
        let count = from.take(size).read_to_end(&mut self.body).await?;
        if count as u64 == size { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }
}

/// Escapes the bytes beyond ASCII.
pub(crate) fn text(bytes: &[u8]) -> String {
    bytes
        .iter()
        .map(|it| if it.is_ascii() { char::from(*it).to_string() } else { it.escape_ascii().to_string() })
        .collect()
}

async fn line(from: &mut (impl AsyncBufRead + Unpin)) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    from.read_until(b'\n', &mut line).await?;
    if line.ends_with(b"\n") { Ok(line.trim_ascii_end().to_vec()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
}

async fn fields(from: &mut (impl AsyncBufRead + Unpin)) -> io::Result<Fields> {
    let (mut fields, mut last) = (Fields::new(), String::new());
    loop {
        let line = text(&line(from).await?);
        if line.is_empty() {
            return Ok(fields);
        } else if line.starts_with([' ', '\t']) {
            let value = fields.get_mut(&last).unwrap().last_mut().unwrap();
            format!("{value} {}", line.trim()).trim().clone_into(value);
        } else if let Some((name, value)) = line.split_once(':') {
            last = name.trim().to_ascii_lowercase();
            fields.entry(last.clone()).or_default().push(value.trim().to_owned());
        }
    }
}
