//! Tests of `ekiden init` with a Compose file and with a template.

mod compose_files;
mod projects;

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check, check_started};
use serde_json::json;
use std::fs;
use tempfile::TempDir;

/// Returns a user in a temporary directory with this Compose file.
fn user(text: &str) -> (TempDir, User) {
    let dir = tempfile::tempdir().expect("create temp dir");
    fs::write(dir.path().join("compose.yaml"), text).expect("write file");
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    (dir, user)
}

const COMPOSE: &str = "\
name: demo
services:
  web:
    image: ekiden-demo:1
    ports: [8080]
";

#[tokio::test]
async fn imports_and_deploys_compose_file() {
    let (_dir, user) = user(COMPOSE);
    check(
        &user.run("", "init --from compose.yaml").await,
        "
-- stderr
wrote ekiden.yaml with 1 app; deploy it with `ekiden deploy --wait`
-- exit 0
",
    );
    let fake = FakeServer::new()
        .once("GET /v2/apps/demo/web", 404, json!({ "message": "App '/demo/web' does not exist" }))
        .on("GET /v2/apps/demo/web", 200, single(&app("/demo/web", 1, V2)))
        .on("POST /v3/deploy?strict=true", 202, deployed(&[]));
    check_started(&fake.run_as(&user, "deploy").await, "/demo/web  created");
    check(
        &fake.changes().join("\n"),
        r#"
POST /v3/deploy?strict=true {"takeOver":true,"apps":[{"id":"/demo/web","mem":128,"resourceLimits":{"mem":"unlimited"},"container":{"docker":{"parameters":[{"key":"hostname","value":"web"}],"image":"ekiden-demo:1"},"type":"DOCKER","portMappings":[{"name":"http","containerPort":8080,"hostPort":0}]},"cpus":0.1,"networks":[{"mode":"container/bridge"}],"labels":{"EKIDEN_RUNTIME_ENV":"none"}}]}"#,
    );
    let again = user.run("", "init --from compose.yaml").await;
    assert!(again.contains("ekiden.yaml already exists") && again.ends_with("-- exit 6\n"), "{again}");
}

#[tokio::test]
async fn what_cannot_work_fails_the_import_unless_it_is_skipped() {
    let (dir, user) = user(&format!("{COMPOSE}    privileged: true\n    gpus: all\n"));
    let seen = user.run("", "init --from compose.yaml").await;
    for expected in [
        "compose.yaml cannot run on Ekiden because of 2 problems; nothing was written",
        "compose.yaml:6:5: services.web.privileged: it gives full control of the node; if an operator",
        "compose.yaml:7:5: services.web.gpus: GPUs are not scheduled",
        "--skip-unsupported",
        "-- exit 65\n",
    ] {
        assert!(seen.contains(expected), "{seen}");
    }
    assert!(!dir.path().join("ekiden.yaml").exists());
    let seen = user.run("", "init --from compose.yaml --skip-unsupported").await;
    assert!(seen.contains("✗ compose.yaml:6:5: services.web.privileged was skipped"), "{seen}");
    assert!(fs::read_to_string(dir.path().join("ekiden.yaml")).unwrap().contains("# `gpus` was skipped"));
}

#[tokio::test]
async fn dry_run_reports_every_key() {
    let (dir, user) = user(COMPOSE);
    fs::write(dir.path().join("compose.override.yaml"), "services: {}\n").unwrap();
    let seen = user.run("", "init --from compose.yaml --dry-run").await;
    assert!(seen.contains("✗ compose.override.yaml is not read"), "{seen}");
    assert!(seen.starts_with("-- stdout\n# Generated from compose.yaml"), "{seen}");
    assert!(seen.contains("✓ compose.yaml:4:5: services.web.image\n"), "{seen}");
    assert!(!dir.path().join("ekiden.yaml").exists());
    check(
        &user.run("", "init --from gone.yaml").await,
        "-- stderr\nerror: cannot read gone.yaml: No such file or directory (os error 2)\n-- exit 66\n",
    );
}

#[tokio::test]
async fn printed_commands_quote_their_paths() {
    let (_dir, user) = user(COMPOSE);
    let seen = user.run("", "init --template worker it's --name hello").await;
    assert!(seen.contains(r"  cd 'it'\''s' && ekiden deploy"), "{seen}");
    let seen = user.run("", "init --from compose.yaml --file a;b.yaml").await;
    assert!(seen.contains("`ekiden deploy 'a;b.yaml' --wait`"), "{seen}");
}

#[tokio::test]
async fn template_is_created_once_and_updated_later() {
    let (dir, user) = user(COMPOSE);
    let shown = user.run("", "init --template worker hello --dry-run").await;
    assert!(shown.contains("hello/worker.mjs  ") && shown.contains("\n  | # The program needs"), "{shown}");
    assert!(!dir.path().join("hello").exists());
    check(
        &user.run("", "init --template worker hello --ci jenkins").await,
        "
-- stderr
wrote 7 files; README.md describes them. To run the app:
  cd hello && ekiden deploy --wait
-- exit 0
",
    );
    check(
        &user.run("", "validate hello/ekiden.yaml").await,
        "-- stderr\n✓ hello/ekiden.yaml  1 app: /hello/worker\na deploy would build /hello/worker from `hello`, without a registry\n-- exit 0\n",
    );
    check(&user.run("", "init --update hello").await, "-- stderr\nalready up to date\n-- exit 0\n");

    // Simulate a project that an earlier release generated and the user has edited since.
    let file = |name: &str| dir.path().join("hello").join(name);
    let lock = fs::read_to_string(file(".ekiden-template.json")).unwrap();
    fs::write(
        file(".ekiden-template.json"),
        lock.replace("node:lts-slim", "node:18-slim").replace("cpus: 0.1", "cpus: 1"),
    )
    .unwrap();
    let text = fs::read_to_string(file("Dockerfile")).unwrap();
    fs::write(file("Dockerfile"), text.replace("node:lts-slim", "node:18-slim").replace("USER node", "USER 1000"))
        .unwrap();
    let text = fs::read_to_string(file("ekiden.yaml")).unwrap();
    fs::write(file("ekiden.yaml"), text.replace("cpus: 0.1", "cpus: 2")).unwrap();
    check(
        &user.run("", "init --update hello --ci github").await,
        "
-- stderr
.github/workflows/deploy.yml  updated
Dockerfile  updated
Jenkinsfile  removed, because the template no longer has it
README.md  updated
ekiden.yaml  has conflicts
error: ekiden.yaml is in conflict: you and the template changed the same lines
  hint: resolve the `<<<<<<<` markers: your lines come first, and the template's follow `=======`
-- exit 6
",
    );
    let text = fs::read_to_string(file("Dockerfile")).unwrap();
    assert!(text.contains("FROM node:lts-slim") && text.contains("USER 1000"), "{text}");
    let text = fs::read_to_string(file("ekiden.yaml")).unwrap();
    assert!(
        text.contains("<<<<<<< ours\n    cpus: 2\n") && text.contains("=======\n    cpus: 0.1\n>>>>>>> theirs"),
        "{text}"
    );
    check(&user.run("", "init --update hello").await, "-- stderr\nalready up to date\n-- exit 0\n");

    let again = user.run("", "init --template backend hello").await;
    assert!(again.contains("nothing was written") && again.ends_with("-- exit 6\n"), "{again}");
    let wrong = user.run("", "init --template backend --name My.App other").await;
    assert!(wrong.contains("`My.App` is not a valid app name") && wrong.ends_with("-- exit 64\n"), "{wrong}");
}

#[tokio::test]
async fn writes_the_missing_dockerfile_of_an_existing_app_file() {
    let dir = tempfile::tempdir().unwrap();
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    let text = "version: 2\napps: { web: { build: ., ports: { http: 7123 } } }\n";
    fs::write(dir.path().join("ekiden.yaml"), text).unwrap();
    fs::write(dir.path().join("index.html"), "hello").unwrap();
    let seen = user.run("", "validate").await;
    assert!(seen.contains("run `ekiden init`"), "{seen}");
    let seen = user.run("", "init").await;
    assert!(seen.contains("wrote Dockerfile") && seen.contains("kept ekiden.yaml"), "{seen}");
    assert!(fs::read_to_string(dir.path().join("Dockerfile")).unwrap().contains("7123"));
    assert_eq!(fs::read_to_string(dir.path().join("ekiden.yaml")).unwrap(), text);
    assert!(user.run("", "validate").await.ends_with("-- exit 0\n"));
    assert!(user.run("", "init").await.contains("ekiden.yaml already exists"));
}
