//! Which dumps are accepted, and which snapshots they evict.

use crate::data::command::{self, DumpOutput, Tail};
use crate::data::take::expired;
use model::{ClusterId, InstanceId, Timestamp};
use std::process::{Command, Output};

/// Runs a dump command with this host's `/bin/sh`.
fn run(line: &str) -> Output {
    let words = command::dump(InstanceId::derive(ClusterId::default(), 1, 0), line).command;
    Command::new(&words[0]).args(&words[1..]).output().unwrap()
}

/// Returns the dump that the agent stores for a command's output, which arrives in chunks of this size.
fn stored(output: &Output, chunk: usize) -> Result<Vec<u8>, String> {
    let (mut dump, mut stderr) = (DumpOutput::new(Vec::new()), Tail::default());
    output.stdout.chunks(chunk).for_each(|it| dump.write(it).unwrap());
    stderr.push(&output.stderr);
    command::check_exit("dump", Ok(output.status.code().map(i64::from)), &stderr)?;
    let (bytes, size) = dump.finish();
    assert_eq!(size?, bytes.len() as u64);
    Ok(bytes)
}

#[test]
fn a_successful_dump_is_stored_unchanged() {
    for (line, expected) in [
        (r"printf 'a\000b'", b"a\0b".as_slice()),
        ("echo rows | tr a-z A-Z # comment", b"ROWS\n"),
        ("echo warning >&2; false; exec echo \"$#\"", b"0\n"),
        ("{ yes || true; } | head -n 1", b"y\n"),
    ] {
        let output = run(line);
        for chunk in [1, 7, 4096] {
            assert_eq!(stored(&output, chunk).as_deref(), Ok(expected), "{line}");
        }
    }
}

#[test]
fn a_failed_or_empty_dump_is_rejected() {
    for (line, expected) in [
        ("echo half; echo no database >&2; exit 3", "exited with code 3: no database"),
        ("(echo half; exit 3) | cat", "exited with code 3"),
        ("false | gzip", "exited with code 1"),
        ("echo rows | false | echo header", "exited with code 1"),
        ("no-such-program | cat", "exited with code 127"),
        ("true", "wrote nothing"),
        ("echo", "wrote nothing"),
    ] {
        let error = stored(&run(line), 4096).unwrap_err();
        assert!(error.contains(expected), "{line}: {error}");
    }
}

#[test]
fn a_dump_whose_end_was_dropped_is_rejected() {
    let mut output = run("seq 100");
    while output.stdout.pop().is_some() {
        assert!(stored(&output, 64).unwrap_err().contains("was lost"));
    }
}

#[test]
fn only_intact_snapshots_evict_older_ones() {
    let evicted = |all: &[(u64, bool)], new, keep| {
        let all: Vec<_> = all.iter().map(|it| (Timestamp(it.0), it.1)).collect();
        expired(&all, Timestamp(new), keep).iter().map(|it| it.0).collect::<Vec<_>>()
    };
    assert_eq!(evicted(&[(1, true), (2, true), (3, true)], 3, 2), [1]);
    assert_eq!(evicted(&[(1, false), (2, true), (3, false), (4, true)], 4, 2), [1]);
    assert!(evicted(&[(1, true), (2, false)], 2, 1).is_empty(), "the new snapshot is unreadable");
    assert!(evicted(&[(1, true), (2, true)], 1, 1).is_empty(), "the clock was set back");
}
