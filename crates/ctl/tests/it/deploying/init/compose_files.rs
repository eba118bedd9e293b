//! Compose projects as users write them, through `ekiden init --from` and `ekiden secret import`.

use crate::fake::wire::V2;
use crate::fake::{FakeServer, User, check};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use std::fs;
use tempfile::TempDir;

/// A project in a directory named `shop`.
struct Project {
    _dir: TempDir,
    user: User,
}

impl Project {
    fn new(compose: &str) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let user = User { dir: dir.path().join("shop"), ..User::default() };
        fs::create_dir(&user.dir).unwrap();
        Self { _dir: dir, user }.with("compose.yaml", compose)
    }

    /// A project whose only service has these keys.
    fn service(keys: &str) -> Self {
        Self::new(&format!("services:\n  web:\n    image: bb:${{TAG:-1}}\n    {}\n", keys.replace('\n', "\n    ")))
    }

    fn with(self, file: &str, content: impl AsRef<[u8]>) -> Self {
        fs::write(self.user.dir.join(file), content).unwrap();
        self
    }

    async fn run(&self, line: &str) -> String {
        self.user.run("", line).await
    }

    /// Imports the project and validates the result. Returns the messages and the app file's apps.
    async fn init(&self, options: &str) -> (String, Value) {
        let seen = self.run(&format!("init --from compose.yaml {options}")).await;
        let validated = self.run("validate").await;
        assert!(seen.ends_with("-- exit 0\n") && validated.ends_with("-- exit 0\n"), "{seen}{validated}");
        let text = fs::read_to_string(self.user.dir.join("ekiden.yaml")).unwrap();
        (seen, serde_saphyr::from_str::<Value>(&text).unwrap()["apps"].take())
    }

    /// Runs `secret import` against a cluster that accepts `paths`. Returns the output and each `path=value` that was sent.
    async fn import(&self, options: &str, existing: &[&str], paths: &[&str]) -> (String, Vec<String>) {
        let secret = |path: &&str| json!({ "path": path, "version": V2, "by": "anna", "users": [] });
        let list = json!({ "secrets": existing.iter().map(secret).collect::<Vec<_>>() });
        let fake = FakeServer::new().on("GET /v3/secrets", 200, list);
        let fake = paths.iter().fold(fake, |fake, it| fake.on(&format!("PUT /v3/secrets{it}"), 200, secret(it)));
        let seen = fake.run_as(&self.user, &format!("secret import --from compose.yaml {options}")).await;
        let sent = |change: &String| {
            let (path, body) = change.strip_prefix("PUT /v3/secrets").unwrap().split_once(' ').unwrap();
            let value = STANDARD.decode(serde_json::from_str::<Value>(body).unwrap()["base64"].as_str().unwrap());
            format!("{path}={}", String::from_utf8(value.unwrap()).unwrap())
        };
        (seen, fake.changes().iter().map(sent).collect())
    }

    /// Checks that `secret import` succeeds and sends exactly these `path=value` pairs.
    async fn check_secrets(&self, options: &str, expected: &[&str]) {
        let paths: Vec<&str> = expected.iter().map(|it| it.split_once('=').unwrap().0).collect();
        let (seen, sent) = self.import(options, &[], &paths).await;
        assert!(seen.ends_with("-- exit 0\n") && !seen.contains("hush"), "{seen}");
        assert_eq!(sent, expected);
    }
}

#[track_caller]
fn assert_has(seen: &str, expected: &str) {
    assert!(seen.contains(expected), "expected {expected:?} in:\n{seen}");
}

#[tokio::test]
async fn secrets_come_from_lists_aliases_and_multi_line_values() {
    let compose = "\
x-common: &common
  environment: { MODE: queue, DB_PASSWORD: '${DB_PASSWORD}', API_TOKEN: '${API_TOKEN}' }
services:
  alias: { <<: *common, image: bb:1 }
  list: { image: bb:1, environment: ['DB_PASSWORD=${DB_PASSWORD}'] }
  lines:
    image: bb:1
    environment:
      CONFIG: |
        user: app
        password: ${DB_PASSWORD}
";
    let project = Project::new(compose).with(".env", "DB_PASSWORD=hush\nAPI_TOKEN=other\n");
    let (seen, apps) = project.init("").await;
    assert_has(&seen, "set its secrets first:\n  ekiden secret import --from compose.yaml\n");
    let (password, token) = (json!({ "secret": "db-password" }), json!({ "secret": "api-token" }));
    assert_eq!(apps["alias"]["env"], json!({ "MODE": "queue", "DB_PASSWORD": password, "API_TOKEN": token }));
    assert_eq!(apps["list"]["env"], json!({ "DB_PASSWORD": password }));
    let expected = ["/shop/api-token=other", "/shop/config=user: app\npassword: hush\n", "/shop/db-password=hush"];
    project.check_secrets("", &expected).await;
    check(
        &project.run("secret import --from compose.yaml --dry-run").await,
        "
-- stdout
SECRET             SOURCE                RESULT
/shop/api-token    variable API_TOKEN    would be set
/shop/config       variable CONFIG       would be set
/shop/db-password  variable DB_PASSWORD  would be set
-- exit 0
",
    );
}

#[tokio::test]
async fn dotenv_is_not_read_by_a_shell() {
    let project = Project::service("environment: [A_PASSWORD, B_PASSWORD, C_PASSWORD]")
        .with(".env", "A_PASSWORD=one;echo executed\nB_PASSWORD=two&three\nC_PASSWORD = four\n");
    let expected = ["/shop/a-password=one;echo executed", "/shop/b-password=two&three", "/shop/c-password=four"];
    project.check_secrets("", &expected).await;
}

#[tokio::test]
async fn passwords_become_secrets_or_are_announced() {
    let keys = "healthcheck: { test: [CMD, check, $DB_PASSWORD] }\nlabels: { auth: 'admin:$DB_PASSWORD' }\n\
                environment: [PGPASSWORD, APP_KEY, MYSQL_PWD, PIN, LEVEL]";
    let dotenv = "DB_PASSWORD=hush1\nPGPASSWORD=hush2\nAPP_KEY=hush3\nMYSQL_PWD=hush4\nPIN=hush5\nLEVEL=info\n";
    let project = Project::service(keys).with(".env", dotenv);
    assert_has(
        &project.init("--plain LEVEL,PIN").await.0,
        "values from .env are copied to the app file in plain text: LEVEL, PIN;",
    );
    let (seen, apps) = project.init("--force --secret PIN").await;
    assert_has(&seen, "4:39: services.web.healthcheck.test.2: the value of `DB_PASSWORD` from .env is copied");
    assert_has(&seen, "services.web.labels.auth: the value of `DB_PASSWORD` from .env is copied");
    assert_has(&seen, "  ekiden secret import --from compose.yaml --secret PIN\n");
    assert!(!apps["web"]["env"].to_string().contains("hush") && !seen.contains("hush"), "{apps}{seen}");
    let expected = [
        "/shop/app-key=hush3",
        "/shop/level=info",
        "/shop/mysql-pwd=hush4",
        "/shop/pgpassword=hush2",
        "/shop/pin=hush5",
    ];
    project.check_secrets("--secret PIN", &expected).await;
}

#[tokio::test]
async fn commands_and_dollar_signs_are_read_like_compose() {
    for (keys, expected) in [
        (r#"command: sh -c "echo \'a b\'""#, json!(["sh", "-c", "echo 'a b'"])),
        ("command: 'serve --color #fff --port 80'", json!(["serve", "--color", "#fff", "--port", "80"])),
        (r#"command: sh -c "echo $(date)" ^a.*$"#, json!(["sh", "-c", "echo $(date)", "^a.*$"])),
    ] {
        assert_eq!(Project::service(keys).init("").await.1["web"]["run"], expected);
    }
    let (_, apps) = Project::service("entrypoint: []\ncommand: [sleep, '60']").init("").await;
    assert_eq!(apps["web"]["container"]["docker"]["parameters"][0], json!({ "key": "entrypoint", "value": "sleep" }));
    assert_eq!(apps["web"]["run"], json!(["60"]));
}

#[tokio::test]
async fn env_files_are_read_in_the_forms_that_compose_accepts() {
    for dotenv in [&b"# f\xfcr alle\nTAG=2\n"[..], b"TAG: 2\n", b"\xef\xbb\xbfexport TAG=\"2\"\r\n"] {
        assert_eq!(Project::service("").with(".env", dotenv).init("").await.1["web"]["image"], "bb:2");
    }
    let project = Project::service("env_file: web.env").with("web.env", "discovery.type=single-node\nLEVEL=info\n");
    assert_eq!(
        project.init("--plain discovery.type,LEVEL").await.1["web"]["env"],
        json!({ "discovery.type": "single-node", "LEVEL": "info" })
    );

    let project = Project::service("").with(".env", b"A=1\nTAG=f\xfcr\n").with("prod.env", "TAG=3");
    let seen = project.run("init --from compose.yaml").await;
    assert!(seen.contains(".env:2: this line is not UTF-8") && seen.ends_with("-- exit 65\n"), "{seen}");
    assert_eq!(project.init("--env-file prod.env").await.1["web"]["image"], "bb:3");
}

#[tokio::test]
async fn the_environment_wins_over_dotenv_even_when_empty() {
    let mut project = Project::service("").with(".env", "TAG=2");
    project.user.vars = vec![("TAG", String::new())];
    assert_eq!(project.init("").await.1["web"]["image"], "bb:1");
}

#[tokio::test]
async fn differences_from_compose_are_named() {
    for (keys, expected) in [
        ("ports: ['10.0.0.5:5432:5432']", "the address 10.0.0.5 is dropped"),
        ("ports: ['2222:22', '8080:3000']", "Ekiden itself listens on port 8080"),
        ("healthcheck: { test: [CMD-SHELL, test, -f, /tmp/ok] }", "`CMD-SHELL` takes one line"),
    ] {
        assert_has(&Project::service(keys).init("").await.0, expected);
    }
    for file in ["compose.override.yml", "docker-compose.override.yaml"] {
        assert_has(&Project::service("").with(file, "").init("").await.0, &format!("{file} is not read"));
    }
}

#[tokio::test]
async fn the_project_name_is_chosen_like_compose() {
    let project = Project::service("environment: [PROJECT=$COMPOSE_PROJECT_NAME]");
    assert_eq!(project.init("").await.1["web"]["env"]["PROJECT"], "shop");
    let project = project.with(".env", "COMPOSE_PROJECT_NAME=store");
    assert_eq!(project.init("--force").await.1["web"]["env"]["PROJECT"], "store");
    assert_has(&project.run("validate").await, "/store/web");
}

#[tokio::test]
async fn a_hundred_services_can_share_an_anchor() {
    let services = (0..100).map(|it| format!("  s{it}: {{ image: 'bb:1', logging: *log }}\n"));
    let compose = services.fold("x-log: &log { driver: json-file }\nservices:\n".to_owned(), |all, it| all + &it);
    assert_has(&Project::new(&compose).init("").await.0, "with 100 apps");
}

const FILES: &str = "\
services:
  web: { image: 'bb:1', env_file: my vars.env, secrets: [key] }
secrets:
  key: { file: ./my key.txt }
";

#[tokio::test]
async fn secrets_go_to_the_group_that_the_app_file_names() {
    let project = Project::new(FILES).with("my vars.env", "DB_PASSWORD=x").with("my key.txt", "k\n");
    assert_has(&project.init("--name it's").await.0, r"ekiden secret import --from compose.yaml --name 'it'\''s'");
    project.check_secrets("", &["/it-s/db-password=x", "/it-s/key=k\n"]).await;
}

#[tokio::test]
async fn nothing_is_set_if_a_value_is_unusable() {
    let project = || Project::new(FILES).with("my vars.env", "DB_PASSWORD=x");
    for (project, expected) in [
        (Project::new(FILES).with("my key.txt", "k"), "my vars.env does not exist"),
        (project(), "/shop/key: cannot read"),
        (project().with("my key.txt", ""), "the value is empty"),
        (project().with("my key.txt", "k".repeat(65_537)), "the limit is 65536"),
    ] {
        let (seen, sent) = project.import("", &[], &[]).await;
        assert!(seen.contains(expected) && seen.contains("no secret was set") && sent.is_empty(), "{seen}");
        assert!(!seen.ends_with("-- exit 0\n"), "{seen}");
    }
    let (seen, sent) = project().import("", &["/shop/key"], &["/shop/db-password"]).await;
    assert!(seen.contains("skipped: cannot read") && seen.ends_with("-- exit 0\n"), "{seen}");
    assert_eq!(sent, ["/shop/db-password=x"]);
}

#[tokio::test]
async fn import_fails_while_the_app_file_needs_more_secrets() {
    let compose = "\
services: { web: { image: 'bb:1', environment: [A_TOKEN, B_TOKEN], secrets: [key] } }
secrets: { key: { external: true } }
";
    let project = Project::new(compose).with(".env", "A_TOKEN=a\nB_TOKEN=b");
    project.init("").await;
    let (seen, sent) = project.with(".env", "A_TOKEN=a").import("", &[], &["/shop/a-token"]).await;
    assert_eq!(sent, ["/shop/a-token=a"]);
    assert_has(&seen, "  ekiden secret set /shop/b-token\n  ekiden secret set /shop/key\n");
    assert!(seen.ends_with("-- exit 66\n"), "{seen}");
}

#[tokio::test]
async fn oversized_and_undecodable_files_are_rejected_plainly() {
    let nested = format!("command: \"{}x{}\"", "${A:-".repeat(20_000), "}".repeat(20_000));
    let with = |content: Vec<u8>| Project::service("").with("compose.yaml", &content).with("ekiden.yaml", content);
    let seen = Project::service(&nested).run("init --from compose.yaml").await;
    assert!(seen.contains("deeper than the limit of 64") && seen.ends_with("-- exit 65\n"), "{seen}");
    for (project, expected) in [
        (with(vec![b'#'; (16 << 20) + 1]), "larger than the limit of 16 MiB"),
        (with(b"a: 1\nb: f\xfcr\n".to_vec()), ".yaml:2\n"),
        (with("a:\u{a0} 1\nb:\n  c: d\n".into()), "no-break space"),
    ] {
        for command in ["init --from compose.yaml --dry-run", "validate"] {
            let seen = project.run(command).await;
            assert!(seen.contains(expected) && seen.ends_with("-- exit 65\n"), "{seen}");
        }
    }
}
