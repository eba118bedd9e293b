//! Backing services with real servers: write, back up on schedule, destroy, restore, read, rotate and reconnect.

use super::project::Project;
use crate::harness::cluster::{list, text};
use crate::harness::ekiden::run_cli_in;
use crate::harness::{eventually, seconds};
use serde_json::Value;

const SERVICE: &str = "/shop/store";
const CLIENT: &str = "/shop/client";

/// How an app talks to a type of service. The shell lines find the address in `$URL`.
struct Client {
    kind: &'static str,
    /// Stores the value 42.
    write: String,
    /// Prints the value, or nothing if the service is empty. Fails if it cannot log in.
    read: String,
    /// The arguments with which `ekiden service connect` prints the value.
    connect: &'static [&'static str],
}

fn postgres() -> Client {
    let psql = r#"psql "$URL" -At -c"#;
    Client {
        kind: "postgres",
        write: format!("{psql} 'CREATE TABLE items (n integer); INSERT INTO items VALUES (42)'"),
        read: format!("{psql} 'CREATE TABLE IF NOT EXISTS items (n integer)' -q -c 'SELECT n FROM items'"),
        connect: &["-At", "-c", "SELECT n FROM items"],
    }
}

fn mysql(kind: &'static str) -> Client {
    let mysql =
        r#"eval "mariadb $(echo "$URL" | sed -E 's,mysql://(.*):(.*)@(.*):(.*)/,-u\1 -p\2 -h\3 -P\4 ,')" -N -e"#;
    Client {
        kind,
        write: format!(r#"{mysql} "'CREATE TABLE items (n integer); INSERT INTO items VALUES (42)'""#),
        read: format!(r#"{mysql} "'CREATE TABLE IF NOT EXISTS items (n integer); SELECT n FROM items'""#),
        connect: &["-N", "-e", "SELECT n FROM items"],
    }
}

fn redis(kind: &'static str) -> Client {
    let redis = r#"redis-cli -e -u "$URL""#;
    Client { kind, write: format!("{redis} set n 42"), read: format!("{redis} get n"), connect: &["get", "n"] }
}

/// An app file whose only app waits for commands. `service` is its entry in `use`.
fn file(service: &str) -> String {
    let image = super::project::image_id("ekiden-test-python:1");
    format!(
        "project: shop
apps:
  client:
    image: '{image}'
    cpus: 0.05
    user: nobody
    run: [sleep, infinity]
    taskKillGracePeriodSeconds: 0
    use: {{ {service} }}"
    )
}

fn file_with(kind: &str, settings: &str) -> String {
    file(&format!("store: {{ type: {kind}, variable: URL, {settings} }}"))
}

/// Returns a scheduled snapshot that was started after this call.
fn next_backup(project: &Project) -> String {
    let kept = || -> Vec<Value> {
        let all = project.dev.cluster().get("/v3/data");
        list(&all["snapshots"]).filter(|it| it["status"] == "kept" && it["scheduled"] == true).cloned().collect()
    };
    // The next one to finish may have started already.
    let wanted = kept().len() + 2;
    eventually("two more backups are stored", seconds(180), || match kept() {
        all if all.len() >= wanted => Ok(text(&all[0]["id"]).to_owned()),
        all => Err(format!("{} of {wanted}", all.len())),
    })
}

fn keeps_its_data(client: &Client) {
    let Some(mut project) = Project::start() else { return };
    project.run("auth policy set / --no-root --parameter none");
    project.deploy(0, &file_with(client.kind, "backup: { schedule: '*/2 * * * * *', keep: 1000 }"));
    project.shell(CLIENT, &client.write);
    let backup = next_backup(&project);
    project.exits(65, &["service", "remove", SERVICE, "--yes"]);

    project.deploy(0, &file(""));
    let connect = [&["service", "connect", "store", "--"], client.connect].concat();
    // A backup can pause the container just as Docker starts the command.
    eventually("dropping `use` keeps the data", seconds(60), || {
        let attempt = run_cli_in(&project.dev.cluster(), &project.dev.scratch.path(""), &connect);
        assert!(!attempt.err.contains("unpause the container"), "the command waits for a backup: {attempt:?}");
        if attempt.out.trim() == "42" { Ok(()) } else { Err(format!("{attempt:?}")) }
    });
    project.run("service remove store --destroy-data --yes --wait --timeout 3m");
    project.deploy(0, &file_with(client.kind, ""));
    assert_eq!(project.shell(CLIENT, &client.read), "");
    project.run(&format!("data import {SERVICE} {backup} --yes --timeout 3m"));
    assert_eq!(project.shell(CLIENT, &client.read), "42");

    let old_url = project.shell(CLIENT, "echo $URL");
    project.run("service rotate store --yes");
    project.dev.kill_hard();
    project.dev.restart();
    project.dev.cluster().settled_within(SERVICE, 1, seconds(180));
    project.dev.cluster().wait_for_deployments();
    assert_eq!(project.shell(CLIENT, &client.read), "42");
    let with_old_password = format!("URL='{old_url}'; if {} >/dev/null 2>&1; then echo accepted; fi", client.read);
    assert_eq!(project.shell(CLIENT, &with_old_password), "");

    let url = project.shell(CLIENT, "echo $URL");
    let password = url.split(['@', ':']).nth(2).expect("the URL has a password");
    assert_eq!(password.len(), 32, "{url}");
    let seen = [project.run("app list -o json"), project.run("logs /shop/store"), project.dev.log_text()];
    assert!(seen.iter().all(|it| !it.contains(password)), "the password is visible");

    // The volume that the import replaced has the old password in it.
    project.run(&format!("volume restore {SERVICE} --yes --wait --timeout 3m"));
    project.dev.cluster().settled(SERVICE, 1);
    assert_eq!(project.shell(CLIENT, &client.read), "");
}

#[test]
fn postgres_keeps_its_data() {
    keeps_its_data(&postgres());
}

#[test]
fn mariadb_keeps_its_data() {
    keeps_its_data(&mysql("mariadb"));
}

#[test]
fn mysql_template_works_with_mariadb() {
    keeps_its_data(&mysql("mysql"));
}

#[test]
fn redis_keeps_its_data() {
    if !test_skip::has_root_for("setting the owners of files") {
        return;
    }
    keeps_its_data(&redis("redis"));
}

#[test]
fn valkey_template_works_with_redis() {
    keeps_its_data(&redis("valkey"));
}

#[test]
fn a_service_that_rejects_writes_is_a_problem_until_it_accepts_them() {
    if !test_skip::has_root_for("probing containers at their own addresses") {
        return;
    }
    let Some(project) = Project::start() else { return };
    project.deploy(0, &file("pg: { type: postgres }, my: { type: mariadb, variable: URL }, cache: { type: redis }"));
    for (value, expected) in [(1, 3), (0, 0)] {
        let alter = format!("ALTER SYSTEM SET default_transaction_read_only = {value}");
        project.exits(0, &["service", "connect", "pg", "--", "-c", &alter, "-c", "SELECT pg_reload_conf()"]);
        project.exits(0, &["service", "connect", "my", "--", "-e", &format!("SET GLOBAL tx_read_only = {value}")]);
        project.run(&format!("service connect cache -- config set maxmemory {value}"));
        eventually("the list follows the settings", seconds(90), || {
            let seen = project.dev.cluster().get("/v3/problems");
            let n_listed = list(&seen["problems"]).filter(|problem| problem["code"] == "database-read-only").count();
            let has_advice = seen.to_string().contains("MAXMEMORY_POLICY");
            if n_listed == expected && has_advice == (expected > 0) { Ok(()) } else { Err(seen.to_string()) }
        });
    }
}

#[test]
fn memcached_serves_its_app_within_its_memory_limit() {
    let Some(project) = Project::start() else { return };
    project.run("auth policy set / --no-root --parameter none");
    project.deploy(0, &file_with("memcached", "mem: 64MiB"));
    let line = r#"bash -c 'exec 3<>/dev/tcp/${URL/://}; printf "set n 0 0 2\r\n42\r\nget n\r\nstats\r\nquit\r\n" >&3; cat <&3'"#;
    let output = project.shell(CLIENT, line);
    assert!(output.contains("VALUE n 0 2\r\n42") && output.contains("limit_maxbytes 50331648"), "{output}");
    let refused = project.exits(64, &["service", "rotate", SERVICE, "--yes"]);
    assert!(refused.err.contains("has no password"), "{refused:?}");
}

#[test]
fn the_steps_for_a_major_version_keep_the_rows() {
    let Some(project) = Project::start() else { return };
    let client = postgres();
    project.deploy(0, &file_with("postgres", "version: 16"));
    project.shell(CLIENT, &client.write);
    let refused = project.deploy(65, &file_with("postgres", "version: 17"));
    for step in [format!("data snapshot {SERVICE}"), format!("app remove {SERVICE} --wait")] {
        assert!(refused.err.contains(&format!("`ekiden {step}`")), "{refused:?}");
        project.run(&format!("{step} --yes"));
    }
    project.deploy(0, &file_with("postgres", &format!("version: 17, data: {SERVICE}")));
    assert_eq!(project.shell(CLIENT, &client.read), "42");
}

#[test]
fn a_preview_gets_anonymized_rows_and_its_own_password() {
    let Some(project) = Project::start() else { return };
    let client = postgres();
    project.deploy(0, &file_with("postgres", "anonymize: psql -c 'UPDATE items SET n = 0'"));
    project.shell(CLIENT, &client.write);
    project.run(&format!("data snapshot {SERVICE}"));
    let image = super::project::image_id("ekiden-test-python:1");
    let up = format!("preview up --base /shop --set client={image} --wait --timeout 3m");
    project.run(&format!("{up} --name empty"));
    project.run(&format!("{up} --name copy --data store={SERVICE}"));
    let apps = [CLIENT, "/previews/empty/client", "/previews/copy/client"];
    assert_eq!(apps.map(|it| project.shell(it, &client.read)), ["42", "", "0"]);
    let [base, empty, copy] = apps.map(|it| project.shell(it, "echo $URL"));
    assert!(base != empty && base != copy && empty != copy);
    for (app, url) in apps.into_iter().zip([base, empty, copy]) {
        assert_eq!(project.shell(app, "echo postgresql://$URL_USER:$URL_PASSWORD@$URL_HOST:$URL_PORT/$URL_NAME"), url);
    }
}

#[test]
fn a_chosen_password_may_contain_quotes() {
    for client in [postgres(), redis("redis"), mysql("mariadb")] {
        let Some(project) = Project::start() else { return };
        project.deploy(0, &file_with(client.kind, ""));
        project.shell(CLIENT, &client.write);
        project.dev.scratch.write("password", r#"a'b"c\d @/$e%s"#);
        project.run("secret set /shop/store-password --file password --wait --timeout 3m");
        // The test's MySQL client does not decode URLs.
        let connect = [&["service", "connect", SERVICE, "--"], client.connect].concat();
        assert_eq!(project.exits(0, &connect).out.trim(), "42");
        if client.kind != "mariadb" {
            assert_eq!(project.shell(CLIENT, &client.read), "42");
        }
    }
}
