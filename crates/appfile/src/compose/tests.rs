//! Table-driven tests of the Compose importer.

mod running;

use super::*;
use crate::input;
use serde_json::{Value, json};

/// Other files in the Compose file's directory, as name and content.
type Files<'a> = &'a [(&'a str, &'a str)];

pub(super) fn try_import(text: &str, files: Files<'_>, profiles: &[&str]) -> Result<Import, Vec<Diagnostic>> {
    let profiles: Vec<String> = profiles.iter().map(|it| (*it).to_owned()).collect();
    let around = ImportContext {
        file: "compose.yaml",
        dir: Path::new("/home/anna/shop"),
        output_dir: Path::new("/home/anna/shop"),
        name: None,
        profiles: &profiles,
        env_files: &[],
        secret_names: &[],
        plain_names: &[],
        import_command: "ekiden secret import --from compose.yaml",
        var: &|name| (name == "HOME").then(|| "/home/anna".to_owned()),
        read_tree: &|path| tree_at(path, files),
        read: &|path| {
            files.iter().find(|it| path.ends_with(it.0)).map(|it| it.1.into()).ok_or(ErrorKind::NotFound.into())
        },
    };
    import(text, &around)
}

/// Returns one of the files, or those in one of their directories.
fn tree_at(path: &Path, files: Files<'_>) -> io::Result<crate::files::Tree> {
    let mut tree = crate::files::Tree::new();
    for (name, content) in files {
        if let Ok(inside) = Path::new("/home/anna/shop").join(name).strip_prefix(path) {
            tree.insert(String::new(), wire::v2::MountedFile::directory());
            tree.insert(inside.display().to_string(), wire::v2::MountedFile::regular(content.as_bytes(), 0o644));
        }
    }
    if tree.is_empty() { Err(ErrorKind::NotFound.into()) } else { Ok(tree) }
}

/// Imports a Compose file and asserts that the resulting app file is valid.
#[track_caller]
pub(super) fn imported(text: &str, files: Files<'_>, profiles: &[&str]) -> Import {
    let import = try_import(text, files, profiles).unwrap_or_else(|faults| panic!("{faults:#?}\n{text}"));
    assert_eq!(import.diagnostics, [], "{}", import.text);
    import
}

/// Returns one line for each key that was not imported as is.
pub(super) fn remark_lines(import: &Import) -> Vec<String> {
    let output = import.remarks.iter().filter(|it| it.outcome != KeyOutcome::Imported);
    output.map(|it| format!("{}:{} {:?} {}: {}", it.at.line, it.at.column, it.outcome, it.key, it.message)).collect()
}

/// Returns the app file's definitions as `ekiden deploy` reads them.
pub(super) fn apps(import: &Import) -> Vec<Value> {
    crate::read(&import.text, &Overrides::default()).0.iter().map(|it| it.definition.to_json()).collect()
}

#[test]
fn imports_web_app_with_worker_and_database() {
    let import = imported(include_str!("testdata/shop.yaml"), &[(".env", "DB_PASSWORD=hush\nTAG=7\n")], &[]);
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/src/compose/testdata/shop.ekiden.yaml");
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(file, &import.text).unwrap();
    }
    assert_eq!(import.text, std::fs::read_to_string(file).unwrap());
    assert!(!import.text.contains("hush"), "values from .env must not be copied into the app file");
    assert_eq!(secrets(&import), ["database-url=postgres://app:hush@db:5432/app", "db-password=hush"]);
}

/// Each secret as `name=value`.
fn secrets(import: &Import) -> Vec<String> {
    let show = |it: &Secret| match &it.source {
        SecretSource::Text(text) => format!("{}={text}", it.name),
        other => format!("{}={other:?}", it.name),
    };
    import.secrets.iter().map(show).collect()
}

/// Compose keys that have no app file equivalent.
const UNSUPPORTED_KEYS: &str = "annotations blkio_config cap_add cgroup cgroup_parent cpu_count cpu_percent cpu_period cpu_quota \
    cpu_rt_period cpu_rt_runtime cpu_shares cpuset credential_spec device_cgroup_rules devices dns domainname external_links gpus \
    ipc isolation label_file mac_address mem_swappiness models network_mode oom_kill_disable pid post_start pre_stop \
    privileged provider security_opt storage_opt use_api_socket userns_mode uts";

#[test]
fn every_compose_key_is_imported_or_reported_with_its_line() {
    let text = include_str!("testdata/every_key.yaml");
    let import = imported(text, &[("all.env", "B=c\n")], &["tools"]);
    let mut left = Vec::new();
    for (line, number) in text.lines().zip(1..) {
        // The service's keys are the lines indented by four spaces.
        let Some(key) = line.strip_prefix("    ").filter(|it| !it.starts_with(' ')) else { continue };
        let key = key.split(':').next().unwrap();
        let way = format!("services.all.{key}");
        let is_of_it = |it: &&Remark| it.key == way || it.key.strip_prefix(&way).is_some_and(|it| it.starts_with('.'));
        let remarks: Vec<_> = import.remarks.iter().filter(is_of_it).collect();
        assert!(!remarks.is_empty() || key.starts_with("x-"), "no remark for `{key}`");
        for it in remarks.iter().filter(|it| it.key == way) {
            assert_eq!((it.at.line, it.at.column), (number, 5), "{key}");
            assert!(!it.message.contains("not a Compose key"), "{key}");
            assert_eq!(
                it.message.is_empty(),
                it.outcome == KeyOutcome::Imported,
                "`{key}` needs advice exactly if it is not imported as is"
            );
            left.extend((it.outcome >= KeyOutcome::Skipped).then_some(key));
        }
    }
    assert_eq!(left, UNSUPPORTED_KEYS.split_whitespace().collect::<Vec<_>>());
    // The app file lists the omitted keys in comments too.
    for key in left {
        assert!(import.text.contains(&format!("# `{key}` was skipped: ")), "{key}");
    }
}

#[test]
fn build_keeps_its_paths_and_no_confidential_value() {
    let text = "
services:
  web:
    build:
      context: ../app
      dockerfile: docker/Web
      target: web
      args: [V=1, SHA, 'NPM=$NPM_TOKEN']
      secrets: [key, { source: token, target: api }]
      network: host
secrets: { key: { file: ./key.pem }, token: { environment: API } }";
    let import = imported(text, &[(".env", "NPM_TOKEN=hush\n")], &[]);
    let expect = json!({
        "context": "../app", "dockerfile": "../app/docker/Web", "target": "web",
        "args": { "V": "1", "SHA": { "env": "SHA" }, "NPM": { "env": "NPM_TOKEN" } },
        "secrets": { "key": { "file": "key.pem" }, "api": { "env": "API" } },
    });
    assert_eq!(crate::parse(&import.text).unwrap().to_json()["apps"]["web"]["build"], expect);
    assert!(remark_lines(&import).iter().any(|it| it.contains("Skipped services.web.build.network")));
}

/// Imports a single service and compares the app, ignoring the fields that every app gets.
#[track_caller]
fn check(service: &str, expect: &Value) {
    let indented = service.replace('\n', "\n    ");
    let import = imported(&format!("services:\n  web:\n    image: x\n    {indented}\n"), &[], &[]);
    let mut app = apps(&import).remove(0);
    let fields = app.as_object_mut().unwrap();
    let labels = fields["labels"].as_object_mut().unwrap();
    assert_eq!(labels.shift_remove("EKIDEN_RUNTIME_ENV"), Some(json!("none")));
    if labels.is_empty() {
        fields.shift_remove("labels");
    }
    for name in ["id", "networks", "cpus", "mem", "resourceLimits"] {
        if expect.get(name).is_none() {
            fields.shift_remove(name);
        }
    }
    let container = fields["container"].as_object_mut().unwrap();
    let parameters = container["docker"].get("parameters").and_then(Value::as_array).into_iter().flatten();
    let parameters: Vec<String> = parameters
        .map(|it| format!("{}={}", it["key"].as_str().unwrap(), it["value"].as_str().unwrap()))
        .filter(|it| it != "hostname=web")
        .collect();
    let mut seen = json!({});
    if !parameters.is_empty() {
        seen["parameters"] = json!(parameters);
    }
    for name in ["portMappings", "volumes"] {
        if let Some(it) = container.get(name).filter(|it| *it != &json!([])) {
            seen[name] = it.clone();
        }
    }
    fields.shift_remove("container");
    seen.as_object_mut().unwrap().extend(fields.clone());
    assert_eq!(&seen, expect, "{service}\n{}", import.text);
}

#[test]
fn keys_keep_their_compose_meaning() {
    check("command: serve --name 'a b' $$HOME", &json!({ "args": ["serve", "--name", "a b", "$HOME"] }));
    check(
        "entrypoint: [sh, -c]\ncommand: [serve 1]",
        &json!({ "parameters": ["entrypoint=sh"], "args": ["-c", "serve 1"] }),
    );
    check("environment: [A=b=c, NO=no]", &json!({ "env": { "A": "b=c", "NO": "no" } }));
    check("environment: { V: 1.10, ON: true }", &json!({ "env": { "V": "1.1", "ON": "true" } }));
    check("mem_limit: 1g\ncpus: 0.5", &json!({ "mem": 1024, "cpus": 0.5 }));
    check(
        "stop_grace_period: 1m30s\nuser: 1000:1000",
        &json!({ "taskKillGracePeriodSeconds": 90, "user": "1000:1000" }),
    );
    check("labels: [traefik.enable=true]", &json!({ "labels": { "traefik.enable": "true" } }));
    check("shm_size: 64mb\nread_only: true\ninit: false", &json!({ "parameters": ["shm-size=64m", "read-only=true"] }));
    check(
        "network_mode: bridge\nports: [80]",
        &json!({
            "portMappings": [{ "name": "http", "containerPort": 80, "hostPort": 0 }],
            "networks": [{ "mode": "container/bridge" }],
        }),
    );
    check(
        "container_name: Web_1\nhostname: www\nnetworks: { default: { aliases: [web, api.local] } }",
        &json!({ "parameters": ["hostname=www"], "labels": { "EKIDEN_SERVICE_ALIASES": "api.local,web_1,www" } }),
    );
    let private = json!({ "EKIDEN_PUBLISH": "false" });
    let port = |name: &str, port: u16| json!({ "name": name, "containerPort": port, "hostPort": 0 });
    check(
        "ports: ['80:8080', '127.0.0.1:5432:5432', '[::1]:53:53/udp']",
        &json!({
            "portMappings": [
                port("http", 8080), { "name": "port-5432", "containerPort": 5432, "labels": private },
                { "name": "port-53", "containerPort": 53, "protocol": "udp", "labels": private },
            ],
        }),
    );
    check(
        "ports: [{ target: 80, published: 8080, name: web }, 3000-3001]\nenvironment: { PORT: 1 }",
        &json!({
            "portMappings": [port("web", 80), port("http", 3000), port("port-3001", 3001)], "env": { "PORT": "1" },
        }),
    );
    check("healthcheck: { test: [NONE] }", &json!({}));
    check(
        "volumes: ['/srv/a:/a:ro', '~/b:/b', '/scratch']",
        &json!({ "volumes": [
        { "containerPath": "/a", "hostPath": "/srv/a", "mode": "RO" },
        { "containerPath": "/b", "hostPath": "/home/anna/b", "mode": "RW" },
    ] }),
    );
    check("deploy: { mode: global }", &json!({ "instances": 1, "constraints": [["hostname", "UNIQUE"]] }));
    check(
        "deploy:\n  replicas: 4\n  update_config: { parallelism: 2, failure_action: rollback }\n  placement: { constraints: [node.hostname != a] }",
        &json!({
            "instances": 4, "upgradeStrategy": { "minimumHealthCapacity": 0.5, "maximumOverCapacity": 0 },
            "labels": { "EKIDEN_DEPLOYMENT_ROLLBACK": "true" }, "constraints": [["hostname", "UNLIKE", "a"]],
        }),
    );
}

#[test]
fn resolves_anchors_extends_and_env_files() {
    let text = "
x-common: &common { environment: { A: 1, B: 1 }, restart: always }
services:
  base: { <<: *common, image: base, command: serve, ports: [80] }
  web:
    extends: { service: base }
    env_file: [{ path: web.env }, { path: gone.env, required: false }]
    environment: [B=2, GONE]
    image: web
";
    let import = imported(text, &[("web.env", "A=3\nC=3\nAPI_TOKEN=hush\n")], &[]);
    let web = apps(&import).remove(1);
    assert_eq!(web["container"]["docker"]["image"], "web");
    assert_eq!(web["args"], json!(["serve"]));
    let token = json!({ "secret": "api-token" });
    assert_eq!(web["env"], json!({ "A": "1", "C": { "secret": "c" }, "API_TOKEN": token, "B": "2" }));
    assert_eq!(secrets(&import), ["api-token=hush", "c=3"]);
}

#[test]
fn reports_skipped_services_with_reason() {
    let text = "
services:
  web:
    image: web
    labels: ['build=$BUILD']
    depends_on: { migrate: { condition: service_completed_successfully }, db: { condition: service_started } }
  migrate: { image: web, command: migrate }
  db: { image: db, environment: { POSTGRES_PASSWORD: example } }
  admin: { image: admin, profiles: [tools] }
";
    let import = imported(text, &[], &[]);
    let output = remark_lines(&import);
    for expect in [
        "5:14 Differs services.web.labels.0: `BUILD` is not set",
        "8:35 Differs services.db.environment.POSTGRES_PASSWORD: `POSTGRES_PASSWORD` is in plain text",
        "9:3 Skipped services.admin: it belongs to the profile tools; use `--profile tools` to import it",
    ] {
        assert!(output.iter().any(|it| it.starts_with(expect)), "expected {expect}\nseen {output:#?}");
    }
    let apps = apps(&import);
    assert_eq!(apps.iter().map(|it| &it["id"]).collect::<Vec<_>>(), ["/shop/web", "/shop/migrate", "/shop/db"]);
    assert_eq!(json!([apps[0]["dependencies"], apps[0]["labels"]["EKIDEN_STARTS_AFTER"]]), json!([["migrate"], "db"]));
    assert_eq!(apps[1]["labels"]["EKIDEN_JOB"], "true", "a service that others wait on to complete becomes a job");
    for profile in ["tools", "*"] {
        assert_eq!(imported(text, &[], &[profile]).n_apps, 4);
    }
}

#[test]
fn rejects_invalid_files_with_position() {
    for (text, expect) in [
        ("services: { web: { image: '${TAG:?name one}' } }", "f:1:27: TAG is not set: name one"),
        (
            "web: { image: x }",
            "f:1:1: the file defines no services; a Compose file looks like `services: { web: { image: nginx } }`",
        ),
        ("services: [", "f:"),
    ] {
        let faults = try_import(text, &[], &[]).unwrap_err();
        assert!(faults[0].line("f").starts_with(expect), "{faults:#?}");
    }
}

#[test]
fn unusual_forms_are_read_like_compose() {
    check("entrypoint: ''\ncommand: sleep 1", &json!({ "parameters": ["entrypoint=sleep"], "args": ["1"] }));
    check("tty: yes\ninit: 'On'\nread_only: N", &json!({ "parameters": ["init=true"], "tty": true }));
    check("labels: ['a:b=c', d]", &json!({ "labels": { "a:b": "c", "d": "" } }));
    check("extra_hosts: ['a=[::1]', 'b:::2']", &json!({ "parameters": ["add-host=a:::1", "add-host=b:::2"] }));
    check("mem_limit: 0\nuser: ''\nports: !reset [80]", &json!({}));
    check(
        "volumes: ['/a:/x:ro', '/b:/x/:ro,rw']",
        &json!({ "volumes": [{ "containerPath": "/x/", "hostPath": "/b", "mode": "RW" }] }),
    );
    for value in ["a\n\n", " a\nb", "\n", "a\r\n# b\n", "\u{85}\u{7f}", "a \n", "null", "- a: b"] {
        let yaml = json!(value).to_string().replace('\u{85}', "\\N").replace('\u{7f}', "\\x7f");
        check(&format!("environment: {{ V: {yaml} }}"), &json!({ "env": { "V": value } }));
    }
}

#[test]
fn differences_are_reported_with_their_line() {
    for (key, expected) in [
        ("command: migrate && serve", "from the first unquoted `&`"),
        ("command: echo\u{a0}a", "a no-break space"),
        ("command: echo 'a", "balanced quotes"),
        ("entrypoint: []", "the image's entrypoint is not cleared"),
        ("environment: { V: 1.10 }", "reads the unquoted `1.10` as `1.1`"),
        ("environment: [{ A: b }]", "expected `NAME: value`"),
        ("labels: { a: [b] }", "expected `NAME: value`"),
        ("tty: maybe", "invalid value `maybe`"),
        ("healthcheck: { interval: 5s }", "it has no `test`"),
        ("stop_grace_period: 1.5s", "rounded up to 2s"),
        ("volumes: ['/a:/a:z']", "the mount option `z` is dropped"),
        ("env_file: gone.env", "gone.env does not exist"),
    ] {
        let output = remark_lines(&imported(&format!("services:\n  web:\n    image: x\n    {key}\n"), &[], &[]));
        assert!(output.iter().any(|it| it.starts_with("4:") && it.contains(expected)), "{key}: {output:#?}");
    }
}

#[test]
fn only_what_a_service_needs_blocks_the_import() {
    for (key, is_blocked) in [
        ("privileged: true", true),
        ("privileged: false", false),
        ("cap_add: [NET_ADMIN]", true),
        ("cap_add: [cap_chown, SYS_NICE]", false),
        ("devices: [{ source: /dev/dri, target: /dev/dri }]", true),
        ("devices: []", false),
        ("security_opt: ['seccomp=unconfined']", true),
        ("security_opt: ['no-new-privileges:true', 'label:disable']", false),
        ("pid: host", true),
        ("ipc: 'service:db'", true),
        ("ipc: shareable", false),
        ("network_mode: 'service:vpn'", true),
        ("network_mode: none", false),
        ("gpus: all", true),
        ("runtime: nvidia", true),
        ("runtime: runc", false),
        ("volumes: ['/var/run/docker.sock:/var/run/docker.sock']", true),
        ("env_file: gone.env", true),
        ("extends: { file: base.yaml, service: web }", true),
        ("ports: ['10000-20000:10000-20000/udp']", true),
        ("cpu_shares: 73", false),
    ] {
        let blockers = imported(&format!("services:\n  web:\n    image: x\n    {key}\n"), &[], &[]).blockers();
        assert_eq!(blockers.iter().map(|it| it.at.line).collect::<Vec<_>>(), vec![4; is_blocked.into()], "{key}");
    }
}

#[test]
fn capabilities_that_are_added_again_are_not_dropped() {
    let kept = "CHOWN, DAC_OVERRIDE, FOWNER, FSETID, KILL, NET_BIND_SERVICE, SETGID, SETPCAP, SETUID, CAP_SETFCAP";
    check(
        &format!("cap_drop: [all]\ncap_add: [{kept}]"),
        &json!({ "parameters": ["cap-drop=AUDIT_WRITE", "cap-drop=MKNOD", "cap-drop=SYS_CHROOT"] }),
    );
    check("cap_drop: [ALL]", &json!({ "parameters": ["cap-drop=ALL"] }));
}

#[test]
fn extends_honors_reset_and_override() {
    let text = "
services:
  base: { image: x, user: u, tty: true, environment: { A: a, B: b }, labels: { a: b } }
  web: { extends: base, user: null, tty: !reset null, environment: { A: !reset null }, labels: !override { c: d } }
";
    let web = apps(&imported(text, &[(".env", "A=outside")], &[])).remove(1);
    let seen = json!([web["user"], web["tty"], web["env"], web["labels"]]);
    assert_eq!(
        seen,
        json!(["u", null, { "B": "b" }, { "c": "d", "EKIDEN_RUNTIME_ENV": "none", "EKIDEN_REQUIRE_SERVICE_NAMES": "true" }])
    );
}

#[test]
fn different_values_never_share_a_secret() {
    let text = "
services:
  a: { image: x, env_file: a.env, secrets: [db_password], configs: [db_password] }
  b: { image: x, env_file: b.env }
  c: { image: x, env_file: a.env }
secrets: { db_password: { environment: OTHER } }
configs: { db_password: { content: 'x${OTHER}' } }
";
    let import = imported(text, &[(".env", "OTHER=o"), ("a.env", "DB_PASSWORD=a"), ("b.env", "DB_PASSWORD=b")], &[]);
    assert_eq!(secrets(&import), ["a-db-password=xo", "a-db-password-3=a", "b-db-password=b", "db-password=o"]);
    let used: Vec<Value> = apps(&import).iter().map(|it| it["env"]["DB_PASSWORD"]["secret"].clone()).collect();
    assert_eq!(used, ["a-db-password-3", "b-db-password", "a-db-password-3"]);
}

#[test]
fn reports_every_external_value_copied_to_the_app_file() {
    let dotenv = [(".env", "DB_PASSWORD=hush\nDERIVED=x${DB_PASSWORD}\nPLAIN=hush\n"), ("web.env", "V=$DERIVED")];
    for key in [
        "user: $V",
        "command: [run, $V]",
        "entrypoint: run $V",
        "labels: [a=$V]",
        "healthcheck: { test: [CMD, $V] }",
        "logging: { options: { a: $V } }",
        "volumes: ['/$V:/a']",
        "cap_add: [$V]",
        "deploy: { labels: { a: $V } }",
    ] {
        for name in ["DB_PASSWORD", "DERIVED", "PLAIN"] {
            let text = format!("services:\n  web:\n    image: x\n    {}\n", key.replace("$V", &format!("${name}")));
            let import = imported(&text, &dotenv, &[]);
            let has_remark =
                remark_lines(&import).iter().any(|it| it.contains(&format!("`{name}` from .env is copied")));
            let is_listed = import.copied.get(".env").is_some_and(|it| it.contains(name));
            assert_eq!((has_remark, is_listed), (name != "PLAIN", name == "PLAIN"), "{name} in {key}");
        }
    }
    let import = imported("services: { web: { image: x, env_file: web.env, environment: [DERIVED] } }", &dotenv, &[]);
    assert_eq!(secrets(&import), ["derived=xhush", "v=xhush"]);
    assert!(!import.text.contains("hush"));
}

/// Repeats a line, with `#` replaced by its number and `%` by the number before it.
fn numbered(count: usize, line: &str) -> String {
    (1..=count).map(|it| line.replace('#', &it.to_string()).replace('%', &(it - 1).to_string())).collect()
}

#[test]
fn exceeding_a_limit_is_a_plain_error() {
    let aliases = numbered(9, "a#: &a# [*a%, *a%, *a%, *a%, *a%, *a%, *a%, *a%]\n");
    for (text, expected) in [
        (format!("a: {}{}", "[".repeat(64), "]".repeat(64)), input::too_deep("lists and maps")),
        (format!("a: {}", "[".repeat(20_000)), input::too_deep("lists and maps")),
        (format!("a0: &a0 x\n{}", numbered(70, "a#: &a# [*a%]\n")), input::too_deep("lists and maps")),
        (format!("a0: &a0 x\n{aliases}"), input::too_many_values()),
        (format!("a0: &a0 {}\n{aliases}", "x".repeat(10_000)), input::too_much_text()),
        (
            format!("services:\n  s0: {{ image: x }}\n{}", numbered(70, "  s#: { extends: s% }\n")),
            input::too_deep("`extends` references"),
        ),
    ] {
        assert_eq!(try_import(&text, &[], &[]).unwrap_err()[0].message, expected);
    }
}

#[test]
fn work_grows_linearly_with_the_number_of_services() {
    let measure = |count| {
        let service = "  s#: { extends: s0, volumes: ['v#:/a', 'all:/b'], secrets: [k#], \
                       depends_on: { s%: { condition: service_started } } }\n";
        let text = format!(
            "services:\n  s0: {{ image: x }}\n{}volumes:\n{}secrets:\n{}",
            numbered(count, service),
            numbered(count, "  v#:\n"),
            numbered(count, "  k#: { file: k }\n")
        );
        let mut size = 0;
        (Node::count_visits(|| size = imported(&text, &[], &[]).text.len()), size)
    };
    let (small, large) = (measure(20), measure(200));
    assert!(large.0 < 11 * small.0, "map entries visited: {} and {}", small.0, large.0);
    assert!(large.1 < 11 * small.1, "size of the app file: {} and {}", small.1, large.1);
}
