//! Tests of `ekiden init` in a directory with a project's source.

use crate::fake::{User, check};
use std::fs;
use tempfile::TempDir;

const PACKAGE: (&str, &str) =
    ("package.json", r#"{ "scripts": { "start": "node a.js" }, "dependencies": { "pg": "8" } }"#);

/// Returns a user in a directory named `My Blog` with these files.
fn user(files: &[(&str, &str)]) -> (TempDir, User) {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("My Blog");
    fs::create_dir(&dir).unwrap();
    for (name, text) in files {
        fs::write(dir.join(name), text).unwrap();
    }
    (root, User { dir, ..User::default() })
}

fn read(user: &User, name: &str) -> String {
    fs::read_to_string(user.dir.join(name)).unwrap()
}

#[tokio::test]
async fn each_process_type_becomes_an_app_of_the_project() {
    let procfile = ("Procfile", "\u{feff}web: npm start\r\nmail_worker: node b.js\r\nrelease: node c.js\r\n");
    let (_root, user) = user(&[PACKAGE, procfile, (".env", "A=b"), (".dockerignore", "mine")]);
    check(
        &user.run("", "init").await,
        "
-- stderr
added lines to .dockerignore
wrote Dockerfile for Node.js
wrote ekiden.yaml; deploy it with `ekiden deploy --wait`
to give the app a database, first uncomment `use` in ekiden.yaml
to give the app the variables in .env, run `ekiden config import .env`
-- exit 0
",
    );
    let (text, ignored) = (read(&user, "ekiden.yaml"), read(&user, ".dockerignore"));
    for line in ["version: 2", "run: exec node a.js", "ingress: my-blog.localhost", "release: node c.js"] {
        assert!(text.contains(&format!("{line}\n")), "{text}");
    }
    assert!(ignored.starts_with("mine\n") && ignored.contains("\n**/.env\n"), "{ignored}");
    let seen = user.run("", "validate").await;
    assert!(seen.contains("3 apps: /my-blog/web, /my-blog/mail-worker, /my-blog/web-release\n"), "{seen}");
    assert_eq!(user.run("", "init --from Procfile --file -").await, format!("-- stdout\n{text}-- exit 0\n"));
}

#[tokio::test]
async fn a_dockerfile_is_never_overwritten() {
    let dockerfile = ("Dockerfile", "FROM mine\nEXPOSE 5000\n");
    let (_root, user) = user(&[PACKAGE, dockerfile, (".env", "A=b"), ("ekiden.yaml", "")]);
    let seen = user.run("", "init --force").await;
    assert!(seen.contains("add `.env` to .dockerignore") && seen.ends_with("exit 0\n"), "{seen}");
    assert_eq!(read(&user, "Dockerfile"), dockerfile.1);
    assert!(read(&user, "ekiden.yaml").contains("ports: { http: 5000 }") && !user.dir.join(".dockerignore").exists());
}

#[tokio::test]
async fn nothing_is_written_by_an_error_or_a_dry_run() {
    for (files, line, expect) in [
        (&[("pom.xml", "")][..], "init --dry-run", "hint: add a Dockerfile"),
        (&[("requirements.txt", "")], "init --dry-run", "as `web: COMMAND`"),
        (&[("package.json", "{")], "init", "package.json is not valid JSON"),
        (&[PACKAGE, ("Procfile", "node a.js")], "init", "Procfile:1"),
        (&[PACKAGE, ("ekiden.yaml", "")], "init", "ekiden.yaml already exists"),
        (&[PACKAGE], "init My_Blog", "`My_Blog` is not a valid name"),
        (&[PACKAGE], "init --from .env", "ekiden config import .env"),
        (&[PACKAGE], "init --from compose.yaml --port 80", "exit 64"),
        (&[PACKAGE], "init --dry-run", "  | FROM node:"),
    ] {
        let (_root, user) = user(files);
        let seen = user.run("", line).await;
        assert!(seen.contains(expect), "{line}: {seen}");
        assert_eq!(fs::read_dir(&user.dir).unwrap().count(), files.len(), "{line}");
    }
}

#[tokio::test]
async fn an_explicit_id_is_kept() {
    for (line, id) in [
        ("init --image a", "/my-blog/web"),
        ("init shop", "/shop/web"),
        ("init web --image a", "/web"),
        ("init /a/b/api", "/a/b/api"),
    ] {
        let (_root, user) = user(&[PACKAGE]);
        user.run("", line).await;
        let seen = user.run("", "validate").await;
        assert!(seen.contains(&format!("1 app: {id}\n")), "{line}: {seen}");
    }
}

#[tokio::test]
async fn project_that_cannot_be_built_gets_a_placeholder_and_a_warning() {
    for files in [&[][..], &[("pom.xml", ""), ("Procfile", "web: java")], &[("requirements.txt", "")]] {
        for (line, id) in [("init", "/my-blog"), ("init web --port 80", "/web")] {
            let (_root, user) = user(files);
            let seen = user.run("", line).await;
            assert!(seen.contains("warning: the image is a placeholder") && seen.ends_with("-- exit 0\n"), "{seen}");
            assert!(user.run("", "validate").await.contains(&format!("1 app: {id}\n")), "{line}");
            assert_eq!(fs::read_dir(&user.dir).unwrap().count(), files.len() + 1);
        }
    }
}

#[tokio::test]
async fn compat_selects_the_ids_and_file_version_of_a_release() {
    for (line, ids) in [
        ("init", ["/my-blog", "/my-blog/web"]),
        ("init shop", ["/shop", "/shop/web"]),
        ("init --image nginx", ["/my-blog", "/my-blog/web"]),
        ("init --template worker --name shop --force", ["/shop", "/shop/worker"]),
    ] {
        for (release, id) in ["0.3", "0.4"].into_iter().zip(ids) {
            let (_root, user) = user(&[("Dockerfile", "FROM scratch")]);
            user.run("", &format!("{line} --compat {release}")).await;
            let seen = user.run("", "validate").await;
            assert!(seen.contains(&format!("1 app: {id}\n")), "{line}: {seen}");
            assert_eq!(read(&user, "ekiden.yaml").contains("\nversion:"), release == "0.4", "{line}");
        }
    }
    let (_root, user) = user(&[("compose.yaml", "services: { web: { image: nginx, gpus: all } }")]);
    let seen = user.run("", "init --from compose.yaml --compat 0.3").await;
    assert!(seen.contains("gpus was skipped") && seen.ends_with("-- exit 0\n"), "{seen}");
}

#[tokio::test]
async fn file_converted_for_0_3_has_the_same_meaning_and_no_newer_key() {
    let app = "image: nginx, ports: { http: 80 }, health: /, volumes: { data: { path: /data, size: 1GiB } }";
    let (_root, user) = user(&[("new.yaml", &format!("version: 2\napps: {{ web: {{ {app} }} }}"))]);
    let seen = user.run("", "convert new.yaml --compat 0.3").await;
    let text = seen.strip_prefix("-- stdout\n").unwrap().strip_suffix("-- exit 0\n").unwrap();
    assert!(["version:", "runtimeEnv:", "seed:"].iter().all(|key| !text.contains(key)), "{text}");
    fs::write(user.dir.join("old.yaml"), text).unwrap();
    let in_full = "--image nginx";
    assert_eq!(
        user.run("", &format!("convert old.yaml {in_full}")).await,
        user.run("", &format!("convert new.yaml {in_full}")).await
    );
    assert!(user.run("", "convert old.yaml --write --compat 0.3").await.ends_with("-- exit 64\n"));
}
