//! The demo's scenario: deploy, scale, update, restart, lose an instance and remove.

use crate::harness::app::with_image;
use crate::harness::cluster::{Cluster, Task};
use crate::harness::wait::{print_measurement, timed};
use crate::harness::{Dev, Tool, demo_app, docker, eventually, have, http, seconds};
use serde_json::{Value, json};
use std::collections::BTreeSet;

const APP: &str = "/demo/web";

#[test]
fn app_lifecycle_leaves_nothing_behind() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();

    let tasks = cluster.deploy(&demo_app());
    assert_eq!(tasks.len(), 3);
    assert_eq!(reported_identities(&tasks), versions(&tasks, "1"));

    cluster.put(APP, &json!({ "instances": 5 }));
    let scaled = cluster.settled(APP, 5);
    assert!(ids(&tasks).is_subset(&ids(&scaled)), "scaling keeps the running instances");

    cluster.put(APP, &with_image(demo_app(), "ekiden-demo:2"));
    let updated = cluster.settled(APP, 3);
    assert!(ids(&updated).is_disjoint(&ids(&scaled)), "an update replaces all instances");
    assert_eq!(reported_identities(&updated), versions(&updated, "2"));

    cluster.put(APP, &with_image(demo_app(), "ekiden-demo:2"));
    assert_eq!(cluster.settled(APP, 3), updated, "repeating the update changes nothing");

    cluster.post(&format!("/v2/apps{APP}/restart"), &Value::Null);
    let restarted = cluster.settled(APP, 3);
    assert!(ids(&restarted).is_disjoint(&ids(&updated)), "a restart replaces all instances");

    replaces_a_killed_container(&cluster, &restarted);

    cluster.delete(&format!("/v2/apps{APP}"));
    eventually("no container is left", seconds(20), || match docker::containers(dev.id()) {
        ids if ids.is_empty() => Ok(()),
        ids => Err(ids.join(" ")),
    });
    cluster.wait_for_deployments();
    assert_eq!(cluster.get("/v2/apps"), json!({ "apps": [] }));
    assert_eq!(cluster.send("GET", "/v2/apps/demo/web", &Value::Null).status, 404);
}

fn replaces_a_killed_container(cluster: &Cluster, tasks: &[Task]) {
    let victim = &tasks[0];
    docker::kill(victim.instance());
    let ((), took) = timed("another instance runs", seconds(20), || {
        let running = cluster.tasks(APP);
        if running.len() == 3 && !ids(&running).contains(&victim.id) { Ok(()) } else { Err(format!("{running:?}")) }
    });
    print_measurement("time from docker kill to a running replacement", format!("{took:?}"));
    let healed = cluster.settled(APP, 3);
    assert_eq!(ids(&healed).intersection(&ids(tasks)).count(), 2, "only the killed instance is replaced");
    let failure = cluster.app(APP)["lastTaskFailure"].take();
    assert_eq!(failure["taskId"], json!(victim.id), "{failure}");
}

fn ids(tasks: &[Task]) -> BTreeSet<String> {
    tasks.iter().map(|it| it.id.clone()).collect()
}

/// Returns the id and version that each instance reports on its own port.
fn reported_identities(tasks: &[Task]) -> BTreeSet<(String, String)> {
    let ask = |it: &Task| {
        let text = http::get(it.address(), "/").expect("the instance responds").text();
        let value = |name: &str| {
            let found = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
            found.unwrap_or_else(|| panic!("no {name} in {text}")).to_owned()
        };
        (value("instance"), value("version"))
    };
    tasks.iter().map(ask).collect()
}

fn versions(tasks: &[Task], version: &str) -> BTreeSet<(String, String)> {
    tasks.iter().map(|it| (it.id.clone(), version.to_owned())).collect()
}
