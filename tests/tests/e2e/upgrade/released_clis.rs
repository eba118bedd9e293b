//! Each CLI in `EKIDEN_RELEASES`, and the current one, runs its everyday commands against the current server.

use crate::harness::ekiden::{Dev, all_clis, ekiden, has_command, run_program_in};
use crate::harness::{Tool, docker, have};
use serde_json::json;
use std::path::Path;

/// The commands, in the spelling of the release that added them. The file describes its format.
const COMMANDS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/upgrade/everyday_commands.txt");

const RUN: &str = "echo started; trap exit TERM; sleep 9999 & wait";

#[test]
#[ignore = "needs the released binaries: make upgrade"]
fn everyday_commands_work() {
    if !have(&[Tool::Docker, Tool::Busybox]) {
        return;
    }
    let failures: Vec<String> = all_clis().iter().flat_map(|program| failures_of(program)).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

fn failures_of(program: &Path) -> Vec<String> {
    let dev = Dev::start(&[]);
    write_files(&dev);
    let mut failures = Vec::new();
    let commands = std::fs::read_to_string(COMMANDS).expect("read the commands");
    for line in commands.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (command, expected) = line.split_once(" => ").unwrap_or((line, ""));
        let (binary, command) = match command.split_once(": ") {
            Some(("needs", name)) if has_command(program, name) => continue,
            Some(("needs", _)) => break,
            Some(("current", command)) => (ekiden(), command),
            _ => (program.to_owned(), command),
        };
        let args: Vec<&str> = std::iter::once("--yes").chain(command.split(' ')).collect();
        let output = run_program_in(&binary, &dev.cluster(), &dev.scratch.path(""), &args);
        let printed = format!("{}{}", output.out, output.err);
        if output.code != 0 || !printed.contains(expected) {
            failures.push(format!("{}: `{line}` exited with {}:\n{printed}", program.display(), output.code));
        }
        dev.scratch.write("output", output.out);
    }
    failures
}

fn write_files(dev: &Dev) {
    let image = docker::image_with_shell();
    let container = json!({ "type": "DOCKER", "docker": { "image": image } });
    let app = json!({ "id": "/old/web", "cmd": RUN, "cpus": 0.01, "mem": 32, "container": container });
    dev.scratch.write("app.json", app.to_string());

    let defaults = json!({ "image": image, "run": RUN, "cpus": 0.01, "mem": 32 });
    let volumes = json!({ "data": { "path": "/data", "size": "10MiB" } });
    let report = json!({ "run": "echo reported", "job": { "schedule": "30 3 29 2 *" } });
    let apps = json!({ "web": { "release": "true" }, "files": { "volumes": volumes }, "report": report });
    dev.scratch.write("ekiden.yaml", json!({ "project": "shop", "defaults": defaults, "apps": apps }).to_string());

    std::fs::create_dir(dev.scratch.path("blog")).expect("create a directory");
    let blog = json!({ "project": "blog", "defaults": defaults, "apps": { "web": {} } });
    dev.scratch.write("blog/ekiden.yaml", blog.to_string());

    // An app with what the earlier releases do not know.
    let web = json!({
        "run": format!("busybox httpd -p 8080; {RUN}"),
        "ports": { "http": 8080 },
        "ingress": { "host": "new.localhost", "tls": "off", "allow": ["10.0.0.0/8"] },
        "files": { "/etc/motd": { "content": "mounted" } },
        "resourceLimits": { "mem": "unlimited" },
        "release": "true",
    });
    let apps = json!({ "web": web, "files": { "volumes": volumes } });
    let newer = json!({ "version": 2, "project": "new", "defaults": defaults, "apps": apps });
    dev.scratch.write("new.yaml", newer.to_string());
}
