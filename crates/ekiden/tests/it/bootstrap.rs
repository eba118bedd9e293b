//! Forms a cluster with the commands that an operator would run.

use super::{free_address, request};
use std::fs::File;
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// Runs `ekiden`. Returns its stdout, or its exit code and stderr.
pub(crate) fn run_ekiden(args: &[&str]) -> Result<String, (i32, String)> {
    let output = Command::new(env!("CARGO_BIN_EXE_ekiden")).args(args).stdin(Stdio::null()).output().unwrap();
    let text = |it: Vec<u8>| String::from_utf8(it).unwrap();
    if output.status.success() {
        return Ok(text(output.stdout));
    }
    Err((output.status.code().unwrap_or(-1), text(output.stderr)))
}

/// A daemon process that is killed on drop.
pub(crate) struct Daemon(pub(crate) Child);

impl Daemon {
    pub(crate) fn start(args: &[&str], log: &Path) -> Self {
        let out = File::options().create(true).append(true).open(log).unwrap();
        let command = Command::new(env!("CARGO_BIN_EXE_ekiden")).args(args).stdin(Stdio::null()).stderr(out).spawn();
        Self(command.unwrap())
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub(crate) fn eventually<T>(what: &str, mut look: impl FnMut() -> Result<T, String>) -> T {
    let began = Instant::now();
    loop {
        match look() {
            Ok(it) => return it,
            Err(seen) => assert!(began.elapsed() < super::TIMEOUT, "{what}: {seen}"),
        }
        std::thread::sleep(Duration::from_millis(50));
    }
}

pub(crate) fn http_get(api: SocketAddr, path: &str) -> Result<String, String> {
    let mut response = String::new();
    let mut stream = TcpStream::connect(api).map_err(|it| it.to_string())?;
    stream.write_all(request("GET", path, "", "").as_bytes()).map_err(|it| it.to_string())?;
    stream.read_to_string(&mut response).map_err(|it| it.to_string())?;
    Ok(response)
}

#[test]
fn three_servers_and_an_agent_join_with_tokens() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let (apis, links) =
        ([free_address(), free_address(), free_address()], [free_address(), free_address(), free_address()]);
    let members: Vec<_> = (0..3).map(|n| format!("{}={},{}", n + 1, links[n], apis[n])).collect();
    let members = members.join(";");
    let configure = |n: usize| {
        let text = format!("data_dir = {:?}\nid = {}\nlisten = \"{}\"\n", path(&n.to_string()), n + 1, apis[n]);
        let lists = members
            .split(';')
            .enumerate()
            .map(|(n, _)| format!("[[members]]\nid = {}\nlink = \"{}\"\nhttp = \"{}\"\n", n + 1, links[n], apis[n]));
        let text = format!("{text}link_listen = \"{}\"\n{}", links[n], lists.collect::<String>());
        std::fs::write(dir.path().join(format!("{n}.toml")), text).unwrap();
        path(&format!("{n}.toml"))
    };
    let (first, second, agent) = (path("0"), path("1"), path("agent"));
    let start = |n: usize| Daemon::start(&["server", "--config", &configure(n)], &dir.path().join(format!("{n}.log")));

    let (code, output) = run_ekiden(&["server", "invite", "--data-dir", &first, "agent"]).unwrap_err();
    assert!(code == 1 && output.contains("no CA found"), "{output}");

    run_ekiden(&["server", "init", "--config", &configure(0)]).unwrap();
    let (_, output) = run_ekiden(&["server", "init", "--data-dir", &first]).unwrap_err();
    assert!(output.contains("already belongs to member 1 of cluster `ekiden`"), "{output}");
    let line = run_ekiden(&["server", "invite", "--data-dir", &first, "agent"]).unwrap();
    assert!(
        line.starts_with("ekiden agent join HOST:4800 --token "),
        "the address is unknown before the first start: {line}"
    );
    let mut running = vec![start(0)];
    eventually("the server responds", || http_get(apis[0], "/ping"));

    // Joining works before there is a quorum. Run the printed command as it is.
    let invite = |who: &[&str]| {
        let line = run_ekiden(&[&["server", "invite", "--data-dir", &first], who].concat()).unwrap();
        let words: Vec<String> = line.split_whitespace().skip(1).map(str::to_owned).collect();
        assert_eq!(words[2], links[0].to_string());
        words
    };
    let typed = |words: &[String], data_dir: &str| {
        let words = words.iter().map(String::as_str).chain(["--data-dir", data_dir]);
        run_ekiden(&words.collect::<Vec<_>>())
    };
    let line = invite(&["member", "--id", "2"]);
    typed(&line, &second).unwrap();
    let (_, output) = typed(&line, &path("thief")).unwrap_err();
    assert!(output.contains("was already used"), "{output}");
    running.push(start(1));
    eventually("two of three servers elect a leader", || {
        let response = http_get(apis[1], "/v2/leader")?;
        if response.starts_with("HTTP/1.1 200") { Ok(()) } else { Err(response) }
    });
    // The second server can create join tokens too.
    let line = run_ekiden(&["server", "invite", "--data-dir", &second, "member", "--id", "3"]).unwrap();
    let words: Vec<String> = line.split_whitespace().skip(1).map(str::to_owned).collect();
    typed(&words, &path("2")).unwrap();
    running.push(start(2));

    typed(&invite(&["agent"]), &agent).unwrap();
    let servers = links.map(|it| it.to_string()).join(",");
    let agent_args = ["agent", "--data-dir", &agent, "--server", &servers, "--name", "n1", "--address", "127.0.0.1"];
    running.push(Daemon::start(&agent_args, &dir.path().join("agent.log")));
    for api in apis {
        eventually("every server knows the node", || {
            let nodes = http_get(api, "/v3/nodes")?;
            if nodes.contains("\"n1\"") { Ok(()) } else { Err(nodes) }
        });
    }

    // A server cannot start with another server's certificate.
    drop(running);
    std::fs::rename(path("1"), path("moved")).unwrap();
    std::fs::rename(path("2"), path("1")).unwrap();
    let (code, output) = run_ekiden(&["server", "--config", &configure(1)]).unwrap_err();
    assert!(
        code == 78
            && output.contains("belongs to member 3 of cluster `ekiden`, but the configuration specifies member 2"),
        "{output}"
    );
}
