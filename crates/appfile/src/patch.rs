//! Changes keys of apps in an app file, as a unified diff that keeps the file's comments and layout.
//!
//! An edit is accepted only if the edited file reads as the same apps with just that key changed. So anchors, defaults
//! and unusual layouts can make an edit fail, but never make it wrong.

use super::diagnostic::Position;
use super::document::{self, Overrides};
use super::shorten;
use super::tree::{self, Node};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;

/// The number of unchanged lines around a change.
const CONTEXT_LINES: usize = 3;

const BOM: char = '\u{feff}';

/// The edits to one app file.
pub struct Patch<'a> {
    /// The lines with their terminators.
    lines: Vec<&'a str>,
    root: Option<Node>,
    overrides: Overrides,
    edits: Vec<Edit>,
}

/// Replaces a byte range within one line.
#[derive(Clone)]
struct Edit {
    line: usize,
    range: Range<usize>,
    text: String,
}

impl<'a> Patch<'a> {
    /// Starts a patch. With an environment, it edits only that environment's overrides.
    pub fn new(text: &'a str, overrides: Overrides) -> Self {
        let root = tree::parse(text.trim_start_matches(BOM)).ok();
        Self { lines: text.split_inclusive('\n').collect(), root, overrides, edits: Vec::new() }
    }

    /// Returns how an app file spells the numeric value of a key.
    pub fn spelling(key: &str, value: &Value) -> String {
        let size = shorten::size(value).filter(|_| key == "mem");
        size.and_then(|it| it.as_str().map(str::to_owned)).unwrap_or_else(|| value.to_string())
    }

    /// Sets numeric keys of an app. Returns `false` and changes nothing if it cannot set all of them.
    pub fn set(&mut self, app: &str, keys: &[(&str, Value)]) -> bool {
        if self.expand_service(app, keys).is_some() {
            return true;
        }
        let before = self.edits.len();
        let is_done = keys.iter().all(|(key, value)| self.set_key(app, key, value).is_some());
        if !is_done {
            self.edits.truncate(before);
        }
        is_done
    }

    /// Returns the unified diff, which is empty if nothing changes.
    pub fn diff(&self, file: &str) -> String {
        let edited = self.edited_lines(&self.edits);
        let mut hunks: Vec<Range<usize>> = Vec::new();
        for line in (0..edited.len()).filter(|it| edited[*it] != self.lines[*it]) {
            let around = line.saturating_sub(CONTEXT_LINES)..edited.len().min(line + 1 + CONTEXT_LINES);
            match hunks.last_mut() {
                Some(last) if last.end >= around.start => last.end = around.end,
                _ => hunks.push(around),
            }
        }
        let file = file.trim_start_matches("./");
        let mut diff = if hunks.is_empty() { String::new() } else { format!("--- a/{file}\n+++ b/{file}\n") };
        let mut n_added = 0;
        for hunk in hunks {
            let n_lines: usize = edited[hunk.clone()].iter().map(|it| it.split_inclusive('\n').count()).sum();
            let first = hunk.start + 1;
            // Writing to a string cannot fail.
            let _ = writeln!(diff, "@@ -{first},{} +{},{n_lines} @@", hunk.len(), first + n_added);
            n_added += n_lines - hunk.len();
            for (old, new) in self.lines[hunk.clone()].iter().zip(&edited[hunk]) {
                let new: Vec<&str> = new.split_inclusive('\n').collect();
                if new.last() != Some(old) {
                    push_line(&mut diff, '-', old);
                }
                for (n, line) in new.iter().enumerate() {
                    push_line(&mut diff, if n + 1 == new.len() && line == old { ' ' } else { '+' }, line);
                }
            }
        }
        diff
    }

    fn set_key(&mut self, app: &str, key: &str, value: &Value) -> Option<()> {
        let maps = self.maps_of(app).into_iter().chain(self.declarations_of(app));
        let candidates = maps.flat_map(|it| self.candidates(it, key, value)).collect();
        self.accept(app, &[(key, value.clone())], candidates)
    }

    /// Rewrites a service's `NAME: TYPE` as a map with the keys.
    fn expand_service(&mut self, service: &str, keys: &[(&str, Value)]) -> Option<()> {
        let expand = |declaration: &Node| {
            let (line, range) = self.locate(declaration.at)?;
            let kind = &self.lines[line][range.clone()];
            let is_json = kind.starts_with('"');
            let setting = |(key, value): &(&str, Value)| {
                if is_json {
                    format!(", \"{key}\": {value}")
                } else {
                    format!(", {key}: {}", Self::spelling(key, value))
                }
            };
            let settings: String = keys.iter().map(setting).collect();
            let text = format!("{{ {}: {kind}{settings} }}", if is_json { "\"type\"" } else { "type" });
            Some(Edit { line, range, text })
        };
        let short = self.declarations_of(service).into_iter().filter(|it| it.as_text().is_some());
        let candidates = short.filter_map(expand).collect();
        self.accept(service, keys, candidates)
    }

    /// Keeps the first edit that sets the keys of an app and changes nothing else.
    fn accept(&mut self, app: &str, keys: &[(&str, Value)], candidates: Vec<Edit>) -> Option<()> {
        let mut expected = self.read(&self.edits)?;
        let definition = expected.get_mut(app)?.as_object_mut()?;
        if keys.iter().all(|(key, value)| definition.get(*key) == Some(value)) {
            return Some(());
        }
        definition.extend(keys.iter().map(|(key, value)| ((*key).to_owned(), value.clone())));
        // A release job inherits the keys of its app.
        let inherits = |id: &String| id.strip_suffix("-release") == Some(app);
        expected.retain(|id, _| !inherits(id));
        let is_correct = |edit: &Edit| {
            let edits: Vec<Edit> = self.edits.iter().chain([edit]).cloned().collect();
            self.read(&edits).is_some_and(|it| it.iter().filter(|(id, _)| !inherits(id)).eq(&expected))
        };
        let edit = candidates.into_iter().find(is_correct)?;
        self.edits.push(edit);
        Some(())
    }

    /// Returns the part of the file to edit.
    fn scope(&self) -> Option<&Node> {
        let root = self.root.as_ref()?;
        match &self.overrides.environment {
            Some(name) => root.get("environments")?.get(name),
            None => Some(root),
        }
    }

    /// Returns the entries of `use` that may define a service.
    fn declarations_of(&self, service: &str) -> Vec<&Node> {
        let Some(scope) = self.scope() else { return Vec::new() };
        let name = service.rsplit('/').next().unwrap_or_default();
        let apps = scope.get("apps").and_then(Node::fields).unwrap_or_default().iter().map(|app| &app.node);
        let users = scope.get("defaults").into_iter().chain([scope]).chain(apps);
        users.filter_map(|user| user.get("use")?.get(name)).collect()
    }

    /// Returns the maps that may define an app.
    fn maps_of(&self, app: &str) -> Vec<&Node> {
        let Some(scope) = self.scope() else { return Vec::new() };
        let Some(apps) = scope.get("apps").and_then(Node::fields) else { return vec![scope] };
        let named =
            apps.iter().filter(|it| app.ends_with(it.name.trim_end_matches('/')) || it.node.get("id").is_some());
        named.map(|it| &it.node).collect()
    }

    /// Returns the edits that may set a key in a map, for block style, flow style and JSON.
    fn candidates(&self, map: &Node, key: &str, value: &Value) -> Vec<Edit> {
        let (fields, spelled) = (map.fields().unwrap_or_default(), Self::spelling(key, value));
        if let Some(field) = fields.iter().find(|it| it.name == key) {
            let Some((line, range)) = self.locate(field.node.at) else { return Vec::new() };
            // The result must not overlap an earlier edit, as it would for a value that two apps share.
            let is_free = self.edits.iter().all(|it| it.line != line || it.range != range);
            let texts = [spelled, value.to_string()].into_iter().filter(|_| is_free);
            return texts.map(|text| Edit { line, range: range.clone(), text }).collect();
        }
        let Some((line, range)) = fields.last().and_then(|it| self.locate(it.at)) else { return Vec::new() };
        let indent = &self.lines[line][..range.start];
        let end = if self.lines[line].ends_with("\r\n") { "\r\n" } else { "\n" };
        let texts = if indent.trim().is_empty() {
            [format!("{key}: {spelled}{end}{indent}"), format!("\"{key}\": {value},{end}{indent}")]
        } else {
            [format!("{key}: {spelled}, "), format!("\"{key}\": {value}, ")]
        };
        texts.into_iter().map(|text| Edit { line, range: range.start..range.start, text }).collect()
    }

    /// Converts a position to a line index and a byte range.
    fn locate(&self, at: Position) -> Option<(usize, Range<usize>)> {
        let index = at.line.checked_sub(1)?;
        let line = self.lines.get(index)?;
        let first = at.column.checked_sub(1)? + usize::from(index == 0 && line.starts_with(BOM));
        let offset = |n| line.char_indices().map(|it| it.0).chain([line.len()]).nth(n);
        let range = offset(first)?..offset(first + at.length)?;
        (!line[range.clone()].contains('\n')).then_some((index, range))
    }

    /// Returns each line with its edits. One may have become several lines.
    fn edited_lines(&self, edits: &[Edit]) -> Vec<String> {
        let mut lines: Vec<String> = self.lines.iter().map(|it| (*it).to_owned()).collect();
        let mut edits: Vec<&Edit> = edits.iter().collect();
        edits.sort_by_key(|it| it.range.start);
        for edit in edits.into_iter().rev() {
            lines[edit.line].replace_range(edit.range.clone(), &edit.text);
        }
        lines
    }

    /// Returns the app definitions of the edited file, or `None` if it is invalid.
    fn read(&self, edits: &[Edit]) -> Option<BTreeMap<String, Value>> {
        let root = tree::parse(self.edited_lines(edits).concat().trim_start_matches(BOM)).ok()?;
        let mut faults = Vec::new();
        let apps = document::apps(root, &self.overrides, &mut faults);
        let apps = apps.into_iter().map(|app| {
            let mut definition = app.definition.to_json();
            // A service's template derives parameters from `mem`.
            if let Some(docker) =
                definition.pointer_mut("/container/docker/parameters").filter(|_| app.service.is_some())
            {
                docker.take();
            }
            (app.id, definition)
        });
        faults.iter().all(|it| it.is_ignorable).then(|| apps.collect())
    }
}

fn push_line(diff: &mut String, mark: char, line: &str) {
    diff.push(mark);
    diff.push_str(line);
    if !line.ends_with('\n') {
        diff.push_str("\n\\ No newline at end of file\n");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use std::process::Command;

    /// Resizes apps and returns the file after `git apply`, or `None` if an app cannot be edited.
    fn patched(text: &str, environment: Option<&str>, apps: &[&str]) -> Option<String> {
        let mut patch =
            Patch::new(text, Overrides { environment: environment.map(str::to_owned), ..Overrides::default() });
        if !apps.iter().all(|app| patch.set(app, &[("cpus", json!(0.12)), ("mem", json!(96))])) {
            assert_eq!(patch.diff("app.yaml"), "", "a failed edit changes nothing");
            return None;
        }
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("app.yaml"), text).unwrap();
        std::fs::write(dir.path().join("diff"), patch.diff("./app.yaml")).unwrap();
        let output = Command::new("git").args(["apply", "diff"]).current_dir(&dir).output().unwrap();
        assert!(output.status.success(), "{output:?}\n{}", patch.diff("app.yaml"));
        Some(std::fs::read_to_string(dir.path().join("app.yaml")).unwrap())
    }

    #[test]
    fn edits_each_layout() {
        for (before, after) in [
            (
                "id: /web\nimage: a\ncpus: 1 # größer\nmem: \"1GiB\"\n",
                "id: /web\nimage: a\ncpus: 0.12 # größer\nmem: 96MiB\n",
            ),
            ("apps:\n  web:\n    image: a", "apps:\n  web:\n    cpus: 0.12\n    mem: 96MiB\n    image: a"),
            (
                "apps: { web: { cmd: é, mem: 512, image: a } }\n",
                "apps: { web: { cmd: é, mem: 96MiB, cpus: 0.12, image: a } }\n",
            ),
            (
                "\u{feff}cpus: 2\r\nid: /web\r\nimage: a\r\n",
                "\u{feff}cpus: 0.12\r\nid: /web\r\nmem: 96MiB\r\nimage: a\r\n",
            ),
            (
                "{\n  \"id\": \"/web\",\n  \"mem\": 512,\n  \"image\": \"a\"\n}\n",
                "{\n  \"id\": \"/web\",\n  \"mem\": 96,\n  \"cpus\": 0.12,\n  \"image\": \"a\"\n}\n",
            ),
        ] {
            assert_eq!(patched(before, None, &["/web"]).as_deref(), Some(after));
        }
    }

    #[test]
    fn overrides_defaults_in_each_app() {
        let gap = "# comment\n".repeat(10);
        let file = |keys: &str| {
            format!(
                "project: shop\ndefaults: {{ cpus: 1, image: a }}\napps:\n  web:\n{keys}    release: migrate\n{gap}  \
                 other: {{}}\n  worker:\n{keys}    instances: 2\n"
            )
        };
        let after = file("    cpus: 0.12\n    mem: 96MiB\n");
        assert_eq!(patched(&file(""), None, &["/shop/web", "/shop/worker"]), Some(after));
    }

    #[test]
    fn edits_only_the_chosen_environment() {
        let file = |keys: &str| {
            format!(
                "apps:\n  web: {{ image: a, cpus: 1 }}\n  db: {{ image: b }}\nenvironments:\n  prod:\n    apps:\n      web: {{ {keys} }}\n"
            )
        };
        assert_eq!(patched(&file("cpus: 4"), Some("prod"), &["/web"]), Some(file("mem: 96MiB, cpus: 0.12")));
        assert_eq!(patched(&file("cpus: 4"), Some("prod"), &["/db"]), None);
    }

    #[test]
    fn edits_the_declaration_of_a_service() {
        let file = |first: &str, second: &str| {
            format!(
                "apps:\n  a:\n    image: a\n    use:\n      db: {first}\n  b: {{ image: b, use: {{ db: {second} }} }}\n"
            )
        };
        for (before, after) in [
            (file("postgres:17", "postgres"), file("{ type: postgres:17, cpus: 0.12, mem: 96MiB }", "postgres")),
            (file("redis", "{ type: redis, mem: 1GiB }"), file("redis", "{ type: redis, cpus: 0.12, mem: 96MiB }")),
            (file("\"redis\"", "redis"), file(r#"{ "type": "redis", "cpus": 0.12, "mem": 96 }"#, "redis")),
        ] {
            assert_eq!(patched(&before, None, &["/db"]), Some(after));
        }
        let defaults = |db: &str| format!("defaults: {{ use: {{ db: {db} }} }}\napps: {{ a: {{ image: a }} }}\n");
        let after = defaults("{ type: mysql, cpus: 0.12, mem: 96MiB }");
        assert_eq!(patched(&defaults("mysql"), None, &["/db"]), Some(after));
    }

    #[test]
    fn never_changes_another_app() {
        let shared = "apps:\n  web: &base { image: a, cpus: 1 }\n  worker: *base\n";
        for app in ["/web", "/worker", "/unknown"] {
            assert_eq!(patched(shared, None, &[app]), None, "{app}");
        }
    }
}
