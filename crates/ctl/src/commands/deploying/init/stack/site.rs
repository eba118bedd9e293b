//! Static sites, which nginx serves.

use super::{Procfile, Stack, Tree};

const NAME: &str = "a static site";
const PORT: u16 = 8080;
const TEMPLATE: &str = include_str!("../../../../../templates/stacks/site.Dockerfile");

/// The directories that can hold `index.html`.
const ROOTS: [&str; 7] = [".", "public", "dist", "site", "_site", "www", "html"];

/// Files of projects in other languages, whose source must not be published as a site.
const OTHER_LANGUAGES: [&str; 8] =
    ["composer.json", "Cargo.toml", "pom.xml", "build.gradle", "build.gradle.kts", "mix.exs", "deno.json", "build.sbt"];

pub(super) fn detect(tree: &Tree, procfile: &Procfile) -> Option<Stack> {
    let root = ROOTS.into_iter().find(|it| tree.has(&format!("{it}/index.html")))?;
    let is_program = |name: &String| matches!(name.rsplit('.').next(), Some("php" | "csproj"));
    let has_program = OTHER_LANGUAGES.iter().any(|it| tree.has(it))
        || [".", root].iter().any(|dir| tree.list(dir).iter().any(is_program));
    if has_program || procfile.release.is_some() || !procfile.workers.is_empty() {
        return None;
    }
    let note = procfile.web.as_ref().map(|_| "nginx serves the site, instead of the Procfile's `web` command");
    Some(Stack {
        name: NAME,
        port: PORT,
        is_static: true,
        notes: note.map(str::to_owned).into_iter().collect(),
        ignored: vec!["**/.*", "!**/.well-known", "Procfile", "node_modules"],
        templates: vec![TEMPLATE],
        values: vec![("site", root.to_owned()), ("fallback", "=404".to_owned())],
        ..Stack::default()
    })
}

/// Serves the directory that the stage of a Node.js project builds. Such sites usually route in the browser.
pub(super) fn built(mut stack: Stack, dir: &str) -> Stack {
    stack.templates.extend(["\n", TEMPLATE]);
    stack.values.extend([("site", format!("--from=build /app/{dir}")), ("fallback", "/index.html".to_owned())]);
    Stack { name: NAME, port: PORT, is_static: true, database: None, ..stack }
}
