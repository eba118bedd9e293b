//! Parses `files`, the small files and directories that an app's containers mount.

use super::Problems;
use super::read::{self, Object};
use crate::limits::{FILES_BYTES_MAX, exceeded_file_limit};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use model::{MountedFile, MountedFiles, RunSpec, parent_paths};
use std::collections::BTreeSet;

const KNOWN: &[&str] = &["content", "base64", "directory", "mode", "source"];

/// Leaves room for the agent's own directory within Linux's `PATH_MAX`.
const PATH_BYTES_MAX: usize = 1024;
/// Linux's `NAME_MAX`.
const NAME_BYTES_MAX: usize = 255;

/// The kernel's file systems, inside which the container runtime refuses mounts.
const KERNEL_DIRECTORIES: [&str; 2] = ["/proc", "/sys"];
/// The container runtime creates files in these, so they cannot be read-only.
const RUNTIME_DIRECTORIES: [&str; 2] = ["/etc", "/dev"];

/// Reads the `files` of an app or of a preview's copy.
pub(super) fn read(problems: &mut Problems, owner: &Object) -> MountedFiles {
    let mut files = MountedFiles::new();
    let Some(entries) = owner.entries(problems, "files") else { return files };
    for (path, _) in entries.fields() {
        if let Some(why) = path_problem(path) {
            let shown: String = path.chars().take(100).flat_map(char::escape_debug).collect();
            problems.invalid(entries.path(), format!("the path '{shown}' {why}"));
        } else if let Some(file) = entries.object(problems, path).and_then(|entry| file(problems, &entry)) {
            files.insert(path.clone(), file);
        }
    }
    if let Some(why) = exceeded_file_limit(files.len(), files.values().map(MountedFile::size).sum()) {
        problems.invalid(entries.path(), why);
    }
    files
}

/// Checks that each of an app's files is visible next to its other files and its volumes.
pub(super) fn check_mounts(problems: &mut Problems, run: &RunSpec) {
    let volumes: BTreeSet<&str> = run.volumes.iter().map(|it| it.container_path().trim_end_matches('/')).collect();
    let is_file = |path: &&str| matches!(run.files.get(*path), Some(MountedFile::Regular { .. }));
    let hides_files = |path: &&str| volumes.contains(path) && run.is_in_mounted_directory(path);
    for path in run.files.keys() {
        if volumes.contains(path.as_str()) {
            problems.invalid("/files", format!("{path} is also the path of a volume; remove one of them"));
        } else if let Some(volume) = parent_paths(path).find(hides_files) {
            problems.invalid("/files", format!("{path} would be hidden by the volume at {volume}; remove one of them"));
        }
    }
    for path in run.files.keys().map(String::as_str).chain(volumes.iter().copied()) {
        if let Some(file) = parent_paths(path).find(is_file) {
            problems.invalid("/files", format!("{file} is a file, so it cannot contain {path}"));
        }
    }
}

/// Parses permission bits in octal, such as `644`, `0644` or `0o644`.
///
/// # Errors
/// Fails with a message that follows the field's name.
pub fn file_mode(text: &str) -> Result<u32, String> {
    let mode = u32::from_str_radix(text.strip_prefix("0o").unwrap_or(text), 8).ok();
    mode.filter(|mode| (0o400..=0o777).contains(mode))
        .ok_or_else(|| "must be octal permissions from 0400 to 0777, such as 0644 or 0755".to_owned())
}

fn path_problem(path: &str) -> Option<String> {
    let is_name = |name: &str| !matches!(name, "" | "." | "..");
    let is_in = |dir: &&str| path == *dir || parent_paths(path).any(|parent| parent == *dir);
    if path.len() > PATH_BYTES_MAX || path.split('/').any(|name| name.len() > NAME_BYTES_MAX) {
        Some(format!("is too long: the limit is {PATH_BYTES_MAX} bytes, and {NAME_BYTES_MAX} for each name in it"))
    } else if !path.strip_prefix('/').is_some_and(|rest| rest.split('/').all(is_name)) {
        Some("must be an absolute path in the container, such as /etc/app.conf, without '.', '..' or '//'".to_owned())
    } else if path.contains(|it: char| it == ':' || it.is_control()) {
        Some("must not contain ':' or control characters".to_owned())
    } else if RUNTIME_DIRECTORIES.contains(&path) {
        Some("cannot be replaced as a whole; list the files or directories inside it".to_owned())
    } else {
        KERNEL_DIRECTORIES
            .into_iter()
            .find(is_in)
            .map(|dir| format!("must be outside {dir}, which the kernel provides"))
    }
}

fn file(problems: &mut Problems, entry: &Object) -> Option<MountedFile> {
    entry.check_known(problems, KNOWN);
    if entry.get("source").is_some() {
        let why = "only the CLI can read a file from disk; set 'content' instead, or run `ekiden deploy`";
        problems.invalid(&entry.at("source"), why);
        return None;
    }
    let is_directory = entry.boolean(problems, "directory") == Some(true);
    // The limit on all files gives the better message, so this one only bounds the work.
    let long_text = |problems: &mut Problems, name: &str| {
        entry.get(name).and_then(|value| read::text(problems, value, &entry.at(name), 4 * FILES_BYTES_MAX))
    };
    let content = match (entry.get("content").is_some(), entry.get("base64").is_some(), is_directory) {
        (true, false, false) => long_text(problems, "content")?.as_bytes().to_vec(),
        (false, true, false) => {
            let text: String = long_text(problems, "base64")?.split_ascii_whitespace().collect();
            STANDARD.decode(text).map_err(|_| problems.invalid(&entry.at("base64"), "is not valid Base64")).ok()?
        }
        (false, false, true) if entry.get("mode").is_none() => return Some(MountedFile::Directory),
        (false, false, true) => {
            problems.invalid(&entry.at("mode"), "applies only to files; a directory always has the mode 0755");
            return None;
        }
        _ => {
            problems.invalid(entry.path(), "must have exactly one of 'content', 'base64' and 'directory'");
            return None;
        }
    };
    let mode = entry.text(problems, "mode").map_or(Ok(MountedFile::DEFAULT_MODE), file_mode);
    let mode = mode.map_err(|why| problems.invalid(&entry.at("mode"), why)).ok()?;
    Some(MountedFile::Regular { content, mode })
}

#[cfg(test)]
mod tests {
    use crate::definition::check;
    use crate::limits::{FILES_BYTES_MAX, FILES_MAX};
    use serde_json::{Map, Value, json};

    fn checked(files: &Value) -> Result<Value, String> {
        let volumes = json!([{ "containerPath": "/site/uploads", "mode": "RW", "persistent": { "size": 1 } }]);
        let app =
            json!({ "id": "/web", "container": { "docker": { "image": "a" }, "volumes": volumes }, "files": files });
        let (app, _) = check(app.as_object().unwrap()).map_err(|problems| format!("{:?}", problems.details()))?;
        Ok(json!(app.files))
    }

    #[test]
    fn files_read_back_in_their_shortest_form() {
        let files = json!({
            "/etc/hosts": { "content": "\u{feff}a\r\n" },
            "/site": { "directory": true },
            "/site/empty": { "content": "" },
            "/site/logo": { "base64": "AP8=", "mode": "0755" },
        });
        assert_eq!(checked(&files), Ok(files));
        let text_as_base64 = json!({ "/a": { "base64": "aG\nk=", "mode": "644" } });
        assert_eq!(checked(&text_as_base64), Ok(json!({ "/a": { "content": "hi" } })));
    }

    #[test]
    fn rejects_files_that_cannot_be_mounted() {
        let (text, directory) = (json!({ "content": "" }), json!({ "directory": true }));
        for (files, expect) in [
            (json!({ "a": text }), "must be an absolute path"),
            (json!({ "/": directory }), "must be an absolute path"),
            (json!({ "/a/../../b": text }), "must be an absolute path"),
            (json!({ "/a:b": text }), "must not contain ':'"),
            (json!({ format!("/{}", "a".repeat(256)): text }), "is too long"),
            (json!({ "/etc": directory }), "cannot be replaced as a whole"),
            (json!({ "/proc/a": text }), "must be outside /proc"),
            (json!({ "/a": {} }), "exactly one of"),
            (json!({ "/a": { "content": "", "directory": true } }), "exactly one of"),
            (json!({ "/a": { "source": "./a" } }), "only the CLI"),
            (json!({ "/a": { "base64": "!" } }), "not valid Base64"),
            (json!({ "/a": { "content": "", "mode": "4755" } }), "octal permissions"),
            (json!({ "/a": { "directory": true, "mode": "0700" } }), "applies only to files"),
            (json!({ "/a": text, "/a/b": text }), "/a is a file"),
            (json!({ "/site": text }), "cannot contain /site/uploads"),
            (json!({ "/site/uploads": directory }), "also the path of a volume"),
            (json!({ "/site": directory, "/site/uploads/a": text }), "would be hidden by the volume"),
        ] {
            let error = checked(&files).unwrap_err();
            assert!(error.contains(expect), "{files}: {error}");
        }
        assert!(checked(&json!({ "/site/uploads/a": text })).is_ok(), "a file can be mounted inside a volume");
    }

    #[test]
    fn limits_the_number_and_total_size_of_files() {
        let files = |n: usize, bytes: usize| {
            let entries = (0..n).map(|n| (format!("/{n}"), json!({ "content": "x".repeat(bytes) })));
            checked(&entries.collect::<Map<_, _>>().into())
        };
        assert!(files(FILES_MAX, FILES_BYTES_MAX / FILES_MAX).is_ok());
        assert!(files(FILES_MAX + 1, 0).unwrap_err().contains("at most 256 files"));
        assert!(files(2, FILES_BYTES_MAX / 2 + 1).unwrap_err().contains("at most 256 KiB"));
    }
}
