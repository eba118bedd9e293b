//! Jobs on a real Docker daemon: release commands, schedules across restarts, and one-off commands.

use crate::harness::ekiden::run_cli;
use crate::harness::{Dev, Tool, docker, eventually, have, seconds};
use serde_json::Value;
use std::fs;

const FILE: &str = r#"
project: pay
defaults: { image: ekiden-demo-shell:1, cpus: 0.1, mem: 32MiB }
apps:
  api:
    run: "while true; do sleep 1; done"
    env: { LEVEL: debug }
    ports: { http: 8080 }
    health: { command: "true", every: 1s }
    release: "echo migrating; exit 0"
  tidy:
    run: "echo tidy"
    job: { schedule: "*/2 * * * * *" }
"#;

/// Returns the scheduled time and result of each run, oldest first.
fn times(job: &Value) -> Vec<(u64, String)> {
    let runs = job["job"]["runs"].as_array().expect("its runs");
    let time = |it: &Value| wire::time::parse(it["scheduledFor"].as_str().expect("a time")).expect("a time").0;
    runs.iter().rev().map(|it| (time(it), it["result"].as_str().unwrap_or_default().to_owned())).collect()
}

#[test]
fn jobs_run_once_at_the_right_time() {
    if !have(&[Tool::Docker]) {
        return;
    }
    docker::image_with_shell();
    let mut dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let dir = tempfile::tempdir().expect("create temp dir");
    let file = dir.path().join("ekiden.yaml");
    let file = file.to_str().expect("a path");
    let deploy = |text: &str| {
        fs::write(file, text).expect("write app file");
        run_cli(&cluster, &["deploy", file, "--wait"])
    };
    let first = deploy(FILE);
    assert_eq!(first.code, 0, "{first:?}");
    let before = cluster.settled("/pay/api", 1)[0].id.clone();

    // The release command fails, so nothing is replaced.
    let failed = deploy(&FILE.replace("exit 0", "exit 5").replace("debug", "info"));
    assert_eq!(failed.code, 3, "{failed:?}");
    assert!(failed.err.contains("migrating") && failed.err.contains("exited with code 5"), "{failed:?}");
    assert_eq!(cluster.settled("/pay/api", 1)[0].id, before);

    // A one-off command gets the app's environment, and the CLI returns its exit code.
    let once = run_cli(&cluster, &["run", "/pay/api", "--", "sh", "-c", "echo level $LEVEL; exit 7"]);
    assert_eq!((once.code, once.out.trim()), (7, "level info"), "{once:?}");
    eventually("the temporary environment is removed", seconds(10), || {
        match cluster.get("/v3/environments")["environments"].as_array() {
            Some(it) if it.is_empty() => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });

    // Kill the leader repeatedly. No scheduled time may run twice.
    for _ in 0..6 {
        dev.kill_hard();
        dev.restart();
        eventually("the server is the leader again", seconds(20), || {
            let n = times(&cluster.get("/v3/apps/pay/tidy")).len();
            if n > 0 { Ok(()) } else { Err("no runs yet") }
        });
    }
    let known = times(&cluster.get("/v3/apps/pay/tidy")).len();
    let runs = eventually("the job keeps running", seconds(20), || {
        let runs = times(&cluster.get("/v3/apps/pay/tidy"));
        if runs.len() > known + 2 || runs.len() == 30 { Ok(runs) } else { Err(format!("{runs:?}")) }
    });
    for pair in runs.windows(2) {
        let gap = pair[1].0 - pair[0].0;
        // After a longer outage, only the latest missed time runs.
        assert!(gap >= 2_000 && gap % 2_000 == 0, "{runs:?}");
    }
    assert!(runs.iter().all(|it| it.1 != "failed"), "{runs:?}");
}
