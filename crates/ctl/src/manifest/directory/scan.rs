//! Finds the app files, policy files and secrets in a directory and its subdirectories.
//!
//! A project has many other YAML and JSON files, so a file counts only if its name or its content says so. One that
//! comes close is reported.

use super::limits;
use super::lookalikes::{self, Lookalike};
use super::policies;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::manifest::{encrypted_secrets, file, template};
use crate::text;
use appfile::{Data, Field, Node};
use std::collections::BTreeSet;
use std::io;
use std::path::{Component, Path, PathBuf};

/// The file that lists paths to leave out, one per line.
pub(super) const IGNORE_FILE: &str = ".ekidenignore";

/// Directories of dependencies and build output. Hidden directories are left out too.
const IGNORED_DIRECTORIES: [&str; 5] = ["node_modules", "vendor", "target", "venv", "__pycache__"];

const EXTENSIONS: [&str; 3] = ["yaml", "yml", "json"];

/// An app has at least one of these keys.
pub(super) const APP_KEYS: [&str; 8] = ["image", "build", "container", "containers", "cmd", "args", "run", "use"];

/// The files of a directory.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// Ekiden's files, in a stable order.
    pub(super) entries: Vec<Entry>,
    /// The YAML and JSON files that were not recognized, and the subdirectories that were not read.
    pub(super) skipped: Vec<String>,
    /// The skipped paths that may have been meant for Ekiden, each as a sentence.
    pub(super) warnings: Vec<String>,
    /// The secrets files of other environments.
    pub(super) other_secrets: Vec<String>,
}

/// One of Ekiden's files.
#[derive(Debug)]
pub(super) struct Entry {
    /// Its path within the directory.
    pub(super) name: String,
    /// Its path from the working directory.
    pub(super) shown: String,
    /// Whether it differs between environments.
    pub(super) has_environments: bool,
    /// The names in its `environments`.
    pub(super) environments: Vec<String>,
    pub(super) content: Content,
}

/// What a file defines.
#[derive(Debug)]
pub(super) enum Content {
    Apps { project: Option<String> },
    Policies { text: String, root: Node },
    Secrets { is_override: bool },
}

/// The paths below a directory, sorted.
#[derive(Default)]
struct Paths {
    /// YAML and JSON files.
    files: Vec<String>,
    /// Files that are hidden or have another extension, but are otherwise named like Ekiden's.
    misnamed: Vec<String>,
    /// Links that lead to a directory or to nothing.
    links: Vec<String>,
    unreadable: Vec<String>,
}

/// Lists the files of `dir` for an environment.
pub(super) fn scan(session: &Session<'_>, dir: &str, env: Option<&str>) -> Result<Listing> {
    let paths = paths_in(session, dir)?;
    limits::check_aliases(session, dir, &paths.files, may_define_objects)?;
    let (mut listing, mut n_app_files) = (Listing::default(), 0);
    for name in paths.files {
        let shown = shown_path(dir, &name);
        if encrypted_secrets::is_secrets_file(Path::new(&name)) {
            match encrypted_secrets::environment_of(&name) {
                Some(other) if Some(other) != env => listing.other_secrets.push(name),
                own => {
                    let is_override = own.is_some();
                    let (content, environments) = (Content::Secrets { is_override }, Vec::new());
                    listing.entries.push(Entry { name, shown, has_environments: is_override, environments, content });
                }
            }
        } else if let Some(entry) = inspect(session, &name, &shown, env)? {
            n_app_files += usize::from(matches!(entry.content, Content::Apps { .. }));
            limits::check_app_files(dir, n_app_files)?;
            listing.entries.push(entry);
        } else {
            listing.warnings.extend(check_skipped(session, &shown)?);
            listing.skipped.push(name);
        }
    }
    let mut warn = |name: &str, why: &str| listing.warnings.push(format!("skipped {}: {why}", shown_path(dir, name)));
    for name in &paths.misnamed {
        warn(name, "only files that end in .yaml, .yml or .json and are not hidden are read");
    }
    for name in &paths.unreadable {
        warn(name, "the directory cannot be read");
    }
    for name in paths.links.iter().filter(|name| has_own_files(session, &shown_path(dir, name))) {
        warn(name, "links to directories are not followed");
    }
    listing.skipped.extend([paths.misnamed, paths.links, paths.unreadable].concat());
    Ok(listing)
}

/// Returns the secrets files below `dir`, by their paths from the working directory.
pub(crate) fn secrets_files(session: &Session<'_>, dir: &str) -> Vec<String> {
    let files = paths_in(session, dir).unwrap_or_default().files.into_iter();
    files
        .filter(|name| encrypted_secrets::is_secrets_file(Path::new(name)))
        .map(|name| shown_path(dir, &name))
        .collect()
}

/// Returns the environments that the app files below `dir` define. Files with errors are left out.
pub(crate) fn app_environments(session: &Session<'_>, dir: &str) -> BTreeSet<String> {
    let files = paths_in(session, dir).unwrap_or_default().files.into_iter();
    let entries = files.filter_map(|name| inspect(session, &name, &shown_path(dir, &name), None).ok().flatten());
    entries.filter(|entry| matches!(entry.content, Content::Apps { .. })).flat_map(|entry| entry.environments).collect()
}

fn paths_in(session: &Session<'_>, dir: &str) -> Result<Paths> {
    let ignore_file = shown_path(dir, IGNORE_FILE);
    let ignored =
        if session.path(&ignore_file).exists() { file::read_file(session, &ignore_file)? } else { String::new() };
    walk(&session.path(dir), &ignored).map_err(|err| file::unreadable(dir, &err))
}

/// Fails if an unrecognized file is certainly Ekiden's, and returns a warning if it may be.
fn check_skipped(session: &Session<'_>, shown: &str) -> Result<Option<String>> {
    /// Larger files are data.
    const BYTES_MAX: u64 = 256 << 10;
    let ignore = format!("if Ekiden should not read this file, list it in {IGNORE_FILE}");
    let text = match std::fs::metadata(session.path(shown)) {
        Ok(metadata) if !metadata.is_file() || metadata.len() > BYTES_MAX => return Ok(None),
        _ => file::read_file(session, shown),
    };
    match text.map(|text| lookalikes::classify(shown, &text)) {
        Ok(None) => Ok(None),
        Ok(Some(Lookalike::Certain { problem, fix })) => {
            let err = Error::new(Kind::Invalid, format!("{shown} {problem}; nothing was changed"));
            Err(err.hint(format!("{fix}; {ignore}")))
        }
        Ok(Some(Lookalike::Possible(why))) => Ok(Some(format!("skipped {shown}: {why}; {ignore}"))),
        Err(err) => Ok(Some(format!("skipped {shown}: {}", err.message))),
    }
}

/// Returns whether Ekiden would read any file directly in this directory.
fn has_own_files(session: &Session<'_>, dir: &str) -> bool {
    let entries = std::fs::read_dir(session.path(dir)).into_iter().flatten().flatten();
    let mut names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
    names.any(|name| {
        let is_own = || !matches!(inspect(session, &name, &shown_path(dir, &name), None), Ok(None));
        encrypted_secrets::is_secrets_file(Path::new(&name)) || (has_known_extension(Path::new(&name)) && is_own())
    })
}

fn has_known_extension(path: &Path) -> bool {
    path.extension().is_some_and(|extension| EXTENSIONS.iter().any(|known| extension == *known))
}

/// Joins a directory and a path within it, without `./`.
pub(super) fn shown_path(dir: &str, name: &str) -> String {
    let path: PathBuf = Path::new(dir).join(name).components().filter(|it| *it != Component::CurDir).collect();
    path.display().to_string()
}

/// Lists the paths below `root`. Links to directories are not followed.
fn walk(root: &Path, ignored: &str) -> io::Result<Paths> {
    let (mut paths, mut open) = (Paths::default(), vec![PathBuf::new()]);
    while let Some(dir) = open.pop() {
        let entries = match std::fs::read_dir(root.join(&dir)).and_then(Iterator::collect::<io::Result<Vec<_>>>) {
            Ok(entries) => entries,
            Err(err) if dir.as_os_str().is_empty() => return Err(err),
            Err(_) => {
                paths.unreadable.push(dir.display().to_string());
                continue;
            }
        };
        for entry in entries {
            let (name, path) = (entry.file_name().to_string_lossy().into_owned(), dir.join(entry.file_name()));
            if is_ignored(ignored, &path) {
                continue;
            }
            let (file_type, is_hidden) = (entry.file_type()?, name.starts_with('.'));
            if file_type.is_dir() {
                open.extend((!is_hidden && !IGNORED_DIRECTORIES.contains(&name.as_str())).then_some(path));
            } else if !is_hidden && has_known_extension(&path) {
                paths.files.push(path.display().to_string());
            } else if !is_hidden && file_type.is_symlink() && !entry.path().is_file() {
                paths.links.push(path.display().to_string());
            } else if name != template::LOCK_FILE && lookalikes::is_misnamed(&name) {
                paths.misnamed.push(path.display().to_string());
            }
        }
    }
    for list in [&mut paths.files, &mut paths.misnamed, &mut paths.links, &mut paths.unreadable] {
        list.sort();
    }
    Ok(paths)
}

/// A line of the ignore file is a path within the directory, or a name that matches at any depth.
fn is_ignored(lines: &str, path: &Path) -> bool {
    let mut lines =
        lines.lines().map(|it| it.trim().trim_end_matches('/')).filter(|it| !it.is_empty() && !it.starts_with('#'));
    lines.any(|it| {
        path == Path::new(it.trim_start_matches("./").trim_start_matches('/'))
            || path.file_name().is_some_and(|name| name == it)
    })
}

/// Describes an app file or a policy file. Returns `None` for any other.
fn inspect(session: &Session<'_>, name: &str, shown: &str, env: Option<&str>) -> Result<Option<Entry>> {
    let entry = |content, has_environments, environments| Entry {
        name: name.to_owned(),
        shown: shown.to_owned(),
        has_environments,
        environments,
        content,
    };
    let stem = Path::new(shown).file_stem().unwrap_or_default().to_string_lossy();
    let is_named = stem == "ekiden" || stem.ends_with(".ekiden");
    // Opening a pipe would block.
    if !is_named && !session.path(shown).is_file() {
        return Ok(None);
    }
    let text = match file::read_file(session, shown) {
        Ok(text) if is_named || may_define_objects(&text) => text,
        Err(err) if is_named => return Err(err),
        _ => return Ok(None),
    };
    let root = match appfile::parse(&text) {
        Ok(root) => root,
        // Reading it as an app file gives the usual error.
        Err(_) if is_named => return Ok(Some(entry(Content::Apps { project: None }, true, Vec::new()))),
        Err(fault) if has_own_top_level_key(&text) => {
            let hint = format!("if Ekiden should not read this file, list it in {IGNORE_FILE}");
            let err = Error::in_file(shown, &text, &[fault]);
            return Err(if err.hint.is_some() { err } else { err.hint(hint) });
        }
        Err(_) => return Ok(None),
    };
    let has_environments = root.get("environments").is_some();
    let environments = root.get("environments").and_then(Node::fields).unwrap_or_default();
    let environments = environments.iter().map(|field| field.name.clone()).collect();
    if is_policy_file(&root) {
        return Ok(Some(entry(Content::Policies { text, root }, has_environments, environments)));
    }
    let overridden = env.and_then(|env| root.get("environments")?.get(env)?.get("project"));
    let project = overridden.or_else(|| root.get("project")).and_then(Node::as_written).map(text::app_id);
    Ok((is_named || is_app_file(&root)).then(|| entry(Content::Apps { project }, has_environments, environments)))
}

/// A quick test that saves parsing most lock files and data files.
fn may_define_objects(text: &str) -> bool {
    let has_key = |key: &str| {
        let mut rests = text.match_indices(key).map(|(at, _)| &text[at + key.len()..]);
        rests.any(|it| it.trim_start_matches(['"', '\'']).trim_start().starts_with(':'))
    };
    ["project", "apps", "policies", "id"].into_iter().any(has_key)
}

/// Returns whether a file that does not parse was probably meant for Ekiden.
fn has_own_top_level_key(text: &str) -> bool {
    let is_json = text.trim_start().starts_with(['{', '[']);
    let starts = ["project:", "apps:", "policies:", "id: /", "- id: /"];
    let is_yaml = text.lines().any(|line| starts.iter().any(|it| line.starts_with(it)));
    let has_path_id = text.contains("\"id\": \"/") || text.contains("\"id\":\"/");
    is_yaml || (is_json && (has_path_id || (text.contains("\"project\"") && text.contains("\"apps\""))))
}

fn is_policy_file(root: &Node) -> bool {
    let has_policies = |it: &Node| it.get("policies").is_some_and(|it| it.fields().is_some());
    let environments = root.get("environments").and_then(Node::fields).unwrap_or_default();
    let is_defined = has_policies(root) || environments.iter().any(|it| has_policies(&it.node));
    // One stray key is more likely a typo than the mark of another program.
    is_defined && !is_app_file(root) && other_keys(root, &policies::KEYS) <= 1
}

fn is_app_file(root: &Node) -> bool {
    let runs = |it: &Node| APP_KEYS.iter().any(|key| it.get(key).is_some());
    // Rows of data often have an `id` and an `image` too.
    let is_app = |it: &Node| {
        let is_sized =
            ["instances", "cpus", "mem", "ports", "container", "cmd"].iter().any(|key| it.get(key).is_some());
        let is_minimal = other_keys(it, &APP_KEYS) == 1;
        it.get("id")
            .and_then(Node::as_text)
            .is_some_and(|id| runs(it) && (id.starts_with('/') || is_sized || is_minimal))
    };
    let is_list = |it: &Node| matches!(&it.data, Data::List(items) if items.iter().any(is_app));
    if is_app(root) || is_list(root) || root.get("apps").is_some_and(is_list) || root.get("app").is_some_and(is_app) {
        return true;
    }
    let has_project = root.get("project").is_some_and(|it| it.as_written().is_some());
    let has_apps = root.get("apps").is_some_and(|it| it.fields().is_some());
    // Recognizing a file with one misspelled key lets the parser report it.
    let holds_apps =
        |it: &Field| it.name != "services" && it.node.fields().is_some_and(|all| all.iter().any(|it| runs(&it.node)));
    let n_other = other_keys(root, &["project", "defaults", "apps", "environments"]);
    let is_misspelled = n_other == 1 && root.fields().unwrap_or_default().iter().any(holds_apps);
    (has_project && has_apps) || ((has_project || has_apps) && (n_other == 0 || is_misspelled))
}

/// Counts the top-level keys that are neither known nor extensions.
fn other_keys(root: &Node, known: &[&str]) -> usize {
    let names = root.fields().unwrap_or_default().iter().map(|it| it.name.as_str());
    names.filter(|it| !known.contains(it) && !it.starts_with("x-") && *it != "$schema").count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recognizes_app_files_by_content() {
        for text in [
            "project: shop\napps: { web: { image: web } }",
            "apps: { web: { image: web } }",
            "project: shop\naps: { web: { image: web } }",
            "projct: shop\napps: { web: { image: web } }",
            "id: /shop/web\nimage: web",
            r#"[{ "id": "/web", "container": { "docker": { "image": "web" } } }]"#,
            r#"{ "apps": [{ "id": "/web", "cmd": "serve" }] }"#,
        ] {
            assert!(is_app_file(&appfile::parse(text).unwrap()), "{text}");
        }
    }

    #[test]
    fn leaves_other_programs_files_alone() {
        for text in [
            "name: shop\nservices: { web: { image: web } }",
            "stages: [test]\ntest: { image: node, script: [test] }",
            "name: shop\nversion: '1'\napps: { web: { command: bin/web } }",
            "apiVersion: v1\nkind: Pod\nspec: { containers: [{ image: web }] }",
            "policies: [{ name: tags, resource: ec2 }]",
            "project: shop\nregion: west\nzones: [a, b]",
            r#"{ "name": "shop", "scripts": { "build": "tsc" } }"#,
            r#"{ "apps": [{ "name": "web", "script": "web.js", "args": "-v" }] }"#,
            r#"[{ "id": 1, "title": "a row" }]"#,
            r#"[{ "id": 1, "name": "a product", "image": "1.png" }]"#,
            r#"{ "id": "lamp", "price": 3, "image": "lamp.png" }"#,
        ] {
            let root = appfile::parse(text).unwrap();
            assert!(!is_app_file(&root) && !is_policy_file(&root), "{text}");
        }
    }

    #[test]
    fn ignores_paths_and_names() {
        let lines = "# samples\n\nexamples/\n/docs/sample.yaml\r\nfixtures\n";
        for (path, expect) in
            [("examples", true), ("docs/sample.yaml", true), ("a/fixtures", true), ("docs/b.yaml", false)]
        {
            assert_eq!(is_ignored(lines, Path::new(path)), expect, "{path}");
        }
    }
}
