//! A cancelled dump leaves no session in the database.

use super::project::{Project, image_id};
use crate::harness::ekiden::run_cli_in;
use crate::harness::{eventually, seconds};
use std::thread;

#[test]
fn a_dump_that_is_cancelled_while_it_waits_releases_its_locks() {
    let Some(project) = Project::start() else { return };
    let image = image_id("ekiden-test-postgres:1");
    let web = format!("image: '{image}', cpus: 0.1, run: exec sleep 900, taskKillGracePeriodSeconds: 0");
    project.deploy(0, &format!("apps: {{ web: {{ {web}, use: {{ db: postgres }} }} }}"));
    let sql = |query: &str| project.shell("/db", &format!("psql -Atq -c \"{query}\""));
    let await_session = |condition: &str| {
        eventually(condition, seconds(60), || {
            let count = sql(&format!("SELECT count(*) FROM pg_stat_activity WHERE {condition}"));
            if count == "1" { Ok(()) } else { Err(count) }
        });
    };
    sql("CREATE TABLE free (n int); CREATE TABLE held (n int)");

    thread::scope(|scope| {
        scope.spawn(|| project.shell("/db", "psql -c 'LOCK held; SELECT pg_sleep(120)'; true"));
        await_session("wait_event = 'PgSleep'");
        let dump = scope.spawn(|| {
            run_cli_in(&project.dev.cluster(), &project.dev.scratch.path(""), &["data", "snapshot", "/db"]).code
        });
        await_session("application_name = 'pg_dump' AND wait_event_type = 'Lock'");

        let list = project.dev.cluster().get("/v3/operations");
        let operations = list["operations"].as_array().expect("operations");
        let running = operations.iter().find(|operation| operation["kind"] == "dump").expect("the dump");
        project.run(&format!("operation cancel {} --yes", running["id"].as_str().expect("an ID")));

        sql("SET lock_timeout = '30s'; ALTER TABLE free ADD COLUMN added int");
        sql("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'");
        assert_ne!(dump.join().expect("the snapshot command ends"), 0);
    });
}
