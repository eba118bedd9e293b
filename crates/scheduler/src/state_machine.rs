//! Implements the replicated state machine for `cluster::State`.

use crate::machine::{Outcome, Payload, Stamp, StateMachine, Unreadable};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{
    Applied, ClusterTime, Command, Entry, Event, Instance, Node, PerfReport, Principal, Rejected, Release, Run, State,
};
use control::{EventBatch, snapshot};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Limit on a user's address, which is an IP address and port or a value reported by a proxy.
const ADDRESS_BYTES_MAX: usize = 256;

/// A command as stored in the log. Fields are encoded by name, so new ones can be added with a default.
#[derive(Serialize)]
struct StoredCommandRef<'a> {
    principal: &'a Principal,
    command: &'a Command,
}

/// The owned form, for decoding.
#[derive(Deserialize)]
struct StoredCommand {
    principal: Principal,
    command: Command,
}

/// Encodes a command for the replicated [`State`].
///
/// # Panics
/// Never, because every command can be encoded.
pub fn payload(principal: &Principal, command: &Command) -> Payload {
    let payload = Payload::new(|bytes| rmp_serde::encode::write_named(bytes, &StoredCommandRef { principal, command }))
        .expect("a command can be encoded");
    match principal {
        Principal::User { .. } | Principal::Member(_) => payload,
        // A deposed leader's plan or a superseded report must not be applied late.
        Principal::Leader | Principal::Agent(_) => payload.bound_to_term(),
    }
}

impl StateMachine for State {
    type Reply = Result<Applied, Rejected>;
    type Event = Arc<EventBatch>;
    type View = Arc<State>;

    fn apply(&mut self, index: u64, stamp: Stamp, command: &[u8]) -> Result<Outcome<Self>, Unreadable> {
        let StoredCommand { principal, command } = read(command)?;
        if let Command::RaiseFormatVersion { format_version } = command
            && format_version > FORMAT_VERSION
        {
            return Err(too_new(format_version));
        }
        let Stamp { time, moment } = stamp;
        let entry = Entry { index, time, moment, principal: principal.clone(), command };
        let mut reply = State::apply(self, entry);
        let events = match &mut reply {
            // Only replies to users need the events.
            Ok(applied) if matches!(principal, Principal::User { .. }) => applied.events.clone(),
            Ok(applied) => std::mem::take(&mut applied.events),
            Err(_) => Vec::new(),
        };
        let event = (!events.is_empty()).then(|| Arc::new(EventBatch { index, time, principal, events }));
        Ok(Outcome { reply, event })
    }

    fn check(command: &[u8]) -> Result<(), Unreadable> {
        let StoredCommand { principal, command } = read(command)?;
        if let Principal::Member(id) = principal {
            return match command {
                Command::Announce { member, .. } | Command::Compared { member, .. } if member == id => Ok(()),
                // Submitted on behalf of a joining server or agent, or of `ekiden server admin-token`.
                Command::InviteMember { .. }
                | Command::AddMembers { .. }
                | Command::Revoke { .. }
                | Command::AddToken { .. } => Ok(()),
                _ => Err(not_forwarded()),
            };
        }
        // Leader and agent commands are never forwarded.
        let Principal::User { address, name, .. } = principal else { return Err(not_forwarded()) };
        let printable = address.len() <= ADDRESS_BYTES_MAX
            && !address.chars().any(char::is_control)
            && (name.is_empty() || model::Requester::is_name(&name));
        if printable && command.is_user_command() { Ok(()) } else { Err(not_forwarded()) }
    }

    fn moment(&self) -> ClusterTime {
        State::moment(self)
    }

    fn members(&self) -> BTreeMap<u64, String> {
        State::members(self).iter().map(|(id, it)| (*id, it.link.clone())).collect()
    }

    fn is_removed(&self, member: u64) -> bool {
        self.is_former_member(member)
    }

    fn compared_at(&self) -> u64 {
        self.comparison().index
    }

    fn has_diverged(&self, member: u64) -> bool {
        State::has_diverged(self, member)
    }

    fn weight(event: &Arc<EventBatch>) -> usize {
        event.events.iter().map(weight).sum::<usize>() + EVENT_BYTES
    }

    fn view(&self) -> Arc<State> {
        Arc::new(self.clone())
    }

    fn save(view: &Arc<State>) -> Vec<u8> {
        snapshot::encode_state(view)
    }

    fn restore(data: &[u8]) -> Result<Self, Unreadable> {
        // Skip the unknown-field check, which is slow on large snapshots. Such fields imply a higher format version,
        // which is checked below.
        let state = snapshot::decode_state(data).map_err(|it| unreadable(&it))?;
        if state.format_version() > FORMAT_VERSION { Err(too_new(state.format_version())) } else { Ok(state.indexed()) }
    }
}

/// Decodes a command. An unknown field is as fatal as an unknown command, because ignoring it would make the replicas
/// diverge.
fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Unreadable> {
    let mut unknown = None;
    let mut decoder = rmp_serde::Deserializer::from_read_ref(bytes);
    let note = |path: serde_ignored::Path<'_>| {
        unknown.get_or_insert_with(|| path.to_string());
    };
    let read = serde_ignored::deserialize(&mut decoder, note).map_err(|it| unreadable(&it))?;
    match unknown {
        None => Ok(read),
        Some(field) => Err(Unreadable { reason: format!("unknown field '{field}'") }),
    }
}

fn too_new(format_version: u32) -> Unreadable {
    Unreadable {
        reason: format!("it uses format version {format_version}, but this binary supports up to {FORMAT_VERSION}"),
    }
}

fn not_forwarded() -> Unreadable {
    Unreadable { reason: "the command may not be forwarded".to_owned() }
}

/// Base size of an event, including its small allocations.
const EVENT_BYTES: usize = 256;

/// Unshared size of a deployment record, excluding its changes.
const DEPLOYMENT_BYTES: usize = 8 * 1024;

/// Size of one change in a deployment's first record.
const CHANGE_BYTES: usize = 192;

/// Estimates the bytes that an event keeps alive. A definition counts once, at its encoded size: a version that only
/// scales shares the previous one. Later deployment records share most changes with the first.
fn weight(event: &Event) -> usize {
    let texts = |it: &Instance| {
        let causes = it.checks.iter().filter_map(|it| it.last_failure_cause.as_ref()).map(String::len);
        it.message.len() + causes.sum::<usize>()
    };
    EVENT_BYTES
        + match event {
            Event::AppPut { version, .. } if version.configured != version.version => 0,
            Event::AppPut { version, .. } => {
                let mut bytes = ByteCounter(0);
                rmp_serde::encode::write(&mut bytes, &version.spec).expect("a definition can be encoded");
                bytes.0
            }
            Event::DeploymentStarted { deployment } => DEPLOYMENT_BYTES + deployment.changes.len() * CHANGE_BYTES,
            Event::DeploymentStepped { .. }
            | Event::DeploymentSettled { .. }
            | Event::CanaryChanged { .. }
            | Event::DeploymentPaused { .. }
            | Event::DeploymentResumed { .. }
            | Event::DeploymentEnded { .. } => DEPLOYMENT_BYTES,
            Event::InstanceLaunched { instance }
            | Event::InstanceStopping { instance }
            | Event::InstanceChanged { instance }
            | Event::HealthChanged { instance, .. }
            | Event::InstanceReady { instance }
            | Event::InstanceReassigned { instance }
            | Event::InstanceRemoved { instance } => size_of::<Instance>() + texts(instance),
            Event::InstanceExec { instance, command } => size_of::<Instance>() + texts(instance) + command.len(),
            Event::NodeChanged { node } | Event::NodeTrustChanged { node } => {
                size_of::<Node>() + node.description.attributes.iter().map(|(k, v)| k.len() + v.len()).sum::<usize>()
            }
            Event::EnvironmentPut { environment }
            | Event::EnvironmentEnding { environment }
            | Event::EnvironmentEnded { environment } => environment.link.len() + 64 * environment.rest.awake.len(),
            Event::LockTaken { lock } | Event::LockEnded { lock, .. } => lock.reason.len() + lock.link.len(),
            Event::OperationChanged { operation } => size_of::<cluster::Operation>() + size_of_val(&*operation.claims),
            Event::PlacementFailed { reason, .. } => reason.len(),
            Event::PerfReportAdded { report, .. } => size_of::<PerfReport>() + report.content.len(),
            Event::ReleaseAdded { release, .. } => size_of::<Release>() + release.content.len(),
            Event::RunChanged { run, .. } => size_of::<Run>() + run.end.as_ref().map_or(0, |end| end.text.len()),
            Event::AppRemoved { .. }
            | Event::GroupChanged { .. }
            | Event::ReservationChanged { .. }
            | Event::OrphansChanged { .. }
            | Event::BackoffReset { .. }
            | Event::PullRequested { .. }
            | Event::PullEnded { .. }
            | Event::AppAutoscaled { .. }
            | Event::SleepChanged { .. }
            | Event::ReplicationChanged { .. }
            | Event::PrimaryChanged { .. }
            | Event::SettingsDropped { .. }
            | Event::MemberAdded { .. }
            | Event::MemberRemoved { .. }
            | Event::TokenAdded { .. }
            | Event::TokenRevoked { .. }
            | Event::SecretSet { .. }
            | Event::SecretRemoved { .. }
            | Event::RunPolicyChanged { .. }
            | Event::NodeRemoved { .. } => 0,
        }
}

/// A writer that only counts bytes.
struct ByteCounter(usize);

impl std::io::Write for ByteCounter {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0 += bytes.len();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

fn unreadable(error: &rmp_serde::decode::Error) -> Unreadable {
    Unreadable { reason: error.to_string() }
}

#[cfg(test)]
mod tests;
