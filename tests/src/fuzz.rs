//! Fuzz targets for everything that parses external input.
//!
//! A target in [`TARGETS`] panics if its input exposes a bug. `make fuzz` runs coverage-guided fuzzing. `tests/corpus`
//! has one directory per target, with inputs that preserve coverage or once exposed a bug, and
//! `tests/tests/it/corpus.rs` replays them on every test run.

mod backends;
mod definitions;
mod files;
mod history;
mod log;
mod rpc;
mod server;
mod texts;

/// A fuzz target.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// The name of the target and of its corpus directory.
    pub name: &'static str,
    /// Runs the target on one input.
    pub read: fn(&[u8]),
}

/// All targets. In addition to its own property, each must not panic or use time or memory out of proportion to its
/// input.
pub const TARGETS: [Target; 19] = [
    // User input. An accepted app round-trips through serialization without warnings.
    target("app-json", definitions::app),
    // The same for a pod.
    target("pod-json", definitions::pod),
    // An accepted group is stored as sent, and writing back what was read changes nothing.
    target("group-json", definitions::group),
    // With either merge mode, a patch is idempotent, and writing back the result changes nothing.
    target("patch", definitions::patch),
    // Placement follows the constraints, and a waiting app reports why.
    target("constraints", server::constraints),
    // A token scoped to one group cannot read or change another, however the path is encoded.
    target("path", server::path),
    // A stream resumes after the given event, or tells the client that it cannot.
    target("last-event-id", server::last_event_id),
    // No sequence of requests causes a server error, and all servers reach the same state.
    target("requests", server::requests),
    // Ids, patterns, times, sizes, images and Docker options round-trip, also through the log.
    target("texts", texts::all),
    // An app file means the same in short form and in Marathon's format.
    target("app-file", files::app_file),
    // State machine. Two servers reach the same state from the same changes, one of them through the log and a
    // snapshot, and every per-entry invariant holds.
    target("changes", history::changes),
    // Input from servers and agents. Raft frames round-trip.
    target("raft-frames", rpc::frames),
    // A server survives any message from a peer.
    target("member", rpc::member),
    // An agent can only change instances on its own node.
    target("agent", rpc::agent),
    // On-disk data. A log is either rejected or opens, and then reopens with the same content.
    target("log", log::segment),
    // A logged or forwarded command is either rejected or can be applied.
    target("log-entry", log::entry),
    // A snapshot that loads also round-trips.
    target("snapshot", log::snapshot),
    // The agent's dependencies. No Docker response makes the agent stop a container without a stop command.
    target("docker", backends::docker),
    // No Consul response makes the agent change entries that it does not own.
    target("consul", backends::consul),
];

const fn target(name: &'static str, read: fn(&[u8])) -> Target {
    Target { name, read }
}

impl Target {
    /// Returns the target with this name.
    pub fn named(name: &str) -> Option<Self> {
        TARGETS.into_iter().find(|it| it.name == name)
    }
}
