//! Tests `ekiden gateway reload`, and the gateway's ports in `ekiden dev`.

use super::bootstrap::{Daemon, eventually};
use super::free_address;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::unix::net::UnixDatagram;
use std::path::Path;
use std::process::{Command, Stdio};

/// Stops a background process that the test started.
struct Background(Pid);

impl Drop for Background {
    fn drop(&mut self) {
        let _ = kill_process(self.0, Signal::KILL);
    }
}

/// Returns an `ekiden` command that appends its messages to `log`.
fn ekiden(args: &[&str], log: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ekiden"));
    let log = File::options().create(true).append(true).open(log).unwrap();
    command.args(args).stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
    command
}

fn ping(address: SocketAddr) -> Result<(), String> {
    let (mut stream, mut response) = (TcpStream::connect(address).map_err(|it| it.to_string())?, String::new());
    stream.write_all(b"GET /ping HTTP/1.1\r\nHost: test\r\n\r\n").unwrap();
    stream.read_to_string(&mut response).unwrap();
    if response.ends_with("pong") { Ok(()) } else { Err(response) }
}

#[test]
fn reload_replaces_the_process_only_if_the_new_one_starts() {
    let dir = tempfile::tempdir().unwrap();
    let [log, config, notify] = ["log", "gateway.toml", "notify"].map(|it| dir.path().join(it));
    let (metrics, data) = (free_address(), dir.path().join("data"));
    let settings = format!("data_dir = '{}'\nmetrics_listen = '{metrics}'\nnames.enabled = false", data.display());
    fs::write(&config, settings).unwrap();
    let gateway = |subcommand: &[&str], peer: &str| {
        let options = ["--config", config.to_str().unwrap(), "--peer-listen", peer];
        ekiden(&[&["gateway"], subcommand, &options].concat(), &log)
    };
    let reload = |peer: &str| {
        let status = gateway(&["reload"], peer).status().unwrap();
        (status.success(), fs::read_to_string(&log).unwrap())
    };
    let (is_reloaded, text) = reload("127.0.0.1:0");
    assert!(!is_reloaded && text.contains("cannot reach a running gateway"), "{text}");

    let systemd = UnixDatagram::bind(&notify).unwrap();
    let mut old = Daemon(gateway(&[], "127.0.0.1:0").env("NOTIFY_SOCKET", &notify).spawn().unwrap());
    eventually("the gateway responds", || ping(metrics));
    let occupant = TcpListener::bind("127.0.0.1:0").unwrap();
    let (is_reloaded, text) = reload(&occupant.local_addr().unwrap().to_string());
    assert!(!is_reloaded && text.contains("change `peer_listen`") && text.contains("was not replaced"), "{text}");
    assert_eq!(ping(metrics), Ok(()));

    let (is_reloaded, text) = reload("127.0.0.1:0");
    assert!(is_reloaded, "{text}");
    let pid = text.split_once("now runs as process ").unwrap().1.split_once('.').unwrap().0;
    let _new = Background(Pid::from_raw(pid.parse().unwrap()).unwrap());
    assert!(eventually("the old process exits", || old.0.try_wait().unwrap().ok_or_else(String::new)).success());
    assert_eq!(ping(metrics), Ok(()));
    systemd.set_nonblocking(true).unwrap();
    for expect in ["READY=1\n".to_owned(), format!("MAINPID={pid}\n")] {
        let mut message = [0; 64];
        let length = systemd.recv(&mut message).unwrap();
        assert_eq!(String::from_utf8_lossy(&message[..length]), expect);
    }
}

#[test]
fn dev_fails_if_a_chosen_gateway_port_is_taken() {
    let (dir, occupant) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let (log, taken) = (dir.path().join("log"), occupant.local_addr().unwrap().to_string());
    let data = dir.path().to_str().unwrap();
    let args = ["dev", "--listen", "127.0.0.1:0", "--data-dir", data, "--gateway-listen", &taken];
    assert_eq!(ekiden(&args, &log).status().unwrap().code(), Some(1));
    let text = fs::read_to_string(&log).unwrap();
    assert!(
        text.contains(&format!("cannot listen on {taken}; choose another address with --gateway-listen")),
        "{text}"
    );
}
