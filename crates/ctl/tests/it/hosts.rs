//! The commands that manage hosts over SSH, with a fake `ssh`.

mod packages;

use crate::fake::{FakeServer, User, check};
use serde_json::{Value, json};
use std::fs;
use tempfile::TempDir;

struct Hosts {
    dir: TempDir,
    user: User,
}

impl Hosts {
    /// Creates clean Debian hosts, each with further facts.
    fn new(hosts: &[(&str, &str)]) -> Self {
        let dir = tempfile::tempdir().expect("create temp dir");
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/fake/bin").to_owned();
        let user = User { dir: dir.path().to_owned(), vars: vec![("PATH", path)], ..User::default() };
        let this = Self { dir, user };
        this.write("ekiden_amd64.deb", "!<arch>");
        for (n, (name, more)) in (1..).zip(hosts) {
            let system = "system=Linux\narchitecture=x86_64\nkernel=6.1.0\nsystemd=yes\napt=yes";
            let addresses = format!("address=eth0 203.0.113.{n}\naddress=eth1 10.0.0.{n}");
            this.write(&format!("{name}.facts"), &format!("name={name}\n{system}\n{addresses}\n{more}\n"));
        }
        this
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.dir.path().join(name), text).expect("write file");
    }

    async fn run(&self, url: &str, line: &str) -> String {
        self.user.run(url, &format!("{line} --package ekiden_amd64.deb")).await
    }

    /// Returns the hosts on which a function was called, in order.
    fn callers(&self, function: &str) -> Vec<String> {
        let log = fs::read_to_string(self.dir.path().join("ssh.log")).expect("ssh was run");
        let calls = log.lines().filter_map(|line| line.split_once(' '));
        calls.filter(|(_, called)| *called == function).map(|(host, _)| host.to_owned()).collect()
    }

    /// Every script that changes a host takes its lock first.
    fn are_unchanged(&self) -> bool {
        self.callers("lock").is_empty() && !self.dir.path().join("ekiden").exists()
    }
}

#[tokio::test]
async fn dry_run_shows_the_plan() {
    let hosts = Hosts::new(&[("a", "firewall=ufw\nmissing=restic"), ("b", "docker=28.5.2\nfirewall=iptables")]);
    check(
        &hosts.run("", "cluster create root@a root@b --dry-run").await,
        "
-- stdout
HOST    NODE  ADDRESS   ROLES             INSTALL               FIREWALL
root@a  a     10.0.0.1  server,node,edge  docker,restic,ekiden  ufw: open TCP 80,443,4800,4801,8080
root@b  b     10.0.0.2  node,edge         ekiden                iptables: unchanged; open TCP 80,443,4801 yourself
-- stderr
checking 2 hosts
in your provider's firewall or security group, allow TCP 80 and 443 from anywhere, 8080 from this machine, 4800 and 4801 between all hosts
-- exit 0
",
    );
    assert!(hosts.are_unchanged());
}

#[tokio::test]
async fn rejects_an_invalid_store_before_it_connects() {
    let hosts = Hosts::new(&[("a", "")]);
    let seen = hosts.run("", "cluster create root@a --store backups").await;
    assert!(seen.contains("must be s3://") && !hosts.dir.path().join("ssh.log").exists(), "{seen}");
}

#[test]
fn rejects_an_invalid_domain_as_a_usage_error() {
    let line = ["ekiden", "cluster", "create", "root@a", "--domain", "https://example.net"];
    let error = ctl::client_cli("ekiden").try_get_matches_from(line).unwrap_err();
    assert!(error.to_string().contains("without a scheme"), "{error}");
}

#[tokio::test]
async fn names_every_unreachable_host_before_any_change() {
    let hosts = Hosts::new(&[("a", "")]);
    check(
        &hosts.run("", "cluster create root@a root@b root@c").await,
        "
-- stderr
checking 3 hosts
error: root@b: ssh: connect to host b port 22: No route to host
  also root@c: ssh: connect to host c port 22: No route to host
  nothing was changed
  hint: check that `ssh root@b` works without a prompt
-- exit 69
",
    );
    assert!(hosts.are_unchanged());
}

#[tokio::test]
async fn names_every_unusable_host_before_any_change() {
    // `a` was created with other hosts, so this command must not add these to its cluster.
    let joined = "role=server\ncertificate=ca\ncreated_from=a x y";
    let hosts = Hosts::new(&[("a", joined), ("b", "architecture=aarch64"), ("c", "listener=443 caddy"), ("d", "")]);
    check(
        &hosts.run("", "cluster create a b c d d").await,
        "
-- stderr
checking 5 hosts
error: not all hosts can be used; nothing was changed
  a: it is already in a cluster; to extend that one, use `ekiden node add`, and to leave it, `ekiden node retire a`
  b: it needs a package for Linux on aarch64; pass one with --package
  c: caddy listens on port 443; stop it
  d: another host is also named d; list each host once, or run `hostnamectl set-hostname NAME`
-- exit 65
",
    );
    assert!(hosts.are_unchanged());
}

#[tokio::test]
async fn installs_nothing_unless_the_package_runs_on_every_host() {
    let hosts = Hosts::new(&[("a", ""), ("b", "")]);
    hosts.write("b.fails", "check_package");
    let seen = hosts.run("", "cluster create a b").await;
    assert!(seen.contains("error: b: check_package failed\n  a line of its log\n  nothing was installed"), "{seen}");
    assert_eq!(hosts.callers("install_dependencies"), [""; 0]);
}

#[tokio::test]
async fn shows_why_a_cloud_image_rejects_root() {
    let hosts = Hosts::new(&[("a", "")]);
    hosts.write("a.login", "echo 'Please login as the user admin'; echo; exit 142");
    let seen = hosts.run("", "cluster create root@a").await;
    assert!(seen.contains("error: root@a: Please login as the user admin\n"), "{seen}");
}

#[tokio::test]
async fn sends_the_password_to_sudo_rs() {
    let mut hosts = Hosts::new(&[("a", "")]);
    let login = "user=1000; case $2:$script in sh:* | *' -S '*:secret*) ;; \
                 *) echo 'sudo-rs: interactive authentication is required' >&2; exit 1 ;; esac";
    hosts.write("a.login", login);
    let seen = hosts.run("", "cluster create admin@a --dry-run").await;
    assert!(seen.contains("cannot become root on admin@a"), "{seen}");
    hosts.user.vars.push(("EKIDEN_SUDO_PASSWORD", "secret".to_owned()));
    let seen = hosts.run("", "cluster create admin@a --dry-run").await;
    assert!(seen.ends_with("-- exit 0\n"), "{seen}");
}

fn node(name: &str) -> Value {
    let resources = json!({ "cpus": 1, "mem": 1, "disk": 1 });
    json!({
        "name": name, "address": name, "status": "ready", "capacity": resources, "used": resources, "usedPorts": 0,
        "ports": { "first": 1, "last": 2 }, "attributes": {}, "versions": {}, "nInstances": 0,
    })
}

/// Returns a cluster whose nodes `a`, `b` and `c` run servers, of which the first leads.
fn cluster() -> FakeServer {
    cluster_of(&["a", "b", "c"].map(node))
}

fn cluster_of(nodes: &[Value]) -> FakeServer {
    let voter = wire::v3::MemberState { role: "voter".to_owned(), ..wire::v3::MemberState::default() };
    let members = [("a", "leading"), ("b", "following"), ("c", "following")]
        .map(|(name, status)| json!({ "address": format!("{name}:8080"), "id": name.as_bytes()[0], "status": status, "state": voter }));
    FakeServer::new()
        .on("GET /v3/session", 200, json!({ "needsToken": true, "role": "admin", "scope": "/" }))
        .on("GET /v3/members", 200, json!({ "members": members, "formatVersion": 13 }))
        .on("GET /v3/nodes", 200, json!({ "nodes": nodes, "breaker": wire::v3::Breaker::default() }))
        .on("GET /v3/gateways", 200, json!({ "gateways": [] }))
        .on("GET /v3/apps", 200, json!(wire::v3::AppSummaryList::default()))
}

#[tokio::test]
async fn upgrade_stops_at_the_first_problem() {
    let hosts = Hosts::new(&["a", "b", "c"].map(|name| (name, "role=server\nrole=agent")));
    hosts.write("c.fails", "restart_outdated");
    let seen = hosts.run(cluster().url(), "cluster upgrade").await;
    assert!(seen.contains("b is upgraded") && seen.contains("the upgrade stopped at c"), "{seen}");
    assert!(seen.ends_with("-- exit 1\n"), "{seen}");
    assert_eq!(hosts.callers("install_package"), ["b", "c"]);
}

#[tokio::test]
async fn allowed_downgrade_still_needs_the_format_version_of_the_cluster() {
    let hosts = Hosts::new(&["a", "b", "c"].map(|name| (name, "role=server\nrole=agent")));
    hosts.write("c.fails", "check_package");
    let seen = hosts.run(cluster().url(), "cluster upgrade --allow-downgrade").await;
    assert!(seen.contains("nothing was installed") && hosts.callers("install_package").is_empty(), "{seen}");
    assert!(fs::read_to_string(hosts.dir.path().join("a.checked")).unwrap().ends_with(" downgrade 13\n"));
}

#[tokio::test]
async fn upgrade_restarts_an_agent_that_cannot_announce_it_after_all_servers() {
    let hosts = Hosts::new(&["a", "b", "c"].map(|name| (name, "role=server\nrole=agent")));
    let mut nodes = ["a", "b", "c"].map(node);
    nodes[1]["versions"] = json!({ "agent": "0.1.0" });
    let seen = hosts.run(cluster_of(&nodes).url(), "cluster upgrade").await;
    assert_eq!(hosts.callers("keep_agent"), ["b"], "{seen}");
    assert_eq!(hosts.callers("install_package"), ["b", "c", "a"]);
    assert_eq!(hosts.callers("restart_outdated"), ["b", "c", "a", "b"]);
}

#[tokio::test]
async fn upgrade_leaves_a_host_of_another_name_alone() {
    let hosts = Hosts::new(&["a", "b", "c", "x"].map(|name| (name, "role=server\nrole=agent")));
    let seen = hosts.run(cluster().url(), "cluster upgrade --ssh c=root@x").await;
    assert!(seen.contains("root@x is not the host of c; nothing was changed"), "{seen}");
    assert!(hosts.are_unchanged());
}

#[tokio::test]
async fn retire_keeps_the_only_server_that_the_cli_reaches() {
    let hosts = Hosts::new(&["a", "b", "c"].map(|name| (name, "role=server\nrole=agent")));
    let node = node("a");
    let fake = cluster()
        .on("GET /v3/volumes?node=a", 200, json!(wire::v3::VolumeList::default()))
        .on("GET /v3/nodes/a/drain", 200, json!(wire::v3::Drain::default()))
        .on("PUT /v3/nodes/a/cordon", 200, &node)
        .on("GET /v3/nodes/a", 200, &node)
        .on("GET /v3/images", 200, json!({ "images": [] }))
        .on("GET /ping", 503, "{}");
    let seen = hosts.user.run(fake.url(), "node retire a").await;
    assert!(seen.contains("the CLI reaches no server but that of a") && seen.contains(":8080 to --url"), "{seen}");
    assert!(hosts.callers("uninstall").is_empty() && !fake.changes().concat().contains("DELETE"));
}

#[tokio::test]
async fn add_reaches_a_server_without_a_node_at_the_host_of_its_url() {
    let hosts = Hosts::new(&[("127.0.0.1", "role=server\nserver_address=a:4800"), ("d", "")]);
    let seen = hosts.run(cluster_of(&[]).url(), "node add root@d --dry-run").await;
    assert!(seen.ends_with("-- exit 0\n"), "{seen}");
    let hosts = Hosts::new(&[("127.0.0.1", "role=server\nserver_address=other:4800"), ("d", "")]);
    let seen = hosts.run(cluster_of(&[]).url(), "node add root@d --dry-run").await;
    assert!(seen.contains("pass `--ssh c=USER@HOST`"), "{seen}");
}

const DISPLACED: &str = "c.00000000000000ab";

/// Returns a cluster whose host `c` is dead, with the responses that its replacement at 10.0.0.2 sees in turn.
fn replacing(volumes: &Value) -> FakeServer {
    let voter = wire::v3::MemberState { role: "voter".to_owned(), ..wire::v3::MemberState::default() };
    let [a, b, new] = [("a", "leading"), ("b", "following"), ("10.0.0.2", "following")]
        .map(|(name, status)| json!({ "address": format!("{name}:8080"), "status": status, "state": voter }));
    let dead = json!([a, b, { "address": "c:8080", "id": 3, "status": "unreachable" }]);
    let (mut lost, mut ready) = (node("c"), node("c"));
    (lost["status"], ready["address"]) = (json!("lost"), json!("10.0.0.2"));
    lost["attributes"] = json!({ "rack": "r1", "ssh": "root@c" });
    let mut fake = FakeServer::new().on("GET /v3/session", 200, json!({ "needsToken": false }));
    for members in [&dead, &dead, &dead, &json!([a, b]), &json!([a, b, new])] {
        fake = fake
            .on("GET /v3/members", 200, json!({ "members": members, "formatVersion": 13 }))
            .on("GET /v3/nodes", 200, json!({ "nodes": [node("a"), node("b"), lost] }))
            .on("GET /v3/gateways", 200, json!({ "gateways": [] }));
    }
    lost["name"] = json!(DISPLACED);
    let gateway = wire::v3::Gateway { node: "c".to_owned(), connected: true, ..wire::v3::Gateway::default() };
    fake.on("GET /v3/nodes", 200, json!({ "nodes": [node("a"), node("b"), ready, lost] }))
        .on("GET /v3/gateways", 200, json!({ "gateways": [gateway] }))
        .on(&format!("GET /v3/volumes?node={DISPLACED}"), 200, volumes)
        .on("GET /v3/replicas?app=/", 200, json!({ "services": [] }))
        .on("DELETE /v3/members/3", 204, "")
        .on(&format!("DELETE /v3/nodes/{DISPLACED}"), 204, "")
}

fn survivor_and_new_host() -> Hosts {
    Hosts::new(&[("a", "role=server\nrole=agent"), ("d", "")])
}

#[tokio::test]
async fn replace_gives_a_new_host_the_name_the_attributes_and_the_server() {
    let (hosts, fake) = (survivor_and_new_host(), replacing(&json!(wire::v3::VolumeList::default())));
    let seen = hosts.run(fake.url(), "node replace c root@d").await;
    assert!(seen.ends_with("c now runs on root@d\n-- exit 0\n"), "{seen}");
    assert_eq!(fake.changes(), ["DELETE /v3/members/3".to_owned(), format!("DELETE /v3/nodes/{DISPLACED}")]);
    assert_eq!(hosts.callers("join_server"), ["d"]);
    let scripts = fs::read_to_string(hosts.dir.path().join("d.scripts")).unwrap();
    for line in ["name = \"c\"", "rack = \"r1\"", "ssh = \"root@d\""] {
        assert!(scripts.contains(line), "{line}");
    }
}

#[tokio::test]
async fn new_edge_gets_its_public_address_as_an_attribute() {
    let hosts = Hosts::new(&[("a", "role=server\nrole=agent"), ("d", "ipv6=2001:db8::2")]);
    // The command stops before it tries the edge's public ports.
    hosts.write("d.fails", "start_node");
    let seen = hosts.run(cluster().url(), "node add root@d").await;
    let scripts = fs::read_to_string(hosts.dir.path().join("d.scripts")).unwrap();
    assert!(scripts.contains("public_ip = \"203.0.113.2,2001:db8::2\""), "{seen}");
}

#[tokio::test]
async fn replace_keeps_a_node_that_may_have_the_only_copy_of_a_volume() {
    let volume = wire::v3::StoredVolume { status: "in-use".to_owned(), ..wire::v3::StoredVolume::default() };
    let list = wire::v3::VolumeList { volumes: vec![volume], ..wire::v3::VolumeList::default() };
    for (volumes, expected) in [(json!(list), "the lost node stays as c.0"), (json!("unreadable"), "-- exit 1\n")] {
        let fake = replacing(&volumes);
        let seen = survivor_and_new_host().run(fake.url(), "node replace c root@d").await;
        assert!(seen.contains(expected), "{seen}");
        assert_eq!(fake.changes(), ["DELETE /v3/members/3"]);
    }
}

#[tokio::test]
async fn replace_changes_nothing_for_a_live_node_or_a_failed_installation() {
    let (hosts, fake) = (survivor_and_new_host(), cluster());
    let seen = hosts.run(fake.url(), "node replace c root@d").await;
    assert!(seen.contains("c is running") && hosts.are_unchanged() && fake.changes().is_empty(), "{seen}");
    hosts.write("d.fails", "install_package");
    let fake = replacing(&Value::Null);
    let seen = hosts.run(fake.url(), "node replace c root@d").await;
    assert!(seen.contains("install_package failed") && fake.changes().is_empty(), "{seen}");
}
