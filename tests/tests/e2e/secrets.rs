//! Secrets reach their container and appear nowhere else.

use crate::harness::app::with_image;
use crate::harness::cluster::{Cluster, Task};
use crate::harness::ekiden::ekiden;
use crate::harness::process::stdout_of;
use crate::harness::{Dev, Tool, docker, eventually, have, http, seconds, web};
use serde_json::{Value, json};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The API routes that are searched for leaks.
const ROUTES: [&str; 27] = [
    "/v2/apps?embed=apps.tasks&embed=apps.taskStats&embed=apps.lastTaskFailure",
    "/v2/apps/pay/web",
    "/v2/apps/pay/web/versions",
    "/v2/apps/pay/web/tasks",
    "/v2/groups",
    "/v2/groups/versions",
    "/v2/tasks",
    "/v2/deployments",
    "/v2/queue",
    "/v2/info",
    "/v3/audit",
    "/v3/apps",
    "/v3/apps/pay/web",
    "/v3/apps/pay/web/versions",
    "/v3/apps/pay/web/explain",
    "/v3/deployments",
    "/v3/events?tail=1000",
    "/v3/logs?app=/pay/web",
    "/v3/members",
    "/v3/nodes",
    "/v3/orphans",
    "/v3/secrets",
    "/v3/secrets/pay/db",
    "/v3/stats",
    "/logging",
    "/metrics",
    "/metrics/prometheus",
];

/// Sets a secret through the CLI and returns its output.
fn set(cluster: Cluster, value: &str, more: &[&str]) -> String {
    let mut child = Command::new(ekiden())
        .args(["secret", "set", "pay/db"])
        .args(more)
        .env("EKIDEN_URL", format!("http://{}", cluster.http))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("start ekiden");
    child.stdin.take().expect("a pipe").write_all(format!("{value}\n").as_bytes()).expect("write to stdin");
    let output = child.wait_with_output().expect("wait for ekiden");
    let said = [output.stdout, output.stderr].map(|it| String::from_utf8_lossy(&it).into_owned()).concat();
    assert!(output.status.success(), "{said}");
    said
}

/// Returns the encodings to search for: plain and hex.
fn forms(value: &str) -> [String; 2] {
    let digits: Vec<String> = value.bytes().map(|it| format!("{it:02x}")).collect();
    [value.to_owned(), digits.concat()]
}

fn has(bytes: &[u8], forms: &[String]) -> bool {
    forms.iter().any(|form| bytes.windows(form.len()).any(|it| it == form.as_bytes()))
}

/// Returns the files under `dir` that contain any of `forms`.
fn files_containing(dir: &Path, forms: &[String]) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for path in std::fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.path()) {
        if path.is_dir() {
            found.extend(self::files_containing(&path, forms));
        } else if std::fs::read(&path).is_ok_and(|it| has(&it, forms)) {
            found.push(path);
        }
    }
    found
}

/// Asserts that a task's container has the secret as a variable and as a file.
#[track_caller]
fn assert_has_secret(task: &Task, value: &str) {
    let env = http::get(task.address(), "/env").expect("the instance responds").json();
    assert_eq!(env["PASSWORD"], value);
    let inside = |command: &str| {
        stdout_of("docker", &["exec", &docker::container_of(task.instance()), "/bin/sh", "-c", command])
    };
    assert_eq!(inside("cat /run/db"), value, "the app's user can read the file");
    assert!(inside("ls -ln /run/db").starts_with("-r--------"), "no other user can read the file");
    assert!(inside("ls -ln /run/db").contains("1234"), "{}", inside("ls -ln /run/db"));
}

#[test]
fn secret_reaches_container_and_leaks_nowhere() {
    if !have(&[Tool::Docker, Tool::Busybox]) || !test_skip::has_root_for("mounting") {
        return;
    }
    // Log at the most verbose level.
    let mut dev = Dev::start(&["--log", "trace"]);
    let cluster = dev.cluster();
    let values = ["canary", "second"].map(|it| format!("{it}-{:016x}-horse", std::process::id()));
    let forms: Vec<String> = values.iter().flat_map(|it| forms(it)).collect();
    let scratch = dev.scratch.path("");
    // Prove that the search works by planting a match.
    let planted = dev.scratch.write("planted", format!("x{}x", forms[1]));
    assert_eq!(files_containing(&scratch, &forms), std::slice::from_ref(&planted));
    std::fs::remove_file(planted).expect("remove the planted file");

    let mut output = set(cluster, &values[0], &[]);
    let mut app = with_image(web("/pay/web", 1), docker::image_with_shell());
    app["user"] = json!("1234");
    app["env"]["PASSWORD"] = json!({ "secret": "db" });
    app["secrets"] = json!({ "db": { "source": "pay/db" } });
    app["container"]["volumes"] = json!([{ "containerPath": "/run/db", "secret": "db" }]);
    let first = cluster.deploy(&app).remove(0);
    assert_has_secret(&first, &values[0]);

    output += &set(cluster, &values[1], &["--restart"]);
    let second = eventually("the app restarts with the new value", seconds(60), || {
        let tasks = cluster.settled("/pay/web", 1);
        if tasks[0] == first { Err("the old instance") } else { Ok(tasks[0].clone()) }
    });
    assert_has_secret(&second, &values[1]);

    // As documented, Docker stores and shows variables. For the file it has only the path.
    let mut container = docker::inspect(second.instance()).expect("the container exists");
    assert!(has(container["Config"]["Env"].take().to_string().as_bytes(), &forms));
    assert!(!has(container.to_string().as_bytes(), &forms), "{container}");

    let reported: Vec<&str> = ROUTES.into_iter().filter(|it| has(&response_body(cluster, it), &forms)).collect();
    assert!(reported.is_empty(), "{reported:?}");
    assert!(!has(output.as_bytes(), &forms), "{output}");
    let processes = std::fs::read_dir("/proc").expect("Linux").flatten();
    let typed = processes.filter(|it| std::fs::read(it.path().join("cmdline")).is_ok_and(|it| has(&it, &forms)));
    assert_eq!(typed.count(), 0, "no command line contains the value");
    assert_eq!(files_containing(&scratch, &forms), [] as [PathBuf; 0]);
    assert_eq!(
        files_containing(Path::new("/run/ekiden"), &forms),
        [] as [PathBuf; 0],
        "no copy remains on the host once the container runs"
    );

    // Check again after the state is written to disk and reloaded.
    assert!(dev.terminate().success());
    dev.restart();
    assert_eq!(cluster.settled("/pay/web", 1), [second]);
    assert_eq!(files_containing(&scratch, &forms), [] as [PathBuf; 0]);
}

/// Returns a response body. Error responses count too, since they could also leak.
fn response_body(cluster: Cluster, path: &str) -> Vec<u8> {
    let response = cluster.send("GET", path, &Value::Null);
    assert!(response.status < 500 && response.status != 404, "{path}: {response}");
    response.body
}
