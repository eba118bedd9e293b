//! Tests of template rendering and updating.

use super::*;

fn template_options(template: Template, ci: Ci) -> ProjectSpec {
    ProjectSpec { template, name: "hello".to_owned(), ci, has_project: true }
}

#[test]
fn every_template_renders_a_valid_app() {
    for template in Template::value_variants() {
        for ci in Ci::value_variants() {
            let files = render(&template_options(*template, *ci)).unwrap();
            for (path, text) in &files {
                assert!(!text.contains("[=") && !text.contains("[%"), "{path} was not rendered:\n{text}");
                assert!(text.ends_with('\n') && !text.contains("\n\n\n"), "{path}:\n{text}");
                assert!(
                    path == "README.md"
                        || files["README.md"].contains(path.split('/').next().unwrap())
                        || path.starts_with(".docker"),
                    "README.md does not describe {path}"
                );
            }
            for environment in [None, Some("production".to_owned())] {
                let (apps, faults) =
                    appfile::read(&files["ekiden.yaml"], &appfile::Overrides { environment, ..Default::default() });
                assert_eq!(faults, []);
                assert_eq!(apps.iter().flat_map(appfile::check).collect::<Vec<_>>(), []);
                assert_eq!(apps[0].id, if *template == Template::Worker { "/hello/worker" } else { "/hello/web" });
                assert!(apps[0].definition.get("healthChecks").is_some());
            }
        }
    }
}

#[test]
fn project_of_an_earlier_release_keeps_its_app_id() {
    let spec = serde_json::from_str(r#"{ "template": "backend", "name": "hello", "ci": "github" }"#).unwrap();
    let (apps, _) = appfile::read(&render(&spec).unwrap()["ekiden.yaml"], &appfile::Overrides::default());
    assert_eq!(apps[0].id, "/hello");
}

fn files(of: &[(&str, &str)]) -> BTreeMap<String, String> {
    of.iter().map(|(path, text)| ((*path).to_owned(), (*text).to_owned())).collect()
}

#[test]
fn update_merges_template_changes_with_local_edits() {
    let made = files(&[
        ("clean", "1\n2\n"),
        ("edited", "1\n2\n3\n4\n5\n"),
        ("fought over", "1\n"),
        ("removed", "1\n"),
        ("old", "1\n"),
        ("old and edited", "1\n"),
        ("same", "1\n"),
    ]);
    let newer = files(&[
        ("clean", "1\n3\n"),
        ("edited", "new\n2\n3\n4\n5\n"),
        ("fought over", "theirs\n"),
        ("removed", "2\n"),
        ("same", "1\n"),
        ("new", "1\n"),
        ("new and there", "1\n"),
    ]);
    let there = files(&[
        ("clean", "1\n2\n"),
        ("edited", "1\n2\n3\n4\nmine\n"),
        ("fought over", "mine\n"),
        ("old", "1\n"),
        ("old and edited", "mine\n"),
        ("same", "mine\n"),
        ("new and there", "mine\n"),
    ]);
    let changes = update(&made, &newer, |path| there.get(path).cloned());
    let write = |text: &str| Change::Write(text.to_owned());
    let marked = "<<<<<<< ours\nmine\n||||||| original\n1\n=======\ntheirs\n>>>>>>> theirs\n";
    let expect = [
        ("clean", write("1\n3\n")),
        ("edited", write("new\n2\n3\n4\nmine\n")),
        ("fought over", Change::Conflict(marked.to_owned())),
        ("new", write("1\n")),
        ("new and there", Change::Keep),
        ("old", Change::Remove),
        ("old and edited", Change::Keep),
        ("removed", Change::Keep),
    ];
    assert_eq!(changes, expect.into_iter().map(|(path, change)| (path.to_owned(), change)).collect());
}
