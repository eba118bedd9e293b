//! Lines on this member's disk, in a few files of which the oldest goes when the newest is full.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

/// A file is no longer; then the next one begins.
const FILE_BYTES_MAX: u64 = 32 << 20;
/// So many are kept.
const FILES: u32 = 8;

/// Files with lines, `NAME.0.ndjson` the newest of them.
#[derive(Clone, Debug)]
pub(crate) struct Journal {
    dir: PathBuf,
    name: &'static str,
}

impl Journal {
    pub(crate) const fn new(dir: PathBuf, name: &'static str) -> Self {
        Self { dir, name }
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    fn file(&self, number: u32) -> PathBuf {
        self.dir.join(format!("{}.{number}.ndjson", self.name))
    }

    /// Has `take` look at every line, from the oldest file to the newest: no more than one is in memory.
    pub(crate) fn read(&self, mut take: impl FnMut(&[u8])) {
        for number in (0..FILES).rev() {
            let Ok(file) = File::open(self.file(number)) else { continue };
            let (mut file, mut line) = (BufReader::new(file), Vec::new());
            while file.read_until(b'\n', &mut line).is_ok_and(|n| n > 0) {
                take(&line);
                line.clear();
            }
        }
    }

    /// Writes down some more, a line each.
    pub(crate) fn append(&self, lines: &str) -> io::Result<()> {
        fs::create_dir_all(&self.dir)?;
        let newest = self.file(0);
        if fs::metadata(&newest).is_ok_and(|it| it.len() >= FILE_BYTES_MAX) {
            for number in (0..FILES - 1).rev() {
                let _ = fs::rename(self.file(number), self.file(number + 1));
            }
        }
        let mut file = File::options().create(true).read(true).append(true).open(newest)?;
        // A line that was cut by the end of the machine is one that cannot be read, and no more.
        if !ends_well(&mut file)? {
            file.write_all(b"\n")?;
        }
        file.write_all(lines.as_bytes())
    }
}

fn ends_well(file: &mut File) -> io::Result<bool> {
    let mut last = [b'\n'];
    if file.seek(SeekFrom::End(0))? > 0 {
        file.seek(SeekFrom::End(-1))?;
        file.read_exact(&mut last)?;
    }
    Ok(last == *b"\n")
}
