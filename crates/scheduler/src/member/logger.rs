//! Forwards raft-rs log output to `tracing`.

use std::fmt::{Arguments, Write as _};

use slog::{Drain, KV as _, Level, Logger, Never, OwnedKVList, Record, Serializer, o};

/// Returns the logger for raft-rs. Info and debug lines are lowered by one level, because they only help developers.
/// The member logs elections for operators itself.
pub(super) fn logger() -> Logger {
    Logger::root(ToTracing, o!())
}

struct ToTracing;

impl Drain for ToTracing {
    type Ok = ();
    type Err = Never;

    fn log(&self, record: &Record<'_>, _: &OwnedKVList) -> Result<(), Never> {
        match record.level() {
            Level::Critical | Level::Error => tracing::error!(target: "raft", "{}", line(record)),
            Level::Warning => tracing::warn!(target: "raft", "{}", line(record)),
            Level::Info => tracing::debug!(target: "raft", "{}", line(record)),
            Level::Debug | Level::Trace => tracing::trace!(target: "raft", "{}", line(record)),
        }
        Ok(())
    }
}

/// Formats a message and its fields. Only called for enabled levels.
fn line(record: &Record<'_>) -> String {
    let mut line = Line(record.msg().to_string());
    // Writing to a string cannot fail.
    let _ = record.kv().serialize(record, &mut line);
    line.0
}

struct Line(String);

impl Serializer for Line {
    fn emit_arguments(&mut self, key: slog::Key, value: &Arguments<'_>) -> slog::Result {
        write!(self.0, " {key}={value}")?;
        Ok(())
    }
}
