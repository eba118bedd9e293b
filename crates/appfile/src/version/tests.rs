//! Tests of the defaults of version 2, and of upgrades to it.

use crate::{Overrides, Templates, Version, build_app_file, check, export, read, upgrade_file};
use serde_json::{Value, json};
use wire::definition;

/// Returns a file's definitions with all defaults filled in.
fn definitions(text: &str, environment: Option<&str>) -> Vec<Value> {
    let requested = Overrides { environment: environment.map(str::to_owned), ..Overrides::default() };
    let (apps, mut faults) = read(text, &requested);
    faults.extend(apps.iter().flat_map(check));
    assert_eq!(faults, [], "{text}");
    let filled = |app: &crate::App| definition::check(app.definition.to_json().as_object().unwrap()).unwrap().0;
    apps.iter().map(|app| serde_json::to_value(filled(app)).unwrap()).collect()
}

fn file(version: u32, fields: &str) -> String {
    format!("version: {version}\napps:\n  web: {{ image: x, {fields} }}\n")
}

fn app(version: u32, fields: &str) -> Value {
    definitions(&file(version, fields), None).remove(0)
}

#[test]
fn version_2_equals_version_1_with_its_defaults_written_out() {
    for (short, long) in [
        ("mem: 64", "mem: 64"),
        (
            "ports: { a: 80, b: 53/udp }",
            "ports: { a: { port: 80, host: false }, b: { port: 53, protocol: udp, host: false } }",
        ),
        ("ports: { a: { port: 80, host: 0 }, b: { port: 1, host: 81 } }", "ports: { a: 80, b: { port: 1, host: 81 } }"),
        ("network: host, ports: { a: 80 }", "network: host, ports: { a: 80 }"),
        ("network: shop, ports: { a: 80 }", "network: shop, ports: { a: 80 }"),
        ("ports: { a: { port: 1, host: 0 } }, health: /", "ports: { a: 1 }, health: { http: /, interval: 10s }"),
        ("health: { command: x }", "health: { command: x, interval: 10s, delay: 0s }"),
        ("health: [{ command: x, every: 3s, delay: 4s }]", "health: { command: x, interval: 3s, delay: 4s }"),
        ("health: { command: x, timeout: 30s }", "health: { command: x, timeout: 30s, interval: 30s, delay: 0s }"),
    ] {
        assert_eq!(app(2, short), app(1, &format!("cpus: 0.1, runtimeEnv: port, {long}")), "{short}");
    }
}

#[test]
fn route_without_a_check_gets_one_that_never_kills() {
    let ports = "ports: { dns: 53/udp, http: 80, admin: 81 }";
    for (route, index) in [("a.b", 1), ("{ host: a.b, port: admin }", 2), ("[{ tcp: 9000, port: 81 }]", 2)] {
        let check = &app(2, &format!("{ports}, ingress: {route}"))["healthChecks"][0];
        let found = [&check["protocol"], &check["portIndex"], &check["maxConsecutiveFailures"]];
        assert_eq!(found, [&json!("TCP"), &json!(index), &json!(0)], "{route}");
    }
    for fields in [format!("{ports}, ingress: a.b, health: []"), ports.to_owned()] {
        assert_eq!(app(2, &fields)["healthChecks"][0], Value::Null, "{fields}");
    }
}

#[test]
fn release_job_has_the_variables_of_its_app_and_services_have_no_version() {
    let [old, new] = [1, 2].map(|version| definitions(&file(version, "use: { db: postgres }, release: m"), None));
    assert_eq!(old[1], new[1]);
    assert_eq!(new[2]["labels"], json!({ "EKIDEN_JOB": "true", "EKIDEN_RUNTIME_ENV": "port" }));
}

#[test]
fn reads_the_version_of_each_layout() {
    for (text, expect) in [
        ("apps: { a: { image: x } }", Ok(Version::V1)),
        ("version: '2'\napps: { a: { image: x } }", Ok(Version::V2)),
        ("version: 2\nid: a\nimage: x", Ok(Version::V2)),
        ("version: 2026-01-01T00:00:00.000Z\nid: a\nimage: x", Ok(Version::V1)),
        ("version: 3\napps: { a: { image: x } }", Err("unsupported app file version 3")),
        ("version: '3'\nservices: { a: { image: x } }", Err("this looks like a Compose file")),
    ] {
        let (apps, faults) = read(text, &Overrides::default());
        assert_eq!(faults.first().map_or_else(|| Ok(apps[0].version), |it| Err(it.message.as_str())), expect, "{text}");
    }
}

fn upgraded(text: &str) -> String {
    upgrade_file(text, &Templates::default()).unwrap_or_else(|fault| panic!("{fault:?}\n{text}")).unwrap()
}

#[test]
fn upgrade_keeps_comments_and_layout() {
    let before = "\
# The shop.
project: shop
apps:
  web:
    image: x # größer
    use: { db: postgres }
    ports: { http: 80 }
    health: /up
  worker:
    image: x
    health:
      command: test -e /ok # slow
environments:
  production: { apps: { web: { health: { timeout: 5s, http: /up } } } }
";
    let after = "\
# The shop.
version: 2
project: shop
defaults: { cpus: 1, runtimeEnv: marathon }
apps:
  web:
    image: x # größer
    use: { db: postgres }
    ports: { http: { port: 80, host: 0 } }
    health: { http: /up, interval: 1m }
  worker:
    image: x
    health:
      command: test -e /ok # slow
      interval: 1m
      delay: 15s
environments:
  production: { apps: { web: { health: { timeout: 5s, http: /up } } } }
";
    assert_eq!(upgraded(before), after);
    assert_eq!(upgraded(&before.replace('\n', "\r\n")), after.replace('\n', "\r\n"));
    assert_eq!(upgrade_file(after, &Templates::default()), Ok(None));
}

const APPS: [&str; 9] = [
    "cpus: 0.1",
    "ports: { a: 80, b: '53/udp', c: { port: 1, host: false }, d: { port: 2, appProtocol: grpc } }",
    "ports: { a: 80 }, ingress: a.b",
    "ports: { a: 80 }, ingress: a.b, health: { tcp: a, maxFailures: 0, interval: 10s }",
    "ports: { a: 80 }, health: [/, { command: x }, { tcp: true, every: 5s }]",
    "network: host, ports: { a: 80 }",
    "network: shop, ports: { a: { port: 80, host: false } }",
    "runtimeEnv: none, release: [migrate]",
    "volumes: { data: { path: /data, size: 1GiB } }",
];

#[test]
fn upgrade_keeps_the_meaning_in_every_style() {
    for fields in APPS {
        let flow = format!("apps: {{ web: {{ image: x, {fields} }} }}\n");
        let tree = crate::parse(&flow).unwrap().to_json();
        let shared =
            format!("x-app: &app {{ image: x, {fields} }}\napps:\n  a: *app\n  b:\n    <<: *app\n    mem: 64\n");
        let defaults =
            format!("defaults: {{ {fields} }}\napps: {{ web: {{ image: x }} }}\nenvironments: {{ e: null }}\n");
        let block = serde_saphyr::to_string(&tree).unwrap();
        for text in [flow, block, shared, defaults, tree.to_string(), format!("{tree:#}")] {
            let new = upgraded(&text);
            assert_eq!(read(&new, &Overrides::default()).0[0].version, Version::V2);
            assert_eq!(definitions(&new, None), definitions(&text, None), "{new}");
        }
    }
}

#[test]
fn upgrade_edits_a_shared_check_at_its_anchor() {
    let text = "x-h: &h { http: / }\napps: { web: { image: x, ports: { a: 80 }, health: *h } }\n";
    assert!(upgraded(text).contains("&h { http: /, interval: 1m }"));
}

#[test]
fn upgrade_refuses_to_change_an_environment() {
    let text = "apps: { web: { image: x, ports: { a: 80 } } }\nenvironments: { e: { apps: { web: { network: n } } } }";
    assert!(upgrade_file(text, &Templates::default()).unwrap_err().message.ends_with("/web would change"));
}

#[test]
fn export_keeps_the_meaning_and_omits_defaults() {
    let exported = |definition: &Value| export(definition.as_object().unwrap()).unwrap();
    for (version, fields) in APPS.into_iter().flat_map(|fields| [(1, fields), (2, fields)]) {
        let definition = app(version, fields);
        let text = crate::to_yaml(&build_app_file(vec![("/web".to_owned(), exported(&definition))]));
        assert_eq!(definitions(&text, None)[0], definition, "{text}");
    }
    let short = exported(&app(2, "ports: { http: 80 }, ingress: a.b"));
    assert_eq!(Value::Object(short), json!({ "id": "/web", "image": "x", "ports": { "http": 80 }, "ingress": "a.b" }));
}
