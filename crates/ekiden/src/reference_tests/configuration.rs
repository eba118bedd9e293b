//! Generates a page for each example file in `deploy/config`, and checks those files against the daemons' parsers.

use super::pages::{assert_current, prose, repository};
use crate::config::{GatewayArgs, ServerArgs, Violations, read};
use std::collections::BTreeSet;
use std::fs;
use std::mem::take;
use std::path::Path;

/// A table of an example file. The first one has no header.
#[derive(Default)]
struct Section {
    header: String,
    paragraphs: Vec<String>,
    entries: Vec<Entry>,
}

/// The `key = value` lines that share a comment.
struct Entry {
    comment: String,
    lines: Vec<String>,
}

impl Section {
    fn name(&self) -> &str {
        self.header.trim_matches(['[', ']'])
    }

    fn path_of(&self, key: &str) -> String {
        format!("{}.{key}", self.name()).trim_start_matches('.').to_owned()
    }
}

#[test]
fn configuration_pages_are_current() {
    let example = "The values are examples.";
    let pages = [
        (
            "server",
            "A value is the default, unless its description names another or its section is disabled by default.",
        ),
        ("agent", example),
        ("gateway", example),
    ];
    let pages = pages.map(|(role, values)| (format!("{role}.md"), page(role, values)));
    assert_current("docs/reference/config-files", &pages.into());
}

#[test]
fn example_files_have_exactly_the_accepted_keys() {
    assert_complete("server", read::<ServerArgs>);
    assert_complete("agent", read::<agent::Args>);
    assert_complete("gateway", read::<GatewayArgs>);
}

/// Learns the keys that each section accepts from the error for an unknown one.
fn assert_complete<T>(role: &str, parse: fn(&Path) -> Result<T, Violations>) {
    let file = tempfile::NamedTempFile::new().unwrap();
    let (mut documented, mut accepted) = (BTreeSet::new(), BTreeSet::from([String::new()]));
    for section in sections(role) {
        documented.insert(section.name().to_owned());
        fs::write(&file, format!("{}\nunknown = 'text'\n", section.header)).unwrap();
        // A map, such as `[attributes]`, accepts any key.
        let Err(error) = parse(file.path()) else { continue };
        let error = error.to_string();
        let (_, expected) = error.split_once("`unknown`, expected").unwrap_or_else(|| panic!("{error}"));
        accepted.extend(expected.lines().next().unwrap().split('`').skip(1).step_by(2).map(|key| section.path_of(key)));
        let lines = section.entries.iter().flat_map(|entry| &entry.lines);
        documented.extend(lines.map(|line| section.path_of(line.split(' ').next().unwrap())));
    }
    let differing: Vec<_> = accepted.symmetric_difference(&documented).collect();
    assert!(differing.is_empty(), "{role}.toml and its parser differ in {differing:?}");
}

fn sections(role: &str) -> Vec<Section> {
    let text = fs::read_to_string(repository(&format!("deploy/config/{role}.toml"))).unwrap();
    let (_introduction, body) = text.split_once("\n\n").unwrap();
    let (mut all, mut section, mut comment) = (Vec::new(), Section::default(), String::new());
    for line in body.lines().map(|line| line.trim_start_matches(['#', ':']).trim()) {
        if line.is_empty() {
            section.paragraphs.push(take(&mut comment));
        } else if toml::from_str::<toml::Table>(line).is_err() {
            comment.extend([line, " "]);
        } else if line.starts_with('[') {
            all.push(section);
            section = Section { header: line.to_owned(), paragraphs: vec![take(&mut comment)], entries: Vec::new() };
        } else if let Some(entry) = section.entries.last_mut().filter(|_| comment.is_empty()) {
            entry.lines.push(line.to_owned());
        } else {
            section.entries.push(Entry { comment: take(&mut comment), lines: vec![line.to_owned()] });
        }
    }
    all.push(section);
    all
}

fn page(role: &str, values: &str) -> Vec<String> {
    let introduction = format!(
        "These are the keys of `/etc/ekiden/{role}.toml`, which [`ekiden {role}`](../commands/{role}.md) reads with \
         `--config`.\nIts flags and variables [override them](../configuration.md).\n{values}"
    );
    let mut blocks = vec![format!("# {role}.toml"), introduction];
    for Section { header, paragraphs, entries } in sections(role) {
        blocks.push(if header.is_empty() { "## Top-level keys".to_owned() } else { format!("## `{header}`") });
        blocks.extend(paragraphs.iter().filter(|text| !text.is_empty()).map(|text| with_links(text)));
        for Entry { comment, lines } in entries {
            let mut parts: Vec<String> = lines.iter().map(|line| format!("`{line}`")).collect();
            parts.extend((!comment.is_empty()).then(|| with_links(&comment)));
            blocks.push(format!("- {}", parts.join("<br>\n  ")));
        }
    }
    blocks
}

/// Converts a comment to Markdown, in which the paths of other pages are links.
fn with_links(comment: &str) -> String {
    let link = |word: &str| match word.strip_prefix("docs/").and_then(|path| path.split_once(".md")) {
        Some((path, punctuation)) => format!("[{path}](../../{path}.md){punctuation}"),
        None => word.to_owned(),
    };
    prose(comment).split(' ').map(link).collect::<Vec<_>>().join(" ")
}
