//! Container logs: read through any server, merged across nodes, kept after the container is gone, and stored as plain
//! files on the node.

use crate::harness::cluster::{Cluster, Task};
use crate::harness::ekiden::run_cli;
use crate::harness::http::HttpResponse;
use crate::harness::process::run;
use crate::harness::world::World;
use crate::harness::{Tool, docker, eventually, have, http, seconds, web};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::time::Duration;

const APP: &str = "/logs/web";

/// Makes a task log a line, and waits until Docker has it, so that the timestamps are in order.
fn write(task: &Task, word: &str) {
    http::get(task.address(), &format!("/{word}")).expect("the instance responds");
    eventually("Docker has the line", seconds(10), || {
        let log = docker_logs(task.instance());
        if log.contains(word) { Ok(()) } else { Err(log) }
    });
}

/// Returns the output lines of `ekiden logs`.
#[track_caller]
fn lines(cluster: &Cluster, args: &[&str]) -> Vec<String> {
    let output = run_cli(cluster, &[&["logs"], args].concat());
    assert_eq!(output.code, 0, "{output:?}");
    output.out.lines().map(str::to_owned).collect()
}

#[track_caller]
fn text(cluster: &Cluster, query: &str) -> String {
    let request = http::request("GET", &format!("/v3/logs?{query}"), &[("accept", "text/plain")], b"");
    let response: HttpResponse = http::exchange(cluster.http, &request).expect("a response");
    assert_eq!(response.status, 200, "{}", response.text());
    response.text()
}

/// Returns the output of `docker logs`.
fn docker_logs(container: &str) -> String {
    let output = run("docker", &["logs", &docker::container_of(container)]);
    String::from_utf8(output.stdout).expect("UTF-8")
}

#[test]
fn logs_are_merged_through_any_server_and_outlive_containers() {
    if !have(&[Tool::Docker]) || !test_skip::has_root_for("reading Docker's log files") {
        return;
    }
    let mut world = World::<3>::start();
    world.agent("first", "node-1", "");
    world.agent("second", "node-2", "");
    world.wait_for_nodes(2);
    let leader = world.leader();
    let (leading, other) = (world.servers[leader].cluster, world.servers[(leader + 1) % 3].cluster);
    let mut app = web(APP, 2);
    app["constraints"] = json!([["hostname", "UNIQUE"]]);
    let tasks = leading.deploy(&app);
    for n in 0..6 {
        write(&tasks[n % 2], &format!("hello-{n}"));
    }
    // Read through a follower. Lines from both nodes are merged in order.
    let reported = eventually("all lines are there", seconds(20), || {
        let reported = lines(&other, &[APP, "--grep", "hello-", "--no-names"]);
        if reported.len() == 6 { Ok(reported) } else { Err(format!("{reported:?}")) }
    });
    for (n, line) in reported.iter().enumerate() {
        assert!(line.starts_with(&format!("GET /hello-{n} ")), "{reported:?}");
    }
    assert_eq!(
        lines(&other, &["/logs", "--grep", "hello-", "--tail", "2", "--no-names"]),
        reported[4..],
        "logs of the group"
    );
    let one = lines(&other, &["--instance", &tasks[0].id, "--grep", "hello-", "--no-names"]);
    assert_eq!(one, [&reported[0][..], &reported[2], &reported[4]]);
    assert!(!lines(&other, &[APP, "--grep", "hello-", "--invert"]).iter().any(|it| it.contains("hello-")));

    // A download matches Docker's log byte for byte, and so does the file on the node.
    for task in &tasks {
        eventually("the log matches Docker's", seconds(10), || {
            let (ours, dockers) =
                (text(&leading, &format!("instance={}&stream=stdout", task.id)), docker_logs(task.instance()));
            if ours == dockers && !ours.is_empty() { Ok(()) } else { Err(format!("{ours:?} and {dockers:?}")) }
        });
    }

    // A followed stream delivers each line once, even across a failover.
    let mut follower = LogStream::open(&other, &format!("app={APP}&follow=true&tail=0&grep=after-"));
    write(&tasks[1], "after-0");
    assert_eq!(follower.line(), "after-0");
    world.servers[leader].process.kill_hard();
    let place = follower.read_to_end();
    let mut again = LogStream::resume(&world, leader, &format!("app={APP}&follow=true&grep=after-"), &place);
    write(&tasks[0], "after-1");
    assert_eq!(again.line(), "after-1", "no line is repeated");
    world.restart_server(leader);

    // The logs outlive the containers.
    eventually("the app is removed", seconds(40), || {
        let output = run_cli(&other, &["app", "remove", APP, "--yes", "--wait"]);
        if output.code == 0 { Ok(()) } else { Err(format!("{output:?}")) }
    });
    // After a failover, the last container may be removed a little later.
    eventually("the containers are removed", seconds(20), || match &docker::containers(&world.id)[..] {
        [] => Ok(()),
        left => Err(format!("{left:?}")),
    });
    assert_eq!(lines(&other, &[APP, "--grep", "hello-", "--no-names"]), reported);
    let files: Vec<String> =
        ["first", "second"].iter().flat_map(|it| log_files(&world.scratch.path(it).join("logs/logs_web"))).collect();
    assert_eq!(files.len(), 2, "{files:?}");
    assert!(files.iter().all(|it| it.contains("hello-")), "the plain files have the same lines: {files:?}");
    let nothing = run_cli(&other, &["logs", "/nothing"]);
    assert_eq!(nothing.code, 66, "{nothing:?}");
}

#[test]
fn exited_container_log_is_complete() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<1>::start();
    world.agent("first", "node-1", "");
    world.wait_for_nodes(1);
    let cluster = world.servers[0].cluster;
    let mut app = web("/dies", 1);
    app["container"]["docker"]["image"] = docker::image_with_shell().into();
    app["cmd"] =
        "i=0; while test $i -lt 2000; do i=$((i+1)); echo line $i; done; echo -n unterminated line; exit 3".into();
    app["healthChecks"] = json!([]);
    app["args"] = Value::Null;
    app.as_object_mut().expect("an app").retain(|_, it| !it.is_null());
    cluster.post("/v2/apps", &app);
    let failed = eventually("the instance fails", seconds(30), || {
        let failure = cluster.app("/dies")["lastTaskFailure"].take();
        if failure.is_null() { Err(failure) } else { Ok(failure) }
    });
    let task = failed["taskId"].as_str().expect("a task").to_owned();
    eventually("the log is complete", seconds(10), || {
        let reported = text(&cluster, &format!("instance={task}"));
        let reported: Vec<_> = reported.lines().collect();
        if reported.len() == 2_001 && reported[1_999] == "line 2000" && reported[2_000] == "unterminated line" {
            return Ok(());
        }
        Err(format!("{} lines, the last is {:?}", reported.len(), reported.last()))
    });
    cluster.remove("/dies");
}

#[test]
fn logs_are_kept_over_a_weekend_and_expire_after_a_week() {
    if !have(&[Tool::Docker, Tool::Faketime]) {
        return;
    }
    let mut world = World::<1>::start();
    world.agent("first", "node-1", "");
    world.agent("second", "node-2", "");
    world.wait_for_nodes(2);
    let cluster = world.servers[0].cluster;
    let mut app = web(APP, 2);
    app["constraints"] = json!([["hostname", "UNIQUE"]]);
    let tasks = cluster.deploy(&app);
    for task in &tasks {
        write(task, "long-ago");
    }
    cluster.remove(APP);
    eventually("the containers are removed", seconds(40), || match &docker::containers(&world.id)[..] {
        [] => Ok(()),
        left => Err(format!("{left:?}")),
    });

    world.restart_with_clock_ahead("72h");
    world.wait_for_nodes(2);
    eventually("both nodes return their lines", seconds(20), || {
        let found = text(&cluster, &format!("app={APP}&grep=long-ago"));
        if found.lines().count() == 2 { Ok(()) } else { Err(found) }
    });
    let found = lines(&cluster, &[APP, "--grep", "long-ago", "--until", "30m", "--no-names"]);
    assert_eq!(found.len(), 2, "{found:?}");
    assert!(found.iter().all(|it| it.starts_with("GET /long-ago ")), "{found:?}");
    assert_eq!(text(&cluster, &format!("app={APP}&since=30m")), "", "nothing was written since");
    assert_eq!(text(&cluster, &format!("app={APP}&grep=long-ago&download=plain")).lines().count(), 2);

    // The API also returns no lines until the agents have reconnected, so only the files show the deletion.
    let dirs = ["first", "second"].map(|agent| world.scratch.path(agent).join("logs/logs_web"));
    let n_files = || dirs.iter().flat_map(std::fs::read_dir).flatten().count();
    assert!(n_files() >= 2);
    world.restart_with_clock_ahead("169h");
    eventually("week-old logs are deleted", seconds(60), || if n_files() == 0 { Ok(()) } else { Err(n_files()) });
}

/// Returns the contents of the log files in a directory.
fn log_files(dir: &Path) -> Vec<String> {
    let files = std::fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.path());
    files.filter(|it| !it.is_symlink()).map(|it| std::fs::read_to_string(it).expect("a log")).collect()
}

/// A server-sent event stream of log lines.
struct LogStream {
    from: BufReader<std::net::TcpStream>,
    last_id: String,
}

impl LogStream {
    fn open(cluster: &Cluster, query: &str) -> Self {
        let stream = http::open(cluster.http, &format!("/v3/logs?{query}"), &[]).expect("open log stream");
        stream.set_read_timeout(Some(Duration::from_secs(20))).expect("a socket");
        let mut follower = Self { from: BufReader::new(stream), last_id: String::new() };
        let head = follower.next().expect("a response");
        assert!(head.contains("200"), "{head}");
        // The first event marks the end of the backlog.
        while !follower.next().expect("the stream stays open").starts_with("data: ") {}
        follower
    }

    /// Resumes after the event id `place`, through a surviving server.
    fn resume(world: &World<3>, dead: usize, query: &str, place: &str) -> Self {
        let alive = &world.servers[(dead + 1) % 3].cluster;
        eventually("a new leader is elected", seconds(20), || {
            let stream = http::open(alive.http, &format!("/v3/logs?{query}"), &[("last-event-id", place)])?;
            stream.set_read_timeout(Some(Duration::from_secs(20)))?;
            let mut follower = Self { from: BufReader::new(stream), last_id: place.to_owned() };
            match follower.next() {
                Some(head) if head.contains("200") => Ok(follower),
                other => Err(std::io::Error::other(format!("{other:?}"))),
            }
        })
    }

    fn next(&mut self) -> Option<String> {
        let mut line = String::new();
        let n = self.from.read_line(&mut line).ok()?;
        (n > 0).then_some(line)
    }

    /// Returns the marker word of the next log line.
    #[track_caller]
    fn line(&mut self) -> String {
        loop {
            let line = self.next().expect("the stream stays open");
            if let Some(id) = line.strip_prefix("id: ") {
                id.trim().clone_into(&mut self.last_id);
            }
            let Some(data) = line.strip_prefix("data: ") else { continue };
            let data: Value = serde_json::from_str(data).expect("JSON");
            let Some(text) = data["lines"][0]["text"].as_str() else { continue };
            assert_eq!(data["lines"].as_array().map(Vec::len), Some(1), "{data}");
            return text.split(['/', ' ']).find(|it| it.starts_with("after-")).unwrap_or(text).to_owned();
        }
    }

    /// Reads until the stream closes and returns the last event id.
    fn read_to_end(mut self) -> String {
        while let Some(line) = self.next() {
            if let Some(id) = line.strip_prefix("id: ") {
                id.trim().clone_into(&mut self.last_id);
            }
        }
        self.last_id
    }
}
