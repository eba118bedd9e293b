//! The dump and restore lines of `docs/how-to/volumes-and-snapshots.md` work with the entrypoint behaviour of the official images.

use super::project::{Project, image_id, replace, repository};

/// Returns the documented app file that uses an official image, with the test image instead.
fn documented(image: &str, test_image: &str) -> String {
    let page = std::fs::read_to_string(repository("docs/how-to/volumes-and-snapshots.md")).expect("the page exists");
    let mut blocks = page.split("```").filter_map(|it| it.strip_prefix("yaml\n"));
    replace(blocks.find(|it| it.contains(image)).expect("the page has the example"), image, &image_id(test_image))
}

/// Takes a snapshot of three rows, deletes two, and restores it. `client` runs the SQL statement that follows it.
fn restores_deleted_rows(image: &str, test_image: &str, client: &str) {
    let Some(project) = Project::start() else { return };
    project.set_secret("db-password");
    project.deploy(0, &documented(image, test_image));
    let sql = |statement: &str| project.shell("/db", &format!("{client} '{statement}'"));
    sql("CREATE TABLE items (n integer PRIMARY KEY); INSERT INTO items VALUES (1), (2), (4)");
    project.run("data snapshot /db");
    sql("DELETE FROM items WHERE n > 1");
    project.run("data import /db /db --yes --timeout 3m");
    assert_eq!(sql("SELECT sum(n) FROM items"), "7");
}

#[test]
fn the_postgresql_lines_restore_a_database() {
    restores_deleted_rows("postgres:17", "ekiden-test-postgres:1", "psql -U app -At shop -c");
}

#[test]
fn the_mysql_lines_restore_a_database() {
    let client = r#"MYSQL_PWD="$MYSQL_ROOT_PASSWORD" mysql -u root -N shop -e"#;
    restores_deleted_rows("mysql:8.4", "ekiden-test-mariadb:1", client);
}
