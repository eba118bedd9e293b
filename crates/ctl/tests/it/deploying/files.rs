//! Tests of creating, validating, converting and deploying app files.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check, check_started};
use serde_json::json;
use std::fs;
use tempfile::TempDir;

/// Returns a user in a temporary directory with these files.
fn user(files: &[(&str, &str)]) -> (TempDir, User) {
    let dir = tempfile::tempdir().expect("create temp dir");
    for (name, text) in files {
        fs::write(dir.path().join(name), text).expect("write file");
    }
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    (dir, user)
}

const FILE: &str = "\
project: demo
apps:
  web:
    image: ekiden-demo:1
    instances: 3
    ports: { http: 8080 }
environments:
  staging: { apps: { web: { instances: 1 } } }
";

#[tokio::test]
async fn deploys_default_file_of_directory() {
    let (_dir, user) = user(&[("ekiden.yaml", FILE)]);
    let fake = FakeServer::new()
        .once("GET /v2/apps/demo/web", 404, json!({ "message": "App '/demo/web' does not exist" }))
        .on("GET /v2/apps/demo/web", 200, single(&app("/demo/web", 1, V2)))
        .on("POST /v3/deploy?strict=true", 202, deployed(&[]));
    check_started(&fake.run_as(&user, "deploy --env staging --image ekiden-demo:2").await, "/demo/web  created");
    check(
        &fake.changes().join("\n"),
        r#"
POST /v3/deploy?strict=true {"environment":"staging","apps":[{"id":"/demo/web","instances":1,"container":{"docker":{"image":"ekiden-demo:2"},"type":"DOCKER","portMappings":[{"name":"http","containerPort":8080}]},"networks":[{"mode":"container/bridge"}]}]}"#,
    );
}

#[tokio::test]
async fn fails_without_an_app_file() {
    let (_dir, user) = user(&[]);
    check(
        &user.run("", "deploy").await,
        "
-- stderr
error: no file given, and no ekiden.yaml in this directory
  hint: create one with `ekiden init`
-- exit 64
",
    );
}

#[tokio::test]
async fn validate_warns_about_a_misspelled_setting_label_of_an_app_or_a_port() {
    for (fields, nearest) in [
        ("labels: { EKIDEN_BACKUP_SCHEDUL: '@daily' }", "EKIDEN_BACKUP_SCHEDULE"),
        ("ports: { http: { port: 80, labels: { EKIDEN_PUBLSH: 'false' } } }", "EKIDEN_PUBLISH"),
    ] {
        let (_dir, user) = user(&[("a.yaml", &format!("id: /demo/web\nimage: web\n{fields}\n"))]);
        let seen = user.run("", "validate a.yaml").await;
        assert!(seen.contains("warning: a.yaml:3:") && seen.contains(&format!("did you mean {nearest}?")), "{seen}");
        assert!(seen.ends_with("-- exit 0\n"), "{seen}");
    }
}

#[tokio::test]
async fn unknown_field_is_an_error_unless_lenient() {
    let (_dir, user) = user(&[("a.yaml", "id: /demo/web\ncmd: x\ninstnaces: 3\n")]);
    for command in ["deploy", "validate", "convert", "app add"] {
        check(
            &FakeServer::new().run_as(&user, &format!("{command} a.yaml")).await,
            "
-- stderr
error: unknown field `instnaces`
  at: a.yaml:3:1
     3 | instnaces: 3
       | ^^^^^^^^^ did you mean `instances`?
-- exit 65
",
        );
    }
    check(
        &user.run("", "validate a.yaml --lenient").await,
        "
-- stderr
warning: a.yaml:3:1: unknown field `instnaces`; did you mean `instances`?
✓ a.yaml  1 app: /demo/web
-- exit 0
",
    );
}

#[tokio::test]
async fn server_side_errors_show_file_position() {
    let (_dir, user) = user(&[
        ("a.yaml", "apps:\n  a: { cmd: x }\n  b:\n    cmd: x\n    cpus: 99\n"),
        ("c.json", "{\n  \"id\": \"/c\",\n  \"cmd\": \"x\"\n}\n"),
    ]);
    let violations = invalid(&[
        ("/apps(1)/cpus", "exceeds the capacity of every node"),
        ("/apps(2)/cmd", "error.expected.jsstring"),
    ]);
    let mut fake = FakeServer::new().on("POST /v3/deploy?strict=true", 422, violations);
    for id in ["a", "b", "c"] {
        fake = fake.on(&format!("GET /v2/apps/{id}"), 404, json!({ "message": "no" }));
    }
    check(
        &fake.run_as(&user, "deploy a.yaml c.json").await,
        "
-- stderr
error: errors in a.yaml, c.json
  a.yaml:5:5: /cpus: exceeds the capacity of every node
     5 |     cpus: 99
       |     ^^^^
  c.json:3:3: /cmd: expected a string
     3 |   \"cmd\": \"x\"
       |   ^^^^^
-- exit 65
",
    );
}

#[tokio::test]
async fn files_are_checked_without_a_cluster() {
    let (_dir, user) = user(&[("ekiden.yaml", FILE), ("b.yaml", "id: /b\ncmd: x\nmem: 1\ncpus: much\n")]);
    check(&user.run("", "validate").await, "-- stderr\n✓ ekiden.yaml  1 app: /demo/web\n-- exit 0\n");
    check(
        &user.run("", "validate ekiden.yaml -o jsonpath=$[*].apps[*]").await,
        "-- stdout\n/demo/web\n-- stderr\n✓ ekiden.yaml  1 app: /demo/web\n-- exit 0\n",
    );
    let wrong = user.run("", "validate b.yaml").await;
    assert!(wrong.contains("b.yaml:4:1") && wrong.contains("expected a number"), "{wrong}");
    assert!(wrong.ends_with("-- exit 65\n"), "{wrong}");
}

#[tokio::test]
async fn converts_between_formats() {
    let (_dir, user) = user(&[("ekiden.yaml", FILE)]);
    let marathon = user.run("", "convert ekiden.yaml --to marathon").await;
    let json = marathon.trim_start_matches("-- stdout\n").trim_end_matches("-- exit 0\n");
    let back = User { stdin: json.to_owned(), ..User::default() };
    check(
        &back.run("", "convert").await,
        "
-- stdout
version: 2
project: demo
apps:
  web:
    image: ekiden-demo:1
    instances: 3
    cpus: 1
    ports:
      http: {port: 8080, host: 0}
    runtimeEnv: marathon
-- exit 0
",
    );
}

#[tokio::test]
async fn upgrades_a_file_in_place_once() {
    let (dir, user) = user(&[("ekiden.yaml", "# Ours.\napps:\n  web: { image: x, cpus: 2 }\n")]);
    let upgraded = "# Ours.\nversion: 2\ndefaults: { runtimeEnv: marathon }\napps:\n  web: { image: x, cpus: 2 }\n";
    for expect in ["upgraded ekiden.yaml to version 2", "ekiden.yaml already has version 2"] {
        let output = user.run("", "convert ekiden.yaml --write").await;
        assert!(output.contains(expect) && output.ends_with("-- exit 0\n"), "{output}");
        assert_eq!(fs::read_to_string(dir.path().join("ekiden.yaml")).unwrap(), upgraded);
    }
}

#[tokio::test]
async fn init_does_not_overwrite_app_file() {
    let (dir, user) = user(&[("Dockerfile", "FROM x\nEXPOSE 3000\nCMD [\"node\", \"a.js\"]\n")]);
    check(
        &user.run("", "init /demo/web --image ekiden-demo:1 --health /health").await,
        "-- stderr\nwrote ekiden.yaml; deploy it with `ekiden deploy --wait`\n-- exit 0\n",
    );
    let text = fs::read_to_string(dir.path().join("ekiden.yaml")).unwrap();
    assert!(text.contains("ports: { http: { port: 3000, host: 0 } }"), "{text}");
    check(&user.run("", "validate").await, "-- stderr\n✓ ekiden.yaml  1 app: /demo/web\n-- exit 0\n");
    check(
        &user.run("", "init").await,
        "-- stderr\nerror: ekiden.yaml already exists\n  hint: use `--force` to overwrite it\n-- exit 6\n",
    );
    let printed = user.run("", "init web --file -").await;
    assert!(printed.starts_with("-- stdout\n# An Ekiden app file.") && printed.ends_with("-- exit 0\n"), "{printed}");
}

#[tokio::test]
async fn prints_json_schema() {
    let schema = User::default().run("", "schema -o jsonpath=$.definitions.app.properties.image.type").await;
    check(&schema, "-- stdout\nstring\n-- exit 0\n");
}

#[tokio::test]
async fn a_rejection_is_printed_once_with_the_keys_of_the_file() {
    let (_dir, user) = user(&[("ekiden.yaml", FILE)]);
    let problem = "references '${service.db}': app '/demo/db' has a different port for each instance: set a 'hostPort'";
    let message = format!("app '/demo/web' {problem}; app '/demo/worker' {problem}");
    let fake = FakeServer::new().on("GET /v2/apps/demo/web", 404, json!({ "message": "no" })).on(
        "POST /v3/deploy?strict=true",
        422,
        json!({ "message": message }),
    );
    let seen = fake.run_as(&user, "deploy").await;
    assert_eq!(seen.matches("${service.db}").count(), 1, "{seen}");
    assert!(seen.contains("host: 15432") && seen.contains("also in: /demo/worker"), "{seen}");
    assert!(!seen.contains("hostPort"), "{seen}");
}
