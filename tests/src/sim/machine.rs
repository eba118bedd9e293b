//! The replicated state machine, wrapped so that the checkers see every applied entry.

use crate::mutants::{self, Mutant};
use cluster::{Applied, ClusterTime, Command, Entry, Principal, Rejected, State};
use scheduler::machine::{Outcome, Payload, Stamp, StateMachine, Unreadable};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The state of one server.
#[derive(Clone, Debug)]
pub struct Replica(pub State);

/// An entry as one server applied it.
#[derive(Clone, Debug)]
pub struct AppliedEntry {
    /// The log entry.
    pub entry: Entry,
    /// The result of applying it.
    pub result: Result<Applied, Rejected>,
    /// The state before it.
    pub before: State,
    /// The state after it.
    pub after: State,
}

/// Encodes a command that may be proposed in any term. That is correct for user commands, but not for those of agents
/// and leaders.
pub fn for_any_term(principal: &Principal, command: &Command) -> Payload {
    let written = LogRecord { principal: principal.clone(), command: command.clone() };
    let payload = Payload::new(|bytes| rmp_serde::encode::write_named(bytes, &written));
    payload.expect("a command can be encoded")
}

/// The log encoding of a command.
#[derive(Deserialize, Serialize)]
struct LogRecord {
    principal: Principal,
    command: Command,
}

impl StateMachine for Replica {
    type Reply = Result<Applied, Rejected>;
    type Event = Arc<AppliedEntry>;
    type View = Arc<State>;

    fn apply(&mut self, index: u64, stamp: Stamp, command: &[u8]) -> Result<Outcome<Self>, Unreadable> {
        let read = rmp_serde::from_slice(command).map_err(|it| Unreadable { reason: it.to_string() });
        let LogRecord { principal, command: content } = read?;
        let Stamp { time, moment } = stamp;
        let entry = Entry { index, time, moment, principal, command: content };
        let before = self.0.clone();
        let result = if mutants::is_any_injected() {
            mutants::apply(&mut self.0, entry.clone())
        } else {
            // Use the unmodified state machine.
            let Outcome { reply, event } = <State as StateMachine>::apply(&mut self.0, index, stamp, command)?;
            let events = event.map_or_else(Vec::new, |it| it.events.clone());
            reply.map(|it| Applied { events, ..it })
        };
        let taken = AppliedEntry { entry, result: result.clone(), before, after: self.0.clone() };
        Ok(Outcome { reply: result, event: Some(Arc::new(taken)) })
    }

    fn check(command: &[u8]) -> Result<(), Unreadable> {
        <State as StateMachine>::check(command)
    }

    fn moment(&self) -> ClusterTime {
        self.0.moment()
    }

    fn members(&self) -> BTreeMap<u64, String> {
        let mut members = StateMachine::members(&self.0);
        if mutants::is_injected(Mutant::IgnoresNewMembers) {
            members.retain(|it, _| *it <= mutants::INITIAL_SERVERS);
        }
        members
    }

    fn is_removed(&self, member: u64) -> bool {
        StateMachine::is_removed(&self.0, member)
    }

    fn compared_at(&self) -> u64 {
        StateMachine::compared_at(&self.0)
    }

    fn has_diverged(&self, member: u64) -> bool {
        StateMachine::has_diverged(&self.0, member)
    }

    fn view(&self) -> Self::View {
        StateMachine::view(&self.0)
    }

    fn save(view: &Self::View) -> Vec<u8> {
        <State as StateMachine>::save(view)
    }

    fn restore(data: &[u8]) -> Result<Self, Unreadable> {
        <State as StateMachine>::restore(data).map(Self)
    }
}
