//! `ekiden exec` through any server: stdin, output and exit code. Also `port-forward` and `cp`.

use crate::harness::app::{with, with_image};
use crate::harness::ekiden::{ekiden, run_cli, run_cli_in};
use crate::harness::process::{Process, Scratch, run};
use crate::harness::world::World;
use crate::harness::{Cluster, Tool, docker, eventually, have, seconds, web};
use serde_json::json;
use std::io::Write;
use std::net::{SocketAddr, TcpStream};
use std::process::{Command, Output, Stdio};

const APP: &str = "/shell";

/// Runs a command in the app's container with this stdin.
fn exec(cluster: &Cluster, input: &[u8], args: &[&str]) -> Output {
    let mut child = Command::new(ekiden())
        .args([&["exec", APP, "--"], args].concat())
        .env("EKIDEN_URL", format!("http://{}", cluster.http))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("start ekiden");
    let (mut stdin, input) = (child.stdin.take().expect("a pipe"), input.to_vec());
    // Write on another thread, because the input exceeds the pipe buffer.
    let writer = std::thread::spawn(move || stdin.write_all(&input));
    let output = child.wait_with_output().expect("wait for ekiden");
    let _ = writer.join();
    output
}

#[test]
fn exec_forwards_stdio_and_exit_code() {
    if !have(&[Tool::Docker]) || !test_skip::has_root_for("killing a container's processes") {
        return;
    }
    let mut world = World::<3>::start();
    world.agent("first", "node-1", "exec = true");
    world.wait_for_nodes(1);
    let leader = world.leader();
    let (leading, other) = (world.servers[leader].cluster, world.servers[(leader + 1) % 3].cluster);
    let app = with_image(with(web(APP, 1), json!({ "cmd": null })), docker::image_with_shell());
    let tasks = leading.deploy(&app);

    // Binary data that is larger than any buffer on the way.
    let long: Vec<u8> = (0..2_000_000_u32).map(|it| (it * 31 % 251) as u8).collect();
    for cluster in [&leading, &other] {
        let output = exec(cluster, &long, &["cat"]);
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        assert!(output.stdout == long, "{} of {} bytes came back", output.stdout.len(), long.len());
    }
    let output = exec(&other, b"", &["sh", "-c", "echo out; echo err >&2; exit 42"]);
    assert_eq!(
        (&output.stdout[..], &output.stderr[..], output.status.code()),
        (&b"out\n"[..], &b"err\n"[..], Some(42))
    );
    // Docker sets the terminal size shortly after the start, so poll for it.
    let wait = "test -t 0 || exit 1; until stty size 2>/dev/null | grep .; do :; done";
    let sized = run_cli(&leading, &["exec", "--tty", &tasks[0].id, "--", "sh", "-c", wait]);
    assert_eq!((sized.code, sized.out.trim()), (0, "24 80"), "{sized:?}");
    let missing = exec(&leading, b"", &["no-such-program"]);
    assert!(!missing.status.success());
    assert!(String::from_utf8_lossy(&[missing.stdout, missing.stderr].concat()).contains("no-such-program"));

    // Disconnecting the client stops the command.
    let mut child = Command::new(ekiden())
        .args(["exec", APP, "--", "sleep", "98765"])
        .env("EKIDEN_URL", format!("http://{}", other.http))
        .stdin(Stdio::piped())
        .spawn()
        .expect("start ekiden");
    let sleeps = || {
        let processes = run("docker", &["top", &docker::container_of(tasks[0].instance())]);
        String::from_utf8_lossy(&processes.stdout).contains("98765")
    };
    eventually("the command runs", seconds(20), || if sleeps() { Ok(()) } else { Err("not running") });
    child.kill().expect("kill ekiden");
    let _ = child.wait();
    eventually("the command is stopped", seconds(20), || if sleeps() { Err("still running") } else { Ok(()) });
    let events = run_cli(&other, &["events", "--type", "instance-entered", "-o", "json"]);
    assert!(events.out.contains("sleep 98765") && events.out.contains("no-such-program"), "{events:?}");
}

#[test]
fn a_cluster_setting_enables_ports_and_copies_for_an_image_without_a_shell() {
    if !have(&[Tool::Docker]) || !test_skip::has_root_for("opening a container's files") {
        return;
    }
    let mut world = World::<1>::start();
    world.agent("first", "node-1", "");
    world.wait_for_nodes(1);
    let cluster = world.servers[0].cluster;
    cluster.deploy(&web(APP, 1));
    let output = run_cli(&cluster, &["exec", APP, "--", "true"]);
    assert!(
        output.code == 77 && output.err.contains("E0503") && output.err.contains("settings set --exec"),
        "{output:?}"
    );
    let scratch = Scratch::new();
    let cli = |line: &str| run_cli_in(&cluster, &scratch.path(""), &line.split(' ').collect::<Vec<_>>());
    for line in ["port-forward /shell", "cp /shell:/etc/hosts ."] {
        assert_eq!(cli(line).code, 77, "{line}");
    }

    let long: Vec<u8> = (0..2_000_000_u32).map(|it| (it * 31 % 251) as u8).collect();
    std::fs::create_dir_all(scratch.path("tree/empty")).expect("create a directory");
    scratch.write("tree/long", &long);
    // Docker's own archive API does not see a tmpfs.
    for line in ["cluster settings set --exec", "cp tree /shell:/dev/shm", "cp /shell:/dev/shm/tree back"] {
        let output = cli(line);
        assert_eq!(output.code, 0, "{line}: {output:?}");
    }
    assert!(
        std::fs::read(scratch.path("back/long")).expect("read the copy") == long && scratch.path("back/empty").is_dir()
    );
    assert!(cli("cp /shell:/absent absent").code != 0 && !scratch.path("absent").exists());

    let arguments = ["port-forward", APP, "--url", &format!("http://{}", cluster.http)];
    let forward = Process::start("port-forward", &ekiden(), &arguments, &scratch.path("forward.log"));
    let address: SocketAddr = eventually("the local port opens", seconds(20), || {
        let log = forward.log_text();
        log.split_whitespace().find_map(|word| word.parse().ok()).ok_or(log)
    });
    // More connections than an agent serves queries.
    let connections: Vec<TcpStream> = (0..80).map(|_| TcpStream::connect(address).expect("connect")).collect();
    for mut connection in connections.iter().rev() {
        connection.set_read_timeout(Some(seconds(30))).expect("set a timeout");
        connection.write_all(b"GET / HTTP/1.1\r\nHost: app\r\nConnection: close\r\n\r\n").expect("send");
        let response = std::io::read_to_string(connection).expect("receive");
        assert!(response.starts_with("HTTP/1.1 200"), "{response}\n{}", forward.log_text());
    }
}

#[test]
fn run_and_exec_pass_output_through_or_fail() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<1>::start();
    // The log is rotated long before the output below ends.
    world.agent("first", "node-1", "exec = true\n[docker]\nlog_max_mib = 1\ndisk_max_percent = 100");
    world.wait_for_nodes(1);
    let cluster = world.servers[0].cluster;
    cluster.deploy(&with_image(with(web(APP, 1), json!({ "cmd": null })), docker::image_with_shell()));
    let start = |name: &str, script: &str| {
        Command::new(ekiden())
            .args([name, "--quiet", APP, "--", "sh", "-c", script])
            .env("EKIDEN_URL", format!("http://{}", cluster.http))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("start ekiden")
    };
    let script = r"printf 'a\tb\033\377\000\r\n'; printf 'warning\t' >&2; printf '%3000000d' 7";
    let expect = [b"a\tb\x1b\xff\0\r\n".as_slice(), &vec![b' '; 2_999_999], b"7"].concat();
    for name in ["run", "exec"] {
        let output = start(name, script).wait_with_output().expect("wait for ekiden");
        assert_eq!((output.status.code(), &*String::from_utf8_lossy(&output.stderr)), (Some(0), "warning\t"), "{name}");
        assert!(output.stdout == expect, "{name}: {} of {} bytes", output.stdout.len(), expect.len());

        let mut child = start(name, "while :; do echo y; sleep 1; done");
        drop(child.stdout.take());
        let output = child.wait_with_output().expect("wait for ekiden");
        assert_eq!(output.status.code(), Some(141), "{name}");
        assert!(String::from_utf8_lossy(&output.stderr).contains("the output pipe was closed"), "{name}");
    }
}

#[test]
fn run_forwards_stdin_without_exec() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut world = World::<1>::start();
    world.agent("first", "node-1", "");
    world.wait_for_nodes(1);
    let cluster = world.servers[0].cluster;
    cluster.deploy(&with_image(with(web(APP, 1), json!({ "cmd": null })), docker::image_with_shell()));
    let start = |option: &str, script: &str| {
        let mut child = Command::new(ekiden())
            .args(["run", option, APP, "--", "sh", "-c", script])
            .env("EKIDEN_URL", format!("http://{}", cluster.http))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("start ekiden");
        (child.stdin.take().expect("a pipe"), child)
    };
    let finish = |child: std::process::Child| {
        let output = child.wait_with_output().expect("wait for ekiden");
        (output.status.code(), output.stdout)
    };

    let long: Vec<u8> = (0..2_000_000_u32).map(|n| (n * 31 % 251) as u8).collect();
    let ((mut stdin, child), sent) = (start("-T", "printf early; cat; exit 3"), long.clone());
    std::thread::spawn(move || stdin.write_all(&sent));
    let (code, output) = finish(child);
    assert!(code == Some(3) && output == [b"early", &long[..]].concat(), "{code:?} with {} bytes", output.len());

    let (_open, child) = start("-T", "printf done");
    assert_eq!(finish(child), (Some(0), b"done".to_vec()));

    // Ctrl-C reaches a command that has no handler for it.
    let (mut stdin, mut child) = start("--tty", "test -t 0 && printf a && exec sleep 600");
    std::io::Read::read_exact(child.stdout.as_mut().expect("a pipe"), &mut [0]).expect("read the output");
    stdin.write_all(&[3]).expect("write the input");
    assert_eq!(finish(child), (Some(130), b"^C".to_vec()));

    // A command whose client disappears is killed, and sees no end of its input.
    let (mut stdin, mut child) = start("-T", "cat");
    stdin.write_all(b"a").expect("write the input");
    std::io::Read::read_exact(child.stdout.as_mut().expect("a pipe"), &mut [0]).expect("read the output");
    child.kill().expect("kill ekiden");
    finish(child);
    eventually("the command is killed", seconds(60), || {
        let jobs = run_cli(&cluster, &["job", "list", "-o", "json"]).out;
        if jobs.contains("\"exitCode\": 137") { Ok(()) } else { Err(jobs) }
    });
}
