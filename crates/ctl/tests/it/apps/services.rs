//! Tests of `ekiden service`, and of `use` in several files and with templates on disk.

use crate::fake::{FakeServer, User};
use serde_json::json;
use std::fs;

fn cluster() -> FakeServer {
    let db = json!({
        "id": "/shop/db",
        "labels": { "EKIDEN_BACKING_SERVICE": "postgres:17" },
        "secrets": { "password": { "source": "/shop/db-password" } },
    });
    let apps = json!({ "apps": [db, { "id": "/shop/web", "dependencies": ["/shop/db"] }] });
    FakeServer::new().on("GET /v2/apps", 200, apps)
}

#[tokio::test]
async fn refuses_to_remove_a_used_service_or_an_ordinary_app() {
    let fake = cluster();
    let used = fake.run_as(&User::default(), "service remove /shop/db --yes").await;
    assert!(used.contains("/shop/db is used by /shop/web") && used.contains("exit 65"), "{used}");
    let ordinary = fake.run_as(&User::default(), "service remove /shop/web --yes").await;
    assert!(ordinary.contains("no service named /shop/web") && ordinary.contains("exit 66"), "{ordinary}");
    assert_eq!(fake.changes().len(), 0);
}

#[tokio::test]
async fn files_share_a_service_unless_their_declarations_conflict() {
    let dir = tempfile::tempdir().unwrap();
    for (app, db) in [("a", "postgres"), ("b", "postgres:16"), ("c", "postgres:17")] {
        let file = format!("project: shop\napps:\n  {app}: {{ image: x, use: {{ db: {db} }} }}\n");
        fs::write(dir.path().join(format!("{app}.yaml")), file).unwrap();
    }
    fs::create_dir_all(dir.path().join(".ekiden/services")).unwrap();
    let template = dir.path().join(".ekiden/services/postgres.yaml");
    fs::write(&template, "\u{feff}image: mirror.example/pg:{version}\r\n").unwrap();
    let fake = FakeServer::new().on("GET /v2/apps?id=/shop/", 200, json!({ "apps": [] }));
    let user = User { dir: dir.path().to_owned(), ..User::default() };

    let conflict = fake.run_as(&user, "deploy b.yaml c.yaml").await;
    assert!(conflict.contains("the one at b.yaml:3 has `version: 16`") && conflict.contains("c.yaml:3:"), "{conflict}");
    assert_eq!(fake.changes().len(), 0);

    fake.run_as(&user, "plan a.yaml b.yaml").await;
    let sent = fake.changes().join("\n");
    assert_eq!((sent.matches("mirror.example/pg:").count(), sent.matches("pg:16").count()), (1, 1), "{sent}");

    fs::write(&template, "imgae: x\n").unwrap();
    let broken = fake.run_as(&user, "validate a.yaml").await;
    assert!(broken.contains("postgres.yaml:1:1") && broken.contains("exit 65"), "{broken}");
}

#[tokio::test]
async fn warns_when_an_app_joins_the_service_of_another_file() {
    let dir = tempfile::tempdir().unwrap();
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    let apps = json!({ "apps": [{ "id": "/db" }, { "id": "/blog", "dependencies": ["/db"] }] });
    for (app, db, warns) in [("wiki", "postgres", true), ("wiki", "postgres:16", true), ("blog", "postgres", false)] {
        fs::write(dir.path().join("ekiden.yaml"), format!("apps: {{ {app}: {{ image: x, use: {{ db: {db} }} }} }}"))
            .unwrap();
        let seen = FakeServer::new().on("GET /v2/apps?id=/", 200, &apps).run_as(&user, "plan").await;
        assert_eq!(seen.contains("warning: /db already belongs to /blog"), warns, "{seen}");
    }
}
