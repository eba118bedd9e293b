//! Builds on a node, from a client without Docker.

use crate::harness::ekiden::ekiden;
use crate::harness::process::{Scratch, stdout_of};
use crate::harness::{Dev, Tool, docker, eventually, have, seconds};
use serde_json::{Value, json};
use std::process::{Command, Stdio};

const APP_FILE: &str = "\
apps:
  /shop/web:
    build: { args: { GIVEN: given }, secrets: { token: { env: TOKEN } } }
    cpus: 0.05
    mem: 32
";

const DOCKERFILE: &str = r#"
FROM BASE AS first
ARG GIVEN=default
WORKDIR /work
COPY --chmod=755 . .
RUN --mount=type=secret,id=token,env=TOKEN echo "token: $TOKEN" && test ${#TOKEN} = 12 && ./script $GIVEN >result
RUN <<END
ls -A >>result
END
FROM BASE
ARG GIVEN
COPY --from=first --chown=7:7 /work /$GIVEN
USER 7
WORKDIR /bin
WORKDIR /own
RUN --mount=type=cache,target=/cache test ! -w /bin && echo written >/cache/a >b >>/given/result
"#;

struct Project {
    dev: Dev,
    dir: Scratch,
}

impl Project {
    fn new() -> Self {
        let project = Self { dev: Dev::start(&[]), dir: Scratch::new() };
        project.dir.write("ekiden.yaml", APP_FILE);
        eventually("the node reports its architecture", seconds(30), || {
            let node = project.dev.cluster().get("/v3/nodes")["nodes"][0].take();
            node["versions"].get("architecture").map(drop).ok_or("not yet")
        });
        project
    }

    fn command(&self, line: &str, dockerfile: &str) -> Command {
        // The label keeps another run's cache out of this one.
        let base = format!("FROM {} AS base\nLABEL cluster={}\n", docker::image_with_shell(), self.dev.id());
        self.dir.write("Dockerfile", base + &dockerfile.replace("BASE", "base"));
        let mut command = Command::new(ekiden());
        command.args(line.split(' ')).current_dir(self.dir.path("")).stdin(Stdio::null());
        command.env("EKIDEN_URL", format!("http://{}", self.dev.cluster().http));
        command.envs([("PATH", "/nonexistent"), ("TOKEN", "hidden-value"), ("EKIDEN_BUILD_MEM", "64MiB")]);
        command
    }

    #[track_caller]
    fn cli(&self, line: &str, dockerfile: &str, succeeds: bool) -> String {
        let output = self.command(line, dockerfile).output().expect("start ekiden");
        let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert_eq!(output.status.success(), succeeds, "{printed}");
        printed
    }

    /// Returns the container of the command that runs now.
    fn step(&self) -> Result<Value, &'static str> {
        let of_job = |id: String| {
            let job = docker::inspect(&id)?;
            docker::inspect(&format!("ekiden-build-{}", job["Config"]["Labels"]["ekiden.instance"].as_str()?))
        };
        let step = docker::containers(self.dev.id()).into_iter().find_map(of_job);
        step.filter(|step| step["ExecIDs"].is_array()).ok_or("no command runs")
    }
}

impl Drop for Project {
    fn drop(&mut self) {
        let filter = format!("label=cluster={}", self.dev.id());
        let _ = Command::new("docker").args(["image", "prune", "--all", "--force", "--filter", &filter]).output();
    }
}

#[test]
fn client_without_docker_deploys_and_previews_from_source() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let project = Project::new();
    let cluster = project.dev.cluster();
    project.dir.write("script", "#!/bin/sh\necho $1\n");
    project.dir.write(".dockerignore", "*\n!script\n");
    let printed = project.cli("deploy --wait", DOCKERFILE, true);
    assert!(printed.contains("  token: ") && !printed.contains("hidden-value"), "{printed}");
    let app = cluster.get("/v2/apps/shop/web")["app"].take();
    let image = app["container"]["docker"]["image"].as_str().unwrap();
    let result = stdout_of("docker", &["run", "--rm", "--entrypoint", "cat", image, "/given/result"]);
    assert_eq!(result.trim(), "given\nresult\nscript\nwritten");
    let config = |image| stdout_of("docker", &["inspect", "--format", "{{.Config.Env}} {{.Config.Entrypoint}}", image]);
    assert_eq!(config(image), config(docker::image_with_shell()));

    assert_eq!(project.cli("deploy --wait", DOCKERFILE, true).matches("cached").count(), 3);
    assert_eq!(cluster.get("/v2/apps/shop/web")["app"]["version"], app["version"]);
    assert_eq!(cluster.get("/v3/environments")["environments"], json!([]));
    project.cli("preview up --pr 1 --base /shop --wait", "FROM BASE\nENV BRANCH=1", true);
}

#[test]
fn failed_build_names_its_cause_and_leaves_nothing() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let project = Project::new();
    for (instruction, cause) in [
        ("RUN exit 3", "line 4 of the Dockerfile: the command exited with code 3"),
        ("RUN dd if=/dev/zero of=/dev/null bs=500M count=1", "64 MiB"),
        ("COPY absent /", "absent"),
        ("COPY --from=ekiden.localhost/other:1 / /", "in no registry"),
        ("RUN --network=host true", "--build-on client"),
    ] {
        let printed = project.cli("deploy", &format!("FROM BASE\n{instruction}"), false);
        assert!(printed.contains(cause) && printed.contains("nothing was deployed"), "{printed}");
    }
    for (path, list) in [("/v2/apps", "apps"), ("/v3/images", "images"), ("/v3/environments", "environments")] {
        assert_eq!(project.dev.cluster().get(path)[list], json!([]));
    }
}

#[test]
fn command_is_limited_like_an_app_and_ends_with_its_client_or_agent() {
    if !have(&[Tool::Docker]) {
        return;
    }
    let mut project = Project::new();
    for kills_agent in [false, true] {
        let mut client = project.command("deploy --build-cpus 0.5", "FROM BASE\nRUN sleep 600").spawn().unwrap();
        let step = eventually("the command starts", seconds(60), || project.step());
        let job = step["HostConfig"]["NetworkMode"].as_str().unwrap().trim_start_matches("container:");
        let job = docker::inspect(job).unwrap();
        for setting in ["Memory", "CpuShares", "PidsLimit", "CapAdd", "CapDrop", "Privileged"] {
            assert_eq!(step["HostConfig"][setting], job["HostConfig"][setting], "{setting}");
        }
        assert_eq!(step["HostConfig"]["SecurityOpt"][0], "no-new-privileges");
        assert_eq!(step["HostConfig"]["CpuQuota"], 50_000);
        assert!(project.dev.cluster().get("/v3/nodes")["nodes"][0]["used"]["mem"].as_f64() >= Some(64.0));
        if kills_agent {
            project.dev.kill_hard();
        } else {
            client.kill().unwrap();
        }
        eventually("the command and its job end", seconds(60), || {
            let is_gone = docker::inspect(step["Id"].as_str().unwrap()).is_none();
            (is_gone && docker::running(project.dev.id()).is_empty()).then_some(()).ok_or("still running")
        });
        assert!(!client.wait().unwrap().success());
        eventually("the server removes the job of an interrupted client", seconds(60), || {
            let is_removed = kills_agent || project.dev.cluster().get("/v3/environments")["environments"] == json!([]);
            is_removed.then_some(()).ok_or("still listed")
        });
    }
}
