//! Replays logs that were recorded at released format versions, and compares the state after every entry.
//!
//! During a rolling upgrade, a server whose state differs from the majority's by one byte stops. A failure here means
//! that `State::apply` has changed for a released format version. Put the change behind a new format version (for
//! messages, see `apply/stored_text.rs`), and never edit a log to make the test pass.
//!
//! Each line of `tests/logs/v<format version>-<scenario>.log` has the checksum of the state after an entry, a space,
//! and the entry as JSON. The logs include the planner's entries, so changes to the planner do not affect them.

use cluster::{Command, Entry, State};
use std::collections::BTreeSet;
use std::path::Path;

/// Returns the 64-bit FNV-1a hash of the encoded state, in hexadecimal.
fn checksum(encoded: &str) -> String {
    let step = |sum: u64, byte: u8| (sum ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
    format!("{:016x}", encoded.bytes().fold(0xcbf2_9ce4_8422_2325, step))
}

/// Returns a log's entries, each with the recorded checksum.
#[expect(clippy::disallowed_methods, reason = "the test reads its fixtures")]
fn read(name: &str) -> Vec<(String, Entry)> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/logs/{name}.log"));
    let parse = |(line, index): (&str, u64)| {
        let (sum, entry) = line.split_once(' ').expect("a checksum and an entry");
        (sum.to_owned(), Entry { index, ..serde_json::from_str(entry).expect("a readable entry") })
    };
    std::fs::read_to_string(path).expect("the log exists").lines().zip(1..).map(parse).collect()
}

#[test]
fn released_format_versions_reach_the_recorded_states() {
    let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/logs").read_dir().unwrap();
    let names = files.map(|file| file.unwrap().path().file_stem().unwrap().to_str().unwrap().to_owned());
    let mut format_versions = BTreeSet::new();
    for name in names {
        let mut state = State::new();
        for (recorded, entry) in read(&name) {
            let line = entry.index;
            // An entry that the release rejected must be rejected too, which the checksum shows.
            let rejection = state.apply(entry).err();
            let encoded = serde_json::to_string(&state).unwrap();
            assert_eq!(
                checksum(&encoded),
                recorded,
                "the state differs after {name}.log:{line} ({rejection:?}): {encoded}"
            );
        }
        assert!(
            name.starts_with(&format!("v{}-", state.format_version())),
            "{name} ends at version {}",
            state.format_version()
        );
        format_versions.insert(state.format_version());
    }
    assert_eq!(format_versions, [1, 10, 11, 12].into());
}

/// Replays the scripted logs of version 10 at `format_version`, and returns all encoded states.
fn states_at(format_version: u32) -> String {
    let mut all = String::new();
    for name in ["v10-instances", "v10-rollbacks", "v10-jobs"] {
        let mut state = State::new();
        for (_, mut entry) in read(name) {
            if matches!(entry.command, Command::RaiseFormatVersion { .. }) {
                entry.command = Command::RaiseFormatVersion { format_version };
            }
            // A later version may skip a step that was planned for version 10.
            let _ = state.apply(entry);
            all += &serde_json::to_string(&state).unwrap();
        }
    }
    all
}

#[test]
fn stored_messages_are_reworded_from_version_11() {
    let (before, after) = (states_at(10), states_at(11));
    for (old, new) in [
        ("somebody killed it", "it was killed by a user"),
        ("it took longer than a try may take", "the attempt timed out"),
        ("its deployment has ended", "its deployment ended"),
        ("another deployment runs it anew", "another deployment restarted it"),
        ("run 1 was still under way", "run 1 was still in progress"),
        ("the container is gone, and Ekiden did not remove it", "the container was removed outside Ekiden"),
        ("exit code 1; its last health check: connection", "exit code 1; last health check: connection"),
        ("it ran and was not healthy: status 503", "it was running but unhealthy: status 503"),
        ("it ran, and was stopped when its deployment had failed", "it was stopped because its deployment failed"),
        ("; it is not rolled back: App '/a/old'", "; not rolled back: App '/a/old'"),
        ("its path lies inside, or around, that of app", "it would contain or be nested in app"),
        ("is used by app '/other' already", "is already used by app '/other'"),
    ] {
        assert!(before.contains(old) && !before.contains(new), "version 10 stores {old:?}");
        assert!(after.contains(new) && !after.contains(old), "version 11 stores {new:?}");
    }
}
