//! Tests of `use` and the service templates.

use crate::{Overrides, Templates, check, read};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Returns the definitions of a valid file by ID.
#[track_caller]
fn apps_with(text: &str, requested: &Overrides) -> BTreeMap<String, Value> {
    let (apps, mut faults) = read(text, requested);
    faults.extend(apps.iter().flat_map(check));
    assert_eq!(faults, [], "{text}");
    apps.iter().map(|it| (it.id.clone(), it.definition.to_json())).collect()
}

#[track_caller]
fn apps(text: &str) -> BTreeMap<String, Value> {
    apps_with(text, &Overrides::default())
}

fn web(used: &str) -> String {
    format!("project: shop\napps:\n  web:\n    image: web\n    use: {used}\n")
}

fn errors(text: &str) -> String {
    read(text, &Overrides::default()).1.iter().map(|it| it.line("f")).collect::<Vec<_>>().join("\n")
}

#[test]
fn every_built_in_type_is_a_valid_app_without_a_published_port() {
    for kind in Templates::default().names() {
        let service = &apps(&web(&format!("{{ store: {kind} }}")))["/shop/store"];
        assert_eq!(service["container"]["portMappings"][0]["labels"]["EKIDEN_PUBLISH"], "false", "{kind}");
        assert_eq!(service["healthChecks"].as_array().unwrap().len(), 1, "{kind}");
        assert_eq!(service["secrets"]["password"]["source"] == "/shop/store-password", kind != "memcached");
        assert!(service["user"].as_str().is_some_and(|user| user != "root"), "{kind}");
        assert!(!service.to_string().contains(". ./"), "{kind} refers to a script file");
    }
}

#[test]
fn apps_jobs_and_release_commands_share_a_service() {
    let apps = apps(
        "project: shop
defaults: { image: shop, mem: 64MiB, use: { db: 'postgres:16.4-alpine', cache: memcached } }
apps:
  web: { release: migrate }
  jobs/report: { job: true, use: { cache: null, db: { variable: REPORT_DB } } }",
    );
    let ids: Vec<&str> = apps.keys().map(String::as_str).collect();
    assert_eq!(ids, ["/shop/cache", "/shop/db", "/shop/jobs/report", "/shop/web", "/shop/web-release"]);
    let url = "postgresql://app:${secret.db-password|url}@db:5432/app";
    for id in ["/shop/web", "/shop/web-release"] {
        let variables = json!({
            "DATABASE_URL": url, "DATABASE_HOST": "db", "DATABASE_PORT": "5432", "DATABASE_USER": "app",
            "DATABASE_PASSWORD": { "secret": "db-password" }, "DATABASE_NAME": "app",
            "MEMCACHED_SERVERS": "cache:11211", "MEMCACHED_HOST": "cache", "MEMCACHED_PORT": "11211",
            "EKIDEN_ENV_DEFAULTS":
                "DATABASE_HOST DATABASE_NAME DATABASE_PASSWORD DATABASE_PORT DATABASE_USER MEMCACHED_HOST MEMCACHED_PORT",
        });
        assert_eq!(apps[id]["env"], variables);
        assert_eq!(apps[id]["secrets"], json!({ "db-password": { "source": "/shop/db-password" } }));
        assert!(apps[id]["dependencies"].as_array().unwrap().contains(&json!("/shop/db")));
    }
    let report = &apps["/shop/jobs/report"]["env"];
    assert_eq!((&report["REPORT_DB"], &report["REPORT_DB_HOST"]), (&json!(url), &json!("db")));
    assert!(report["DATABASE_URL"].is_null() && report["DATABASE_HOST"].is_null(), "{report}");
    let db = &apps["/shop/db"];
    assert_eq!(db["container"]["docker"]["image"], "postgres:16.4-alpine");
    assert_eq!(db["labels"]["EKIDEN_BACKING_SERVICE"], "postgres:16");
    assert_eq!(db["mem"], 512, "`defaults` does not apply to services");
}

#[test]
fn separate_variables_replace_no_other_variable() {
    let file = web("{ cache: redis, db: { type: mysql, variable: REDIS_PORT } }") + "    env: { REDIS_HOST: own }";
    let env = &apps(&file)["/shop/web"]["env"];
    assert_eq!((&env["REDIS_HOST"], &env["REDIS_USER"]), (&json!("own"), &json!("default")));
    assert!(env["REDIS_PORT"].as_str().unwrap().starts_with("mysql://") && env["REDIS_NAME"].is_null(), "{env}");
}

#[test]
fn shared_memory_follows_mem() {
    for (setting, size) in [("", "512m"), ("mem: 1.5GiB", "1536m"), ("mem: 300.5", "301m")] {
        let db = &apps(&web(&format!("{{ db: {{ type: postgres, {setting} }} }}")))["/shop/db"];
        assert_eq!(db["container"]["docker"]["parameters"][0], json!({ "key": "shm-size", "value": size }));
    }
}

#[test]
fn a_template_with_its_own_command_does_not_inherit_the_user() {
    let user = |files: &[&str], used: &str| {
        let mut templates = Templates::default();
        for file in files {
            templates.add("postgres", file).unwrap();
        }
        apps_with(&web(used), &Overrides { templates, ..Overrides::default() })["/shop/db"]["user"].clone()
    };
    let (run, used) = ("app: { run: [postgres, -N, '500'] }", "{ db: postgres }");
    assert_eq!(user(&["image: mirror", run], used), Value::Null);
    assert_eq!(user(&["app: { user: '70' }", run], used), "70");
    assert_eq!(user(&["image: mirror"], used), "postgres");
    assert_eq!(user(&[], "{ db: { type: postgres, user: 1000 } }"), "1000");
}

#[test]
fn the_map_form_configures_the_service() {
    let used = "{ db: { type: mariadb, version: 10.10, mem: 2GiB, size: 5GiB, env: { TZ: UTC }, data: /shop/seed } }";
    let db = &apps(&web(used))["/shop/db"];
    assert_eq!(db["container"]["docker"]["image"], "mariadb:10.10");
    assert_eq!((&db["mem"], &db["container"]["volumes"][0]["persistent"]["size"]), (&json!(2048), &json!(5120)));
    assert_eq!((&db["env"]["TZ"], &db["env"]["MARIADB_USER"]), (&json!("UTC"), &json!("app")));
    assert_eq!(db["labels"]["EKIDEN_DATA"], "/shop/seed");
    assert!(db["labels"]["EKIDEN_DUMP"].is_string());
}

#[test]
fn an_environment_overrides_single_settings() {
    let image = |base: &str, over: &str| {
        let text = format!("{}environments: {{ prod: {{ apps: {{ web: {{ use: {{ db: {over} }} }} }} }} }}", web(base));
        let requested = Overrides { environment: Some("prod".to_owned()), ..Overrides::default() };
        apps_with(&text, &requested)["/shop/db"]["container"]["docker"]["image"].clone()
    };
    assert_eq!(image("{ db: postgres:16 }", "{ mem: 4GiB }"), "postgres:16");
    assert_eq!(image("{ db: { type: postgres:16 } }", "{ version: 15 }"), "postgres:15");
    assert_eq!(image("{ db: { type: postgres, version: 16 } }", "mariadb"), "mariadb:11.4");
}

#[test]
fn a_service_is_next_to_an_app_without_a_project() {
    let apps = apps("id: /shop/web\nimage: web\nnetwork: host\nuse: { queue: redis }");
    assert!(apps.contains_key("/shop/queue"));
    assert!(apps["/shop/web"]["env"]["REDIS_URL"].as_str().unwrap().ends_with("@queue.shop.ekiden.internal:6379"));
    assert_eq!(apps["/shop/web"]["env"]["REDIS_HOST"], "queue.shop.ekiden.internal");
}

#[test]
fn an_image_override_without_a_name_is_for_the_only_own_app() {
    let requested = Overrides { images: vec![(None, "web:2".to_owned())], ..Overrides::default() };
    assert_eq!(apps_with(&web("{ db: postgres }"), &requested)["/shop/web"]["container"]["docker"]["image"], "web:2");
}

#[test]
fn conflicting_declarations_name_both_lines() {
    let file = |first: &str, second: &str| format!("{}  worker:\n    image: w\n    use: {second}\n", web(first));
    let agreed = file("{ db: postgres }", "{ db: { type: postgres, version: 16, mem: 1GiB } }");
    assert_eq!(apps(&agreed)["/shop/db"]["mem"], 1024);
    apps(&file("{ db: postgres:16 }", "{ db: { type: postgres, version: 16 } }"));
    let error = errors(&file("{ db: postgres:16 }", "{ db: postgres:17 }"));
    let expect = "f:8:16: conflicting declarations of the service /shop/db: the one at line 5 has `version: 16`";
    assert!(error.starts_with(expect), "{error}");
}

#[test]
fn reports_invalid_declarations() {
    for (used, expect) in [
        ("[postgres]", "`use` must be a map of services by name"),
        ("{ db: postgress }", "unknown service type `postgress`; did you mean `postgres`?"),
        ("{ db: { version: 17 } }", "the service `db` has no type"),
        ("{ db: postgres:latest }", "`latest` is not a major version of postgres"),
        ("{ db: mysql:8 }", "write a version such as `mysql:8.4`"),
        ("{ My_DB: postgres }", "invalid service name `My_DB`"),
        ("{ web: redis }", "/shop/web is defined twice"),
        ("{ a: postgres, b: mysql }", "`b` sets DATABASE_URL, which `env` or another service also sets"),
        ("{ db: { type: postgres, sise: 1GiB } }", "did you mean `size`?"),
        ("{ db: { type: postgres, size: lots } }", "f:5:40: "),
        ("{ db: { type: postgres, env: { POSTGRES_DB: x } } }", "`POSTGRES_DB` cannot be changed"),
        ("{ db: { type: postgres, env: DB_URL } }", "`variable` names the app's variable"),
        ("{ cache: { type: memcached, size: 1GiB } }", "`size` does not apply to memcached"),
    ] {
        let errors = errors(&web(used));
        assert!(errors.contains(expect) && errors.starts_with("f:5:"), "{used}: {errors}");
    }
}

#[test]
fn operators_add_types_and_override_images() {
    let mut templates = Templates::default();
    templates.add("postgres", "image: mirror.example/postgres:{version}").unwrap();
    let nats = "version: 2\nimage: nats:{version}\nvariable: NATS_URL\nurl: nats://{host}\napp: { mem: 64MiB }";
    templates.add("nats", nats).unwrap();
    assert_eq!(templates.add("kafka", "image: kafka").unwrap_err().message, "the template needs `app`");
    assert_eq!(templates.add("redis", "imgae: x").unwrap_err().hint.unwrap(), "did you mean `image`?");
    let apps = apps_with(&web("{ db: postgres, bus: nats }"), &Overrides { templates, ..Overrides::default() });
    assert_eq!(apps["/shop/db"]["container"]["docker"]["image"], "mirror.example/postgres:17");
    assert_eq!(apps["/shop/bus"]["container"]["docker"]["image"], "nats:2");
    assert_eq!(apps["/shop/web"]["env"]["NATS_URL"], "nats://bus");
}

#[test]
fn service_can_restore_itself_after_a_node_loss() {
    let used = "{ db: { type: postgres, backup: { schedule: '@daily' }, onNodeLoss: restore, restoreAfter: 2m } }";
    let labels = &apps(&web(used))["/shop/db"]["labels"];
    assert_eq!([&labels["EKIDEN_ON_NODE_LOSS"], &labels["EKIDEN_RESTORE_AFTER"]], ["restore", "120"]);
}

#[test]
fn replicas_change_the_command_and_add_a_read_only_url() {
    let apps = apps(&web("{ db: { type: postgres, replicas: 3, replaceAfter: 1m } }"));
    let (db, env) = (&apps["/shop/db"], &apps["/shop/web"]["env"]);
    assert_eq!((&db["instances"], &db["labels"]["EKIDEN_REPLACE_AFTER"]), (&json!(3), &json!("60")));
    assert!(db["labels"]["EKIDEN_REPLICA_COMMAND"].is_string() && !db.to_string().contains(". ./"));
    let url =
        |port| json!(format!("postgresql://${{secret.db-password|user}}:${{secret.db-password|url}}@db:{port}/app"));
    assert_eq!((&env["DATABASE_URL"], &env["DATABASE_READ_URL"]), (&url(5432), &url(5433)));
    assert_eq!(env["DATABASE_USER"], "${secret.db-password|user}");
}

#[test]
fn rejects_replicas_that_cannot_work() {
    for (settings, error) in [
        ("type: redis, replicas: 2", "redis has no replicas"),
        ("type: postgres, replicas: 0", "from 1 to 5"),
        ("type: postgres, replicas: 6", "from 1 to 5"),
        ("type: postgres, replicas: two", "from 1 to 5"),
        ("type: postgres, version: 12, replicas: 2", "postgres 13 or later"),
        ("type: postgres, replicas: 2, user: root", "cannot run as root"),
    ] {
        let errors = errors(&web(&format!("{{ db: {{ {settings} }} }}")));
        assert!(errors.contains(error), "{settings}: {errors}");
    }
}

#[test]
fn too_many_services_are_reported_as_services() {
    for (kind, expected) in [
        ("postgres", "the app uses 500 services with a password, but the limit is 192"),
        ("memcached", "the app uses 500 services, but the limit is 256"),
    ] {
        let services: Vec<String> = (0..500).map(|it| format!("s{it}: {kind}")).collect();
        let text = format!("apps: {{ web: {{ image: web, use: {{ {} }} }} }}", services.join(", "));
        let (_, faults) = crate::read(&text, &crate::Overrides::default());
        assert_eq!(faults.iter().map(|it| &it.message).collect::<Vec<_>>(), [expected]);
    }
}
