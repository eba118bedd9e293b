//! The conversions for the web UI.

use super::*;
use serde_json::json;
use wire::v3::ReleaseContent;

fn read(text: &str) -> Expansion {
    app_file(&AppFileRequest { text: text.to_owned(), ..AppFileRequest::default() })
}

fn write(app: &Map<String, Value>) -> String {
    definition(&SingleDefinition { app: app.clone() }).text.unwrap()
}

fn messages(found: &[FileDiagnostic]) -> Vec<String> {
    found.iter().map(|it| format!("{}:{} {}", it.line, it.column, it.message)).collect()
}

const WEB: &str = "\
project: shop
apps:
  web:
    image: web:1
    mem: 1GiB
    ports: { http: 8080 }
    health: { http: /healthz }
    env: { RELEASE: 1.10, NO: no, PEM: \"a\\r\\nb\\n\" }
";

#[test]
fn definition_survives_a_round_trip_through_an_app_file() {
    let stored = read(WEB).definitions.remove(0);
    assert_eq!(stored["env"], json!({ "RELEASE": "1.10", "NO": "no", "PEM": "a\r\nb\n" }));
    let mut served = stored.clone();
    served.insert("tasksRunning".to_owned(), json!(1));
    let text = write(&served);
    assert!(text.starts_with("version: 2\nproject: shop\napps:\n  web:\n") && text.contains("mem: 1GiB"), "{text}");
    assert_eq!(read(&text).definitions, [stored]);
}

#[test]
fn large_definition_keeps_marathon_fields() {
    let mut stored = read(WEB).definitions.remove(0);
    stored["env"] = (0..1000).map(|n| (format!("V{n}"), json!("1"))).collect();
    let text = write(&stored);
    assert!(text.contains("portMappings:"), "{text}");
    assert_eq!(read(&text).definitions[0]["env"], stored["env"]);
}

#[test]
fn errors_have_positions_and_withhold_the_request() {
    let misspelled = WEB.replace("mem: 1GiB", "instnaces: 2");
    let found = read(&misspelled);
    assert_eq!(messages(&found.errors), ["5:5 unknown field `instnaces`; did you mean `instances`?"]);
    assert_eq!(found.request, None);
    let lenient = app_file(&AppFileRequest { text: misspelled, lenient: true, environment: None });
    assert!(lenient.request.is_some() && lenient.errors.is_empty() && !lenient.warnings.is_empty(), "{lenient:?}");

    for (text, line) in [(WEB.replace("mem: 1GiB", "cpus: -1"), 5), (WEB.replace("mem: 1GiB", "build: /etc"), 5)] {
        let found = read(&text);
        assert_eq!((found.request, found.errors[0].line), (None, line), "{text}");
    }
    for text in ["", "apps: [", "3"] {
        let found = read(text);
        assert!(found.request.is_none() && !found.errors.is_empty(), "{text}");
    }
}

#[test]
fn rejects_defaults_that_multiply_beyond_the_limit() {
    let apps = |n: usize| (0..n).map(|n| (format!("a{n}"), json!({}))).collect::<Value>();
    let defaults = json!({ "image": "web:1", "env": { "A": "x".repeat(10_000) } });
    let found = read(&json!({ "defaults": defaults, "apps": apps(500) }).to_string());
    assert_eq!(
        messages(&found.errors),
        ["0:0 the file expands to more than 4 MiB; use the CLI, which has higher limits"]
    );
    let file = json!({ "apps": apps(1), "environments": { "live": { "defaults": defaults, "apps": apps(1001) } } });
    let content = ReleaseContent { file: file.to_string(), ..ReleaseContent::default() };
    let found = release(&PromotionRequest { content, environment: "live".to_owned() });
    assert!(found.errors[0].message.starts_with("the file has more than 1000 apps"), "{found:?}");
    let found = read(&json!({ "id": "/web", "image": "web:1", "use": apps(1001) }).to_string());
    assert!(found.errors[0].message.starts_with("the file has more than 1000 apps or services"), "{found:?}");
}

#[test]
fn release_gets_its_images_and_the_overrides_of_the_environment() {
    let file = format!("{WEB}environments:\n  live: {{ project: live, apps: {{ web: {{ instances: 3 }} }} }}\n");
    let content =
        ReleaseContent { file, images: [("web".to_owned(), "web:2".to_owned())].into(), ..ReleaseContent::default() };
    let promote = |to: &str| release(&PromotionRequest { content: content.clone(), environment: to.to_owned() });
    let request = promote("live").request.unwrap();
    let app = &request["apps"][0];
    assert_eq!(
        json!([app["id"], app["instances"], app["container"]["docker"]["image"], request["environment"]]),
        json!(["/live/web", 3, "web:2", "live"])
    );
    let unknown = promote("test");
    assert!(unknown.request.is_none() && unknown.errors[0].message.contains("unknown environment `test`"));
}

#[test]
fn compose_import_reads_no_files_or_variables() {
    let dir = tempfile::tempdir().unwrap();
    let env_file = dir.path().join("web.env");
    std::fs::write(&env_file, "GREETING=from-the-server\n").unwrap();
    let text = format!(
        "name: shop\nservices:\n  web:\n    image: web:1\n    env_file: {0}\n    secrets: [key]\n    environment:\n      \
         SEARCH: ${{PATH:-unset}}\nsecrets:\n  key:\n    file: {0}\n",
        env_file.display()
    );
    let found = compose(&ComposeRequest { text: text.clone() });
    let all = serde_json::to_string(&found).unwrap();
    assert!(!all.contains("from-the-server"), "{all}");
    assert!(found.text.is_none() && found.errors[0].message.contains("env_file"), "{all}");
    let found = compose(&ComposeRequest { text: text.replace("env_file:", "x-env_file:") });
    assert_eq!(found.secrets, ["/shop/key"]);
    assert_eq!(read(&found.text.unwrap()).definitions[0]["env"]["SEARCH"], "unset");
}

#[test]
fn command_becomes_a_job_without_ports_or_health_checks() {
    let app = read(WEB).definitions.remove(0);
    let request = CommandRequest { app, command: vec!["echo".to_owned(), "a b".to_owned()], timeout_seconds: 60 };
    let job = Value::Object(command(&request).unwrap().app);
    assert_eq!(job["labels"], json!({ "EKIDEN_JOB": "true", "EKIDEN_TIMEOUT": "60" }));
    assert_eq!(json!([job["args"], job["healthChecks"], job["env"]["NO"]]), json!([["a b"], null, "no"]));
    assert!(command(&CommandRequest { command: Vec::new(), ..request.clone() }).is_err());
    assert!(command(&CommandRequest { app: Map::new(), ..request }).is_err());
}
