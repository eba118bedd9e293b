//! Table-driven tests of app file expansion.

use super::*;
use serde_json::json;

/// Returns the definitions that a file expands to.
fn apps(text: &str, requested: &Overrides) -> Vec<Value> {
    let (apps, faults) = read(text, requested);
    assert_eq!(faults, [], "{text}");
    apps.iter().map(|it| it.definition.to_json()).collect()
}

#[track_caller]
fn check_app(fields: &str, expect: &Value) {
    let indented = format!("    {}\n", fields.replace('\n', "\n    "));
    let mut whole = json!({ "id": "/web" });
    whole.as_object_mut().unwrap().extend(expect.as_object().unwrap().clone());
    assert_eq!(apps(&format!("apps:\n  web:\n{indented}"), &Overrides::default()), [whole], "{fields}");
}

/// Returns the errors in a file, one line each.
fn faults(text: &str) -> Vec<String> {
    let (apps, mut faults) = read(text, &Overrides::default());
    if faults.is_empty() {
        faults = apps.iter().flat_map(check).collect();
    }
    faults.iter().map(|it| it.line("f")).collect()
}

#[test]
fn short_forms_expand_to_marathon_fields() {
    let docker = |image: &str| json!({ "docker": { "image": image }, "type": "DOCKER", "portMappings": [] });
    let bridge = json!([{ "mode": "container/bridge" }]);
    let on_bridge = |mut fields: Value| {
        fields["networks"] = bridge.clone();
        fields
    };
    check_app("image: web:2", &on_bridge(json!({ "container": docker("web:2") })));
    check_app("{ cmd: serve, mem: 1.5GiB, disk: 64 }", &json!({ "cmd": "serve", "mem": 1536, "disk": 64 }));
    check_app("run: exec serve --port $PORT0", &json!({ "cmd": "exec serve --port $PORT0" }));
    check_app("run: [serve, --port, 8080]", &json!({ "args": ["serve", "--port", "8080"] }));
    check_app(
        "env: { NO: no, V: 1.10, N: 8080, T: true }\nlabels: { a: 1 }",
        &json!({ "env": { "NO": "no", "V": "1.10", "N": "8080", "T": "true" }, "labels": { "a": "1" } }),
    );
    let mappings = json!([
        { "name": "http", "containerPort": 8080 },
        { "name": "dns", "containerPort": 53, "protocol": "udp" },
        { "name": "admin", "containerPort": 9090, "hostPort": 31_500, "servicePort": 10_001, "labels": { "a": "b" } },
    ]);
    let ports =
        "ports: { http: 8080, dns: 53/udp, admin: { port: 9090, host: 31500, service: 10001, labels: { a: b } } }";
    check_app(ports, &on_bridge(json!({ "container": { "portMappings": mappings } })));
    check_app(
        "network: host\nports: { http: 8080 }",
        &json!({
            "networks": [{ "mode": "host" }], "portDefinitions": [{ "name": "http", "port": 8080 }], "requirePorts": true,
        }),
    );
    check_app(
        "image: x\nnetwork: backend",
        &json!({ "container": docker("x"), "networks": [{ "mode": "container", "name": "backend" }] }),
    );
    check_app(
        "container: { docker: { network: HOST } }\nimage: x",
        &json!({ "container": { "docker": { "network": "HOST", "image": "x" }, "type": "DOCKER" } }),
    );
    check_app(
        "restart: { backoff: 1s..5m, factor: 2 }",
        &json!({ "backoffSeconds": 1, "maxLaunchDelaySeconds": 300, "backoffFactor": 2 }),
    );
    check_app("x-mine: { a: 1 }\nuser: null", &json!({}));
    check_app(
        "secrets: { db: { source: pay/db } }\nenv: { A: { secret: db } }\nvolumes: { db: { path: /run/db, secret: db } }",
        &json!({
            "secrets": { "db": { "source": "pay/db" } }, "env": { "A": { "secret": "db" } },
            "container": { "volumes": [{ "containerPath": "/run/db", "secret": "db" }] },
        }),
    );
}

#[test]
fn expands_health_check_short_forms() {
    let check = |health: &str, expect: Value| {
        let text = format!("id: a\nports: {{ http: 80, admin: 90 }}\nhealth: {health}");
        assert_eq!(apps(&text, &Overrides::default())[0]["healthChecks"], expect, "{text}");
    };
    check("/ok", json!([{ "protocol": "HTTP", "path": "/ok" }]));
    check(
        "{ https: /ok, port: admin, interval: 10s, timeout: 2s, grace: 1m, delay: 0, max_failures: 5 }",
        json!([{
            "protocol": "HTTPS", "path": "/ok", "portIndex": 1, "intervalSeconds": 10, "timeoutSeconds": 2,
            "gracePeriodSeconds": 60, "delaySeconds": 0, "maxConsecutiveFailures": 5,
        }]),
    );
    check("{ tcp: true }", json!([{ "protocol": "TCP" }]));
    check(
        "[{ tcp: admin }, { http: /, port: 80 }]",
        json!([
            { "protocol": "TCP", "portIndex": 1 }, { "protocol": "HTTP", "path": "/", "portIndex": 0 },
        ]),
    );
    check("{ command: test -e /ok }", json!([{ "protocol": "COMMAND", "command": { "value": "test -e /ok" } }]));
}

#[test]
fn expands_placement_update_and_volume_short_forms() {
    check_app(
        "place: { spread: hostname, unique: [rack, zone], together: dc, only: { disk: ssd, gen: [g1, g.2] }, not: { rack: r2 }, max: { rack: 2 } }
constraints: [[a, IS, b]]",
        &json!({ "constraints": [
            ["hostname", "GROUP_BY"], ["rack", "UNIQUE"], ["zone", "UNIQUE"], ["dc", "CLUSTER"], ["disk", "IS", "ssd"],
            ["gen", "LIKE", r"g1|g\.2"], ["rack", "UNLIKE", "r2"], ["rack", "MAX_PER", "2"], ["a", "IS", "b"],
        ] }),
    );
    check_app(
        "instances: 4\nupdate: { minHealthy: 3, maxExtra: 25%, deadline: 10m, autoRollback: true, minHealthyTime: 0 }\nlabels: { a: b }",
        &json!({
            "instances": 4, "upgradeStrategy": { "minimumHealthCapacity": 0.75, "maximumOverCapacity": 0.25 },
            "labels": {
                "a": "b", "EKIDEN_DEPLOYMENT_DEADLINE": "600", "EKIDEN_DEPLOYMENT_ROLLBACK": "true", "EKIDEN_MIN_LIVE": "0",
            },
        }),
    );
    let external = json!({ "provider": "dvdi", "name": "shared", "options": { "dvdi/driver": "nfs" } });
    check_app(
        "volumes:
  data: { path: /data, size: 10GiB }
  conf: { path: /etc/web, from: /srv/web, readOnly: true }
  shared: { path: /shared, driver: nfs }",
        &json!({ "container": { "volumes": [
            { "containerPath": "data", "mode": "RW", "persistent": { "size": 10240 } },
            { "containerPath": "/data", "hostPath": "data", "mode": "RW" },
            { "containerPath": "/etc/web", "hostPath": "/srv/web", "mode": "RO" },
            { "containerPath": "/shared", "mode": "RW", "external": external },
        ] } }),
    );
}

#[test]
fn expands_and_shortens_shared_volumes() {
    let volume =
        |path, mode| json!({ "containerPath": path, "mode": mode, "shared": { "app": "cms", "name": "uploads" } });
    check_app(
        "volumes:
  uploads: { path: /in, app: cms, readOnly: true }
  again: { path: /out, app: cms, volume: uploads }",
        &json!({ "container": { "volumes": [volume("/in", "RO"), volume("/out", "RW")] } }),
    );
    let volumes = json!([volume("/in", "RO"), volume("/out", "RW")]);
    let definition = json!({ "id": "/web", "container": { "docker": { "image": "x" }, "volumes": volumes } });
    let expected = json!({
        "uploads": { "path": "/in", "app": "cms", "readOnly": true },
        "uploads-2": { "path": "/out", "app": "cms", "volume": "uploads" },
    });
    assert_eq!(crate::shorten::shorten(definition.as_object().unwrap()).unwrap()["volumes"], expected);
    for (volume, expected) in [
        ("{ path: /in, app: cms, size: 1GiB }", "exactly one of"),
        ("{ path: /in, volume: a, size: 1GiB }", "needs the `app`"),
        ("{ path: /in, app: /other/cms }", "an app in the same group"),
        ("{ path: /in, app: ../cms }", "an app in the same group"),
    ] {
        let found = faults(&format!("apps:\n  web:\n    image: x\n    volumes: {{ a: {volume} }}\n"));
        assert!(found.iter().any(|fault| fault.contains(expected)), "{volume}: {found:?}");
    }
}

#[test]
fn applies_defaults_project_and_environments() {
    let text = "
project: pay
x-shared: &shared { TEAM: pay }
defaults: { cmd: run, cpus: 1, env: { A: 1, B: 2 } }
apps:
  api: { env: { <<: *shared, B: null }, labels: {} }
  db: { id: /other/db, cpus: 2 }
environments:
  staging:
  production: { apps: { api: { instances: 6 }, db: null }, defaults: { cpus: 4 } }
";
    let requested = |name: Option<&str>| Overrides { environment: name.map(str::to_owned), ..Overrides::default() };
    let api = json!({ "id": "/pay/api", "cmd": "run", "cpus": 1, "env": { "A": "1", "TEAM": "pay" }, "labels": {} });
    let db = json!({ "id": "/other/db", "cmd": "run", "cpus": 2, "env": { "A": "1", "B": "2" } });
    assert_eq!(apps(text, &requested(None)), [api.clone(), db.clone()]);
    assert_eq!(apps(text, &requested(Some("staging"))), [api.clone(), db]);
    let mut scaled = api;
    (scaled["instances"], scaled["cpus"]) = (json!(6), json!(4));
    assert_eq!(apps(text, &requested(Some("production"))), [scaled]);
    let (_, faults) = read(text, &requested(Some("prodution")));
    assert_eq!(faults[0].line("f"), "f:9:3: unknown environment `prodution`; did you mean `production`?");
}

#[test]
fn former_keys_are_equivalent() {
    for (form, new, old) in aliases::ALIASES {
        let required = if form == "health" { "command: x, " } else { "" };
        let file = |defaults: &str, keys: &str| {
            format!(
                "defaults: {{ {form}: {{ {defaults} }} }}\napps: {{ a: {{ cmd: x, {form}: {{ {required}{keys} }} }} }}"
            )
        };
        let expand = |defaults: &str, keys: &str| apps(&file(defaults, keys), &Overrides::default());
        let expect = expand("", &format!("{new}: 30"));
        assert_ne!(expect, expand("", ""));
        assert_eq!(expand("", &format!("{old}: 30")), expect);
        // Either name overrides or removes a default that uses the other.
        let same_key = aliases::ALIASES.into_iter().filter(|&(_, current, other)| current == new && other != old);
        for (default, own) in same_key.map(|(.., other)| (old, other)).chain([(old, new), (new, old)]) {
            assert_eq!(expand(&format!("{default}: 40"), &format!("{own}: 30")), expect);
            assert_eq!(expand(&format!("{default}: 40"), &format!("{own}: null")), expand("", ""));
        }
        let both = faults(&file("", &format!("{new}: 30, {old}: 30")));
        assert!(both[0].contains(&format!("`{old}` is the former name of `{new}`")), "{both:?}");
        assert!(schema().to_string().contains(&format!("\"^{old}$\"")), "{old}");
    }
}

#[test]
fn image_option_overrides_file() {
    let images = |images: &[(Option<&str>, &str)]| Overrides {
        images: images.iter().map(|it| (it.0.map(str::to_owned), it.1.to_owned())).collect(),
        ..Overrides::default()
    };
    let text = "apps: { a: { image: x }, b: { image: y } }";
    let two = apps(text, &images(&[(Some("b"), "y:2"), (Some("/a"), "x:2")]));
    assert_eq!([&two[0], &two[1]].map(|it| &it["container"]["docker"]["image"]), ["x:2", "y:2"]);
    assert_eq!(apps("{\"id\": \"a\"}", &images(&[(None, "x")]))[0]["container"]["docker"]["image"], "x");
    for (requested, expect) in [
        (
            images(&[(None, "x")]),
            "f: the image x is ambiguous: the file has 2 apps; write `--image APP=x`; the apps are /a, /b",
        ),
        (
            images(&[(Some("c"), "x")]),
            "f: no app named `c` for the image x; write `--image APP=x`; the apps are /a, /b",
        ),
    ] {
        assert_eq!(read(text, &requested).1[0].line("f"), expect);
    }
}

#[test]
fn accepts_api_output_as_app_file() {
    let app =
        json!({ "id": "/a", "cmd": "x", "version": "2026-11-21T05:19:52.000Z", "tasksRunning": 3, "deployments": [] });
    let expect = json!({ "id": "/a", "cmd": "x" });
    for printed in [json!({ "apps": [app] }), json!({ "app": app }), json!([app]), app] {
        assert_eq!(apps(&printed.to_string(), &Overrides::default()), std::slice::from_ref(&expect));
    }
}

#[test]
fn expands_jobs_and_release_commands() {
    check_app("job: true", &json!({ "labels": { "EKIDEN_JOB": "true" } }));
    check_app(
        "job: { schedule: 30 3 * * *, zone: Europe/Berlin, attempts: 3, timeout: 2h }",
        &json!({ "labels": {
            "EKIDEN_SCHEDULE": "30 3 * * *", "EKIDEN_TIME_ZONE": "Europe/Berlin", "EKIDEN_ATTEMPTS": "3",
            "EKIDEN_TIMEOUT": "7200", "EKIDEN_JOB": "true",
        } }),
    );
    let text = "
project: pay
apps:
  api:
    image: api:1
    instances: 3
    run: serve
    release: [./migrate, up]
    ports: { http: 8080 }
    health: /healthz
    env: { DB: db }
    labels: { team: pay }
    volumes:
      data: { path: /data, size: 1GiB }
      conf: { path: /conf, from: /srv/conf, readOnly: true }
    dependencies: [db]
";
    let requested = Overrides { images: vec![(Some("api".to_owned()), "api:2".to_owned())], ..Overrides::default() };
    let (apps, faults) = read(text, &requested);
    assert!(faults.is_empty(), "{faults:?}");
    assert!(apps.iter().all(|it| check(it).is_empty()));
    let [api, release] = &apps[..] else { panic!("{apps:?}") };
    assert_eq!(api.definition.to_json()["dependencies"], json!(["db", "/pay/api-release"]));
    assert_eq!(api.definition.to_json()["labels"], json!({ "team": "pay", "EKIDEN_RELEASE_EXEC": "./migrate up" }));
    assert_eq!(
        release.definition.to_json(),
        json!({
            "id": "/pay/api-release",
            "args": ["up"],
            "env": { "DB": "db" },
            "dependencies": ["db"],
            "networks": [{ "mode": "container/bridge" }],
            "container": {
                "type": "DOCKER",
                "docker": { "image": "api:2", "parameters": [{ "key": "entrypoint", "value": "./migrate" }] },
                "portMappings": [],
                "volumes": [{ "containerPath": "/conf", "hostPath": "/srv/conf", "mode": "RO" }],
            },
            "labels": { "EKIDEN_JOB": "true" },
        })
    );
}

#[test]
fn errors_have_position_and_suggestion() {
    for (text, expect) in [
        ("apps:\n  web:\n    instnaces: 3\n", "f:3:5: unknown field `instnaces`; did you mean `instances`?"),
        ("apps:\n  web:\n    health: { htpp: / }\n", "f:3:15: unknown field `htpp`; did you mean `http`?"),
        ("app:\n  web: {}\nproject: a\n", "f:1:1: unknown field `app`; did you mean `apps`?"),
        (
            "apps: { web: { image: x, container: { docker: { image: y } } } }",
            "f:1:16: `image` conflicts with `container.docker.image`; remove one of them",
        ),
        (
            "apps: { web: { image: x, ports: [80] } }",
            "f:1:33: `ports` must be a map of container ports by name; write `ports: { http: 8080 }`",
        ),
        ("apps: { web: { image: x, mem: 512M } }", "f:1:31: `512M` is ambiguous (1000 or 1024); write 512MiB"),
        ("apps: { web: { image: x, env: { A: } } }", "f:1:33: `A` has no value; write \"\" for an empty value"),
        (
            "use: { db: {} }\napps: { web: { image: x } }",
            "f:1:1: `use` is not supported here; set it on an app, or in `defaults`",
        ),
        (
            "id: /a\nuse: [db]\n",
            "f:2:6: `use` must be a map of services by name, but is a list; write `use: { db: postgres:17 }`",
        ),
        (
            "apps: { web: { image: x, preview: true } }",
            "f:1:26: `preview` is not supported here; use `ekiden preview up` to create a preview environment for a pull request",
        ),
        (
            "name: shop\nservices: { web: { image: x } }\n",
            "f:1:1: this looks like a Compose file; convert it with `ekiden init --from FILE`",
        ),
        ("apps: { web: { image: x, place: { max: 2 } } }", "f:1:40: `max` must be a map such as { rack: 2 }"),
        (
            "apps: { web: { image: x, restart: { backoff: 5m..1s } } }",
            "f:1:46: the maximum in `5m..1s` is less than the minimum; write a range such as 1s..5m",
        ),
        (
            "apps: { web: { image: x, health: { http: /, port: admin } } }",
            "f:1:51: unknown port `admin`; `ports` has none",
        ),
        (
            "apps: { web: { image: x, health: { interval: 5s } } }",
            "f:1:26: a health check must have exactly one of `http`, `https`, `tcp` and `command`; write `health: { http: /healthz }`",
        ),
        (
            "apps: { web: { image: x, volumes: { a: { path: /a } } } }",
            "f:1:37: `a` must have exactly one of `size`, `app`, `from`, `driver` and `secret`; `size` creates a persistent volume, `app` mounts that of another app, `from` mounts a host path, `driver` uses a Docker volume plugin, and `secret` mounts one of the app's `secrets`",
        ),
        (
            "apps: [{ id: /a }]\nid: /b\n",
            "f:1:1: this file defines a group, not apps; use `ekiden group update ID --file FILE` to apply a group definition",
        ),
        ("project: a\n", "f:1:1: the file defines no apps; write `apps: { web: { image: nginx } }`"),
        ("[]", "f:1:1: the list of apps is empty"),
        (
            "web",
            "f:1:1: expected apps, but the file contains a string; an app looks like { id: /demo/web, image: nginx, instances: 3 }",
        ),
        (
            "{\"cmd\": \"x\"}",
            "f:1:1: the app has no id; an app looks like { id: /demo/web, image: nginx, instances: 3 }",
        ),
        ("[{\"id\": \"/a\", \"cmd\": \"x\"}, {\"id\": \"a/\"}]", "f:1:28: /a is defined twice"),
        // Errors from server-side validation.
        (
            "apps: { web: { image: x, health: /healthz } }",
            "f:1:34: /healthChecks(0)/portIndex: no such port; define one, as in `ports: { http: 8080 }`",
        ),
        ("apps:\n  web:\n    image: x\n    cpus: -1\n", "f:4:5: /cpus: must be"),
        ("apps:\n  web:\n    image: x\n    instances: many\n", "f:4:5: /instances: expected a number"),
        ("apps:\n  web:\n    image: x\n    ports:\n      Http: 80\n", "f:5:7: /container/portMappings(0)/name: "),
        (
            "id: /a\ncmd: x\nfetch:\n  - uri: http://a/b\n    excutable: true\n",
            "f:5:5: /fetch(0)/excutable: unknown field, it has no effect; did you mean 'executable'?",
        ),
        ("id: /A\ncmd: x\n", "f:1:1: /id: "),
    ] {
        let faults = faults(text);
        assert!(faults.iter().any(|it| it.starts_with(expect)), "{text}\nexpected {expect}\nseen {faults:#?}");
    }
}

#[test]
fn documented_examples_are_valid() {
    let docs = include_str!("../../../docs/reference/app-file.md");
    let examples: Vec<&str> = docs.split("```yaml\n").skip(1).filter_map(|it| it.split("```").next()).collect();
    assert!(!examples.is_empty());
    for it in examples {
        assert_eq!(faults(it), [""; 0], "{it}");
    }
}

/// Asserts that a definition keeps its meaning when shortened and parsed again.
fn assert_round_trips(definition: &Value) {
    let definition = definition.as_object().unwrap();
    let Ok((meant, _)) = definition::check(definition) else { return };
    let mut short = shorten(definition).unwrap();
    let id = short.shift_remove("id").unwrap();
    let file = to_yaml(&json!({ "apps": { id.as_str().unwrap(): short } }));
    let (apps, faults) = read(&file, &Overrides::default());
    assert_eq!(faults, [], "{file}");
    let again = apps[0].definition.to_json();
    assert_eq!(definition::check(again.as_object().unwrap()).unwrap().0, meant, "{file}");
}

#[test]
fn all_test_definitions_round_trip_through_short_forms() {
    let definitions = wire::testing::definitions();
    assert!(definitions.len() > 500);
    definitions.iter().for_each(assert_round_trips);
}

#[test]
fn shortens_demo_definition() {
    let demo: Value = serde_json::from_str(include_str!("../../../deploy/demo/web.json")).unwrap();
    let short = shorten(demo.as_object().unwrap()).unwrap();
    let expect = "\
apps:
  /demo/web:
    image: ekiden-demo:1
    instances: 3
    cpus: 0.1
    mem: 32MiB
    ports: {http: 8080}
    health: {http: /health, interval: 1s, timeout: 1s, grace: 10s}
    env: {GREETING: hello from Ekiden}
    labels: {team: demo}
    update: {maxExtra: 34%}
    taskKillGracePeriodSeconds: 5
";
    let file = json!({ "apps": { "/demo/web": short.into_iter().skip(1).collect::<serde_json::Map<_, _>>() } });
    assert_eq!(to_yaml(&file), expect);
}
