//! Matches `.dockerignore` patterns. Unlike Git's, they start at the root, and an exception applies inside an excluded
//! directory.

use regex_lite::Regex;
use std::io;

/// The patterns of a `.dockerignore` file.
#[derive(Debug, Default)]
pub struct Ignore(Vec<Pattern>);

#[derive(Debug)]
struct Pattern {
    /// Also matches everything below a matching directory.
    regex: Regex,
    /// The text before the first wildcard.
    prefix: String,
    is_exception: bool,
}

impl Ignore {
    pub fn parse(text: &str) -> io::Result<Self> {
        // Patterns in another encoding would match nothing, and so send the files that they should exclude.
        if text.contains('\0') {
            return Err(io::Error::other("it is not UTF-8 text"));
        }
        let mut patterns = Vec::new();
        for line in text.trim_start_matches('\u{feff}').lines().filter(|line| !line.starts_with('#')).map(str::trim) {
            let pattern = clean(line.strip_prefix('!').unwrap_or(line).trim());
            if pattern.is_empty() {
                continue;
            }
            let regex = to_regex(&pattern).ok_or_else(|| io::Error::other(format!("invalid pattern `{line}`")))?;
            let prefix = pattern.split(['*', '?', '[', '\\']).next().unwrap_or_default().to_owned();
            patterns.push(Pattern { regex, prefix, is_exception: line.starts_with('!') });
        }
        Ok(Self(patterns))
    }

    /// Returns whether a path, relative to the context and with slashes, is excluded. The last match decides.
    pub(crate) fn excludes(&self, path: &str) -> bool {
        self.0.iter().rfind(|pattern| pattern.regex.is_match(path)).is_some_and(|pattern| !pattern.is_exception)
    }

    /// Returns whether an exception could match something in this directory.
    pub(crate) fn has_exception_in(&self, directory: &str) -> bool {
        let directory = format!("{directory}/");
        let mut prefixes = self.0.iter().filter(|pattern| pattern.is_exception).map(|pattern| &pattern.prefix);
        prefixes.any(|prefix| prefix.starts_with(&directory) || directory.starts_with(prefix))
    }
}

fn clean(pattern: &str) -> String {
    let mut parts = Vec::new();
    for part in pattern.split('/') {
        match part {
            "" | "." => {}
            ".." if parts.last().is_some_and(|last| *last != "..") => drop(parts.pop()),
            name => parts.push(name),
        }
    }
    parts.join("/")
}

fn to_regex(pattern: &str) -> Option<Regex> {
    let (mut regex, mut chars) = ("(?s)^".to_owned(), pattern.chars().peekable());
    while let Some(next) = chars.next() {
        match next {
            '*' if chars.next_if_eq(&'*').is_some() => {
                let is_whole_name = chars.next_if_eq(&'/').is_some();
                regex += if is_whole_name { "(.*/)?" } else { ".*" };
            }
            '*' => regex += "[^/]*",
            '?' => regex += "[^/]",
            '[' => {
                regex.push('[');
                regex.extend(std::iter::from_fn(|| chars.next_if(|member| *member != ']')));
                regex.push(chars.next()?);
            }
            '\\' => regex += &regex_lite::escape(&chars.next()?.to_string()),
            plain => regex += &regex_lite::escape(&plain.to_string()),
        }
    }
    Regex::new(&format!("{regex}(/|$)")).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn follows_dockers_rules() {
        for (patterns, excluded, kept) in [
            (".env", ".env", "a/.env"),
            ("\u{feff}/build/ \r\n# a\r\n", "build/a", "builds"),
            ("**/*.py[cod]", "a/b/c.pyc", "c.py"),
            ("**.log", "a/b.log", "log"),
            ("*/temp?", "a/temp1/b", "temp1"),
            ("*\n!src/keep", "src/other", "src/keep/a"),
            ("!a.md\n*.md", "a.md", "docs/a.md"),
            ("./a/../b+c", "b+c", "bbc"),
        ] {
            let ignore = Ignore::parse(patterns).unwrap();
            assert!(ignore.excludes(excluded) && !ignore.excludes(kept), "{patterns}");
        }
        assert!(Ignore::parse("[a").is_err() && Ignore::parse(".\0e\0n\0v\0").is_err());
    }
}
