//! `ekiden server admin-token` on real servers.

use super::bootstrap::{Daemon, eventually, http_get, run_ekiden};
use super::{free_address, status_with};
use std::net::SocketAddr;
use std::path::Path;

struct Server {
    api: SocketAddr,
    data_dir: String,
    _process: Daemon,
}

impl Server {
    fn start(data_dir: &Path) -> Self {
        let (api, log) = (free_address(), data_dir.with_extension("log"));
        let (listen, rpc, data_dir) = (api.to_string(), free_address().to_string(), data_dir.display().to_string());
        let process =
            Daemon::start(&["server", "--data-dir", &data_dir, "--listen", &listen, "--rpc-listen", &rpc], &log);
        eventually("the server has a leader", || {
            let response = http_get(api, "/v2/leader")?;
            if response.starts_with("HTTP/1.1 200") { Ok(()) } else { Err(response) }
        });
        Self { api, data_dir, _process: process }
    }

    fn admin_token(&self, args: &[&str]) -> Result<String, String> {
        let output = run_ekiden(&[&["server", "admin-token", "--data-dir", &self.data_dir], args].concat());
        output.map(|token| token.trim().to_owned()).map_err(|(_, error)| error)
    }

    fn accepts(&self, token: &str) -> bool {
        status_with(self.api.port(), token).as_deref() == Some("200")
    }
}

#[test]
fn any_running_server_creates_an_audited_admin_token() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let error = run_ekiden(&["server", "admin-token", "--data-dir", &path("first")]).unwrap_err().1;
    assert!(error.contains("run this command on a server"), "{error}");

    run_ekiden(&["server", "init", "--data-dir", &path("first")]).unwrap();
    let leader = Server::start(&dir.path().join("first"));
    let join = run_ekiden(&["server", "join-token", "server", "--data-dir", &leader.data_dir]).unwrap();
    run_ekiden(&join.split_whitespace().skip(1).chain(["--data-dir", &path("second")]).collect::<Vec<_>>()).unwrap();
    let follower = Server::start(&dir.path().join("second"));
    let error = follower.admin_token(&[]).unwrap_err();
    assert!(error.contains("requires no token") && follower.accepts(""), "{error}");

    let url = format!("http://{}", leader.api);
    let lost = run_ekiden(&["--url", &url, "auth", "token", "create", "lost", "--role", "admin"]).unwrap();
    let (first, second) = (leader.admin_token(&["anna"]).unwrap(), follower.admin_token(&[]).unwrap());
    for token in [lost.trim(), &first, &second] {
        assert!(leader.accepts(token) && follower.accepts(token));
    }
    let error = follower.admin_token(&[]).unwrap_err();
    assert!(error.contains("--replace") && leader.accepts(&second), "{error}");
    let third = follower.admin_token(&["--replace"]).unwrap();
    assert!(!leader.accepts(&second));

    std::fs::write(path("token"), &third).unwrap();
    let audit = run_ekiden(&["--url", &url, "--token-file", &path("token"), "auth", "audit", "-o", "json"]).unwrap();
    assert_eq!(audit.matches("ekiden server admin-token").count(), 4, "{audit}");

    let data_dir = follower.data_dir.clone();
    drop(follower);
    let error = run_ekiden(&["server", "admin-token", "late", "--data-dir", &data_dir]).unwrap_err().1;
    assert!(error.contains("is not running"), "{error}");
    assert_eq!(Path::new(&data_dir).join("identity/token-requests").read_dir().unwrap().count(), 0);
}
