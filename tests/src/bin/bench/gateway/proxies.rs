//! Starts the compared proxies and their upstream, with equivalent settings.

use crate::process::{Process, Scratch, binary_dir, free_ports};
use anyhow::{Context as _, Result, ensure};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The host name of the route and the certificate.
pub(super) const HOST: &str = "localhost";

/// The upstream's response body.
const BODY: [u8; 100] = [b'~'; 100];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Ekiden,
    Nginx,
    Haproxy,
    Traefik,
}

impl Kind {
    pub(super) const ALL: [Self; 4] = [Self::Ekiden, Self::Nginx, Self::Haproxy, Self::Traefik];

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Ekiden => "Ekiden",
            Self::Nginx => "nginx",
            Self::Haproxy => "HAProxy",
            Self::Traefik => "Traefik",
        }
    }

    /// Returns the name with the installed version.
    pub(super) fn describe(self) -> String {
        let (program, flag) = match self {
            Self::Ekiden => return self.name().to_owned(),
            Self::Nginx => ("nginx", "-v"),
            Self::Haproxy => ("haproxy", "-v"),
            Self::Traefik => ("traefik", "version"),
        };
        let output = output_of(&[program, flag]).unwrap_or_default();
        let version = output.split([' ', '/', '-', '\n']).find(|it| it.starts_with(|c: char| c.is_ascii_digit()));
        format!("{} {}", self.name(), version.unwrap_or_default())
    }
}

/// A running proxy and its loopback ports.
pub(super) struct Proxy {
    pub(super) process: Process,
    pub(super) http: u16,
    pub(super) https: u16,
}

/// The upstream and the certificate.
pub(super) struct Testbed {
    pub(super) dir: String,
    upstream: u16,
    _process: Process,
}

impl Testbed {
    pub(super) fn start(scratch: &Scratch) -> Result<Self> {
        let dir = scratch.fresh("gateway")?.display().to_string();
        let script = format!(
            "cd \"$0\" && openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN={HOST} \
             -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:{HOST} -keyout key.pem -out cert.pem && \
             cat cert.pem key.pem >bundle.pem"
        );
        output_of(&["sh", "-c", &script, &dir])?;
        let [upstream] = free_ports()?;
        let body = String::from_utf8_lossy(&BODY);
        let mut process =
            start_nginx(&dir, "upstream", &format!("server {{ listen 127.0.0.1:{upstream}; return 200 '{body}'; }}"))?;
        wait_until(&mut process, || get(&mut connect(upstream)?, HOST))?;
        Ok(Self { dir, upstream, _process: process })
    }

    /// Starts a proxy and waits until it forwards requests. `flags` are for Ekiden's.
    pub(super) fn proxy(&self, kind: Kind, flags: &[&str]) -> Result<Proxy> {
        let [http, https] = free_ports()?;
        let mut process = match kind {
            Kind::Ekiden => self.ekiden(http, https, flags),
            Kind::Nginx => self.nginx(http, https),
            Kind::Haproxy => self.haproxy(http, https),
            Kind::Traefik => self.traefik(http, https),
        }?;
        wait_until(&mut process, || get(&mut connect(http)?, HOST)).context(kind.name())?;
        Ok(Proxy { process, http, https })
    }

    fn ekiden(&self, http: u16, https: u16, flags: &[&str]) -> Result<Process> {
        let program = binary_dir()?.join("../release/examples/bench_proxy");
        ensure!(program.exists(), "the proxy is not built: cargo build --release -p gateway --example bench_proxy");
        let [upstream, http, https] = [self.upstream, http, https].map(|it| format!("127.0.0.1:{it}"));
        let (program, cert, key) = (program.display().to_string(), self.file("cert.pem"), self.file("key.pem"));
        let command = [&program, "--workers", "1", "--host", HOST, "--upstream", &upstream, "--http", &http];
        let tls = ["--https", &https, "--cert", &cert, "--key", &key];
        Process::start_with_input(&[&command[..], &tls, flags].concat(), &log(&self.dir, "ekiden"))
    }

    fn nginx(&self, http: u16, https: u16) -> Result<Process> {
        let Self { dir, upstream, .. } = self;
        let config = format!(
            "upstream app {{ server 127.0.0.1:{upstream}; keepalive 128; keepalive_requests 1000000000; }}
             server {{
                 listen 127.0.0.1:{http};
                 listen 127.0.0.1:{https} ssl;
                 server_name {HOST};
                 ssl_protocols TLSv1.3;
                 ssl_certificate {dir}/cert.pem;
                 ssl_certificate_key {dir}/key.pem;
                 location / {{
                     proxy_pass http://app;
                     proxy_http_version 1.1;
                     proxy_set_header Connection '';
                     proxy_set_header Host $host;
                     proxy_set_header X-Forwarded-For $remote_addr;
                     proxy_set_header X-Forwarded-Proto $scheme;
                 }}
             }}"
        );
        start_nginx(dir, "nginx", &config)
    }

    fn haproxy(&self, http: u16, https: u16) -> Result<Process> {
        let Self { dir, upstream, .. } = self;
        // HAProxy reserves two files for each connection, but an idle one uses only one.
        let config = format!(
            "global
               nbthread 1
               maxconn 11000
               no strict-limits
             defaults
               mode http
               timeout connect 5s
               timeout client 5m
               timeout server 5m
             frontend edge
               bind 127.0.0.1:{http}
               bind 127.0.0.1:{https} ssl crt {dir}/bundle.pem
               option forwardfor
               http-request set-header X-Forwarded-Proto %[ssl_fc,iif(https,http)]
               use_backend app if {{ hdr(host),field(1,:) -i {HOST} }}
             backend app
               http-reuse always
               server app 127.0.0.1:{upstream}\n"
        );
        std::fs::write(self.file("haproxy.cfg"), config)?;
        Process::start(&["haproxy", "-db", "-f", &self.file("haproxy.cfg")], &[], &log(dir, "haproxy"))
    }

    /// Starts HAProxy in TCP mode, forwarding from the port `listen` to the port `upstream`.
    pub(super) fn haproxy_tcp(&self, listen: u16, upstream: u16) -> Result<Process> {
        let config = format!(
            "global
               nbthread 1
               maxconn 100
             listen service
               mode tcp
               timeout connect 5s
               timeout client 5m
               timeout server 5m
               bind 127.0.0.1:{listen}
               server app 127.0.0.1:{upstream}\n"
        );
        let file = self.file("haproxy-tcp.cfg");
        std::fs::write(&file, config)?;
        let mut process = Process::start(&["haproxy", "-db", "-f", &file], &[], &log(&self.dir, "haproxy-tcp"))?;
        wait_until(&mut process, || connect(listen).map(drop))?;
        Ok(process)
    }

    fn traefik(&self, http: u16, https: u16) -> Result<Process> {
        let Self { dir, upstream, .. } = self;
        let config = format!(
            "http:
  routers:
    plain: {{ entryPoints: [web], rule: 'Host(`{HOST}`)', service: app }}
    secure: {{ entryPoints: [websecure], rule: 'Host(`{HOST}`)', service: app, tls: {{}} }}
  services:
    app: {{ loadBalancer: {{ servers: [{{ url: 'http://127.0.0.1:{upstream}' }}] }} }}
tls:
  certificates: [{{ certFile: '{dir}/cert.pem', keyFile: '{dir}/key.pem' }}]\n"
        );
        std::fs::write(self.file("routes.yaml"), config)?;
        let command = [
            "traefik",
            "--global.checknewversion=false",
            &format!("--entrypoints.web.address=127.0.0.1:{http}"),
            &format!("--entrypoints.websecure.address=127.0.0.1:{https}"),
            &format!("--providers.file.filename={dir}/routes.yaml"),
        ];
        Process::start(&command, &[("GOMAXPROCS", "1")], &log(dir, "traefik"))
    }

    pub(super) fn file(&self, name: &str) -> String {
        format!("{}/{name}", self.dir)
    }
}

/// Returns the path of a log. It is outside `dir`, which is removed after the run.
pub(super) fn log(dir: &str, name: &str) -> PathBuf {
    PathBuf::from(format!("{dir}-{name}.log"))
}

/// Starts nginx as a single process, so that its pid accounts for all its CPU time and memory.
fn start_nginx(dir: &str, name: &str, servers: &str) -> Result<Process> {
    let paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|it| format!("{it}_temp_path {dir}/{it};"));
    let config = format!(
        "daemon off; master_process off; pid {dir}/{name}.pid; error_log stderr;
         events {{ worker_connections 11000; }}
         http {{ access_log off; keepalive_requests 1000000000; keepalive_timeout 300s; {} {servers} }}",
        paths.join(" ")
    );
    let file = format!("{dir}/{name}.conf");
    std::fs::write(&file, config)?;
    Process::start(&["nginx", "-e", "stderr", "-c", &file], &[], &log(dir, name))
}

/// Runs a command that must succeed, and returns its stdout and stderr.
pub(super) fn output_of(command: &[&str]) -> Result<String> {
    let output = Command::new(command[0]).args(&command[1..]).stdin(Stdio::null()).output();
    let output = output.with_context(|| format!("cannot run {}; see scripts/setup", command[0]))?;
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    ensure!(output.status.success(), "{}: {text}", command.join(" "));
    Ok(text)
}

/// Retries `attempt` while the process is running, for up to 30 seconds.
pub(super) fn wait_until(process: &mut Process, mut attempt: impl FnMut() -> Result<()>) -> Result<()> {
    let deadline = Instant::now() + Duration::from_secs(30);
    loop {
        process.check()?;
        match attempt() {
            Err(_) if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(1)),
            result => return result,
        }
    }
}

pub(super) fn connect(port: u16) -> Result<TcpStream> {
    let stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(Duration::from_secs(10)))?;
    Ok(stream)
}

/// Sends a keep-alive request and reads the upstream's response.
pub(super) fn get(stream: &mut (impl Read + Write), host: &str) -> Result<()> {
    stream.write_all(format!("GET / HTTP/1.1\r\nHost: {host}\r\n\r\n").as_bytes())?;
    let (mut response, mut buffer) = (Vec::new(), [0; 1024]);
    while !response.ends_with(&BODY) {
        let count = stream.read(&mut buffer)?;
        response.extend_from_slice(&buffer[..count]);
        let is_ok = count > 0 && response.starts_with(b"HTTP/1.1 200");
        ensure!(is_ok, "unexpected response: {}", String::from_utf8_lossy(&response));
    }
    Ok(())
}
