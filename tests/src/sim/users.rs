//! Simulated users, who send one request at a time to a random server.

use super::client;
use super::leader::ReadRequest;
use super::network::Host;
use super::world::{Event, World};
use crate::check::{ClientOutcome, SimEvent};
use cluster::Command;

/// A user's request timeout.
const REQUEST_TIMEOUT_MS: u64 = 12_000;

impl World {
    /// Lets a user send the next request.
    pub(super) fn user_acts(&mut self, client: usize) {
        if self.faults_stopped {
            return;
        }
        let think = self.rng.around(self.options.think_ms).max(1);
        self.at(self.options.time_scale.next_active_time(self.now + think), Event::User(client));
        if self.clients[client].pending.as_ref().is_some_and(|it| it.1 > self.now) {
            return;
        }
        let members: Vec<u64> = self.servers.keys().copied().collect();
        let (read_from, member) = (*self.rng.pick(&members), *self.rng.pick(&members));
        let (from, to) = (Host::Client(client), Host::Member(member));
        if self.rng.chance(300) {
            // Also send a concurrent read.
            let at = self.network.arrival(from, to, self.now, &self.options, &mut self.rng);
            if !self.network.is_cut(from, to) {
                self.n_reads += 1;
                let (name, app) = (format!("reader#{}", self.n_reads), client::random_app(&mut self.rng));
                self.observe(&SimEvent::ReadStarted { name: &name, app: &app });
                let reading = ReadRequest { name, app, known: self.acknowledged };
                self.at(at, Event::Read { member, reading });
            }
        }
        let Some(state) = self.servers[&read_from].state().cloned() else { return };
        let command = self.clients[client].retry.take().unwrap_or_else(|| {
            let mut requested = (self.workload)(&state, &mut self.rng);
            self.options.time_scale.slow_down(&mut requested);
            requested
        });
        let it = &mut self.clients[client];
        // Retry a deploy request until its outcome is known.
        it.retry = Some(&command).filter(|it| matches!(it, Command::Deploy { .. })).cloned();
        it.n_requests += 1;
        let name = format!("user-{client}#{}", it.n_requests);
        it.pending = Some((name.clone(), self.now + REQUEST_TIMEOUT_MS));
        self.stats.requests += 1;
        self.log(format_args!("{name} sends to server {member}: {command:?}"));
        self.observe(&SimEvent::Requested { name: &name, command: &command });
        if self.network.is_cut(from, to) || self.rng.chance(self.options.loss) {
            return;
        }
        let at = self.network.arrival(from, to, self.now, &self.options, &mut self.rng);
        self.at(at, Event::Command { member, client, name, command: Box::new(command) });
    }

    /// Delivers a response.
    pub(super) fn user_receives(&mut self, client: usize, name: &str, reported: &ClientOutcome) {
        let known = !matches!(reported, ClientOutcome::Unknown);
        if let ClientOutcome::Done(index, _) = reported {
            self.acknowledged = self.acknowledged.max(*index);
        }
        self.stats.completed += u64::from(known);
        let repeats = self.options.repeats_deploys && self.clients[client].n_requests.is_multiple_of(2);
        if known && !repeats && self.clients[client].pending.as_ref().is_some_and(|it| it.0 == name) {
            self.clients[client].retry = None;
        }
        self.log(format_args!("{name} receives {}", brief(reported)));
        self.clients[client].pending.take_if(|it| it.0 == name);
    }
}

fn brief(reported: &ClientOutcome) -> String {
    match reported {
        ClientOutcome::Done(index, Ok(_)) => format!("done at {index}"),
        ClientOutcome::Done(index, Err(rejected)) => format!("rejected at {index}: {rejected:?}"),
        ClientOutcome::NotDone => "not done".to_owned(),
        ClientOutcome::Unknown => "unknown".to_owned(),
    }
}
