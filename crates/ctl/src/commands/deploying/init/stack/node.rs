//! Node.js projects: servers, and sites that a build script generates.

use super::{Procfile, Stack, Tree, database, site, versions};
use crate::error::{Error, Kind, Result};
use serde_json::Value;
use std::collections::BTreeMap;

pub(super) const NAME: &str = "Node.js";

/// The versions with long-term support, which a project gets unless it asks for another.
const VERSIONS: [&str; 3] = ["24", "22", "20"];

/// Tools that build a static site, with the directory that they write.
const SITE_BUILDERS: [(&str, &str); 6] = [
    ("react-scripts", "build"),
    ("vue-cli-service", "dist"),
    ("vite", "dist"),
    ("parcel", "dist"),
    ("astro", "dist"),
    ("docusaurus", "build"),
];

/// The project's package manager.
struct Manager {
    name: &'static str,
    /// The command that installs it, if the image lacks it.
    setup: String,
    install: &'static str,
    /// The option of `install` that omits development dependencies.
    production: &'static str,
    /// Whether it is Yarn 2 or later.
    is_berry: bool,
}

pub(super) fn detect(tree: &Tree, procfile: &Procfile) -> Result<Option<Stack>> {
    if !tree.has("package.json") {
        return Ok(None);
    }
    let package: Value = serde_json::from_str(&tree.read("package.json"))
        .map_err(|err| Error::new(Kind::Invalid, format!("package.json is not valid JSON: {err}")))?;
    let script = |name: &str| package["scripts"][name].as_str();
    let manager = Manager::of(tree, &package);
    let build = ["heroku-postbuild", "build"].into_iter().find(|it| script(it).is_some());
    let web = start_command(tree, &package, manager.name);
    let has_token = ["_auth", "_password"].iter().any(|it| tree.read(".npmrc").contains(it));
    let mut stack = Stack {
        name: NAME,
        port: 3000,
        programs: &["node", "npm", "npx", "yarn", "pnpm"],
        database: database(|it| package["dependencies"].get(it).is_some(), &["pg", "postgres"], &["mysql", "mysql2"]),
        wrappers: wrappers(&package),
        ignored: ["**/node_modules"].into_iter().chain(has_token.then_some(".npmrc")).collect(),
        templates: vec![include_str!("../../../../../templates/stacks/node-build.Dockerfile")],
        ..Stack::default()
    };
    if has_token {
        let note = ".npmrc has credentials, so the image omits it; pass it to the build with `secrets` in `build`";
        stack.notes.push(note.to_owned());
    }
    let commands = procfile.web.iter().chain(&procfile.release).chain(procfile.workers.iter().map(|it| &it.1));
    let mut commands = commands.chain(web.as_ref().filter(|_| procfile.main_command().is_none()));
    let needs_tools = commands.any(|it| !stack.command(it, false).starts_with("node "));
    let has_hooks = ["preinstall", "install", "postinstall", "prepare"].iter().any(|it| script(it).is_some());
    let option = if build.is_some() || has_hooks || needs_tools { "" } else { manager.production };
    let needs_source = has_hooks || manager.is_berry || has_local_packages(tree, &package);
    stack.values = vec![
        ("version", version(tree, &package)),
        ("variables", if manager.is_berry { " YARN_NODE_LINKER=node-modules" } else { "" }.to_owned()),
        ("manifests", if needs_source { String::new() } else { manifests(tree, has_token) }),
        ("install", format!("{}{option}", manager.install)),
        ("build", build.map(|it| format!("{} run {it}", manager.name)).unwrap_or_default()),
        ("setup", manager.setup),
    ];
    if let Some(dir) = site_directory(tree, &package).filter(|_| procfile.main_command().is_none()) {
        return Ok(Some(site::built(stack, dir)));
    }
    stack.templates.push(include_str!("../../../../../templates/stacks/node.Dockerfile"));
    Ok(Some(Stack { web, ..stack }))
}

impl Manager {
    fn of(tree: &Tree, package: &Value) -> Self {
        let declared = package["packageManager"].as_str().and_then(|it| it.split('+').next()?.split_once('@'));
        let version = |name: &str| declared.filter(|it| it.0 == name).map(|it| versions::numbers(it.1));
        let npm =
            Self { name: "npm", setup: String::new(), install: "npm ci", production: " --omit=dev", is_berry: false };
        if tree.has("pnpm-lock.yaml") {
            // Each major version of pnpm reads only some formats of the lock file.
            let lock = tree.read("pnpm-lock.yaml");
            let format = lock.chars().find(char::is_ascii_digit);
            let major = version("pnpm").and_then(|it| it.first().copied()).unwrap_or(match format {
                Some('5') => 7,
                Some('6') => 8,
                _ => 10,
            });
            let setup = format!("npm install --global pnpm@{major}");
            Self { name: "pnpm", setup, install: "pnpm install --frozen-lockfile", production: " --prod", ..npm }
        } else if tree.has("yarn.lock")
            && (tree.has(".yarnrc.yml") || version("yarn").is_some_and(|it| it.first() >= Some(&2)))
        {
            let setup = "npm install --global --force corepack && corepack enable".to_owned();
            Self { name: "yarn", setup, install: "yarn install --immutable", production: "", is_berry: true }
        } else if tree.has("yarn.lock") {
            let setup = "command -v yarn || npm install --global yarn@1".to_owned();
            Self { name: "yarn", setup, install: "yarn install --frozen-lockfile", production: " --production", ..npm }
        } else if tree.has("package-lock.json") || tree.has("npm-shrinkwrap.json") {
            npm
        } else {
            Self { install: "npm install", ..npm }
        }
    }
}

fn start_command(tree: &Tree, package: &Value, manager: &str) -> Option<String> {
    if let Some(name) = ["start:prod", "start"].into_iter().find(|it| package["scripts"][it].is_string()) {
        return Some(format!("{manager} run {name}"));
    }
    // A site can have a script with one of these names for the browser.
    let usual = ["index.js", "app.js"].into_iter().filter(|_| !tree.has("index.html"));
    let mut files =
        ["server.js"].into_iter().chain(package["main"].as_str().filter(|_| !tree.has("index.html"))).chain(usual);
    files.find(|it| tree.has(it)).map(|it| format!("node {}", crate::text::shell_word(it)))
}

/// Returns the scripts that can run without the package manager, which does not reliably pass on SIGTERM.
fn wrappers(package: &Value) -> BTreeMap<String, String> {
    let scripts = &package["scripts"];
    let mut wrappers = BTreeMap::new();
    for (name, script) in scripts.as_object().into_iter().flatten() {
        let has_hooks = ["pre", "post"].iter().any(|it| scripts.get(format!("{it}{name}")).is_some());
        let Some(script) = script.as_str().filter(|it| !has_hooks && !it.contains("npm_")) else { continue };
        for prefix in ["npm", "npm run", "yarn", "yarn run", "pnpm", "pnpm run"] {
            wrappers.insert(format!("{prefix} {name}"), script.to_owned());
        }
    }
    wrappers
}

/// Returns the directory that the build writes, if the project has no server other than one for development.
fn site_directory(tree: &Tree, package: &Value) -> Option<&'static str> {
    let uses = |script: &str, tool: &str| {
        package["scripts"][script].as_str().is_some_and(|it| it.split_whitespace().any(|word| word == tool))
    };
    let (tool, dir) = SITE_BUILDERS.into_iter().find(|it| uses("build", it.0))?;
    let has_server = (package["scripts"]["start"].is_string() && !uses("start", tool)) || tree.has("server.js");
    (!has_server).then_some(dir)
}

fn has_local_packages(tree: &Tree, package: &Value) -> bool {
    let ranges = ["dependencies", "devDependencies"].into_iter().filter_map(|it| package[it].as_object()).flatten();
    let mut ranges = ranges.filter_map(|it| it.1.as_str());
    package.get("workspaces").is_some()
        || tree.has("pnpm-workspace.yaml")
        || tree.has("patches")
        || ranges.any(|it| it.starts_with("file:") || it.starts_with("link:"))
}

fn manifests(tree: &Tree, has_token: bool) -> String {
    let files = [".npmrc", "package.json", "package-lock.json", "npm-shrinkwrap.json", "yarn.lock", "pnpm-lock.yaml"];
    tree.existing(&files[usize::from(has_token)..])
}

fn version(tree: &Tree, package: &Value) -> String {
    let pinned = [tree.read(".nvmrc"), tree.read(".node-version")].join("\n");
    let pinned = pinned.lines().map(str::trim).find(|it| !it.is_empty() && !it.starts_with('#'));
    versions::choose(pinned.or_else(|| package["engines"]["node"].as_str()).unwrap_or_default(), &VERSIONS)
}
