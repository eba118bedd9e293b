//! Faults that must not replace any instance, because marking a node lost too early causes a launch storm. Run them
//! with `make failover`.

use super::failover::leader;
use super::{Lab, N, lab_command, web};
use crate::harness::cluster::{list, text};
use crate::harness::wait::print_measurement;
use crate::harness::{Tool, eventually, have, seconds};
use serde_json::Value;
use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

/// Returns the task ids, allowing for slow servers.
fn instances(lab: &Lab) -> BTreeSet<String> {
    let tasks = eventually("a server responds", seconds(60), || lab.request("GET", "/v2/tasks", &Value::Null));
    // Check the logs too, since a node may be lost and return between two polls.
    for it in 1..=N {
        let output = std::fs::read_to_string(format!("{}/server.log", lab.host_dir(it))).expect("read server log");
        assert_eq!(output.lines().find(|it| it.contains("node lost")), None, "server {it}");
    }
    list(&tasks["tasks"]).map(|it| text(&it["id"]).to_owned()).collect()
}

/// Nodes that have been healthy this long get the shortest heartbeat timeout, so each fault starts from the worst case.
const HEALTHY_FOR: Duration = Duration::from_secs(65);

/// A pause typical of VM live migration. After two seconds the node would be marked lost.
const FREEZE_FOR: Duration = Duration::from_millis(1_500);

#[test]
#[ignore = "needs the lab hosts and disrupts them: make failover"]
fn packet_loss_and_cpu_starvation_replace_no_instance() {
    if !have(&[Tool::Docker, Tool::Consul, Tool::Faketime]) {
        return;
    }
    let lab = Lab::form();
    lab.request("POST", "/v2/apps", &web("/steady", 9)).expect("the app is accepted");
    eventually("all instances are running", seconds(60), || lab.check_converged());
    let before = instances(&lab);
    let length = Duration::from_secs(std::env::var("LENGTH").ok().and_then(|it| it.parse().ok()).unwrap_or(120));
    let all = |command: &str| (1..=N).for_each(|it| drop(lab_command(&command.replace('@', &it.to_string()))));
    for (what, begin, end) in
        [("30% packet loss to every host", "loss @ 30", "pass"), ("every host limited to 20% CPU", "slow @", "fast @")]
    {
        thread::sleep(HEALTHY_FOR);
        all(begin);
        let (began, mut slowest) = (Instant::now(), Duration::ZERO);
        while began.elapsed() < length {
            let asked = Instant::now();
            assert_eq!(instances(&lab), before, "{what}, for {:.0?}", began.elapsed());
            slowest = slowest.max(asked.elapsed());
            thread::sleep(seconds(1));
        }
        all(end);
        eventually("the cluster converges again", seconds(60), || lab.check_converged());
        assert_eq!(instances(&lab), before, "{what}");
        print_measurement(what, format!("no instance replaced in {length:?}; slowest response {slowest:.1?}"));
    }
    thread::sleep(HEALTHY_FOR);
    // Shorter than the heartbeat timeout.
    for round in 0..10 {
        let it = 1 + round % N;
        lab_command(&format!("freeze {it}"));
        thread::sleep(FREEZE_FOR);
        lab_command(&format!("thaw {it}"));
        eventually("the cluster converges again", seconds(60), || lab.check_converged());
        assert_eq!(instances(&lab), before, "a host was frozen for {FREEZE_FOR:?}, round {round}");
    }
    print_measurement(
        &format!("hosts frozen for {FREEZE_FOR:?}"),
        "ten times, including leaders; no instance replaced",
    );
    // The agent on the same host as an unresponsive leader gets the shortest timeout.
    for round in 0..3 {
        thread::sleep(HEALTHY_FOR);
        let it = leader(&lab);
        // Anchor the pattern, so that it does not match the parent shell's command line.
        let signal = |name: &str| lab_command(&format!("in {it} pkill -{name} -f ^[^[:space:]]*ekiden.server"));
        signal("STOP");
        thread::sleep(seconds(5));
        signal("CONT");
        eventually("the cluster converges again", seconds(60), || lab.check_converged());
        assert_ne!(leader(&lab), it, "the leader has changed");
        assert_eq!(instances(&lab), before, "the leader hung on a healthy host, round {round}");
    }
    print_measurement("leader hung for 5s on a healthy host", "three times; no instance replaced");
}
