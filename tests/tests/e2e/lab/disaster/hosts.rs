//! Three hosts that each run a server, an agent and an edge gateway, and the S3 bucket that holds their backups.

use crate::harness::ekiden::ekiden;
use crate::harness::process::{Process, Scratch, stdout_of};
use crate::harness::{Tool, eventually, seconds};
use crate::lab::{Lab, N, address, lab_command};
use std::fs;
use std::net::TcpStream;
use std::path::PathBuf;

/// The S3 server, in the namespace in which the test runs.
const STORE: &str = "10.77.0.250:9000";
const STORE_SECRET: &str = "lab-secret";

const IMAGES: [&str; 3] = ["ekiden-test-postgres:1", "ekiden-test-mariadb:1", "ekiden-test-python:1"];

pub(super) struct Hosts {
    pub(super) lab: Lab,
    _store: Process,
}

/// Returns the lab's copy of the binary, which a build during the test does not replace.
pub(super) fn program() -> PathBuf {
    Lab::empty().dir.join("ekiden")
}

impl Hosts {
    /// Forms the cluster and gives every host the images.
    pub(super) fn form(scratch: &Scratch) -> Self {
        fs::create_dir_all(scratch.path("s3/backups")).expect("create the bucket");
        let (key, buckets) = (format!("lab,{STORE_SECRET}"), scratch.path("s3").display().to_string());
        let args = ["serve", "s3", "--addr", STORE, "--auth-key", &key, &buckets];
        let store = Process::start("the S3 server", &Tool::Rclone.path(), &args, &scratch.path("s3.log"));
        eventually("the S3 server listens", seconds(30), || TcpStream::connect(STORE));
        fs::copy(ekiden(), program()).expect("copy the binary");
        let lab = Lab::form_from(&program(), configure);
        lab.copy_images(&IMAGES);
        (1..=N).for_each(|n| lab.mark_ready(n, "gateway"));
        Self { lab, _store: store }
    }

    /// Returns the data directory of a host's server.
    pub(super) fn server_dir(&self, n: u64) -> String {
        format!("{}/member", self.lab.disk(n))
    }

    /// Cuts a host off from the other hosts. Clients and the bucket still reach it.
    pub(super) fn partition(n: u64) {
        for other in (1..=N).filter(|other| *other != n) {
            lab_command(&format!("drop {n} {other}"));
            lab_command(&format!("drop {other} {n}"));
        }
    }

    /// Starts an empty host in the place of one that is off.
    pub(super) fn replace(&self, n: u64) {
        let own = self.lab.host_dir(n);
        fs::remove_file(format!("{own}/disk.img")).expect("remove the disk");
        fs::remove_dir_all(format!("{own}/docker")).expect("remove Docker's data");
        configure(&self.lab, n, &program().display().to_string());
        lab_command(&format!("on {n}"));
        self.lab.copy_images(&IMAGES);
    }

    /// Kills a host's server, which stays down until it is marked ready again.
    pub(super) fn stop_server(&self, n: u64) {
        lab_command(&format!("in {n} rm {}/server.ready", self.lab.disk(n)));
        let pid = fs::read_to_string(format!("{}/server.pid", self.lab.host_dir(n))).expect("a pid file");
        lab_command(&format!("in {n} kill -KILL {}", pid.trim()));
    }

    /// Kills a host's server and deletes its data.
    pub(super) fn destroy_server(&self, n: u64) {
        self.stop_server(n);
        lab_command(&format!("in {n} rm -r {}", self.server_dir(n)));
    }

    /// Returns the IDs of the running containers of the apps in a group, on all hosts.
    pub(super) fn containers(&self, group: &str) -> Vec<String> {
        let list = |n| self.lab.docker(n, &["ps", "--format", r#"{{.Label "ekiden.app"}} {{.Networks}} {{.ID}}"#]);
        let all: String = (1..=N).map(list).collect();
        // The temporary instance that verifies a backup has no network.
        let is_instance = |line: &&str| line.starts_with(group) && !line.contains(" none ");
        let mut own: Vec<String> = all.lines().filter(is_instance).map(str::to_owned).collect();
        own.sort();
        own
    }
}

/// Writes a host's config files and boot script, and gives it an empty directory for its agent.
fn configure(lab: &Lab, n: u64, program: &str) {
    let (own, disk, ip) = (lab.host_dir(n), lab.disk(n), address(n, 0).ip());
    let servers = (1..=N).map(|other| format!("\"{}\"", address(other, 4800))).collect::<Vec<_>>().join(", ");
    let server = format!(
        "data_dir = \"{disk}/member\"\nlisten = \"{ip}:8080\"\nrpc_listen = \"{ip}:4800\"\ninsecure = true\n\
         [tls]\ndisabled = true\n[settings]\nmin_healthy_time = \"0s\"\n"
    );
    let agent = format!(
        "data_dir = \"{disk}/agent\"\nname = \"machine-{n}\"\naddress = \"{ip}\"\nservers = [{servers}]\n\
         [docker]\nhost = \"unix://{own}/docker.sock\"\ndisk_max_percent = 100\n\
         [resources]\ncpus = 4.0\nmem = 8192\ndisk = 20480\n\
         [data]\nstore = \"s3://backups/lab\"\nendpoint = \"http://{STORE}\"\nregion = \"lab\"\n\
         access_key_id = \"lab\"\nsecret_access_key_file = \"{own}/s3-secret\"\n"
    );
    // The host's disk is too small for databases unless it was enlarged, so the agent's directory is mounted from outside.
    let mount = if std::env::var_os("DISK_SIZE").is_some() {
        String::new()
    } else {
        format!("mount --bind {own}/agent {disk}/agent")
    };
    let boot = format!(
        "#!/bin/bash\nmkdir -p {disk}/agent\n{mount}\n\
         [ ! -e {own}/volumes.img ] || mount -o loop,X-mount.mkdir {own}/volumes.img {disk}/agent/volumes\n\
         run() {{ echo $BASHPID >{own}/$1.pid; [ $1 != gateway ] || {program} gateway setup --config {own}/$1.toml\n\
         exec {program} $1 --config {own}/$1.toml; }}\n\
         keep() {{ while :; do [ ! -e {disk}/$1.ready ] || (run $1) >>{own}/$1.log 2>&1; sleep 0.5; done; }}\n\
         keep server &\nkeep agent &\nkeep gateway &\nwait\n"
    );
    let files = [
        ("server.toml", server),
        ("agent.toml", agent),
        ("gateway.toml", format!("data_dir = \"{disk}/gateway\"\nedge = true\n")),
        ("s3-secret", STORE_SECRET.to_owned()),
        ("boot", boot),
    ];
    for (name, content) in files {
        fs::write(format!("{own}/{name}"), content).expect("write host config");
    }
    stdout_of("sh", &["-c", r#"cd "$0" && chmod +x boot && chmod 600 s3-secret && rm -rf agent && mkdir agent"#, &own]);
}
