//! `ekiden apply` brings up `examples/web-postgres`, and its backup restores on another cluster.

use super::project::{BuiltImages, Project, build_images, copy_example, repository};
use crate::harness::process::{Scratch, free_ports, run};
use crate::harness::{Tool, eventually, have, seconds};
use serde_json::{Value, json};
use std::fs;

const APPLY: &str = "apply notes --yes --wait --timeout 5m";

/// A cluster with a copy of the example in `notes`.
struct Site {
    project: Project,
    https_port: u16,
}

impl Site {
    fn start(store: &Scratch) -> Self {
        let [http_port, https_port] = free_ports();
        let [http, https] = [http_port, https_port].map(|it| format!("127.0.0.1:{it}"));
        let store = store.path("").display().to_string();
        let args = ["--gateway-listen", &http, "--gateway-tls-listen", &https, "--snapshot-store", &store];
        let project = Project::with_options(&args);
        copy_example(&project.dev.scratch.path("notes"), "applied");
        Self { project, https_port }
    }

    /// Sends a request over HTTPS until it succeeds, and returns the response's body.
    fn request(&self, path: &str, options: &[&str]) -> String {
        let url = format!("https://notes.localhost:{}{path}", self.https_port);
        let resolve = format!("notes.localhost:{}:127.0.0.1", self.https_port);
        eventually("the site responds", seconds(60), || {
            let output = run("curl", &[&["-fsSk", "--noproxy", "*", "--resolve", &resolve, &url], options].concat());
            let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
            if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
        })
    }

    fn notes(&self) -> Value {
        serde_json::from_str(&self.request("/notes", &[])).expect("the notes are JSON")
    }

    fn database_url(&self) -> String {
        self.project.run("run /applied/web -- printenv DATABASE_URL")
    }
}

#[test]
fn the_example_is_applied_once_and_restored_on_another_cluster() {
    let file = fs::read_to_string(repository("examples/web-postgres/ekiden.yaml")).expect("the example's app file");
    assert!(file.lines().count() <= 25, "the example's app file has grown");
    if !(have(&[Tool::Curl]) && build_images()) {
        return;
    }
    let (_images, store) = (BuiltImages("applied"), Scratch::new());
    let first = Site::start(&store);
    first.project.run(APPLY);
    let deployments = || first.project.run("deployment list --all -o json");
    let before = deployments();
    first.project.run(APPLY);
    assert_eq!(deployments(), before, "a second apply changes nothing");

    first.request("/notes/shopping", &["-X", "PUT", "-H", "content-type: text/plain", "-d", "milk and eggs"]);
    let notes = json!({ "shopping": { "body": "milk and eggs", "words": 3 } });
    eventually("the worker has counted the words", seconds(60), || match first.notes() {
        found if found == notes => Ok(()),
        found => Err(found.to_string()),
    });
    let (snapshot, first_url) = (first.project.run("data snapshot /applied/db"), first.database_url());
    drop(first);

    let second = Site::start(&store);
    second.project.run(APPLY);
    assert_eq!(second.notes(), json!({}));
    second.project.run(&format!("data import /applied/db {snapshot} --yes --timeout 3m"));
    assert_eq!(second.notes(), notes);
    assert_ne!(second.database_url(), first_url, "each cluster generates its own password");
}
