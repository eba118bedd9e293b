//! A cluster with a project directory, used through the CLI.

use crate::harness::ekiden::{CliOutput, run_cli_in};
use crate::harness::process::{once_per_run, run, stdout_of};
use crate::harness::tools::skip;
use crate::harness::{Dev, Tool, have};
use std::fs;
use std::path::{Path, PathBuf};

/// A path in the repository.
pub(super) fn repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)
}

/// The ID of a local image. Unlike a tag, an ID is not looked up in a registry when it is deployed.
pub(crate) fn image_id(tag: &str) -> String {
    stdout_of("docker", &["image", "inspect", "--format", "{{.Id}}", tag]).trim().to_owned()
}

/// Replaces text that must be there, so that a change to an example cannot disable part of a test.
#[track_caller]
pub(super) fn replace(text: &str, from: &str, to: &str) -> String {
    assert!(text.contains(from), "`{from}` is not in:\n{text}");
    text.replace(from, to)
}

/// Builds the images once per run. Returns false if the test must be skipped.
pub(crate) fn build_images() -> bool {
    let has_apt = || run("sh", &["-c", "command -v apt-get"]).status.success();
    if !(have(&[Tool::Docker]) && (has_apt() || skip("the database images are built with apt-get"))) {
        return false;
    }
    once_per_run("stack-images", || drop(stdout_of(repository("scripts/stack-images"), &[])));
    true
}

/// Makes the service templates of the app files in `dir` use the test images.
pub(crate) fn write_templates(dir: &Path) {
    let dir = dir.join(".ekiden/services");
    fs::create_dir_all(&dir).expect("create a directory");
    let own = ["postgres", "mariadb", "redis", "memcached"].map(|it| (it, it));
    for (kind, image) in own.into_iter().chain([("mysql", "mariadb"), ("valkey", "redis")]) {
        let template = format!("image: {}\n", image_id(&format!("ekiden-test-{image}:1")));
        fs::write(dir.join(format!("{kind}.yaml")), template).expect("write a template");
    }
}

/// Copies `examples/web-postgres` to `dir`. Each test needs its own project name, because it removes its built images.
pub(super) fn copy_example(dir: &Path, project: &str) {
    stdout_of("cp", &["-r", &repository("examples/web-postgres").to_string_lossy(), &dir.to_string_lossy()]);
    write_templates(dir);
    for (file, from, to) in [
        // The test's base image already has the libraries.
        ("Dockerfile", "python:3.13-slim", "ekiden-test-python:1"),
        ("Dockerfile", "RUN pip", "# pip"),
        ("ekiden.yaml", "project: notes", format!("project: {project}").as_str()),
    ] {
        let text = fs::read_to_string(dir.join(file)).expect("the example has this file");
        fs::write(dir.join(file), replace(&text, from, to)).expect("write the file");
    }
}

/// Removes the images that were built for this project when it is dropped.
pub(super) struct BuiltImages(pub(super) &'static str);

impl Drop for BuiltImages {
    fn drop(&mut self) {
        let list = "docker images --format '{{.Repository}}:{{.Tag}}'";
        run("sh", &["-c", &format!("docker rmi --no-prune $({list} 'ekiden.localhost/{}-*')", self.0)]);
    }
}

pub(super) struct Project {
    pub(super) dev: Dev,
}

impl Project {
    /// Builds the images and starts a cluster. Returns `None` if the test must be skipped.
    pub(super) fn start() -> Option<Self> {
        build_images().then(|| Self::with_options(&[]))
    }

    /// Starts a cluster with these options. The images must have been built.
    pub(super) fn with_options(args: &[&str]) -> Self {
        let dev = Dev::start(args);
        write_templates(&dev.scratch.path(""));
        Self { dev }
    }

    /// Runs a command in the project directory and checks its exit code.
    #[track_caller]
    pub(super) fn exits(&self, code: i32, args: &[&str]) -> CliOutput {
        let output = run_cli_in(&self.dev.cluster(), &self.dev.scratch.path(""), args);
        assert_eq!(output.code, code, "ekiden {}\n{}{}", args.join(" "), output.out, output.err);
        output
    }

    /// Runs a command that must succeed, given as words separated by spaces, and returns its output.
    #[track_caller]
    pub(super) fn run(&self, line: &str) -> String {
        self.exits(0, &line.split(' ').collect::<Vec<_>>()).out.trim().to_owned()
    }

    /// Runs a shell line in an app's container and returns its output.
    #[track_caller]
    pub(super) fn shell(&self, app: &str, line: &str) -> String {
        self.exits(0, &["exec", app, "--", "sh", "-c", line]).out.trim().to_owned()
    }

    pub(super) fn set_secret(&self, path: &str) {
        self.dev.scratch.write("password", "correct horse");
        self.run(&format!("secret set {path} --file password"));
    }

    /// Deploys an app file and checks the exit code.
    #[track_caller]
    pub(super) fn deploy(&self, code: i32, file: &str) -> CliOutput {
        self.dev.scratch.write("ekiden.yaml", file);
        self.exits(code, &["deploy", "--wait", "--timeout", "3m"])
    }
}
