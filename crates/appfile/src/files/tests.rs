//! Tests of `files` in app files, releases and exports.

use super::*;
use crate::{Overrides, Templates, convert, promotion};
use serde_json::Value;
use wire::limits::FILES_BYTES_MAX;
use wire::v3::{AppFileRequest, ReleaseContent, SingleDefinition};

fn text(content: &str) -> MountedFile {
    MountedFile::regular(content.as_bytes(), 0o644)
}

fn project_file(source: &str) -> io::Result<Tree> {
    let entries = match source {
        "./a.conf" => vec![("", text("a"))],
        "./key.pem" => vec![("", text("-----BEGIN PRIVATE KEY-----"))],
        "./large" => vec![("", text(&"x".repeat(FILES_BYTES_MAX)))],
        "./public" => vec![
            ("", MountedFile::directory()),
            ("config.js", text("default")),
            ("run", MountedFile::regular(&[0], 0o755)),
            ("uploads/.keep", text("")),
        ],
        _ => return Err(io::ErrorKind::NotFound.into()),
    };
    Ok(entries.into_iter().map(|(path, file)| (path.to_owned(), file)).collect())
}

fn resolved(app: &str) -> Result<Vec<App>, String> {
    let (mut apps, mut faults) = crate::read(&format!("apps: {{ web: {{ image: a, {app} }} }}"), &Overrides::default());
    faults.extend(resolve(&mut apps, &mut project_file));
    if faults.is_empty() {
        faults.extend(apps.iter().flat_map(crate::check));
    }
    if faults.is_empty() { Ok(apps) } else { Err(faults.iter().map(|fault| fault.line("f") + "\n").collect()) }
}

fn files_of(app: &App) -> Value {
    app.definition.to_json()[KEY].clone()
}

#[test]
fn inlines_sources_in_the_app_and_its_release_job() {
    let apps = resolved(
        "release: migrate, volumes: { up: { path: /site/uploads, size: 1GiB } }, files: { \
         /site/config.js: { content: 1.10 }, /site/: ./public, /etc/a: { source: ./a.conf, mode: 0600 }, /b: null }",
    );
    let apps = apps.unwrap();
    let mut expect = json!({
        "/etc/a": { "content": "a", "mode": "0600" },
        "/site": { "directory": true },
        "/site/config.js": { "content": "1.10" },
        "/site/run": { "base64": "AA==", "mode": "0755" },
    });
    assert_eq!(files_of(&apps[0]), expect);
    // The job has no volume that would hide it.
    expect["/site/uploads/.keep"] = json!({ "content": "" });
    assert_eq!(files_of(&apps[1]), expect);
    let job = crate::one_off_job(&apps[0].definition.to_json(), &["sh".to_owned()], std::time::Duration::ZERO);
    assert_eq!(job.unwrap()[KEY], files_of(&apps[0]));
}

#[test]
fn reports_each_mistake_once() {
    for (files, expect) in [
        ("[./a.conf]", "must be a map"),
        ("{ /a: ./none }", "`./none` does not exist"),
        ("{ /a: '' }", "must not be empty"),
        ("{ ./a.conf: /a }", "the path in the container comes first"),
        ("{ /a: { source: ./a.conf, content: b } }", "exactly one of `source` and `content`"),
        ("{ /a: { content: b, mod: 0644 } }", "did you mean `mode`?"),
        ("{ /a: { content: b, mode: 999 } }", "must be octal permissions"),
        ("{ /a: ./a.conf, /a/: ./public }", "is listed twice"),
        ("{ /a: ./a.conf, /b: ./large }", "at most 256 KiB"),
    ] {
        let error = resolved(&format!("release: migrate, files: {files}")).unwrap_err();
        assert!(error.contains(expect) && error.lines().count() == 1, "{files}: {error}");
    }
    assert!(resolved("files: { /key: ./key.pem }").unwrap()[0].warnings[0].message.contains("looks confidential"));
}

#[test]
fn release_has_the_files_of_each_environment() {
    let file = "apps: { web: { image: a, files: { /a: ./a.conf } } }\n\
                environments: { test: {}, production: { apps: { web: { files: { /a: ./public } } } } }";
    let files = promotion::read_sources(file, &Templates::default(), &mut project_file).unwrap();
    assert_eq!(files.keys().collect::<Vec<_>>(), ["./a.conf", "./public"]);
    let mut content = ReleaseContent { file: file.to_owned(), files, ..ReleaseContent::default() };
    let promoted = |content: &ReleaseContent, to| promotion::apps(content, Some(to), Templates::default());
    assert_eq!(files_of(&promoted(&content, "test").unwrap()[0]), json!({ "/a": { "content": "a" } }));
    assert_eq!(files_of(&promoted(&content, "production").unwrap()[0])["/a/config.js"]["content"], "default");
    content.files.clear();
    assert!(promoted(&content, "test").unwrap_err().to_string().contains("the release does not contain it"));
}

#[test]
fn editor_round_trip_keeps_every_byte() {
    let long = "a long line with words ".repeat(20);
    let texts = [
        "",
        "\n",
        "a\r\nb\r\n",
        "\u{feff}a\n",
        "  a\n b\n\n\n",
        "a \n\tb",
        "null",
        "0644",
        "a: b # c\n---\n...\n",
        "\n\n a",
        "${secret.a} $HOME",
        "a\u{2028}b\u{a0}\n",
        "- a\n",
        "\ta\n",
        " \n",
        "a\n \n",
        &long,
        &format!("{long}\n{long}\n"),
    ];
    let mut files: Tree = texts.iter().enumerate().map(|(n, it)| (format!("/site/{n}"), text(it))).collect();
    files.insert("/site".to_owned(), MountedFile::directory());
    files.insert("/large".to_owned(), MountedFile::regular(&vec![255; 200 << 10], 0o755));
    let app = json!({ "id": "/web", "container": { "docker": { "image": "a" } }, KEY: files });
    let text = convert::definition(&SingleDefinition { app: app.as_object().unwrap().clone() }).text.unwrap();
    assert!(text.contains("apps:") && text.contains("image: a"), "{}", &text[..200]);
    let expansion = convert::app_file(&AppFileRequest { text, environment: None, lenient: false });
    assert_eq!(expansion.errors, []);
    for (path, file) in &files {
        assert_eq!(expansion.definitions[0][KEY][path], json!(file), "{path}");
    }
}

#[test]
fn editor_rejects_a_source() {
    let text = "apps: { web: { image: a, files: { /a: ./a.conf } } }".to_owned();
    let expansion = convert::app_file(&AppFileRequest { text, environment: None, lenient: false });
    assert!(expansion.errors[0].message.contains("only the CLI can read"), "{:?}", expansion.errors);
}

#[test]
fn only_version_2_seeds_volumes_by_default_and_conversions_keep_that() {
    let seeded = |text: &str| {
        let (apps, faults) = crate::read(text, &Overrides::default());
        assert_eq!(faults, [], "{text}");
        let app = apps[0].definition.to_json();
        let exported = convert::definition(&SingleDefinition { app: app.as_object().unwrap().clone() }).text.unwrap();
        let again = crate::read(&exported, &Overrides::default()).0[0].definition.to_json();
        let setting = wire::settings::of(&app).seeded_volumes;
        assert!(wire::settings::of(&again).seeded_volumes == setting && !exported.contains("SEED"), "{exported}");
        setting.text().map(str::to_owned)
    };
    let apps = "apps:\n  web:\n    image: a\n    volumes:\n      a: { path: /a, size: 1GiB }\n      \
                b: { path: /b, size: 1GiB, seed: true }\n      c: { path: /c, size: 1GiB, seed: false }\n      \
                d: { path: /d, from: /srv/d }\n";
    assert_eq!(seeded(apps).unwrap(), "b");
    assert_eq!(seeded(&format!("version: 2\n{apps}")).unwrap(), "a b");
    assert_eq!(seeded(&crate::upgrade_file(apps, &Templates::default()).unwrap().unwrap()).unwrap(), "b");
    let error = resolved("volumes: { d: { path: /d, from: /srv/d, seed: true } }").unwrap_err();
    assert!(error.contains("only to a volume that has `size`"), "{error}");
}
