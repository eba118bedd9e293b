//! Tests on a real Docker daemon that failure diagnostics are saved before containers are removed.

use crate::common::{RunningAgent, Scheduler, WEB, app, check, docker_is_available, wait_for};
use model::{CheckPort, Diagnostics, Health, HealthKind, InstanceId};
use serde_json::Value;
use std::path::Path;
use std::sync::Arc;

impl Scheduler {
    /// Returns the diagnostics in the instance's latest report.
    fn diagnostics(&self, instance: InstanceId) -> Option<Arc<Diagnostics>> {
        let book = self.reports.lock().unwrap();
        book.history.iter().rev().find(|it| it.1.instance == instance)?.1.evidence.clone()
    }

    async fn wait_for_diagnostics(&self, instance: InstanceId) -> Arc<Diagnostics> {
        wait_for("evidence", || self.diagnostics(instance).is_some()).await;
        self.diagnostics(instance).unwrap()
    }
}

fn file(dir: &Path, instance: InstanceId) -> Value {
    let path = dir.join(format!("evidence/test_web/{instance}.json"));
    let text = std::fs::read(&path).unwrap_or_else(|it| panic!("{}: {it}", path.display()));
    serde_json::from_slice(&text).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn captures_output_up_to_exit() {
    if !docker_is_available() {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let agent = RunningAgent::new(scheduler.args(dir.path()));
    // These exit immediately and are removed as soon as that is reported.
    let script = "i=0; while test $i -lt 500; do i=$((i+1)); echo line $i; done; echo -n the last word; exit 3";
    let dead: Vec<_> = (0..8).map(|_| scheduler.launch(app(script))).collect();
    scheduler.assign(&dead);
    for it in &dead {
        scheduler.ended(it.instance).await;
        scheduler.stop(it.instance);
    }
    for it in &dead {
        wait_for("removal", || scheduler.is_removed(it.instance)).await;
        let evidence = scheduler.wait_for_diagnostics(it.instance).await;
        let texts: Vec<_> = evidence.lines.iter().map(|it| it.text.as_str()).collect();
        assert_eq!(texts.last(), Some(&"the last word"), "{texts:?}");
        assert_eq!((texts.len() + evidence.more_lines as usize, evidence.exit_code), (200, Some(3)));
        let file = file(dir.path(), it.instance);
        let container = &file["containers"][0];
        assert_eq!((&file["app"], &container["exitCode"]), (&"/test/web".into(), &3.into()));
        let lines = container["lines"].as_array().unwrap();
        assert_eq!((lines.len(), &lines[0]["text"]), (200, &"line 302".into()));
        assert_eq!((&lines[199]["text"], &lines[199]["stream"]), (&"the last word".into(), &"stdout".into()));
    }
    assert_eq!(scheduler.containers(), [] as [&str; 0]);
    agent.shut_down().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn captures_last_health_check_response() {
    if !docker_is_available() {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    let mut sick = app(WEB);
    let kind = HealthKind::Http { path: "/none".into(), port: CheckPort::Index(0), ignore_1xx: false, tls: false };
    sick.policy.health_checks = vec![model::HealthCheck { grace_ms: 0, interval_ms: 100, ..check(kind) }];
    let sick = scheduler.launch(sick);
    scheduler.assign(std::slice::from_ref(&sick));
    wait_for("a failed health check", || {
        let book = scheduler.reports.lock().unwrap();
        let has_404 = |it: &model::CheckResult| it.last_failure_cause.as_ref().is_some_and(|it| it.contains("404"));
        matches!(book.seen.get(&sick.instance), Some(model::protocol::ObservedState::Running { checks, .. })
            if checks.iter().any(has_404))
    })
    .await;
    assert_ne!(scheduler.health(sick.instance), Some(Health::Healthy));
    scheduler.stop(sick.instance);
    let health = scheduler.wait_for_diagnostics(sick.instance).await.health.clone().unwrap();
    assert_eq!((health.status, health.cause.as_str()), (Some(404), "returned 404 Not Found"));
    assert!(health.body.contains("404"), "{health:?}");
    wait_for("removal", || scheduler.is_removed(sick.instance)).await;
    assert_eq!(file(dir.path(), sick.instance)["health"]["status"], 404);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreadable_log_or_unwritable_disk_does_not_block_removal() {
    if !docker_is_available() {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    let mut mute = app("echo unheard; exit 1");
    mute.run.parameters = vec![("log-driver".to_owned(), "none".to_owned())];
    let mute = scheduler.launch(mute);
    scheduler.assign(std::slice::from_ref(&mute));
    scheduler.ended(mute.instance).await;
    scheduler.stop(mute.instance);
    wait_for("removal", || scheduler.is_removed(mute.instance)).await;
    let evidence = scheduler.wait_for_diagnostics(mute.instance).await;
    assert!(evidence.missing.starts_with("cannot read its log: "), "{evidence:?}");
    assert_eq!((evidence.exit_code, evidence.lines.len()), (Some(1), 0));

    std::fs::remove_dir_all(dir.path().join("evidence")).unwrap();
    std::fs::write(dir.path().join("evidence"), "in the way").unwrap();
    let unkept = scheduler.launch(app("echo heard; exit 1"));
    scheduler.assign(std::slice::from_ref(&unkept));
    scheduler.ended(unkept.instance).await;
    scheduler.stop(unkept.instance);
    wait_for("removal", || scheduler.is_removed(unkept.instance)).await;
    let evidence = scheduler.wait_for_diagnostics(unkept.instance).await;
    assert_eq!(evidence.lines[0].text, "heard", "diagnostics are reported even if they cannot be saved");
}
