//! Reports tests that cannot run on this host. `scripts/skip` decides whether that is a failure.

use std::process::Command;

/// Reports the calling test as skipped and returns false, so that it can end a condition.
///
/// # Panics
/// Panics if the skip is not allowed, as in CI.
#[track_caller]
pub fn skip(reason: &str) -> bool {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../scripts/skip");
    let thread = std::thread::current();
    // The script inherits standard error, so the test harness does not capture its message.
    let status = Command::new(script).arg(thread.name().unwrap_or("a test")).arg(reason).status();
    assert!(status.is_ok_and(|status| status.success()), "this test must not be skipped: {reason}");
    false
}

/// Returns whether the test runs as root, and reports it as skipped if not.
#[track_caller]
pub fn has_root_for(action: &str) -> bool {
    let user = Command::new("id").arg("-u").output().expect("run id");
    user.stdout == b"0\n" || skip(&format!("{action} needs root"))
}
