//! An instance is replaced only by one that can start and answer, and the user sees why it cannot.

use crate::harness::app::{with, with_image};
use crate::harness::ekiden::run_cli;
use crate::harness::process::{free_ports, run, stdout_of};
use crate::harness::{Dev, Tool, docker, eventually, have, http, seconds, web};
use serde_json::{Value, json};
use std::net::SocketAddr;

fn with_volume(image: &str) -> Value {
    let mut app = with(with_image(web("/db", 1), image), json!({ "upgradeStrategy": null }));
    app["container"]["volumes"] = json!([{ "containerPath": "data", "mode": "RW", "persistent": { "size": 16 } }]);
    app
}

#[test]
fn an_app_with_a_volume_keeps_running_while_its_next_image_is_missing() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let [first, second, third] = [1, 2, 3].map(|n| format!("ekiden.localhost/db-{}:{n}", dev.id()));
    for image in [&first, &second] {
        stdout_of("docker", &["tag", "ekiden-demo:1", image]);
    }
    cluster.deploy(&with_volume(&first));
    cluster.put("/db", &with_volume(&second));
    let serving = cluster.settled("/db", 1).remove(0);
    let keeps_serving = || {
        assert_eq!(cluster.tasks("/db")[0].id, serving.id);
        assert_eq!(http::get(serving.address(), "/").expect("the instance responds").status, 200);
    };

    // A rollback to a pruned image stops nothing, and the printed remedy passes its pin and its lock.
    stdout_of("docker", &["rmi", &first]);
    let failed = run_cli(&cluster, &["rollback", "/db", "--yes", "--wait", "--fail-fast"]);
    assert!(failed.code != 0 && failed.err.contains(&format!("cannot pull image {first}")), "{failed:?}");
    keeps_serving();
    let status = run_cli(&cluster, &["status"]);
    assert!(status.out.contains("delayed") && status.out.contains("image"), "{status:?}");
    let explained = run_cli(&cluster, &["explain", "/db"]).out;
    let remedy = explained.split('`').find(|it| it.starts_with("ekiden rollback")).expect(&explained);
    let args: Vec<&str> = remedy.split(' ').skip(1).chain(["--yes", "--wait"]).collect();
    let recovered = run_cli(&cluster, &args);
    assert_eq!(recovered.code, 0, "{recovered:?}");
    keeps_serving();

    // An update continues on its own once its image is there.
    cluster.put("/db", &with_volume(&third));
    eventually("the pull fails", seconds(30), || {
        let failure = cluster.app("/db")["lastTaskFailure"].to_string();
        if failure.contains(&third) { Ok(()) } else { Err(failure) }
    });
    keeps_serving();
    stdout_of("docker", &["tag", "ekiden-demo:1", &third]);
    assert_ne!(cluster.settled_within("/db", 1, seconds(90))[0].id, serving.id);
    drop(dev);
    run("docker", &["rmi", &second, &third]);
}

#[test]
fn an_app_without_checks_is_live_once_its_port_answers() {
    if !have(&[Tool::Docker, Tool::Busybox]) {
        return;
    }
    let [gateway, tls] = free_ports().map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
    let dev = Dev::start(&["--gateway-listen", &gateway.to_string(), "--gateway-tls-listen", &tls.to_string()]);
    let cluster = dev.cluster();
    let labels = json!({ "EKIDEN_INGRESS_0_HOST": "web.localhost", "EKIDEN_INGRESS_0_TLS": "off" });
    let cmd = "mkdir /www; echo ok >/www/index.html; until [ -e /go ]; do sleep 0.1; done; httpd -f -p 8080 -h /www";
    let app = with_image(web("/slow", 1), docker::image_with_shell());
    cluster.post("/v2/apps", &with(app, json!({ "labels": labels, "cmd": cmd, "args": null, "healthChecks": [] })));
    let get = || {
        let request = b"GET / HTTP/1.1\r\nhost: web.localhost\r\nconnection: close\r\n\r\n";
        http::exchange(gateway, request).expect("the gateway responds").status
    };
    eventually("a probe finds the port closed", seconds(30), || {
        let explained = run_cli(&cluster, &["explain", "/slow"]).out;
        if explained.contains("does not accept connections yet: ") { Ok(()) } else { Err(explained) }
    });
    assert_eq!(get(), 503, "the route has no endpoint");
    let app = cluster.app("/slow");
    assert_eq!((&app["healthChecks"], &app["tasksRunning"]), (&Value::Null, &json!(1)), "{app}");

    let instance = cluster.tasks("/slow").remove(0);
    stdout_of("docker", &["exec", &docker::container_of(instance.instance()), "/bin/sh", "-c", ": >/go"]);
    cluster.wait_for_deployments();
    assert_eq!(get(), 200);
}

#[test]
fn a_failing_command_check_shows_its_output_without_secrets() {
    if !have(&[Tool::Docker, Tool::Busybox]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let file = dev.scratch.write("password", "hunter2-secret").display().to_string();
    assert_eq!(run_cli(&cluster, &["secret", "set", "/shop/password", "--file", &file]).code, 0);
    let check = json!({ "protocol": "COMMAND", "command": { "value": "echo \"denied\" \"for $PASSWORD\" >&2; exit 2" },
        "intervalSeconds": 2, "timeoutSeconds": 1, "delaySeconds": 0, "gracePeriodSeconds": 600 });
    let fields = json!({ "healthChecks": [check], "secrets": { "password": { "source": "/shop/password" } },
        "env": { "PASSWORD": { "secret": "password" } } });
    cluster.post("/v2/apps", &with(with_image(web("/shop/web", 1), docker::image_with_shell()), fields));
    for command in [&["explain", "/shop/web"][..], &["app", "show", "/shop/web"]] {
        eventually("the output is shown", seconds(30), || {
            let shown = run_cli(&cluster, command).out;
            if shown.contains("code 2: denied for ***") { Ok(()) } else { Err(shown) }
        });
    }
}
