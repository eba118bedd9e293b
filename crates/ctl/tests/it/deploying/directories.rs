//! `ekiden apply`, `ekiden plan DIR` and `ekiden drift`.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check};
use serde_json::{Value, json};
use tempfile::TempDir;

const PLAN: &str = "POST /v3/apply/plan?strict=true";
const APPLY: &str = "POST /v3/apply?strict=true";
const WEB: &str = "project: demo\napps: { web: { image: 'web:1' } }\n";

/// Returns a user in a directory with these files.
fn user_with(files: &[(&str, &str)]) -> (User, TempDir) {
    let dir = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = dir.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }
    (User { dir: dir.path().to_owned(), ..User::default() }, dir)
}

fn plan_with(fields: Value) -> Value {
    let mut plan = json!({ "token": "f00d", "changes": 0, "apps": [], "objects": [], "dropped": [], "notOwned": [], "upToDate": false });
    let Value::Object(fields) = fields else { unreachable!() };
    plan.as_object_mut().unwrap().extend(fields);
    plan
}

fn planned(id: &str, action: &str) -> Value {
    json!({ "id": id, "action": action, "step": 1, "launches": 0, "atOnce": 0, "ends": 0, "stays": 0, "nodes": {} })
}

/// Returns the body of the last request that had one.
fn last_body(fake: &FakeServer) -> Value {
    let request = fake.changes().pop().unwrap();
    serde_json::from_str(&request[request.find('{').unwrap()..]).unwrap()
}

#[tokio::test]
async fn reads_its_own_files_for_the_environment_and_no_others() {
    let web = format!("{WEB}environments: {{ production: {{ project: shop }} }}\n");
    let policies = "policies: { shop: { noRoot: true } }\nenvironments: { production: { policies: { shop: { quota: { mem: 2GiB } } } } }";
    let (user, _dir) = user_with(&[
        (".git/config", "[remote \"origin\"]\n\turl = https://ci:token@git.example/shop.git\n"),
        ("deploy/ekiden.yaml", &web),
        ("deploy/jobs/report.yml", "\u{feff}id: /tools/report\r\nimage: report:1\r\n"),
        ("deploy/rules.yaml", policies),
        ("deploy/compose.yaml", "services: { web: { image: web } }"),
        ("deploy/package.json", r#"{ "name": "shop", "scripts": { "build": "tsc" } }"#),
        ("deploy/tsconfig.json", "{ // a comment\n}"),
        ("deploy/chart/service.yaml", "kind: Service\n{{- if .Values.id: }}\n---\nkind: Pod"),
        ("deploy/.github/workflows/ci.yml", WEB),
        ("deploy/node_modules/sample/ekiden.yaml", WEB),
        ("deploy/samples/ekiden.yaml", "apps: ["),
        ("deploy/.ekidenignore", "samples/\n"),
        ("deploy/secrets.staging.enc.yaml", "not for this environment"),
    ]);
    let fake = FakeServer::new().on(PLAN, 200, plan_with(json!({ "unchanged": ["/shop/web", "/tools/report"] })));
    check(
        &fake.run_as(&user, "plan deploy --env production --image report=report:2").await,
        "
-- stdout
no changes, 2 unchanged, from ekiden.yaml, jobs/report.yml, rules.yaml
-- stderr
warning: deploy/secrets.staging.enc.yaml has values for the environment `staging`, which no app file defines
-- exit 0
",
    );
    let body = last_body(&fake);
    assert_eq!((&body["directory"], &body["environment"]), (&json!("git.example/shop//deploy"), &json!("production")));
    assert_eq!(body["policies"], json!([{ "path": "/shop", "noRoot": true, "quota": { "mem": 2048 } }]));
    assert_eq!(body["apps"][1]["container"]["docker"]["image"], "report:2");
    let files = json!([
        { "name": "ekiden.yaml", "project": "/shop", "apps": ["/shop/web"] },
        { "name": "jobs/report.yml", "apps": ["/tools/report"] },
        { "name": "rules.yaml", "policies": ["/shop"] },
    ]);
    assert_eq!(body["files"], files);
}

#[tokio::test]
async fn files_share_a_service_and_the_directorys_templates() {
    let file = |app: &str| format!("project: demo\napps: {{ {app}: {{ image: app, use: {{ cache: memcached }} }} }}");
    let (user, _dir) = user_with(&[
        ("web/ekiden.yaml", &file("web")),
        ("worker/ekiden.yaml", &file("worker")),
        (".ekiden/services/memcached.yaml", "image: registry.example/memcached:1"),
    ]);
    let fake = FakeServer::new().on(PLAN, 200, plan_with(json!({})));
    let fake = fake.on("GET /v2/apps?id=/demo/", 200, json!({ "apps": [] }));
    let output = fake.run_as(&user, "plan .").await;
    assert!(output.contains("-- exit 0"), "{output}");
    let body = last_body(&fake);
    let caches = body["apps"].as_array().unwrap().iter().filter(|it| it["id"] == "/demo/cache");
    assert_eq!(
        caches.map(|it| &it["container"]["docker"]["image"]).collect::<Vec<_>>(),
        ["registry.example/memcached:1"]
    );
}

#[tokio::test]
async fn bad_directory_sends_nothing() {
    let policy = "policies: { demo: { noRoot: true } }";
    for (files, options, expect) in [
        (vec![("README.md", "")], "", "has no app files"),
        (vec![("ekiden.yaml", "")], "", "ekiden.yaml is empty"),
        (vec![("web.yaml", WEB), ("api.yaml", "project: demo\napps: { api: [")], "", "at: api.yaml:"),
        (
            vec![("web.yaml", WEB), ("api.yaml", "project: demo\naps: { api: { image: api } }")],
            "",
            "did you mean `apps`?",
        ),
        (vec![("web.yaml", WEB), ("copy.yaml", WEB)], "", "/demo/web is defined twice"),
        (vec![("a.yaml", policy), ("b.yaml", policy)], "", "/demo is defined twice, in a.yaml and in b.yaml"),
        (vec![("web.yaml", WEB), ("rules.yaml", "policies:\n  demo: { noRot: true }")], "", "at: rules.yaml:2:11"),
        (vec![("rules.yaml", "policies:\n  demo:\n    budget: 300 EUR")], "", "at: rules.yaml:3:"),
        (vec![("rules.yaml", "policies:\n  demo:\n    noRoot: true\n    budget: -1")], "", "at: rules.yaml:4:"),
        (vec![("rules.yaml", "policies:\n  demo:\n    noRoot: true\n    budget: .inf")], "", "at: rules.yaml:4:"),
        (vec![("rules.yaml", "policies:\n  demo:\n    enforceBudget: true")], "", "at: rules.yaml:3:"),
        (vec![("web.yaml", WEB)], "--env prod", "no file in . defines the environment `prod`"),
    ] {
        let (fake, (user, _dir)) = (FakeServer::new(), user_with(&files));
        let output = fake.run_as(&user, &format!("apply --prune --yes {options}")).await;
        assert!(output.contains(expect) && output.contains("-- exit 65"), "{expect}: {output}");
        assert_eq!(fake.requests(), [""; 0]);
    }
}

#[tokio::test]
async fn file_that_looks_like_ours_is_never_skipped_in_silence() {
    const SECRETS: &str = "recipients:\n  ops: age1\nsecrets:\n";
    let web = format!("{WEB}environments: {{ production: {{}} }}");
    for (name, text, code) in [
        ("policies.yaml", "policies:\ndemo:\n  quota: { instances: 2 }", 65),
        ("policies.yaml", "Policies: { demo: { noRoot: true } }", 65),
        ("rules.yaml", "policy: { demo: { noRoot: true } }", 65),
        ("policies.yaml", "policies: [{ path: demo, noRoot: true }]", 65),
        ("policies.yaml", "a: 1\nb: 2\npolicies: { demo: { noRoot: true } }", 65),
        ("policies.yaml", "demo: { noRoot: true", 65),
        ("policies.yaml", "policies:\n  demo:\n    quota:\n      mem:\n      cpus: 2", 65),
        ("policies.yaml", "policies:\n  demo:\n    quota:\n    noRoot: true", 65),
        (
            "policies.yaml",
            "policies: {}\nenvironments:\n  production:\n    policies:\n      demo:\n        budget:",
            65,
        ),
        ("policies.yaml", "policies: {}\nenvironments: { prodution: { policies: {} } }", 65),
        ("secrets.production.enc.yml", SECRETS, 65),
        ("secrets-production.enc.yaml", SECRETS, 65),
        ("secrets.prodution.enc.yaml", SECRETS, 65),
        ("secrets.prod.enc.yaml", SECRETS, 65),
        ("secrets.production.enc", SECRETS, 0),
        ("policies.yaml", "policies: [{ name: tags, resource: ec2 }]", 0),
        ("policies.yaml", "", 0),
        ("policies.YAML", "policies: {}", 0),
        ("api.yaml", "Project: demo\nApps: { api: { image: api } }", 0),
        ("api.yaml", "project: demo\nservices: { api: { image: api } }", 0),
        ("api.yaml", "services: { api: { image: api } }", 0),
        ("api.yaml", "project: demo\napps:\napi:\nimage: api", 0),
        ("api.yaml", "Id: /demo/api\nImage: api", 0),
        ("api.yaml", "# to do\n", 0),
        ("api/.ekiden.yaml", WEB, 0),
    ] {
        let (user, _dir) = user_with(&[("ekiden.yaml", &web), (name, text)]);
        let fake = FakeServer::new().on(PLAN, 200, plan_with(json!({})));
        let output = fake.run_as(&user, "plan . --env production").await;
        let messages = output.split_once("-- stderr").unwrap_or_default().1;
        assert!(messages.contains(name) && messages.contains(&format!("-- exit {code}")), "{text}: {output}");
    }
}

#[tokio::test]
async fn directory_that_became_a_link_is_named_and_not_pruned() {
    let (user, dir) = user_with(&[("web.yaml", WEB), (".moved/ekiden.yaml", WEB)]);
    std::os::unix::fs::symlink(".moved", dir.path().join("api")).unwrap();
    let dropped = json!([{ "kind": "app", "path": "/demo/api", "file": "api/ekiden.yaml" }]);
    let fake = FakeServer::new().on(PLAN, 200, plan_with(json!({ "dropped": dropped })));
    let output = fake.run_as(&user, "apply --prune --yes").await;
    assert!(output.contains("skipped api: links") && output.contains("its directory is now a link"), "{output}");
}

#[tokio::test]
async fn apps_built_from_one_directory_share_a_label_across_files() {
    let web = "project: demo\napps: { web: { build: ., release: migrate }, docs: { build: jobs } }";
    let jobs = "project: demo\napps: { worker: { build: { context: .., target: worker } } }";
    let (user, _dir) =
        user_with(&[("ekiden.yaml", web), ("jobs/ekiden.yaml", jobs), ("Dockerfile", ""), ("jobs/Dockerfile", "")]);
    for options in ["", "--image demo/web=web:2 --image worker=worker:2"] {
        let fake = FakeServer::new().on(PLAN, 200, plan_with(json!({})));
        fake.run_as(&user, &format!("apply {options}")).await;
        let body = last_body(&fake);
        let labelled =
            body["apps"].as_array().unwrap().iter().filter(|it| it["labels"]["EKIDEN_BUILD_SOURCE"] == "/demo/web");
        assert_eq!(labelled.map(|it| &it["id"]).collect::<Vec<_>>(), ["/demo/web", "/demo/worker"]);
    }
}

#[tokio::test]
async fn declaration_without_settings_leaves_a_shared_service_alone() {
    for (declared, other_user, is_kept) in [
        ("postgres:15", "/demo/web", true),
        ("postgres:15", "/demo/worker", false),
        ("postgres:15.9", "/demo/web", false),
        ("{ type: 'postgres:15', mem: 1GiB }", "/demo/web", false),
    ] {
        let file = format!("project: demo\napps:\n  worker:\n    image: app\n    use:\n      db: {declared}");
        let (user, _dir) = user_with(&[("ekiden.yaml", &file)]);
        let db = json!({
            "id": "/demo/db",
            "labels": { "EKIDEN_BACKING_SERVICE": "postgres:15" },
            "container": { "docker": { "image": "postgres:15" } },
        });
        let deployed = json!({ "apps": [db, { "id": other_user, "dependencies": ["/demo/db"] }] });
        let fake = FakeServer::new().on("GET /v2/apps?id=/demo/", 200, deployed);
        for command in ["plan", "plan .", "apply"] {
            let output = fake.run_as(&user, command).await;
            assert_eq!(
                last_body(&fake)["apps"][1] == json!({ "id": "/demo/db", "set": {} }),
                is_kept,
                "{declared}: {output}"
            );
        }
    }
}

#[tokio::test]
async fn damaged_file_is_not_mistaken_for_a_deleted_one() {
    let (user, dir) = user_with(&[("web.yaml", WEB), ("api.yaml", "")]);
    let dropped = json!([{ "kind": "app", "path": "/demo/api", "file": "api.yaml" }]);
    let plan = plan_with(json!({ "changes": 1, "apps": [planned("/demo/api", "remove")], "dropped": dropped }));
    let fake = FakeServer::new().on(PLAN, 200, plan).on(APPLY, 202, deployed(&[]));
    check(
        &fake.run_as(&user, "apply --prune --yes").await,
        "
-- stderr
warning: skipped api.yaml: it is empty; if Ekiden should not read this file, list it in .ekidenignore
error: api.yaml defined the app /demo/api, but is now empty, damaged or unreadable; nothing was changed
  hint: fix the file, or delete it if you no longer need what it defined
-- exit 65
",
    );
    std::fs::remove_file(dir.path().join("api.yaml")).unwrap();
    assert!(fake.run_as(&user, "apply --prune --expect-count 2").await.contains("would remove 1 app, not 2"));
    assert!(fake.changes().iter().all(|it| it.starts_with(PLAN)));
    assert!(fake.run_as(&user, "apply --prune --expect-count 1").await.contains("/demo/api  removed"));
}

#[tokio::test]
async fn shows_the_plan_and_applies_exactly_that() {
    let (user, _dir) = user_with(&[("ekiden.yaml", WEB)]);
    let plan = plan_with(json!({
        "changes": 3,
        "apps": [planned("/demo/web", "restart")],
        "objects": [
            { "kind": "policy", "path": "/demo", "action": "update", "diff": [{ "path": "/quota/mem", "before": 1, "after": 2 }] },
            { "kind": "secret", "path": "/demo/key", "action": "update" },
            { "kind": "secret", "path": "/demo/same", "action": "unchanged" },
        ],
        "dropped": [{ "kind": "app", "path": "/demo/db", "file": "ekiden.yaml", "kept": "it has volumes" }],
    }));
    let fake = FakeServer::new().on(PLAN, 200, plan).on(APPLY, 202, deployed(&[]));
    let declining = User { stdin: "n\n".to_owned(), dir: user.dir.clone(), ..User::at_terminal() };
    assert!(fake.run_as(&declining, "apply").await.contains("Apply 3 changes? [y/N] error: cancelled"));
    assert_eq!(fake.changes().len(), 1);
    check(
        &fake.run_as(&user, "apply .").await,
        &format!(
            "
-- stdout
policy /demo  update
  ~ quota.mem 1 → 2
secret /demo/key  update
app /demo/db  kept
  it has volumes
/demo/web  restart  no instances
3 changes, 1 unchanged, from ekiden.yaml
{ID}
-- stderr
policy /demo  updated
secret /demo/key  updated
/demo/web  restarted
follow it with `ekiden deployment watch {ID}`
-- exit 0
"
        ),
    );
    assert_eq!(last_body(&fake)["plan"], "f00d");
    assert!(fake.run_as(&user, "plan . --detailed-exit-code").await.contains("-- exit 2"));
    assert!(fake.run_as(&user, "plan . --out saved").await.contains("it would contain its secrets"));
}

#[tokio::test]
async fn drift_exits_with_2_and_hides_environment_values() {
    let (user, _dir) = user_with(&[]);
    let change = |action: &str, field: Value| json!({ "kind": "app", "path": "/demo/web", "action": action, "field": field, "by": { "name": "ops" }, "at": V1 });
    let changes = [
        change("changed", json!({ "path": "/instances", "before": 2, "after": 5 })),
        change("changed", json!({ "path": "/env/TOKEN", "after": "hunter2" })),
    ];
    let fake = FakeServer::new()
        .on("GET /v3/drift?directory=demo", 200, json!({ "objects": 3, "changes": changes, "unmanaged": [] }))
        .on(
            "GET /v3/drift?directory=demo&environment=test",
            200,
            json!({ "objects": 3, "changes": [], "unmanaged": [], "scope": "/demo" }),
        );
    let output = fake.run_as(&user, "drift --name demo").await;
    let words = output.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains("/demo/web app ~ instances 2 → 5 ops") && words.contains("+ env.TOKEN ops"), "{output}");
    assert!(output.contains("`ekiden apply . --name demo` restores"), "{output}");
    assert!(output.contains("-- exit 2") && !output.contains("hunter2"), "{output}");
    let output = fake.run_as(&user, "drift --name demo --env test").await;
    assert!(output.contains("no drift in 3 objects within /demo") && output.contains("-- exit 0"), "{output}");
}

#[tokio::test]
async fn hints_lead_to_a_forgotten_or_misspelled_environment() {
    let secrets = [("secrets.production.enc.yaml", ""), ("secrets.staging.enc.yaml", "")];
    let (user, _dir) = user_with(&[("ekiden.yaml", WEB), secrets[0], secrets[1]]);
    let detail = "App '/demo/web' uses the secret '/demo/key': create it with `ekiden secret set /demo/key`";
    let missing = json!({ "type": "/v3/errors/E0131", "title": "", "status": 422, "code": "E0131", "detail": detail, "hint": "" });
    let not_applied = json!({ "message": "the directory has not been applied" });
    let mut fake = FakeServer::new().on(PLAN, 422, missing).on("GET /v3/drift?directory=demo", 404, &not_applied);
    for env in ["prodution", "staging"] {
        fake = fake.on(&format!("GET /v3/drift?directory=demo&environment={env}"), 404, &not_applied);
    }
    for (line, expect, wrong) in [
        ("apply", "pass `--env` if the secrets file of production or staging has it", "secret set"),
        ("apply --env live", "environments (production, staging)", "remove `--env`"),
        ("drift --name demo", "its environments are production, staging", "ekiden apply"),
        ("drift --name demo --env prodution", "its environments are production, staging", "ekiden apply"),
        ("drift --name demo --env staging", "`ekiden apply . --env staging --name demo` first", "its environments"),
    ] {
        let output = fake.run_as(&user, line).await;
        assert!(output.contains(expect) && !output.contains(wrong), "{line}: {output}");
    }
}

#[tokio::test]
async fn a_directory_or_template_that_is_too_large_is_invalid() {
    // About 120,000 values, which is within the limit of one file.
    let levels = (1..5).map(|n| format!("x-{n}: &a{n} [{}]\n", format!("*a{}, ", n - 1).repeat(10)));
    let aliased = format!("x-0: &a0 [{}]\n{}{WEB}", "0, ".repeat(10), levels.collect::<String>());
    for (count, name, text, expected) in [
        (50, "#.yaml", aliased, "expand to more than the limit of 1000000 keys and values"),
        (10_001, "#.yaml", "apps: {}".to_owned(), "has more than the limit of 10000 app files"),
        (1, ".ekiden/services/#.yaml", "#".repeat(17 << 20), "larger than the limit of 16 MiB"),
    ] {
        let names: Vec<String> = (0..count).map(|n| name.replace('#', &n.to_string())).collect();
        let files: Vec<_> = names.iter().map(|name| (&**name, &*text)).chain([("ekiden.yaml", WEB)]).collect();
        let (user, _dir) = user_with(&files);
        let seen = FakeServer::new().run_as(&user, "plan .").await;
        assert!(seen.contains(expected) && seen.ends_with("-- exit 65\n"), "{seen}");
    }
}
