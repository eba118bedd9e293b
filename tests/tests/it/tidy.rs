//! Repository lints: allowed dependencies and forbidden content.
//!
//! Each rule is a function from its input to a list of violations, so that it can be tested with a bad example. The
//! examples are built with `concat!` so that this file passes the rules.

mod cycles;
mod links;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use serde_json::Value;

/// Each crate and its exact workspace dependencies. `tests` is not listed because it may use any crate, and `demo-app`
/// is deployed rather than linked.
const EDGES: [(&str, &[&str]); 28] = [
    ("acme", &["http-client", "link", "model"]),
    (
        "agent",
        &[
            "agent-core",
            "consul-agent",
            "http-client",
            "identity",
            "image-build",
            "link",
            "model",
            "store",
            "test-ports",
            "test-skip",
        ],
    ),
    ("agent-core", &["model"]),
    (
        "api",
        &[
            "appfile",
            "background",
            "cluster",
            "control",
            "http-client",
            "link",
            "model",
            "problems",
            "render",
            "test-skip",
            "wire",
        ],
    ),
    ("appfile", &["model", "test-skip", "wire"]),
    (
        "background",
        &[
            "acme",
            "cluster",
            "consul-agent",
            "control",
            "http-client",
            "link",
            "model",
            "problems",
            "render",
            "store",
            "test-skip",
            "wire",
        ],
    ),
    ("cluster", &["agent-core", "model"]),
    ("consul-agent", &[]),
    ("consulrs_derive", &[]),
    ("control", &["cluster", "model", "snapshot-file"]),
    ("ctl", &["appfile", "http-client", "image-build", "perf", "snapshot-file", "store", "wire"]),
    ("demo-app", &[]),
    (
        "ekiden",
        &[
            "acme",
            "agent",
            "api",
            "background",
            "cluster",
            "consul-agent",
            "control",
            "ctl",
            "gateway",
            "http-client",
            "identity",
            "link",
            "scheduler",
            "store",
            "test-ports",
            "test-skip",
            "wire",
        ],
    ),
    ("gateway", &["http-client", "identity", "link", "model"]),
    ("http-client", &["link", "model"]),
    ("identity", &[]),
    ("image-build", &[]),
    ("link", &["model"]),
    ("model", &[]),
    ("perf", &[]),
    ("problems", &["cluster", "control", "model", "render", "wire"]),
    ("render", &["cluster", "control", "model", "wire"]),
    ("scheduler", &["acme", "agent-core", "cluster", "control", "identity", "link", "model", "wire"]),
    ("snapshot-file", &["model"]),
    ("store", &["model"]),
    ("test-ports", &[]),
    ("test-skip", &[]),
    ("wire", &["model"]),
];

/// Libraries and the only crates that may depend on them, as in `deny.toml`.
const OWNERS: [(&str, &[&str]); 5] = [
    ("bollard", &["agent", "tests"]),
    ("consulrs", &["consul-agent"]),
    ("reqwest", &["consul-agent"]),
    ("openidconnect", &["api"]),
    ("raft", &["scheduler"]),
];

/// Libraries that the pure crates must not depend on, even transitively.
const IMPURE: [&str; 7] = ["tokio", "raft", "bollard", "consulrs", "axum", "hyper", "tracing"];

/// Markers of unfinished work. The first three match only whole words.
const UNFINISHED: [&str; 5] = [
    concat!("TO", "DO"),
    concat!("FIX", "ME"),
    concat!("X", "XX"),
    concat!("todo", "!("),
    concat!("unimplemented", "!("),
];

/// Package registry hosts. The build environment chooses these, so no file may name them.
const REGISTRIES: [&str; 10] = [
    concat!("crates", ".io"),
    concat!("deb.debian", ".org"),
    concat!("security.debian", ".org"),
    concat!("snapshot.debian", ".org"),
    concat!("archive.ubuntu", ".com"),
    concat!("pypi", ".org"),
    concat!("pythonhosted", ".org"),
    concat!("npmjs", ".org"),
    concat!("npmjs", ".com"),
    concat!("proxy.golang", ".org"),
];

#[test]
fn crate_dependencies_match_allowed_graph() {
    assert_eq!(wrong_edges(&packages(&metadata())), NOTHING);
}

#[test]
fn libraries_are_used_only_by_their_owners() {
    assert_eq!(wrong_owners(&packages(&metadata())), NOTHING);
}

#[test]
fn pure_crates_have_no_io_dependencies() {
    for name in ["agent-core", "cluster", "model", "perf"] {
        assert_eq!(impure(&transitive_dependencies(&metadata(), name)), NOTHING, "{name}");
    }
}

/// An edit of the state machine must not rebuild the CLI.
#[test]
fn the_cli_does_not_depend_on_the_state_machine() {
    let reached = transitive_dependencies(&metadata(), "ctl");
    assert!(reached.contains("model") && !reached.contains("cluster"), "{reached:?}");
}

#[test]
fn binaries_and_tests_use_the_same_features() {
    assert_eq!(built_twice(&features("normal,build"), &features("normal,build,dev")), NOTHING);
}

#[test]
fn every_source_has_a_module_comment() {
    assert_eq!(over_sources(without_module_comment), NOTHING);
}

#[test]
fn no_test_is_ignored_without_a_reason() {
    assert_eq!(over_sources(ignored_without_reason), NOTHING);
}

#[test]
fn no_line_borrows_a_channel_twice() {
    assert_eq!(over_sources(borrows_twice), NOTHING);
}

#[test]
fn every_skip_is_reported() {
    assert_eq!(over_sources(unreported_skip), NOTHING);
}

#[test]
fn nothing_is_left_unfinished() {
    assert_eq!(over_sources(unfinished), NOTHING);
}

#[test]
fn no_file_names_a_package_registry() {
    assert_eq!(over_sources(names_a_registry), NOTHING);
}

#[test]
fn ui_has_few_and_pinned_packages() {
    let file = std::fs::read_to_string(root().join("ui/package.json")).expect("the UI's packages");
    assert_eq!(unpinned_packages(&serde_json::from_str(&file).expect("JSON")), NOTHING);
}

const NOTHING: [String; 0] = [];

/// A workspace crate and its dependencies of all kinds.
struct Package {
    name: String,
    dependencies: BTreeSet<String>,
}

fn wrong_edges(packages: &[Package]) -> Vec<String> {
    let members: BTreeSet<_> = packages.iter().map(|package| package.name.as_str()).collect();
    let house = BTreeMap::from(EDGES);
    let mut wrong = Vec::new();
    for package in packages.iter().filter(|package| package.name != "tests") {
        let Some(allowed) = house.get(package.name.as_str()) else {
            wrong.push(format!("crate {} is not listed in EDGES", package.name));
            continue;
        };
        let allowed: BTreeSet<_> = allowed.iter().copied().collect();
        let actual: BTreeSet<_> = package.dependencies.iter().map(String::as_str).collect();
        // A crate may depend on itself to enable its test helpers for its integration tests.
        let actual: BTreeSet<_> = actual.intersection(&members).copied().filter(|it| *it != package.name).collect();
        wrong.extend(actual.difference(&allowed).map(|it| format!("{} must not depend on {it}", package.name)));
        wrong.extend(allowed.difference(&actual).map(|it| format!("{} no longer depends on {it}", package.name)));
    }
    for name in house.keys().filter(|name| !members.contains(*name)) {
        wrong.push(format!("crate {name} is gone"));
    }
    wrong
}

fn wrong_owners(packages: &[Package]) -> Vec<String> {
    let mut wrong = Vec::new();
    for (library, owners) in OWNERS {
        for package in packages {
            if package.dependencies.contains(library) && !owners.contains(&package.name.as_str()) {
                wrong.push(format!("{} depends on {library}, which only {owners:?} may use", package.name));
            }
        }
    }
    wrong
}

/// Returns the packages whose features differ between binaries and tests. `cargo test` would rebuild them and their
/// dependents. To fix this, enable the features in `tests/Cargo.toml`.
fn built_twice(
    programs: &BTreeMap<String, BTreeSet<String>>,
    tests: &BTreeMap<String, BTreeSet<String>>,
) -> Vec<String> {
    let otherwise = programs.iter().filter(|(package, features)| tests.get(*package) != Some(*features));
    otherwise
        .map(|(package, features)| format!("{package}: {features:?}, for tests {:?}", tests.get(package)))
        .collect()
}

fn impure(reached: &BTreeSet<String>) -> Vec<String> {
    IMPURE
        .iter()
        .filter(|library| reached.contains(**library))
        .map(|library| format!("a pure crate depends on {library}"))
        .collect()
}

fn without_module_comment(file: &File) -> Vec<String> {
    let bare = file.is("rs") && !file.text.starts_with("//! ");
    if bare { vec![format!("{}:1: does not start with `//!`", file.path)] } else { vec![] }
}

fn ignored_without_reason(file: &File) -> Vec<String> {
    let bare = concat!("#[", "ignore]");
    if file.is("rs") { file.lines_with(|line| line.contains(bare), "ignored without a reason") } else { vec![] }
}

/// Borrowing a watch channel takes a read lock until the statement ends, and a waiting writer blocks a second one.
fn borrows_twice(file: &File) -> Vec<String> {
    let is_repeated = |line: &str| {
        let mut names = BTreeSet::new();
        let mut before_calls = line.rsplit(concat!(".borrow", "()")).skip(1);
        before_calls.any(|text| !names.insert(text.rsplit(|c: char| !c.is_alphanumeric() && c != '_').next()))
    };
    file.lines_with(|line| file.is("rs") && is_repeated(line), "borrows twice, which can deadlock; borrow once")
}

/// Finds code that prints a skip itself. CI would pass, because only `scripts/skip` makes a skip fail.
fn unreported_skip(file: &File) -> Vec<String> {
    let prints = [concat!("println!(\"", "skip"), concat!("stderr(), \"", "skip"), concat!("echo \"", "skip")];
    let prints_skip = |line: &str| prints.iter().any(|call| line.to_lowercase().contains(call));
    if file.path == "scripts/skip" { vec![] } else { file.lines_with(prints_skip, "use `test_skip` or scripts/skip") }
}

fn unfinished(file: &File) -> Vec<String> {
    let marked = |line: &str| {
        let (words, calls) = UNFINISHED.split_at(3);
        words.iter().any(|word| has_word(line, word)) || calls.iter().any(|call| line.contains(call))
    };
    // Documentation may mention these markers.
    if file.is("md") { vec![] } else { file.lines_with(marked, "left unfinished") }
}

fn names_a_registry(file: &File) -> Vec<String> {
    let index = concat!("registry+https://github.com/rust-lang/crates", ".io-index");
    let is_source_of_lock = |line: &str| file.path == "Cargo.lock" && line == format!("source = \"{index}\"");
    let named = |line: &str| REGISTRIES.iter().any(|host| line.contains(host)) && !is_source_of_lock(line);
    file.lines_with(named, "names a package registry")
}

/// Checks that the UI has at most twelve direct packages, so that they stay reviewable, each pinned to one version.
/// The editor is published as one package per module, and counts once.
fn unpinned_packages(package: &Value) -> Vec<String> {
    const PACKAGES_MAX: usize = 12;
    let kinds = ["dependencies", "devDependencies", "optionalDependencies", "peerDependencies"];
    let named: Vec<_> = kinds.iter().filter_map(|it| package[it].as_object()).flatten().collect();
    let is_exact = |it: &str| it.split('.').count() == 3 && it.chars().all(|it| it.is_ascii_digit() || it == '.');
    let loose = named.iter().filter(|(_, version)| !is_exact(text(version)));
    let mut wrong: Vec<_> = loose.map(|(name, version)| format!("{name} {version} is not an exact version")).collect();
    let is_of_editor = |name: &str| name.starts_with("@codemirror/") || name.starts_with("@lezer/");
    let counted: BTreeSet<&str> =
        named.iter().map(|(name, _)| if is_of_editor(name) { "codemirror" } else { name.as_str() }).collect();
    if counted.len() > PACKAGES_MAX {
        wrong.push(format!("{} packages, at most {PACKAGES_MAX}", counted.len()));
    }
    wrong
}

fn has_word(line: &str, word: &str) -> bool {
    line.split(|c: char| !c.is_alphanumeric() && c != '_').any(|it| it == word)
}

/// A committed text file.
struct File {
    path: String,
    text: String,
}

impl File {
    fn is(&self, extension: &str) -> bool {
        Path::new(&self.path).extension().is_some_and(|it| it == extension)
    }

    fn lines_with(&self, wrong: impl Fn(&str) -> bool, what: &str) -> Vec<String> {
        let lines = self.text.lines().zip(1..).filter(|(line, _)| wrong(line));
        lines.map(|(line, number)| format!("{}:{number}: {what}: {}", self.path, line.trim())).collect()
    }
}

fn over_sources(rule: impl Fn(&File) -> Vec<String>) -> Vec<String> {
    let files = sources();
    assert!(files.iter().any(|file| file.path == "Cargo.toml"), "the list of committed files is empty");
    files.iter().flat_map(rule).collect()
}

/// Returns all committed text files.
fn sources() -> Vec<File> {
    let paths = run("git", &["ls-files", "-z"]);
    let read = |path: &str| {
        let text = std::fs::read_to_string(root().join(path)).ok()?; // Binary or missing.
        Some(File { path: path.to_owned(), text })
    };
    paths.split('\0').filter_map(read).collect()
}

fn metadata() -> Value {
    // Only this platform's dependencies have been downloaded.
    let platform = format!("{}-unknown-linux-gnu", std::env::consts::ARCH);
    let args = ["metadata", "--format-version", "1", "--locked", "--offline", "--filter-platform", &platform];
    serde_json::from_str(&run(env!("CARGO"), &args)).expect("cargo metadata is JSON")
}

/// Returns the members of the workspace.
fn packages(metadata: &Value) -> Vec<Package> {
    let members: BTreeSet<_> = list(&metadata["workspace_members"]).map(text).collect();
    list(&metadata["packages"])
        .filter(|package| members.contains(text(&package["id"])))
        .map(|package| Package {
            name: text(&package["name"]).to_owned(),
            dependencies: list(&package["dependencies"]).map(|it| text(&it["name"]).to_owned()).collect(),
        })
        .collect()
}

/// Returns the transitive dependencies of `from`, excluding dev-dependencies.
fn transitive_dependencies(metadata: &Value, from: &str) -> BTreeSet<String> {
    let names: BTreeMap<_, _> =
        list(&metadata["packages"]).map(|package| (text(&package["id"]), text(&package["name"]))).collect();
    let nodes: BTreeMap<_, _> = list(&metadata["resolve"]["nodes"]).map(|node| (text(&node["id"]), node)).collect();
    let start = list(&metadata["workspace_members"]).map(text).find(|id| names[id] == from);
    let mut open = vec![start.expect("a member of the workspace")];
    let mut seen = BTreeSet::new();
    while let Some(id) = open.pop() {
        if !seen.insert(id) {
            continue;
        }
        let built_of = list(&nodes[id]["deps"]).filter(|it| list(&it["dep_kinds"]).any(|kind| kind["kind"] != "dev"));
        open.extend(built_of.map(|it| text(&it["pkg"])));
    }
    seen.into_iter().map(|id| names[id].to_owned()).collect()
}

/// Returns each package's feature sets. A package that is built more than once has several.
fn features(edges: &str) -> BTreeMap<String, BTreeSet<String>> {
    let args = ["tree", "--workspace", "--locked", "--offline", "--prefix", "none", "-e", edges, "-f", "{p}|{f}|"];
    let mut res: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for line in run(env!("CARGO"), &args).lines() {
        let mut parts = line.split('|');
        let (Some(package), Some(features)) = (parts.next(), parts.next()) else { continue };
        res.entry(package.to_owned()).or_default().insert(features.to_owned());
    }
    res
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().expect("a list").iter()
}

fn text(value: &Value) -> &str {
    value.as_str().expect("a string")
}

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("tests is in the workspace")
}

fn run(program: &str, args: &[&str]) -> String {
    let output = Command::new(program).args(args).current_dir(root()).output().expect("starts");
    assert!(output.status.success(), "{program} {args:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("UTF-8")
}

/// Tests that each rule detects its violations and nothing else.
mod bad_examples {
    use super::*;

    fn allowed_packages() -> Vec<Package> {
        EDGES.iter().map(|(name, edges)| package(name, edges)).collect()
    }

    fn package(name: &str, dependencies: &[&str]) -> Package {
        Package { name: name.to_owned(), dependencies: dependencies.iter().map(|&it| it.to_owned()).collect() }
    }

    fn file(path: &str, text: &str) -> File {
        File { path: path.to_owned(), text: text.to_owned() }
    }

    #[test]
    fn detects_extra_missing_and_unlisted_dependencies() {
        assert_eq!(wrong_edges(&allowed_packages()), NOTHING);

        let mut packages = allowed_packages();
        packages.retain(|it| !["api", "ctl", "perf"].contains(&it.name.as_str()));
        packages.push(package(
            "api",
            &[
                "appfile",
                "background",
                "cluster",
                "control",
                "http-client",
                "model",
                "problems",
                "render",
                "scheduler",
                "test-skip",
                "wire",
            ],
        ));
        packages
            .push(package("ctl", &["appfile", "http-client", "image-build", "perf", "snapshot-file", "store", "wire"]));
        packages.push(package("utils", &["serde"]));
        packages.push(package("tests", &["cluster", "ctl"]));
        assert_eq!(
            wrong_edges(&packages),
            [
                "api must not depend on scheduler",
                "api no longer depends on link",
                "ctl no longer depends on perf",
                "crate utils is not listed in EDGES",
                "crate perf is gone",
            ]
        );
    }

    #[test]
    fn detects_library_used_by_non_owner() {
        let packages = [package("agent", &["bollard", "consul-agent"]), package("ctl", &["bollard"])];
        assert_eq!(wrong_owners(&packages), ["ctl depends on bollard, which only [\"agent\", \"tests\"] may use"]);
    }

    #[test]
    fn detects_transitive_io_dependency() {
        let metadata = serde_json::json!({
            "workspace_members": ["c"],
            "packages": [
                { "id": "c", "name": "cluster" }, { "id": "i", "name": "innocent" },
                { "id": "t", "name": "tokio" }, { "id": "a", "name": "axum" },
            ],
            "resolve": { "nodes": [
                { "id": "c", "deps": [
                    { "pkg": "i", "dep_kinds": [{ "kind": null }] }, { "pkg": "a", "dep_kinds": [{ "kind": "dev" }] },
                ] },
                { "id": "i", "deps": [{ "pkg": "t", "dep_kinds": [{ "kind": "dev" }, { "kind": null }] }] },
                { "id": "t", "deps": [] },
                { "id": "a", "deps": [] },
            ] },
        });
        assert_eq!(impure(&transitive_dependencies(&metadata, "cluster")), ["a pure crate depends on tokio"]);
    }

    #[test]
    fn detects_feature_mismatch() {
        let built = |features: &[&str]| {
            BTreeMap::from([("a v1".to_owned(), features.iter().map(|it| (*it).to_owned()).collect())])
        };
        let mut tests = built(&["std"]);
        tests.extend(BTreeMap::from([("only for tests".to_owned(), BTreeSet::new())]));
        assert_eq!(built_twice(&built(&["std"]), &tests), NOTHING);
        assert_eq!(built_twice(&built(&["std"]), &built(&["std,rng"])).len(), 1);
        assert_eq!(
            built_twice(&built(&["std"]), &built(&["std", "std,rng"])).len(),
            1,
            "one of several builds differs"
        );
        assert_eq!(built_twice(&built(&["std"]), &BTreeMap::new()).len(), 1);
    }

    #[test]
    fn detects_unpinned_and_excess_packages() {
        let exact = serde_json::json!({ "dependencies": { "a": "1.2.3" }, "devDependencies": { "b": "10.0.1" } });
        assert_eq!(unpinned_packages(&exact), NOTHING);
        let loose = serde_json::json!({ "devDependencies": { "a": "^1.2.3", "b": "latest" } });
        assert_eq!(unpinned_packages(&loose).len(), 2);
        let names = (0..13).map(|n| (format!("p{n}"), serde_json::json!("1.0.0")));
        let many = serde_json::json!({ "dependencies": names.collect::<serde_json::Map<_, _>>() });
        assert_eq!(unpinned_packages(&many), ["13 packages, at most 12"]);
    }

    #[test]
    fn detects_missing_module_comment() {
        assert_eq!(without_module_comment(&file("a.rs", "use std::fs;\n")), ["a.rs:1: does not start with `//!`"]);
        assert_eq!(without_module_comment(&file("a.rs", "//! Files.\n")), NOTHING);
        assert_eq!(without_module_comment(&file("a.toml", "[package]\n")), NOTHING);
    }

    #[test]
    fn detects_ignore_without_reason() {
        let silent = concat!("//! T.\n#[", "ignore]\nfn t() {}");
        assert_eq!(ignored_without_reason(&file("a.rs", silent)).len(), 1);
        assert_eq!(ignored_without_reason(&file("a.rs", "#[ignore = \"needs a second machine\"]")), NOTHING);
    }

    #[test]
    fn detects_double_borrow() {
        let line = |second: &str| ["(seen", "().a, ", second, "().b)"].concat().replace("()", ".borrow()");
        assert_eq!(borrows_twice(&file("a.rs", &line("seen"))).len(), 1);
        assert_eq!(borrows_twice(&file("a.rs", &line("other"))), NOTHING);
    }

    #[test]
    fn detects_unreported_skip() {
        assert_eq!(unreported_skip(&file("a.rs", concat!("eprintln!(\"", "skipped: no Docker\");"))).len(), 1);
        assert_eq!(unreported_skip(&file("scripts/a", concat!("echo \"", "Skipping the lab\""))).len(), 1);
        assert_eq!(unreported_skip(&file("a.rs", "test_skip::skip(\"no Docker\");")), NOTHING);
    }

    #[test]
    fn detects_unfinished_markers() {
        let text = UNFINISHED.map(|mark| format!("    {mark} later\n")).concat();
        assert_eq!(unfinished(&file("a.rs", &text)).len(), UNFINISHED.len());
        assert_eq!(unfinished(&file("a.md", &text)), NOTHING);
        assert_eq!(unfinished(&file("a.sh", "mktemp /tmp/aXXXX; todo=1")), NOTHING);
    }

    #[test]
    fn detects_registry_host() {
        let text = REGISTRIES.map(|host| format!("see https://{host}/x\n")).concat();
        assert_eq!(names_a_registry(&file("docs/a.md", &text)).len(), REGISTRIES.len());
        let source = concat!("source = \"registry+https://github.com/rust-lang/crates", ".io-index\"\n");
        assert_eq!(names_a_registry(&file("Cargo.lock", source)), NOTHING);
        assert_eq!(names_a_registry(&file("ui/lock", source)).len(), 1);
    }
}
