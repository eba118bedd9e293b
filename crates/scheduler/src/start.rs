//! Starts a server: its log, replica, peer transport, leader loop and RPC listener.

use crate::certificates::{CertIssuer, Enrollment};
use crate::control::{Control, random_cluster};
use crate::keys::{self, KeySync};
use crate::leader::Bootstrap;
use crate::peers::{self, Accepted, ConnectionRejection, Listener, Peers};
use crate::route_certificates::{self, CertificateConfig};
use crate::{hub, log, replica};
use cluster::{Member, Settings, State};
use control::PeerConnection;
use identity::Identity;
use prometheus::Registry;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

/// How often the connections of removed clients are closed.
const REMOVAL_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a forwarded API request may take to finish when its connection must close.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Buffer size for forwarded API connections.
const HTTP_BYTES: usize = 64 << 10;

/// Agents of a release without certificates cannot connect until they are upgraded. Their nodes are not marked lost for
/// this long after the server's first start with a certificate.
const AGENT_UPGRADE_GRACE: Duration = Duration::from_mins(10);

/// A server's validated configuration.
#[derive(Clone, Debug)]
pub struct Config {
    /// The cluster name. Servers of other clusters are rejected.
    pub cluster: String,
    /// This server's ID. Must not be 0.
    pub id: u64,
    /// This server's addresses, and those of the other initial servers when bootstrapping.
    pub members: BTreeMap<u64, Member>,
    /// The other servers' addresses at the time this one joined, or `None` when bootstrapping.
    pub joined: Option<BTreeMap<u64, String>>,
    /// The directory for the log and snapshots.
    pub data_dir: PathBuf,
    /// The length of a Raft tick. The election timeout is 8 to 14 ticks.
    pub tick: Duration,
    /// Number of entries between snapshots.
    pub snapshot_entries: u64,
    /// Cluster-wide settings, which apply while this server is the leader.
    pub settings: Settings,
    /// Keeps writing the previous version's format even after all servers are upgraded.
    pub pin_format_version: bool,
    /// When servers and agents may enroll without a join token.
    pub enrollment: Enrollment,
    /// The CAs for the routes' certificates.
    pub certificates: CertificateConfig,
}

/// Starts a server, which runs until `shutdown`.
///
/// `identity` holds its TLS credentials. `listener` is the RPC port for servers and agents, and `api` receives the API
/// connections that other servers forward. `fatal` is called once, on another thread, if the server cannot continue,
/// such as after a disk failure. The process should then exit with an error.
///
/// # Errors
/// Fails if the data directory is unusable, locked by another process, or corrupt.
pub fn start(
    config: Config,
    identity: Identity,
    (listener, api): (TcpListener, mpsc::Sender<PeerConnection>),
    registry: &Registry,
    shutdown: CancellationToken,
    fatal: impl FnOnce(replica::Error) + Send + 'static,
) -> Result<Control, replica::Error> {
    let Config {
        cluster,
        id,
        mut members,
        joined,
        data_dir,
        tick,
        snapshot_entries,
        settings,
        pin_format_version,
        enrollment,
        certificates,
    } = config;
    let others = members.keys().copied().filter(|it| *it != id).collect();
    let disk = log::Dir::open(&data_dir)?;
    let data_dir = std::path::absolute(disk.path()).unwrap_or(data_dir);
    let listed = if joined.is_none() { members.keys().copied().collect() } else { Vec::new() };
    let log::DirIdentity { disk: number, initial_members: founders } = disk.claim(&cluster, id, &listed)?;
    for (other, link) in joined.into_iter().flatten() {
        members.entry(other).or_insert_with(|| Member { link, ..Member::default() });
    }
    let own = members.entry(id).or_default();
    own.disk = number;
    let beginning = Bootstrap {
        cluster: random_cluster(),
        id,
        member: own.clone(),
        pin_format_version,
        initial_members: initial_members(&founders, &members),
    };
    let addresses = members.iter().filter(|(it, _)| **it != id).map(|(it, member)| (*it, member.link.clone()));
    let peers_config = peers::Config {
        cluster,
        id,
        member: beginning.member.clone(),
        initial_members: founders.clone(),
        addresses: addresses.collect(),
        identity: identity.clone(),
    };

    let starting = replica::ReplicaBuilder::new();
    let inbox = starting.inbox();
    let peers = Peers::dial(&peers_config, &inbox);
    let mut replica_config = replica::Config::new(id, founders);
    replica_config.tick = tick;
    // A leader checks its quorum once per minimum election timeout, so it can take two to notice.
    let step_down = tick * 2 * replica_config.member.election_ticks.0 as u32;
    replica_config.member.snapshot_entries = snapshot_entries;
    let metrics = replica::Metrics::new(registry);
    let handle = starting.run(replica_config, Arc::new(disk), State::new, peers, metrics, fatal)?;

    let control = Control::new(handle, (beginning, data_dir), members, settings, identity.clone(), registry);
    let upgrade_deadline = enrollment.is_first_start.then(|| Instant::now() + AGENT_UPGRADE_GRACE);
    tokio::spawn(control.clone().run(tick, step_down, upgrade_deadline));
    tokio::spawn(shutdown.clone().run_until_cancelled_owned(route_certificates::run(control.clone(), certificates)));
    let vault = Arc::clone(control.hub().vault());
    let keeper = KeySync { own: identity.clone(), vault, metrics: keys::Metrics::new(registry) };
    let all = control.clone();
    let members = move || all.local().members().iter().map(|(id, it)| (*id, it.link.clone())).collect();
    tokio::spawn(shutdown.clone().run_until_cancelled_owned(keeper.run(members)));
    tokio::spawn(accept(
        control.clone(),
        CertIssuer::new(identity, control.clone(), enrollment, others),
        Listener::new(peers_config, inbox, membership_source(&control)),
        (listener, api),
        shutdown,
    ));
    Ok(control)
}

/// Returns the initial servers with their addresses. Returns none if the configured list now lacks one, because a
/// server missing from the state would be removed from Raft.
fn initial_members(founders: &[u64], members: &BTreeMap<u64, Member>) -> BTreeMap<u64, Member> {
    let missing: Vec<_> = founders.iter().filter(|it| !members.contains_key(it)).collect();
    if missing.is_empty() {
        return founders.iter().filter_map(|it| Some((*it, members.get(it)?.clone()))).collect();
    }
    tracing::warn!(?founders, ?missing, "the server list is missing some of this cluster's initial servers");
    BTreeMap::new()
}

/// Returns the listener's source of membership information.
fn membership_source(control: &Control) -> peers::MembershipSource {
    let seen = control.replica().watch();
    Arc::new(move || {
        let seen = seen.borrow();
        (Arc::clone(&seen.view), seen.group.clone())
    })
}

/// Records a peer's address and disk in the state, so that a server that has lost its disk is recognized.
async fn record_peer(control: &Control, id: u64, member: Member) {
    if control.local().members().is_empty() {
        // The initial servers connect before the first leader has listed them, and may not connect again for months.
        let _ = control.replica().watch().wait_for(|it| !it.view.members().is_empty()).await;
        if control.local().members().get(&id).is_none_or(|it| it.disk != 0) {
            return;
        }
    }
    control.enroll(id, member).await;
}

/// Accepts server and agent connections until `shutdown`, then stops the server.
async fn accept(
    control: Control,
    certifier: CertIssuer,
    peers: Listener,
    (listener, api): (TcpListener, mpsc::Sender<PeerConnection>),
    shutdown: CancellationToken,
) {
    let mut look = tokio::time::interval(REMOVAL_CHECK_INTERVAL);
    loop {
        let stream = tokio::select! {
            () = shutdown.cancelled() => break,
            _ = look.tick() => {
                peers.close_removed();
                continue;
            }
            accepted = listener.accept() => match accepted {
                Ok((stream, _)) => stream,
                Err(error) => {
                    // Most likely out of file descriptors, which is temporary.
                    tracing::warn!(%error, "cannot accept a connection");
                    tokio::time::sleep(Duration::from_millis(100)).await;
                    continue;
                }
            },
        };
        let (control, peers, certifier, api) = (control.clone(), peers.clone(), certifier.clone(), api.clone());
        tokio::spawn(async move {
            let accepted = peers.accept(stream).await;
            let stay = peers.removal_token(&accepted);
            let (close, asks) = (CancellationToken::clone(&stay), matches!(accepted, Ok(Accepted::Http { .. })));
            let serve = async {
                let hub = control.hub().clone();
                match accepted {
                    Ok(Accepted::Agent { protocol, agent, passed_on, stream }) => {
                        hub::serve(hub, stream, protocol, agent, passed_on).await;
                    }
                    Ok(Accepted::Stream { ticket, relay, agent, stream }) => {
                        hub.accept_stream(ticket, relay, agent, stream).await;
                    }
                    Ok(Accepted::Http { member, mut stream }) => {
                        let Ok(address) = stream.peer_addr() else { return };
                        let (mut own, other) = tokio::io::duplex(HTTP_BYTES);
                        if api.send(PeerConnection { member, address, stream: Box::new(other), close }).await.is_ok() {
                            let _ = tokio::io::copy_bidirectional(&mut stream, &mut own).await;
                        }
                    }
                    Ok(Accepted::Certify { application, stream }) => certifier.handle(application, stream).await,
                    Ok(Accepted::Peer(id, member)) | Err(ConnectionRejection::New { from: id, member }) => {
                        record_peer(&control, id, member).await;
                    }
                    Err(_) => {}
                }
            };
            let mut serve = Box::pin(serve);
            if stay.run_until_cancelled(&mut serve).await.is_none() && asks {
                // Let a forwarded API request finish.
                let _ = tokio::time::timeout(DRAIN_TIMEOUT, serve).await;
            }
        });
    }
    control.hub().sessions(crate::sessions::Sessions::close);
    peers.close();
    control.replica().stop();
}
