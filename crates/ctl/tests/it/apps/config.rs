//! Tests of `ekiden config`.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check};
use serde_json::{Value, json};
use std::fs;
use tempfile::TempDir;

const FILE: &str = "\u{feff}project: demo # mine\r\napps:\r\n  web:\r\n    image: a\r\n    use: { db: postgres }\r\n";

fn project(text: &str) -> (TempDir, User) {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("ekiden.yaml"), text).unwrap();
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    (dir, user)
}

fn app_file(user: &User) -> String {
    fs::read_to_string(user.dir.join("ekiden.yaml")).unwrap()
}

/// A cluster in which `/demo/web` has this definition, or does not exist.
fn cluster(definition: Option<Value>) -> FakeServer {
    let (status, body) = definition.map_or((404, json!({ "message": "no" })), |it| (200, json!({ "app": it })));
    let secret =
        json!({ "path": "/demo/web.db-password", "version": V2, "by": "anna", "users": [], "deploymentId": ID });
    let fake = FakeServer::new().on("GET /v2/apps/demo/web", status, body);
    fake.on("PUT /v3/secrets/demo/web.db-password", 200, secret).on("POST /v3/deploy", 202, deployed(&[]))
}

#[tokio::test]
async fn values_are_set_before_the_first_deploy() {
    let ((_dir, user), fake) = (project(FILE), cluster(None));
    check(
        &fake.run_as(&user, "config set WORKERS=04 DB_PASSWORD=hush").await,
        "
-- stderr
WORKERS  set in plain text
DB_PASSWORD  set as the secret demo/web.db-password
updated ekiden.yaml; commit it, so that later deploys keep the change
the next `ekiden deploy` applies it to /demo/web
-- exit 0
",
    );
    let added = "    env:\n      WORKERS: \"04\"\n      DB_PASSWORD: { secret: DB_PASSWORD }\n    secrets:\n      \
                 DB_PASSWORD: { source: demo/web.db-password }\n";
    assert_eq!(app_file(&user), format!("{FILE}{}", added.replace('\n', "\r\n")));
    assert_eq!(fake.changes(), [r#"PUT /v3/secrets/demo/web.db-password {"value":"hush"}"#]);
}

#[tokio::test]
async fn an_import_is_one_deployment_that_leaves_the_rest_of_the_app_alone() {
    let ((_dir, user), fake) = (project(FILE), cluster(Some(json!({ "env": { "SAME": "1" } }))));
    let env = "SAME=1\nexport MODE='a b'\nDB_PASSWORD=hush\nPORT=1\nDATABASE_URL=postgres://a:hush@localhost/a\n";
    fs::write(user.dir.join(".env"), env).unwrap();
    let seen = fake.run_as(&user, "config import --plain=SAME,MODE").await;
    assert!(seen.contains("DATABASE_URL is skipped") && seen.contains("/demo/web  updated"), "{seen}");
    assert!(!seen.contains("hush") && !app_file(&user).contains("hush"), "{seen}");
    let [_, deploy] = &fake.changes()[..] else { panic!("{:?}", fake.changes()) };
    let body: Value = serde_json::from_str(deploy.strip_prefix("POST /v3/deploy ").unwrap()).unwrap();
    let patch = json!({
        "env": { "MODE": "a b", "DB_PASSWORD": { "secret": "DB_PASSWORD" } },
        "secrets": { "DB_PASSWORD": { "source": "demo/web.db-password" } },
    });
    assert_eq!(body["apps"], json!([{ "id": "/demo/web", "set": patch }]));
}

#[tokio::test]
async fn an_import_keeps_secrets_and_skips_local_databases() {
    let text = "project: demo\napps:\n  web:\n    image: a\n    env: { DB_PASSWORD: { secret: DB_PASSWORD } }\n    \
                secrets: { DB_PASSWORD: { source: demo/web.db-password } }\n";
    for (line, n_secrets_set) in [("config import --plain=A", 0), ("config import --plain=A --overwrite", 1)] {
        let ((_dir, user), fake) = (project(text), cluster(None));
        fs::write(user.dir.join(".env"), "A=1\nDB_PASSWORD=hush\nDATABASE_URL=postgres://localhost/a\n").unwrap();
        let seen = fake.run_as(&user, line).await;
        assert!(seen.contains("`use: { db: postgres }`") && !app_file(&user).contains("DATABASE_URL"), "{seen}");
        assert_eq!(fake.changes().len(), n_secrets_set, "{seen}");
    }
}

#[tokio::test]
async fn an_import_writes_no_value_to_the_file_unless_told_to() {
    for (line, is_plain) in [("config import", false), ("config import --plain .env", true)] {
        let secret = json!({ "path": "/demo/web.hook", "version": V2, "by": "anna", "users": [] });
        let ((_dir, user), fake) = (project(FILE), cluster(None).on("PUT /v3/secrets/demo/web.hook", 200, secret));
        fs::write(user.dir.join(".env"), "HOOK=https://hooks.example/hush\n").unwrap();
        for _ in 0..2 {
            let seen = fake.run_as(&user, line).await;
            assert!(seen.ends_with("exit 0\n"), "{seen}");
            assert_eq!((app_file(&user).contains("hush"), fake.changes().len()), (is_plain, usize::from(!is_plain)));
        }
    }
}

#[tokio::test]
async fn an_import_that_cannot_work_changes_nothing() {
    let ((_dir, user), fake) = (project(FILE), cluster(None));
    fs::write(user.dir.join(".env"), (0..300).map(|n| format!("V{n}=1")).collect::<Vec<_>>().join("\n")).unwrap();
    for (line, expect) in [("config import", "would use 301 secrets"), ("config import --plain=W", "names W")] {
        let seen = fake.run_as(&user, line).await;
        assert!(seen.contains(expect), "{seen}");
        assert_eq!((app_file(&user).as_str(), fake.changes().len()), (FILE, 0));
    }
}

#[tokio::test]
async fn a_compose_import_writes_no_value_of_an_env_file_unless_told_to() {
    let (_dir, user) = project("");
    fs::remove_file(user.dir.join("ekiden.yaml")).unwrap();
    fs::write(user.dir.join(".env"), "HOOK=hush\nLEVEL=verbose\n").unwrap();
    let compose =
        "name: demo\nservices:\n  web: { image: a, env_file: .env, environment: { URL: 'https://a/${HOOK}' } }\n";
    fs::write(user.dir.join("compose.yaml"), compose).unwrap();
    let seen = FakeServer::new().run_as(&user, "init --from compose.yaml --plain LEVEL").await;
    assert!(seen.contains("secret import --from compose.yaml --plain LEVEL"), "{seen}");
    assert!(!app_file(&user).contains("hush") && app_file(&user).contains("verbose"), "{}", app_file(&user));
}

#[tokio::test]
async fn a_new_value_of_a_secret_restarts_the_app() {
    let definition = json!({
        "id": "/demo/web",
        "env": { "DB_PASSWORD": { "secret": "DB_PASSWORD" } },
        "secrets": { "DB_PASSWORD": { "source": "/demo/web.db-password" } },
    });
    let ((_dir, user), fake) = (project(&definition.to_string()), cluster(Some(definition)));
    let seen = fake.run_as(&user, "config set DB_PASSWORD=hush").await;
    assert!(seen.contains("/demo/web  restarted") && !seen.contains("updated"), "{seen}");
    assert_eq!(fake.changes(), [r#"PUT /v3/secrets/demo/web.db-password {"value":"hush","restart":true}"#]);
}

#[tokio::test]
async fn a_refused_restart_sets_every_secret_or_names_those_that_it_set() {
    let definition = json!({
        "id": "/demo/web",
        "env": { "DB_PASSWORD": { "secret": "DB_PASSWORD" }, "TOKEN": { "secret": "TOKEN" } },
        "secrets": { "DB_PASSWORD": { "source": "/demo/web.db-password" }, "TOKEN": { "source": "/demo/web.token" } },
    });
    let (route, refusal) = ("PUT /v3/secrets/demo/web.token", json!({ "message": "locked" }));
    let stored = json!({ "path": "/demo/web.token", "version": V2, "by": "ci", "users": [] });
    for (status, body, expected) in
        [(200, stored, "all secrets are set"), (403, refusal.clone(), "again: demo/web.db-password")]
    {
        let (_dir, user) = project(&definition.to_string());
        let fake = cluster(Some(definition.clone())).on(route, 409, refusal.clone()).on(route, status, body);
        let seen = fake.run_as(&user, "config set DB_PASSWORD=a TOKEN=b").await;
        assert!(seen.contains(expected) && !seen.ends_with("exit 0\n"), "{seen}");
        assert_eq!(fake.changes().last(), Some(&format!(r#"{route} {{"value":"b"}}"#)));
    }
}

#[tokio::test]
async fn outside_the_project_it_warns_that_a_deploy_undoes_the_change() {
    let (dir, fake) = (tempfile::tempdir().unwrap(), cluster(Some(json!({}))));
    let user = User { dir: dir.path().to_owned(), stdin: "hush\n".to_owned(), ..User::default() };
    let seen = fake.run_as(&user, "config set --app /demo/web --secret DB_PASSWORD").await;
    assert!(seen.contains("warning: no app file here") && seen.ends_with("exit 0\n"), "{seen}");
    assert!(fake.changes()[0].ends_with(r#"{"value":"hush"}"#));
}

#[tokio::test]
async fn bad_input_changes_nothing_and_prints_no_value() {
    let unrelated = "project: demo\napps: { web: { image: a }, db: { image: b } }\n";
    for (text, line, expect) in [
        (FILE, "config set --secret KEY hush", "an argument has no value"),
        (FILE, "config set A=1 hush!", "argument 2 does not start"),
        (FILE, "config set DB_PASSWORD=hush DATABASE_URL=a", "which `env` or another service also sets"),
        (FILE, "config set --app wbe A=1", "its apps are /demo/web"),
        (FILE, "config unset DATABASE_URL", "comes from a service"),
        (FILE, "config import", "single quotes"),
        (FILE, "secret import --from .env", "single quotes"),
        (FILE, "config set --dry-run DB_PASSWORD=hush", "would be set"),
        (FILE, "secret set SECRET_KEY=hush", "`ekiden config set --secret SECRET_KEY`"),
        (unrelated, "config set A=1", "with `--app`, or use `--all`"),
    ] {
        let ((_dir, user), fake) = (project(text), cluster(Some(json!({}))));
        fs::write(user.dir.join(".env"), "KEY=a$hush\n").unwrap();
        let seen = fake.run_as(&user, line).await;
        assert!(seen.contains(expect) && !seen.contains("hush"), "{line}: {seen}");
        assert_eq!((app_file(&user).as_str(), fake.changes().len()), (text, 0), "{line}");
    }
}

#[tokio::test]
async fn the_list_shows_what_a_deploy_would_lose() {
    let (_dir, user) = project("id: /demo/web\nimage: a\nenv: { A: new, B: b }\n");
    let env = json!({ "A": "old", "KEY": { "secret": "k" } });
    let fake = cluster(Some(json!({ "env": env, "secrets": { "k": { "source": "/demo/k" } } })));
    check(
        &fake.run_as(&user, "config -o csv").await,
        "
-- stdout
name,value,apps,note
A,old,/demo/web,differs in the app file; a deploy changes it
B,b,/demo/web,not deployed yet
KEY,(secret demo/k),/demo/web,not in the app file; a deploy removes it
-- exit 0
",
    );
}
