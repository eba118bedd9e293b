//! `ekiden server`: runs a control plane server and its HTTP API.

use crate::certificate::CertReloader;
use crate::config::{LogConfig, ServerArgs, ServerConfig, Violations};
use crate::{bootstrap, enrollment, files, server_files};
use anyhow::{Context, anyhow};
use api::server::{Limits, Port};
use api::shared::logging::Logging;
use api::shared::metrics::HttpMetrics;
use api::transport::origin::AllowedHosts;
use api::transport::subscribers::SubscriberLimits;
use background::TaskResults;
use background::cluster_backups::Backups;
use control::{ControlPlane as _, PeerConnection};
use http_client::tls::Certificate;
use identity::{Identity, Role, Subject};
use prometheus::Registry;
use prometheus::process_collector::ProcessCollector;
use scheduler::Control;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

/// How long shutdown waits for the leadership transfer.
const LEADERSHIP_TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);

/// Capacity of the queue of connections from other servers to the API.
const FORWARDED_CONNECTION_BACKLOG: usize = 64;

/// Validates the arguments and loads the server's identity.
pub(crate) fn prepare(args: ServerArgs) -> Result<((ServerConfig, Option<Identity>), LogConfig), Violations> {
    let mut args = args.with_file()?;
    if let Some(Subject { cluster, role: Role::Member(id), .. }) =
        args.data_dir.as_deref().and_then(bootstrap::stored_subject)
    {
        args.cluster.get_or_insert(cluster);
        args.id.get_or_insert(id);
    }
    let (mut config, log) = args.check()?;
    let scheduler::Config { data_dir, cluster, id, members, joined, enrollment, .. } = &mut config.member;
    let wrong = |it| Violations::one("data_dir", it);
    let identity = bootstrap::load_server_identity(data_dir, cluster, *id).map_err(wrong)?;
    *joined = identity::load_servers(data_dir).map_err(|it| wrong(it.to_string()))?;
    let is_trusted = enrollment.insecure_network || config.rpc_listen.ip().is_loopback();
    if identity.is_none() && (joined.is_some() || (members.len() > 1 && !is_trusted)) {
        let dir = crate::leftovers::shell_word(&data_dir.to_string_lossy());
        return Err(wrong(format!(
            "{dir} has no certificate, and this server is one of several\n\
             On the first server of a new cluster, run: ekiden server init --data-dir {dir} --cluster {cluster} --id \
             {id}\n\
             For any other server, run this on the first one, then run its output here: ekiden server join-token \
             server --id {id}\n\
             On a trusted network, you can set insecure_network = true on all servers instead"
        )));
    }
    enrollment.is_first_start = joined.is_none() && identity::address_of(data_dir).is_none();
    let is_here = |link: &str| link.starts_with("127.") || link.starts_with("localhost:") || link.starts_with("[::1]");
    if let (Some(own), Some(others)) = (members.get(id), joined)
        && is_here(&own.link)
        && !others.values().any(|it| is_here(it))
    {
        let why = format!(
            "other servers cannot reach this one at {}; use a non-loopback address here and in `listen`",
            own.link
        );
        return Err(Violations::one("rpc_listen", why));
    }
    Ok(((config, identity), log))
}

/// Serves until `shutdown`.
pub(crate) async fn run(
    (config, identity): (ServerConfig, Option<Identity>),
    logging: Arc<dyn Logging>,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    let registry = registry()?;
    if config.member.enrollment.insecure_network {
        tracing::warn!(
            "insecure_network is set: any host that reaches {} can join the cluster without a join token",
            config.rpc_listen
        );
    }
    let link = listen(config.rpc_listen).await?;
    let identity = match identity {
        Some(identity) => identity,
        None => match shutdown.run_until_cancelled(Box::pin(enrollment::server(&config, &link))).await {
            Some(enrolled) => enrolled?,
            None => return Ok(()),
        },
    };
    let http = listen(config.listen).await?;
    let first_token = initial_token_path(config.listen, config.insecure, &config.member.data_dir);
    let kept = CertReloader::new(&config, &registry)?;
    let certificate = kept.as_ref().map(CertReloader::certificate);
    let allowed_hosts = AllowedHosts::new(http_addresses(&config), &config.allowed_hosts);
    let archive = Some(config.member.data_dir.join("history"));
    let server_files = Some(server_files::reader(config.member.data_dir.clone(), config.file));
    let (cluster, consul, consul_use) = (config.member.cluster.clone(), config.consul, config.consul_use);
    if let Some(own) = config.member.members.get(&config.member.id) {
        identity.save_address(&own.link).context("cannot store this server's advertised address")?;
    }
    let edge_records = background::edge_dns::EdgeRecords::new(config.member.certificates.acme.as_ref());
    let server = Server::start(config.member, identity, link, &registry)?;
    let scheme = if certificate.is_some() { "https" } else { "http" };
    tracing::info!(api = format!("{scheme}://{}", config.listen), link = %config.rpc_listen, "server started");
    if let Some(kept) = kept {
        tokio::spawn(shutdown.clone().run_until_cancelled_owned(kept.run()));
    }
    let consul = consul.map(|consul| consul_agent::Client::new(&consul)).transpose();
    let consul = consul.context("cannot create a Consul client for `consul.address`")?;
    let tasks = background::Config { grafana: config.grafana, consul, server_files, ..background::Config::default() };
    let cluster_backups = config.backup.map(|schedule| Backups::new(schedule, &cluster, &registry)).transpose();
    let cluster_backups = cluster_backups.context("cannot register the metrics of scheduled backups")?;
    let config = api::Config {
        event_callbacks: config.event_callbacks,
        allowed_hosts,
        logging: Some(logging),
        ui: crate::ui::ASSETS,
        archive,
        login: config.oidc,
        consul: consul_use,
        first_token,
        is_secure: certificate.is_some(),
        cluster,
        tasks: TaskResults { edge_records, cluster_backups, ..TaskResults::default() },
        ..api::Config::default()
    };
    server.serve((http, certificate), config, tasks, &registry, shutdown).await
}

/// Returns the servers' HTTP addresses.
fn http_addresses(config: &ServerConfig) -> Vec<&str> {
    config.member.members.values().map(|it| it.http.as_str()).collect()
}

/// Returns where to write the initial admin token. One is needed if other hosts can reach the API, unless `insecure` is
/// set.
pub(crate) fn initial_token_path(listen: SocketAddr, insecure: bool, data_dir: &Path) -> Option<PathBuf> {
    let is_reached = !listen.ip().is_loopback();
    if is_reached && insecure {
        tracing::warn!("anyone who can reach {listen} can change the cluster until a token is created");
    }
    (is_reached && !insecure).then(|| data_dir.join("admin-token"))
}

/// A running control plane server.
pub(crate) struct Server {
    pub(crate) control: Control,
    /// Connections on which other servers forward client requests.
    from_members: mpsc::Receiver<PeerConnection>,
    /// Stops the replica. It is separate from the API's token, because in-flight requests need the replica to finish.
    member_shutdown: CancellationToken,
    fatal: oneshot::Receiver<scheduler::replica::Error>,
    pub(crate) data_dir: PathBuf,
}

impl Server {
    /// Starts the replica. [`Server::serve`] starts the API.
    pub(crate) fn start(
        config: scheduler::Config,
        identity: Identity,
        link: TcpListener,
        registry: &Registry,
    ) -> anyhow::Result<Self> {
        let member_shutdown = CancellationToken::new();
        let (tell_fatal, fatal) = oneshot::channel();
        let data_dir = config.data_dir.clone();
        let tell = |err| drop(tell_fatal.send(err));
        let (api, from_members) = mpsc::channel(FORWARDED_CONNECTION_BACKLOG);
        let control = scheduler::start(config, identity, (link, api), registry, member_shutdown.clone(), tell)
            .with_context(|| format!("cannot start the server with data directory {}", data_dir.display()))?;
        Ok(Self { control, from_members, member_shutdown, fatal, data_dir })
    }

    /// Serves the API and runs the background tasks until `shutdown`, drains in-flight requests, then stops the replica.
    pub(crate) async fn serve(
        self,
        (listener, certificate): (TcpListener, Option<Certificate>),
        config: api::Config,
        tasks: background::Config,
        registry: &Registry,
        shutdown: CancellationToken,
    ) -> anyhow::Result<()> {
        let Self { control, from_members, member_shutdown, mut fatal, data_dir } = self;
        let metrics = HttpMetrics::register(registry).context("cannot register the API's metrics")?;
        let limits = Limits::for_file_limit(files::limit());
        let readers_max = SubscriberLimits::for_connections(limits.connections_max);
        let config = api::Config { commit: crate::COMMIT, readers_max, ..config };
        if let Some(oidc) = &config.login {
            let scheme = if config.is_secure { "https" } else { "http" };
            let url =
                oidc.public_url.clone().unwrap_or_else(|| format!("{scheme}://{}", control.leadership().this_http));
            let offer = scheduler::offer_route_logins(control.clone(), url, oidc.session_ttl, oidc.recheck_interval);
            tokio::spawn(member_shutdown.clone().run_until_cancelled_owned(offer));
        }
        if let Some(certificate) = certificate.clone() {
            let follow = crate::domain_certificate::follow(control.clone(), certificate);
            tokio::spawn(member_shutdown.clone().run_until_cancelled_owned(follow));
        }
        let tasks = background::Config { history_dir: config.archive.clone(), origin: config.origin(), ..tasks };
        let results = config.tasks.clone();
        let service = api::Api::new(control.clone(), config, metrics.clone(), shutdown.clone());
        let tasks = background::Config { servers: Some(service.server_query()), ..tasks };
        let tasks = background::start(control.clone(), tasks, &results);
        let token_tasks = [
            tokio::spawn(service.clone().make_first_token()),
            tokio::spawn(crate::admin_token::serve(service.clone(), data_dir)),
        ];
        let port = Port { listener, certificate, peers: from_members };
        let serving = api::server::serve(port, service, limits, metrics, shutdown);
        let done = tokio::select! {
            served = serving => served.context("the API server failed"),
            Ok(err) = &mut fatal => Err(anyhow!(err).context("the server stopped on a fatal error")),
        };
        drop(tasks);
        token_tasks.iter().for_each(tokio::task::JoinHandle::abort);
        member_shutdown.cancel();
        // Wait a limited time for the leadership transfer.
        let _ = tokio::time::timeout(LEADERSHIP_TRANSFER_TIMEOUT, control.replica().stopped()).await;
        done
    }
}

/// Returns a registry with the process metrics.
pub(crate) fn registry() -> anyhow::Result<Registry> {
    let registry = Registry::new();
    registry.register(Box::new(ProcessCollector::for_self())).context("cannot register the process's metrics")?;
    Ok(registry)
}

pub(crate) async fn listen(address: SocketAddr) -> anyhow::Result<TcpListener> {
    TcpListener::bind(address)
        .await
        .with_context(|| format!("cannot listen on {address}; if it is in use, choose another address"))
}
