//! An append-only log of lines on local disk, with size-based rotation.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

/// Size at which a file is rotated.
const FILE_BYTES_MAX: u64 = 32 << 20;
/// Number of files kept.
const FILES: u32 = 8;

/// A set of rotated files. `NAME.0.ndjson` is the newest.
#[derive(Clone, Debug)]
pub struct Journal {
    dir: PathBuf,
    name: &'static str,
}

impl Journal {
    pub const fn new(dir: PathBuf, name: &'static str) -> Self {
        Self { dir, name }
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    fn file(&self, number: u32) -> PathBuf {
        self.dir.join(format!("{}.{number}.ndjson", self.name))
    }

    /// Calls `take` for every line, oldest first. Holds one line in memory at a time.
    pub fn read(&self, mut take: impl FnMut(&[u8])) {
        for number in (0..FILES).rev() {
            let Ok(file) = File::open(self.file(number)) else { continue };
            let (mut file, mut line) = (BufReader::new(file), Vec::new());
            while file.read_until(b'\n', &mut line).is_ok_and(|n| n > 0) {
                take(&line);
                line.clear();
            }
        }
    }

    /// Appends newline-terminated lines.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be written.
    pub fn append(&self, lines: &str) -> io::Result<()> {
        fs::create_dir_all(&self.dir)?;
        let newest = self.file(0);
        if fs::metadata(&newest).is_ok_and(|it| it.len() >= FILE_BYTES_MAX) {
            for number in (0..FILES - 1).rev() {
                let _ = fs::rename(self.file(number), self.file(number + 1));
            }
        }
        let mut file = File::options().create(true).read(true).append(true).open(newest)?;
        // Terminate a line truncated by a crash, so that it does not corrupt the next one.
        if !ends_with_newline(&mut file)? {
            file.write_all(b"\n")?;
        }
        file.write_all(lines.as_bytes())
    }
}

fn ends_with_newline(file: &mut File) -> io::Result<bool> {
    let mut last = [b'\n'];
    if file.seek(SeekFrom::End(0))? > 0 {
        file.seek(SeekFrom::End(-1))?;
        file.read_exact(&mut last)?;
    }
    Ok(last == *b"\n")
}
