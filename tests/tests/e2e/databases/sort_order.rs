//! PostgreSQL never serves indexes that an image with another sort order has built.

use super::project::Project;
use crate::harness::ekiden::run_cli_in;
use crate::harness::process::{run, stdout_of};
use crate::harness::tools::skip;
use crate::harness::{eventually, seconds};

/// Adds a row for each value that the unique index does not find.
const INSERT: &str =
    "INSERT INTO users SELECT chr(65 + n % 26 + n / 26 % 2 * 32) || n FROM generate_series(1, 1000) AS n
    ON CONFLICT DO NOTHING; SELECT count(*) FROM users";

#[test]
fn another_sort_order_is_refused_or_gets_new_indexes() {
    let Some(project) = Project::start() else { return };
    let context = project.dev.scratch.path("image").display().to_string();
    let locale = run("sh", &["-c", "mkdir \"$0\" && localedef -i en_US -f UTF-8 \"$0/locale\"", &context]);
    if !(locale.status.success() || skip("building a locale needs the package `locales`")) {
        return;
    }
    // Like the official images, both call their locale en_US.utf8, and one sorts by bytes.
    let [linguistic, bytewise] = ["COPY locale", "RUN cp -r /usr/lib/locale/C.utf8"].map(|source| {
        let file = format!(
            "FROM ekiden-test-postgres:1\n{source} /usr/lib/locale/en_US.utf8\nENV LANG=en_US.utf8 DATABASE_HOST=own\n"
        );
        project.dev.scratch.write("image/Dockerfile", &file);
        stdout_of("docker", &["build", "--quiet", "--network", "none", &context]).trim().to_owned()
    });
    let cli = |args: &[&str]| run_cli_in(&project.dev.cluster(), &project.dev.scratch.path(""), args);
    let deploy = |image: &str, keys: &str| {
        let web = format!("image: '{linguistic}', cpus: 0.1, run: exec sleep 900, taskKillGracePeriodSeconds: 0");
        let file =
            format!("apps: {{ web: {{ {web}, use: {{ db: {{ type: postgres, image: '{image}', {keys} }} }} }} }}");
        project.dev.scratch.write("ekiden.yaml", &file);
        cli(&["deploy", "--wait", "--timeout", "3m", "--wait-for-lock", "3m"])
    };
    let sql = |query: &str| {
        eventually("the database responds", seconds(120), || {
            let output = cli(&["exec", "/db", "--", "psql", "-Atq", "-c", query]);
            if output.code == 0 { Ok(output.out.trim().to_owned()) } else { Err(output.err) }
        })
    };
    let assert_refused = |image: &str| {
        let output = deploy(image, "");
        assert!(output.code != 0 && output.err.contains("sort order"), "{}", output.err);
        assert_eq!(sql(INSERT), "1000");
    };
    assert_eq!(deploy(&linguistic, "").code, 0);
    assert_eq!(project.shell("/web", "echo $DATABASE_HOST $DATABASE_PORT"), "own 5432");
    assert_eq!(sql(&format!("CREATE TABLE users (name text UNIQUE); {INSERT}")), "1000");

    // The volumes of earlier releases have no record.
    project.shell("/db", "rm /pgdata/data/ekiden-sort-order");
    assert_refused(&bytewise);
    assert_eq!(deploy(&bytewise, "env: { ON_SORT_ORDER_CHANGE: reindex }").code, 0);
    assert_eq!(sql(INSERT), "1000");
    assert_refused(&linguistic);

    let index_file = || sql("SELECT pg_relation_filenode('users_name_key')");
    let before = index_file();
    project.shell("/db", "sed -i 's/^libc .*/libc glibc 2.28/' /pgdata/data/ekiden-sort-order");
    assert_eq!(deploy(&bytewise, "").code, 0);
    assert_ne!(index_file(), before, "another version of the library needs new indexes");
}
