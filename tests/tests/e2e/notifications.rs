//! Sends notifications from real servers to a webhook on loopback.

use crate::harness::ekiden::run_cli;
use crate::harness::world::World;
use crate::harness::{eventually, seconds, web};
use axum::routing::{get, post};
use http::{HeaderMap, StatusCode};
use serde_json::json;
use std::sync::{Arc, Mutex};
use tokio::runtime::Runtime;

#[derive(Debug, Default)]
struct Inbox {
    accepts: bool,
    n_heartbeats: usize,
    /// The IDs of the rejected messages.
    rejected: Vec<String>,
    /// The IDs and bodies of the others.
    accepted: Vec<(String, String)>,
}

/// Returns the URL of a server that fills `inbox`.
fn serve(runtime: &Runtime, inbox: &Arc<Mutex<Inbox>>) -> String {
    let (messages, heartbeats) = (Arc::clone(inbox), Arc::clone(inbox));
    let message = move |headers: HeaderMap, body: String| async move {
        let (mut inbox, id) = (messages.lock().unwrap(), headers["webhook-id"].to_str().unwrap().to_owned());
        if inbox.accepts {
            inbox.accepted.push((id, body));
            StatusCode::OK
        } else {
            inbox.rejected.push(id);
            StatusCode::SERVICE_UNAVAILABLE
        }
    };
    let heartbeat = move || async move { heartbeats.lock().unwrap().n_heartbeats += 1 };
    let router = axum::Router::new().route("/s3cret", post(message)).route("/s3cret/beat", get(heartbeat));
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let url = format!("http://{}/s3cret", listener.local_addr().unwrap());
    runtime.spawn(async move { axum::serve(listener, router).await });
    url
}

#[test]
fn message_and_heartbeat_survive_a_leader_change_and_a_restore() {
    let (runtime, inbox) = (Runtime::new().unwrap(), Arc::<Mutex<Inbox>>::default());
    let (url, mut world) = (serve(&runtime, &inbox), World::<3>::start());
    let wait_for = |what: &str, holds: fn(&Inbox) -> bool| {
        eventually(what, seconds(60), || {
            let inbox = inbox.lock().unwrap();
            if holds(&inbox) { Ok(()) } else { Err(format!("{inbox:?}")) }
        });
    };
    for server in &world.servers {
        eventually("every server responds", seconds(20), || crate::harness::http::get(server.cluster.http, "/ping"));
    }
    let leader = world.leader();
    let cluster = world.servers[(leader + 1) % 3].cluster;
    let file = world.scratch.path("url");
    std::fs::write(&file, format!("{url}\n")).unwrap();
    let (notify, beat) = (format!("--notify=@{}", file.display()), format!("--heartbeat={url}/beat"));
    let set = eventually("the servers accept the settings", seconds(30), || {
        let set = run_cli(&cluster, &["cluster", "settings", "set", &notify, &beat, "--projects=shop"]);
        if set.code == 0 { Ok(set) } else { Err(set.err) }
    });
    assert!(set.err.contains("whsec_") && set.out.contains("resolve after 5 m"), "{set:?}");

    // Without nodes, the deployment fails at its deadline.
    let mut app = web("/shop/web", 1);
    app["labels"] = json!({ "EKIDEN_DEPLOYMENT_DEADLINE": "1" });
    cluster.post("/v2/apps", &app);
    wait_for("the first attempt fails", |inbox| !inbox.rejected.is_empty() && inbox.n_heartbeats > 0);
    let test = run_cli(&cluster, &["notification", "test"]);
    assert!(test.code == 3 && test.err.contains("503"), "{test:?}");
    let (list, audit) = (run_cli(&cluster, &["notification", "list"]), cluster.get("/v3/audit"));
    let log = world.servers[leader].process.log_text();
    assert!(list.out.contains("503") && log.contains("cannot send a notification"), "{list:?}");
    assert!(!format!("{set:?} {test:?} {list:?} {audit} {log}").contains("s3cret"));

    world.servers[leader].process.kill_hard();
    let first = std::mem::replace(&mut *inbox.lock().unwrap(), Inbox { accepts: true, ..Inbox::default() });
    wait_for("the new leader sends both", |inbox| {
        inbox.n_heartbeats > 0 && inbox.accepted.iter().any(|(_, body)| body.contains("deployment.failed"))
    });
    let ids: Vec<String> = inbox.lock().unwrap().accepted.iter().map(|(id, _)| id.clone()).collect();
    assert_eq!(ids.iter().filter(|id| **id == first.rejected[0]).count(), 1, "{ids:?}");

    let snapshot = world.scratch.path("all.snapshot");
    let saved = run_cli(&cluster, &["cluster", "snapshot", "save", &snapshot.display().to_string()]);
    assert_eq!(saved.code, 0, "{saved:?}");
    world.restore(&snapshot);
    let restored = world.servers[0].cluster;
    eventually("the restored cluster reaches the channel", seconds(30), || {
        let test = run_cli(&restored, &["notification", "test", "webhook"]);
        if test.code == 0 { Ok(()) } else { Err(test.err) }
    });
    assert_eq!(run_cli(&restored, &["notification", "remove", "webhook", "--yes"]).code, 0);
    assert_eq!(restored.get("/v3/settings")["notifications"]["channels"], json!([]));
}
