//! In-process tests of complete servers with on-disk logs, real sockets and leader changes.

mod gateways;
mod membership;
mod readiness;

use super::*;
use crate::peers::tests::{AUTHORITY, identity};
use crate::start;
use cluster::NodeId;
use control::PeerConnection;
use identity::registry::{CertRequest, CertResponse};
use identity::{Role, SigningRequest, Stream, Subject};
use link::{Greeting, Link};
use model::protocol::{AgentQuery, FromAgent, LogQuery, LogResponse, PROTOCOL, ToAgent};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// Timeout for each test step.
const TIMEOUT: Duration = Duration::from_secs(20);

struct TestCluster {
    controls: BTreeMap<u64, Control>,
    /// The forwarded API connections that each server receives.
    apis: BTreeMap<u64, mpsc::Receiver<PeerConnection>>,
    shutdown: CancellationToken,
    dirs: Vec<tempfile::TempDir>,
}

impl TestCluster {
    /// Starts `n` servers.
    async fn start(n: u64) -> Self {
        Self::start_with(n, &Settings::default()).await
    }

    async fn start_with(n: u64, settings: &Settings) -> Self {
        let mut listeners = BTreeMap::new();
        let mut members = BTreeMap::new();
        for id in 1..=n {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let link = listener.local_addr().unwrap().to_string();
            members.insert(id, Member { link, http: format!("member-{id}:8080"), disk: 0 });
            listeners.insert(id, listener);
        }
        let (controls, apis, dirs) = Default::default();
        let mut group = Self { controls, apis, shutdown: CancellationToken::new(), dirs };
        for (id, listener) in listeners {
            let dir = tempfile::tempdir().unwrap();
            let config = start::Config {
                cluster: "test".to_owned(),
                id,
                members: members.clone(),
                joined: None,
                data_dir: dir.path().to_owned(),
                tick: Duration::from_millis(100),
                snapshot_entries: 10_000,
                pin_format_version: false,
                enrollment: crate::Enrollment::default(),
                certificates: crate::CertificateConfig::default(),
                settings: settings.clone(),
            };
            let fatal = |error| panic!("{error}");
            let (api, from_members) = mpsc::channel(1);
            let control = start::start(
                config,
                identity(Role::Member(id)),
                (listener, api),
                &Registry::new(),
                group.shutdown.clone(),
                fatal,
            )
            .unwrap();
            group.controls.insert(id, control);
            group.apis.insert(id, from_members);
            group.dirs.push(dir);
        }
        group
    }

    /// Waits until all servers agree on an active leader other than `but`, and returns it.
    async fn leader(&self, but: Option<u64>) -> u64 {
        let known = async {
            let mut watch = self.controls[&1].inner.replica.watch();
            let leader = watch.wait_for(|it| it.status.leader.is_some_and(|it| Some(it) != but)).await;
            let leader = leader.unwrap().status.leader.unwrap();
            for (id, control) in &self.controls {
                let mut watch = control.inner.replica.watch();
                let all_know = |it: &replica::ReplicaState<Arc<State>>| {
                    it.status.leader == Some(leader) && it.status.leading == (*id == leader)
                };
                watch.wait_for(all_know).await.unwrap();
            }
            leader
        };
        tokio::time::timeout(TIMEOUT, known).await.expect("a leader")
    }
}

impl Drop for TestCluster {
    fn drop(&mut self) {
        self.shutdown.cancel();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_disks_of_all_initial_servers_are_recorded() {
    let group = TestCluster::start(3).await;
    let mut watch = group.controls[&1].inner.replica.watch();
    let recorded = watch.wait_for(|it| it.view.members().values().filter(|it| it.disk != 0).count() == 3);
    tokio::time::timeout(TIMEOUT, recorded).await.expect("three disks").unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_steps_down_to_another_server() {
    let group = TestCluster::start(3).await;
    let first = group.leader(None).await;
    let follower = group.controls.iter().find(|(id, _)| **id != first).unwrap().1;
    let refused = follower.step_down().await.unwrap_err();
    assert_eq!(refused, SubmitError::NotLeader { leader: Some(format!("member-{first}:8080")) });

    group.controls[&first].step_down().await.unwrap();
    assert!(!group.controls[&first].leadership().leading, "the transfer is complete when the call returns");
    let second = group.leader(Some(first)).await;

    let view = group.controls[&second].view(Freshness::Linearizable).await.expect("the new leader serves reads");
    group.controls[&second].step_down().await.unwrap();
    let third = group.leader(Some(second)).await;
    let later = group.controls[&third].view(Freshness::Linearizable).await.expect("the next leader serves reads");
    assert!(later.index() >= view.index(), "nothing is lost");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn forwards_api_connection_with_server_identity() {
    let mut group = TestCluster::start(3).await;
    let mut there = group.controls[&1].connect_to_server("member-2:8080").await.unwrap();
    there.write_all(b"GET").await.unwrap();
    there.flush().await.unwrap();
    let arrived = tokio::time::timeout(TIMEOUT, group.apis.get_mut(&2).unwrap().recv()).await;
    let mut arrived = arrived.expect("the connection is accepted").expect("the server is running");
    let mut output = [0; 3];
    arrived.stream.read_exact(&mut output).await.unwrap();
    assert_eq!((arrived.member, &output), (1, b"GET"));
    let unknown = group.controls[&1].connect_to_server("member-9:8080").await.err().unwrap();
    assert_eq!(unknown.kind(), io::ErrorKind::NotFound);
}

#[test]
fn only_first_gap_is_reported_as_gap() {
    let reported = |may_miss| event_items(Next::Gap(7), may_miss).unwrap().remove(0);
    assert!(matches!(reported(true), EventItem::Gap { through: 7 }));
    assert!(matches!(reported(false), EventItem::Lagged), "a later gap means that the subscriber lagged");
    assert!(event_items(Next::End, true).is_none());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn single_server_cannot_step_down() {
    let group = TestCluster::start(1).await;
    group.leader(None).await;
    let refused = group.controls[&1].step_down().await.unwrap_err();
    assert!(refused.to_string().contains("only server"), "{refused}");
    assert!(group.controls[&1].leadership().leading, "it is still the leader");
    group.controls[&1].view(Freshness::Linearizable).await.expect("it still serves reads");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn disk_full_error_names_server_and_directory() {
    let group = TestCluster::start(1).await;
    let refused = group.controls[&1].convert_error(replica::SubmitError::Refused(RequestError::DiskFull)).to_string();
    let dir = group.dirs[0].path().display();
    assert!(
        refused.ends_with(&format!("the disk of server 1 is full: free up space for {dir} on member-1")),
        "{refused}"
    );
}

/// Connects to a server with this agent's certificate.
async fn dial(address: &str, agent: u64) -> Link<Stream> {
    Link::new(identity(Role::Agent(agent)).connect(address, None).await.unwrap())
}

/// Sends a hello as node `n1`, whose agent ID is 1, using the certificate of `agent`.
async fn hello_as(agent: u64, address: &str, relay: bool) -> Link<Stream> {
    send_hello(dial(address, agent).await, relay).await
}

async fn send_hello(mut link: Link<Stream>, relay: bool) -> Link<Stream> {
    let node = cluster::NodeDescription {
        id: NodeId::new("n1"),
        agent: 1,
        address: "10.0.0.1".to_owned(),
        capacity: cluster::Resources::default(),
        ports: cluster::PortRange::default(),
        attributes: BTreeMap::new(),
        versions: BTreeMap::new(),
        grants: cluster::Grants::default(),
    };
    link.send(&Greeting::<()>::Agent { protocol: PROTOCOL, passed_on: None }).await.unwrap();
    link.send(&FromAgent::Hello {
        protocol: PROTOCOL,
        cluster: None,
        node,
        life: 0,
        accepted: false,
        relay,
        opens: true,
    })
    .await
    .unwrap();
    link
}

async fn hello(address: &str, relay: bool) -> Link<Stream> {
    hello_as(1, address, relay).await
}

/// Returns the next message, skipping heartbeat responses, queries and cluster info.
async fn next(link: &mut Link<Stream>) -> ToAgent {
    loop {
        let message = tokio::time::timeout(TIMEOUT, link.receive::<ToAgent>()).await.expect("in time");
        match message.expect("a message") {
            ToAgent::Alive | ToAgent::Open { .. } | ToAgent::Keep { .. } | ToAgent::Defaults(_) => {}
            message => return message,
        }
    }
}

/// Returns the next message, skipping cluster info.
async fn next_except_cluster_info(link: &mut Link<Stream>) -> ToAgent {
    loop {
        match link.receive().await.expect("a message") {
            ToAgent::Keep { .. } => {}
            message => return message,
        }
    }
}

/// Waits until the cluster is bootstrapped.
async fn wait_until_bootstrapped(control: &Control) {
    let mut watch = control.inner.replica.watch();
    let founded = watch.wait_for(|it| it.view.cluster() != ClusterId::default());
    tokio::time::timeout(TIMEOUT, founded).await.expect("in time").expect("the replica is running");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_relays_agent_to_leader() {
    let group = TestCluster::start(3).await;
    let leader = group.leader(None).await;
    wait_until_bootstrapped(&group.controls[&leader]).await;
    let (_, follower) = group.controls.iter().find(|(id, _)| **id != leader).unwrap();
    let link_of = |id: u64| follower.hub().rpc_address(id).unwrap();
    let follower_at = link_of(follower.inner.id);

    let mut asks = hello(&follower_at, false).await;
    assert_eq!(next(&mut asks).await, ToAgent::Elsewhere { leader: Some(link_of(leader)) });

    // A server that is asked to relay may have become the leader.
    let mut direct = hello(&link_of(leader), true).await;
    assert!(matches!(next(&mut direct).await, ToAgent::Welcome { direct: true, .. }));

    let mut relayed = hello(&follower_at, true).await;
    assert!(matches!(next(&mut relayed).await, ToAgent::Welcome { direct: false, .. }));
    drop(direct);
    let ToAgent::Assign { generation, more: false, .. } = next(&mut relayed).await else { panic!("assignments") };
    relayed.send(&FromAgent::Heartbeat { generation, time: None, outcomes: None }).await.unwrap();
    assert_eq!(next_except_cluster_info(&mut relayed).await, ToAgent::Alive);
    assert_eq!(group.controls[&leader].hub().sessions(|it| it.len()), 1);
    assert!(follower.hub().sessions(|it| it.is_empty()));

    // Query responses are relayed too, over their own connection.
    let hub = group.controls[&leader].hub().clone();
    let asking =
        tokio::spawn(async move { hub.query(&NodeId::new("n1"), &AgentQuery::Logs(LogQuery::default())).await });
    let ToAgent::Open { ticket } = next_except_cluster_info(&mut relayed).await else { panic!("expected a query") };
    let mut other = dial(&follower_at, 2).await;
    other.send(&Greeting::<()>::Stream { ticket, relay: true, passed_on: None }).await.unwrap();
    assert!(other.receive::<AgentQuery>().await.is_err(), "the ticket belongs to another agent");
    let mut stream = dial(&follower_at, 1).await;
    stream.send(&Greeting::<()>::Stream { ticket, relay: true, passed_on: None }).await.unwrap();
    assert_eq!(stream.receive::<AgentQuery>().await.unwrap(), AgentQuery::Logs(LogQuery::default()));
    stream.send(&LogResponse::End).await.unwrap();
    let mut responses = asking.await.unwrap().expect("the agent connects");
    assert_eq!(responses.receive::<LogResponse>().await.unwrap(), LogResponse::End);
    let mut unknown = dial(&follower_at, 1).await;
    unknown.send(&Greeting::<()>::Stream { ticket: 42, relay: true, passed_on: None }).await.unwrap();
    assert!(unknown.receive::<AgentQuery>().await.is_err(), "a connection with an unknown ticket is closed");

    group.controls[&leader].step_down().await.unwrap();
    assert!(
        matches!(next(&mut relayed).await, ToAgent::Elsewhere { .. }),
        "the relayed agent is redirected after a leader change"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn agent_can_only_register_its_own_node() {
    let group = TestCluster::start(3).await;
    let leader = group.leader(None).await;
    wait_until_bootstrapped(&group.controls[&leader]).await;
    for id in 1..=3 {
        let address = group.controls[&id].hub().rpc_address(id).unwrap();
        let refused = next(&mut hello_as(2, &address, true).await).await;
        let reason = "the certificate is for node 0000000000000002, not 0000000000000001".to_owned();
        assert_eq!(refused, ToAgent::Refused { reason });
    }
    assert!(group.controls.values().all(|it| it.hub().sessions(|it| it.is_empty())));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rejoining_revokes_previous_agent_certificate() {
    let group = TestCluster::start(3).await;
    let leader = group.leader(None).await;
    let control = &group.controls[&leader];
    let mut watch = control.inner.replica.watch();
    let rises = watch.wait_for(|it| it.view.format_version() == cluster::state::format_version::FORMAT_VERSION);
    tokio::time::timeout(TIMEOUT, rises).await.expect("in time").expect("the replica is running");
    let addresses: Vec<String> = (1..=3).map(|id| control.hub().rpc_address(id).unwrap()).collect();
    let mut before = Vec::new();
    for address in &addresses {
        let mut agent = hello(address, true).await;
        assert!(matches!(next(&mut agent).await, ToAgent::Welcome { .. }));
        before.push(agent);
    }
    let since = control.admit(JoinRole::Agent(Some(1))).await.unwrap();
    for mut agent in before {
        let ended = async { while agent.receive::<ToAgent>().await.is_ok() {} };
        tokio::time::timeout(TIMEOUT, ended).await.expect("open connections are closed");
    }
    for address in &addresses {
        // Followers apply the revocation slightly later.
        let refused = async {
            loop {
                if let ToAgent::Refused { reason } = next(&mut hello(address, true).await).await {
                    return reason;
                }
            }
        };
        let reason = tokio::time::timeout(TIMEOUT, refused).await.expect("the agent is rejected");
        assert!(reason.contains("`ekiden server join-token agent --node-id 0000000000000001`"), "{reason}");
        let mut applicant = dial(address, 1).await;
        let renewal = CertRequest::renewal(&SigningRequest::new().unwrap());
        applicant.send(&Greeting::<(), _>::Certify(renewal)).await.unwrap();
        assert_eq!(applicant.receive::<CertResponse>().await.unwrap().unwrap_err(), reason);
        let subject = Subject { cluster: "test".to_owned(), role: Role::Agent(1), since };
        let readmitted = Identity::new(AUTHORITY.issue_credentials(&subject, SystemTime::now()).unwrap()).unwrap();
        let link = Link::new(readmitted.connect(address, None).await.unwrap());
        assert!(matches!(next(&mut send_hello(link, true).await).await, ToAgent::Welcome { .. }));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deposed_leader_redirects_agent() {
    let group = TestCluster::start(3).await;
    let first = group.leader(None).await;
    wait_until_bootstrapped(&group.controls[&first]).await;
    let address = group.controls[&first].hub().rpc_address(first).unwrap();
    let mut agent = hello(&address, false).await;
    assert!(matches!(next(&mut agent).await, ToAgent::Welcome { .. }));
    group.controls[&first].step_down().await.unwrap();
    while !matches!(next(&mut agent).await, ToAgent::Elsewhere { .. }) {}
    assert!(agent.receive::<ToAgent>().await.is_err(), "the former leader closes the connection");
    let second = group.leader(Some(first)).await;
    let address = group.controls[&second].hub().rpc_address(second).unwrap();
    let mut agent = hello(&address, false).await;
    while !matches!(next(&mut agent).await, ToAgent::Welcome { .. }) {}
}
