//! Tests of what makes imported services run as they do under Compose.

use super::{imported, remark_lines};
use crate::Overrides;
use serde_json::{Value, json};

/// Imports services, given one per line, and returns the app file's apps.
#[track_caller]
fn apps(services: &str) -> Value {
    let import = imported(&file(services), &[], &[]);
    assert_eq!(import.blockers(), []);
    crate::parse(&import.text).unwrap().to_json()["apps"].take()
}

fn file(services: &str) -> String {
    format!("services:\n  {}\n", services.trim().replace('\n', "\n  "))
}

#[test]
fn memory_is_limited_only_if_compose_limits_it() {
    for (keys, mem, is_limited) in [
        ("user: a", 128, false),
        ("mem_reservation: 1g", 1024, false),
        ("mem_reservation: 64m, mem_limit: 256m", 256, true),
        ("deploy: { resources: { limits: { memory: 256m }, reservations: { memory: 64m } } }", 256, true),
    ] {
        let apps = super::apps(&imported(&file(&format!("a: {{ image: x, {keys} }}\nb: {{ image: x }}")), &[], &[]));
        assert_eq!((&apps[0]["mem"], apps[0]["resourceLimits"].is_null()), (&json!(mem), is_limited), "{keys}");
        assert_eq!(apps[1]["resourceLimits"], json!({ "mem": "unlimited" }));
    }
}

#[test]
fn health_checks_keep_their_form_and_never_kill() {
    for (test, command) in [
        ("[CMD, test, -e, /a b]", json!(["test", "-e", "/a b"])),
        ("a || b", json!("a || b")),
        ("[CMD-SHELL, a || b]", json!("a || b")),
        ("[CMD-SHELL, test -e $$1, sh, /a]", json!(["/bin/sh", "-c", "test -e $1", "sh", "/a"])),
        ("[CMD-SHELL, pg_isready, -U, app]", json!("pg_isready -U app")),
    ] {
        let check = format!("{{ test: {test}, interval: 500ms, retries: 2, start_period: 10m }}");
        let web = apps(&format!("web: {{ image: x, healthcheck: {check} }}"))["web"].take();
        assert_eq!(web["health"], json!({ "command": command, "interval": "1s", "grace": "10m", "maxFailures": 0 }));
        assert_eq!(web["routeUnhealthy"], true);
    }
}

#[test]
fn fixed_host_ports_stay_unless_they_cannot() {
    for (keys, hosts, stops_first) in [
        ("ports: ['2222:22', '7000-7001:9000-9001', '443:443/udp']", json!([2222, 7000, 7001, 443]), true),
        ("ports: ['8080:80', '443:443', 81, '7000-7009:82']", json!([0, 0, 0, 0]), false),
        ("ports: ['2222:22'], deploy: { replicas: 2 }", json!([0]), false),
        ("ports: ['127.0.0.1:2222:22'], expose: [5432]", json!([null, null]), false),
        ("ports: ['2222:22'], network_mode: host", json!([]), true),
    ] {
        let web = apps(&format!("web: {{ image: x, {keys} }}"))["web"].take();
        let seen: Vec<&Value> = web["ports"].as_object().into_iter().flatten().map(|it| &it.1["host"]).collect();
        assert_eq!((json!(seen), web["update"]["minHealthy"] == 0), (hosts, stops_first), "{keys}");
    }
}

#[test]
fn a_single_instance_is_named_after_its_service() {
    for (keys, expected) in [("user: a", json!("my_db")), ("hostname: h", json!("h")), ("scale: 2", json!(null))] {
        let app = apps(&format!("my_db: {{ image: x, {keys} }}"))["my-db"].take();
        assert_eq!(app["container"]["docker"]["parameters"][0]["value"], expected, "{keys}");
    }
}

#[test]
fn tells_one_shot_services_from_servers() {
    for (name, keys, is_job) in [
        ("a", "command: [echo, prepared], restart: 'no'", true),
        ("a", "command: python manage.py migrate --noinput", true),
        ("a", "command: 'bundle exec rails db:prepare'", true),
        ("a", r#"entrypoint: "/bin/sh -c 'until mc ready x; do sleep 1; done; mc mb x/b; exit 0;'""#, true),
        ("a", "command: [sh, -c, 'chown -R 1 /server >/dev/null 2>&1 || true']", true),
        ("db-init", "user: a", true),
        ("a", "command: ./once, restart: 'no'", true),
        ("a", "restart: 'no'", false),
        ("a", "command: ./consume", false),
        ("a", "command: celery worker, restart: 'no'", false),
        ("a", "command: [sh, -c, 'migrate && exec ./app']", false),
        ("a", "command: ./app --migrate", false),
        ("a", "command: [sh, -c, './app || exit 1']", false),
        ("a", "command: [sh, -c, 'while true; do sleep 9; echo; done']", false),
        ("init", "command: [sh, -c, 'prepare; exec sleep 9999']", false),
        ("init", "command: tail -f /dev/null", false),
        ("setup", "ports: [80]", false),
        ("setup", "restart: unless-stopped", false),
        ("seed", "user: a", false),
    ] {
        let other = "other: { image: x, restart: always, environment: [PEER=seed] }";
        assert_eq!(
            apps(&format!("{name}: {{ image: x, {keys} }}\n{other}"))[name]["job"] == true,
            is_job,
            "{name}: {keys}"
        );
    }
    assert_eq!(apps("migrate: { image: x, restart: 'on-failure:2' }")["migrate"]["job"], json!({ "attempts": 3 }));
}

#[test]
fn plain_dependencies_and_links_wait_only_for_the_start() {
    let apps = apps(
        "
web: { image: x, depends_on: [api], links: ['cache:Redis', api] }
api: { image: x, depends_on: { db: { condition: service_healthy }, gone: { required: false } } }
db: { image: x, healthcheck: { test: 'true' } }
cache: { image: x }",
    );
    let waits = |name: &str| json!([apps[name]["dependencies"], apps[name]["startsAfter"]]);
    assert_eq!(waits("api"), json!([["db"], null]));
    assert_eq!(waits("web"), json!([["db"], "api,cache"]), "`web` must not deploy before `api`");
    assert_eq!(apps["cache"]["labels"]["EKIDEN_SERVICE_ALIASES"], "redis");
}

#[test]
fn relations_that_cannot_work_block_the_import() {
    for (a, b, expected) in [
        ("depends_on: { b: { condition: service_healthy } }", "user: b", Some("does not run an image's own check")),
        ("depends_on: [c]", "user: b", Some("`c` is not imported")),
        ("depends_on: [b]", "links: [a]", Some("form a cycle")),
        ("links: ['b:a']", "user: b", Some("`a` also names `a`")),
        ("depends_on: [b], network_mode: host", "user: b", Some("not on its loopback address")),
        ("environment: [DB=10.5.0.2]", "networks: { n: { ipv4_address: 10.5.0.2 } }", Some("Docker assigns")),
        ("user: a", "networks: { n: { ipv4_address: 10.5.0.2 } }", None),
        ("user: a", "expose: [8125/udp]", Some("only TCP")),
        ("environment: ['S=b:8125']", "ports: [8125/udp, 80]", Some("only TCP")),
        ("command: send udp://b", "user: b", Some("only TCP")),
        ("environment: ['S=b:80']", "ports: [8125/udp, 80]", None),
    ] {
        let blockers = imported(&file(&format!("a: {{ image: x, {a} }}\nb: {{ image: x, {b} }}")), &[], &[]).blockers();
        assert_eq!(blockers.len(), usize::from(expected.is_some()), "{a}; {b}: {blockers:?}");
        assert!(expected.is_none_or(|it| blockers[0].message.contains(it)), "{blockers:?}");
    }
}

#[test]
fn suggested_routes_are_valid_once_they_are_uncommented() {
    let traefik = "labels: { traefik.http.routers.a.rule: '(Host(`a.test`) || Host(`b.test`)) && PathPrefix(`/api`)', \
                   traefik.http.services.a.loadbalancer.server.port: 3000 }";
    for (keys, expected) in [
        (
            traefik,
            json!([{ "host": "a.test", "path": "/api", "port": 3000 }, { "host": "b.test", "path": "/api", "port": 3000 }]),
        ),
        ("labels: ['traefik.frontend.rule=Host:a.test'], expose: [81]", json!([{ "host": "a.test", "port": 81 }])),
        ("expose: [5432, 8080]", json!([{ "host": "web.example.com", "port": 8080 }])),
        ("expose: [5432]", json!(null)),
        ("expose: [80], labels: [traefik.enable=false]", json!(null)),
    ] {
        let import = imported(&file(&format!("web: {{ image: x, {keys} }}")), &[], &[]);
        assert_eq!(remark_lines(&import).iter().any(|it| it.contains("uncomment `ingress`")), !expected.is_null());
        let text = import.text.replace("# ingress:", "ingress:").replace("# - {", "- {");
        assert_eq!(crate::parse(&text).unwrap().to_json()["apps"]["web"]["ingress"], expected, "{text}");
        let (apps, faults) = crate::read(&text, &Overrides::default());
        assert_eq!((faults, crate::check(&apps[0])), (vec![], vec![]), "{text}");
    }
}
