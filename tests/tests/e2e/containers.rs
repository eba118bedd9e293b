//! How an app definition maps to a Docker container.

use crate::harness::app::{with, with_image};
use crate::harness::wait::timed;
use crate::harness::{Dev, Tool, docker, eventually, have, http, seconds, web};
use serde_json::{Value, json};

#[test]
fn container_has_app_limits_labels_and_env() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let task = cluster.deploy(&web("/pay/web", 1)).remove(0);

    let container = docker::inspect(task.instance()).expect("the container exists");
    assert_eq!(container["Name"], format!("/web.pay.{}", task.instance()));
    let host = &container["HostConfig"];
    assert_eq!(host["Memory"], 32 << 20);
    assert!(host["PidsLimit"].as_i64().is_some_and(|it| it > 0), "{}", host["PidsLimit"]);
    assert!(host["CpuShares"].as_i64() > Some(0) || host["NanoCpus"].as_i64() > Some(0), "{host}");
    assert_eq!(
        host["LogConfig"],
        docker::default_log_config(),
        "the daemon's default log driver applies, with a size limit"
    );
    let labels = &container["Config"]["Labels"];
    for (label, expect) in [("cluster", dev.id()), ("app", "/pay/web"), ("instance", task.instance())] {
        assert_eq!(labels[format!("ekiden.{label}")], expect, "{labels}");
    }
    assert!(labels["ekiden.node"].is_string() && labels["ekiden.version"].is_string(), "{labels}");

    let env = http::get(task.address(), "/env").expect("the instance responds").json();
    let port = task.port.to_string();
    for (name, expect) in [
        ("MARATHON_APP_ID", "/pay/web"),
        ("MESOS_TASK_ID", &task.id),
        ("MARATHON_APP_DOCKER_IMAGE", "ekiden-demo:1"),
        ("MARATHON_APP_RESOURCE_MEM", "32.0"),
        ("MARATHON_APP_LABEL_TEAM", "demo"),
        ("HOST", &task.host),
        ("PORT", &port),
        ("PORT0", &port),
        ("PORT_8080", &port),
        ("PORT_HTTP", &port),
        ("PORTS", &port),
        ("GREETING", "hello from Ekiden"),
    ] {
        assert_eq!(env[name], expect, "{name} in {env}");
    }
}

#[test]
fn host_network_app_listens_on_assigned_port() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let host = json!({
        "networks": [{ "mode": "host" }],
        "portDefinitions": [{ "port": 0, "name": "http" }],
        "container": { "type": "DOCKER", "docker": { "image": "ekiden-demo:1" } },
    });
    let task = cluster.deploy(&with(web("/host", 1), host)).remove(0);
    let text = http::get(task.address(), "/").expect("the instance responds").text();
    assert!(text.contains(&task.id), "{text}");
}

#[test]
fn commands_and_checks_run_in_container_shell() {
    if !have(&[Tool::Docker, Tool::Busybox]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let check = |command: &str| {
        json!([{
            "protocol": "COMMAND", "command": { "value": command }, "gracePeriodSeconds": 5, "intervalSeconds": 1,
            "timeoutSeconds": 2, "maxConsecutiveFailures": 0,
        }])
    };
    let fields = json!({
        "cmd": "echo $MARATHON_APP_ID > /tmp/who; exec /demo-app",
        "healthChecks": check("test \"$(cat /tmp/who)\" = /shell"),
    });
    cluster.deploy(&with(with_image(web("/shell", 1), docker::image_with_shell()), fields));

    let failing =
        with(with_image(web("/fails", 1), docker::image_with_shell()), json!({ "healthChecks": check("exit 7") }));
    cluster.put("/fails", &failing);
    eventually("the check's exit code is reported", seconds(20), || {
        let app = cluster.app("/fails");
        if app["tasks"].to_string().contains('7') && app["tasksUnhealthy"] == 1 { Ok(()) } else { Err(app) }
    });
}

#[test]
fn stop_sends_sigkill_after_grace_period() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let polite = cluster.deploy(&with(web("/polite", 1), json!({ "taskKillGracePeriodSeconds": 20 })));
    let deaf_fields = json!({ "args": ["--ignore-term"], "taskKillGracePeriodSeconds": 2 });
    let deaf = cluster.deploy(&with(web("/deaf", 1), deaf_fields));
    let gone = |instance: &str| match docker::inspect(instance) {
        None => Ok(()),
        Some(it) => Err(it["State"].to_string()),
    };
    cluster.delete("/v2/apps/polite");
    let ((), took) = timed("the container that handles SIGTERM is gone", seconds(10), || gone(polite[0].instance()));
    assert!(took < seconds(6), "{took:?}");
    cluster.delete("/v2/apps/deaf");
    let ((), took) = timed("the container that ignores SIGTERM is gone", seconds(10), || gone(deaf[0].instance()));
    assert!(took > seconds(1), "it had its grace period: {took:?}");
    cluster.wait_for_deployments();
    assert_eq!(cluster.send("GET", "/v2/apps/deaf", &Value::Null).status, 404);
}
