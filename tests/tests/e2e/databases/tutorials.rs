//! Runs the `sh` blocks of the tutorials in one shell, replacing only ports and image names.

use super::project::{build_images, copy_example, image_id, replace, repository};
use crate::harness::ekiden::ekiden;
use crate::harness::process::{Process, Scratch, free_ports, port_range, run};
use crate::harness::tools::skip;
use crate::harness::{Tool, docker, eventually, have, http, seconds};
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;

#[test]
fn quickstart_runs_as_written() {
    if !(have_tools() && build_images()) {
        return;
    }
    let [api, https] = free_ports();
    let built = "docker images --format '{{.Repository}}:{{.Tag}}' 'ekiden.localhost/notes-*'";
    let mut shell = Shell::new(api, format!("docker rmi --no-prune $({built})"));

    let example = shell.scratch.path("examples/web-postgres");
    fs::create_dir(shell.scratch.path("examples")).expect("create a directory");
    copy_example(&example, "notes");

    let (first, last) = port_range();
    // The minimum healthy time has its own tests and would only slow this one down.
    let environment = format!(
        "export EKIDEN_URL=http://127.0.0.1:{api} EKIDEN_LISTEN=127.0.0.1:{api} EKIDEN_PORTS={first}-{last} \
         EKIDEN_MIN_HEALTHY_TIME=0s EKIDEN_GATEWAY_TLS_LISTEN=127.0.0.1:{https}\n"
    );
    let output = shell.run(&(environment + &replace(&commands("quickstart"), ":8443", &format!(":{https}"))));
    assert!(output.contains("1 notes, "), "the report does not count the saved note:\n{output}");
}

#[test]
fn readme_example_runs_on_two_cores() {
    if !have_tools() {
        return;
    }
    docker::images();
    let [api, https] = free_ports();
    let mut shell = Shell::new(api, String::new());
    let readme = fs::read_to_string(repository("README.md")).expect("the README exists");
    let example = readme.split("```").find_map(|it| it.strip_prefix("yaml\n")).expect("the README has an app file");
    // The demo app listens on $PORT.
    shell.scratch.write("ekiden.yaml", replace(example, "nginx", &format!("'{}'", image_id("ekiden-demo:1"))));
    let (first, last) = port_range();
    shell.run(&format!(
        "export EKIDEN_URL=http://127.0.0.1:{api} EKIDEN_LISTEN=127.0.0.1:{api} EKIDEN_PORTS={first}-{last}
         ekiden dev --data-dir data --min-healthy-time 0s --gateway-tls-listen 127.0.0.1:{https} >dev.log 2>&1 &
         until ekiden node list | grep -i ready; do sleep 1; done
         ekiden deploy --wait --timeout 2m
         curl -fsS --cacert data/local-ca/ca.pem https://shop.localhost:{https}/
         ekiden app restart shop/web --wait --timeout 2m
         ekiden group remove shop --yes --wait
         kill $!"
    ));
}

#[test]
fn first_cluster_runs_as_written() {
    if !have_tools() {
        return;
    }
    docker::images();
    let ports: [u16; 6] = free_ports();
    let mut shell = Shell::new(ports[0], String::new());
    let mut script = commands("first-cluster");
    for (documented, port) in [8081, 8082, 8083, 4801, 4802, 4803].into_iter().zip(ports) {
        script = replace(&script, &format!("127.0.0.1:{documented}"), &format!("127.0.0.1:{port}"));
    }
    let (first, last) = port_range();
    // Ignore how full the test host's disk is.
    let config =
        format!("address = '127.0.0.1'\nports = {{ first = {first}, last = {last} }}\ndocker.disk_max_percent = 100\n");
    let config = shell.scratch.write("agent.toml", config);
    let script = replace(&script, "agent --server", &format!("agent --config {} --server", config.display()));
    let script = replace(&script, "nginx --port 80", &format!("{} --port 8080", image_id("ekiden-demo:1")));
    // A busy host must not make the cluster replace the instance whose port the tutorial uses.
    shell.run(&format!("export EKIDEN_HEARTBEAT_TIMEOUT=30s\n{script}"));
}

fn have_tools() -> bool {
    let has_utilities = || run("sh", &["-c", "command -v jq && command -v openssl"]).status.success();
    have(&[Tool::Docker, Tool::Curl]) && (has_utilities() || skip("the tutorials need jq and openssl"))
}

/// Returns all `sh` blocks of a tutorial.
fn commands(tutorial: &str) -> String {
    let page = fs::read_to_string(repository(&format!("docs/tutorial/{tutorial}.md"))).expect("the page exists");
    page.split("```").filter_map(|it| it.strip_prefix("sh\n")).collect()
}

/// A shell with `ekiden` on its path. Dropping it ends its processes and removes its cluster's containers.
struct Shell {
    api: SocketAddr,
    cluster_id: Option<String>,
    /// Commands that run after the containers are removed.
    cleanup: String,
    scratch: Scratch,
}

impl Shell {
    fn new(api_port: u16, cleanup: String) -> Self {
        let scratch = Scratch::new();
        // The kernel kills background processes when the shell dies.
        let wrapper = format!("#!/bin/sh\nexec setpriv --pdeathsig KILL '{}' \"$@\"\n", ekiden().display());
        let wrapper = scratch.write("ekiden", wrapper);
        fs::set_permissions(wrapper, fs::Permissions::from_mode(0o755)).expect("make the wrapper executable");
        Self { api: SocketAddr::from(([127, 0, 0, 1], api_port)), cluster_id: None, cleanup, scratch }
    }

    /// Runs a script and returns its output. Every command must succeed, and no container may remain.
    fn run(&mut self, script: &str) -> String {
        let script = format!(
            "cd \"$0\"; export PATH=$PWD:$PATH TMPDIR=$PWD XDG_CONFIG_HOME=$PWD no_proxy='*'\n\
             unset \"${{!EKIDEN_@}}\"; set -eux -o pipefail\n{script}\nwait"
        );
        let dir = self.scratch.path("").display().to_string();
        let mut bash =
            Process::start("the tutorial", "bash".as_ref(), &["-c", &script, &dir], &self.scratch.path("log"));
        let cluster_id = eventually("the cluster responds", seconds(60), || {
            bash.check();
            let info = http::get(self.api, "/v2/info").map_err(|it| it.to_string())?;
            let id = if info.status == 200 { info.json()["frameworkId"].as_str().map(str::to_owned) } else { None };
            id.ok_or_else(|| info.to_string())
        });
        self.cluster_id = Some(cluster_id.clone());
        let status = bash.wait_for_exit(seconds(400));
        assert!(status.success(), "a command of the tutorial failed: {status}");
        assert_eq!(docker::running(&cluster_id).len(), 0, "the tutorial leaves containers running");
        bash.log_text()
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        if let Some(id) = &self.cluster_id {
            docker::remove_all(id);
        }
        run("sh", &["-c", &self.cleanup]);
    }
}
