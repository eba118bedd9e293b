//! Keeps `.env` and other local files out of an image.

use super::stack::Stack;
use crate::client::session::Session;
use crate::error::Result;
use crate::manifest::file;

const IGNORE_FILE: &str = ".dockerignore";

/// Returns the name and text of `.dockerignore`, unless the existing one has all lines that the stack needs.
pub(super) fn ignore_file(session: &Session<'_>, stack: &Stack) -> Result<Option<(&'static str, String)>> {
    let mut text = read_ignore_file(session)?;
    let missing: Vec<&str> = stack.ignored().filter(|it| !text.lines().any(|line| line.trim() == *it)).collect();
    if missing.is_empty() {
        return Ok(None);
    }
    let end = if text.contains("\r\n") { "\r\n" } else { "\n" };
    if !text.is_empty() && !text.ends_with('\n') {
        text.push_str(end);
    }
    for line in ["# Keeps secrets and local files out of the image."].into_iter().chain(missing) {
        text.extend([line, end]);
    }
    Ok(Some((IGNORE_FILE, text)))
}

/// Returns whether the user's own Dockerfile can copy `.env` into the image.
pub(super) fn exposes_env_file(session: &Session<'_>) -> Result<bool> {
    let patterns = [".env", ".env*", "*.env", "*.env*", ".*", "*", "**"];
    let hides = |line: &str| patterns.contains(&line.trim().trim_start_matches("**/").trim_start_matches('/'));
    Ok(session.path(".env").is_file() && !read_ignore_file(session)?.lines().any(hides))
}

fn read_ignore_file(session: &Session<'_>) -> Result<String> {
    if session.path(IGNORE_FILE).exists() { file::read_file(session, IGNORE_FILE) } else { Ok(String::new()) }
}
