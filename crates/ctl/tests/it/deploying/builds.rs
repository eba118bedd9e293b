//! Commands with app files that have `build`, against a fake Docker CLI.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check};
use serde_json::{Value, json};
use std::fs;
use tempfile::TempDir;

const PUSHED: &str = "r.example/shop@sha256:d100000000000000000000000000000000000000000000000000000000000000";
const WITH_REGISTRY: &str = "apps: { web: { build: ., image: 'r.example/shop:main' } }";
const WITHOUT_REGISTRY: &str = "apps: { web: { build: . } }";
const PLAN: &str = "POST /v3/plan?strict=true";
const DEPLOY: &str = "POST /v3/deploy?strict=true";

struct Project {
    dir: TempDir,
    user: User,
}

impl Project {
    /// Creates a directory with this app file, a Dockerfile and other empty files.
    fn new(app_file: &str, files: &[&str]) -> Self {
        let dir = tempfile::tempdir().expect("create temp dir");
        for name in files.iter().chain(&["Dockerfile"]) {
            let path = dir.path().join(name);
            fs::create_dir_all(path.parent().expect("a parent")).expect("create directory");
            fs::write(path, "").expect("write file");
        }
        fs::write(dir.path().join("ekiden.yaml"), app_file).expect("write file");
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it/fake/bin").to_owned();
        let user = User { dir: dir.path().to_owned(), vars: vec![("PATH", path)], ..User::default() };
        Self { dir, user }
    }

    /// Returns the Docker calls that start with `command`, with the project directory as `DIR`.
    fn calls(&self, command: &str) -> Vec<String> {
        let log = fs::read_to_string(self.dir.path().join("docker.log")).unwrap_or_default();
        let dir = self.dir.path().canonicalize().expect("the directory exists").display().to_string();
        log.lines().filter(|it| it.starts_with(command)).map(|it| it.replace(&dir, "DIR")).collect()
    }
}

/// Adds a node that uses this Docker daemon.
fn with_node(fake: FakeServer, daemon: &str) -> FakeServer {
    let resources = json!({ "cpus": 1, "mem": 1, "disk": 1 });
    let node = json!({
        "name": "vm-1", "address": "10.0.0.1", "status": "ready", "capacity": resources, "used": resources,
        "ports": { "first": 1, "last": 2 }, "usedPorts": 0, "attributes": {}, "nInstances": 0,
        "versions": { "docker-id": daemon, "architecture": if daemon == "LOCAL" { "aarch64" } else { "x86_64" } },
    });
    fake.on("GET /v3/nodes", 200, json!({ "nodes": [node] }))
}

/// An empty cluster that accepts a deploy.
fn cluster(daemon: &str) -> FakeServer {
    let missing = |fake: FakeServer, id| fake.on(&format!("GET /v2/apps/{id}"), 404, json!({ "message": "missing" }));
    let fake = ["web", "worker", "web-release"].into_iter().fold(FakeServer::new(), missing);
    with_node(fake, daemon).on(PLAN, 200, empty_plan()).on(DEPLOY, 202, deployed(&[]))
}

fn empty_plan() -> Value {
    json!({ "token": "f00d", "changes": 0, "apps": [] })
}

fn running(image: &str) -> Value {
    let mut app = app("/web", 1, V1);
    app["container"] = json!({ "type": "DOCKER", "docker": { "image": image, "forcePullImage": false, "privileged": false, "parameters": [] }, "volumes": [] });
    single(&app)
}

/// Returns the image of each app in each request of this kind.
fn images(fake: &FakeServer, request: &str) -> Vec<String> {
    let changes = fake.changes();
    let bodies = changes.iter().filter_map(|it| serde_json::from_str::<Value>(it.strip_prefix(request)?).ok());
    let apps = bodies.flat_map(|it| it["apps"].as_array().cloned().unwrap_or_default());
    apps.map(|it| it["container"]["docker"]["image"].as_str().unwrap_or_default().to_owned()).collect()
}

#[track_caller]
fn assert_exit(seen: &str, text: &str, code: u8) {
    assert!(seen.contains(text) && seen.ends_with(&format!("-- exit {code}\n")), "{seen}");
}

#[tokio::test]
async fn shared_build_runs_once_and_is_deployed_by_digest() {
    let file = "
defaults: { image: 'r.example/shop:main', build: { context: src, args: { NOTE: 'a b; $(touch x)' } } }
apps: { web: { release: migrate }, worker: { build: ./src/ } }";
    let (project, fake) = (Project::new(file, &["src/Dockerfile"]), cluster("OTHER"));
    let seen = fake.run_as(&project.user, "deploy -o json").await;
    let (stdout, stderr) = seen.trim_start_matches("-- stdout\n").split_once("-- stderr\n").unwrap();
    assert_eq!(serde_json::from_str::<Value>(stdout).unwrap()["result"], "started");
    assert!(
        stderr.starts_with("building /web, /worker, /web-release from `src` for linux/amd64\n  step 1\n"),
        "{seen}"
    );
    let [build] = &project.calls("build|")[..] else { panic!("{:?}", project.calls("")) };
    let end = "|--platform=linux/amd64|--build-arg=NOTE=a b; $(touch x)|--file=DIR/src/Dockerfile|--|DIR/src|";
    assert!(build.ends_with(end), "{build}");
    assert_eq!(
        project.calls("push"),
        ["push|--|r.example/shop:build-1d00000000000000|", "push|--|r.example/shop:main|"]
    );
    assert_eq!(images(&fake, DEPLOY), [PUSHED; 3]);
}

#[tokio::test]
async fn cluster_without_uploads_needs_a_registry_unless_it_uses_this_daemon() {
    for (file, line) in [(WITHOUT_REGISTRY, "deploy"), (WITH_REGISTRY, "deploy --no-push")] {
        let (project, remote, local) = (Project::new(file, &[]), cluster("OTHER"), cluster("LOCAL"));
        assert_exit(&remote.run_as(&project.user, line).await, "node vm-1 uses another Docker daemon", 65);
        assert!(project.calls("build|").is_empty() && images(&remote, DEPLOY).is_empty());
        local.run_as(&project.user, line).await;
        assert_eq!(images(&local, DEPLOY), ["ekiden.localhost/web:build-1d00000000000000"]);
        assert!(project.calls("push").is_empty());
    }
}

#[tokio::test]
async fn failed_build_or_push_shows_the_cause_and_deploys_nothing() {
    let fake = cluster("OTHER");
    check(
        &fake.run_as(&Project::new(WITH_REGISTRY, &["build-fails"]).user, "deploy --quiet").await,
        "-- stderr\nerror: cannot build /web; nothing was deployed\n  step 1\n  make: not found\n-- exit 1\n",
    );
    let seen = fake.run_as(&Project::new(WITH_REGISTRY, &["push-fails"]).user, "deploy").await;
    assert_exit(&seen, "nothing was deployed\n  denied: access is forbidden\n", 1);
    let mut project = Project::new(WITH_REGISTRY, &[]);
    project.user.vars = vec![("PATH", project.dir.path().display().to_string())];
    assert_exit(&fake.run_as(&project.user, "deploy").await, "`docker` is not on PATH", 66);
    assert!(images(&fake, DEPLOY).is_empty());
}

#[tokio::test]
async fn rejected_deploy_builds_nothing() {
    let project = Project::new(WITH_REGISTRY, &[]);
    for (status, body, code) in [(403, json!({ "message": "no" }), 77), (422, invalid(&[("/apps(0)/cpus", "no")]), 65)]
    {
        assert_exit(&FakeServer::new().on(PLAN, status, body).run_as(&project.user, "deploy").await, "no", code);
    }
    assert!(project.calls("").is_empty());
    let project = Project::new("apps: { web: { build: { dockerfile: Web } } }", &[]);
    assert_exit(&project.user.run("", "validate").await, "the Dockerfile `Web` does not exist", 65);
}

#[tokio::test]
async fn secrets_stay_out_of_arguments_and_output() {
    let file = "apps: { web: { build: { secrets: { npm: { env: NPM_TOKEN }, key: { file: 'a,b' } } } } }";
    assert_exit(&Project::new(file, &[]).user.run("", "build").await, "needs BuildKit", 64);
    let mut project = Project::new(file, &["has-buildx", "a,b"]);
    assert_exit(&project.user.run("", "build").await, "NPM_TOKEN is not set", 66);
    project.user.vars.push(("NPM_TOKEN", "hunter2".to_owned()));
    check(
        &project.user.run("", "build").await,
        "
-- stdout
APP   IMAGE
/web  ekiden.localhost/web:build-1d00000000000000
-- stderr
building /web from `.`
  step 1 with ***
✓ built /web
-- exit 0
",
    );
    let calls = project.calls("").join("\n");
    assert!(calls.contains("|--secret=id=key,\"src=DIR/a,b\"|--secret=id=npm,env=NPM_TOKEN|"), "{calls}");
    assert!(!calls.contains("hunter2"), "{calls}");
}

#[tokio::test]
async fn build_pushes_only_when_asked_and_from_any_directory() {
    let project = Project::new(WITHOUT_REGISTRY, &["api/Dockerfile"]);
    assert_exit(&FakeServer::new().run_as(&project.user, "build --push").await, "`image` names no registry", 1);
    fs::write(project.dir.path().join("api/app.yaml"), WITH_REGISTRY).unwrap();
    project.user.run("", "build api/app.yaml").await;
    assert!(project.calls("build|")[0].ends_with("|--|DIR/api|") && project.calls("push").is_empty());
    let seen = cluster("OTHER").run_as(&project.user, "build api/app.yaml --push --quiet -o jsonpath=$.images.*").await;
    check(&seen, &format!("-- stdout\n{PUSHED}\n-- exit 0\n"));
}

#[tokio::test]
async fn push_builds_for_the_nodes_or_warns() {
    let project = Project::new(WITH_REGISTRY, &[]);
    assert_exit(&cluster("OTHER").run_as(&project.user, "build --push").await, "for linux/amd64\n", 0);
    assert_exit(
        &FakeServer::new().run_as(&project.user, "build --push").await,
        "warning: building for this machine",
        0,
    );
    let project = Project::new("apps: { web: { build: { platform: linux/arm64 }, image: r.example/shop } }", &[]);
    let seen = cluster("OTHER").run_as(&project.user, "deploy").await;
    assert_exit(&seen, "warning: the image of /web is for arm64, and cannot run on vm-1", 0);
}

#[tokio::test]
async fn other_commands_and_options_never_run_docker() {
    let (project, fake) = (Project::new(WITH_REGISTRY, &[]), cluster("OTHER"));
    for line in ["validate", "plan", "convert ekiden.yaml --to marathon"] {
        assert_exit(&fake.run_as(&project.user, line).await, "a deploy would build /web from `.`", 0);
    }
    assert!(fake.run_as(&project.user, "convert ekiden.yaml").await.contains("build: ."));
    assert_exit(&fake.run_as(&project.user, "plan --detailed-exit-code").await, "would build", 2);
    for line in ["plan --out saved", "release create", "app add ekiden.yaml"] {
        assert_exit(&fake.run_as(&project.user, line).await, "`--image", 64);
    }
    fake.run_as(&project.user, "deploy --no-build").await;
    fake.run_as(&project.user, "deploy --image web:2").await;
    assert_eq!(images(&fake, DEPLOY), ["r.example/shop:main", "web:2"]);
    assert!(project.calls("").is_empty());
}

#[tokio::test]
async fn no_build_keeps_the_deployed_local_image() {
    let project = Project::new(WITHOUT_REGISTRY, &[]);
    assert_exit(&cluster("LOCAL").run_as(&project.user, "deploy --no-build").await, "has no image to keep", 64);
    let image = "ekiden.localhost/web:build-01d";
    let fake = FakeServer::new().on("GET /v2/apps/web", 200, running(image)).on(DEPLOY, 202, deployed(&[]));
    fake.run_as(&project.user, "deploy --no-build").await;
    assert_eq!(images(&fake, DEPLOY), [image]);
}

#[tokio::test]
async fn rerun_with_the_same_key_replays_although_the_image_differs() {
    let first = "r.example/shop@sha256:01d0000000000000000000000000000000000000000000000000000000000000";
    let taken = json!({ "type": "/v3/errors/E0121", "title": "Key taken", "status": 422, "detail": "taken", "code": "E0121", "hint": "" });
    let fake = with_node(FakeServer::new(), "OTHER").on("GET /v2/apps/web", 200, running(first));
    let fake = fake.on(PLAN, 200, empty_plan()).once(DEPLOY, 422, taken).on(DEPLOY, 202, deployed(&[]));
    let seen = fake.run_as(&Project::new(WITH_REGISTRY, &[]).user, "deploy --idempotency-key job-7").await;
    assert_exit(&seen, "warning: the new build was not deployed", 0);
    assert_eq!(images(&fake, DEPLOY), [PUSHED, first]);
}

#[tokio::test]
async fn preview_builds_the_apps_without_an_image_and_moves_no_tag() {
    const PUT: &str = "PUT /v3/environments/previews/pr-7";
    let file = "
project: shop
defaults: { build: ., image: 'r.example/shop:main' }
apps: { web: { release: migrate }, worker: {} }";
    let project = Project::new(file, &[]);
    let cluster = |session: Value| {
        let fake = with_node(FakeServer::new(), "OTHER").on("GET /v3/session", 200, session);
        fake.on("GET /v2/apps/staging/shop/web", 200, running("old")).on(PUT, 202, deployed(&[]))
    };
    let line = "preview up --pr 7 --base staging --image shop/worker=w:2 -o json";
    let viewer = cluster(json!({ "needsToken": true, "role": "viewer", "scope": "/" }));
    assert_exit(&viewer.run_as(&project.user, line).await, "may not change /previews/pr-7", 77);
    let fake = cluster(json!({ "needsToken": false }));
    assert_exit(&fake.run_as(&project.user, &format!("{line} --ttl soon")).await, "/ttl", 65);
    assert_exit(&fake.run_as(&project.user, "preview up --pr 7 --base staging --no-build").await, "no apps", 64);
    assert!(project.calls("").is_empty());
    fake.run_as(&project.user, line).await;
    let apps = json!({ "shop/web": { "image": PUSHED }, "shop/worker": { "image": "w:2" } });
    assert_eq!(fake.changes(), [format!(r#"{PUT} {{"base":"/staging","ttl":"72h","apps":{apps}}}"#)]);
    assert_eq!(project.calls("push"), ["push|--|r.example/shop:build-1d00000000000000|"]);
}

#[tokio::test]
async fn init_builds_a_dockerfile() {
    let project = Project::new("", &["deploy/README"]);
    project.user.run("", "init web --file deploy/app.yaml").await;
    let text = fs::read_to_string(project.dir.path().join("deploy/app.yaml")).unwrap();
    assert!(text.contains("    build: ..\n"), "{text}");
    assert_exit(&project.user.run("", "validate deploy/app.yaml").await, "would build /web", 0);
}

#[tokio::test]
async fn a_version_2_deploy_that_would_be_rejected_builds_nothing() {
    let mut plan = empty_plan();
    plan["refused"] = json!({
        "type": "", "title": "Locked", "status": 409, "detail": "held by d1", "code": "E0301", "hint": "",
        "deployments": [{ "id": "d1" }],
    });
    for (version, options, builds) in
        [("version: 2\n", "", false), ("version: 2\n", " --idempotency-key k", true), ("", "", true)]
    {
        let project = Project::new(&format!("{version}{WITH_REGISTRY}"), &[]);
        let fake = with_node(FakeServer::new(), "OTHER").on(PLAN, 200, &plan);
        let seen = fake.run_as(&project.user, &format!("deploy{options}")).await;
        assert_eq!(project.calls("build|").len(), usize::from(builds), "{seen}");
        assert_eq!(seen.contains("error E0301") && seen.ends_with("-- exit 6\n"), !builds, "{seen}");
        assert_eq!(fake.changes()[0].contains(r#""takeOver":true"#), !version.is_empty());
    }
}

#[tokio::test]
async fn a_plan_does_not_call_an_app_unchanged_that_would_be_built() {
    let project = Project::new(WITH_REGISTRY, &[]);
    let plan = json!({ "token": "f00d", "changes": 0, "apps": [], "unchanged": ["/web"] });
    let fake = FakeServer::new().on("GET /v2/apps/web", 200, running(PUSHED)).on(PLAN, 200, plan);
    for line in ["plan", "deploy --dry-run"] {
        assert_exit(&fake.run_as(&project.user, line).await, "/web  build  updated if its image changes\n", 0);
    }
    assert_exit(&fake.run_as(&project.user, "plan --no-build").await, "/web  unchanged\n", 0);
}

#[tokio::test]
async fn other_architecture_prefers_a_node_and_falls_back_to_this_machine() {
    for (option, tries_node, n_local_builds) in
        [("", true, 1), (" --build-on node", true, 0), (" --build-on client", false, 1)]
    {
        let project = Project::new(WITHOUT_REGISTRY, &[]);
        let fake = cluster("OTHER").on("GET /v3/images", 200, json!({ "images": [], "canBuild": true }));
        let seen = fake.run_as(&project.user, &format!("deploy{option}")).await;
        // The project's Dockerfile is empty.
        assert_eq!(seen.contains("the Dockerfile"), tries_node, "{seen}");
        assert_eq!(project.calls("build|").len(), n_local_builds, "{seen}");
    }
}
