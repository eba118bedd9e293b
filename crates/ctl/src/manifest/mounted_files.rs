//! Reads the files and directories that an app file names in `files`.

use crate::client::session::Session;
use crate::platform;
use appfile::files::Tree;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use walkdir::WalkDir;
use wire::limits::{FILES_BYTES_MAX, exceeded_file_limit};
use wire::v2::MountedFile;

/// Entries that tools leave in a directory, and that would make the same commit differ between machines.
const SKIPPED: [&str; 3] = [".git", ".DS_Store", "__pycache__"];

/// Returns a reader for the sources of the app file `file`, which are relative to it.
pub(crate) fn reader(session: &Session<'_>, file: &str) -> impl FnMut(&str) -> io::Result<Tree> + use<> {
    let dir: PathBuf = session.path(".").join(Path::new(file).parent().unwrap_or(Path::new("")));
    move |source| read(&dir.join(source))
}

/// Reads a file, or a directory with all that it contains. Stops as soon as that exceeds the limits.
///
/// Only the executable bit of a mode is kept, as in Git, so that the umask does not change the app's definition. A link
/// inside a directory is read as its target, which must be in that directory too.
pub(crate) fn read(source: &Path) -> io::Result<Tree> {
    let root = source.canonicalize()?;
    let (mut tree, mut bytes) = (Tree::new(), 0);
    let walk = WalkDir::new(&root).follow_links(true).sort_by_file_name().into_iter();
    for entry in walk.filter_entry(|entry| entry.depth() == 0 || !SKIPPED.iter().any(|name| entry.file_name() == *name))
    {
        let entry = entry.map_err(|error| walk_error(&root, &error))?;
        let name = name_in(&root, entry.path())?;
        let shown = if name.is_empty() { "it" } else { &name };
        let failed = |error: io::Error| io::Error::other(format!("cannot read {shown}: {error}"));
        if entry.path_is_symlink() && !entry.path().canonicalize().map_err(failed)?.starts_with(&root) {
            let fix = "replace the link with a copy, or list its target in `files`";
            return Err(io::Error::other(format!("{shown} is a link to a path outside the directory; {fix}")));
        }
        let file = if entry.file_type().is_file() {
            read_file(entry.path()).map_err(failed)?
        } else if !entry.file_type().is_dir() {
            return Err(io::Error::other(format!("{shown} is not a regular file or a directory")));
        } else if entry.depth() == 0 || fs::read_dir(entry.path()).map_err(failed)?.next().is_none() {
            MountedFile::directory()
        } else {
            continue;
        };
        bytes += file.size();
        tree.insert(name, file);
        if let Some(why) = exceeded_file_limit(tree.len(), bytes) {
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, why));
        }
    }
    Ok(tree)
}

/// Reads at most one byte more than the limit.
fn read_file(path: &Path) -> io::Result<MountedFile> {
    let (file, mut content) = (File::open(path)?, Vec::new());
    let is_executable = platform::mode(&file.metadata()?) & 0o100 != 0;
    file.take(FILES_BYTES_MAX as u64 + 1).read_to_end(&mut content)?;
    Ok(MountedFile::regular(&content, if is_executable { 0o755 } else { 0o644 }))
}

/// Returns a path below `root` with forward slashes.
fn name_in(root: &Path, path: &Path) -> io::Result<String> {
    let inside = path.strip_prefix(root).unwrap_or(path);
    let names: Option<Vec<&str>> = inside.iter().map(OsStr::to_str).collect();
    let invalid = || io::Error::other(format!("the name of {} is not UTF-8; rename it", inside.display()));
    names.map(|names| names.join("/")).ok_or_else(invalid)
}

fn walk_error(root: &Path, error: &walkdir::Error) -> io::Error {
    let path = error.path().unwrap_or(root);
    let name = Some(path.strip_prefix(root).unwrap_or(path)).filter(|name| *name != Path::new("")).unwrap_or(path);
    let name = name.display();
    io::Error::other(match error.io_error() {
        None => format!("{name} is a link to a directory that contains it; remove the link"),
        Some(cause) if cause.kind() == io::ErrorKind::NotFound => format!("{name} is a broken link; remove it"),
        Some(cause) => format!("cannot read {name}: {cause}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use wire::limits::FILES_MAX;

    #[test]
    #[cfg(unix)]
    fn reads_binary_files_executables_links_and_empty_directories() {
        use std::io::Write as _;
        let dir = tempfile::tempdir().unwrap();
        for name in ["a/empty", ".git"] {
            fs::create_dir_all(dir.path().join(name)).unwrap();
        }
        platform::create_file(&dir.path().join("a/run"), 0o700).unwrap().write_all(&[0, 255]).unwrap();
        platform::create_file(&dir.path().join("text"), 0o600).unwrap().write_all(b"a\r\n").unwrap();
        platform::symlink(Path::new("../text"), &dir.path().join("a/link")).unwrap();
        let expect = json!({
            "": { "directory": true },
            "a/empty": { "directory": true },
            "a/link": { "content": "a\r\n" },
            "a/run": { "base64": "AP8=", "mode": "0755" },
            "text": { "content": "a\r\n" },
        });
        assert_eq!(json!(read(dir.path()).unwrap()), expect);
        assert_eq!(json!(read(&dir.path().join("a/link")).unwrap()), json!({ "": { "content": "a\r\n" } }));
    }

    #[test]
    #[cfg(unix)]
    fn rejects_links_that_lead_out_of_the_directory_or_nowhere() {
        for (target, expect) in [("../other", "outside the directory"), ("none", "broken link"), (".", "contains it")] {
            let dir = tempfile::tempdir().unwrap();
            fs::write(dir.path().join("other"), "").unwrap();
            fs::create_dir(dir.path().join("site")).unwrap();
            platform::symlink(Path::new(target), &dir.path().join("site/link")).unwrap();
            let error = read(&dir.path().join("site")).unwrap_err();
            assert!(error.to_string().contains(expect) && error.kind() != io::ErrorKind::NotFound, "{error}");
        }
    }

    #[test]
    fn stops_at_the_limits() {
        let dir = tempfile::tempdir().unwrap();
        for n in 0..FILES_MAX {
            fs::write(dir.path().join(n.to_string()), "").unwrap();
        }
        assert!(read(dir.path()).unwrap_err().to_string().contains("at most 256 files"));
        File::create(dir.path().join("0")).unwrap().set_len(1 << 30).unwrap();
        assert!(read(&dir.path().join("0")).unwrap_err().to_string().contains("at most 256 KiB"));
    }
}
