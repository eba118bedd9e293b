//! Tests of the agent's connection to a leader that sends stale assignments.

use crate::common::{RunningAgent, Scheduler, docker_is_available, identity};
use agent::Args;
use identity::Role;
use link::{Greeting, Link};
use model::protocol::{FromAgent, ToAgent};
use model::{NodeId, Timestamp};
use tokio::net::TcpListener;

#[tokio::test(flavor = "multi_thread")]
async fn keeps_sending_heartbeats_while_seeking_new_leader() {
    if !docker_is_available() {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let servers = vec![listener.local_addr().unwrap().to_string()];
    let _agent = RunningAgent::new(Args { servers, ..scheduler.args(dir.path()) });
    let member = identity(Role::Member(1));
    let greeted = async || loop {
        let Ok(stream) = member.accept(listener.accept().await.unwrap().0).await else { continue };
        let mut link = Link::new(stream);
        if let Ok(Greeting::<()>::Agent { .. }) = link.receive().await {
            return link;
        }
    };

    let mut first = greeted().await;
    let (cluster, node) = (scheduler.cluster, NodeId::new("test-node"));
    let welcome = ToAgent::Welcome { cluster, node, alive_every_ms: 1_000, pace: None, gaps: vec![], direct: true };
    first.send(&welcome).await.unwrap();
    for generation in [2, 1] {
        let (assignments, forget, destroy, secrets) = Default::default();
        let time = Timestamp(0);
        let orders = ToAgent::Assign { generation, time, assignments, forget, destroy, more: false, secrets };
        first.send(&orders).await.unwrap();
    }

    // The agent reconnects, and the new connection is never admitted.
    let mut second = std::pin::pin!(greeted());
    let _second = loop {
        tokio::select! {
            biased;
            said = first.receive::<FromAgent>() => drop(said.expect("the first connection stays open until it is replaced")),
            link = &mut second => break link,
        }
    };
    while first.receive::<FromAgent>().await.expect("a heartbeat") != FromAgent::Alive {}
}
