//! How `status`, `doctor`, `explain` and `problem` render the server's problems, and what they do without them.

use crate::fake::wire::*;
use crate::fake::{FakeServer, check};
use serde_json::{Value, json};

fn member(address: &str, status: &str) -> Value {
    let state = json!({
        "id": 1, "version": env!("CARGO_PKG_VERSION"), "time": "2026-11-21T05:24:52.000Z", "clockAheadMs": 0, "term": 3,
        "applied": 42, "behind": 0, "dataDir": "/data", "diskFull": false,
    });
    json!({ "address": address, "status": status, "state": (status != "unreachable").then_some(state) })
}

fn servers(members: &[Value]) -> FakeServer {
    with_apps(members, &[])
}

fn with_apps(members: &[Value], apps: &[Value]) -> FakeServer {
    FakeServer::new()
        .on("GET /ping", 200, "\"pong\"")
        .on("GET /v3/members", 200, json!({ "members": members }))
        .on("GET /v2/leader", 200, json!({ "leader": "a" }))
        .on("GET /v3/nodes", 200, json!({ "nodes": [] }))
        .on("GET /v3/apps", 200, json!({ "apps": apps }))
}

fn cluster(status: u16, list: &Value) -> FakeServer {
    let fake = servers(&[member("a", "leading")]);
    fake.on("GET /v3/problems", status, list).on("GET /v3/problems?refresh=true", status, list)
}

fn lost_node() -> Value {
    let (mut lost, mut data) =
        (problem("node-lost", "n1", "n1 is lost"), problem("data-unreachable", "/db", "/db: no data"));
    let import = json!({ "action": "recover", "description": "import it", "command": "ekiden data import", "canLoseData": true });
    data["fixes"].as_array_mut().unwrap().insert(0, import);
    lost["effects"] = json!([data]);
    lost
}

fn mute() -> Value {
    json!({ "code": "node-lost", "subject": "n1", "until": V2, "reason": "repair", "by": "admin" })
}

#[tokio::test]
async fn doctor_prints_effects_under_their_cause() {
    let mut list = problems(vec![lost_node(), problem("two-servers", "/", "two servers")]);
    list["passed"] = json!({ "apps": "none waiting", "clocks": "in sync", "orphans": "none" });
    let fake = cluster(200, &list);
    check(
        &fake.run("doctor").await,
        "
-- stdout
✓ servers      1 reachable
! members      two servers
               → see `ekiden explain /`
✓ clocks       in sync
✓ versions     all on 0.5.0
✗ nodes        n1 is lost
               → see `ekiden explain n1`
✗ recovery     └ /db: no data
               → import it (this can lose data); see `ekiden explain /db`
✓ orphans      none
✓ apps         none waiting
-- stderr
error: found 2 problems
-- exit 1
",
    );
    let wrong = fake.run("doctor -o jsonpath=$[?@.status=='wrong']").await;
    let released = r#"{"check":"nodes","status":"wrong","what":"n1 is lost","remedy":"see `ekiden explain n1`","#;
    assert!(wrong.contains(released), "{wrong}");
}

#[tokio::test]
async fn status_never_prints_a_destructive_command_without_its_warning() {
    let seen = cluster(200, &problems(vec![lost_node()])).run("status").await;
    assert!(seen.contains("└ /db") && seen.contains("/db: import it (this can lose data)"), "{seen}");
    assert!(!seen.contains("ekiden data import"), "{seen}");
}

#[tokio::test]
async fn a_long_message_follows_the_table_of_status() {
    let message = "error".repeat(60);
    let seen = cluster(200, &problems(vec![problem("store-unreadable", "/", &message)])).run("status").await;
    let (table, notes) = seen.split_once("-- stderr").unwrap();
    assert!(table.lines().all(|row| row.len() < 160) && notes.contains(&message), "{seen}");
}

#[tokio::test]
async fn only_notices_and_muted_problems_leave_the_status_green() {
    let lost = problem("node-lost", "n1", "n1 is lost");
    let mut muted = lost.clone();
    muted["mute"] = mute();
    let unknown = json!({ "check": "data", "codes": [], "subject": lost["subject"], "reason": "no report" });
    for (field, entry, is_green) in [
        ("problems", problem("no-nodes", "/", "no nodes"), true),
        ("problems", muted, true),
        ("problems", problem("gateway-down", "n1", "not connected"), false),
        ("pending", lost, false),
        ("notChecked", unknown, false),
    ] {
        let mut list = problems(Vec::new());
        list[field] = json!([entry]);
        let fake = cluster(200, &list);
        let (status, doctor) = (fake.run("status").await, fake.run("doctor").await);
        assert_eq!(status.contains("Nothing needs attention"), is_green, "{status}");
        assert!(doctor.contains("\n! ") && doctor.ends_with("-- exit 0\n"), "{doctor}");
    }
}

#[tokio::test]
async fn an_older_server_still_yields_failing_apps_and_what_was_not_checked() {
    let missing = json!({ "message": "URI not found" });
    let fake = with_apps(&[member("a", "leading")], &[summary("/db", "crash-looping", "exit code 1", [1, 0, 0])])
        .on("GET /v3/problems", 404, &missing)
        .on("GET /v3/problems?refresh=true", 404, &missing);
    for (line, exit_code) in [("status", 0), ("doctor", 1), ("problem list", 0)] {
        let seen = fake.run(line).await;
        assert!(seen.contains("crash-looping: exit code 1") && seen.contains("not checked: backups"), "{seen}");
        assert!(seen.ends_with(&format!("-- exit {exit_code}\n")), "{seen}");
    }
}

#[tokio::test]
async fn doctor_asks_another_server_if_the_first_is_cut_off() {
    let isolated = servers(&[member("a", "leaderless"), member("b", "unreachable"), member("c", "unreachable")]);
    let missing = json!({ "message": "URI not found" });
    let majority = servers(&[member("a", "unreachable"), member("b", "leading"), member("c", "following")]).on(
        "GET /v3/problems?refresh=true",
        404,
        &missing,
    );
    let seen = crate::fake::User::default().run(&format!("{},{}", isolated.url(), majority.url()), "doctor").await;
    assert!(seen.contains("a is unreachable") && !seen.contains("without a majority"), "{seen}");
}

#[tokio::test]
async fn doctor_diagnoses_a_cluster_without_a_leader() {
    let (mut full, mut late) = (member("a", "leaderless"), member("a", "leaderless"));
    (full["state"]["diskFull"], late["state"]["time"]) = (json!(true), json!("2026-11-21T05:24:45.000Z"));
    let minority = vec![member("a", "leaderless"), member("b", "unreachable"), member("c", "unreachable")];
    for (members, expected) in [
        (minority, ["✗ members      b is unreachable", "1 of 3 reachable: without a majority"]),
        (vec![full], ["✗ members      there is no leader", "✗ disks        the disk of a is full"]),
        (vec![late], ["there is no leader", "! clocks       the clock of this host is 7.0 s ahead"]),
    ] {
        let seen = servers(&members).run("doctor").await;
        assert!(expected.iter().all(|line| seen.contains(line)) && seen.ends_with("-- exit 1\n"), "{seen}");
    }
}

#[tokio::test]
async fn doctor_tries_the_public_ports_of_edges() {
    let (open, refusing) =
        (std::net::TcpListener::bind("127.0.0.1:0").unwrap(), tokio::net::TcpSocket::new_v4().unwrap());
    refusing.bind(([127, 0, 0, 1], 0).into()).unwrap();
    for (address, expected) in [(open.local_addr(), "✓ edges"), (refusing.local_addr(), "! edges")] {
        let (http_port, address) = (Some(address.unwrap().port()), "127.0.0.1".to_owned());
        let edge = ::wire::v3::Gateway { edge: true, connected: true, http_port, address, ..Default::default() };
        let fake = servers(&[member("a", "leading")]).on("GET /v3/gateways", 200, json!({ "gateways": [edge] }));
        let seen = fake.run("doctor").await;
        assert!(seen.contains(expected), "{seen}");
    }
}

#[tokio::test]
async fn a_mute_needs_a_reason_an_end_and_one_subject() {
    let mut list = problems(vec![lost_node(), problem("app-down", "/a", ""), problem("app-down", "/b", "")]);
    list["mutes"] = json!([mute()]);
    let unmute = "DELETE /v3/problems/mutes?code=node-lost&subject=n1";
    let fake = cluster(200, &list).on("POST /v3/problems/mutes", 200, mute()).on(unmute, 204, "");
    for (arguments, exit_code) in [
        ("mute app-down --ttl 1h --reason repair", 64),
        ("mute two-servers --ttl 1h --reason repair", 66),
        ("mute node-lost --ttl 1h --reason repair", 0),
        ("unmute node-lost", 0),
    ] {
        let seen = fake.run(&format!("problem {arguments}")).await;
        assert!(seen.ends_with(&format!("-- exit {exit_code}\n")), "{arguments}: {seen}");
    }
    let sent = r#"POST /v3/problems/mutes {"code":"node-lost","subject":"n1","reason":"repair","for":"1h"}"#;
    assert_eq!(fake.changes(), [sent, unmute]);
    for option in ["--ttl=1h", "--reason=repair"] {
        ctl::client_cli("ekiden").try_get_matches_from(["ekiden", "problem", "mute", "node-lost", option]).unwrap_err();
    }
}

#[tokio::test]
async fn every_code_is_explained_without_a_cluster() {
    let fake = FakeServer::new();
    for kind in ::wire::problem_kinds::Kind::ALL {
        let page = fake.run(&format!("explain {}", kind.code())).await;
        assert!(page.contains("\n## Fix\n") && page.ends_with("-- exit 0\n"), "{page}");
    }
    assert!(fake.requests().is_empty());
}
