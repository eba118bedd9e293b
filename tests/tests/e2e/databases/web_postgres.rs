//! `examples/web-postgres` through its whole life, while clients write to it: no row is lost, and none reaches the wrong
//! database.

use super::project::{Project, image_id, replace, repository};
use super::writer::{WORDS, Writer, titles};
use crate::harness::cluster::text;
use crate::harness::process::{Scratch, stdout_of};
use crate::harness::{docker, eventually, seconds};
use std::collections::BTreeSet;
use std::fs;

const EXAMPLE: &str = "examples/web-postgres";
const DB: &str = "/notes/db";
const PREVIEW_DB: &str = "/previews/pr-7/db";

/// The number of migrations in the example.
const FIRST_MIGRATIONS: usize = 2;

/// The migrations that versions 2, 3 and 4 add. That of version 3 fails while a report is negative.
const MIGRATIONS: [&str; 3] = [
    "ALTER TABLE notes ADD COLUMN pinned boolean;",
    "ALTER TABLE reports ADD CONSTRAINT not_negative CHECK (notes >= 0);",
    "ALTER TABLE notes ADD COLUMN colour text;",
];

#[test]
fn a_web_app_with_a_database_loses_no_rows() {
    let Some(project) = Project::start() else { return };
    build_versions();
    let mut stack = Stack { project };

    stack.deploy();
    let writer = stack.writer(0);
    stack.migrate(&writer);
    stack.fail_a_migration_and_retry(&writer);
    stack.roll_back(&writer);
    stack.scale_and_restart(&writer);
    stack.preview(&writer);
    let saved = stack.back_up_and_restore(writer.stop());
    let saved = stack.restart_ekiden(saved);

    assert_eq!(stack.sql(DB, "SELECT count(*) FROM reports"), "0", "the nightly job ran outside its schedule");
    assert_eq!(stack.project.run("run /notes/report"), format!("{saved} notes, {} words", saved * WORDS));
}

fn tag(version: usize) -> String {
    format!("ekiden-test-notes:{version}")
}

fn image(version: usize) -> String {
    image_id(&tag(version))
}

/// Builds four versions from the example's Dockerfile, on a base image that already has the libraries.
fn build_versions() {
    let scratch = Scratch::new();
    let context = scratch.path("").display().to_string();
    stdout_of("cp", &["-r", &repository(EXAMPLE).join(".").display().to_string(), &context]);
    let dockerfile = fs::read_to_string(scratch.path("Dockerfile")).expect("the example has a Dockerfile");
    let dockerfile = replace(&dockerfile, "python:3.13-slim", "ekiden-test-python:1");
    scratch.write("Dockerfile", replace(&dockerfile, "RUN pip install", "# pip install"));
    for version in 1..=4 {
        if version > 1 {
            scratch.write(&format!("migrations/10{version}.sql"), MIGRATIONS[version - 2]);
        }
        let argument = format!("VERSION={version}");
        stdout_of("docker", &["build", "--quiet", "--build-arg", &argument, "--tag", &tag(version), &context]);
    }
}

struct Stack {
    project: Project,
}

impl Stack {
    fn deploy(&self) {
        self.project.deploy(0, &Self::file(1));
        self.assert_running("/notes", 1);
        self.assert_schema(DB, 1);
    }

    fn migrate(&self, writer: &Writer) {
        writer.save_more(5);
        self.project.deploy(0, &Self::file(2));
        self.assert_running("/notes", 2);
        self.assert_schema(DB, 2);
        self.assert_nothing_lost(writer);
    }

    fn fail_a_migration_and_retry(&self, writer: &Writer) {
        self.sql(DB, "INSERT INTO reports (notes, words) VALUES (-1, 0)");
        for _ in 0..2 {
            let failed = self.project.deploy(3, &Self::file(3));
            assert!(failed.err.contains("not_negative"), "{failed:?}");
            self.assert_running("/notes", 2);
            self.assert_schema(DB, 2);
        }
        self.sql(DB, "DELETE FROM reports WHERE notes < 0");
        self.project.deploy(0, &Self::file(3));
        self.assert_running("/notes", 3);
        self.assert_schema(DB, 3);
        self.assert_nothing_lost(writer);
    }

    fn roll_back(&self, writer: &Writer) {
        self.project.run("rollback /notes --yes --wait --timeout 3m");
        self.assert_running("/notes", 2);
        let job = self.project.dev.cluster().app("/notes/report");
        assert_eq!(text(&job["container"]["docker"]["image"]), image(2));
        self.assert_schema(DB, 3);
        self.assert_nothing_lost(writer);
    }

    fn scale_and_restart(&self, writer: &Writer) {
        for instances in [3, 1] {
            self.project.run(&format!("app scale /notes/web {instances} --wait --timeout 3m"));
            assert_eq!(self.project.dev.cluster().tasks("/notes/web").len(), instances);
            writer.save_more(5);
        }
        for app in ["web", "cache", "db"] {
            self.project.run(&format!("app restart /notes/{app} --wait --timeout 3m"));
            self.assert_nothing_lost(writer);
        }
    }

    fn preview(&self, writer: &Writer) {
        let before = writer.saved();
        let snapshot = self.project.run("data snapshot /notes/db");
        // One more write may be committed but not yet acknowledged.
        let after = writer.saved() + 1;
        let image = image(4);
        self.project.run(&format!(
            "preview up --pr 7 --base /notes --full --set web={image} --set worker={image} --data db={snapshot} \
             --wait --timeout 3m"
        ));
        let preview_writer = Writer::start(self.project.dev.cluster(), "/previews/pr-7/web", "preview", 0);
        preview_writer.save_more(20);
        writer.save_more(20);
        let saved = preview_writer.stop();

        let rows = self.titles(PREVIEW_DB);
        let copied = rows.iter().filter(|it| it.starts_with("base-")).count();
        assert!((before..=after).contains(&copied), "the preview has {copied} base rows, not {before} to {after}");
        assert_eq!(rows, titles("base", 0..copied).chain(titles("preview", 0..saved)).collect());
        self.wait_for_worker(PREVIEW_DB, "preview");
        self.assert_running("/previews/pr-7", 4);
        self.assert_schema(PREVIEW_DB, 4);
        let [own, base] = [PREVIEW_DB, DB].map(|it| self.project.shell(it, "echo $POSTGRES_PASSWORD"));
        assert_ne!(own, base, "the preview has its own password");
        self.assert_schema(DB, 3);
        self.assert_nothing_lost(writer);

        self.project.run("preview down 7 --yes --wait --timeout 3m");
        self.assert_nothing_lost(writer);
    }

    /// Returns the number of notes afterwards.
    fn back_up_and_restore(&self, in_backup: usize) -> usize {
        self.assert_exactly(in_backup);
        let backup = self.project.run("data snapshot /notes/db --name /notes/backup");
        let saved = self.writer(in_backup).stop();
        self.assert_exactly(saved);

        let template = self.project.dev.scratch.path(".ekiden/services/postgres.yaml");
        let working = fs::read_to_string(&template).expect("the project has a template");
        let restore = "until pg_isready -q -h 127.0.0.1; do sleep 0.2; done; psql --dbname mistyped";
        fs::write(&template, format!("{working}app: {{ data: {{ restore: '{restore}' }} }}"))
            .expect("write the template");
        self.project.deploy(0, &Self::file(2));
        fs::write(&template, working).expect("write the template");
        let failed = self.project.exits(3, &["data", "import", DB, &backup, "--yes", "--timeout", "3m"]);
        assert!(failed.err.contains(r#"database "mistyped" does not exist"#), "{failed:?}");
        self.project.dev.cluster().settled(DB, 1);
        self.assert_exactly(saved);
        self.project.deploy(0, &Self::file(2));
        self.assert_exactly(saved);

        self.project.run(&format!("data import {DB} {backup} --yes --timeout 3m"));
        self.assert_exactly(in_backup);
        self.assert_schema(DB, 3);

        // The notes that are newer than the backup are still in the replaced volume.
        self.project.run(&format!("volume restore {DB} --yes --wait --timeout 3m"));
        self.assert_exactly(saved);
        saved
    }

    /// Returns the number of notes afterwards.
    fn restart_ekiden(&mut self, saved: usize) -> usize {
        let writer = self.writer(saved);
        writer.save_more(5);
        let containers = docker::running(self.project.dev.id());
        assert!(self.project.dev.terminate().success());
        self.project.dev.restart();
        writer.save_more(5);
        self.project.dev.cluster().settled("/notes/web", 2);
        assert_eq!(docker::running(self.project.dev.id()), containers);

        // The restarted cluster still knows the volume and the secret.
        self.project.run("app restart /notes/db --wait --timeout 3m");
        let saved = writer.stop();
        self.assert_exactly(saved);
        saved
    }

    /// The example's app file with the test's images.
    fn file(version: usize) -> String {
        let file = fs::read_to_string(repository(EXAMPLE).join("ekiden.yaml")).expect("the example has an app file");
        let changes = [
            ("build: .", format!("image: {}", image(version))),
            // The writers call each instance directly.
            ("http: 8000", "http: { port: 8000, host: 0 }".to_owned()),
            // The backup and the nightly job must not become due during the test.
            ("0 4 * * *", "0 4 29 2 *".to_owned()),
            ("30 3 * * *", "30 3 29 2 *".to_owned()),
        ];
        changes.iter().fold(file, |file, (from, to)| replace(&file, from, to))
    }

    fn writer(&self, first: usize) -> Writer {
        Writer::start(self.project.dev.cluster(), "/notes/web", "base", first)
    }

    #[track_caller]
    fn sql(&self, db: &str, statement: &str) -> String {
        self.project.shell(db, &format!("psql -At -c \"{statement}\""))
    }

    #[track_caller]
    fn titles(&self, db: &str) -> BTreeSet<String> {
        self.sql(db, "SELECT title FROM notes").lines().map(str::to_owned).collect()
    }

    /// Checks that writes continue, and that the base has every acknowledged note and no other client's.
    #[track_caller]
    fn assert_nothing_lost(&self, writer: &Writer) {
        writer.save_more(3);
        let acknowledged = writer.saved();
        let rows = self.titles(DB);
        assert!(rows.len() >= acknowledged, "{} rows of {acknowledged}", rows.len());
        assert_eq!(rows, titles("base", 0..rows.len()).collect());
    }

    /// Checks that the base has exactly `n` notes, and that its worker has processed all of them.
    #[track_caller]
    fn assert_exactly(&self, n: usize) {
        assert_eq!(self.titles(DB), titles("base", 0..n).collect());
        self.wait_for_worker(DB, "base");
    }

    /// Waits until all notes of a client are processed. One that was queued in the wrong Redis never is.
    #[track_caller]
    fn wait_for_worker(&self, db: &str, prefix: &str) {
        let query = format!("SELECT title FROM notes WHERE title LIKE '{prefix}-%' AND words IS DISTINCT FROM {WORDS}");
        eventually("the worker has processed every note", seconds(60), || {
            let left = self.sql(db, &query);
            if left.is_empty() { Ok(()) } else { Err(left) }
        });
    }

    /// Checks that a database has the migrations of a version, and no later ones.
    #[track_caller]
    fn assert_schema(&self, db: &str, version: usize) {
        assert_eq!(self.sql(db, "SELECT count(*) FROM migrations"), (FIRST_MIGRATIONS + version - 1).to_string());
    }

    /// Checks the version inside every running container of a group's web app and worker.
    #[track_caller]
    fn assert_running(&self, group: &str, version: usize) {
        for app in ["web", "worker"] {
            let tasks = self.project.dev.cluster().tasks(&format!("{group}/{app}"));
            assert!(!tasks.is_empty(), "{group}/{app} is not running");
            for task in tasks {
                assert_eq!(self.project.shell(&task.id, "echo $VERSION"), version.to_string(), "{}", task.id);
            }
        }
    }
}
