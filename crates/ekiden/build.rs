//! Embeds the web UI in the binary, compressed, and records the commit.
//!
//! Uses the output of `make ui` (`ui/dist`) if there is one. Otherwise a release build, such as `cargo install`, builds
//! the UI with npm in `OUT_DIR`; debug builds never run npm. Without a UI, the build prints a warning and the binary
//! serves a notice in its place.

#[path = "build/commit.rs"]
mod commit;

use flate2::{Compression, GzBuilder};
use std::fmt::Write as _;
use std::fs;
use std::hash::{DefaultHasher, Hasher};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The files and directories in `ui/` that `npm run build` needs.
const UI_INPUTS: [&str; 8] =
    [".npmrc", "index.html", "package-lock.json", "package.json", "scripts", "src", "tsconfig.json", "vite.config.ts"];

/// How many lines of a failed command's output the warning shows.
const OUTPUT_LINES: usize = 15;

fn main() -> io::Result<()> {
    // Read at run time, because this script may have been compiled from a different checkout.
    let sources = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").ok_or(io::ErrorKind::NotFound)?);
    commit::record(&sources.join("../.."))?;
    // Only a server has the UI.
    if std::env::var("CARGO_CFG_TARGET_OS").is_ok_and(|system| system != "linux") {
        println!("cargo::rerun-if-changed=build.rs");
        return Ok(());
    }
    let out = PathBuf::from(std::env::var_os("OUT_DIR").ok_or(io::ErrorKind::NotFound)?);
    let mut files = Vec::new();
    if let Some(dist) = find_or_build(&sources.join("../../ui"), &out)? {
        files.push(dist.join("index.html"));
        files.extend(list_files(&dist.join("assets"))?);
    }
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
            "    api::transport::ui::Asset {{ name: {name:?}, hash: \"{hash}\", gzip: include_bytes!({packed:?}) }},"
        );
    }
    table.push(']');
    fs::write(out.join("ui.rs"), table)
}

/// Returns the directory that holds the built UI, or prints a warning and returns `None`.
fn find_or_build(ui: &Path, out: &Path) -> io::Result<Option<PathBuf>> {
    let dist = ui.join("dist");
    println!("cargo::rerun-if-changed={}", dist.display());
    if dist.join("index.html").try_exists()? {
        return Ok(Some(dist));
    }
    if !std::env::var("PROFILE").is_ok_and(|profile| profile == "release") {
        warn("this debug build has no web UI; to include it, run `make ui` and build again");
        return Ok(None);
    }
    for input in UI_INPUTS {
        println!("cargo::rerun-if-changed={}", ui.join(input).display());
    }
    match build(ui, &out.join("ui")) {
        Ok(dist) => Ok(Some(dist)),
        Err(error) => {
            warn(&format!("this binary will have no web UI: {error}"));
            warn(
                "building the UI needs Node.js 20.19 or newer, npm and access to an npm registry; once you have them, \
                 repeat `cargo install` with `--force`, or run `make ui` in a clone and build again",
            );
            Ok(None)
        }
    }
}

/// Builds a copy of the UI sources in `work`, so that the source tree is not modified. Returns the output directory.
fn build(ui: &Path, work: &Path) -> io::Result<PathBuf> {
    if work.try_exists()? {
        fs::remove_dir_all(work)?;
    }
    fs::create_dir_all(work)?;
    run(work, "node", &["--version"])?;
    for input in UI_INPUTS {
        copy(&ui.join(input), &work.join(input))?;
    }
    // The build tools are dev dependencies, which npm omits by default if `NODE_ENV` is `production`.
    run(work, "npm", &["ci", "--include=dev", "--ignore-scripts"])?;
    run(work, "npm", &["run", "build"])?;
    fs::remove_dir_all(work.join("node_modules"))?;
    Ok(work.join("dist"))
}

/// Copies a file, or a directory recursively.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    if !from.is_dir() {
        // Unlike `fs::copy`, this does not keep the permissions of a read-only source tree.
        return fs::write(to, fs::read(from)?);
    }
    fs::create_dir(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        copy(&entry.path(), &to.join(entry.file_name()))?;
    }
    Ok(())
}

/// Runs a command in `dir`. If it fails, the error includes the end of its output.
fn run(dir: &Path, program: &str, args: &[&str]) -> io::Result<()> {
    let output = Command::new(program).args(args).current_dir(dir).output();
    let output = output.map_err(|error| io::Error::other(format!("cannot run `{program}`: {error}")))?;
    if output.status.success() {
        return Ok(());
    }
    let printed = [output.stdout, output.stderr].concat();
    let printed = String::from_utf8_lossy(&printed);
    let lines: Vec<_> = printed.lines().filter(|line| !line.trim().is_empty()).collect();
    let tail = lines[lines.len().saturating_sub(OUTPUT_LINES)..].join("\n");
    Err(io::Error::other(format!("`{program} {}` failed ({})\n{tail}", args.join(" "), output.status)))
}

/// Prints a Cargo warning, one directive per line.
fn warn(message: &str) {
    for line in message.lines() {
        println!("cargo::warning={line}");
    }
}

/// Lists a directory. A missing directory counts as empty.
fn list_files(dir: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(dir) {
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
