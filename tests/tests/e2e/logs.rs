//! Container logs: read through any server, merged across nodes, kept after the container is gone, and stored as plain
//! files on the node.

use crate::harness::cluster::{Cluster, Task};
use crate::harness::ekiden::verb;
use crate::harness::http::Answer;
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
        let log = of_docker(task.instance());
        if log.contains(word) { Ok(()) } else { Err(log) }
    });
}

/// Returns the output lines of `ekiden logs`.
#[track_caller]
fn lines(cluster: &Cluster, args: &[&str]) -> Vec<String> {
    let said = verb(cluster, &[&["logs"], args].concat());
    assert_eq!(said.code, 0, "{said:?}");
    said.out.lines().map(str::to_owned).collect()
}

#[track_caller]
fn text(cluster: &Cluster, query: &str) -> String {
    let request = http::request("GET", &format!("/v3/logs?{query}"), &[("accept", "text/plain")], b"");
    let answer: Answer = http::exchange(cluster.http, &request).expect("a response");
    assert_eq!(answer.status, 200, "{}", answer.text());
    answer.text()
}

/// Returns the output of `docker logs`.
fn of_docker(container: &str) -> String {
    let output = run("docker", &["logs", &docker::container_of(container)]);
    String::from_utf8(output.stdout).expect("UTF-8")
}

#[test]
fn logs_are_merged_through_any_server_and_outlive_containers() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<3>::start();
    world.agent("first", "node-1", "");
    world.agent("second", "node-2", "");
    world.has_nodes(2);
    let leader = world.leader();
    let (leading, other) = (world.members[leader].cluster, world.members[(leader + 1) % 3].cluster);
    let mut app = web(APP, 2);
    app["constraints"] = json!([["hostname", "UNIQUE"]]);
    let tasks = leading.deploy(&app);
    for n in 0..6 {
        write(&tasks[n % 2], &format!("hello-{n}"));
    }
    // Read through a follower. Lines from both nodes are merged in order.
    let told = eventually("all lines are there", seconds(20), || {
        let told = lines(&other, &[APP, "--grep", "hello-", "--no-names"]);
        if told.len() == 6 { Ok(told) } else { Err(format!("{told:?}")) }
    });
    for (n, line) in told.iter().enumerate() {
        assert!(line.starts_with(&format!("GET /hello-{n} ")), "{told:?}");
    }
    assert_eq!(
        lines(&other, &["/logs", "--grep", "hello-", "--tail", "2", "--no-names"]),
        told[4..],
        "logs of the group"
    );
    let one = lines(&other, &["--instance", &tasks[0].id, "--grep", "hello-", "--no-names"]);
    assert_eq!(one, [&told[0][..], &told[2], &told[4]]);
    assert!(!lines(&other, &[APP, "--grep", "hello-", "--invert"]).iter().any(|it| it.contains("hello-")));

    // A download matches Docker's log byte for byte, and so does the file on the node.
    for task in &tasks {
        eventually("the log matches Docker's", seconds(10), || {
            let (ours, dockers) =
                (text(&leading, &format!("instance={}&stream=stdout", task.id)), of_docker(task.instance()));
            if ours == dockers && !ours.is_empty() { Ok(()) } else { Err(format!("{ours:?} and {dockers:?}")) }
        });
    }

    // A followed stream delivers each line once, even across a failover.
    let mut follower = Follower::open(&other, &format!("app={APP}&follow=true&tail=0&grep=after-"));
    write(&tasks[1], "after-0");
    assert_eq!(follower.line(), "after-0");
    world.members[leader].process.kill_hard();
    let place = follower.ends();
    let mut again = Follower::again(&world, leader, &format!("app={APP}&follow=true&grep=after-"), &place);
    write(&tasks[0], "after-1");
    assert_eq!(again.line(), "after-1", "no line is repeated");
    world.start_again(leader);

    // The logs outlive the containers.
    eventually("the app is removed", seconds(40), || {
        let said = verb(&other, &["app", "remove", APP, "--yes", "--wait"]);
        if said.code == 0 { Ok(()) } else { Err(format!("{said:?}")) }
    });
    // After a failover, the last container may be removed a little later.
    eventually("the containers are removed", seconds(20), || match &docker::containers(&world.id)[..] {
        [] => Ok(()),
        left => Err(format!("{left:?}")),
    });
    assert_eq!(lines(&other, &[APP, "--grep", "hello-", "--no-names"]), told);
    let files: Vec<String> =
        ["first", "second"].iter().flat_map(|it| kept(&world.scratch.path(it).join("logs/logs_web"))).collect();
    assert_eq!(files.len(), 2, "{files:?}");
    assert!(files.iter().all(|it| it.contains("hello-")), "the plain files have the same lines: {files:?}");
    let nothing = verb(&other, &["logs", "/nothing"]);
    assert_eq!(nothing.code, 66, "{nothing:?}");
}

#[test]
fn exited_container_log_is_complete() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<1>::start();
    world.agent("first", "node-1", "");
    world.has_nodes(1);
    let cluster = world.members[0].cluster;
    let mut app = web("/dies", 1);
    app["container"]["docker"]["image"] = docker::image_with_shell().into();
    app["cmd"] = "i=0; while test $i -lt 2000; do i=$((i+1)); echo line $i; done; echo -n the last word; exit 3".into();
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
        let told = text(&cluster, &format!("instance={task}"));
        let told: Vec<_> = told.lines().collect();
        if told.len() == 2_001 && told[1_999] == "line 2000" && told[2_000] == "the last word" {
            return Ok(());
        }
        Err(format!("{} lines, the last is {:?}", told.len(), told.last()))
    });
    cluster.remove("/dies");
}

#[test]
fn logs_are_kept_for_an_hour_and_expire_after_a_day() {
    if !have(&[Tool::Docker, Tool::Faketime]) {
        return;
    }
    let mut world = World::<1>::start();
    world.agent("first", "node-1", "");
    world.agent("second", "node-2", "");
    world.has_nodes(2);
    let cluster = world.members[0].cluster;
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

    world.goes_on_later("1h");
    world.has_nodes(2);
    eventually("both nodes return their lines", seconds(20), || {
        let found = text(&cluster, &format!("app={APP}&grep=long-ago"));
        if found.lines().count() == 2 { Ok(()) } else { Err(found) }
    });
    let found = lines(&cluster, &[APP, "--grep", "long-ago", "--until", "30m", "--no-names"]);
    assert_eq!(found.len(), 2, "{found:?}");
    assert!(found.iter().all(|it| it.starts_with("GET /long-ago ")), "{found:?}");
    assert_eq!(text(&cluster, &format!("app={APP}&since=30m")), "", "nothing was written since");
    assert_eq!(text(&cluster, &format!("app={APP}&grep=long-ago&download=plain")).lines().count(), 2);

    world.goes_on_later("25h");
    world.has_nodes(2);
    eventually("day-old logs are deleted", seconds(60), || {
        let left = text(&cluster, &format!("app={APP}"));
        if left.is_empty() { Ok(()) } else { Err(left) }
    });
}

/// Returns the contents of the log files in a directory.
fn kept(dir: &Path) -> Vec<String> {
    let files = std::fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.path());
    files.filter(|it| !it.is_symlink()).map(|it| std::fs::read_to_string(it).expect("a log")).collect()
}

/// A server-sent event stream of log lines.
struct Follower {
    from: BufReader<std::net::TcpStream>,
    place: String,
}

impl Follower {
    fn open(cluster: &Cluster, query: &str) -> Self {
        let stream = http::open(cluster.http, &format!("/v3/logs?{query}"), &[]).expect("open log stream");
        stream.set_read_timeout(Some(Duration::from_secs(20))).expect("a socket");
        let mut follower = Self { from: BufReader::new(stream), place: String::new() };
        let head = follower.next().expect("a response");
        assert!(head.contains("200"), "{head}");
        // The first event marks the end of the backlog.
        while !follower.next().expect("the stream stays open").starts_with("data: ") {}
        follower
    }

    /// Resumes after the event id `place`, through a surviving server.
    fn again(world: &World<3>, dead: usize, query: &str, place: &str) -> Self {
        let alive = &world.members[(dead + 1) % 3].cluster;
        eventually("a new leader is elected", seconds(20), || {
            let stream = http::open(alive.http, &format!("/v3/logs?{query}"), &[("last-event-id", place)])?;
            stream.set_read_timeout(Some(Duration::from_secs(20)))?;
            let mut follower = Self { from: BufReader::new(stream), place: place.to_owned() };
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
                id.trim().clone_into(&mut self.place);
            }
            let Some(data) = line.strip_prefix("data: ") else { continue };
            let data: Value = serde_json::from_str(data).expect("JSON");
            let Some(text) = data["lines"][0]["text"].as_str() else { continue };
            assert_eq!(data["lines"].as_array().map(Vec::len), Some(1), "{data}");
            return text.split(['/', ' ']).find(|it| it.starts_with("after-")).unwrap_or(text).to_owned();
        }
    }

    /// Reads until the stream closes and returns the last event id.
    fn ends(mut self) -> String {
        while let Some(line) = self.next() {
            if let Some(id) = line.strip_prefix("id: ") {
                id.trim().clone_into(&mut self.place);
            }
        }
        self.place
    }
}
