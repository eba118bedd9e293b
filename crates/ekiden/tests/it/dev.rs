//! Tests what `ekiden dev` prints about its data directory, with a mock Docker daemon.

use super::bootstrap::{Daemon, eventually};
use super::free_address;
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::{Command, Stdio};

const CONTAINERS: &str =
    r#"[{"Names":["/db_1"],"Status":"Up 2 hours","Labels":{"ekiden.agent":"0000000000000007","ekiden.app":"/db"}}]"#;

/// Lists one container to a request that filters by the agent label, and fails every other request.
fn mock_docker(socket: &Path) {
    let listener = UnixListener::bind(socket).unwrap();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let head: String =
                BufReader::new(&stream).lines().map_while(Result::ok).take_while(|it| !it.is_empty()).collect();
            let is_list = head.contains("/containers/json") && head.contains("ekiden.agent");
            let (status, body) = if is_list { (200, CONTAINERS) } else { (500, "{}") };
            let length = body.len();
            let _ =
                write!(stream, "HTTP/1.1 {status} Mock\r\nConnection: close\r\nContent-Length: {length}\r\n\r\n{body}");
        }
    });
}

/// Runs `ekiden dev` with `dir` as its temporary directory until it has printed `last`, and returns its output.
fn output_of_dev(dir: &Path, args: &[&str], last: &str) -> String {
    let (log, docker) = (dir.join("log"), format!("unix://{}/docker.sock", dir.display()));
    let mut dev = Command::new(env!("CARGO_BIN_EXE_ekiden"));
    dev.args(["dev", "--listen", &free_address().to_string(), "--docker", &docker]).args(args).env("TMPDIR", dir);
    dev.args(["--gateway-listen", "127.0.0.1:0", "--gateway-tls-listen", "127.0.0.1:0"]);
    let _dev = Daemon(dev.stdin(Stdio::null()).stderr(File::create(&log).unwrap()).spawn().unwrap());
    eventually("the start-up message", || {
        let text = fs::read_to_string(&log).unwrap();
        if text.contains(last) { Ok(text) } else { Err(text) }
    })
}

#[test]
fn warns_about_temporary_data_and_names_earlier_containers() {
    let dir = tempfile::tempdir().unwrap();
    mock_docker(&dir.path().join("docker.sock"));
    let earlier = dir.path().join("ekiden-dev-1-1");
    fs::create_dir_all(earlier.join("agent")).unwrap();
    fs::write(earlier.join("agent/id"), "0000000000000007\n").unwrap();

    let text = output_of_dev(dir.path(), &[], "warning: state and volumes are temporary");
    assert!(text.contains("/db  db_1  Up 2 hours"), "{text}");
    assert!(text.contains(&format!("ekiden dev --data-dir {}\n", earlier.display())), "{text}");

    let text = output_of_dev(dir.path(), &["--data-dir", earlier.to_str().unwrap()], "containers keep running");
    assert!(!text.contains("warning:"), "{text}");
}
