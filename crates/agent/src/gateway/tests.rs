//! Tests the client against a mock gateway.

use super::*;
use identity::{Ca, Credentials, Role, Subject};
use model::ClusterId;
use std::os::unix::fs::PermissionsExt;
use std::time::SystemTime;
use tokio::net::UnixListener;
use tokio::sync::mpsc;

fn credentials(ca: &Ca) -> Credentials {
    let subject = Subject { cluster: "test".to_owned(), role: Role::Agent(7), since: 0 };
    ca.issue_credentials(&subject, SystemTime::now()).unwrap()
}

fn instance() -> InstanceId {
    InstanceId::derive(ClusterId(1), 1, 1)
}

/// Starts a client that has one instance to drain.
fn start(socket: &Path, identity: Identity) -> mpsc::UnboundedReceiver<Input> {
    let (send, inputs) = mpsc::unbounded_channel();
    let state = LocalState { instances: Some(Vec::new()), drains: [(instance(), 30_000)].into() };
    let client = Client {
        socket: socket.to_owned(),
        node: NodeId::new("n1"),
        identity,
        servers: vec!["127.0.0.1:4800".to_owned()],
        known: watch::channel(ClusterInfo::default()).1,
        state: watch::channel(state).1,
        send: move |it| drop(send.send(it)),
    };
    tokio::spawn(client.run());
    inputs
}

async fn next(link: &mut Link<UnixStream>) -> AgentToGateway {
    timeout(Duration::from_mins(1), link.receive()).await.unwrap().unwrap()
}

#[tokio::test]
async fn repeats_a_drain_after_a_reconnect_and_sends_renewed_credentials() {
    let (dir, ca) = (tempfile::tempdir().unwrap(), Ca::generate("test", SystemTime::now()).unwrap());
    let (socket, identity) = (dir.path().join("gateway.sock"), Identity::new(credentials(&ca)).unwrap());
    let listener = UnixListener::bind(&socket).unwrap();
    let mut inputs = start(&socket, identity.clone());
    let accept = async || {
        let mut link = Link::new(listener.accept().await.unwrap().0);
        assert!(matches!(next(&mut link).await, AgentToGateway::Configure { .. }));
        assert_eq!(next(&mut link).await, AgentToGateway::Instances(Vec::new()));
        assert_eq!(next(&mut link).await, AgentToGateway::Drain { instance: instance(), timeout_ms: 30_000 });
        link
    };
    drop(accept().await);
    let mut link = accept().await;
    assert!(inputs.is_empty(), "a disconnect does not end the drain");
    link.send(&GatewayToAgent::Drained { instance: instance() }).await.unwrap();
    assert_eq!(inputs.recv().await, Some(Input::Drained { instance: instance() }));

    let renewed = credentials(&ca);
    let pem = renewed.to_pem().to_owned();
    identity.renew(renewed).unwrap();
    assert!(matches!(next(&mut link).await, AgentToGateway::Configure { credentials, .. } if credentials == pem));
}

#[tokio::test(start_paused = true)]
async fn ends_a_drain_if_the_gateway_stays_away() {
    let (dir, ca) = (tempfile::tempdir().unwrap(), Ca::generate("test", SystemTime::now()).unwrap());
    let began = Instant::now();
    let mut inputs = start(&dir.path().join("gateway.sock"), Identity::new(credentials(&ca)).unwrap());
    assert_eq!(inputs.recv().await, Some(Input::Drained { instance: instance() }));
    assert!((RECONNECT_GRACE..=RECONNECT_GRACE + RETRY_MAX).contains(&began.elapsed()));
}

#[test]
fn detects_a_socket_directory_that_any_user_could_create() {
    let root = tempfile::tempdir().unwrap();
    let socket = root.path().join("gateway/gateway.sock");
    std::fs::create_dir(socket.parent().unwrap()).unwrap();
    for (mode, is_shared) in [(0o755, false), (0o1777, true)] {
        std::fs::set_permissions(root.path(), std::fs::Permissions::from_mode(mode)).unwrap();
        assert_eq!(is_in_shared_directory(&socket).unwrap(), is_shared);
    }
}
