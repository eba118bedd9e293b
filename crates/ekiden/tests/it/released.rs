//! Checks that the data directories and backups of each release in `tests/released` load without losing content.

use super::bootstrap::{Daemon, eventually, run_ekiden};
use super::{free_address, request};
use serde_json::Value;
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Fields that are computed from the time of the request, or that only a running gateway or agent reports.
const VOLATILE: &[&str] = &["expiresAt", "lastUpdated", "traffic", "until", "usedBytes"];

/// An unpacked copy of one release's data.
struct Release {
    fixtures: PathBuf,
    dir: tempfile::TempDir,
    api: SocketAddr,
    rpc: SocketAddr,
}

impl Release {
    fn all() -> Vec<Self> {
        let entries = fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/released")).unwrap();
        let all: Vec<_> = entries.map(|it| it.unwrap().path()).filter(|it| it.is_dir()).map(Self::unpack).collect();
        assert!(all.len() >= 4);
        all
    }

    fn unpack(fixtures: PathBuf) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut tar = Command::new("tar");
        tar.arg("-xzmf").arg(fixtures.join("data.tar.gz")).arg("-C").arg(dir.path());
        assert!(tar.status().unwrap().success(), "{tar:?}");
        Self { fixtures, dir, api: free_address(), rpc: free_address() }
    }

    fn path(&self, name: &str) -> String {
        self.dir.path().join(name).to_str().unwrap().to_owned()
    }

    fn server(&self, data_dir: &str, node_loss_after: &str) -> Daemon {
        let (api, rpc) = (self.api.to_string(), self.rpc.to_string());
        let args = [
            "server",
            "--data-dir",
            data_dir,
            "--listen",
            &api,
            "--link-listen",
            &rpc,
            "--node-loss-after",
            node_loss_after,
        ];
        Daemon::start(&args, &self.dir.path().join("server.log"))
    }

    /// Starts an agent that has no Docker daemon. Its node gets the attribute `upgraded`.
    fn agent(&self, name: &str, data_dir: &str) -> Daemon {
        let (config, docker) = (self.path("agent.toml"), self.path("no-docker.sock"));
        let node = format!("name = '{name}'\naddress = '127.0.0.1'\nattributes = {{ rack = 'r1', upgraded = 'yes' }}");
        let text = format!("data_dir = '{data_dir}'\nservers = ['{}']\ndocker.host = '{docker}'\n{node}", self.rpc);
        // With more than the recorded resources, an instance that was waiting for room would start.
        fs::write(&config, text + "\nresources = { cpus = 4.0, mem = 4096, disk = 4096 }").unwrap();
        Daemon::start(&["agent", "--config", &config], &self.dir.path().join("agent.log"))
    }

    fn get(&self, path: &str) -> Result<Value, String> {
        let token = fs::read_to_string(self.path("token")).unwrap();
        let header = if token.is_empty() { token } else { format!("Authorization: Bearer {token}\r\n") };
        // HTTP/1.0 has no chunked encoding.
        let request = request("GET", path, &header, "").replacen("HTTP/1.1", "HTTP/1.0", 1);
        let (mut stream, mut response) = (TcpStream::connect(self.api).map_err(|it| it.to_string())?, String::new());
        let sent = stream.write_all(request.as_bytes());
        sent.and_then(|()| stream.read_to_string(&mut response)).map_err(|it| it.to_string())?;
        let body = response.split_once("\r\n\r\n").filter(|it| it.0.contains(" 200 ")).map(|it| it.1);
        body.and_then(|it| serde_json::from_str(it).ok()).ok_or(response.clone())
    }

    /// Checks that the running server returns everything that the release returned, except at the `skipped` paths.
    fn assert_same_responses(&self, skipped: &[&str]) {
        let recorded: Value = serde_json::from_slice(&fs::read(self.fixtures.join("responses.json")).unwrap()).unwrap();
        let mut lost = Vec::new();
        for (path, expected) in recorded.as_object().unwrap().iter().filter(|it| !skipped.contains(&it.0.as_str())) {
            compare(path, expected, &eventually(path, || self.get(path)), &mut lost);
        }
        assert!(lost.is_empty(), "{}: {lost:#?}", self.fixtures.display());
    }
}

/// Collects the values of `expected` that `actual` lacks. Objects may have gained fields.
fn compare(path: &str, expected: &Value, actual: &Value, lost: &mut Vec<String>) {
    match (expected, actual) {
        (Value::Object(fields), Value::Object(_)) => {
            for (name, value) in fields.iter().filter(|it| !VOLATILE.contains(&it.0.as_str())) {
                compare(&format!("{path}.{name}"), value, &actual[name], lost);
            }
        }
        (Value::Array(expected), Value::Array(actual)) if expected.len() == actual.len() => {
            for (n, (expected, actual)) in expected.iter().zip(actual).enumerate() {
                compare(&format!("{path}[{n}]"), expected, actual, lost);
            }
        }
        // No gateway is running, which is a problem for every route.
        _ if expected == actual || path == "/v3/routes.problems" => {}
        _ => lost.push(format!("{path}: was {expected}, is {actual}")),
    }
}

#[test]
fn server_data_directories_open_with_all_their_content() {
    for release in Release::all() {
        // The second start reads what the first one added to the old log.
        for _ in 0..2 {
            let _server = release.server(&release.path("server"), "1h");
            release.assert_same_responses(&[]);
        }
    }
}

#[test]
fn agents_keep_their_node_assignments_and_volumes() {
    for release in Release::all() {
        let (server, agent) = (release.path("server"), release.path("agent"));
        let node = fs::read_to_string(release.path("agent/id")).unwrap();
        let _server = release.server(&server, "1h");
        eventually("the server has a leader", || release.get("/v2/apps"));
        if identity::Credentials::load(Path::new(&agent)).unwrap().is_some() {
            // The recorded certificate is readable, but expires 30 days after it was recorded.
            let join =
                run_ekiden(&["server", "invite", "agent", "--node-id", node.trim(), "--data-dir", &server]).unwrap();
            run_ekiden(&join.split_whitespace().skip(1).chain(["--data-dir", &agent]).collect::<Vec<_>>()).unwrap();
        }
        let _agent = release.agent("node-1", &agent);
        eventually("the agent registers as the same node", || {
            let nodes = release.get("/v3/nodes")?.to_string();
            if nodes.contains("upgraded") { Ok(()) } else { Err(nodes) }
        });

        assert_eq!(fs::read_to_string(release.path("agent/id")).unwrap(), node);
        assert!(!fs::exists(release.path("agent/assignments.bad")).unwrap(), "{}", release.fixtures.display());
        let volumes = fs::read_dir(release.path("agent/volumes")).unwrap();
        let rows: Vec<_> =
            volumes.map(|it| fs::read_to_string(it.unwrap().path().join("data/rows")).unwrap()).collect();
        // From 312b7a88 on, there is also an imported volume and the one that it replaced. 9c41bed3 adds a shared one.
        let n_volumes = match release.fixtures.file_name().unwrap().to_str().unwrap() {
            "46e03b3" | "f92ec47" => 1,
            "312b7a88" => 3,
            _ => 4,
        };
        assert_eq!(rows, vec!["precious"; n_volumes]);
        release.assert_same_responses(&["/v3/nodes"]);
    }
}

#[test]
fn pre_certificate_nodes_are_not_lost_before_agent_upgrade() {
    let release = Release::all().into_iter().find(|it| it.fixtures.ends_with("46e03b3")).unwrap();
    let _server = release.server(&release.path("server"), "6s");
    let status = |node: &str| release.get(&format!("/v3/nodes/{node}")).map(|it| it.to_string());
    // This node stops sending heartbeats later than node-1, which never sends one.
    let agent = release.agent("node-2", &release.path("second"));
    eventually("node-2 registers", || status("node-2"));
    drop(agent);
    let lost = "\"status\":\"lost\"";
    eventually("node-2 is lost", || status("node-2").and_then(|it| if it.contains(lost) { Ok(()) } else { Err(it) }));
    assert!(!status("node-1").unwrap().contains(lost));
}

#[test]
fn backups_restore_with_all_their_content() {
    let releases: Vec<_> =
        Release::all().into_iter().filter(|it| it.fixtures.join("backup.snapshot").exists()).collect();
    assert!(!releases.is_empty());
    for release in releases {
        let (backup, restored) = (release.fixtures.join("backup.snapshot"), release.path("restored"));
        let backup = backup.to_str().unwrap();
        assert!(run_ekiden(&["snapshot", "inspect", backup]).unwrap().contains("ekiden"));
        fs::create_dir_all(release.path("restored/identity")).unwrap();
        for key in ["secret-keys", "identity/authority.pem"] {
            fs::copy(release.path(&format!("server/{key}")), release.path(&format!("restored/{key}"))).unwrap();
        }
        // The restore fails unless the keys decrypt every secret.
        run_ekiden(&["server", "restore", backup, "--data-dir", &restored]).unwrap();
        let _server = release.server(&restored, "1h");
        // Backups do not contain the audit log.
        release.assert_same_responses(&["/v3/audit"]);
    }
}

#[test]
fn upgraded_server_reports_the_build_that_the_binary_prints() {
    let release = Release::all().into_iter().find(|release| release.fixtures.ends_with("9c41bed3")).unwrap();
    let _server = release.server(&release.path("server"), "1h");
    let server = eventually("the cluster raises its format version", || {
        let list = release.get("/v3/members")?;
        let server = &list["members"][0]["state"];
        if list["formatVersion"] == server["formatVersion"] { Ok(server.clone()) } else { Err(list.to_string()) }
    });
    let commit = server["commit"].as_str().map(|commit| format!("commit {commit}, ")).unwrap_or_default();
    let expected = format!("ekiden {} ({commit}format version {})", env!("CARGO_PKG_VERSION"), server["formatVersion"]);
    assert_eq!(run_ekiden(&["--version"]).unwrap().trim(), expected);
}
