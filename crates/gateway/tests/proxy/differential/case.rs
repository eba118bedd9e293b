//! Generates the exchanges of real clients and servers, including sloppy ones.

use bytes::Bytes;
use fastrand::Rng;
use std::fmt;

pub(super) type Field = (String, Vec<u8>);

const METHODS: [&str; 10] = ["GET", "GET", "HEAD", "POST", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND"];
const PATHS: [&[u8]; 10] = [
    b"/",
    b"/a/b.html",
    b"//a/./b/../c",
    b"/a%2Fb%zz%",
    b"/a;v=1/[0]|^\\",
    b"/{\"a\":1}",
    b"/<id>/`",
    "/über/€".as_bytes(),
    b"/caf\xe9",
    b"/*/@me:1",
];
const QUERIES: [&[u8]; 9] = [
    b"",
    b"",
    b"?",
    b"?a=1&a=2;b=+%20",
    b"?query=up{job=\"api\"}",
    b"?filter=age>30&b<1",
    b"?a[]=`1`|^\\?/",
    "?q=ü".as_bytes(),
    b"?q=caf\xe9",
];
const STATUSES: [u16; 13] = [200, 200, 200, 201, 204, 206, 302, 304, 400, 401, 499, 503, 999];
const HEADERS: [(&str, &[u8]); 13] = [
    ("Accept", b"*/*"),
    ("Authorization", b"Bearer a.b.c"),
    ("Authorization", b"Negotiate YII="),
    ("Content-Disposition", b"attachment; filename=\"caf\xe9.txt\""),
    ("Content-Encoding", b"gzip"),
    ("Content-Type", b"text/plain;\tcharset=UTF-8"),
    ("Cookie", b"a=1; b=\"{2}\""),
    ("ETag", b"W/\"<1>\""),
    ("Location", "/über uns".as_bytes()),
    ("Set-Cookie", b"a=1; Expires=Wed, 21 Oct 2099 07:28:00 GMT"),
    ("SOAPAction", b"\"\""),
    ("X-Empty", b""),
    ("x_api.key", b"1"),
];

/// One request and its response.
pub(super) struct Case {
    seed: u64,
    pub(super) method: &'static str,
    pub(super) url: Vec<u8>,
    pub(super) request: Content,
    pub(super) status: u16,
    pub(super) response: Content,
    pub(super) timing: Timing,
    /// The app closes the connection before the end of its response.
    pub(super) is_cut: bool,
    pub(super) is_http10: bool,
    pub(super) half_closes: bool,
}

pub(super) struct Content {
    pub(super) headers: Vec<Field>,
    pub(super) body: Bytes,
    pub(super) framing: Framing,
    pub(super) trailers: Vec<Field>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Framing {
    Length,
    RepeatedLength,
    Chunked,
    /// A request has no body, and a response ends with its connection.
    None,
}

/// When the app responds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Timing {
    AfterBody,
    /// The client sends the body only after the response has begun.
    BeforeBody,
    /// The app responds and closes the connection without reading the body.
    Refuse,
}

impl Case {
    pub(super) fn generate(seed: u64) -> Self {
        let random = &mut Rng::with_seed(seed);
        let (method, mut status, is_http10) = (pick(random, &METHODS), pick(random, &STATUSES), random.u8(..8) == 0);
        let mut url = [pick(random, &PATHS), pick(random, &QUERIES)].concat();
        match random.u8(..12) {
            0 => url = [b"/", &b"a".repeat(9_000)[..], &url].concat(),
            1..6 if method == "OPTIONS" => url = b"*".to_vec(),
            _ => {}
        }
        let framing = match pick(random, &[Framing::Length, Framing::RepeatedLength, Framing::Chunked]) {
            _ if method == "HEAD" || (!method.starts_with('P') && random.u8(..4) > 0) => Framing::None,
            Framing::Chunked if is_http10 => Framing::Length,
            framing => framing,
        };
        let request = Content::generate(random, framing, framing != Framing::None);
        let timing = pick(random, &[Timing::AfterBody, Timing::BeforeBody, Timing::Refuse]);
        let timing = if request.body.is_empty() { Timing::AfterBody } else { timing };
        let framing = pick(random, &[Framing::Length, Framing::RepeatedLength, Framing::Chunked, Framing::None]);
        let mut response = Content::generate(random, framing, true);
        if timing == Timing::Refuse {
            // The reset that follows would cut a longer response without the gateway too.
            (status, response) = (401, Content::generate(random, Framing::Length, true));
            response.body.truncate(100);
        } else if timing == Timing::BeforeBody && framing == Framing::None {
            status = 200;
        }
        let half_closes = timing == Timing::AfterBody && random.u8(..5) == 0;
        let mut case =
            Self { seed, method, url, request, status, response, timing, is_cut: false, is_http10, half_closes };
        if case.has_response_body() {
            let may_cut = timing == Timing::AfterBody && framing != Framing::None && !case.response.body.is_empty();
            case.is_cut = may_cut && random.u8(..6) == 0;
        } else {
            case.response.trailers.clear();
        }
        case
    }

    pub(super) fn has_response_body(&self) -> bool {
        self.method != "HEAD" && !matches!(self.status, 204 | 304)
    }

    /// Returns the head and the body of the request in HTTP/1.
    pub(super) fn http1_request(&self, host: &str) -> [Vec<u8>; 2] {
        let random = &mut Rng::with_seed(self.seed + 1);
        let version = if self.is_http10 { " HTTP/1.0" } else { " HTTP/1.1" };
        let space = pick(random, &[" ", " ", " ", "  "]);
        let mut lines = vec![[self.method.as_bytes(), space.as_bytes(), &self.url, version.as_bytes()].concat()];
        let extra = pick(random, &["", "", "Connection: close", "Connection: Keep-Alive", "TE: trailers"]);
        // An upgrade reaches the app over HTTP/1.1, which the HTTP/2 app does not support.
        let upgrade = if host.ends_with("-h2.test") { "" } else { "Upgrade: other\r\nConnection: Upgrade" };
        let extra = pick(random, &[extra, extra, "Expect: 100-continue", upgrade]);
        lines.extend(
            [format!("Host: {host}"), extra.to_owned()].into_iter().filter(|it| !it.is_empty()).map(String::into_bytes),
        );
        if !self.request.trailers.is_empty() {
            lines.push(b"Trailer: X-Checksum".to_vec());
        }
        self.request.http1(random, lines, &[": ", ":", ":  \t"])
    }

    /// Returns the head and the body of the response in HTTP/1.
    pub(super) fn http1_response(&self) -> [Vec<u8>; 2] {
        let random = &mut Rng::with_seed(self.seed + 2);
        let interim = pick(random, &["", "", "", "HTTP/1.1 100 Continue\r\n\r\n", "HTTP/1.1 103 Early Hints\r\n\r\n"]);
        let minor = u8::from(self.response.framing == Framing::Chunked || random.u8(..4) > 0);
        let reason = pick(random, &[" OK", " OK", "", " ", " Très bien"]);
        let mut lines = vec![format!("{interim}HTTP/1.{minor} {}{reason}", self.status).into_bytes()];
        let extra = pick(random, &["", "", "Connection: close", "Keep-Alive: timeout=5", "not a header"]);
        let extra = if self.timing == Timing::Refuse { "Connection: close" } else { extra };
        lines.extend(Some(Vec::<u8>::from(extra)).filter(|_| !extra.is_empty()));
        let [head, mut body] = self.response.http1(random, lines, &[": ", ":", " : ", ":\r\n "]);
        if !self.has_response_body() {
            body.clear();
        } else if self.is_cut {
            body.truncate(pick(random, &[0, self.response.body.len() / 2]));
        }
        [head, body]
    }
}

impl Content {
    fn generate(random: &mut Rng, framing: Framing, has_body: bool) -> Self {
        let field = |(name, value): (&str, &[u8])| (name.to_owned(), value.to_vec());
        let mut headers: Vec<_> = (0..random.u8(..6)).map(|_| field(pick(random, &HEADERS))).collect();
        match random.u8(..12) {
            0 => headers.extend((0..150).map(|n| field(("X-Item", n.to_string().as_bytes())))),
            1 => headers.push(field(("Cookie", &b"c".repeat(20_000)))),
            _ => {}
        }
        let size = if has_body { pick(random, &[0, 1, 5, 2_000, 2_000, 70_000, 700_000]) } else { 0 };
        let mut body = vec![0; size];
        random.fill(&mut body);
        let trailers = (framing == Framing::Chunked && random.bool()).then(|| field(("X-Checksum", b"1")));
        Self { headers, body: body.into(), framing, trailers: trailers.into_iter().collect() }
    }

    fn http1(&self, random: &mut Rng, mut lines: Vec<Vec<u8>>, separators: &[&str]) -> [Vec<u8>; 2] {
        let (separator, end) = (pick(random, separators), pick(random, &["\r\n", "\r\n", "\r\n", "\n"]));
        let line = |(name, value): &Field| {
            [name.as_bytes(), if value.is_empty() { b":" } else { separator.as_bytes() }, value].concat()
        };
        lines.extend(self.headers.iter().map(line));
        let length = format!("Content-Length: {}", self.body.len()).into_bytes();
        let mut body = self.body.to_vec();
        match self.framing {
            Framing::Length => lines.push(length),
            Framing::RepeatedLength => lines.extend([length.clone(), length]),
            Framing::Chunked => {
                lines.push(pick(random, &["Transfer-Encoding: chunked", "transfer-encoding: Chunked"]).into());
                let (size, extension) = (self.body.len() / random.usize(1..20) + 1, pick(random, &["", "", ";a=b"]));
                body.clear();
                for chunk in self.body.chunks(size) {
                    body.extend([format!("{:03X}{extension}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat());
                }
                body.extend(b"0\r\n");
                body.extend(self.trailers.iter().flat_map(|it| [it.0.as_bytes(), b": ", &it.1, b"\r\n"].concat()));
                body.extend(b"\r\n");
            }
            Framing::None => {}
        }
        lines.extend([Vec::new(), Vec::new()]);
        [lines.join(end.as_bytes()), body]
    }
}

impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ([request, _], [response, _]) = (self.http1_request("HOST"), self.http1_response());
        let [request, response] = [request, response].map(|it| it.escape_ascii().to_string());
        let Self { seed, timing, is_cut, half_closes, .. } = self;
        write!(f, "seed {seed}, {timing:?}, cut: {is_cut}, half-close: {half_closes}\n{request:.500}\n{response:.500}")
    }
}

fn pick<T: Copy>(random: &mut Rng, choices: &[T]) -> T {
    choices[random.usize(..choices.len())]
}
