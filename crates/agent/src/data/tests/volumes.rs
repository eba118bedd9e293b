//! The check that volumes did not change while they were read.

use crate::blocking_pool::BlockingPool;
use crate::data::pack;
use crate::data::snapshot_error::SnapshotError;
use crate::data::volumes::Volumes;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::process::Command;

pub(super) fn volumes(dir: &Path) -> Volumes {
    Volumes { dir: dir.to_owned(), pool: BlockingPool::for_data() }
}

/// Changes a file, but neither its size nor its modification time.
pub(super) fn overwrite(path: &Path) -> io::Result<()> {
    let file = File::options().write(true).open(path)?;
    let modified = file.metadata()?.modified()?;
    file.write_all_at(b"new", 0)?;
    file.set_modified(modified)
}

#[tokio::test]
async fn every_kind_of_write_fails_the_read() {
    let writes: [fn(&Path) -> io::Result<()>; 5] = [
        overwrite,
        |file| fs::remove_file(file),
        |file| fs::rename(file, file.with_extension("old")),
        |file| fs::write(file.with_extension("new"), ""),
        |file| fs::remove_file(file).and_then(|()| fs::read(file)).map(drop),
    ];
    for (index, write) in writes.into_iter().enumerate() {
        let dir = tempfile::tempdir().unwrap();
        let (volumes, file) = (volumes(dir.path()), dir.path().join("data/rows"));
        fs::create_dir(dir.path().join("data")).unwrap();
        fs::write(&file, "old").unwrap();
        let read = volumes.read_unchanged(async { fs::read(&file).map_err(SnapshotError::Read) }).await;
        assert_eq!(read.unwrap().0, b"old");
        fs::write(&file, "old").unwrap();
        let read = volumes.read_unchanged(async { write(&file).map_err(SnapshotError::Read) }).await;
        assert!(matches!(read, Err(SnapshotError::Changed)), "write {index}: {read:?}");
    }
}

#[tokio::test]
async fn an_archive_fails_if_a_file_is_overwritten_meanwhile() {
    let [dir, staging] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (file, pipe, mut rows) = (dir.path().join("rows"), staging.path().join("pipe"), vec![0; 4 << 20]);
    fastrand::fill(&mut rows);
    fs::write(&file, rows).unwrap();
    // The archive cannot finish until the pipe has been read.
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let output = pipe.clone();
    let app = std::thread::spawn(move || {
        let mut archive = File::open(output)?;
        archive.read_exact(&mut [0])?;
        overwrite(&file)?;
        io::copy(&mut archive, &mut io::sink())
    });
    let archived = pack::archive(&volumes(dir.path()), pipe).await;
    app.join().unwrap().unwrap();
    assert!(matches!(archived, Err(SnapshotError::Changed)), "{archived:?}");
}
