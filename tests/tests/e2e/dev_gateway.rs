//! The gateway in `ekiden dev`: an app's URL survives scaling, updates and a restart.

use crate::harness::app::{with, with_image};
use crate::harness::process::free_ports;
use crate::harness::{Dev, Tool, eventually, have, http, seconds, web};
use serde_json::json;
use std::net::SocketAddr;
use std::thread;

const APP: &str = "/demo/web";

/// Sends a request that the gateway may not repeat, and returns the response's body.
fn post(gateway: SocketAddr, path: &str) -> Result<String, String> {
    let request =
        format!("POST {path} HTTP/1.1\r\nhost: web.localhost\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
    let response = http::exchange(gateway, request.as_bytes()).map_err(|it| it.to_string())?;
    if response.status == 200 { Ok(response.text()) } else { Err(response.to_string()) }
}

#[test]
fn url_survives_scaling_and_an_update_without_a_failed_request() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let [gateway, tls] = free_ports().map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
    let mut dev = Dev::start(&["--gateway-listen", &gateway.to_string(), "--gateway-tls-listen", &tls.to_string()]);
    let cluster = dev.cluster();
    let labels = json!({ "EKIDEN_INGRESS_0_HOST": "web.localhost", "EKIDEN_INGRESS_0_TLS": "off" });
    // Without a grace period, only the drain protects a request in progress.
    let app = with(web(APP, 1), json!({ "labels": labels, "taskKillGracePeriodSeconds": 0 }));
    cluster.deploy(&app);
    assert!(dev.log_text().contains(&format!("http://NAME.localhost:{}", gateway.port())), "{}", dev.log_text());

    thread::scope(|scope| {
        let changes = scope.spawn(|| {
            for instances in [2, 1] {
                cluster.put(APP, &json!({ "instances": instances }));
                cluster.settled(APP, instances);
            }
            cluster.put(APP, &with_image(app.clone(), "ekiden-demo:2"));
            cluster.settled(APP, 1);
        });
        while !changes.is_finished() {
            post(gateway, "/slow?ms=200").expect("no request fails");
        }
    });

    dev.kill_hard();
    dev.restart();
    eventually("the URL works after a restart", seconds(30), || post(gateway, "/slow?ms=0"));
}
