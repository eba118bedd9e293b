//! Ships container logs to a collector with rsyslog and the provided configuration.

use crate::harness::process::Process;
use crate::harness::tools::library_path;
use crate::harness::world::World;
use crate::harness::{Tool, eventually, have, http, seconds, web};
use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, channel};
use std::thread;

const DOCUMENTED: &str = include_str!("../../../deploy/logs/rsyslog.conf");

/// Starts a TCP log collector. Returns its port and the received lines.
fn collector() -> (u16, Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("an address").port();
    let (sender, reported) = channel();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let sender = sender.clone();
            let read = move |stream: TcpStream| {
                for line in BufReader::new(stream).lines().map_while(Result::ok) {
                    if sender.send(line).is_err() {
                        return;
                    }
                }
            };
            thread::spawn(move || read(stream));
        }
    });
    (port, reported)
}

#[test]
fn rsyslog_ships_logs_of_running_and_removed_instances() {
    if !have(&[Tool::Docker, Tool::Rsyslog]) || !test_skip::has_root_for("reading Docker's log files") {
        return;
    }
    let mut world = World::<1>::start();
    world.agent("first", "node-1", "");
    world.wait_for_nodes(1);
    let cluster = world.servers[0].cluster;
    let (port, reported) = collector();
    let mut config = DOCUMENTED.to_owned();
    for (ours, here) in [
        ("logs.example", "127.0.0.1".to_owned()),
        ("5170", port.to_string()),
        ("/var/lib/ekiden/agent", world.scratch.path("first").display().to_string()),
    ] {
        assert!(config.contains(ours));
        config = config.replace(ours, &here);
    }
    let dir = world.scratch.path("rsyslog");
    std::fs::create_dir(&dir).expect("create work directory");
    config.insert_str(0, &format!("global(workDirectory=\"{}\")\n", dir.display()));
    let config = world.scratch.write("rsyslog.conf", config).display().to_string();
    let (program, libraries) = (Tool::Rsyslog.path(), library_path(Tool::Rsyslog));
    let (program, pid) = (program.display().to_string(), dir.join("pid").display().to_string());
    let modules = format!("-M{libraries}/rsyslog");
    let path = format!("LD_LIBRARY_PATH={libraries}");
    let args = [path.as_str(), &program, "-n", "-f", &config, "-i", &pid, &modules];
    let _shipper = Process::start("rsyslog", "/usr/bin/env".as_ref(), &args, &dir.join("log"));

    let task = cluster.deploy(&web("/shipped/web", 1)).remove(0);
    http::get(task.address(), "/hello").expect("the instance responds");
    let next = |word: &str| {
        eventually("the collector has the line", seconds(60), || {
            let lines: Vec<String> = reported.try_iter().collect();
            let line = lines.iter().find(|it| it.contains(word)).ok_or_else(|| format!("{lines:?}"))?;
            serde_json::from_str::<Value>(line).map_err(|it| format!("{it}: {line}"))
        })
    };
    let line = next("GET /hello");
    assert_eq!((&line["app"], &line["instance"]), (&"shipped_web".into(), &task.instance().into()), "{line}");
    assert!(line["docker"]["log"].as_str().is_some_and(|it| it.starts_with("GET /hello ")), "{line}");
    // The last line before removal is shipped too.
    http::get(task.address(), "/last").expect("the instance responds");
    cluster.remove("/shipped/web");
    assert_eq!(next("GET /last")["instance"], task.instance());
}
