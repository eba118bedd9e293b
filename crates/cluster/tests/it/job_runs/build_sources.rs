//! Apps that are built from one source wait for its release command, although their images differ.

use super::release_commands::{JOB, cluster, deploy, exit, images, job, outcome, web, worker};
use crate::support::{Cluster, app, id, image};
use cluster::*;

const WORKER: &str = "/shop/worker";
const REPORT: &str = "/shop/report";

fn built(mut spec: AppSpec) -> AppSpec {
    spec.policy.add_labels([("EKIDEN_BUILD_SOURCE", "/shop/web")]);
    spec
}

fn project(web_tag: u32, tag: u32) -> Vec<AppSpec> {
    vec![
        built(web(&format!("web:{web_tag}"))),
        built(worker(&format!("worker:{tag}"))),
        built(image(job(REPORT, ("EKIDEN_SCHEDULE", "@yearly")), &format!("report:{tag}"))),
        image(app("/shop/other", 1), &format!("other:{tag}")),
    ]
}

fn restart(app: &str) -> Command {
    Command::RestartApp { app: id(app), force: false }
}

/// Version 1 runs, and the release command of version 2 has failed.
fn after_failed_release() -> Cluster {
    let mut cluster = cluster();
    deploy(&mut cluster, project(1, 1));
    assert_eq!(images(&cluster, WORKER), [""; 0]);
    exit(&mut cluster, JOB, 0);
    deploy(&mut cluster, project(2, 2));
    exit(&mut cluster, JOB, 1);
    cluster
}

#[test]
fn failed_release_blocks_the_apps_and_jobs_of_its_source_only() {
    let cluster = after_failed_release();
    assert_eq!(images(&cluster, WORKER), ["worker:1"]);
    assert_eq!(cluster.app(REPORT).target_version().unwrap().spec.run.image, "report:1");
    assert_eq!(images(&cluster, "/shop/other"), ["other:2"]);
}

#[test]
fn next_successful_release_starts_them_whichever_images_changed() {
    for (web_tag, tag) in [(2, 2), (3, 2), (2, 3), (3, 3)] {
        let mut cluster = after_failed_release();
        let applied = deploy(&mut cluster, project(web_tag, tag));
        assert_eq!(images(&cluster, WORKER), ["worker:1"]);
        exit(&mut cluster, JOB, 0);
        assert_eq!(outcome(&cluster, &applied), Some(Outcome::Succeeded), "{web_tag} {tag}");
        assert_eq!(images(&cluster, WORKER), [format!("worker:{tag}")]);
    }
}

#[test]
fn restart_retries_the_release_of_the_same_build_and_no_other() {
    let mut cluster = after_failed_release();
    cluster.submit(restart(WORKER)).unwrap();
    exit(&mut cluster, JOB, 0);
    assert_eq!(images(&cluster, WORKER), ["worker:2"]);

    let mut cluster = after_failed_release();
    let version = *cluster.app("/shop/web").versions.keys().next().unwrap();
    cluster.submit(Command::RestoreApp { app: id("/shop/web"), version, pin: None, force: false }).unwrap();
    cluster.settle();
    assert!(matches!(cluster.submit(restart(WORKER)), Err(Rejected::ReleaseCommand { .. })));
    assert_eq!(images(&cluster, WORKER), ["worker:1"]);
}

#[test]
fn two_apps_with_release_commands_wait_for_both() {
    let mut cluster = cluster();
    let api = AppSpec { id: id("/shop/api"), ..web("api:1") };
    deploy(&mut cluster, vec![built(web("web:1")), built(api)]);
    exit(&mut cluster, JOB, 0);
    assert_eq!(images(&cluster, "/shop/web"), [""; 0]);
    exit(&mut cluster, "/shop/api-release", 0);
    assert_eq!((images(&cluster, "/shop/web").len(), images(&cluster, "/shop/api").len()), (2, 2));
}

#[test]
fn image_of_a_failed_release_stays_blocked_after_a_later_deploy() {
    let mut cluster = after_failed_release();
    deploy(&mut cluster, project(3, 3));
    exit(&mut cluster, JOB, 1);
    let alone = Command::PutApps { apps: vec![(built(worker("worker:2")), Expect::Any)], force: true };
    assert!(matches!(cluster.submit(alone), Err(Rejected::ReleaseCommand { .. })));

    deploy(&mut cluster, project(2, 2));
    assert_eq!(images(&cluster, WORKER), ["worker:1"]);
    exit(&mut cluster, JOB, 0);
    assert_eq!(images(&cluster, WORKER), ["worker:2"]);
}
