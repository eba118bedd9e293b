//! Checks that the relative links and anchors in Markdown files resolve.

use super::{File, NOTHING, run, sources};
use std::collections::{BTreeMap, BTreeSet};

#[test]
fn markdown_links_resolve() {
    let paths = run("git", &["ls-files", "-z"]);
    let broken = broken_links(&sources(), &paths.split('\0').collect());
    assert!(broken.is_empty(), "\n{}", broken.join("\n"));
}

#[test]
fn detects_broken_links() {
    let check = |text: &str| {
        let target = "# The `--wait` flag\n## Twice\n## Twice\n```sh\n# Comment\n```\n";
        let files = [("docs/a.md", text), ("b.md", target)];
        let files = files.map(|(path, text)| File { path: path.to_owned(), text: text.to_owned() });
        broken_links(&files, &BTreeSet::from(["docs/a.md", "b.md", "docs/images/c.png"]))
    };
    let valid = "# Top\n[a](#top) [b](../b.md#the---wait-flag) [c](../b.md#twice-1) ![d](images/c.png) [e](images/)\n\
                 [f](https://example.com/x) `[g](none.md)`\n```\n[h](none.md)\n```\n";
    assert_eq!(check(valid), NOTHING);
    assert_eq!(check("\n[`a`](b.md)"), ["docs/a.md:2: no such file: b.md"]);
    for link in ["#none", "../b.md#comment", "../b.md#twice-2", "../../b.md", "image"] {
        assert_eq!(check(&format!("[a]({link})")).len(), 1, "{link}");
    }
    assert_eq!(check("[a]: none.md").len(), 1);
}

/// Returns the links that lead to none of `paths`, or to no heading of a Markdown file.
fn broken_links(files: &[File], paths: &BTreeSet<&str>) -> Vec<String> {
    let pages: Vec<_> = files.iter().filter(|it| it.is("md")).collect();
    let anchors: BTreeMap<_, _> = pages.iter().map(|it| (it.path.as_str(), anchors(&it.text))).collect();
    let exists = |path: &str| paths.contains(path) || paths.iter().any(|it| it.starts_with(&format!("{path}/")));
    let mut broken = Vec::new();
    for page in pages {
        for (line, number) in prose(&page.text) {
            for link in links(line).iter().filter(|it| !it.contains(':')) {
                let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
                let problem = match resolve(&page.path, path).filter(|it| exists(it)) {
                    None => "no such file",
                    Some(target) => match anchors.get(target.as_str()) {
                        Some(known) if !anchor.is_empty() && !known.contains(anchor) => "no such heading",
                        _ => continue,
                    },
                };
                broken.push(format!("{}:{number}: {problem}: {link}", page.path));
            }
        }
    }
    broken
}

/// Returns the lines outside fenced code blocks, with their numbers.
fn prose(text: &str) -> impl Iterator<Item = (&str, usize)> {
    let mut is_code = false;
    text.lines().zip(1..).filter(move |(line, _)| {
        let is_fence = line.trim_start().starts_with("```");
        is_code ^= is_fence;
        !is_code && !is_fence
    })
}

/// Returns the targets of a line's inline links, images and link definitions, outside code spans.
fn links(line: &str) -> Vec<String> {
    let line: String = line.split('`').step_by(2).collect();
    let inline = line.split("](").skip(1);
    let defined = line.strip_prefix('[').and_then(|it| it.split_once(']')?.1.strip_prefix(": "));
    inline.chain(defined).filter_map(|it| it.split([')', ' ']).next()).map(str::to_owned).collect()
}

/// Resolves a link against the file that contains it. Returns `None` if it leaves the repository.
fn resolve(from: &str, link: &str) -> Option<String> {
    let mut parts: Vec<_> = from.split('/').collect();
    if !link.is_empty() {
        parts.pop();
    }
    for part in link.split('/') {
        match part {
            "" | "." => {}
            ".." => parts.truncate(parts.len().checked_sub(1)?),
            _ => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

/// Returns the anchors that GitHub derives from a page's headings.
fn anchors(text: &str) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for (line, _) in prose(text).filter(|it| it.0.starts_with('#')) {
        let heading = line.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        let slug = heading.replace(|it: char| !it.is_alphanumeric() && it != '-' && it != '_', "");
        let (mut anchor, mut repeats) = (slug.clone(), 0);
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
    anchors
}
