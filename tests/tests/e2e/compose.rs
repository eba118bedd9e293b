//! Runs each project in `tests/compose` under Docker Compose and under Ekiden, and compares what its containers see and
//! serve.

mod observe;

use crate::databases::project::build_images;
use crate::harness::cluster::{list, text};
use crate::harness::ekiden::{CliOutput, run_cli_in};
use crate::harness::process::{Scratch, once_per_run, run, stdout_of};
use crate::harness::tools::skip;
use crate::harness::{Dev, Tool, docker, eventually, have, seconds};
use observe::Containers;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

/// The group of the imported apps.
const GROUP: &str = "imported";

macro_rules! projects {
    ($($name:ident)*) => {$(
        #[test]
        fn $name() {
            compare(&stringify!($name).replace('_', "-"));
        }
    )*};
}

projects! {
    bind_mounts check_uses_own_name default_memory_limit exec_check_no_shell host_variable links_and_aliases no_gateway
    one_shot_service shared_volume slow_start started_dependency typical_stack volume_hides_image_files volume_owner
}

#[test]
fn deploy_fails_where_names_cannot_resolve() {
    if !can_run() {
        return;
    }
    let dev = Dev::start(&["--no-gateway"]);
    let deployed = import_and_deploy(&dev, &copy("no-gateway", &dev.scratch.path("project")));
    assert!(deployed.code == 65 && deployed.err.contains("start `ekiden gateway`"), "{deployed:?}");
    assert_eq!(list(&dev.cluster().get("/v2/apps")["apps"]).count(), 0);
}

fn compare(name: &str) {
    if !can_run() {
        return;
    }
    let scratch = Scratch::new();
    let dir = copy(name, &scratch.path("ekiden"));
    let dev = Dev::start(&["--volumes-allowed", &dir.display().to_string()]);
    let compose = Compose {
        file: copy(name, &scratch.path("compose")).join("compose.yaml"),
        project: format!("ekiden-test-{}-{name}", std::process::id()),
    };
    let deployed = std::thread::scope(|scope| {
        scope.spawn(|| compose.run(&["up", "--detach", "--pull", "never"]));
        import_and_deploy(&dev, &dir)
    });
    let config: Value = serde_json::from_str(&compose.run(&["config", "--format", "json"])).expect("JSON");
    let reference = eventually("Compose's containers are up", seconds(90), || compose.containers());
    assert_eq!(deployed.code, 0, "{}{}", deployed.out, deployed.err);

    let cluster = dev.cluster();
    let mut imported = Containers::new();
    for service in config["services"].as_object().expect("the project has services").keys() {
        let app = format!("/{GROUP}/{}", service.replace('_', "-"));
        if let Some(task) = cluster.tasks(&app).first() {
            imported.insert(service.clone(), docker::container_of(task.instance()));
        }
        assert_eq!(cluster.app(&app)["lastTaskFailure"], Value::Null, "{app}");
    }
    // The deploy has waited for the jobs to succeed, and Compose for the same services to exit with 0.
    assert_eq!(imported.keys().collect::<Vec<_>>(), reference.keys().collect::<Vec<_>>(), "the services that run");
    // Requests may change the responses, so these come first and are not repeated.
    assert_eq!(observe::pages(&imported), observe::pages(&reference), "the responses on published ports");
    for container in reference.values().chain(imported.values()) {
        observe::install_busybox(container);
    }
    // A service without a health check may still be starting on either side.
    eventually("the containers see the same", seconds(60), || {
        let addresses = observe::addresses(&config, &reference);
        let [ours, theirs] = [&imported, &reference].map(|it| observe::views(&config, it, &addresses));
        if ours == theirs { Ok(()) } else { Err(format!("\nEkiden: {ours:#}\nCompose: {theirs:#}")) }
    });
}

fn can_run() -> bool {
    let is_root =
        || run("iptables", &["-w", "-t", "nat", "-S"]).status.success() || skip("service addresses need root");
    have(&[Tool::Docker, Tool::Compose, Tool::Busybox]) && is_root() && build_images()
}

/// Copies a project to `dir`, and adds its images to `.env`.
fn copy(name: &str, dir: &Path) -> PathBuf {
    let projects = Path::new(env!("CARGO_MANIFEST_DIR")).join("compose");
    let build = || stdout_of(projects.join("images"), &[&Tool::Busybox.path().display().to_string()]);
    // The first call builds the images under a lock, and later ones only print them.
    once_per_run("compose-images", || drop(build()));
    stdout_of("cp", &["-r", &projects.join(name).display().to_string(), &dir.display().to_string()]);
    let variables = fs::read_to_string(dir.join(".env")).unwrap_or_default() + &build();
    fs::write(dir.join(".env"), variables).expect("write .env");
    dir.to_owned()
}

/// Follows the steps of the migration guide, and returns the result of the deploy.
fn import_and_deploy(dev: &Dev, dir: &Path) -> CliOutput {
    let cli = |line: &str| run_cli_in(&dev.cluster(), dir, &line.split(' ').collect::<Vec<_>>());
    let imported = cli(&format!("init --from compose.yaml --name {GROUP}"));
    assert_eq!(imported.code, 0, "{}", imported.err);
    if imported.err.contains("set its secrets first") {
        let secrets = cli(&format!("secret import --from compose.yaml --name {GROUP}"));
        assert_eq!(secrets.code, 0, "{}", secrets.err);
    }
    cli("deploy --wait --timeout 2m")
}

/// A project under Docker Compose, which is removed on drop.
struct Compose {
    file: PathBuf,
    project: String,
}

impl Compose {
    fn run(&self, args: &[&str]) -> String {
        let file = self.file.display().to_string();
        stdout_of(Tool::Compose.path(), &[&["--file", &file, "--project-name", &self.project], args].concat())
    }

    /// Returns the running containers, once each is healthy or has exited with 0.
    fn containers(&self) -> Result<Containers, String> {
        let mut running = Containers::new();
        for id in self.run(&["ps", "--all", "--quiet"]).lines() {
            let container = docker::inspect(id).ok_or("a container is gone")?;
            let (service, state) =
                (text(&container["Config"]["Labels"]["com.docker.compose.service"]), &container["State"]);
            match (text(&state["Status"]), text(&state["Health"]["Status"])) {
                ("running", "" | "healthy") => drop(running.insert(service.to_owned(), id.to_owned())),
                ("exited", _) if state["ExitCode"] == 0 => {}
                _ => return Err(format!("{service}: {state}")),
            }
        }
        Ok(running)
    }
}

impl Drop for Compose {
    fn drop(&mut self) {
        run(Tool::Compose.path(), &["--project-name", &self.project, "down", "--volumes", "--timeout", "0"]);
    }
}
