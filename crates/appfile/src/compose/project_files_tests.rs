//! Tests of the import of bind mounts and configs.

use super::tests::{apps, imported, remark_lines};
use serde_json::{Value, json};

const PROJECT: [(&str, &str); 10] = [
    ("nginx.conf", "events {}"),
    ("site/index.html", "hello"),
    ("empty/.gitkeep", ""),
    ("data/rows", "1"),
    ("app.sqlite", ""),
    ("tls/key.pem", "-----BEGIN PRIVATE KEY-----"),
    ("api/Dockerfile", "FROM a\nCOPY --chown=app . /app"),
    ("tool/Dockerfile", "FROM a\nCOPY go.mod ."),
    (".env", "GREETING=hi\nAPI_TOKEN=hush"),
    ("tls/cert.pem", "public"),
];

/// Returns the definition of a service with these keys, and the remarks.
fn service(keys: &str, top_level: &str) -> (Value, String) {
    let import = imported(&format!("services: {{ web: {{ image: a, {keys} }} }}\n{top_level}"), &PROJECT, &[]);
    (apps(&import).remove(0), remark_lines(&import).join("\n"))
}

#[test]
fn project_files_become_files_and_only_writable_ones_get_a_remark() {
    let (app, remarks) = service("volumes: ['./nginx.conf:/etc/nginx.conf:ro', './site/:/www/']", "");
    assert_eq!(
        app["files"],
        json!({ "/etc/nginx.conf": { "source": "./nginx.conf" }, "/www": { "source": "./site" } })
    );
    assert!(remarks.contains("/www/ is read-only") && !remarks.contains("nginx.conf is"), "{remarks}");
    assert!(app["container"]["volumes"].is_null());
}

#[test]
fn missing_and_empty_directories_become_volumes_without_the_files_of_the_image() {
    let (app, remarks) = service("volumes: ['./new:/a', './empty:/b', 'new:/c']", "volumes: { new: }");
    let volumes = app["container"]["volumes"].as_array().unwrap();
    let mounts: Vec<_> =
        volumes.iter().filter_map(|it| Some((it["hostPath"].as_str()?, &it["containerPath"]))).collect();
    assert_eq!(mounts, [("new-3", &json!("/a")), ("empty", &json!("/b")), ("new", &json!("/c"))]);
    let text = "services: { web: { image: a, volumes: ['./new:/a', 'b:/b:nocopy', 'c:/c'] } }";
    let file = crate::parse(&imported(text, &[], &[]).text).unwrap().to_json();
    let is_off = ["new", "b", "c"].map(|name| file["apps"]["web"]["volumes"][name]["seed"] == false);
    assert_eq!(is_off, [true, true, false]);
    assert!(app["files"].is_null() && !remarks.contains("Blocked"), "{remarks}");
}

#[test]
fn mounts_that_cannot_work_are_errors_with_a_fix() {
    for (mount, fix) in [
        ("./none.conf:/etc/a.conf", "does not exist; create it"),
        ("./none:/etc/conf.d:ro", "does not exist; create it"),
        ("./data:/data", "mount a named volume"),
        ("./app.sqlite:/app.sqlite", "mount a named volume"),
        ("./tls:/tls:ro", "one by one"),
        ("/var/run/docker.sock:/var/run/docker.sock", "run this service outside Ekiden"),
        ("/proc:/host/proc:ro", "run the service outside Ekiden"),
        ("/:/host:ro", "nodes never mount /"),
    ] {
        let (app, remarks) = service(&format!("volumes: ['{mount}']"), "");
        assert!(remarks.lines().any(|line| line.contains("Blocked") && line.contains(fix)), "{mount}: {remarks}");
        assert!(app["files"].is_null() && app["container"]["volumes"].is_null(), "{app}");
    }
    let large = "x".repeat(200 << 10);
    let text = "services: { web: { image: a, volumes: ['./a:/a:ro', './b:/b:ro'] } }";
    let remarks = remark_lines(&imported(text, &[("a", &large), ("b", &large)], &[])).join("\n");
    assert!(remarks.contains("Blocked services.web.volumes.1: an app's `files` can hold at most 256 KiB"), "{remarks}");
}

#[test]
fn other_mounts_become_secrets_or_host_volumes_or_are_not_needed() {
    let (app, remarks) =
        service("volumes: ['./tls/key.pem:/key', '/srv/media:/media', '/etc/localtime:/etc/localtime']", "");
    let expect = json!([
        { "containerPath": "/key", "secret": "key-pem" },
        { "containerPath": "/media", "hostPath": "/srv/media", "mode": "RW" },
    ]);
    assert_eq!(app["container"]["volumes"], expect);
    assert!(remarks.contains("set `TZ`") && !remarks.contains("Blocked"), "{remarks}");
    assert!(service("build: api, volumes: ['./api:/app']", "").0["files"].is_null());
    assert!(service("build: tool, volumes: ['./tool:/app']", "").0["files"]["/app"].is_object());
}

#[test]
fn configs_become_files_unless_they_look_confidential() {
    let declared = "configs: { a: { file: nginx.conf }, b: { content: 'say ${GREETING}' }, c: { environment: GREETING }, \
                    d: { content: 'use ${API_TOKEN}' }, e: { environment: API_TOKEN }, f: { external: true } }";
    let (app, _) = service("configs: [a, { source: b, target: /etc/b, mode: 0550 }, c, d, e, f]", declared);
    let expect = json!({
        "/a": { "source": "./nginx.conf" }, "/etc/b": { "content": "say hi", "mode": "0550" }, "/c": { "content": "hi" },
    });
    assert_eq!(app["files"], expect);
    assert_eq!(app["secrets"].as_object().unwrap().keys().collect::<Vec<_>>(), ["d", "e", "f"]);
}
