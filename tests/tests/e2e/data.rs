//! Data snapshots: taking them, importing them into previews, and rejecting broken ones.

use crate::harness::ekiden::{CliOutput, run_cli};
use crate::harness::process::{run, stdout_of};
use crate::harness::{Dev, Tool, docker, eventually, have, seconds};
use std::fs;

/// One database that is snapshotted from its volume, and one with dump and restore commands.
const FILE: &str = r#"
project: staging
defaults:
  image: ekiden-demo-shell:1
  cpus: 0.1
  mem: 32MiB
  volumes: { data: { path: /data, size: 16MiB } }
  health: { command: "test -e /data/rows", every: 1s, grace: 30s }
  labels: { EKIDEN_MIN_LIVE: "0" }
apps:
  files:
    run: "test -e /data/rows || echo none > /data/rows; while true; do sleep 1; done"
  dumped:
    run: "touch /data/rows; while true; do sleep 1; done"
    data: { dump: "cat /data/rows", restore: "sleep 1; cat > /data/rows" }
"#;

#[test]
fn preview_imports_snapshot_and_rejects_broken_one() {
    if !have(&[Tool::Docker, Tool::Restic]) || !test_skip::has_root_for("setting the owners of files") {
        return;
    }
    docker::image_with_shell();
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let dir = tempfile::tempdir().expect("create temp dir");
    let file = dir.path().join("ekiden.yaml");
    fs::write(&file, FILE).expect("write app file");
    let does = |code: i32, args: &[&str]| -> CliOutput {
        let done = run_cli(&cluster, args);
        assert_eq!(done.code, code, "{args:?}: {done:?}");
        done
    };
    does(0, &["deploy", file.to_str().expect("a path"), "--wait"]);
    let write = |app: &str, rows: &str| {
        does(0, &["exec", app, "--", "sh", "-c", &format!("echo {rows} > /data/rows")]);
    };
    let has = |app: &str, rows: &str| {
        let found = does(0, &["exec", app, "--", "cat", "/data/rows"]);
        assert_eq!(found.out.trim(), rows, "{app}");
    };

    let mut taken = Vec::new();
    for app in ["files", "dumped"] {
        let of = format!("/staging/{app}");
        write(&of, &format!("of-{app}"));
        taken.push(does(0, &["data", "snapshot", &of, "--name", app]).out.trim().to_owned());
        write(&of, "later");
    }
    let sets = ["--data", "files=/files", "--data", "dumped=/dumped@latest"];
    does(0, &[&["preview", "up", "--pr", "7", "--base", "/staging", "--wait"][..], &sets].concat());
    has("/previews/pr-7/files", "of-files");
    has("/previews/pr-7/dumped", "of-dumped");
    has("/staging/files", "later");

    // Sanitize the data in a copy that other groups cannot access.
    does(0, &["data", "snapshot", "/staging/dumped", "--name", "/cleaning/whole"]);
    let copy = ["--name", "today", "--in", "/cleaning", "--base", "/staging", "--data", "dumped=/cleaning/whole"];
    does(0, &[&["preview", "up", "--wait"][..], &copy].concat());
    has("/cleaning/today/dumped", "later");
    write("/cleaning/today/dumped", "clean");
    does(0, &["data", "snapshot", "/cleaning/today/dumped", "--name", "clean"]);
    does(0, &["preview", "down", "today", "--in", "/cleaning", "--wait"]);
    does(65, &["data", "import", "/previews/pr-7/dumped", "/cleaning/whole", "--yes"]);
    does(0, &["data", "import", "/previews/pr-7/dumped", "clean", "--yes"]);
    has("/previews/pr-7/dumped", "clean");
    has("/staging/dumped", "later");

    // The preview's data is independent until it is reset.
    let app = "/previews/pr-7/files";
    write(app, "changed");
    does(0, &["data", "reset", app, "--yes"]);
    has(app, "of-files");
    does(0, &["data", "clear", app, "--yes"]);
    has(app, "none");
    does(0, &["data", "import", app, &taken[0], "--yes"]);
    has(app, "of-files");

    // A rejected import destroys nothing.
    does(66, &["data", "import", app, "mistyped", "--yes"]);
    does(0, &["data", "snapshot", "/staging/files", "--name", "/private/files"]);
    let refused = does(65, &["data", "import", app, "/private/files", "--yes"]);
    assert!(refused.err.contains("is for apps in /private"), "{refused:?}");
    has(app, "of-files");

    // A snapshot whose data is missing is never imported.
    let (data, problem) = (dev.scratch.path("data/agent/snapshots/_restic"), "is missing");
    assert!(does(0, &["data", "list", "files"]).out.contains("incremental"));
    let hidden = dev.scratch.path("hidden");
    fs::rename(&data, &hidden).expect("hide data");
    let refused = does(65, &["data", "reset", app, "--yes"]);
    assert!(refused.err.contains(problem) && refused.err.contains("nothing was changed"), "{refused:?}");
    has(app, "of-files");
    let list = does(0, &["data", "list", "files"]).out;
    assert!(list.contains("broken"), "{list}");
    let new = ["preview", "up", "--pr", "8", "--base", "/staging", "--data"];
    does(0, &[&new[..], &[&format!("files={}", taken[0])]].concat());
    eventually("explain reports the missing data", seconds(10), || {
        let why = does(0, &["explain", "/previews/pr-8/files"]);
        if why.out.contains(problem) { Ok(()) } else { Err(why.out) }
    });
    fs::rename(&hidden, &data).expect("return data");
    // The app is not in the queue if its next attempt has already begun.
    let reset = run_cli(&cluster, &["app", "reset-backoff", "/previews/pr-8/files"]);
    assert!(reset.code == 0 || reset.err.contains("not found in tasks queue"), "{reset:?}");
    cluster.settled("/previews/pr-8/files", 1);
    has("/previews/pr-8/files", "of-files");

    does(0, &["data", "rm", &taken[0]]);
    let left = does(0, &["data", "list"]).out;
    assert!(!left.contains(&taken[0]) && left.contains(&taken[1]), "{left}");
}

#[test]
fn neither_starting_commands_nor_a_crash_leave_a_container_paused() {
    if !have(&[Tool::Docker, Tool::Restic]) || !test_skip::has_root_for("killing a command in a container") {
        return;
    }
    docker::image_with_shell();
    let mut dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let succeeds = |args: &[&str]| {
        let done = run_cli(&cluster, args);
        assert_eq!(done.code, 0, "{args:?}: {done:?}");
    };
    let file = dev.scratch.write("ekiden.yaml", FILE.split("  dumped:").next().expect("the first app"));
    succeeds(&["deploy", file.to_str().expect("a path"), "--wait"]);
    let container = docker::containers(dev.id()).remove(0);
    std::thread::scope(|scope| {
        let snapshot = scope.spawn(|| succeeds(&["data", "snapshot", "/staging/files"]));
        while !snapshot.is_finished() {
            let command = || run("timeout", &["10", "docker", "exec", &container, "true"]);
            for command in [(); 3].map(|()| scope.spawn(command)) {
                command.join().expect("run docker");
            }
        }
    });

    let is = |status: &str| {
        let state = docker::inspect(&container).expect("inspect the container")["State"].take();
        if state["Status"] == status { Ok(()) } else { Err(state.to_string()) }
    };
    is("running").expect("the container has resumed");
    eventually("a snapshot pauses the container", seconds(120), || {
        // This is rejected while a snapshot runs, and starts another if the test has missed the pause.
        run_cli(&cluster, &["data", "snapshot", "/staging/files", "--detach"]);
        is("paused")
    });
    dev.kill_hard();
    eventually("the container resumes without its agent", seconds(30), || is("running"));
}

/// The writer overwrites the counters `a` and `b` in turn, so they differ by at most 1 at any moment.
const SHARING_FILE: &str = r#"
project: shop
defaults:
  image: ekiden-demo-shell:1
  cpus: 0.1
  mem: 32MiB
  labels: { EKIDEN_MIN_LIVE: "0" }
apps:
  owner:
    run: "trap exit TERM; cat /data/a /data/b > /data/loaded; while true; do sleep 0.2; done"
    volumes: { data: { path: /data, size: 16MiB } }
    health: { command: "test -e /data/loaded", interval: 1s, grace: 30s }
  writer:
    run: "trap exit TERM; n=0; while true; do n=$((n + 1)); echo $n 1<>/data/a; echo $n 1<>/data/b; sleep 0.01; done"
    volumes: { data: { path: /data, app: owner } }
    health: { command: "test -s /data/b", interval: 1s, grace: 30s }
"#;

#[test]
fn snapshot_pauses_a_sharer_and_import_waits_for_it() {
    if !have(&[Tool::Docker]) || !test_skip::has_root_for("setting the owners of files") {
        return;
    }
    docker::image_with_shell();
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let succeeds = |args: &[&str]| {
        let done = run_cli(&cluster, args);
        assert_eq!(done.code, 0, "{args:?}: {done:?}");
        done.out
    };
    let file = dev.scratch.write("ekiden.yaml", SHARING_FILE);
    succeeds(&["deploy", file.to_str().expect("a path"), "--wait"]);
    succeeds(&["data", "snapshot", "/shop/owner"]);
    succeeds(&["data", "import", "/shop/owner", "/shop/owner", "--yes"]);

    let loaded = succeeds(&["exec", "/shop/writer", "--", "cat", "/data/loaded"]);
    let counters: Vec<u64> = loaded.lines().map(|line| line.parse().expect("a number")).collect();
    assert!(matches!(counters[..], [first, second] if first == second || first == second + 1), "{counters:?}");
}

#[test]
fn cancelled_dump_is_killed_and_not_stored() {
    if !have(&[Tool::Docker]) || !test_skip::has_root_for("killing a command in a container") {
        return;
    }
    docker::image_with_shell();
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let succeeds = |args: &[&str]| {
        let done = run_cli(&cluster, args);
        assert_eq!(done.code, 0, "{args:?}: {done:?}");
        done.out
    };
    let wait_for_dump = |is_running: bool| {
        eventually("the dump command starts or ends", seconds(30), || {
            let containers = docker::containers(dev.id());
            let processes: String = containers.iter().map(|id| stdout_of("docker", &["top", id])).collect();
            if processes.contains("sleep 600") == is_running { Ok(()) } else { Err(processes) }
        });
    };
    let file = dev.scratch.write("ekiden.yaml", FILE.replace("cat /data/rows", "echo rows; sleep 600"));
    succeeds(&["deploy", file.to_str().expect("a path"), "--wait"]);
    succeeds(&["data", "snapshot", "/staging/dumped", "--detach"]);
    wait_for_dump(true);
    let operations: serde_json::Value =
        serde_json::from_str(&succeeds(&["operation", "list", "-o", "json"])).expect("JSON");
    succeeds(&["operation", "cancel", operations[0]["id"].as_str().expect("an operation"), "--yes"]);
    wait_for_dump(false);
    let listed = succeeds(&["data", "list", "-o", "json"]);
    assert!(!listed.contains(r#""kept""#), "{listed}");
}
