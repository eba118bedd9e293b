//! Restores a cluster from a backup after losing all servers, without disturbing running containers.

use crate::harness::cluster::{Task, list, text};
use crate::harness::ekiden::run_cli;
use crate::harness::process::stdout_of;
use crate::harness::wait::{print_measurement, timed};
use crate::harness::world::World;
use crate::harness::{Consul, Tool, docker, eventually, have, http, seconds, web};
use serde_json::{Value, json};
use std::collections::BTreeSet;

#[test]
fn restore_from_backup_keeps_containers_running() {
    if !have(&[Tool::Docker, Tool::Consul]) {
        return;
    }
    let consul = Consul::start();
    let mut world = World::<3>::start();
    world.agent("node-1", "node-1", &format!("[consul]\naddress = \"{}\"", consul.url()));
    world.wait_for_nodes(1);
    let cluster = world.servers[0].cluster;
    let is_set = cluster.send("PUT", "/v3/secrets/word", &json!({ "value": "horse" }));
    assert_eq!(is_set.status, 201, "{is_set}");
    let mut a = web("/a", 2);
    a["secrets"] = json!({ "word": { "source": "word" } });
    a["env"] = json!({ "WORD": { "secret": "word" } });
    let tasks_of_a = cluster.deploy(&a);
    cluster.deploy(&web("/b", 1));

    let file = world.scratch.path("all.snapshot");
    let saved = run_cli(&world.servers[1].cluster, &["snapshot", "save", &file.display().to_string()]);
    assert!(saved.code == 0 && saved.err.contains("2 apps, 3 instances"), "{saved:?}");
    let inspected = run_cli(&cluster, &["snapshot", "inspect", &file.display().to_string(), "-o", "json"]);
    let content: Value = serde_json::from_str(&inspected.out).expect("JSON");
    assert_eq!((&content["apps"][1]["id"], &content["nSecrets"]), (&json!("/b"), &json!(1)));
    let audit = cluster.get("/v3/audit")["entries"].take();
    assert!(audit.as_array().into_iter().flatten().any(|it| it["path"] == "/v3/snapshot"), "{audit}");

    // Changes made after the backup.
    let unknown = cluster.deploy(&web("/c", 1));
    cluster.put("/b", &json!({ "instances": 2 }));
    let tasks_of_b = cluster.settled("/b", 2);
    let running = docker::running(&world.id);
    assert_eq!(running.len(), 5);

    let ((), took) = timed("the cluster is restored", seconds(60), || {
        world.restore(&file);
        Ok::<_, String>(())
    });
    print_measurement("time to restore from a backup", format!("{took:?}"));
    // The cluster adopts the newer instances by itself, without restarting them.
    eventually("the cluster has caught up", seconds(60), || match cluster.get("/v3/recovery")["steps"].take() {
        Value::Array(steps) if steps.is_empty() => Ok(()),
        steps => Err(steps.to_string()),
    });
    assert_eq!(cluster.settled("/a", 2), tasks_of_a, "the same instances are still managed");
    // Adoption gives them a new version, so compare only ids.
    let ids = |tasks: &[Task]| tasks.iter().map(|it| it.id.clone()).collect::<BTreeSet<_>>();
    assert_eq!(ids(&cluster.settled("/b", 2)), ids(&tasks_of_b));
    assert_eq!(ids(&cluster.settled("/c", 1)), ids(&unknown));
    assert_eq!(docker::running(&world.id), running, "no container was stopped or started");
    assert_eq!(consul.catalog("c").expect("Consul responds").len(), 1, "the adopted instance stays registered");
    let nodes = cluster.get("/v3/nodes");
    let booked: u64 = list(&nodes["nodes"]).filter_map(|it| it["usedPorts"].as_u64()).sum();
    assert_eq!(booked, 5, "their ports are reserved: {nodes}");
    let adopted = run_cli(&cluster, &["orphan", "adopt", "--all"]);
    assert!(adopted.code == 0 && adopted.err.contains("No orphans"), "{adopted:?}");
    cluster.put("/c", &json!({ "instances": 2 }));
    let scaled = cluster.settled("/c", 2);
    assert!(ids(&scaled).is_superset(&ids(&unknown)), "{scaled:?}");

    // The restored cluster replaces a failed instance and passes it the secret.
    docker::kill(tasks_of_a[0].instance());
    eventually("the killed instance is replaced", seconds(40), || {
        let now = cluster.tasks("/a");
        if now.len() == 2 && !now.contains(&tasks_of_a[0]) { Ok(()) } else { Err(format!("{now:?}")) }
    });
    let new = cluster.settled("/a", 2).into_iter().find(|it| !tasks_of_a.contains(it)).expect("a replacement");
    let container = docker::inspect(new.instance()).expect("the container exists");
    assert!(container["Config"]["Env"].to_string().contains("WORD=horse"), "{}", container["Config"]["Env"]);
}

#[test]
fn age_opens_the_backup_in_the_store_and_a_cluster_is_rebuilt_from_it() {
    if !have(&[Tool::Age]) {
        return;
    }
    let mut world = World::<1>::start();
    let cluster = world.servers[0].cluster;
    let [store, key, archive] =
        ["store", "key", "backup.tar"].map(|name| world.scratch.path(name).display().to_string());
    std::fs::create_dir(&store).expect("create the store");
    stdout_of(Tool::Age.path().with_file_name("age-keygen"), &["-o", &key]);
    eventually("the server accepts a secret", seconds(30), || {
        match http::send(cluster.http, "PUT", "/v3/secrets/word", br#"{ "value": "horse" }"#) {
            Ok(response) if response.status == 201 => Ok(()),
            Ok(response) => Err(response.to_string()),
            Err(error) => Err(error.to_string()),
        }
    });
    let set = run_cli(&cluster, &["cluster", "settings", "set", "--store", &store, "--recovery-key-file", &key]);
    assert!(set.code == 0 && set.err.contains("state and keys are in the store"), "{set:?}");

    let latest = |settings: &Value| format!("{store}/_cluster/{}/latest.tar.age", text(&settings["cluster"]));
    let before = cluster.get("/v3/settings");
    stdout_of(Tool::Age.path(), &["--decrypt", "-i", &key, "-o", &archive, &latest(&before)]);
    world.rebuild(archive.as_ref());

    // Its own backup needs the data key, which only the restored keys decrypt.
    let after = eventually("the rebuilt cluster has a backup", seconds(30), || match cluster.get("/v3/settings") {
        settings if settings["recovery"]["lastBackup"].is_string() => Ok(settings),
        settings => Err(settings.to_string()),
    });
    assert!(after["cluster"] != before["cluster"] && std::fs::exists(latest(&after)).expect("read the store"));
    assert_eq!(cluster.get("/v3/secrets")["secrets"][0]["path"], "/word");
}
