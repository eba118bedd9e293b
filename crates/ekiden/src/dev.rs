//! `ekiden dev`: a server, an agent and a gateway in one process, for development.

mod gateway;

use self::gateway::{Embedded, Listeners};
use crate::bootstrap;
use crate::config::{DevArgs, DevConfig, LogConfig, Violations};
use crate::leftovers::{self, TEMPORARY_PREFIX, shell_word};
use crate::process::print_stderr;
use crate::server::{self, Server};
use ::gateway::Edge;
use anyhow::Context;
use api::shared::logging::Logging;
use api::transport::origin::AllowedHosts;
use identity::{Ca, Identity, Role, Subject};
use scheduler::{Control, Member};
use std::collections::BTreeMap;
use std::fs::DirBuilder;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio_util::sync::CancellationToken;

/// A single server waits for no peers, so a short tick makes it leader in half a second.
const TICK: Duration = Duration::from_millis(25);

/// The same as the server's default.
const SNAPSHOT_ENTRIES: u64 = 10_000;

/// The directory of the CA that signs names under `localhost`, in the data directory.
const LOCAL_CA_DIR: &str = "local-ca";

const READY_POLL_INTERVAL: Duration = Duration::from_millis(20);

const TEMPORARY_WARNING: &str = "\
warning: state and volumes are temporary: the next start is an empty cluster, and the system may delete the data
  To keep apps and their volumes, run: ekiden dev --data-dir ~/.ekiden-dev

";

/// Validates the arguments.
pub(crate) fn prepare(args: DevArgs) -> Result<(DevConfig, LogConfig), Violations> {
    args.check()
}

/// Runs everything until `shutdown`.
pub(crate) async fn run(
    config: DevConfig,
    logging: Arc<dyn Logging>,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    let registry = server::registry()?;
    let http = server::listen(config.listen).await?;
    let link = server::listen(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).await?;
    let listeners = config.gateway.map(Listeners::bind).transpose()?;
    let listen = http.local_addr().context("cannot get the API's listen address")?;
    let link_address = link.local_addr().context("cannot get the RPC listen address")?;
    let data_dir = match &config.data_dir {
        Some(dir) => dir.clone(),
        None => create_temp_dir()?,
    };
    let first_token = server::initial_token_path(listen, config.insecure, &data_dir);
    let ca_dir = data_dir.join(LOCAL_CA_DIR);
    let local_ca = acme::LocalCa::open(&ca_dir, SystemTime::now())
        .with_context(|| format!("cannot use the local CA in {}", ca_dir.display()))?;
    let member = scheduler::Config {
        cluster: "dev".to_owned(),
        id: 1,
        members: BTreeMap::from([(1, Member { link: link_address.to_string(), http: listen.to_string(), disk: 0 })]),
        joined: None,
        data_dir: data_dir.join("server"),
        tick: TICK,
        snapshot_entries: SNAPSHOT_ENTRIES,
        pin_format_version: false,
        enrollment: scheduler::Enrollment::default(),
        certificates: scheduler::CertificateConfig { acme: config.acme, local: Some(Arc::new(local_ca)) },
        settings: config.settings,
    };
    let consul = if config.consul.is_some() { api::ConsulUse::PublishesPorts } else { api::ConsulUse::None };
    let mut agent = agent::Args {
        address: Some(node_address(listen)),
        servers: vec![link_address.to_string()],
        data_dir: Some(data_dir.join("agent")),
        ports: config.ports,
        docker: agent::config::DockerArgs {
            host: config.docker,
            // Laptop disks are often nearly full.
            disk_max_percent: Some(100),
            ..agent::config::DockerArgs::default()
        },
        consul: agent::config::ConsulArgs { address: config.consul, ..agent::config::ConsulArgs::default() },
        // A local user already has access to this host's Docker daemon.
        exec: listen.ip().is_loopback().then_some(true),
        ..config.allowed.into_agent()
    };
    agent.data.store = config.snapshot_store;
    agent.data.key_file = config.snapshot_key_file;
    let mut agent = agent.check().context("invalid agent configuration")?;
    // The server stops with it.
    agent.announces_restart = false;

    let mut warnings = listeners.as_ref().map(|it| it.warnings.clone()).unwrap_or_default();
    if config.data_dir.is_none() {
        warnings += &leftovers::report(&agent.docker_host).await;
        warnings += TEMPORARY_WARNING;
    }

    let (known_member, known_agent) = identities(&member, &agent.data_dir).context("cannot create certificates")?;
    let server = Server::start(member, known_member, link, &registry)?;
    let agent_shutdown = CancellationToken::new();
    let edge = listeners.as_ref().map(|it| it.edge);
    let embedded = match listeners {
        Some(it) => Box::pin(Embedded::start(it, data_dir.join("gateway"), &agent.docker_host, &registry)).await,
        None => None,
    };
    if let Some(embedded) = &embedded {
        agent.gateway_socket = embedded.agent_socket();
    }
    let welcome = welcome(listen, edge.filter(|_| embedded.is_some()), &data_dir) + &warnings;
    let (control, node_registry, stop) = (server.control.clone(), registry.clone(), agent_shutdown.clone());
    let agent = tokio::spawn(async move {
        let node = agent::Config { commit: crate::COMMIT, ..agent.clone() };
        let running = Box::pin(agent::run(node, known_agent.clone(), node_registry, stop.clone()));
        let Some(embedded) = embedded else {
            stop.run_until_cancelled(gateway::unregister(&control, agent.name.clone())).await;
            return running.await;
        };
        Box::pin(embedded.run_with(running, (&agent, &known_agent), &control, stop)).await
    });
    let greeting = tokio::spawn(print_when_ready(server.control.clone(), welcome));
    let control = server.control.clone();
    let api = api::Config {
        event_callbacks: config.event_callbacks,
        allowed_hosts: AllowedHosts::new([], &config.allowed_hosts),
        logging: Some(logging),
        ui: crate::ui::ASSETS,
        archive: Some(data_dir.join("history")),
        first_token,
        consul,
        cluster: "dev".to_owned(),
        ..api::Config::default()
    };
    let server_files = Some(crate::server_files::reader(server.data_dir.clone(), None));
    let tasks = background::Config { server_files, ..background::Config::default() };
    let served = server.serve((http, None), api, tasks, &registry, shutdown).await;
    greeting.abort();
    agent_shutdown.cancel();
    if config.data_dir.is_none() && control.local().n_instances() > 0 {
        let label = format!("{}={}", agent::LABEL_CLUSTER, control.local().cluster());
        print_stderr(&format!(
            "\nThe containers keep running, and their state and volumes are in a temporary directory.\n  \
             To resume this run: ekiden dev --data-dir {}\n  \
             To remove the containers: docker rm -f $(docker ps -aq --filter label={label})\n",
            shell_word(&data_dir.to_string_lossy())
        ));
    }
    let ended = agent.await.context("the agent panicked")?.context("cannot run the agent");
    served.and(ended)
}

/// Returns the identities of the server and the agent. The CA persists in the data directory, and certificates are
/// reissued on each start.
fn identities(member: &scheduler::Config, agent_dir: &Path) -> Result<(Identity, Identity), identity::Error> {
    let subject = |role| Subject { cluster: member.cluster.clone(), role, since: 0 };
    let authority = match Ca::load(&member.data_dir)? {
        Some(it) => it,
        None => bootstrap::bootstrap_credentials(&member.data_dir, &subject(Role::Member(member.id)))?,
    };
    let number = agent::node_id_of(agent_dir).map_or_else(identity::random_number, Ok)?;
    let certified = |role, dir| Identity::save(authority.issue_credentials(&subject(role), SystemTime::now())?, dir);
    Ok((certified(Role::Member(member.id), &member.data_dir)?, certified(Role::Agent(number), agent_dir)?))
}

/// Returns the address of instances' ports: the API's, or loopback if that is a wildcard.
fn node_address(listen: SocketAddr) -> String {
    if listen.ip().is_unspecified() { Ipv4Addr::LOCALHOST.to_string() } else { listen.ip().to_string() }
}

/// Prints the welcome message once the node has registered.
async fn print_when_ready(control: Control, welcome: String) {
    while control.local().n_nodes() == 0 {
        tokio::time::sleep(READY_POLL_INTERVAL).await;
    }
    print_stderr(&welcome);
}

/// Creates a temporary directory that only this user can read.
fn create_temp_dir() -> anyhow::Result<PathBuf> {
    let nanos = SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |it| it.as_nanos());
    let dir = std::env::temp_dir().join(format!("{TEMPORARY_PREFIX}{}-{nanos:x}", std::process::id()));
    DirBuilder::new().mode(0o700).create(&dir).with_context(|| format!("cannot create {}", dir.display()))?;
    Ok(dir)
}

fn welcome(listen: SocketAddr, edge: Option<Edge>, data_dir: &Path) -> String {
    let url = format!("http://{listen}");
    let option = if url == "http://127.0.0.1:8080" { String::new() } else { format!(" --url {url}") };
    let gateway = edge.map(|it| gateway_lines(it, data_dir)).unwrap_or_default();
    format!(
        "\n\
         Ekiden is running at {url}\n  \
         web UI        {url}/\n{gateway}  \
         data          {}\n  \
         deploy        ekiden init --image nginx --port 80 && ekiden{option} deploy --wait\n  \
         list apps     ekiden{option} app list\n  \
         Marathon API  curl {url}/v2/apps\n  \
         stop          Ctrl-C; containers keep running\n\n",
        data_dir.display()
    )
}

/// Describes where routes are served. Browsers and curl resolve every name under `localhost` to the loopback address.
fn gateway_lines(edge: Edge, data_dir: &Path) -> String {
    let url = |scheme: &str, address: SocketAddr| {
        if address.ip() == Ipv4Addr::LOCALHOST || address.ip().is_unspecified() {
            format!("{scheme}://NAME.localhost:{}", address.port())
        } else {
            format!("{scheme}://{address}")
        }
    };
    format!(
        "  gateway       {} and {}\n  \
         add a route   put `ingress: {{ host: NAME.localhost }}` in an app file\n  \
         local CA      {} (for curl --cacert)\n",
        url("https", edge.https),
        url("http", edge.http),
        data_dir.join(LOCAL_CA_DIR).join(acme::LOCAL_CA_FILE).display()
    )
}
