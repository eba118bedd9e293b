//! Size limits for every list, map and string in a request.
//!
//! The limits are far above normal use, but low enough that anything accepted can be executed: each message to an agent
//! or server holds at most one definition plus overhead, or can be split into such messages.

/// Maximum stored size of a definition, as counted by [`definition_bytes`]. An assignment is a subset of its
/// definition, so it always fits in an RPC frame.
pub const DEFINITION_BYTES_MAX: usize = 1 << 20;
/// Maximum total size of the definitions in one change. They form one log entry, which must fit in an RPC frame.
pub const CHANGE_BYTES_MAX: usize = 8 << 20;
/// Maximum number of definitions in one change, including nested groups.
pub const APPS_MAX: usize = 10_000;

/// Maximum instances per app, so that a typo cannot overwhelm the cluster.
pub const INSTANCES_MAX: u64 = model::settings::INSTANCES_MAX;

/// Maximum length of a list that is not in [`LISTS`].
pub const ITEMS_MAX: usize = 64;
/// Overrides of [`ITEMS_MAX`], by field name.
pub const LISTS: &[(&str, usize)] = &[
    ("apps", APPS_MAX),
    ("args", 1024),
    ("argv", 1024),
    ("artifacts", 256),
    ("dependencies", 256),
    ("fetch", 256),
    ("files", APPS_MAX),
    ("groups", 1024),
    ("ids", INSTANCES_MAX as usize),
    ("parameters", 256),
    ("policies", model::RUN_POLICIES_MAX),
    ("portDefinitions", 1024),
    ("portMappings", 1024),
    ("ports", 1024),
    ("secrets", model::SECRETS_MAX),
    ("uris", 256),
    ("volumeMounts", 256),
    ("volumes", 256),
];

/// Maximum entries in a string map (`env`, `environment`, `labels`, `options`).
pub const ENTRIES_MAX: usize = 1024;
/// Maximum total size of a map's keys and values, which are sent to the agent for every instance.
pub const MAP_BYTES_MAX: usize = 256 * 1024;

/// Maximum length of a string that is not in [`LONG_TEXTS`]. Equals Linux's `PATH_MAX`.
pub const TEXT_BYTES_MAX: usize = 4096;
/// Fields limited by [`LONG_TEXT_BYTES_MAX`], such as commands, arguments and parameter values.
pub const LONG_TEXTS: &[&str] = &["args", "argv", "cmd", "file", "notes", "shell", "value"];
/// Linux's limit for one argument (`MAX_ARG_STRLEN`). Also applies to a map entry's key and value together.
pub const LONG_TEXT_BYTES_MAX: usize = 128 * 1024;

/// Maximum number of JSON values in a body. Each takes about 70 bytes of memory once parsed, however short its text.
pub const VALUES_MAX: usize = 1 << 19;

pub use model::{FILES_BYTES_MAX, FILES_MAX};

/// Returns why an app cannot have this many files with this total size, and what to do instead.
pub fn exceeded_file_limit(count: usize, bytes: usize) -> Option<String> {
    let limit = if count > FILES_MAX {
        format!("{FILES_MAX} files and directories")
    } else {
        (bytes > FILES_BYTES_MAX).then(|| format!("{} KiB", FILES_BYTES_MAX >> 10))?
    };
    Some(format!("an app's `files` can hold at most {limit}; copy larger content into the image with `build`"))
}

/// Returns the maximum length of the named list.
pub fn items_max(name: &str) -> usize {
    LISTS.iter().find(|(it, _)| *it == name).map_or(ITEMS_MAX, |(_, max)| *max)
}

/// Returns the maximum size of the named string.
pub fn text_bytes_max(name: &str) -> usize {
    if LONG_TEXTS.contains(&name) { LONG_TEXT_BYTES_MAX } else { TEXT_BYTES_MAX }
}

/// Returns the stored size of a definition.
pub fn definition_bytes(spec: &model::AppSpec) -> usize {
    let mut counter = Counter(0);
    // Neither the writer nor the serializer can fail.
    let _ = rmp_serde::encode::write_named(&mut counter, spec);
    crate::work::record(counter.0);
    counter.0
}

/// A writer that only counts bytes.
struct Counter(usize);

impl std::io::Write for Counter {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0 += bytes.len();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}
