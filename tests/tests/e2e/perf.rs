//! `ekiden perf run`: compares two images of an app under the same load on the cluster.

use crate::harness::ekiden::{ekiden, run_cli};
use crate::harness::process::Process;
use crate::harness::{Dev, Tool, docker, eventually, have, seconds, web};
use serde_json::json;
use std::thread;

/// Waits until a comparison's environment and containers are gone.
fn wait_for_cleanup(dev: &Dev, containers: &[String]) {
    eventually("the comparison is cleaned up", seconds(30), || {
        let (there, now) = (dev.cluster().get("/v3/environments"), docker::containers(dev.id()));
        let is_so = there == json!({ "environments": [] }) && now == containers;
        if is_so { Ok(()) } else { Err(format!("{there}, {now:?}")) }
    });
}

#[test]
fn slower_image_fails_and_equal_image_passes() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    docker::image_with("STEPS=5000000", "ekiden-demo:busy");
    cluster.deploy(&web("/pay/api", 1));
    let before = docker::containers(dev.id());
    // With only three blocks and other tests running, allow up to twice the cost.
    let line = "perf run --app pay/api --duration 5s --warm-up 0 --blocks 3 --max-blocks 3 --fail 100% -o csv \
                --metric memory-p95,warn-only --metric latency-p95,warn-only --child";
    let run = |child: &str| run_cli(&cluster, &line.split(' ').chain([child]).collect::<Vec<_>>());
    let (equal, busy) = thread::scope(|scope| {
        let busy = scope.spawn(|| run("ekiden-demo:busy"));
        (run("ekiden-demo:2"), busy.join().expect("no panic"))
    });
    assert_eq!((equal.code, busy.code), (0, 7), "{equal:#?}\n{busy:#?}");
    let version = cluster.app("/pay/api")["version"].as_str().expect("a version").to_owned();
    let costs =
        busy.out.lines().find(|it| it.starts_with("pay/api,cpu-per-request,s,")).expect("a cpu-per-request row");
    assert!(costs.contains(&version) && costs.ends_with(",3,2,fail"), "{costs}");
    for metric in ["memory-p95", "network-per-request", "latency-p99", "start-time"] {
        let row = equal.out.lines().find(|it| it.starts_with(&format!("pay/api,{metric},"))).expect(metric);
        let medians: Vec<f64> = row.split(',').skip(6).take(2).filter_map(|it| it.parse().ok()).collect();
        assert!(medians.len() == 2 && medians.iter().all(|it| *it > 0.0), "{row}");
    }
    assert!(equal.out.contains(",errors,,"), "{}", equal.out);
    wait_for_cleanup(&dev, &before);
}

#[test]
fn failed_or_interrupted_comparison_is_cleaned_up() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    cluster.deploy(&web("/pay/api", 1));
    let before = docker::containers(dev.id());

    let broken = run_cli(&cluster, &["perf", "run", "--app", "/pay/api", "--child", "ekiden-demo:not-there"]);
    assert_eq!(broken.code, 3, "{broken:#?}");
    assert!(broken.err.contains("/child: an instance failed") && broken.err.contains("at: the warm-up"), "{broken:#?}");
    wait_for_cleanup(&dev, &before);

    let url = format!("http://{}", cluster.http);
    let args = ["perf", "run", "--app", "/pay/api", "--child", "ekiden-demo:2", "--url", &url];
    for signal in ["INT", "TERM"] {
        let mut process = Process::start("a comparison", &ekiden(), &args, &dev.scratch.path("perf.log"));
        eventually("an instance is measured", seconds(30), || {
            let n = docker::containers(dev.id()).len();
            if n > before.len() { Ok(()) } else { Err(process.log_text()) }
        });
        process.signal(signal);
        assert_eq!(process.wait_for_exit(seconds(10)).code(), Some(130), "{signal}: {}", process.log_text());
        wait_for_cleanup(&dev, &before);
    }
}
