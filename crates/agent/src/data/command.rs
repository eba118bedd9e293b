//! Dump, restore and anonymize commands: how they are run, and when they have succeeded.

use model::InstanceId;
use model::protocol::ExecQuery;
use std::io::{self, Write};

/// The number of chunks that are buffered between a command and the disk.
pub(super) const WAITING_MAX: usize = 4;

/// The number of bytes of a command's messages that an error includes.
const TAIL_MAX: usize = 500;

/// The exit code of a shell whose command was killed by SIGPIPE.
const BROKEN_PIPE: i64 = 141;

/// Follows the output of a successful dump command. Docker can drop the end of a command's output and still report exit
/// code 0, so a dump without this marker is incomplete.
const END_MARKER: &str = "--ekiden-end-of-dump-5f0c2a9e7b41--";

/// Runs the line `$1` so that a pipeline fails if any of its commands fails, and prints `$2` on success.
///
/// Older versions of dash, Debian's `/bin/sh`, lack `pipefail`. There, bash runs pipelines with dash's `echo`.
const RUNNER: &str = r#"shell=/bin/sh
case $1 in *\|*)
    if (set -o pipefail) 2>/dev/null; then shell='/bin/sh -o pipefail'
    elif command -v bash >/dev/null 2>&1; then shell='bash --posix -O xpg_echo -o pipefail'
    fi
esac
$shell -c "$1" || exit
[ -z "$2" ] || echo "$2""#;

/// The request that runs a dump command in an instance.
pub(super) fn dump(instance: InstanceId, line: &str) -> ExecQuery {
    query(instance, line, END_MARKER)
}

/// The request that runs a restore or anonymize command in an instance.
pub(super) fn plain(instance: InstanceId, line: &str) -> ExecQuery {
    query(instance, line, "")
}

fn query(instance: InstanceId, line: &str, marker: &str) -> ExecQuery {
    let command = ["/bin/sh", "-c", RUNNER, "sh", line, marker].map(str::to_owned).into();
    ExecQuery { instance, container: String::new(), command, user: None, terminal: None }
}

/// Returns an error unless a command exited with code 0.
pub(super) fn check_exit(
    name: &str,
    exit: Result<Option<i64>, crate::docker::Error>,
    output: &Tail,
) -> Result<(), String> {
    let problem = match exit {
        Ok(Some(0)) => return Ok(()),
        Ok(Some(BROKEN_PIPE)) => {
            format!("the {name} command exited with code {BROKEN_PIPE} (part of a pipeline stopped reading early)")
        }
        Ok(Some(code)) => format!("the {name} command exited with code {code}"),
        Ok(None) => format!("the {name} command was interrupted"),
        Err(error) => format!("cannot run the {name} command: {error}"),
    };
    Err(output.append_to(&problem))
}

/// The end of a command's messages.
#[derive(Debug, Default)]
pub(super) struct Tail(Vec<u8>);

impl Tail {
    pub(super) fn push(&mut self, bytes: &[u8]) {
        self.0.extend(bytes);
        self.0.drain(..self.0.len().saturating_sub(TAIL_MAX));
    }

    /// Appends the messages to an error, on one line.
    pub(super) fn append_to(&self, problem: &str) -> String {
        let text = String::from_utf8_lossy(&self.0);
        let lines: Vec<&str> = text.lines().map(str::trim).filter(|it| !it.is_empty()).collect();
        if lines.is_empty() { problem.to_owned() } else { format!("{problem}: {}", lines.join("; ")) }
    }
}

/// Forwards the standard output of a dump command, without the end marker.
pub(super) struct DumpOutput<W> {
    to: W,
    /// The last bytes, which may turn out to be the marker and its line feed.
    held: Vec<u8>,
    written: u64,
    has_content: bool,
}

impl<W: Write> DumpOutput<W> {
    pub(super) const fn new(to: W) -> Self {
        Self { to, held: Vec::new(), written: 0, has_content: false }
    }

    pub(super) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.held.extend(bytes);
        let n = self.held.len().saturating_sub(END_MARKER.len() + 1);
        self.to.write_all(&self.held[..n])?;
        self.has_content = self.has_content || !self.held[..n].trim_ascii().is_empty();
        self.written += n as u64;
        self.held.drain(..n);
        Ok(())
    }

    /// Returns the writer, and the size of the dump or the reason why it is unusable.
    pub(super) fn finish(self) -> (W, Result<u64, &'static str>) {
        let size = if self.held.strip_suffix(b"\n") != Some(END_MARKER.as_bytes()) {
            Err("the end of the dump command's output was lost")
        } else if self.has_content {
            Ok(self.written)
        } else {
            Err("the dump command wrote nothing to its standard output")
        };
        (self.to, size)
    }
}
