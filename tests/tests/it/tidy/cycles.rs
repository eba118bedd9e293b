//! Sibling modules must not depend on each other in a cycle. A module includes its children, which may use it freely.

use super::{File, NOTHING, sources};
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

/// The modules that are checked at every depth. Elsewhere, only a crate's top-level modules are.
const CHECKED_IN_DEPTH: [&[&str]; 2] = [&["agent", "data"], &["appfile"]];

/// The segments of a Rust path. That of a module begins with its crate.
type Path<'a> = Vec<&'a str>;

/// The paths that each module's code contains, or the siblings that it uses.
type Uses<'a> = BTreeMap<Path<'a>, BTreeSet<Path<'a>>>;

#[test]
fn modules_have_no_cycles() {
    assert_eq!(module_cycles(&sources()), NOTHING);
}

#[test]
fn detects_module_cycle() {
    let needs = |module: &str, others: &[&str]| {
        let names: Vec<_> = others.iter().map(|it| format!("use crate::{it}::Thing;\n")).collect();
        file(&format!("crates/a/src/{module}.rs"), &names.concat())
    };
    let straight = [needs("lib", &["top"]), needs("top", &["middle", "low"]), needs("middle/part", &["low"])];
    assert_eq!(module_cycles(&straight), NOTHING);
    let more = [needs("low", &["low", "top"]), needs("aside", &["top"])];
    let round: Vec<_> = straight.into_iter().chain(more).collect();
    assert_eq!(module_cycles(&round), ["a: low, middle, top"]);
    let harmless = "// as in crate::top\n#[cfg(test)]\nmod tests { use crate::top::Thing; }\n";
    let reported = [needs("top", &["low"]), file("crates/a/src/low.rs", harmless), needs("tests/all", &["top"])];
    assert_eq!(module_cycles(&reported), NOTHING);
}

#[test]
fn detects_cycle_in_any_spelling() {
    for import in [
        "use super::a::A;",
        "use super::{\n    c::{self, C},\n    a,\n};",
        "fn f() { crate::data::a::run() }",
        "use super::Exported;",
        "#[cfg(test)]\nmod tests;\nuse super::a::A;",
    ] {
        let files = [
            file("crates/agent/src/data.rs", "pub use a::Exported;"),
            file("crates/agent/src/data/a/inner.rs", "use super::super::b::B;"),
            file("crates/agent/src/data/b.rs", import),
            file("crates/agent/src/data/c.rs", "use super::DefinedInParent;"),
        ];
        assert_eq!(module_cycles(&files), ["agent::data: a, b"], "{import}");
    }
}

fn file(path: &str, text: &str) -> File {
    File { path: path.to_owned(), text: text.to_owned() }
}

fn module_cycles(files: &[File]) -> Vec<String> {
    let siblings = used_siblings(&written_paths(files));
    let mut found = BTreeSet::new();
    for module in siblings.keys() {
        let parent = &module[..module.len() - 1];
        if parent.len() > 1 && !CHECKED_IN_DEPTH.iter().any(|checked| parent.starts_with(checked)) {
            continue;
        }
        let cycle =
            reachable(&siblings, module).into_iter().filter(|other| reachable(&siblings, other).contains(module));
        let names: Vec<&str> = cycle.map(|other| other[parent.len()]).collect();
        if !names.is_empty() {
            found.insert(format!("{}: {}", parent.join("::"), names.join(", ")));
        }
    }
    found.into_iter().collect()
}

/// Returns the paths in each module, except in tests.
fn written_paths(files: &[File]) -> Uses<'_> {
    let mut written = Uses::new();
    for file in files {
        let source = file.path.strip_prefix("crates/").and_then(|path| path.strip_suffix(".rs")?.split_once("/src/"));
        let Some((name, path)) = source.filter(|(_, path)| !path.contains("test")) else { continue };
        let mut module = vec![name];
        for segment in path.split('/').filter(|_| !matches!(path, "lib" | "main")) {
            written.entry(module.clone()).or_default();
            module.push(segment);
        }
        written.entry(module).or_default().extend(paths_in(&file.text));
    }
    written
}

/// Returns the paths outside comments and tests, with `a::{b, c}` expanded.
fn paths_in(text: &str) -> Vec<Path<'_>> {
    let is_separator = |letter: char| !letter.is_alphanumeric() && letter != '_';
    let lines = text.split_inclusive('\n').take_while(|line| !line.contains("mod tests {"));
    let code = lines.filter(|line| !line.trim_start().starts_with("//"));
    let (mut paths, mut prefixes, mut path) = (Vec::new(), Vec::<Path<'_>>::new(), Path::new());
    for token in code.flat_map(|line| line.split_inclusive(is_separator)) {
        let word = token.trim_end_matches(is_separator);
        if !word.is_empty() {
            if path.is_empty() {
                path.extend(prefixes.last().into_iter().flatten());
            }
            path.push(word);
        }
        if token == "{" && !path.is_empty() {
            prefixes.push(take(&mut path));
        } else if !token.ends_with(':') {
            paths.extend(Some(take(&mut path)).filter(|path| path.len() > 1));
        }
        if token.ends_with('}') {
            prefixes.pop();
        }
    }
    paths
}

fn used_siblings<'a>(written: &Uses<'a>) -> Uses<'a> {
    let mut siblings = Uses::new();
    for (module, paths) in written {
        for target in paths.iter().map(|path| resolve(written, module, path)) {
            if let Some(depth) = module.iter().zip(&target).position(|(own, other)| own != other) {
                siblings.entry(module[..=depth].to_vec()).or_default().insert(target[..=depth].to_vec());
            }
        }
    }
    siblings
}

/// Returns the module that a path in module `from` leads to, also through the imports of its ancestors.
fn resolve<'a>(written: &Uses<'a>, from: &[&'a str], path: &[&'a str]) -> Path<'a> {
    let mut module = from.to_vec();
    for &segment in path {
        match segment {
            "crate" => module.truncate(1),
            "super" => module.truncate(module.len().max(2) - 1),
            _ => module.push(segment),
        }
        if !written.contains_key(&module) {
            module.pop();
            let is_ancestor = module.len() < from.len() && from.starts_with(&module);
            let imports = written.get(&module).filter(|_| is_ancestor);
            if let Some(import) = imports.into_iter().flatten().find(|import| import.last() == Some(&segment)) {
                return resolve(written, &module, import);
            }
            break;
        }
    }
    module
}

fn reachable<'a>(siblings: &'a Uses<'a>, from: &'a [&'a str]) -> BTreeSet<&'a Path<'a>> {
    let (mut open, mut seen) = (vec![from], BTreeSet::new());
    while let Some(module) = open.pop() {
        open.extend(siblings.get(module).into_iter().flatten().filter(|next| seen.insert(*next)).map(Vec::as_slice));
    }
    seen
}
