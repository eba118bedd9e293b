//! A least-recently-used cache of fetched files.

use crate::dirs::private;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Cached files, keyed by URI.
#[derive(Clone)]
pub(super) struct Cache {
    dir: PathBuf,
    max_bytes: u64,
}

impl Cache {
    pub(super) fn new(dir: &Path, max_bytes: u64) -> Self {
        Self { dir: dir.to_owned(), max_bytes }
    }

    /// Opens the cached file for `uri`, if there is one.
    pub(super) fn find(&self, uri: &str) -> Option<File> {
        let path = self.path(uri);
        // Guard against hash collisions.
        let same = fs::read_to_string(path.with_extension("uri")).is_ok_and(|it| it == uri);
        let file = same.then(|| File::open(&path).ok()).flatten()?;
        let _ = file.set_modified(SystemTime::now());
        Some(file)
    }

    /// Adds a file to the cache. A failure is only logged.
    pub(super) fn insert(&self, uri: &str, file: &Path) {
        if let Err(error) = self.try_insert(uri, file) {
            tracing::warn!(dir = %self.dir.display(), %error, "cannot cache a fetched file");
        }
    }

    fn try_insert(&self, uri: &str, file: &Path) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.dir)?;
        let path = self.path(uri);
        let name = path.with_extension("uri");
        // An entry is visible only with its URI file, so remove that first and write it last.
        let _ = fs::remove_file(&name);
        let _ = fs::remove_file(&path);
        // A hard link takes no space; copy across file systems.
        fs::hard_link(file, &path).or_else(|_| fs::copy(file, &path).map(drop))?;
        private().create(true).truncate(true).write(true).open(&name)?.write_all(uri.as_bytes())?;
        self.shrink()
    }

    fn shrink(&self) -> io::Result<()> {
        let mut kept = Vec::new();
        for entry in fs::read_dir(&self.dir)? {
            let entry = entry?;
            let data = entry.metadata()?;
            if entry.path().extension().is_none() {
                kept.push((data.modified()?, data.len(), entry.path()));
            }
        }
        kept.sort();
        let mut total: u64 = kept.iter().map(|it| it.1).sum();
        for (_, size, path) in kept {
            if total <= self.max_bytes {
                break;
            }
            let _ = fs::remove_file(path.with_extension("uri"));
            fs::remove_file(path)?;
            total -= size;
        }
        Ok(())
    }

    fn path(&self, uri: &str) -> PathBuf {
        self.dir.join(format!("{:08x}", crc32fast::hash(uri.as_bytes())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Read;

    #[test]
    fn evicts_least_recently_used_files() {
        let dir = tempfile::tempdir().unwrap();
        let cache = Cache::new(&dir.path().join("cache"), 10);
        let put = |uri: &str, content: &str| {
            let file = dir.path().join("part");
            let _ = fs::remove_file(&file);
            fs::write(&file, content).unwrap();
            cache.insert(uri, &file);
        };
        let get = |uri: &str| {
            let mut text = String::new();
            cache.find(uri).map(|mut it| it.read_to_string(&mut text).map(|_| text.clone()).unwrap())
        };
        assert_eq!(get("a"), None);
        put("a", "1234");
        put("b", "5678");
        assert_eq!((get("a").as_deref(), get("b").as_deref()), (Some("1234"), Some("5678")));
        put("a", "new");
        assert_eq!(get("a").as_deref(), Some("new"));
        std::thread::sleep(std::time::Duration::from_millis(20));
        put("c", "abcdef");
        assert_eq!((get("b"), get("c").as_deref()), (None, Some("abcdef")), "the least recently used file is evicted");
        fs::write(cache.path("c").with_extension("uri"), "other").unwrap();
        assert_eq!(get("c"), None, "a different URI with the same hash");
    }
}
