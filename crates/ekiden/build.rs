//! Embeds the output of `make ui` (`ui/dist`) in the binary, compressed.
//!
//! Runs no external tools. If the UI was not built, the binary serves a notice in its place.

use flate2::{Compression, GzBuilder};
use std::fmt::Write as _;
use std::fs;
use std::hash::{DefaultHasher, Hasher};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

fn main() -> io::Result<()> {
    // Read at run time, because this script may have been compiled from a different checkout.
    let sources = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").ok_or(io::ErrorKind::NotFound)?);
    let built = sources.join("../../ui/dist");
    println!("cargo::rerun-if-changed={}", built.display());
    let out = PathBuf::from(std::env::var_os("OUT_DIR").ok_or(io::ErrorKind::NotFound)?);
    let mut files = index_page(&built)?;
    files.extend(list_files(&built.join("assets"))?);
    files.sort();
    let mut table = "&[\n".to_owned();
    for (n, file) in files.iter().enumerate() {
        let content = fs::read(file)?;
        let packed = out.join(format!("ui-{n}.gz"));
        fs::write(&packed, gzip(&content)?)?;
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let (hash, packed) = (hash(&content), packed.display().to_string());
        let _ = writeln!(
            table,
            "    api::ui::Asset {{ name: {name:?}, hash: \"{hash}\", gzip: include_bytes!({packed:?}) }},"
        );
    }
    table.push(']');
    fs::write(out.join("ui.rs"), table)
}

/// Returns `index.html`, if it was built.
fn index_page(built: &Path) -> io::Result<Vec<PathBuf>> {
    let page = built.join("index.html");
    Ok(if page.try_exists()? { vec![page] } else { Vec::new() })
}

/// Lists a directory. A missing directory counts as empty.
fn list_files(directory: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(directory) {
        Ok(entries) => entries.map(|it| Ok(it?.path())).collect(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// Compresses without a timestamp, so that builds are reproducible.
fn gzip(content: &[u8]) -> io::Result<Vec<u8>> {
    let mut encoder = GzBuilder::new().mtime(0).write(Vec::new(), Compression::best());
    encoder.write_all(content)?;
    encoder.finish()
}

/// Returns a non-cryptographic content hash.
fn hash(content: &[u8]) -> String {
    let mut hasher = DefaultHasher::new();
    hasher.write(content);
    format!("{:016x}", hasher.finish())
}
