//! Edges leave and rejoin the records of a real name server.

use super::ca::Ca;
use super::domain::Site;
use super::{TOOLS, start_gateway};
use crate::harness::{eventually, have, seconds};
use std::collections::BTreeSet;

/// Returns the last numbers of the addresses of a name under `ekiden.test`.
fn addresses(ca: &Ca, name: &str) -> String {
    let (zone, owner) = (ca.zone(), format!(" {name}.ekiden.test. "));
    let records = zone.lines().filter(|line| line.contains(&owner));
    let numbers: BTreeSet<&str> = records.filter_map(|line| Some(line.split_once(" A 127.0.0.")?.1)).collect();
    numbers.into_iter().collect()
}

#[track_caller]
fn wait_for(ca: &Ca, name: &str, expected: &str) {
    eventually(&format!("{name} has the addresses {expected}"), seconds(30), || {
        if addresses(ca, name) == expected { Ok(()) } else { Err(ca.zone()) }
    });
}

#[test]
fn dead_and_drained_edges_leave_dns_and_return() {
    if !have(TOOLS) {
        return;
    }
    let mut site = Site::<3>::start(3, |_| String::new());
    let set = |secret: &str| {
        let (port, file) = (site.ca.dns_port, site.ca.scratch.path(secret));
        format!(
            "cluster settings set --domain ekiden.test --edge-dns rfc2136 --dns-server 127.0.0.1:{port} \
             --dns-tsig-key ekiden --dns-secret-file {}",
            file.display()
        )
    };
    site.ca.scratch.write("wrong", "d3Jvbmc=");
    let error = site.try_cli(&set("wrong")).expect_err("the key is wrong");
    assert!(error.contains("nothing was changed") && error.contains("TSIG key"), "{error}");
    site.cli(&set("tsig"));
    for name in ["ekiden", "*"] {
        wait_for(&site.ca, name, "123");
    }
    let secret = std::fs::read_to_string(site.ca.scratch.path("tsig")).expect("read the secret");
    assert!(!site.cli("cluster settings show -o json").contains(&secret));

    // A destroyed host closes no connection.
    let host = [&site.gateways[2], &site.world.agents[2]];
    for process in host {
        process.signal("STOP");
    }
    wait_for(&site.ca, "*", "12");
    for process in host {
        process.signal("CONT");
    }
    wait_for(&site.ca, "*", "123");

    site.cli("node drain edge-2 --yes");
    wait_for(&site.ca, "*", "13");
    assert_eq!(addresses(&site.ca, "two"), "2", "other names keep the address");
    site.cli("node uncordon edge-2");
    wait_for(&site.ca, "*", "123");

    // The next leader removes the edge that dies with this one, and no other.
    let leader = site.cli("server list -o json");
    let leader: serde_json::Value = serde_json::from_str(&leader).expect("JSON");
    let members = leader.get("members").unwrap_or(&leader).as_array().expect("a list");
    let leader = members.iter().position(|member| member["status"] == "leading").expect("a leader");
    for process in [&site.world.servers[leader].process, &site.gateways[0], &site.world.agents[0]] {
        process.signal("STOP");
    }
    eventually("only the dead edge leaves", seconds(30), || {
        let found = addresses(&site.ca, "*");
        assert!(found.ends_with("23"), "{found}");
        if found == "23" { Ok(()) } else { Err(found) }
    });
    site.world.servers[leader].process.kill_hard();
    site.gateways[0].kill_hard();
    site.world.agents[0].signal("CONT");
    site.gateways[0] = start_gateway(&site.world, &site.ca, 1);
    for name in ["ekiden", "*"] {
        wait_for(&site.ca, name, "123");
    }
}

#[test]
fn failing_hook_is_a_problem_and_the_last_edge_is_never_removed() {
    if !have(TOOLS) {
        return;
    }
    let site = Site::<1>::start(2, |ca| {
        let [calls, broken] = ["calls", "broken"].map(|name| ca.scratch.path(name).display().to_string());
        let script = format!("if [ -e '{broken}' ]; then echo no access >&2; exit 1; fi\necho \"$*\" >> '{calls}'\n");
        ca.settings("http-01", &format!("hook = ['sh', '{}']\n", ca.scratch.write("log.sh", script).display()))
    });
    let calls = || std::fs::read_to_string(site.ca.scratch.path("calls")).unwrap_or_default();
    let wait_for_call = |call: &str| {
        eventually(call, seconds(30), || if calls().contains(call) { Ok(()) } else { Err(calls()) });
    };
    let broken = site.ca.scratch.write("broken", "");
    site.cli("cluster settings set --edge-dns hook --dns-names app.ekiden.test --edge-address edge-2=192.0.2.2");
    eventually("the failure is listed", seconds(60), || {
        let listed = site.cli("problem list -o json");
        if listed.contains("edge-dns-failing") && listed.contains("no access") { Ok(()) } else { Err(listed) }
    });
    std::fs::remove_file(broken).expect("repair the hook");
    wait_for_call("add-address app.ekiden.test. 192.0.2.2");
    site.cli("node drain edge-1 --yes");
    wait_for_call("remove-address app.ekiden.test. 127.0.0.1");

    // The last address stays until another one has been added.
    site.cli("node drain edge-2 --yes");
    site.cli("cluster settings set --edge-address edge-1=192.0.2.1");
    let before = calls();
    site.cli("node uncordon edge-1");
    wait_for_call("remove-address app.ekiden.test. 192.0.2.2");
    assert!(!before.contains("remove-address app.ekiden.test. 192.0.2.2"), "{before}");
    let all = calls();
    let position = |call: &str| all.find(call).expect("the call was made");
    assert!(position("add-address app.ekiden.test. 192.0.2.1") < position("remove-address app.ekiden.test. 192.0.2.2"));
}
