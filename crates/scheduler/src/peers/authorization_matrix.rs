//! Tests every kind of client against every kind of greeting on the RPC port.

use std::time::{Duration, SystemTime};

use identity::registry::{CertRequest, Claim, Joiner};
use identity::{Ca, Credentials, JoinClient, LIFETIME, Role, Stream, Subject};
use link::{Greeting, Link};

use super::tests::{AUTHORITY, config, empty_membership, hello, identity, inbox};
use super::*;

/// Connects without a certificate.
async fn connect_anonymously(address: &str) -> Stream {
    JoinClient::new(AUTHORITY.fingerprint()).unwrap().connect(address).await.unwrap()
}

/// Returns server 1 with a certificate from `authority` issued at `now`. It trusts the cluster's CA.
fn member(authority: &Ca, now: SystemTime) -> Identity {
    let subject = Subject { cluster: "test".to_owned(), role: Role::Member(1), since: 0 };
    let credentials = authority.issue_credentials(&subject, now).unwrap();
    Identity::new(Credentials::from_pem(&(credentials.to_pem().to_owned() + AUTHORITY.certificate())).unwrap()).unwrap()
}

fn greetings() -> [Greeting<Hello, CertRequest>; 9] {
    let hello = Hello { founders: vec![1, 2, 3], ..hello() };
    let application = |claim| Greeting::Certify(CertRequest { claim, request: String::new() });
    [
        Greeting::Peer(hello),
        Greeting::Agent { protocol: 1, passed_on: None },
        Greeting::Agent { protocol: 1, passed_on: Some(7) },
        Greeting::Stream { ticket: 1, relay: true, passed_on: None },
        Greeting::Stream { ticket: 1, relay: true, passed_on: Some(7) },
        Greeting::Http,
        application(Claim::Invited { invitation: String::new(), joiner: Joiner::Member }),
        application(Claim::Renewal),
        application(Claim::Keys),
    ]
}

/// Describes how the listener classifies `greeting` from this client.
async fn classify(dialler: Option<&Identity>, greeting: &Greeting<Hello, CertRequest>) -> String {
    let listener = Listener::new(config(2, &[(1, String::new()), (3, String::new())]), inbox().0, empty_membership());
    let socket = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap().to_string();
    let client = async {
        let stream = match dialler {
            Some(it) => it.connect(&address, Some(2)).await.unwrap(),
            None => connect_anonymously(&address).await,
        };
        let mut link = Link::new(stream);
        // A rejected client may be disconnected before it sends anything.
        let _ = link.send(greeting).await;
        std::future::pending::<()>().await;
    };
    let accepted = tokio::select! {
        accepted = async { listener.accept(socket.accept().await.unwrap().0).await } => accepted,
        () = client => unreachable!(),
    };
    match accepted {
        Ok(Accepted::Peer(id, _)) => format!("member {id}"),
        Ok(Accepted::Agent { agent, .. }) => format!("agent {agent}"),
        Ok(Accepted::Stream { agent, .. }) => format!("stream of {agent}"),
        Ok(Accepted::Http { member, .. }) => format!("clients of {member}"),
        Ok(Accepted::Certify { .. }) => "applicant".to_owned(),
        Err(ConnectionRejection::Forbidden { .. }) => "-".to_owned(),
        Err(refusal) => refusal.to_string().split(" 20").next().unwrap_or_default().to_owned(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn certificate_determines_allowed_greetings() {
    let now = SystemTime::now();
    let old = now - LIFETIME - Duration::from_hours(1);
    let foreign = Ca::generate("test", now).unwrap();
    let (no, asks) = ("-", "applicant");
    let table = [
        (None, [no, no, no, no, no, no, asks, no, no]),
        (Some(identity(Role::Agent(7))), [no, "agent 7", no, "stream of 7", no, no, asks, asks, no]),
        (Some(identity(Role::Agent(8))), [no, "agent 8", no, "stream of 8", no, no, asks, asks, no]),
        (
            Some(identity(Role::Member(1))),
            ["member 1", no, "agent 7", no, "stream of 7", "clients of 1", asks, asks, asks],
        ),
        (Some(identity(Role::Member(3))), [no, no, "agent 7", no, "stream of 7", "clients of 3", asks, asks, asks]),
        (Some(member(&foreign, now)), ["its certificate was issued by another cluster's CA"; 9]),
        (Some(member(&AUTHORITY, old)), ["its certificate expired at"; 9]),
    ];
    for (dialler, expect) in table {
        for (greeting, expect) in greetings().iter().zip(expect) {
            let taken = classify(dialler.as_ref(), greeting).await;
            assert!(
                taken == expect || expect.len() > 20 && taken.starts_with(expect),
                "{dialler:?}: {greeting:?}: {taken}"
            );
        }
    }
}
