//! Scheduled backups and anonymized previews, with rows in a real PostgreSQL.

use super::project::{Project, build_images, image_id};
use crate::harness::cluster::text;
use crate::harness::process::{Scratch, stdout_of};
use crate::harness::{Dev, eventually, http, seconds};
use serde_json::Value;
use std::collections::BTreeSet;

const DB: &str = "/shop/db";
const PREVIEW_DB: &str = "/previews/pr-7/db";

/// The dump command fails while `/tmp/broken` exists. The anonymize command fails if a row is named `fail`, and waits
/// while `/tmp/go` is missing if one is named `wait`.
const FILE: &str = r#"
project: shop
apps:
  db:
    image: IMAGE
    cpus: 0.1
    mem: 256MiB
    ports: { sql: { port: 5432, host: false } }
    env: { POSTGRES_USER: app, POSTGRES_DB: shop, POSTGRES_PASSWORD: test }
    volumes: { data: { path: /var/lib/postgresql/data, size: 100MiB } }
    health: { command: pg_isready -q -h 127.0.0.1, interval: 1s, delay: 1s, max_failures: 0 }
    backup: BACKUP
    data:
      dump: if [ -e /tmp/broken ]; then echo out of order >&2; exit 7; fi; pg_dump -U app --format custom shop
      restore: >-
        until pg_isready -q -h 127.0.0.1; do sleep 0.2; done;
        pg_restore -U app --clean --if-exists --single-transaction --dbname shop
      anonymize: >-
        if psql -U app -At shop -c 'TABLE users' | grep -q wait; then
        touch /tmp/waiting; until [ -e /tmp/go ]; do sleep 0.1; done; fi;
        psql -U app shop -c "UPDATE users SET email = 'user' || id / (email <> 'fail')::int"
"#;

/// A client of the database. It has no dependency on it, so it runs while the database is being restored.
const CLIENT: &str = "
  web:
    image: IMAGE
    cpus: 0.1
    run: exec sleep 3600
    taskKillGracePeriodSeconds: 0
    env: { PGUSER: app, PGDATABASE: shop, PGPASSWORD: test, PGCONNECT_TIMEOUT: 5 }
";

const EVERY_THREE_SECONDS: &str = r#"{ schedule: "*/3 * * * * *", keep: 2, verify: off }"#;
const ONCE_IN_FOUR_YEARS: &str = r#"{ schedule: "0 0 29 2 *" }"#;

fn file(backup: &str, more_apps: &str) -> String {
    [FILE, more_apps].concat().replace("IMAGE", &image_id("ekiden-test-postgres:1")).replace("BACKUP", backup)
}

fn sql(project: &Project, app: &str, statement: &str) -> String {
    project.exits(0, &["exec", app, "--", "psql", "-U", "app", "-At", "shop", "-c", statement]).out.trim().to_owned()
}

fn create_users(project: &Project) {
    sql(project, DB, "CREATE TABLE users (id int, email text); INSERT INTO users VALUES (1, 'a@real'), (2, 'b@real')");
}

fn emails(project: &Project, app: &str) -> String {
    sql(project, app, "SELECT string_agg(email, ' ' ORDER BY id) FROM users")
}

/// Returns the IDs of the stored snapshots that a schedule or a user took, newest first.
fn stored(project: &Project, scheduled: bool) -> Vec<String> {
    let list = project.dev.cluster().get("/v3/data");
    let all = list["snapshots"].as_array().expect("a list").iter().filter(|it| it["status"] == "kept");
    all.filter(|it| (it["scheduled"] == true) == scheduled).map(|it| text(&it["id"]).to_owned()).collect()
}

/// Waits until a field of the backup status contains this text, and returns the status.
fn wait_for_backup(project: &Project, field: &str, part: &str) -> Value {
    eventually(&format!("the backup's {field} contains `{part}`"), seconds(180), || {
        let backup = project.dev.cluster().get("/v3/backups")["backups"][0].clone();
        if backup[field].as_str().is_some_and(|it| it.contains(part)) { Ok(backup) } else { Err(backup) }
    })
}

#[test]
fn scheduled_backups_survive_a_crash_and_restore_on_another_cluster() {
    if !build_images() {
        return;
    }
    let store = Scratch::new();
    let start = || Project { dev: Dev::start(&["--snapshot-store", &store.path("snapshots").display().to_string()]) };
    let mut project = start();
    project.deploy(0, &file(ONCE_IN_FOUR_YEARS, ""));
    let manual = project.run("data snapshot /shop/db");
    create_users(&project);
    project.deploy(0, &file(EVERY_THREE_SECONDS, ""));
    let mut seen = BTreeSet::new();
    let mut wait_for_backups = |project: &Project, n: usize| {
        let wanted = seen.len() + n;
        eventually("new backups have replaced the old ones", seconds(180), || {
            let now = stored(project, true);
            seen.extend(now.clone());
            if seen.len() >= wanted && now.len() == 2 { Ok(()) } else { Err(now.join(" ")) }
        });
    };
    wait_for_backups(&project, 3);
    project.dev.kill_hard();
    project.dev.restart();
    wait_for_backups(&project, 2);
    assert_eq!(stored(&project, false), [manual]);

    project.shell(DB, "touch /tmp/broken");
    let backup = wait_for_backup(&project, "reason", "code 7: out of order");
    assert!(backup["onlyOnNode"].is_string(), "{backup}");
    assert!(project.run("status").contains("backup failed"));
    let metrics = http::get(project.dev.cluster().http, "/metrics/prometheus").expect("metrics").body;
    let metrics = String::from_utf8_lossy(&metrics);
    assert!(metrics.contains(r#"ekiden_app_backup_status{app="/shop/db",status="failed"} 1"#), "{metrics}");

    let last = text(&backup["last"]);
    project.run("app remove /shop/db --destroy-data --yes --wait --timeout 3m");
    let before = stored(&project, true);
    assert!(before.len() >= 2 && before[0] == last, "{before:?}");
    drop(project);

    // The new cluster backs up its empty database too, which must not remove the backups that it is to restore.
    let project = start();
    project.deploy(0, &file(r#"{ schedule: "*/3 * * * * *", keep: 1 }"#, ""));
    wait_for_backup(&project, "last", DB);
    project.run(&format!("data import /shop/db {last} --yes --timeout 3m"));
    assert_eq!(emails(&project, DB), "a@real b@real");
    let after = stored(&project, true);
    assert!(before.iter().all(|it| after.contains(it)), "{before:?} {after:?}");
}

/// Returns what the preview's client reads from the host `db`, or its error.
fn read_from_preview(project: &Project) -> String {
    project.shell("/previews/pr-7/web", "psql -h db -At -c 'SELECT email FROM users ORDER BY id' 2>&1 || true")
}

/// Waits until the preview's anonymize command is waiting, and returns its container.
fn waiting_container(project: &Project) -> String {
    let cluster = format!("label=ekiden.cluster={}", project.dev.id());
    eventually("the anonymize command has started", seconds(180), || {
        let found = stdout_of("docker", &["ps", "-q", "--filter", &cluster, "--filter", "label=ekiden.offline"]);
        let test = crate::harness::process::run("docker", &["exec", found.trim(), "test", "-e", "/tmp/waiting"]);
        test.status.success().then(|| found.trim().to_owned()).ok_or("no container is waiting")
    })
}

#[test]
fn a_preview_reaches_only_anonymized_rows() {
    let Some(mut project) = Project::start() else { return };
    project.deploy(0, &file(ONCE_IN_FOUR_YEARS, CLIENT));
    create_users(&project);
    sql(&project, DB, "INSERT INTO users VALUES (3, 'wait')");
    project.run("data snapshot /shop/db");
    project.run("preview up --pr 7 --base /shop --full --data db=/shop/db");

    let first = waiting_container(&project);
    assert_eq!(stdout_of("docker", &["inspect", "-f", "{{.HostConfig.NetworkMode}}", &first]).trim(), "none");
    project.dev.kill_hard();
    project.dev.restart();
    let second = eventually("the restore starts again", seconds(180), || {
        Some(waiting_container(&project)).filter(|it| *it != first).ok_or("the first container still runs")
    });
    eventually("the client runs", seconds(120), || {
        (project.dev.cluster().app("/previews/pr-7/web")["tasksRunning"] == 1).then_some(()).ok_or("no task")
    });
    assert!(read_from_preview(&project).contains("psql: error"));
    stdout_of("docker", &["exec", &second, "touch", "/tmp/go"]);
    eventually("the client reads the anonymized rows", seconds(180), || {
        let rows = read_from_preview(&project);
        assert!(!rows.contains("@real"), "{rows}");
        if rows == "user1\nuser2\nuser3" { Ok(()) } else { Err(rows) }
    });
    assert_eq!(project.dev.cluster().get("/v3/backups?app=/previews")["backups"], serde_json::json!([]));

    sql(&project, DB, "UPDATE users SET email = 'fail' WHERE id = 3");
    project.run("data snapshot /shop/db");
    let failed = project.exits(3, &["data", "reset", PREVIEW_DB, "--yes", "--timeout", "3m"]);
    assert!(failed.err.contains("anonymize command") && failed.err.contains("division by zero"), "{failed:?}");
    assert!(!read_from_preview(&project).contains("@real"));

    project.run("app remove /previews/pr-7/db --force --yes --wait --timeout 3m");
    let rows = read_from_preview(&project);
    assert!(rows.contains("psql: error"), "the preview must not reach the base's database: {rows}");
    assert_eq!(emails(&project, DB), "a@real b@real fail");
}
