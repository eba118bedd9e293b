//! Short app names in a directory with an app file, and the prefixes of log lines.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check};
use serde_json::json;

/// A cluster with these apps and groups.
fn cluster(apps: &[&str], groups: &[&str]) -> FakeServer {
    let mut fake = FakeServer::new();
    for id in ["/web", "/shop/web"] {
        for (path, exists) in [("/v3/apps", apps.contains(&id)), ("/v2/groups", groups.contains(&id))] {
            let body = if exists { summary(id, "running", "", [1, 1, 1]) } else { json!({ "message": "no" }) };
            fake = fake.on(&format!("GET {path}{id}"), if exists { 200 } else { 404 }, body);
        }
    }
    fake
}

#[tokio::test]
async fn a_name_is_resolved_within_the_project_unless_it_is_an_id() {
    let dir = tempfile::tempdir().expect("create temp dir");
    std::fs::write(dir.path().join("ekiden.yaml"), "project: shop\napps: { web: { image: web } }\n")
        .expect("write file");
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    for (apps, groups, line, expect) in [
        (&["/shop/web"][..], &[][..], "logs web", "GET /v3/logs?group=/shop/web"),
        (&["/shop/web"], &[], "logs", "GET /v3/logs?group=/shop"),
        (&["/shop/web"], &[], "restart web", "POST /v2/apps/shop/web/restart"),
        (&["/shop/web"], &[], "app restart web", "POST /v2/apps/shop/web/restart"),
        (&["/shop/web"], &[], "task list web", "GET /v2/apps/shop/web/tasks"),
        (&["/shop/web"], &[], "app restart /web", "POST /v2/apps/web/restart"),
        (&["/shop/web", "/web"], &[], "app restart web", "POST /v2/apps/web/restart"),
        (&["/shop/web"], &["/web"], "logs web", "GET /v3/logs?group=web"),
        (&["/shop/web"], &["/web"], "app restart web", "POST /v2/apps/shop/web/restart"),
        (&[], &[], "app restart web", "POST /v2/apps/web/restart"),
    ] {
        let fake = cluster(apps, groups);
        fake.run_as(&user, line).await;
        assert_eq!(fake.requests().last().map(String::as_str), Some(expect), "{line} with {apps:?} {groups:?}");
    }
}

#[tokio::test]
async fn log_lines_of_a_group_start_with_the_app_name() {
    let line = json!({ "time": V1, "app": "/shop/web", "instance": "shop_web.1-abc", "node": "n", "stream": "stdout", "text": "a\tb\u{1b}" });
    let events = format!("event: lines\ndata: {}\n\n", json!({ "lines": [line] }));
    for (id, prefix) in [("/shop", "web abc"), ("/", "shop/web abc"), ("/shop/web", "abc")] {
        let fake = FakeServer::new().on(&format!("GET /v3/logs?group={id}"), 200, &events);
        check(&fake.run(&format!("logs {id}")).await, &format!("-- stdout\n{prefix} a\tb\\u{{1b}}\n-- exit 0\n"));
    }
}
