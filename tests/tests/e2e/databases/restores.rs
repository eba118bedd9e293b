//! A restored SQL service equals the original, and a service starts on every volume that it can find itself with.

use super::project::{Project, image_id};
use crate::harness::cluster::text;
use crate::harness::ekiden::run_cli_in;
use crate::harness::process::stdout_of;
use crate::harness::{eventually, seconds};

const SERVICE: &str = "/shop/db";

/// A type of SQL service. The shell lines run in its container unless they say otherwise.
struct Database {
    kind: &'static str,
    /// Dockerfile lines that make the image create objects on every new volume.
    extras: &'static str,
    /// The program with which the image's entrypoint fills a new volume.
    installer: &'static str,
    /// Runs the SQL on its standard input.
    client: &'static str,
    /// Runs it in an app's container, with the separate variables.
    remote_client: &'static str,
    fixture: &'static str,
    catalog: &'static str,
    /// The settings in which the template of release 312b7a88 differs.
    released: &'static str,
}

const POSTGRES: Database = Database {
    kind: "postgres",
    extras: "RUN mkdir /docker-entrypoint-initdb.d && echo 'CREATE EXTENSION earthdistance CASCADE; CREATE ROLE tenant_admin; \
             CREATE TABLE seed (); ALTER TABLE seed OWNER TO tenant_admin; CREATE DATABASE gis IS_TEMPLATE true' \
             >/docker-entrypoint-initdb.d/extras.sql",
    installer: "initdb",
    client: "psql -XAtq -v ON_ERROR_STOP=1",
    remote_client: r#"PGPASSWORD=$DATABASE_PASSWORD psql -At -h "$DATABASE_HOST" -p "$DATABASE_PORT" -U "$DATABASE_USER" "$DATABASE_NAME""#,
    fixture: include_str!("restores/postgres.sql"),
    catalog: include_str!("restores/postgres-catalog.sh"),
    released: "{ run: [postgres], data: { dump: pg_dump --format custom } }",
};

const MARIADB: Database = Database {
    kind: "mariadb",
    extras: "",
    installer: "mariadb-install-db",
    client: "MYSQL_PWD=$MARIADB_PASSWORD mariadb --comments -N -u root app",
    remote_client: r#"MYSQL_PWD=$DATABASE_PASSWORD mariadb -N -h "$DATABASE_HOST" -P "$DATABASE_PORT" -u "$DATABASE_USER" "$DATABASE_NAME""#,
    fixture: include_str!("restores/mariadb.sql"),
    catalog: include_str!("restores/mariadb-catalog.sh"),
    released: "{ run: [mariadbd], data: { dump: MYSQL_PWD=$MARIADB_PASSWORD mariadb-dump -u root --single-transaction app } }",
};

impl Database {
    /// Makes the service use an image with the extras, whose first start hangs halfway if `HANG` is set.
    fn write_template(&self, project: &Project, app: &str) {
        let Self { kind, extras, installer, .. } = self;
        let wrapper = format!(
            r#"#!/bin/sh\n/usr/bin/{installer} "$@" && [ -z "$HANG" ] && exit\ntouch /tmp/hanging\nsleep infinity\n"#
        );
        let dockerfile = format!(
            "FROM ekiden-test-{kind}:1\n{extras}\nRUN cd /usr/local/bin && printf '{wrapper}' >{installer} && chmod +x {installer}"
        );
        let (context, tag) = (project.dev.scratch.path("image"), format!("ekiden-test-{kind}-extras:1"));
        std::fs::create_dir_all(&context).expect("create a directory");
        std::fs::write(context.join("Dockerfile"), dockerfile).expect("write a Dockerfile");
        let image =
            stdout_of("docker", &["build", "--quiet", "--network=none", "--tag", &tag, &context.to_string_lossy()]);
        let template = format!("image: {}\napp: {app}\n", image.trim());
        project.dev.scratch.write(&format!(".ekiden/services/{kind}.yaml"), template);
    }

    fn file(&self, settings: &str) -> String {
        let (kind, image) = (self.kind, image_id("ekiden-test-python:1"));
        format!(
            "project: shop
apps:
  client:
    image: '{image}'
    user: nobody
    cpus: 0.05
    run: [sleep, infinity]
    taskKillGracePeriodSeconds: 0
    use: {{ db: {{ type: {kind}, {settings} }} }}"
        )
    }

    fn sql(&self, project: &Project, sql: &str) -> String {
        project.shell(SERVICE, &format!("{} <<'END'\n{sql}\nEND", self.client))
    }

    fn remote_sql(&self, project: &Project, sql: &str) -> String {
        project.shell("/shop/client", &format!("{} <<'END'\n{sql}\nEND", self.remote_client))
    }

    fn catalog(&self, project: &Project) -> String {
        project.exits(0, &["exec", SERVICE, "--", "bash", "-c", self.catalog]).out
    }
}

/// Checks health more often than the built-in templates, which shortens each deployment.
const QUICK: &str = "{ health: { interval: 1s } }";

fn import(project: &Project) {
    project.run(&format!("data import {SERVICE} {SERVICE} --yes --timeout 3m"));
}

fn restore_equals_the_original(database: &Database, removal: &str) {
    let Some(project) = Project::start() else { return };
    project.run("auth policy set / --no-root --parameter none --host-volume none");
    database.write_template(&project, QUICK);
    project.deploy(0, &database.file(""));
    database.sql(&project, removal);
    database.sql(&project, database.fixture);
    // The restart applies the settings that need one.
    project.run("service rotate db --yes --wait --timeout 3m");
    let original = database.catalog(&project);
    project.run(&format!("data snapshot {SERVICE}"));

    project.dev.scratch.write("password", r#"a'b"c\d @/$e%s é"#);
    project.run("secret set /shop/db-password --file password --wait --timeout 3m");
    database.sql(&project, "CREATE TABLE later (n int);");
    import(&project);
    let restored = database.catalog(&project);
    let difference = original.lines().zip(restored.lines()).find(|(original, restored)| original != restored);
    assert_eq!((difference, original.len()), (None, restored.len()));
    assert_eq!(database.remote_sql(&project, "SELECT 42"), "42");

    let labels = &project.dev.cluster().app(SERVICE)["labels"];
    let (dump, restore) = (text(&labels["EKIDEN_DUMP"]), text(&labels["EKIDEN_RESTORE"]));
    let line = r#"bash -o pipefail -c "$1" | head -n -1 >/tmp/dump && ! bash -o pipefail -c "$2" </tmp/dump 2>&1"#;
    let output = project.exits(0, &["exec", SERVICE, "--", "sh", "-c", line, "sh", dump, restore]);
    assert!(output.out.contains("the dump is incomplete"), "{output:?}");
}

#[test]
fn postgres_restore_equals_the_original() {
    restore_equals_the_original(
        &POSTGRES,
        "DROP TABLE seed; DROP ROLE tenant_admin; ALTER DATABASE gis IS_TEMPLATE false;\nDROP DATABASE gis;",
    );
}

#[test]
fn mariadb_restore_equals_the_original() {
    restore_equals_the_original(&MARIADB, "");
}

#[test]
fn volumes_and_snapshots_of_earlier_releases_still_work() {
    let policy = "DROP EXTENSION earthdistance; CREATE ROLE tenant; CREATE POLICY own ON items TO tenant USING (true);";
    let large_row = "CREATE TABLE files AS SELECT REPEAT(CHAR(0), 9000000) AS body;";
    for (database, once_unrestorable) in [(POSTGRES, policy), (MARIADB, large_row)] {
        let Some(project) = Project::start() else { return };
        database.write_template(&project, database.released);
        project.deploy(0, &database.file(""));
        database
            .sql(&project, &format!("CREATE TABLE items (n int); INSERT INTO items VALUES (42); {once_unrestorable}"));
        project.run(&format!("data snapshot {SERVICE}"));

        database.write_template(&project, QUICK);
        project.deploy(0, &database.file(""));
        assert_eq!(database.remote_sql(&project, "SELECT n FROM items"), "42");
        database.sql(&project, "DELETE FROM items;");
        import(&project);
        assert_eq!(database.remote_sql(&project, "SELECT n FROM items"), "42");
    }
}

#[test]
fn an_interrupted_first_start_begins_again() {
    for database in [POSTGRES, MARIADB] {
        let Some(project) = Project::start() else { return };
        database.write_template(&project, QUICK);
        // The server refuses a line break only once the service exists.
        project.dev.scratch.write("password", "it's\n\\\n");
        project.run("secret set /shop/db-password --file password");
        project.dev.scratch.write("ekiden.yaml", database.file("env: { HANG: 'true' }"));
        project.run("deploy");
        eventually("the first start hangs", seconds(120), || {
            let args = ["exec", SERVICE, "--", "test", "-e", "/tmp/hanging"];
            let output = run_cli_in(&project.dev.cluster(), &project.dev.scratch.path(""), &args);
            if output.code == 0 { Ok(()) } else { Err(output.err) }
        });
        project.dev.scratch.write("ekiden.yaml", database.file(""));
        project.run("deploy --force --wait --timeout 3m");
        assert_eq!(database.remote_sql(&project, "CREATE DATABASE shadow;\nSELECT 42;").lines().last(), Some("42"));
    }
}
