//! Gateways' connections to real servers.

use super::*;
use cluster::Expect;
use imbl::OrdMap;
use model::gateway::{
    Challenge, FromGateway, GATEWAY_TICKET, GatewayInfo, Logouts, Table, TlsCertificate, ToGateway, Traffic,
};

/// A scripted gateway.
struct Gateway {
    link: Link<Stream>,
    table: Table,
    /// 0 while an update is incomplete.
    revision: u64,
}

impl Gateway {
    async fn connect(server: &Control, agent: u64, is_edge: bool, cluster: Option<ClusterId>) -> Self {
        Self::connect_with(server, agent, is_edge, cluster, model::gateway::GATEWAY_PROTOCOL).await
    }

    async fn connect_with(
        server: &Control,
        agent: u64,
        is_edge: bool,
        cluster: Option<ClusterId>,
        protocol: u32,
    ) -> Self {
        let mut link = dial(&server.hub().rpc_address(server.inner.id).unwrap(), agent).await;
        link.send(&Greeting::<()>::Stream { ticket: GATEWAY_TICKET, relay: true, passed_on: None }).await.unwrap();
        let info = GatewayInfo { peer_port: 4801, http_port: is_edge.then_some(80), ..GatewayInfo::default() };
        link.send(&FromGateway::Hello { cluster, info, protocol }).await.unwrap();
        Self { link, table: Table::default(), revision: 0 }
    }

    /// Receives the next message, or `None` if the connection closed.
    async fn next(&mut self) -> Option<ToGateway> {
        tokio::time::timeout(TIMEOUT, self.link.receive_compressed()).await.expect("in time").ok()
    }

    /// Applies updates, without confirming them, until there is a table that satisfies `is_done`.
    async fn wait_for(&mut self, is_done: impl Fn(&Table) -> bool) {
        while self.revision == 0 || !is_done(&self.table) {
            if let ToGateway::Update { revision, update, more } = self.next().await.expect("an open connection") {
                self.table.apply(&update);
                self.revision = if more { 0 } else { revision };
            }
        }
    }
}

async fn deploy_web(control: &Control) {
    let mut spec = model::testing::app("/web", 1);
    spec.policy.add_labels([("EKIDEN_INGRESS_0_HOST", "web.example.com")]);
    spec.policy.add_labels([("EKIDEN_INGRESS_0_TLS", "off")]);
    let command = Command::PutApps { apps: vec![(spec, Expect::Any)], force: false };
    control.submit(Principal::anonymous("test"), command).await.unwrap();
}

async fn approve(control: &Control, agent: u64, approved: bool) {
    control.submit(Principal::anonymous("test"), Command::ApproveEdge { agent, approved }).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn relayed_gateway_follows_the_table_until_the_leader_changes() {
    let group = TestCluster::start(3).await;
    let first = group.leader(None).await;
    let (leader, follower) = (&group.controls[&first], &group.controls[&(first % 3 + 1)]);
    deploy_web(leader).await;
    let mut gateway = Gateway::connect(follower, 7, true, None).await;
    assert_eq!(gateway.next().await, Some(ToGateway::Welcome { cluster: leader.local().cluster() }));
    assert!(leader.local().gateway(7).is_some_and(GatewayInfo::is_edge));
    gateway.wait_for(|_| true).await;
    let (app, service) = gateway.table.services.get_min().cloned().expect("the first table is complete");
    assert_eq!(service.routes.len(), 1);

    let route = service.routes[0].name();
    let traffic = Traffic { app: app.clone(), route, requests: 5, errors: 1, latency: [0; _], active: 2, canary: None };
    let unknown = Traffic { route: "other/".to_owned(), ..traffic.clone() };
    let problems = vec!["port 81 is in use".to_owned()];
    let report = FromGateway::Report {
        traffic: vec![traffic.clone(), unknown],
        problems,
        closed_ports: vec![81],
        logouts: Logouts::default(),
        outcomes: Some(model::outcomes::GatewayOutcomes::default()),
    };
    gateway.link.send(&report).await.unwrap();
    let reported = async {
        while leader.gateway_activity().connected[&7].is_empty() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, reported).await.expect("the report arrives");
    assert_eq!(leader.gateway_activity().traffic.into_values().collect::<Vec<_>>(), [traffic]);
    assert_eq!(leader.gateway_activity().closed_ports[&81], [7]);
    assert!(leader.outcomes().gateways[&7].current().is_some());
    let history = leader.traffic_history(&app, model::Timestamp(0), leader.now().plus_ms(60_000));
    assert!(history.is_some_and(|it| it.since <= leader.now() && it.periods.len() >= 2));

    leader.submit(Principal::anonymous("test"), Command::RemoveApp { app, force: true }).await.unwrap();
    gateway.wait_for(|it| it.services.is_empty()).await;
    leader.step_down().await.unwrap();
    while gateway.next().await.is_some() {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_table_is_current_although_the_shared_encoding_is_older() {
    let group = TestCluster::start(1).await;
    let leader = &group.controls[&group.leader(None).await];
    deploy_web(leader).await;
    let mut first = Gateway::connect(leader, 7, false, None).await;
    first.wait_for(|_| true).await;
    let feed = leader.publisher().feed(leader.publisher().replica().status().term);
    let encoded = feed.encoded_table().await.unwrap();
    let app = encoded.table.services.get_min().unwrap().0.clone();
    leader.submit(Principal::anonymous("test"), Command::RemoveApp { app, force: true }).await.unwrap();
    first.wait_for(|it| it.services.is_empty()).await;

    let mut second = Gateway::connect(leader, 8, false, None).await;
    second.wait_for(|_| true).await;
    assert!(second.table.services.is_empty());
    assert!(Arc::ptr_eq(&encoded, &feed.encoded_table().await.unwrap()));
    drop(encoded);
    let discarded = async {
        while !feed.encoded_table().await.unwrap().table.services.is_empty() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, discarded).await.expect("an unused encoding is discarded");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_table_is_compressed_only_for_gateways_that_accept_it() {
    let group = TestCluster::start(1).await;
    let leader = &group.controls[&group.leader(None).await];
    let apps = (0..100).map(|n| (model::testing::app(&format!("/app-{n}"), 0), Expect::Any)).collect();
    leader.submit(Principal::anonymous("test"), Command::PutApps { apps, force: false }).await.unwrap();
    for protocol in [0, 1] {
        let mut link = dial(&leader.hub().rpc_address(leader.inner.id).unwrap(), 7).await;
        link.send(&Greeting::<()>::Stream { ticket: GATEWAY_TICKET, relay: true, passed_on: None }).await.unwrap();
        link.send(&FromGateway::Hello { cluster: None, info: GatewayInfo::default(), protocol }).await.unwrap();
        let ((_sender, mut receiver), mut table, mut is_compressed) = (link.split(), Table::default(), false);
        while table.services.len() < 100 {
            let frame = tokio::time::timeout(TIMEOUT, receiver.receive_encoded()).await.unwrap().unwrap().bytes;
            let plain = link::decompress(frame.clone()).unwrap();
            is_compressed |= plain != frame;
            if let ToGateway::Update { update, .. } = link::decode(&plain).unwrap() {
                table.apply(&update);
            }
        }
        assert_eq!(is_compressed, protocol == 1);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_gateway_reaches_the_table_without_a_further_change() {
    let group = TestCluster::start(1).await;
    let leader = &group.controls[&group.leader(None).await];
    // Until then, the leader turns agents away, and this one does not retry.
    wait_until_bootstrapped(leader).await;
    let mut agent = hello(&leader.hub().rpc_address(leader.inner.id).unwrap(), false).await;
    let response = next(&mut agent).await;
    assert!(matches!(response, ToAgent::Welcome { .. }), "{response:?}");
    let mut first = Gateway::connect(leader, 99, false, None).await;
    first.wait_for(|it| !it.nodes.is_empty()).await;
    let node = first.table.nodes.get_min().unwrap().1.clone();
    assert_eq!(node.peer_port, None);
    let _second = Gateway::connect(leader, node.agent, false, None).await;
    first.wait_for(|it| it.nodes.values().any(|it| it.peer_port == Some(4801))).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_edges_get_keys_and_a_challenge_waits_for_them() {
    let group = TestCluster::start(1).await;
    let leader = &group.controls[&group.leader(None).await];
    let (publisher, host) = (leader.publisher(), || "web.example.com".to_owned());
    let challenge = Challenge::Http { token: "token".to_owned(), response: "response".to_owned() };
    assert_eq!(
        publisher.publish_challenge(host(), challenge.clone()).await.unwrap_err(),
        "no edge gateway is connected"
    );
    publisher.remove_challenge(&host());
    approve(leader, 1, true).await;
    let mut edge = Gateway::connect(leader, 1, true, None).await;
    let mut inner = Gateway::connect(leader, 2, false, None).await;
    edge.wait_for(|_| true).await;

    let certificate = TlsCertificate { chain: "chain".to_owned(), key: "key".to_owned() };
    publisher.set_certificates(OrdMap::unit(host(), Arc::new(certificate)));
    edge.wait_for(|it| !it.certificates.is_empty()).await;
    let mut published = Box::pin(publisher.publish_challenge(host(), challenge));
    tokio::select! {
        biased;
        result = &mut published => panic!("returned before the edge confirmed: {result:?}"),
        () = edge.wait_for(|it| !it.challenges.is_empty()) => {}
    }
    edge.link.send(&FromGateway::Applied { revision: edge.revision }).await.unwrap();
    published.await.unwrap();

    deploy_web(leader).await;
    inner.wait_for(|it| !it.services.is_empty()).await;
    assert!(inner.table.certificates.is_empty() && inner.table.challenges.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn logouts_reach_every_edge() {
    let group = TestCluster::start(1).await;
    let leader = &group.controls[&group.leader(None).await];
    deploy_web(leader).await;
    let mut edges = Vec::new();
    for agent in [1, 2] {
        approve(leader, agent, true).await;
        let mut edge = Gateway::connect(leader, agent, true, None).await;
        edge.wait_for(|_| true).await;
        let logouts = Logouts::one(agent, u64::MAX);
        let report = FromGateway::Report {
            traffic: Vec::new(),
            problems: Vec::new(),
            closed_ports: Vec::new(),
            logouts,
            outcomes: None,
        };
        edge.link.send(&report).await.unwrap();
        edges.push(edge);
    }
    let has_both = |table: &Table| {
        let Some(encoded) = table.secrets.get(model::gateway::LOGOUTS_KEY) else { return false };
        let logouts: Logouts = rmp_serde::from_slice(&encoded.0).unwrap();
        logouts.contains(1) && logouts.contains(2)
    };
    for edge in &mut edges {
        edge.wait_for(has_both).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn gateway_of_another_cluster_is_rejected() {
    let group = TestCluster::start(1).await;
    let leader = &group.controls[&group.leader(None).await];
    deploy_web(leader).await;
    let other = ClusterId(leader.local().cluster().0 ^ 1);
    let message = Gateway::connect(leader, 1, true, Some(other)).await.next().await;
    assert!(
        matches!(&message, Some(ToGateway::Rejected { reason }) if reason.contains("empty data directory")),
        "{message:?}"
    );
    assert!(leader.local().gateways().is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_edge_gets_keys_only_while_it_is_approved() {
    let group = TestCluster::start(1).await;
    let leader = &group.controls[&group.leader(None).await];
    let mut edge = Gateway::connect(leader, 1, true, None).await;
    assert!(matches!(edge.next().await, Some(ToGateway::Welcome { .. })));
    assert_eq!(edge.next().await, Some(ToGateway::AwaitingApproval));
    approve(leader, 2, true).await;
    let mut witness = Gateway::connect(leader, 2, true, None).await;
    witness.wait_for(|_| true).await;
    let certificate = TlsCertificate { chain: "chain".to_owned(), key: "key".to_owned() };
    leader.publisher().set_certificates(OrdMap::unit("web.example.com".to_owned(), Arc::new(certificate)));
    witness.wait_for(|it| !it.certificates.is_empty()).await;

    for approved in [true, false] {
        approve(leader, 1, approved).await;
        while let Some(message) = edge.next().await {
            assert!(!matches!(message, ToGateway::Update { update, .. } if !update.certificates.is_empty()));
        }
        edge = Gateway::connect(leader, 1, true, None).await;
        edge.wait_for(|_| true).await;
        assert_eq!(edge.table.certificates.len(), usize::from(approved));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_approved_edges_get_user_lists_and_an_outdated_edge_is_reported() {
    let group = TestCluster::start(1).await;
    let leader = &group.controls[&group.leader(None).await];
    approve(leader, 1, true).await;
    let mut edge = Gateway::connect(leader, 1, true, None).await;
    let mut outdated = Gateway::connect_with(leader, 2, true, None, 0).await;
    let set_users = async |users: &str| {
        let path = cluster::PathId::parse("/users").unwrap();
        let sealed = leader.encrypt_secret(&path, &model::Plaintext::new(users.as_bytes())).unwrap();
        let command = Command::SetSecret { path, sealed, restart: false, force: false };
        leader.submit(Principal::anonymous("test"), command).await.unwrap();
    };
    set_users("ada:first").await;
    let mut spec = model::testing::app("/web", 1);
    spec.policy.add_labels([("EKIDEN_INGRESS_0_HOST", "a.example"), ("EKIDEN_INGRESS_0_AUTH_BASIC_SECRET", "users")]);
    let command = Command::PutApps { apps: vec![(spec, Expect::Any)], force: false };
    leader.submit(Principal::anonymous("test"), command).await.unwrap();
    for users in ["ada:first", "ada:second"] {
        set_users(users).await;
        edge.wait_for(|it| it.secrets.get("/users").is_some_and(|list| list.0 == users.as_bytes())).await;
    }

    outdated.wait_for(|it| !it.services.is_empty()).await;
    assert!(outdated.table.secrets.is_empty());
    let report = FromGateway::Report {
        traffic: Vec::new(),
        problems: Vec::new(),
        closed_ports: Vec::new(),
        logouts: Logouts::default(),
        outcomes: None,
    };
    outdated.link.send(&report).await.unwrap();
    let reported = async {
        while leader.gateway_activity().connected[&2].is_empty() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, reported).await.expect("the report arrives");
    assert!(
        leader.gateway_activity().connected[&2][0].contains("too old for the options of routes such as a.example/")
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn use_of_a_sleeping_app_wakes_it_whatever_the_gateways_protocol() {
    for protocol in [0, model::gateway::GATEWAY_PROTOCOL] {
        let group = TestCluster::start(1).await;
        let leader = &group.controls[&group.leader(None).await];
        approve(leader, 7, true).await;
        let mut gateway = Gateway::connect_with(leader, 7, true, None, protocol).await;
        gateway.wait_for(|_| true).await;
        let mut spec = model::testing::app("/web", 1);
        spec.policy.add_labels([("EKIDEN_INGRESS_0_HOST", "web.example.com"), ("EKIDEN_INGRESS_0_TLS", "off")]);
        spec.policy.add_labels([("EKIDEN_AUTOSCALE_MIN", "0"), ("EKIDEN_AUTOSCALE_MAX", "1")]);
        let (app, submit) = (spec.id.clone(), async |it| leader.submit(Principal::Leader, it).await.unwrap());
        let put = submit(Command::PutApps { apps: vec![(spec, Expect::Any)], force: false }).await;
        submit(Command::Cancel { deployment: put.deployment.unwrap() }).await;
        let change = model::SleepChange::Sleep { environments: [].into(), apps: [app.clone()].into() };
        submit(Command::ChangeSleep { change }).await;
        let phase = |table: &Table| table.services.get(&app)?.sleep.as_ref()?.phase;
        gateway.wait_for(|it| phase(it) == Some(model::SleepPhase::Asleep)).await;

        let message = if protocol == 0 {
            let (app, route) = (app.clone(), "web.example.com/".to_owned());
            let traffic =
                vec![Traffic { app, route, requests: 1, errors: 1, latency: [0; _], active: 0, canary: None }];
            FromGateway::Report {
                traffic,
                problems: Vec::new(),
                closed_ports: Vec::new(),
                logouts: Logouts::default(),
                outcomes: None,
            }
        } else {
            FromGateway::Used(model::gateway::Usage { external: [app.clone()].into(), internal: [].into() })
        };
        gateway.link.send(&message).await.unwrap();
        gateway.wait_for(|it| phase(it) == Some(model::SleepPhase::Waking)).await;
    }
}
