//! Go modules.

use super::{Stack, Tree, database};

/// The usual names of a server among several programs in `cmd`.
const SERVERS: [&str; 4] = ["server", "web", "api", "app"];

pub(super) fn detect(tree: &Tree) -> Option<Stack> {
    let manifest = tree.read("go.mod");
    let module = manifest.lines().find_map(|it| it.strip_prefix("module")?.split_whitespace().next())?;
    // Vendored and replaced modules are part of the source.
    let needs_source = tree.has("vendor") || manifest.contains("=> .");
    let manifests = if needs_source { String::new() } else { tree.existing(&["go.mod", "go.sum"]) };
    Some(Stack {
        name: "Go",
        port: 8080,
        web: program(tree, module.trim_matches('"')).map(|it| format!("bin/{it}")),
        database: database(|it| manifest.contains(it), &["/jackc/pgx", "/lib/pq"], &["/go-sql-driver/mysql"]),
        templates: vec![include_str!("../../../../../templates/stacks/go.Dockerfile")],
        values: vec![("manifests", manifests)],
        ..Stack::default()
    })
}

/// Returns the name that `go build` gives the server's binary.
fn program(tree: &Tree, module: &str) -> Option<String> {
    let is_main = |dir: &str| {
        let mut sources = tree.list(dir).into_iter().filter(|it| it.rsplit('.').next() == Some("go"));
        sources.any(|it| tree.read(&format!("{dir}/{it}")).lines().any(|it| it.trim_end() == "package main"))
    };
    let is_major_version = |it: &str| it.strip_prefix('v').is_some_and(|it| it.parse::<u32>().is_ok());
    let own = module.rsplit('/').find(|it| !is_major_version(it))?;
    if is_main(".") {
        return Some(own.to_owned());
    }
    if is_main("cmd") {
        return Some("cmd".to_owned());
    }
    let programs: Vec<String> = tree.list("cmd").into_iter().filter(|it| is_main(&format!("cmd/{it}"))).collect();
    let is_server = |it: &&String| programs.len() == 1 || *it == own || SERVERS.contains(&it.as_str());
    programs.iter().find(is_server).cloned()
}
