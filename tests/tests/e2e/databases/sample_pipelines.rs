//! Runs the `ekiden` commands of the pipelines in `docs/ci` on `examples/web-postgres`, with a project's token.

use super::project::{BuiltImages, Project, build_images, copy_example, repository};
use crate::harness::ekiden::ekiden;
use crate::harness::process::{free_ports, run};
use crate::harness::{Tool, eventually, have, seconds};
use std::fs;
use std::process::{Command, Stdio};

const PIPELINES: [&str; 5] = ["github.yml", "gitlab.yml", "circleci.yml", "buildkite.yml", "Jenkinsfile"];

#[test]
fn sample_pipelines_deploy_and_preview_the_example() {
    if !(have(&[Tool::Curl]) && build_images()) {
        return;
    }
    let _images = BuiltImages("piped");
    let [http, https] = free_ports().map(|port| format!("127.0.0.1:{port}"));
    let project = Project::with_options(&["--gateway-listen", &http, "--gateway-tls-listen", &https]);
    let scratch = &project.dev.scratch;
    copy_example(&scratch.path("notes"), "piped");
    let admin = project.run("auth token create admin --role admin");
    let token = step(&project, &admin, "ekiden auth token create ci --role deployer --scope /piped");
    let in_ci = |line: &str| step(&project, &token, line);
    let serves = |url: &str| {
        let (target, url) = (format!("::{https}"), format!("{url}/notes"));
        eventually("the site reads its database", seconds(60), || {
            let output = run("curl", &["-fsSk", "--noproxy", "*", "--connect-to", &target, &url]);
            if output.stdout.starts_with(b"{}") { Ok(()) } else { Err(format!("{output:?}")) }
        });
    };

    let mut history = None;
    for pipeline in PIPELINES {
        let [deploy] = commands(pipeline);
        in_ci(&deploy);
        serves("https://notes.localhost");
        let deployments = in_ci("ekiden deployment list --all -o name");
        assert_eq!(history.get_or_insert_with(|| deployments.clone()), &deployments, "{pipeline} redeployed a commit");
    }

    scratch.write("event.json", r#"{ "pull_request": { "number": 7 } }"#);
    scratch.write("notes/migrations/003-tags.sql", "CREATE TABLE tags (name text);");
    let [up, down] = commands("github-preview.yml");
    in_ci(&up);
    serves(fs::read_to_string(scratch.path("summary")).expect("the step writes a summary").trim());
    let tables = |service: &str| step(&project, &admin, &format!("ekiden service connect {service} -- -c '\\dt'"));
    assert!(tables("/piped/previews/pr-7/db").contains("tags"), "the preview ran the branch's migration");
    assert!(!tables("/piped/db").contains("tags"), "the base is unchanged");
    in_ci(&down);
    assert_eq!(in_ci("ekiden preview list -o name"), "");
}

/// Returns the lines of a pipeline that run `ekiden`.
fn commands<const N: usize>(pipeline: &str) -> [String; N] {
    let text = fs::read_to_string(repository(&format!("docs/ci/{pipeline}"))).expect("the pipeline exists");
    let lines = text.lines().map(|line| line.trim_start_matches([' ', '-']));
    let lines = lines.map(|line| line.trim_start_matches("run: ").trim_start_matches("command: "));
    let found: Vec<String> = lines.filter(|line| line.starts_with("ekiden ")).map(str::to_owned).collect();
    found.try_into().expect("the expected number of commands")
}

/// Runs a shell line in the checkout with the variables of a CI job, and returns its output.
fn step(project: &Project, token: &str, line: &str) -> String {
    let scratch = &project.dev.scratch;
    let output = Command::new("bash")
        .args(["-euc", &format!("ekiden() {{ \"$0\" \"$@\"; }}\n{line}")])
        .arg(ekiden())
        .current_dir(scratch.path("notes"))
        .env("EKIDEN_URL", format!("http://{}", project.dev.cluster().http))
        .envs([("EKIDEN_TOKEN", token), ("PREVIEW_BASE", "/piped"), ("GITHUB_ACTIONS", "true")])
        .envs([("GITHUB_EVENT_PATH", scratch.path("event.json")), ("GITHUB_STEP_SUMMARY", scratch.path("summary"))])
        .stdin(Stdio::null())
        .output()
        .expect("start bash");
    assert!(output.status.success(), "{line}: {}\n{}", output.status, String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}
