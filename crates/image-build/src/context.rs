//! A build's files, as a tar archive that is compressed with zstd.

use crate::Ignore;
use std::io::{self, Read, Write};
use std::path::Path;
use tar::{Archive, Builder, EntryType, Header};
use walkdir::{DirEntry, WalkDir};

/// The size limit of the uncompressed archive.
pub const BYTES_MAX: u64 = 2 << 30;

pub const IGNORE_FILE: &str = ".dockerignore";

/// Limits the memory of a decoder to 8 MiB.
const WINDOW_LOG_MAX: u32 = 23;

const HEADER_BYTES: u64 = 512;

/// Packs the files that `ignore` does not exclude. Symbolic links are not followed.
pub fn pack(root: &Path, ignore: &Ignore, output: impl Write) -> io::Result<()> {
    let (mut entries, mut bytes) = (Vec::new(), 0);
    let mut walk = WalkDir::new(root).min_depth(1).sort_by_file_name().into_iter();
    while let Some(entry) = walk.next().transpose()? {
        let path = entry.path().strip_prefix(root).map_err(io::Error::other)?.to_owned();
        let name = path.to_string_lossy().replace(std::path::MAIN_SEPARATOR, "/");
        if name != IGNORE_FILE && !ignore.excludes(&name) {
            add_size(&mut bytes, entry.metadata()?.len())?;
            entries.push((entry, path));
        } else if entry.file_type().is_dir() && !ignore.has_exception_in(&name) {
            walk.skip_current_dir();
        }
    }
    let mut archive = Builder::new(zstd::Encoder::new(output, 0)?);
    for (entry, path) in entries {
        append(&mut archive, &entry, &path)
            .map_err(|error| io::Error::other(format!("{}: {error}", path.display())))?;
    }
    archive.into_inner()?.finish()?.flush()
}

fn append(archive: &mut Builder<impl Write>, entry: &DirEntry, path: &Path) -> io::Result<()> {
    let (metadata, mut header) = (entry.metadata()?, Header::new_gnu());
    header.set_metadata(&metadata);
    header.set_uid(0);
    header.set_gid(0);
    // Windows has no execute permission, so Docker gives it to every file.
    header.set_mode(if cfg!(windows) { 0o755 } else { header.mode()? & 0o7777 });
    if metadata.is_symlink() {
        archive.append_link(&mut header, path, std::fs::read_link(entry.path())?)?;
    } else if metadata.is_dir() {
        archive.append_data(&mut header, path, io::empty())?;
    } else if metadata.is_file() {
        let mut file = std::fs::File::open(entry.path())?.take(metadata.len());
        archive.append_data(&mut header, path, &mut file)?;
        if file.limit() > 0 {
            return Err(io::Error::other("the file changed while it was read"));
        }
    }
    Ok(())
}

/// Starts the archive for a run of Docker's builder, which reads the file `name` and hides it from `COPY`.
pub fn with_dockerfile<W: Write>(name: &str, text: &str, output: W) -> io::Result<Builder<W>> {
    let mut archive = Builder::new(output);
    for (name, content) in [(name, text), (IGNORE_FILE, &format!("{name}\n{IGNORE_FILE}\n"))] {
        let mut header = Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o600);
        archive.append_data(&mut header, name, content.as_bytes())?;
    }
    Ok(archive)
}

/// Adds the output of [`pack`] to an archive. `mode` replaces the permissions of every file.
pub fn unpack_into(packed: impl Read, mode: Option<u32>, archive: &mut Builder<impl Write>) -> io::Result<()> {
    let (mut decoder, mut bytes) = (zstd::Decoder::new(packed)?, 0);
    decoder.window_log_max(WINDOW_LOG_MAX)?;
    // Otherwise the library reads a name of any length into memory.
    for entry in Archive::new(decoder).entries()?.raw(true) {
        let entry = entry?;
        let mut header = entry.header().clone();
        add_size(&mut bytes, entry.size())?;
        match header.entry_type() {
            EntryType::Regular | EntryType::GNULongName | EntryType::GNULongLink => {}
            // Docker would read the content of these as further headers.
            EntryType::Directory | EntryType::Symlink if entry.size() == 0 => {}
            _ => return Err(io::Error::other("it may contain only files, directories and symbolic links")),
        }
        if let Some(mode) = mode {
            header.set_mode(mode);
            header.set_cksum();
        }
        archive.append(&header, entry)?;
    }
    Ok(())
}

fn add_size(total: &mut u64, bytes: u64) -> io::Result<()> {
    *total = total.saturating_add(bytes).saturating_add(HEADER_BYTES);
    if *total > BYTES_MAX {
        let limit = BYTES_MAX >> 30;
        return Err(io::Error::other(format!("it is larger than {limit} GiB; exclude files in {IGNORE_FILE}")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn excluded_files_never_leave_the_client() {
        let (dir, long) = (tempfile::tempdir().unwrap(), "n".repeat(150));
        std::fs::create_dir(dir.path().join("data")).unwrap();
        for name in [".env", IGNORE_FILE, "data/dump", "data/schema", &long] {
            std::fs::write(dir.path().join(name), name).unwrap();
        }
        let mut packed = Vec::new();
        pack(dir.path(), &Ignore::parse(".env\ndata\n!data/schema").unwrap(), &mut packed).unwrap();
        let mut archive = with_dockerfile("own", "FROM scratch", Vec::new()).unwrap();
        unpack_into(&packed[..], Some(0o750), &mut archive).unwrap();
        let bytes = archive.into_inner().unwrap();
        let mut archive = Archive::new(&bytes[..]);
        let entries = archive.entries().unwrap().map(Result::unwrap);
        let found: Vec<_> = entries
            .map(|file| format!("{} {:o}", file.path().unwrap().display(), file.header().mode().unwrap()))
            .collect();
        assert_eq!(found, ["own 600", ".dockerignore 600", "data/schema 750", &format!("{long} 750")]);
        assert!(unpack_into(&packed[..packed.len() / 2], None, &mut Builder::new(io::sink())).is_err());
    }

    #[test]
    fn large_context_is_refused_before_it_is_read() {
        let (dir, mut packed) = (tempfile::tempdir().unwrap(), Vec::new());
        std::fs::File::create(dir.path().join("large")).unwrap().set_len(BYTES_MAX).unwrap();
        let error = pack(dir.path(), &Ignore::default(), &mut packed).unwrap_err();
        assert!(error.to_string().contains("larger than 2 GiB") && packed.is_empty(), "{error}");
    }

    #[test]
    fn devices_and_oversized_entries_are_refused() {
        for (kind, size) in [(EntryType::Block, 0), (EntryType::Directory, 512), (EntryType::GNULongName, BYTES_MAX)] {
            let mut header = Header::new_gnu();
            header.set_entry_type(kind);
            header.set_size(size);
            header.set_cksum();
            let packed = zstd::encode_all(header.as_bytes().chain(&[0; 2048][..]), 0).unwrap();
            let error = unpack_into(&packed[..], None, &mut Builder::new(io::sink())).unwrap_err();
            assert!(error.to_string().starts_with("it "), "{error}");
        }
    }
}
