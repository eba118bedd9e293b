//! A three-server Ekiden cluster on loopback.

use crate::docker;
use crate::http::{self, ApiEndpoint};
use crate::process::{Process, Scratch, ekiden, free_ports};
use anyhow::{Context as _, Result, bail};
use identity::{Ca, Role, Subject};
use serde_json::json;
use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::{CertificateDer, pem::PemObject as _};
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

/// A loopback cluster with data on the real disk. Settings are the defaults, except for the deployment limit.
pub(crate) struct BenchCluster {
    pub(crate) processes: Vec<Process>,
    /// The leader's API address.
    pub(crate) leader: SocketAddr,
    /// The leader's RPC address.
    pub(crate) rpc: SocketAddr,
    /// The CA that issues certificates for simulated agents.
    pub(crate) ca: Ca,
    /// Set if the API uses TLS.
    tls: Option<TlsConnector>,
    leading: usize,
    slots: Vec<ServerSlot>,
}

/// A server's command line and addresses.
struct ServerSlot {
    command: Vec<String>,
    log: PathBuf,
    http: SocketAddr,
    rpc: SocketAddr,
}

impl BenchCluster {
    /// Starts three servers and waits for a leader.
    pub(crate) async fn start(scratch: &Scratch) -> Result<Self> {
        Self::start_with(scratch, "").await
    }

    /// Like `start`, with more top-level lines in each configuration file.
    pub(crate) async fn start_with(scratch: &Scratch, settings: &str) -> Result<Self> {
        Self::bootstrap(scratch, "ekiden", false, settings).await
    }

    /// Like `start`, with TLS and token authentication. Also returns an authenticated endpoint.
    pub(crate) async fn secured(scratch: &Scratch) -> Result<(Self, ApiEndpoint)> {
        let members = Self::bootstrap(scratch, "ekiden-secured", true, "").await?;
        let mut door = ApiEndpoint { address: members.leader, tls: members.tls.clone(), token: None };
        let first = json!({ "name": "bench", "role": "admin" }).to_string();
        let (status, made) = http::send_request(door.clone(), "POST", "/v3/tokens", &first).await?;
        door.token = Some(made["token"].as_str().with_context(|| format!("no token, {status}: {made}"))?.to_owned());
        Ok((members, door))
    }

    /// `name` is the prefix of the servers' files.
    async fn bootstrap(scratch: &Scratch, name: &str, secured: bool, settings: &str) -> Result<Self> {
        let ports: [u16; 6] = free_ports()?;
        let mut members = String::new();
        for n in 0..3 {
            let (http, rpc) = (ports[n], ports[3 + n]);
            let _ = write!(
                members,
                "\n[[members]]\nid = {}\nhttp = \"127.0.0.1:{http}\"\nlink = \"127.0.0.1:{rpc}\"\n",
                n + 1
            );
        }
        let program = ekiden()?;
        let now = SystemTime::now();
        let authority = Ca::generate("ekiden", now)?;
        let mut tls = String::new();
        if secured {
            let (certificate, key) = authority.issue_https(&["127.0.0.1".to_owned()], now)?;
            for (what, pem) in [("certificate", certificate), ("key", key)] {
                let file = scratch.file(&format!("{name}-{what}.pem"));
                std::fs::write(&file, pem)?;
                let _ = writeln!(tls, "{what} = \"{}\"", file.display());
            }
            tls.insert_str(0, "\n[tls]\n");
        }
        let mut seats = Vec::new();
        for n in 0..3 {
            let dir = scratch.fresh(&format!("{name}-{n}"))?;
            let subject = Subject { cluster: "ekiden".to_owned(), role: Role::Member(n as u64 + 1), since: 0 };
            authority.issue_credentials(&subject, now)?.store(&dir)?;
            let dir = dir.to_str().context("path is not UTF-8")?;
            let config = scratch.file(&format!("{name}-{n}.toml"));
            let (http, rpc) = (ports[n], ports[3 + n]);
            let own = format!("id = {}\nlisten = \"127.0.0.1:{http}\"\nrpc_listen = \"127.0.0.1:{rpc}\"\n", n + 1);
            // Every benchmark client has its own deployment in progress.
            let limit = format!("{settings}\n[settings]\nmax_deployments = 100000\n");
            std::fs::write(&config, format!("{own}data_dir = \"{dir}\"\n{limit}{tls}{members}"))?;
            let config = config.to_str().context("path is not UTF-8")?;
            let [http, rpc] = [http, rpc].map(|it| SocketAddr::from(([127, 0, 0, 1], it)));
            let command = [program.as_str(), "server", "--config", config].map(str::to_owned).to_vec();
            seats.push(ServerSlot { command, log: scratch.file(&format!("{name}-{n}.log")), http, rpc });
        }
        let tls = if secured { Some(connector(&authority)?) } else { None };
        Self::launch(seats, authority, tls).await
    }

    /// Kills all servers and restarts them with their existing data.
    pub(crate) async fn restarted(self) -> Result<Self> {
        drop(self.processes);
        Self::launch(self.slots, self.ca, self.tls).await
    }

    async fn launch(slots: Vec<ServerSlot>, ca: Ca, tls: Option<TlsConnector>) -> Result<Self> {
        let mut processes = Vec::new();
        for ServerSlot { command, log, .. } in &slots {
            let command: Vec<&str> = command.iter().map(String::as_str).collect();
            processes.push(Process::start(&command, &[("EKIDEN_LOG", "warn")], log)?);
        }
        let start = Instant::now();
        loop {
            for process in &mut processes {
                process.check()?;
            }
            for (leading, seat) in slots.iter().enumerate() {
                let (leader, rpc) = (seat.http, seat.rpc);
                let door = ApiEndpoint { address: leader, tls: tls.clone(), token: None };
                let Ok((200, response)) = http::send_request(door, "GET", "/v2/leader", "").await else { continue };
                if response["leader"].as_str().is_some_and(|it| it.parse() == Ok(leader)) {
                    return Ok(Self { processes, leader, rpc, ca, tls, leading, slots });
                }
            }
            if start.elapsed() > Duration::from_secs(30) {
                bail!("Ekiden did not elect a leader");
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    /// Starts an agent on the private Docker daemon. `name` names its node and files.
    pub(crate) fn agent(&self, scratch: &Scratch, name: &str) -> Result<Process> {
        let dir = scratch.fresh(&format!("agent-{name}"))?;
        let subject = Subject { cluster: "ekiden".to_owned(), role: Role::Agent(1), since: 0 };
        self.ca.issue_credentials(&subject, SystemTime::now())?.store(&dir)?;
        let config = scratch.file(&format!("agent-{name}.toml"));
        let (link, host) = (self.rpc, docker::host());
        let rest = format!("data_dir = \"{}\"\n[docker]\nhost = \"{host}\"\n", dir.display());
        let text = format!("name = \"{name}\"\naddress = \"127.0.0.1\"\nservers = [\"{link}\"]\n{rest}");
        std::fs::write(&config, text)?;
        let command = [&ekiden()?, "agent", "--config", config.to_str().context("path is not UTF-8")?];
        Process::start(&command, &[("EKIDEN_LOG", "warn")], &scratch.file(&format!("agent-{name}.log")))
    }

    /// Returns how often the servers have logged `text`.
    pub(crate) fn count_in_logs(&self, text: &str) -> Result<usize> {
        self.slots.iter().map(|it| Ok(std::fs::read_to_string(&it.log)?.matches(text).count())).sum()
    }

    /// Returns a follower's API address.
    pub(crate) fn follower(&self) -> SocketAddr {
        self.slots[(self.leading + 1) % self.slots.len()].http
    }

    /// Returns the process that was the leader at startup.
    pub(crate) fn leading(&self) -> &Process {
        &self.processes[self.leading]
    }

    /// Returns the resident memory of the largest server, in MiB.
    pub(crate) fn rss_mib(&self) -> Result<f64> {
        let all: Vec<u64> = self.processes.iter().map(Process::rss).collect::<Result<_>>()?;
        Ok(all.into_iter().max().unwrap_or(0) as f64 / f64::from(1 << 20))
    }
}

/// Returns a TLS connector that trusts the CA.
fn connector(authority: &Ca) -> Result<TlsConnector> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(authority.certificates().as_bytes()) {
        roots.add(certificate?)?;
    }
    Ok(TlsConnector::from(Arc::new(ClientConfig::builder().with_root_certificates(roots).with_no_client_auth())))
}
