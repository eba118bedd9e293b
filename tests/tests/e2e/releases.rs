//! Releases from commit to production: version numbers, promotion and timing statistics.

use crate::harness::ekiden::{run_cli, run_cli_in};
use crate::harness::process::run;
use crate::harness::{Dev, Tool, docker, have};
use std::fs;

/// The app becomes healthy a few seconds after it starts.
const FILE: &str = r#"
project: staging/pay
apps:
  api:
    image: ekiden-demo-shell:1
    run: "sleep 4; echo > /tmp/ok; while true; do sleep 1; done"
    cpus: 0.1
    mem: 32MiB
    ports: { http: 8080 }
    health: { command: test -e /tmp/ok, every: 1s, grace: 30s }
    update: { minLive: 0 }
environments:
  staging: {}
  production: { project: production/pay }
"#;

#[test]
fn release_is_created_and_promoted() {
    if !have(&[Tool::Docker]) {
        return;
    }
    docker::image_with_shell();
    let dev = Dev::start(&[]);
    let cluster = dev.cluster();
    let dir = tempfile::tempdir().expect("create temp dir");
    let dir = dir.path();
    let git = |args: &[&str]| {
        let who = ["-c", "user.name=Ada", "-c", "user.email=ada@example.com", "-c", "init.defaultBranch=main"];
        let at = ["-C", dir.to_str().expect("a path")];
        let output = run("git", &[&at[..], &who[..], args].concat());
        assert!(output.status.success(), "{args:?}: {output:?}");
    };
    fs::write(dir.join("ekiden.yaml"), FILE).expect("write app file");
    git(&["init", "--quiet"]);
    git(&["add", "."]);
    git(&["commit", "--quiet", "--message", "feat: initial version"]);

    let create = || run_cli_in(&cluster, dir, &["release", "create", "--out", "made"]);
    let first = create();
    assert_eq!((first.code, first.out.trim()), (0, "0.1.0"), "{first:?}");
    assert_eq!(create().out.trim(), "0.1.0", "a commit has one release");
    git(&["commit", "--quiet", "--allow-empty", "--message", "fix: rounding"]);
    git(&["commit", "--quiet", "--allow-empty", "--message", "feat(api): sorting"]);
    assert_eq!(create().out.trim(), "0.2.0");
    let notes = fs::read_to_string(dir.join("made/release.md")).expect("notes");
    assert!(notes.contains("## New\n\n- api: sorting") && notes.contains("- rounding"), "{notes}");
    assert!(!notes.contains("initial version"), "the notes list only new commits: {notes}");

    for to in ["production", "staging"] {
        let promoted = run_cli_in(&cluster, dir, &["promote", "0.2.0", "--to", to, "--wait"]);
        assert_eq!(promoted.code, 0, "{promoted:?}");
        cluster.settled(&format!("/{to}/pay/api"), 1);
    }
    let flow = cluster.get("/v3/flow?to=production");
    let arrived = &flow["releases"][0];
    assert_eq!((&arrived["release"], &arrived["slowest"]), (&"/staging/pay/0.2.0".into(), &"health".into()), "{flow}");
    let said = run_cli(&cluster, &["release", "stats", "--to", "production"]);
    assert!(said.out.contains("0.2.0") && said.out.contains("health"), "{said:?}");

    let unknown = run_cli_in(&cluster, dir, &["promote", "0.2.0", "--to", "prodution"]);
    assert_eq!(unknown.code, 65, "{unknown:?}");
    assert!(unknown.err.contains("did you mean `production`?"), "{unknown:?}");
}
