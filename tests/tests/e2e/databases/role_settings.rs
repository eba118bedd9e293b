//! An app's sessions keep their settings when `replicas` is added, the password is rotated, and `replicas` is removed.

use super::project::{Project, image_id};
use crate::harness::ekiden::run_cli_in;
use crate::harness::{eventually, seconds};

const SETTINGS: &str =
    "SELECT current_user, current_setting('search_path'), current_setting('timezone'), current_setting('work_mem')";

#[test]
fn role_settings_apply_with_and_without_replicas() {
    let Some(project) = Project::start() else { return };
    let deploy = |keys: &str| {
        let web = format!(
            "image: '{}', cpus: 0.1, run: exec sleep 900, taskKillGracePeriodSeconds: 0",
            image_id("ekiden-test-postgres:1")
        );
        project.deploy(0, &format!("apps: {{ web: {{ {web}, use: {{ db: {{ type: postgres, {keys} }} }} }} }}"));
    };
    // Logs in as the app's user through the database's socket, which needs no service names.
    let expect = |query: &str, expected: &str| {
        let user = project.shell("/web", "echo $DATABASE_USER");
        eventually(query, seconds(60), || {
            let args = ["exec", "/db", "--", "psql", "-Atq", "-U", &user, "-c", query];
            let output = run_cli_in(&project.dev.cluster(), &project.dev.scratch.path(""), &args);
            if output.code == 0 && output.out.trim() == expected { Ok(()) } else { Err(output.out + &output.err) }
        });
    };
    deploy("");
    expect(r#"ALTER ROLE app SET search_path = "My, shop", public; ALTER ROLE app SET work_mem = '7MB'"#, "");
    expect("ALTER ROLE app IN DATABASE app SET timezone = 'Europe/Berlin'", "");
    deploy("replicas: 1");
    expect(SETTINGS, r#"app|"My, shop", public|Europe/Berlin|7MB"#);

    expect("ALTER ROLE app RESET work_mem; ALTER ROLE SESSION_USER IN DATABASE app SET timezone = 'Asia/Tokyo'", "");
    let changed = r#"app|"My, shop", public|Asia/Tokyo|4MB"#;
    expect(SETTINGS, changed);
    project.run("service rotate /db --yes --wait --timeout 3m");
    expect(SETTINGS, changed);
    deploy("");
    expect(SETTINGS, changed);
}
