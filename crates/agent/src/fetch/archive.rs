//! Safe archive extraction: only directories, regular files and links that stay inside the sandbox, within size limits.
//!
//! Nothing is written through a symlink, because no container is running yet and an archive's symlinks are created
//! after all its files.

use super::copy;
use super::rules::safe_relative_path;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, BufReader, Read};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};
use std::time::Instant;
use tokio_util::sync::CancellationToken;

/// The memory limit for `xz` in KiB, enough for its largest preset.
const XZ_MEMORY_KIB: u32 = 128 << 10;

/// Maximum length of a name or link target, in bytes.
const MAX_NAME: u64 = 64 << 10;

/// Maximum entries per archive, since each uses an inode.
const MAX_ENTRIES: u32 = 200_000;

/// The allowance for headers and padding, in bytes.
const OVERHEAD: u64 = 256 << 20;

/// Why an archive cannot be unpacked.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// Reading or writing failed.
    #[error("{0}")]
    Io(io::Error),
    /// An entry leads out of the sandbox or conflicts with another.
    #[error("entry '{name}' {problem}")]
    Entry {
        /// The entry's name.
        name: String,
        /// The reason.
        problem: &'static str,
    },
    /// The size limit was exceeded.
    #[error("it exceeds the size limit for one instance ([fetch] max_mib)")]
    TooLarge,
    /// It has too many entries.
    #[error("it has more than {MAX_ENTRIES} entries")]
    TooMany,
    /// Unpacking timed out or was cancelled.
    #[error("it exceeds the time limit ([fetch] timeout_s)")]
    TimedOut,
}

/// An instance's remaining fetch budget.
#[derive(Clone, Debug)]
pub(super) struct Limits {
    pub(super) bytes_left: u64,
    pub(super) deadline: Instant,
    pub(super) cancelled: CancellationToken,
}

impl Limits {
    pub(super) fn check(&self) -> Result<(), Error> {
        if self.cancelled.is_cancelled() || Instant::now() > self.deadline { Err(Error::TimedOut) } else { Ok(()) }
    }

    pub(super) fn take(&mut self, bytes: u64) -> Result<(), Error> {
        self.bytes_left = self.bytes_left.checked_sub(bytes).ok_or(Error::TooLarge)?;
        Ok(())
    }
}

/// An archive format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Tar,
    TarGz,
    TarBz2,
    TarXz,
    Zip,
    Gz,
}

impl Kind {
    /// Detects the format by file extension, as Mesos does.
    pub(super) fn of(name: &Path) -> Option<Self> {
        let name = name.file_name()?.to_str()?;
        let ends: [(&str, Self); 10] = [
            (".tar.gz", Self::TarGz),
            (".tgz", Self::TarGz),
            (".tar.bz2", Self::TarBz2),
            (".tbz2", Self::TarBz2),
            (".tar.xz", Self::TarXz),
            (".txz", Self::TarXz),
            (".tar", Self::Tar),
            (".zip", Self::Zip),
            (".gz", Self::Gz),
            (".tbz", Self::TarBz2),
        ];
        ends.iter().find(|(end, _)| name.len() > end.len() && name.ends_with(end)).map(|it| it.1)
    }
}

/// Unpacks an archive into the sandbox. A plain `.gz` file is decompressed and loses that extension.
pub(super) fn unpack(kind: Kind, file: File, name: &Path, sandbox: &Path, limits: &mut Limits) -> Result<(), Error> {
    let file = BufReader::new(file);
    match kind {
        Kind::Tar => untar(file, sandbox, limits),
        Kind::TarGz => untar(flate2::bufread::MultiGzDecoder::new(file), sandbox, limits),
        Kind::TarBz2 => untar(bzip2::bufread::MultiBzDecoder::new(file), sandbox, limits),
        Kind::TarXz => untar(lzma_rust2::XzReader::new_mem_limit(file, true, XZ_MEMORY_KIB), sandbox, limits),
        Kind::Zip => unzip(file, sandbox, limits),
        Kind::Gz => {
            let inner = name.with_extension("");
            write(&mut flate2::bufread::MultiGzDecoder::new(file), &inner, sandbox, 0o644, limits)
        }
    }
}

/// Copies a file into the sandbox unchanged.
pub(super) fn put(mut file: File, name: &Path, sandbox: &Path, mode: u32, limits: &mut Limits) -> Result<(), Error> {
    write(&mut file, name, sandbox, mode, limits)
}

/// Symlinks to create after all files.
#[derive(Default)]
struct Links {
    symbolic: Vec<(PathBuf, PathBuf)>,
    n_entries: u32,
}

impl Links {
    fn count(&mut self) -> Result<(), Error> {
        self.n_entries += 1;
        if self.n_entries > MAX_ENTRIES { Err(Error::TooMany) } else { Ok(()) }
    }

    /// Creates the symlinks. A target must be relative, ascend no higher than the sandbox, and then only descend. Any
    /// symlink along the way obeys the same rule, so the result stays inside.
    fn make(self, sandbox: &Path) -> Result<(), Error> {
        for (name, target) in self.symbolic {
            let wrong = |problem| Error::Entry { name: name.display().to_string(), problem };
            let (mut ups, mut downs) = (0, 0);
            for part in target.components() {
                match part {
                    Component::CurDir => {}
                    Component::Normal(_) => downs += 1,
                    Component::ParentDir if downs == 0 => ups += 1,
                    Component::ParentDir => return Err(wrong("is a link with '..' in the middle of its target")),
                    Component::RootDir | Component::Prefix(_) => return Err(wrong("is a link to an absolute path")),
                }
            }
            if ups >= name.components().count() {
                return Err(wrong("is a link that leads out of the sandbox"));
            }
            let path = prepare_path(&name, sandbox)?;
            symlink(&target, &path).map_err(Error::Io)?;
        }
        Ok(())
    }
}

/// Unpacks a `tar` archive. Handles long names itself, because the library would read them into memory without a limit.
fn untar(reader: impl Read, sandbox: &Path, limits: &mut Limits) -> Result<(), Error> {
    use tar::EntryType;
    let limited = reader.take(limits.bytes_left.saturating_add(OVERHEAD));
    let mut archive = tar::Archive::new(limited);
    let mut links = Links::default();
    let (mut long_name, mut long_target) = (None, None);
    for entry in archive.entries().map_err(Error::Io)?.raw(true) {
        let mut entry = entry.map_err(Error::Io)?;
        limits.check()?;
        links.count()?;
        let kind = entry.header().entry_type();
        match kind {
            EntryType::GNULongName => {
                long_name = Some(read_name(&mut entry)?);
                continue;
            }
            EntryType::GNULongLink => {
                long_target = Some(read_name(&mut entry)?);
                continue;
            }
            EntryType::XHeader => {
                let content = read_name(&mut entry)?;
                for extension in tar::PaxExtensions::new(&content) {
                    let extension = extension.map_err(Error::Io)?;
                    let value = extension.value_bytes().to_vec();
                    match extension.key_bytes() {
                        b"path" => long_name = Some(value),
                        b"linkpath" => long_target = Some(value),
                        b"size" => return Err(Error::TooLarge),
                        _ => {}
                    }
                }
                continue;
            }
            EntryType::XGlobalHeader => continue,
            _ => {}
        }
        let name = path_of(long_name.take().unwrap_or_else(|| entry.header().path_bytes().into_owned()));
        let target = long_target.take().or_else(|| entry.header().link_name_bytes().map(std::borrow::Cow::into_owned));
        let wrong = |problem| Error::Entry { name: name.display().to_string(), problem };
        let mode = entry.header().mode().unwrap_or(0o644);
        let is_root = name.components().all(|it| it == Component::CurDir);
        match kind {
            EntryType::Directory if is_root => {}
            EntryType::Directory => make_dir(&clean(&name)?, sandbox, mode)?,
            EntryType::Regular | EntryType::Continuous => {
                write(&mut entry, &clean(&name)?, sandbox, mode, limits)?;
            }
            EntryType::Symlink => {
                links.symbolic.push((clean(&name)?, path_of(target.unwrap_or_default())));
            }
            EntryType::Link => {
                let target = clean(&path_of(target.unwrap_or_default()))?;
                link(&target, &clean(&name)?, sandbox)?;
            }
            EntryType::GNUSparse => return Err(wrong("is sparse; pack it without --sparse")),
            _ => return Err(wrong("is not a file, directory or link")),
        }
    }
    if archive.into_inner().limit() == 0 {
        return Err(Error::TooLarge);
    }
    links.make(sandbox)
}

fn unzip(file: BufReader<File>, sandbox: &Path, limits: &mut Limits) -> Result<(), Error> {
    const TYPE: u32 = 0o170_000;
    let damaged = |it: zip::result::ZipError| Error::Io(io::Error::other(it));
    let mut archive = zip::ZipArchive::new(file).map_err(damaged)?;
    let mut links = Links::default();
    for n in 0..archive.len() {
        limits.check()?;
        links.count()?;
        let mut entry = archive.by_index(n).map_err(damaged)?;
        let given = PathBuf::from(entry.name().map_err(damaged)?.into_owned());
        let name = clean(&given)?;
        let mode = entry.unix_mode().unwrap_or(0o644);
        match mode & TYPE {
            0o120_000 => {
                let target = read_name(&mut entry)?;
                links.symbolic.push((name, path_of(target)));
            }
            _ if entry.is_dir() => make_dir(&name, sandbox, mode)?,
            0 | 0o100_000 => write(&mut entry, &name, sandbox, mode, limits)?,
            _ => {
                let problem = "is not a file, directory or link";
                return Err(Error::Entry { name: given.display().to_string(), problem });
            }
        }
    }
    links.make(sandbox)
}

/// Reads a name of at most [`MAX_NAME`] bytes.
fn read_name(reader: &mut dyn Read) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    reader.take(MAX_NAME + 1).read_to_end(&mut bytes).map_err(Error::Io)?;
    if bytes.len() as u64 > MAX_NAME {
        return Err(Error::Io(io::Error::other("an entry name is too long")));
    }
    Ok(bytes)
}

fn path_of(mut bytes: Vec<u8>) -> PathBuf {
    use std::os::unix::ffi::OsStringExt;
    // GNU tar terminates long names with NUL.
    while bytes.last() == Some(&0) {
        bytes.pop();
    }
    PathBuf::from(std::ffi::OsString::from_vec(bytes))
}

fn clean(name: &Path) -> Result<PathBuf, Error> {
    let problem = "leads out of the sandbox";
    safe_relative_path(name).ok_or_else(|| Error::Entry { name: name.display().to_string(), problem })
}

/// Extends the owner's read and execute bits to everyone, since the container's user is unknown. Drops `setuid` and
/// similar bits.
const fn sandbox_mode(mode: u32) -> u32 {
    let owner = mode & 0o500;
    (mode & 0o777) | owner | owner >> 3 | owner >> 6
}

/// Creates a directory and its parents.
fn make_dir(name: &Path, sandbox: &Path, mode: u32) -> Result<(), Error> {
    let mut path = sandbox.to_owned();
    for part in name.components() {
        path.push(part);
        match fs::symlink_metadata(&path) {
            Ok(there) if there.is_dir() => {}
            Ok(_) => {
                let problem = "has a parent that is not a directory";
                return Err(Error::Entry { name: name.display().to_string(), problem });
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                DirBuilder::new().mode(0o700).create(&path).map_err(Error::Io)?;
                // Independent of the agent's umask.
                fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).map_err(Error::Io)?;
            }
            Err(error) => return Err(Error::Io(error)),
        }
    }
    fs::set_permissions(&path, fs::Permissions::from_mode(sandbox_mode(mode | 0o700))).map_err(Error::Io)
}

/// Returns the path for an entry, after creating its parent and removing any existing file.
fn prepare_path(name: &Path, sandbox: &Path) -> Result<PathBuf, Error> {
    if let Some(parent) = name.parent().filter(|it| !it.as_os_str().is_empty()) {
        let there = fs::symlink_metadata(sandbox.join(parent)).is_ok_and(|it| it.is_dir());
        if !there || passes_link(parent, sandbox) {
            make_dir(parent, sandbox, 0o755)?;
        }
    }
    let path = sandbox.join(name);
    match fs::symlink_metadata(&path) {
        Ok(there) if there.is_dir() => {
            Err(Error::Entry { name: name.display().to_string(), problem: "conflicts with a directory" })
        }
        // As in tar, the last entry with a name wins.
        Ok(_) => fs::remove_file(&path).map(|()| path).map_err(Error::Io),
        Err(_) => Ok(path),
    }
}

fn passes_link(name: &Path, sandbox: &Path) -> bool {
    let is_link = |it: &Path| fs::symlink_metadata(sandbox.join(it)).is_ok_and(|it| it.is_symlink());
    name.ancestors().filter(|it| !it.as_os_str().is_empty()).any(is_link)
}

fn write(from: &mut dyn Read, name: &Path, sandbox: &Path, mode: u32, limits: &mut Limits) -> Result<(), Error> {
    let path = prepare_path(name, sandbox)?;
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path).map_err(Error::Io)?;
    copy(from, &mut file, limits)?;
    file.set_permissions(fs::Permissions::from_mode(sandbox_mode(mode))).map_err(Error::Io)
}

/// Creates a hard link to an already extracted file.
fn link(target: &Path, name: &Path, sandbox: &Path) -> Result<(), Error> {
    let there = sandbox.join(target);
    let is_file = fs::symlink_metadata(&there).is_ok_and(|it| it.is_file());
    if !is_file || passes_link(target, sandbox) {
        let problem = "is a hard link to something other than a file in the archive";
        return Err(Error::Entry { name: name.display().to_string(), problem });
    }
    if target == name {
        return Ok(());
    }
    fs::hard_link(there, prepare_path(name, sandbox)?).map_err(Error::Io)
}
