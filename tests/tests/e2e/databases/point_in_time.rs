//! Point-in-time recovery of a real PostgreSQL.

use super::project::{Project, build_images, image_id};
use crate::harness::cluster::text;
use crate::harness::ekiden::run_cli;
use crate::harness::process::{Scratch, stdout_of};
use crate::harness::{eventually, seconds};
use serde_json::Value;
use std::fs;

const DB: &str = "/shop/db";
const PREVIEW_DB: &str = "/previews/pr-7/db";

const FILE: &str = r#"
project: shop
apps:
  client:
    image: IMAGE
    cpus: 0.1
    run: exec sleep 3600
    taskKillGracePeriodSeconds: 0
    use:
      db: { type: postgres, backup: { continuous: CONTINUOUS }, anonymize: "psql -c 'UPDATE orders SET id = -id'" }
"#;

fn deploy(project: &Project, is_continuous: bool) {
    let file = FILE.replace("IMAGE", &image_id("ekiden-test-postgres:1"));
    project.deploy(0, &file.replace("CONTINUOUS", &is_continuous.to_string()));
}

fn sql(project: &Project, app: &str, statement: &str) -> String {
    project.exits(0, &["exec", app, "--", "psql", "-At", "-c", statement]).out.trim().to_owned()
}

fn orders(project: &Project, app: &str) -> String {
    sql(project, app, "SELECT count(*), sum(id) FROM orders")
}

fn wait_for_status(project: &Project, status: &str) {
    eventually(&format!("the continuous backup is {status}"), seconds(120), || {
        let backup = project.dev.cluster().get("/v3/backups")["continuous"][0].clone();
        if backup["status"] == status { Ok(()) } else { Err(backup) }
    });
}

fn windows(project: &Project) -> Vec<Value> {
    project.dev.cluster().get("/v3/data")["windows"].as_array().cloned().unwrap_or_default()
}

/// Runs an import that must fail, and returns its error.
#[track_caller]
fn refused(project: &Project, code: i32, at: &str) -> String {
    project.exits(code, &["data", "import", DB, "--at", at, "--yes"]).err
}

#[test]
fn a_dropped_table_is_restored_to_the_second_before() {
    if !build_images() {
        return;
    }
    let store = Scratch::new();
    let root = store.path("");
    let options = ["--snapshot-store", root.to_str().expect("UTF-8")];
    let project = Project::with_options(&options);
    deploy(&project, true);
    wait_for_status(&project, "ok");

    // These rows are only in the WAL.
    sql(&project, DB, "CREATE TABLE orders AS SELECT generate_series(1, 1000) AS id");
    sql(&project, DB, "SELECT pg_switch_wal()");
    sql(&project, DB, "INSERT INTO orders SELECT generate_series(1001, 2000)");
    let needed = sql(&project, DB, "SELECT pg_walfile_name(pg_current_wal_lsn())");
    sql(&project, DB, "SELECT pg_sleep(1.1)");
    let dropped = sql(&project, DB, "DROP TABLE orders; CREATE TABLE later (); SELECT now() - interval '1 s'");
    let before = dropped.lines().last().expect("a time");
    let is_unchanged = || sql(&project, DB, "SELECT to_regclass('orders'), to_regclass('later')") == "|later";

    for outside in ["2020-01-01T00:00:00Z", "2999-01-01T00:00:00Z"] {
        let error = refused(&project, 65, outside);
        assert!(error.contains("outside the recovery window") && error.contains("nothing was changed"), "{error}");
    }
    let window = windows(&project).remove(0);
    assert!(project.exits(0, &["data", "list"]).err.contains(&format!("any time from {}", text(&window["from"]))));
    assert!(is_unchanged());

    project.run("preview up --pr 7 --base /shop --full --wait --timeout 3m");
    project.exits(0, &["data", "import", PREVIEW_DB, "--at", before, "--yes"]);
    assert_eq!(orders(&project, PREVIEW_DB), "2000|-2001000");
    assert_eq!(windows(&project).len(), 1, "a preview archives nothing");

    let found = stdout_of("find", &[options[1], "-path", &format!("*/wal/{needed}*")]);
    let segment = found.trim();
    let intact = fs::read(segment).expect("read the segment");
    let mut damaged = intact.clone();
    damaged[intact.len() / 2] ^= 0xff;
    fs::write(segment, damaged).expect("damage the segment");
    let error = refused(&project, 3, before);
    assert!(error.contains("damaged") && error.contains(&format!("WAL segment {needed}")), "{error}");
    assert!(is_unchanged());
    assert!(refused(&project, 65, before).contains("outside the recovery window"));
    fs::write(segment, intact).expect("repair the segment");
    fs::remove_file(format!("{segment}.damaged")).expect("remove the mark");

    // Commits wait for a store that fails, and the failure is reported.
    wait_for_status(&project, "ok");
    let (archives, away) = (store.path("_wal"), store.path("away"));
    fs::rename(&archives, &away).and_then(|()| fs::write(&archives, "")).expect("break the store");
    sql(&project, DB, "INSERT INTO later DEFAULT VALUES");
    let during_outage = sql(&project, DB, "SELECT now()");
    let attempt = run_cli(&project.dev.cluster(), &["data", "import", DB, "--at", &during_outage, "--yes"]);
    assert!(attempt.code != 0 && attempt.err.contains("nothing was changed"), "{attempt:?}");
    wait_for_status(&project, "failed");
    assert!(project.exits(1, &["cluster", "doctor"]).out.contains("EkidenWalArchiveFailing"));
    fs::remove_file(&archives).and_then(|()| fs::rename(&away, &archives)).expect("repair the store");
    wait_for_status(&project, "ok");

    project.exits(0, &["data", "import", DB, "--at", before, "--yes"]);
    assert_eq!(orders(&project, DB), "2000|2001000");
    let as_client = project.shell("/shop/client", "echo \"$DATABASE_URL\"").replace("@db:", "@localhost:");
    assert_eq!(project.shell(DB, &format!("psql -At '{as_client}' -c \"SELECT to_regclass('later') IS NULL\"")), "t");
    wait_for_status(&project, "ok");
    assert_ne!(windows(&project)[0]["source"], window["source"], "the restored database has its own archive");

    deploy(&project, false);
    eventually("the slot is removed", seconds(60), || {
        let slots = sql(&project, DB, "SELECT slot_name FROM pg_replication_slots");
        if slots.is_empty() { Ok(()) } else { Err(slots) }
    });

    drop(project);
    let other = Project::with_options(&options);
    deploy(&other, true);
    other.exits(0, &["data", "import", DB, "--at", &during_outage, "--yes"]);
    assert_eq!(sql(&other, DB, "SELECT count(*) FROM later"), "1");

    // An emptied store, such as an unmounted share, gets a new base backup.
    wait_for_status(&other, "ok");
    fs::rename(&archives, &away).expect("empty the store");
    sql(&other, DB, "INSERT INTO later DEFAULT VALUES; SELECT pg_switch_wal()");
    eventually("the store has a base backup", seconds(60), || {
        let bases = stdout_of("find", &[options[1], "-ignore_readdir_race", "-path", "*/_wal/*.tar.zst"]);
        if bases.is_empty() { Err("it has none") } else { Ok(()) }
    });
}
