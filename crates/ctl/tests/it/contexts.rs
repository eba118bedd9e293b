//! Tests of contexts and TLS connections.

use crate::fake::{FakeServer, User, check};
use serde_json::json;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer};

/// Returns the path of a test certificate: the CA, or its server certificate for `localhost`.
fn certificate(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../agent/src/fetch/testdata").join(name)
}

/// Starts a TLS-terminating proxy in front of `fake` and returns its URL.
async fn tls_proxy(fake: &FakeServer) -> String {
    let certificates = CertificateDer::pem_file_iter(certificate("server.pem")).unwrap();
    let certificates = certificates.collect::<Result<Vec<_>, _>>().unwrap();
    let key = PrivateKeyDer::from_pem_file(certificate("server.key")).unwrap();
    let config = ServerConfig::builder_with_provider(Arc::new(ring::default_provider()));
    let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
    let acceptor = TlsAcceptor::from(Arc::new(config.with_single_cert(certificates, key).unwrap()));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let upstream = fake.url().trim_start_matches("http://").to_owned();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let (acceptor, upstream) = (acceptor.clone(), upstream.clone());
            tokio::spawn(async move {
                let Ok(mut stream) = acceptor.accept(stream).await else { return };
                let mut upstream = TcpStream::connect(upstream).await.expect("the fake server is listening");
                let _ = tokio::io::copy_bidirectional(&mut stream, &mut upstream).await;
            });
        }
    });
    format!("https://localhost:{port}")
}

#[tokio::test]
async fn trusts_server_with_custom_ca() {
    let fake = FakeServer::new().on("GET /v2/tasks", 200, json!({ "tasks": [] }));
    let url = tls_proxy(&fake).await;
    let ca = certificate("ca.pem");
    let seen = User::default().run(&url, &format!("task list --ca-file {}", ca.display())).await;
    check(&seen, "-- stderr\nNo tasks. `ekiden status` shows why an app has none.\n-- exit 0\n");
    let unknown = User::default().run(&url, "task list").await.replace(&url, "https://fake");
    assert!(
        unknown.contains("error: cannot verify the server's certificate: its certificate was issued by an unknown CA"),
        "{unknown}"
    );
    assert!(unknown.contains("For a different CA, use --ca-file\n") && unknown.ends_with("-- exit 69\n"), "{unknown}");
    let wrong = User::default().run(&url, "task list --ca-file /nowhere.pem").await;
    assert!(wrong.contains("error: invalid CA file /nowhere.pem") && wrong.ends_with("-- exit 64\n"), "{wrong}");
}

#[tokio::test]
async fn context_add_confirms_unknown_ca_once() {
    let dir = tempfile::tempdir().unwrap();
    let url = tls_proxy(&FakeServer::new().on("GET /v2/tasks", 200, json!({ "tasks": [] }))).await;
    let add = format!("context add prod {url}");
    let job = User { dir: dir.path().to_owned(), ..User::default() };
    for line in [&add, &format!("{add} --yes")] {
        let refused = job.run("", line).await;
        assert!(refused.contains("issued by an unknown CA") && refused.ends_with("exit 69\n"), "{refused}");
    }
    let person = |response: &str| User { stdin: format!("{response}\n"), dir: job.dir.clone(), ..User::at_terminal() };
    let no = person("n").run("", &add).await;
    assert!(no.contains("print the same fingerprint? [y/N] ") && no.ends_with("exit 69\n"), "{no}");
    let yes = person("y").run("", &add).await;
    assert!(yes.ends_with("-- exit 0\n"), "{yes}");
    check(
        &job.run("", "task list").await,
        "-- stderr\nNo tasks. `ekiden status` shows why an app has none.\n-- exit 0\n",
    );

    let fingerprint = no.split("with the fingerprint ").nth(1).and_then(|it| it.get(..32)).expect("a fingerprint");
    let named = job.run("", &format!("{add} --force --ca-fingerprint {fingerprint}")).await;
    check(&named, "-- exit 0\n");
    let other = job.run("", &format!("{add} --force --ca-fingerprint {}", "0".repeat(32))).await;
    assert!(other.contains("cannot verify the server's certificate") && other.ends_with("exit 69\n"), "{other}");
}

#[tokio::test]
async fn reads_events_through_tls_proxy_when_leader_is_unreachable() {
    let event = json!({ "type": "a", "at": "x", "message": "y" });
    let event = format!("event: a\r\nid: 4-0-0\r\ndata: {event}\r\n\r\n");
    let leader = FakeServer::new();
    let location = format!("{}/v3/events", leader.url());
    let fake = FakeServer::new().redirects_once("GET /v3/events", &location).on("GET /v3/events", 200, event);
    let url = tls_proxy(&fake).await;
    let seen = User::default().run(&url, &format!("events --ca-file {}", certificate("ca.pem").display())).await;
    check(&seen, "-- stdout\nx  a  y\n-- exit 0\n");
    assert!(leader.requests().is_empty(), "a redirect from HTTPS to HTTP must not be followed");
}

#[tokio::test]
async fn manages_named_contexts() {
    let dir = tempfile::tempdir().unwrap();
    let (dev, prod) = (FakeServer::new(), FakeServer::new().on("GET /v2/tasks", 200, json!({ "tasks": [] })));
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    let run = async |user: &User, line: &str| {
        user.run("", line).await.replace(dev.url(), "http://dev").replace(prod.url(), "http://prod")
    };
    check(
        &run(&user, "context list").await,
        "-- stderr\nNo contexts. Create one with `ekiden context add NAME URL`.\n-- exit 0\n",
    );
    check(
        &run(&user, &format!("context add dev {}", dev.url())).await,
        "-- stderr\nswitched to context dev\n-- exit 0\n",
    );
    check(&run(&user, &format!("context add prod {}", prod.url())).await, "-- exit 0\n");
    check(
        &run(&user, &format!("context add prod {}", dev.url())).await,
        "
-- stderr
error: context `prod` already exists
  hint: use `--force` to overwrite it
-- exit 6
",
    );
    check(
        &run(&user, "context list -o csv").await,
        "
-- stdout
name,url,ca,note
dev,http://dev,-,current
prod,http://prod,-,
-- exit 0
",
    );
    check(
        &run(&user, "task list --context prod").await,
        "-- stderr\nNo tasks. `ekiden status` shows why an app has none.\n-- exit 0\n",
    );
    let by_name = User { vars: vec![("EKIDEN_CONTEXT", "prod".to_owned())], ..user.clone() };
    check(
        &run(&by_name, "task list").await,
        "-- stderr\nNo tasks. `ekiden status` shows why an app has none.\n-- exit 0\n",
    );
    check(
        &run(&by_name, "context use prod").await,
        "-- stderr\nswitched to context prod (http://prod)\nwarning: EKIDEN_CONTEXT is set and takes precedence\n-- exit 0\n",
    );
    check(
        &run(&user, "task list").await,
        "-- stderr\nNo tasks. `ekiden status` shows why an app has none.\n-- exit 0\n",
    );
    check(
        &run(&user, "task list --context prd").await,
        "-- stderr\nerror: context `prd` not found\n  hint: did you mean `prod`?\n-- exit 66\n",
    );
    check(&run(&user, "context remove prod").await, "-- exit 0\n");
    check(&run(&user, "context list -o name").await, "-- stdout\ndev\n-- exit 0\n");
}

#[tokio::test]
async fn replacing_a_context_keeps_its_token_only_for_the_same_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    let saved = || std::fs::read_to_string(dir.path().join("ekiden/contexts.yaml")).unwrap();
    let (one, other) = (FakeServer::new(), FakeServer::new());
    user.run("", &format!("context add prod {} --token-file key", one.url())).await;
    let seen = user.run("", &format!("context add prod {}/ --force", one.url())).await;
    assert!(seen.contains("keeps its token") && saved().contains("token_file"), "{seen}");
    let seen = user.run("", &format!("context add prod {} --force", other.url())).await;
    assert!(seen.contains("warning: ") && seen.contains("--token-file ") && !saved().contains("token_file"), "{seen}");
}
