//! Behaviour common to all commands: aliases, prompts, JSON output and pipes.

use crate::fake::wire::*;
use crate::fake::{FakeServer, User, check, check_started};
use serde_json::json;

#[tokio::test]
async fn accepts_dcos_cli_spellings() {
    let fake = FakeServer::new()
        .on("GET /v2/apps/demo/web", 200, single(&app("/demo/web", 3, V1)))
        .on("PUT /v2/apps/demo/web?force=true", 200, accepted(V2))
        .on(
            "GET /v3/apps/demo/web/versions",
            200,
            json!({ "versions": [version(V2, "succeeded", true), version(V1, "succeeded", false)] }),
        )
        .on(&format!("GET /v2/apps/demo/web/versions/{V1}"), 200, json!({ "id": "/demo/web" }))
        .on("GET /v2/tasks", 200, json!({ "tasks": [task(1)] }))
        .on(
            &format!("DELETE /v2/apps/demo/web/tasks/{}?wipe=true", task(1)["id"].as_str().unwrap()),
            200,
            json!({ "task": task(1) }),
        )
        .on("GET /v2/leader", 200, json!({ "leader": "10.0.0.1:8080" }));
    check_started(&fake.run("marathon app stop --force /demo/web").await, "/demo/web  scaled");
    check(
        &fake.run("marathon app version list --max-count 1 /demo/web -o name").await,
        "
-- stdout
2026-11-21T05:24:40.000Z
-- exit 0
",
    );
    check(
        &fake.run(&format!("marathon app show --app-version={V1} /demo/web")).await,
        r#"
-- stdout
{
  "id": "/demo/web"
}
-- exit 0
"#,
    );
    check(
        &fake.run("marathon task show 00000c000001").await,
        "
-- stdout
demo_web.12345678-9abc-8000-8000-00000c000001  Running  healthy
  app          /demo/web
  node         -
  host         vm-1
  ports        31001
  version      2026-11-21T05:19:52.000Z
  staged       2026-11-21T05:20:00.000Z (4m ago)
  started      2026-11-21T05:20:01.000Z (4m ago)
  check        alive
-- exit 0
",
    );
    check(
        &fake.run("marathon task stop --wipe 00000c000001").await,
        "
-- stdout
demo_web.12345678-9abc-8000-8000-00000c000001
-- stderr
killed 1 instance
-- exit 0
",
    );
    check(
        &fake.run("marathon task show nobody").await,
        "
-- stderr
error: task `nobody` not found
  hint: list tasks with `ekiden task list`
-- exit 66
",
    );
    check(
        &fake.run("marathon leader show").await,
        "
-- stdout
10.0.0.1:8080
-- exit 0
",
    );
    check(
        &fake.changes().join("\n"),
        r#"
PUT /v2/apps/demo/web?force=true {"instances":0}
DELETE /v2/apps/demo/web/tasks/demo_web.12345678-9abc-8000-8000-00000c000001?wipe=true"#,
    );
}

#[tokio::test]
async fn prompts_before_destructive_command() {
    let fake = FakeServer::new().on("DELETE /v2/apps/demo/web", 200, accepted(V2));
    let no = User { stdin: "n\n".to_owned(), ..User::at_terminal() };
    check(
        &fake.run_as(&no, "app remove /demo/web").await,
        "
-- stderr
Remove /demo/web and all its instances? [y/N] error: cancelled; nothing was changed
  hint: use `--yes` to skip the prompt
-- exit 130
",
    );
    check(&fake.changes().join("\n"), "");
    let yes = User { stdin: "y\n".to_owned(), ..User::at_terminal() };
    check_started(
        &fake.run_as(&yes, "app remove /demo/web").await,
        "Remove /demo/web and all its instances? [y/N] /demo/web  removed",
    );
    check_started(&fake.run_as(&no, "app remove /demo/web --yes").await, "/demo/web  removed");
}

#[tokio::test]
async fn json_output_is_the_server_response() {
    let fake = FakeServer::new().on("GET /v2/apps", 200, json!({ "apps": [{ "later": 1 }] }));
    // Unknown fields pass through; a missing required field is an error.
    check(
        &fake.run("app list -o json").await,
        "
-- stderr
error: unexpected response from the server: missing field `id`
  at: GET /v2/apps on http://fake
  hint: check that this is an Ekiden server, and compare versions with `ekiden version`
-- exit 1
",
    );
    let task = task(1);
    let fake = FakeServer::new().on("GET /v2/tasks", 200, json!({ "tasks": [task] }));
    check(
        &fake.run("task list -o json").await,
        r#"
-- stdout
[
  {
    "appId": "/demo/web",
    "host": "vm-1",
    "id": "demo_web.12345678-9abc-8000-8000-00000c000001",
    "ports": [
      31001
    ],
    "state": "TASK_RUNNING",
    "version": "2026-11-21T05:19:52.000Z",
    "stagedAt": "2026-11-21T05:20:00.000Z",
    "startedAt": "2026-11-21T05:20:01.000Z",
    "healthCheckResults": [
      {
        "alive": true,
        "consecutiveFailures": 0,
        "instanceId": "demo_web.marathon-x"
      }
    ]
  }
]
-- exit 0
"#,
    );
}

#[tokio::test]
async fn requests_carry_the_user_name() {
    let fake = FakeServer::new().on("GET /v2/tasks", 200, json!({ "tasks": [] }));
    fake.run("task list").await;
    let anna = User { name: Some("anna".to_owned()), ..User::default() };
    fake.run_as(&anna, "task list").await;
    fake.run_as(&anna, "task list --as team-m\u{fc}nchen").await;
    assert_eq!(fake.users(), ["anna", "team-m%c3%bcnchen"]);
    let err = ctl::client_cli("ekiden").try_get_matches_from(["ekiden", "task", "list", "--as", "a\nb"]).unwrap_err();
    assert!(err.to_string().contains("a user name must have at most 64 characters, all printable"), "{err}");
}

#[tokio::test]
async fn completion_scripts_call_the_binary() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let script = FakeServer::new().run(&format!("completions {shell}")).await;
        assert!(
            script.contains("COMPLETE") && script.contains("ekiden") && script.ends_with("-- exit 0\n"),
            "{script}"
        );
    }
}

#[tokio::test]
async fn every_command_has_a_man_page() {
    let page = FakeServer::new().run("man app scale").await;
    assert!(page.contains(".TH") && page.contains("Set the number of instances"), "{page}");
    let dir = tempfile::tempdir().unwrap();
    let user = User { dir: dir.path().to_owned(), ..User::default() };
    check(&user.run("", "man --dir pages").await, "-- stderr\nwrote man pages to pages\n-- exit 0\n");
    let names: Vec<_> =
        std::fs::read_dir(dir.path().join("pages")).unwrap().map(|it| it.unwrap().file_name()).collect();
    assert!(names.iter().any(|it| it == "ekiden-app-scale.1") && names.len() > 50, "{names:?}");
    let unknown = FakeServer::new().run("man app scle").await;
    assert!(unknown.contains("unknown command `app scle`") && unknown.ends_with("-- exit 66\n"), "{unknown}");
}

#[tokio::test]
async fn closed_pipe_exits_quietly() {
    struct Closed;
    impl std::io::Write for Closed {
        fn write(&mut self, _: &[u8]) -> std::io::Result<usize> {
            Err(std::io::ErrorKind::BrokenPipe.into())
        }
        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }
    let fake = FakeServer::new().on("GET /v2/tasks", 200, json!({ "tasks": [task(1)] }));
    check(&fake.run_into(Box::new(Closed), "task list").await, "-- exit 0\n");
}

/// Returns the commands that take ids, each as a list of words.
fn commands_taking_ids(command: &clap::Command, words: &[String]) -> Vec<Vec<String>> {
    let below = command.get_subcommands().flat_map(|it| {
        let words = [words, &[it.get_name().to_owned()]].concat();
        commands_taking_ids(it, &words)
    });
    let takes_ids = command.get_positionals().any(|it| it.is_required_set() && it.get_id().as_str().starts_with("id"));
    below.chain(takes_ids.then(|| words.to_vec())).collect()
}

#[test]
fn rejects_empty_id() {
    let grammar = ctl::client_cli("ekiden");
    let commands = commands_taking_ids(&grammar, &["ekiden".to_owned()]);
    assert!(commands.len() > 30, "{commands:?}");
    for mut words in commands {
        words.push(String::new());
        let err = grammar.clone().try_get_matches_from(&words).unwrap_err().to_string();
        assert!(err.contains("expected an ID"), "{words:?}: {err}");
    }
}

#[test]
fn instance_count_must_be_an_integer() {
    for typed in ["x", "-1", "1.5", "99999999999"] {
        let line = ["ekiden", "app", "scale", "/demo/web", typed];
        let err = ctl::client_cli("ekiden").try_get_matches_from(line).unwrap_err().to_string();
        assert!(err.contains("is not a valid instance count; expected a number such as 3"), "{err}");
    }
}
