//! Changes of a PostgreSQL service's image.

use super::cli_versions::{
    DB, by_cli, changed, created_by, created_by_own_server, deploy, finish, send, spec, with_keys,
};
use crate::tests::harness::TestApi;
use cluster::{SORT_ORDER_TEMPLATE, Termination, TerminationKind};
use model::protocol::ObservedState;
use serde_json::{Value, json};

#[tokio::test]
async fn rejects_an_image_whose_name_shows_another_c_library() {
    for (first, second, is_rejected) in [
        ("postgres:17", "postgres:17-alpine", true),
        ("mirror.test/pg:17.2", "mirror.test/pg:17.2-alpine3.21", true),
        ("postgres:17", "postgis/postgis:17-3.5-alpine", true),
        ("pgvector/pgvector:pg17-trixie", "postgres:17-alpine", true),
        ("postgres:17-alpine", "timescale/timescaledb:latest-pg17", false),
        ("postgres:17-bookworm", "postgres:17-trixie", false),
    ] {
        for (from, to) in [(first, second), (second, first)] {
            let world = created_by(&with_keys(&format!("image: '{from}'"))).await;
            let response = send(&world, json!({ "apps": with_keys(&format!("image: '{to}'")), "force": true })).await;
            assert_eq!(response.json()["code"] == "E0233", is_rejected, "{from} to {to}: {}", response.text);
            assert_eq!(spec(&world, DB).run.image, if is_rejected { from } else { to });
        }
    }
}

#[tokio::test]
async fn a_user_can_allow_another_order_but_a_rollback_does_not() {
    let world = created_by(&by_cli()[2]).await;
    let allowed = "version: 17-alpine, env: { ON_SORT_ORDER_CHANGE: reindex }";
    let replicated = send(&world, json!({ "apps": with_keys(&format!("{allowed}, replicas: 2")) })).await;
    assert_eq!(replicated.json()["code"], "E0233");
    deploy(&world, &with_keys(allowed)).await;
    assert_eq!(world.call("POST /v3/apps/shop/db/rollback", json!({})).await.json()["code"], "E0233");
}

#[tokio::test]
async fn a_moved_tag_gets_the_template_that_checks_it_and_keeps_it_in_a_rollback() {
    for apps in by_cli() {
        let world = created_by_own_server(&apps).await;
        world.fake.set_image("postgres:17", "sha256:2");
        finish(&world, &send(&world, json!({ "apps": apps, "refresh": true })).await);
        assert!(spec(&world, DB).command_revision() >= Some(SORT_ORDER_TEMPLATE));
        finish(&world, &world.call("POST /v3/apps/shop/db/rollback", json!({})).await);
        let db = spec(&world, DB);
        assert!(db.run.digests["postgres:17"] == "sha256:1" && db.command_revision() >= Some(SORT_ORDER_TEMPLATE));
    }
}

/// Lets the database's old instance stop, and its new one refuse the image.
fn refuse_image(world: &TestApi) {
    for _ in 0..3 {
        world.fake.plan();
        for instance in world.fake.state().instances().filter(|instance| instance.app.as_str() == DB) {
            if instance.is_desired() {
                let end = Termination { kind: TerminationKind::Failed, exit_code: Some(78), message: String::new() };
                return world.fake.report(instance, ObservedState::Ended(end));
            }
            world.fake.report(instance, ObservedState::Removed);
        }
    }
    panic!("no new instance");
}

#[tokio::test]
async fn a_refused_image_is_rolled_back_at_once_and_only_once() {
    for (cli, apps) in by_cli().iter().enumerate() {
        let world = created_by_own_server(apps).await;
        let before = spec(&world, DB);
        let apps = changed(apps, DB, |db| db["container"]["docker"]["image"] = json!("own:1"));
        let id = send(&world, json!({ "apps": apps })).await.json()["id"].as_str().unwrap().to_owned();
        refuse_image(&world);
        let ended = world.call(&format!("GET /v3/deployments/{id}"), Value::Null).await;
        assert!(ended.text.contains("E0233") && ended.json()["exitCode"] != 0, "{}", ended.text);
        assert!(ended.text.contains("a database refused an image with another sort order"), "{}", ended.text);
        assert_eq!(spec(&world, DB), before, "{cli}");
        refuse_image(&world);
        assert_eq!(spec(&world, DB), before, "{cli}");
    }
}
