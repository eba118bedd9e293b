//! A cluster in which every host runs a server, an agent and an edge gateway.

use crate::harness::cluster::{Task, list, text};
use crate::harness::ekiden::{ekiden, run_cli_in};
use crate::harness::process::{Scratch, stdout_of};
use crate::harness::{Cluster, Tool, eventually, seconds};
use crate::lab::{Lab, N, address, lab_command};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The address of the namespace in which the tests run.
pub(super) const CLIENT: &str = "10.77.0.250";

/// The host names that clients can resolve.
const NAMES: &str = "web.lab.test plain.lab.test socket.lab.test grpc.lab.test notes.lab.test web-pr-7.lab.test";

pub(super) struct Hosts {
    pub(super) lab: Lab,
    /// The CLI's working directory. Holds `ca.pem`, which signed `leaf.pem` for `*.lab.test` and [`CLIENT`].
    pub(super) scratch: Scratch,
}

/// Returns a path in the repository.
pub(super) fn repository(path: &str) -> String {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path).display().to_string()
}

/// Returns the number of the host that runs a task.
pub(super) fn host_of(task: &Task) -> u64 {
    (1..=N).find(|it| address(*it, 0).ip().to_string() == task.host).expect("a lab host")
}

/// Runs a command that must succeed and returns its stdout.
#[track_caller]
pub(super) fn output_of(command: &mut Command) -> String {
    let output = command.output().expect("start a command");
    let (out, err) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{command:?}: {}\n{out}{err}", output.status);
    out.into_owned()
}

impl Hosts {
    /// Forms the cluster, or takes over the one that an earlier test left on these hosts. Its ACME CA is expected at
    /// port 14000 of [`CLIENT`].
    pub(super) fn form() -> Self {
        let lab = Lab::empty();
        if !lab.dir.join("ca.pem").exists() {
            return Self::form_from(&ekiden());
        }
        let hosts = Self::with_client_files(lab);
        hosts.reset();
        hosts
    }

    /// Like [`Self::form`], with any release's binary.
    pub(super) fn form_from(program: &Path) -> Self {
        let dir = Lab::empty().dir;
        create_certificate(&dir);
        let ca = dir.join("ca.pem");
        let hosts = Self::with_client_files(Lab::form_from(program, |lab, n, program| configure(lab, n, program, &ca)));
        for n in 1..=N {
            hosts.cli(&format!("route approve-edge machine-{n}"));
            hosts.start_gateway(n);
        }
        hosts.cli("secret set lab/certificate --file bundle.pem");
        eventually("all gateways are registered", seconds(60), || {
            let listed = hosts.api().get("/v3/gateways");
            let count = listed["gateways"].as_array().map_or(0, Vec::len);
            if count as u64 == N { Ok(()) } else { Err(listed) }
        });
        hosts
    }

    fn with_client_files(lab: Lab) -> Self {
        let scratch = Scratch::new();
        for name in ["ca.pem", "leaf.pem", "leaf.key", "bundle.pem"] {
            fs::copy(lab.dir.join(name), scratch.path(name)).expect("copy a certificate");
        }
        for n in 1..=N {
            scratch.write(&format!("hosts-{n}"), format!("{} {NAMES}\n", address(n, 0).ip()));
        }
        Self { lab, scratch }
    }

    /// Starts the hosts and processes that an earlier test has stopped, and removes its apps.
    fn reset(&self) {
        for n in 1..=N {
            if !Path::new(&self.lab.host_dir(n)).join("outer").exists() {
                lab_command(&format!("on {n}"));
            }
            self.lab.mark_ready(n, "server");
            self.lab.mark_ready(n, "agent");
            if !lab_command(&format!("in {n} ps -e -ww -o args=")).contains("gateway.toml") {
                self.start_gateway(n);
            }
        }
        for (kind, field, wanted) in [("nodes", "status", json!("ready")), ("gateways", "connected", json!(true))] {
            eventually(&format!("all {kind} are back"), seconds(120), || {
                let listed = self.lab.request("GET", &format!("/v3/{kind}"), &Value::Null)?;
                if list(&listed[kind]).all(|item| item[field] == wanted) { Ok(()) } else { Err(listed.to_string()) }
            });
        }
        self.api().delete("/v2/groups/?force=true");
        self.api().wait_for_deployments();
    }

    pub(super) fn api(&self) -> Cluster {
        self.lab.servers[0]
    }

    pub(super) fn leader(&self) -> u64 {
        let leader = self.api().get("/v2/leader");
        (1..=N).find(|it| address(*it, 8080).to_string() == text(&leader["leader"])).expect("a lab host")
    }

    /// Runs a CLI command that must succeed, given as words separated by spaces, and returns all its output.
    #[track_caller]
    pub(super) fn cli(&self, line: &str) -> String {
        let output = run_cli_in(&self.api(), &self.scratch.path(""), &line.split(' ').collect::<Vec<_>>());
        assert_eq!(output.code, 0, "ekiden {line}\n{}{}", output.out, output.err);
        output.out + &output.err
    }

    /// Deploys an app file and waits for the deployment.
    #[track_caller]
    pub(super) fn deploy(&self, file: &str) {
        self.scratch.write("ekiden.yaml", file);
        self.cli("deploy --wait --timeout 5m");
    }

    /// Copies a local image to every host and returns its ID, which needs no registry.
    pub(super) fn load_image(&self, tag: &str) -> String {
        let id = stdout_of("docker", &["image", "inspect", "--format", "{{.Id}}", tag]).trim().to_owned();
        let archive = self.scratch.path("image.tar");
        for n in (1..=N).filter(|it| !self.lab.docker(*it, &["images", "--quiet", "--no-trunc"]).contains(&id)) {
            let path = archive.display().to_string();
            if !archive.exists() {
                stdout_of("docker", &["save", "--output", &path, tag]);
            }
            self.lab.docker(n, &["load", "--input", &path]);
        }
        let _ = fs::remove_file(archive);
        id
    }

    /// Builds the image of `tests/lab/echo`, copies it to every host and returns its ID.
    pub(super) fn load_echo_image(&self) -> String {
        stdout_of(repository("scripts/stack-images"), &[]);
        let (context, libraries) = (self.scratch.path("echo").display().to_string(), Tool::Echo.path());
        stdout_of("cp", &["-r", &repository("tests/lab/echo"), &context]);
        stdout_of("cp", &["-r", &libraries.display().to_string(), &format!("{context}/libraries")]);
        stdout_of("docker", &["build", "--quiet", "--tag", "ekiden-test-echo:1", &context]);
        self.load_image("ekiden-test-echo:1")
    }

    /// Returns a command for which the test's host names resolve to host `edge`.
    pub(super) fn client(&self, edge: u64, program: impl Into<PathBuf>) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL", "unshare", "--mount"]);
        command.args(["sh", "-c", r#"mount --bind "$0" /etc/hosts && exec "$@""#]);
        command.arg(self.scratch.path(&format!("hosts-{edge}"))).arg(program.into());
        command.current_dir(self.scratch.path("")).stdin(Stdio::null());
        command
    }

    /// Returns a `curl` command that trusts `ca.pem` and fails on an error status.
    pub(super) fn curl(&self, edge: u64) -> Command {
        let mut command = self.client(edge, Tool::Curl.path());
        command.args(["--silent", "--show-error", "--fail-with-body", "--noproxy", "*", "--max-time", "30"]);
        command.args(["--cacert", "ca.pem"]);
        command
    }

    /// Waits until host `edge` serves a URL.
    #[track_caller]
    pub(super) fn wait_for(&self, edge: u64, url: &str) {
        eventually(&format!("host {edge} serves {url}"), seconds(120), || {
            let output = self.curl(edge).arg(url).output().expect("start curl");
            if output.status.success() { Ok(()) } else { Err(format!("{output:?}")) }
        });
    }

    /// Starts a gateway process. It takes over from one that is running.
    pub(super) fn start_gateway(&self, n: u64) {
        lab_command(&format!("in {n} setsid --fork bash {}/gateway", self.lab.host_dir(n)));
    }

    /// Returns the pid of a host's newest `server`, `agent` or `gateway` process, as that host sees it.
    pub(super) fn pid(&self, n: u64, role: &str) -> String {
        let file = format!("{}/{role}.pid", self.lab.host_dir(n));
        fs::read_to_string(file).expect("a pid file").trim().to_owned()
    }

    pub(super) fn wait_for_exit(n: u64, pid: &str) {
        eventually(&format!("process {pid} of host {n} exits"), seconds(120), || {
            let processes = lab_command(&format!("in {n} ps -e -o pid=,stat="));
            let is_alive =
                |line: &str| line.trim().split_once(' ').is_some_and(|it| it.0 == pid && !it.1.contains('Z'));
            if processes.lines().any(is_alive) { Err("still running") } else { Ok(()) }
        });
    }

    /// Kills a host's `server`, `agent` or `gateway`, which stays down.
    pub(super) fn kill(&self, n: u64, role: &str) {
        let pid = self.pid(n, role);
        lab_command(&format!("in {n} rm -f {}/{role}.ready", self.lab.disk(n)));
        lab_command(&format!("in {n} kill -KILL {pid}"));
        Self::wait_for_exit(n, &pid);
    }
}

fn create_certificate(dir: &Path) {
    let request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90";
    let script = format!(
        "{request} -subj /CN=lab-ca -keyout ca.key -out ca.pem &&
         {request} -subj /CN=lab -keyout leaf.key -out leaf.pem -CA ca.pem -CAkey ca.key \
             -addext basicConstraints=CA:FALSE -addext 'subjectAltName=DNS:*.lab.test,IP:{CLIENT}' &&
         cat leaf.pem ca.pem leaf.key >bundle.pem"
    );
    output_of(Command::new("sh").args(["-c", &script]).current_dir(dir));
}

/// Chooses the binary with which a host starts its processes from now on. Returns its path there.
pub(super) fn install(lab: &Lab, n: u64, program: &str) -> String {
    let link = format!("{}/ekiden", lab.host_dir(n));
    stdout_of("ln", &["-sf", program, &link]);
    link
}

/// Writes a host's config files, its boot script and the script that starts its gateway.
fn configure(lab: &Lab, n: u64, program: &str, ca: &Path) {
    let (own, disk, ip) = (lab.host_dir(n), lab.disk(n), address(n, 0).ip());
    let program = install(lab, n, program);
    let servers = (1..=N).map(|it| format!("\"{}\"", address(it, 4800))).collect::<Vec<_>>().join(", ");
    let server = format!(
        "data_dir = \"{disk}/member\"\nlisten = \"{ip}:8080\"\nrpc_listen = \"{ip}:4800\"\ninsecure = true\n\
         [tls]\ndisabled = true\n[settings]\nmin_healthy_time = \"0s\"\npreview_domain = \"lab.test\"\n\
         [acme]\naccept_terms = true\n\
         directory = \"https://{CLIENT}:14000/dir\"\nemail = \"ops@lab.test\"\nca_file = \"{}\"\n",
        ca.display()
    );
    let agent = format!(
        "data_dir = \"{disk}/agent\"\nname = \"machine-{n}\"\naddress = \"{ip}\"\nservers = [{servers}]\n\
         [docker]\nhost = \"unix://{own}/docker.sock\"\ndisk_max_percent = 100\n[resources]\ndisk = 10240\n"
    );
    let boot = format!(
        "#!/bin/bash\nrun() {{ echo $BASHPID >{own}/$1.pid; exec {program} $1 --config {own}/$1.toml; }}\n\
         keep() {{ while :; do [ ! -e {disk}/$1.ready ] || (run $1) >>{own}/$1.log 2>&1; sleep 0.5; done; }}\n\
         keep server &\nkeep agent &\nwait\n"
    );
    let gateway = format!(
        "exec >>{own}/gateway.log 2>&1 </dev/null\necho $$ >{own}/gateway.pid\n\
         {program} gateway setup --config {own}/gateway.toml && exec {program} gateway --config {own}/gateway.toml\n"
    );
    let files = [
        ("server.toml", server),
        ("agent.toml", agent),
        ("gateway.toml", format!("data_dir = \"{disk}/gateway\"\nedge = true\n")),
        ("gateway", gateway),
        ("boot", boot),
    ];
    for (name, content) in files {
        fs::write(format!("{own}/{name}"), content).expect("write host config");
    }
    stdout_of("chmod", &["+x", &format!("{own}/boot")]);
}
