//! Runs the CLI as a process against a server that has no nodes.

use super::TestServer;
use std::process::{Command, Output};

/// Runs `ekiden` with an empty user configuration.
fn run(member: &TestServer, args: &[&str], vars: &[(&str, &str)]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ekiden"));
    command.args(args).current_dir(member.dir.path()).env_clear().env("XDG_CONFIG_HOME", member.dir.path());
    command.env("EKIDEN_URL", format!("http://{}", member.address)).envs(vars.iter().copied()).output().unwrap()
}

/// Asserts the exit code and returns stdout.
fn stdout_of(member: &TestServer, args: &[&str], code: i32) -> String {
    let output = run(member, args, &[]);
    assert_eq!(output.status.code(), Some(code), "{args:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Returns the completions for the last word of a command line.
fn completions(member: &TestServer, line: &[&str]) -> Vec<String> {
    let index = (line.len() - 1).to_string();
    let vars = [("COMPLETE", "bash"), ("_CLAP_COMPLETE_INDEX", &*index), ("_CLAP_IFS", "\n")];
    let output = run(member, &[&["--"], line].concat(), &vars);
    assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
}

/// Waits for a completion from the cluster. Each attempt gives up after a fraction of a second and then offers nothing.
fn assert_completes(member: &TestServer, line: &[&str], expect: &str) {
    let offered = member.eventually("a name is offered", || {
        Some(completions(member, line)).filter(|it| !it.is_empty()).ok_or_else(|| "no names".to_owned())
    });
    assert_eq!(offered, [expect]);
}

#[test]
fn completes_the_id_of_a_deployed_app() {
    let member = TestServer::start("true");
    stdout_of(&member, &["init", "/pay/api", "--image", "registry.example/api:1", "--port", "80"], 0);
    assert_eq!(stdout_of(&member, &["deploy", "-o", "json"], 0).matches("\"created\"").count(), 1);
    assert_eq!(stdout_of(&member, &["app", "list", "-o", "name"], 0), "/pay/api\n");

    assert_completes(&member, &["ekiden", "app", "show", "/p"], "/pay/api");
    assert_eq!(completions(&member, &["ekiden", "--url", "http://127.0.0.1:1", "app", "show", "/p"]), [""; 0]);
    assert_eq!(completions(&member, &["ekiden", "app", "rol"]), ["rollback"]);
    let deployment = stdout_of(&member, &["deployment", "list", "-o", "name"], 0);
    assert_completes(&member, &["ekiden", "deployment", "show", &deployment[..8]], deployment.trim_end());
}

#[test]
fn server_list_and_doctor_report_status() {
    let member = TestServer::start("true");
    let of = |path: &str| stdout_of(&member, &["member", "list", "-o", &format!("jsonpath=$[0].{path}")], 0);
    assert_eq!((&*of("status"), &*of("state.behind")), ("leading\n", "0\n"));
    assert_eq!(of("state.dataDir").trim_end(), member.dir.path().join("data").to_str().unwrap());
    let number = |path: &str| of(path).trim_end().parse::<f64>().unwrap();
    assert!(number("state.diskSize") > number("state.diskFree") && number("state.applied") > 0.0);

    let output = stdout_of(&member, &["doctor"], 0);
    assert!(
        output.contains("✓ members      1 of 1 reachable") && output.contains("! nodes        no nodes"),
        "{output}"
    );
}
