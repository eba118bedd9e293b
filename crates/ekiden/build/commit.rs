//! Passes the commit to the compiler as `EKIDEN_BUILT_FROM`. Only this crate reads it, so a commit rebuilds no other.

use std::io;
use std::path::Path;
use std::process::Command;

/// Names the commit of sources that are not a Git checkout.
const VARIABLE: &str = "EKIDEN_BUILD_COMMIT";

/// The length of an abbreviated commit. Git's own choice depends on the size of the clone.
const DIGITS: usize = 8;

/// Records the commit of the workspace at `root`, if it is known.
pub(crate) fn record(root: &Path) -> io::Result<()> {
    println!("cargo::rerun-if-env-changed={VARIABLE}");
    let given = std::env::var(VARIABLE).ok().filter(|commit| !commit.is_empty());
    let Some(commit) = given.or_else(|| checked_out(root)) else { return Ok(()) };
    if !commit.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return Err(io::Error::other(format!("{VARIABLE} must be a commit's hexadecimal ID, not `{commit}`")));
    }
    println!("cargo::rustc-env=EKIDEN_BUILT_FROM={commit:.DIGITS$}");
    Ok(())
}

fn checked_out(root: &Path) -> Option<String> {
    // Unpacked sources can be inside another project's repository.
    if !root.join(".git").exists() {
        return None;
    }
    let git = |args: &[&str]| {
        let output = Command::new("git").args(args).current_dir(root).output().ok()?;
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    };
    let branch = git(&["symbolic-ref", "--quiet", "HEAD"]);
    // A packed branch has no file until its next commit, which the reflog shows.
    for name in ["HEAD", "logs/HEAD", "reftable"].into_iter().chain(branch.as_deref()) {
        let path = root.join(git(&["rev-parse", "--git-path", name])?);
        // Cargo would run this script in every build if a path were missing.
        if path.exists() {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    }
    git(&["rev-parse", "--verify", "--quiet", "HEAD"])
}
