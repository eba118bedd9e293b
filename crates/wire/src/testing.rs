//! Sample and generated app definitions.

use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use serde_json::{Map, Value, json};

/// Number of generated definitions.
const GENERATED: usize = 500;

/// Returns the samples and a deterministic set of generated definitions.
pub fn definitions() -> Vec<Value> {
    let mut runner = TestRunner::deterministic();
    let made = (0..GENERATED).map(|n| {
        let mut app = any_app().new_tree(&mut runner).expect("the strategy has no filters").current();
        app["id"] = json!(format!("/made/app-{n}"));
        app
    });
    samples().into_iter().chain(made).collect()
}

/// Returns definitions typical of Marathon's documentation and users.
pub fn samples() -> Vec<Value> {
    vec![
        // Bridge networking with port mappings, in the format of Marathon 1.4 and earlier.
        json!({
            "id": "bridged-webapp",
            "cmd": "python3 -m http.server 8080",
            "cpus": 0.5, "mem": 64.0, "instances": 2,
            "container": {
                "type": "DOCKER",
                "docker": {
                    "image": "python:3", "network": "BRIDGE", "forcePullImage": true,
                    "portMappings": [
                        { "containerPort": 8080, "hostPort": 0, "servicePort": 9000, "protocol": "tcp" },
                        { "containerPort": 161, "hostPort": 0, "protocol": "udp" },
                    ],
                    "parameters": [{ "key": "hostname", "value": "a.corp.org" }],
                },
            },
            "healthChecks": [{
                "protocol": "HTTP", "portIndex": 0, "path": "/", "gracePeriodSeconds": 5, "intervalSeconds": 20,
                "maxConsecutiveFailures": 3, "timeoutSeconds": 20,
            }],
        }),
        // Host networking, volumes, constraints and a command check.
        json!({
            "id": "/product/us-east/service/myapp",
            "cmd": "env && sleep 300",
            "args": null,
            "cpus": 1.5, "mem": 256.0, "instances": 1,
            "portDefinitions": [
                { "port": 8080, "protocol": "tcp", "name": "http", "labels": { "VIP_0": "10.0.0.1:80" } },
                { "port": 9000, "protocol": "tcp", "name": "admin" },
            ],
            "requirePorts": false,
            "container": {
                "type": "DOCKER",
                "docker": { "image": "group/image", "network": "HOST", "privileged": false, "parameters": [] },
                "volumes": [
                    { "containerPath": "/etc/a", "hostPath": "/var/data/a", "mode": "RO" },
                    { "containerPath": "/etc/b", "hostPath": "/var/data/b", "mode": "RW" },
                ],
            },
            "env": { "LD_LIBRARY_PATH": "/usr/local/lib/myLib" },
            "constraints": [["attribute", "UNLIKE", "(x|y)"], ["hostname", "UNIQUE"]],
            "acceptedResourceRoles": ["*"],
            "labels": { "environment": "staging" },
            "uris": [], "dependencies": [],
            "healthChecks": [
                { "protocol": "COMMAND", "command": { "value": "curl -f -X GET http://$HOST:$PORT0/health" }, "maxConsecutiveFailures": 3 },
                { "protocol": "TCP", "portIndex": 1, "gracePeriodSeconds": 3 },
            ],
            "backoffSeconds": 1, "backoffFactor": 1.15, "maxLaunchDelaySeconds": 3600,
            "upgradeStrategy": { "minimumHealthCapacity": 0.5, "maximumOverCapacity": 0.2 },
            "taskKillGracePeriodSeconds": 30,
        }),
        // The format of Marathon 1.5 and later.
        json!({
            "id": "/networking/bridge",
            "networks": [{ "mode": "container/bridge" }],
            "container": {
                "type": "DOCKER",
                "docker": { "image": "nginx" },
                "portMappings": [{ "containerPort": 80, "hostPort": 31_500, "name": "http", "labels": {}, "protocol": "udp,tcp" }],
            },
            "unreachableStrategy": { "inactiveAfterSeconds": 300, "expungeAfterSeconds": 600 },
            "killSelection": "OLDEST_FIRST",
        }),
        // Output of a client that sends every field it knows.
        json!({
            "id": "/filled", "cmd": "sleep 1", "args": null, "constraints": [], "user": null, "env": {}, "executor": "",
            "storeUrls": [], "ports": [], "dependencies": null, "fetch": [], "secrets": {}, "residency": null,
            "ipAddress": null, "readinessChecks": [], "labels": {}, "version": null, "versionInfo": null, "tasks": [],
            "deployments": [], "tasksRunning": 0, "lastTaskFailure": null, "gpus": 0, "disk": 0.0, "cpus": 0.1, "mem": 16,
            "container": { "type": "DOCKER", "docker": { "image": "busybox", "credential": null }, "volumes": null, "portMappings": null },
            "networks": [], "healthChecks": null, "unreachableStrategy": null, "upgradeStrategy": null,
        }),
        // A single instance, suspended.
        json!({
            "id": "/single", "instances": 0, "cmd": "x", "container": { "docker": { "image": "x" } },
            "labels": { "MARATHON_SINGLE_INSTANCE_APP": "true" },
            "upgradeStrategy": { "minimumHealthCapacity": 0, "maximumOverCapacity": 0 },
        }),
    ]
}

/// Generates a valid app in the legacy or current format.
pub fn any_app() -> impl Strategy<Value = Value> {
    (any_container(), any_common(), any_policy(), prop::option::of(any_check()), any_data()).prop_map(
        |(mut app, common, policy, check, data)| {
            let has_command = app.get("cmd").is_some() || app.get("args").is_some();
            let fields = app.as_object_mut().unwrap();
            fields.extend(policy.as_object().unwrap().clone());
            for (name, value) in common.as_object().unwrap() {
                if !(has_command && matches!(name.as_str(), "cmd" | "args")) {
                    fields.insert(name.clone(), value.clone());
                }
            }
            if let Some(check) = check {
                fields.insert("healthChecks".to_owned(), json!([check]));
            }
            with_data(&mut app, data);
            app
        },
    )
}

/// Volumes and files.
fn any_data() -> impl Strategy<Value = (u8, Value)> {
    let fetch = prop::sample::select(vec![
        json!({}),
        json!({ "uris": ["http://x/a.zip", "file:///b"] }),
        json!({ "fetch": [{ "uri": "https://x/a", "cache": true, "destPath": "b" }], "tty": true }),
        json!({ "dependencies": ["/b", "../c"], "labels": { "EKIDEN_DEPLOYMENT_DEADLINE": "5" } }),
    ]);
    (0..5_u8, fetch)
}

fn with_data(app: &mut Value, (volumes, fields): (u8, Value)) {
    app.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    let external = |options: Value| json!({ "provider": "dvdi", "name": "v1", "options": options, "shared": true });
    let is_docker = app["container"]["type"] != "MESOS";
    let volume = match volumes {
        1 => json!({ "containerPath": "/a", "hostPath": "/b", "mode": "RO" }),
        2 => json!({ "containerPath": "a", "mode": "RW", "persistent": { "size": 10 } }),
        3 if is_docker => {
            json!({ "containerPath": "/a", "mode": "RW", "external": external(json!({ "dvdi/driver": "d" })) })
        }
        3 | 4 => {
            let mut external = external(json!({ "dvdi/driver": "d", "dvdi/iops": "1" }));
            external["size"] = json!(5);
            json!({ "containerPath": "/a", "mode": "RO", "external": external })
        }
        _ => return,
    };
    if !app["container"].is_object() || (volumes == 4 && is_docker) {
        return;
    }
    app["container"]["volumes"] = json!([volume]);
    if volumes == 2 {
        app["upgradeStrategy"] = Value::Null;
        app["unreachableStrategy"] = Value::Null;
        app["residency"] = json!({ "taskLostBehavior": "RELAUNCH_AFTER_TIMEOUT" });
    }
}

fn any_container() -> impl Strategy<Value = Value> {
    let protocol = prop::sample::select(vec!["tcp", "udp", "udp,tcp"]);
    let port = (0_u16..3, 0_u16..3, protocol, any::<bool>(), any::<bool>());
    (prop::collection::vec(port, 0..3), 0..10_u8, any::<bool>()).prop_map(|(ports, kind, required)| {
        let mapping = |n: usize, it: &(u16, u16, &str, bool, bool)| {
            let (container, host, protocol, named, labelled) = *it;
            let n = n as u16;
            let mut mapping = json!({ "containerPort": container * 80, "protocol": protocol });
            if host > 0 {
                mapping["hostPort"] = json!((host - 1) * (8000 + n));
            }
            if named {
                mapping["name"] = json!(format!("p{n}"));
            }
            if labelled {
                mapping["labels"] = json!({ "VIP_0": "a:80" });
            }
            mapping
        };
        let mappings: Vec<Value> = ports.iter().enumerate().map(|(n, it)| mapping(n, it)).collect();
        let numbers: Vec<u16> = ports.iter().zip(0..).map(|(it, n)| it.1.min(1) * (9000 + n)).collect();
        match kind {
            0 => json!({ "container": { "docker": { "image": "x:1" } } }),
            // The `marathon` client sends an empty legacy list next to the current one.
            1 => json!({
                "container": { "docker": { "image": "x", "portMappings": [] }, "portMappings": mappings },
                "networks": [{ "mode": "container/bridge" }],
            }),
            2 => json!({ "container": { "docker": { "image": "x", "network": "BRIDGE", "portMappings": mappings } } }),
            3 => json!({ "container": { "docker": { "image": "x", "network": "HOST" } }, "ports": numbers, "requirePorts": required }),
            4 => json!({
                "container": { "type": "MESOS", "docker": { "image": "x" }, "portMappings": mappings },
                "networks": [{ "name": "net", "labels": { "a": "b" } }],
            }),
            5 => json!({
                "container": { "docker": { "image": "x", "network": "USER", "portMappings": mappings } },
                "ipAddress": { "networkName": "net_1" },
            }),
            6 => json!({ "cmd": "sleep 1", "ports": numbers }),
            7 => json!({ "cmd": "sleep 1", "networks": [{ "mode": "container/bridge" }], "container": { "type": "MESOS", "portMappings": mappings } }),
            8 => json!({
                "args": ["sleep"], "ipAddress": {
                    "networkName": "n", "labels": { "a": "b" }, "discovery": { "ports": [{ "number": 1, "name": "a" }] },
                },
            }),
            _ => {
                let definitions: Vec<Value> = numbers.iter().map(|it| json!({ "port": it })).collect();
                json!({ "container": { "docker": { "image": "x" } }, "portDefinitions": definitions, "requirePorts": required })
            }
        }
    })
}

fn any_common() -> impl Strategy<Value = Value> {
    let map = prop::collection::btree_map("[A-Z]{1,3}", ".{0,5}", 0..3);
    (0.001..64.0_f64, 6.0..9000.0_f64, 0..50_u32, map.clone(), map, 0..3_u8).prop_map(
        |(cpus, mem, instances, env, labels, command)| {
            let clean = |map: std::collections::BTreeMap<String, String>| -> Map<String, Value> {
                map.into_iter().map(|(key, value)| (key, json!(value.replace('\0', "")))).collect()
            };
            let mut app =
                json!({ "cpus": cpus, "mem": mem, "instances": instances, "env": clean(env), "labels": clean(labels) });
            match command {
                1 => app["cmd"] = json!("exec serve --port $PORT0"),
                2 => app["args"] = json!(["--port", "80"]),
                _ => {}
            }
            app
        },
    )
}

fn any_policy() -> impl Strategy<Value = Value> {
    let constraint = prop::sample::select(vec![
        json!(["hostname", "UNIQUE"]),
        json!(["rack", "GROUP_BY"]),
        json!(["rack", "GROUP_BY", "2"]),
        json!(["rack", "LIKE", "r-[0-9]+"]),
        json!(["zone", "CLUSTER", ""]),
        json!(["@zone", "MAX_PER", "3"]),
        json!(["zone", "IS", ""]),
    ]);
    let upgrade = (0.0..=1.0_f64, 0.0..=1.0_f64);
    let times = (0..1000_u32, 1.0..10.0_f64, prop::option::of(0..100_u32));
    (prop::option::of(constraint), upgrade, times, any::<bool>(), 0..3_u8).prop_map(
        |(constraint, (min, max), (seconds, factor, grace), oldest, unreachable)| {
            json!({
                "constraints": constraint.into_iter().collect::<Vec<_>>(),
                "upgradeStrategy": { "minimumHealthCapacity": min, "maximumOverCapacity": max },
                "backoffSeconds": seconds, "backoffFactor": factor, "taskKillGracePeriodSeconds": grace,
                "killSelection": if oldest { "OLDEST_FIRST" } else { "YOUNGEST_FIRST" },
                "unreachableStrategy": match unreachable {
                    0 => json!("disabled"),
                    1 => json!({ "inactiveAfterSeconds": 1, "expungeAfterSeconds": 60 }),
                    _ => Value::Null,
                },
                "acceptedResourceRoles": if oldest { json!(["*"]) } else { Value::Null },
            })
        },
    )
}

fn any_check() -> impl Strategy<Value = Value> {
    prop::sample::select(vec![
        json!({ "protocol": "COMMAND", "command": { "value": "true" } }),
        json!({ "port": 80 }),
        json!({ "protocol": "TCP", "port": 80, "delaySeconds": 1 }),
        json!({ "protocol": "MESOS_HTTP", "port": 80, "path": "health" }),
        json!({ "protocol": "HTTP", "port": 80, "ignoreHttp1xx": true, "maxConsecutiveFailures": 0 }),
        json!({ "protocol": "HTTPS", "port": 443 }),
        json!({ "protocol": "MESOS_HTTPS", "port": 443, "ipProtocol": "IPv6" }),
    ])
}
