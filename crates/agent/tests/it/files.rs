//! Tests of an app's files, and of volumes that start with the image's, on a real Docker daemon.

use crate::common::{IMAGE, RunningAgent, Scheduler, app, docker, docker_is_available, wait_for};
use model::protocol::Assignment;
use model::settings::Words;
use model::{AppSpec, InstanceId, MountedFile, PersistentVolume, TerminationKind, Volume, VolumeMode};
use std::process::Command;

const SEEDED_IMAGE: &str = "ekiden-agent-test-seeded:1";

fn persistent(path: &str) -> Volume {
    Volume::Persistent(PersistentVolume { container_path: path.to_owned(), size_mib: 10, mode: VolumeMode::Rw })
}

/// Runs an app's command to its end, which must be a success, and removes the instance.
async fn run(scheduler: &Scheduler, reservation: InstanceId, spec: AppSpec) {
    let cmd = spec.run.cmd.clone();
    let assignment = Assignment { reservation: Some(reservation), ..scheduler.launch(spec) };
    scheduler.assign(std::slice::from_ref(&assignment));
    let end = scheduler.ended(assignment.instance).await;
    assert_eq!(end.kind, TerminationKind::Finished, "{cmd:?}: {end:?}");
    scheduler.stop(assignment.instance);
    wait_for("removal", || scheduler.is_removed(assignment.instance)).await;
}

/// Adds `/site/index.html` to the test image, in a directory that only user 1234 can use.
fn make_seeded_image() {
    let dir = tempfile::tempdir().unwrap();
    let script = format!(
        "c=$(docker create {IMAGE} true) && docker export $c | tar -x && docker rm $c && mkdir -m 700 site && \
         echo hello > site/index.html && chown -R 1234:1234 site && \
         tar -c . | docker import --change 'ENV PATH=/bin' - {SEEDED_IMAGE}"
    );
    if !docker(&["image", "inspect", SEEDED_IMAGE]).0 {
        let made = Command::new("sh").args(["-c", &script]).current_dir(dir.path()).output().unwrap();
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_user_can_read_but_not_change_the_files() {
    if !docker_is_available() || !test_skip::has_root_for("setting the owners of files") {
        return;
    }
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    let mut spec = app("test $(/site/bin/run) = private && test -d /site/empty && echo > /site/uploads/new && \
                        ! (echo > /etc/app/key) && ! (echo > /site/new)");
    let file = |content: &str, mode| MountedFile::Regular { content: content.into(), mode };
    let files = [
        ("/etc/app/key", file("private", 0o600)),
        ("/site", MountedFile::Directory),
        ("/site/empty", MountedFile::Directory),
        ("/site/bin/run", file("#!/bin/sh\ncat /etc/app/key", 0o755)),
    ];
    spec.run.files = files.map(|(path, file)| (path.to_owned(), file)).into();
    spec.run.volumes = vec![persistent("/site/uploads")];
    spec.run.user = Some("4711".into());
    run(&scheduler, scheduler.instance(), spec).await;
    wait_for("the files to be removed", || dir.path().join("sandboxes").read_dir().unwrap().next().is_none()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_new_volume_gets_the_files_and_owner_of_the_image() {
    if !docker_is_available() || !test_skip::has_root_for("setting the owners of files") {
        return;
    }
    make_seeded_image();
    let (scheduler, dir) = (Scheduler::new().await, tempfile::tempdir().unwrap());
    let _agent = RunningAgent::new(scheduler.args(dir.path()));
    let site = |cmd: &str, seeds: bool| {
        let mut spec = app(cmd);
        (spec.run.image, spec.run.user) = (SEEDED_IMAGE.into(), Some("1234".into()));
        spec.run.volumes = vec![persistent("/site"), persistent("/absent")];
        spec.policy.settings.seeded_volumes = seeds.then(|| Words(vec!["/site".into(), "/absent".into()])).into();
        spec
    };
    let reservation = scheduler.instance();
    // What an agent leaves behind if it dies during a copy.
    let (staging, helper) =
        (dir.path().join(format!("volumes/{reservation}.seed")), format!("ekiden-seed-{reservation}"));
    std::fs::create_dir_all(staging.join("%2fsite/half")).unwrap();
    assert!(docker(&["create", "--name", &helper, IMAGE, "true"]).0);

    let first = "test \"$(busybox stat -c '%u %a' /site) $(busybox ls /site)\" = '1234 700 index.html' && \
                 test $(cat /site/index.html) = hello && echo > /absent/new && busybox rm /site/index.html";
    run(&scheduler, reservation, site(first, true)).await;
    assert!(!staging.exists() && !docker(&["inspect", &helper]).0);
    let is_empty = "test -z \"$(busybox ls /site)\"";
    run(&scheduler, reservation, site(is_empty, true)).await;
    run(&scheduler, scheduler.instance(), site(is_empty, false)).await;

    std::fs::remove_dir(dir.path().join(format!("volumes/{reservation}/%2fsite"))).unwrap();
    let lost = Assignment { reservation: Some(reservation), ..scheduler.launch(site("true", true)) };
    scheduler.assign(std::slice::from_ref(&lost));
    assert!(scheduler.ended(lost.instance).await.message.contains("has disappeared"));
}
