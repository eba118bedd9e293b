//! Simulated users, who send one request at a time to a random server.

use super::client;
use super::network::Place;
use super::office::Reading;
use super::world::{Event, World};
use crate::check::{Fact, Told};
use cluster::Command;

/// A user's request timeout.
const GIVES_UP_MS: u64 = 12_000;

impl World {
    /// Lets a user send the next request.
    pub(super) fn user_acts(&mut self, client: usize) {
        if self.calm {
            return;
        }
        let think = self.rng.around(self.options.think_ms).max(1);
        self.at(self.options.life.at_work(self.now + think), Event::User(client));
        if self.clients[client].open.as_ref().is_some_and(|it| it.1 > self.now) {
            return;
        }
        let members: Vec<u64> = self.seats.keys().copied().collect();
        let (read_from, member) = (*self.rng.pick(&members), *self.rng.pick(&members));
        let (from, to) = (Place::Client(client), Place::Member(member));
        if self.rng.chance(300) {
            // Also send a concurrent read.
            let at = self.network.arrival(from, to, self.now, &self.options, &mut self.rng);
            if !self.network.is_cut(from, to) {
                self.n_reads += 1;
                let (name, app) = (format!("reader#{}", self.n_reads), client::an_app(&mut self.rng));
                self.see(&Fact::AsksToRead { name: &name, app: &app });
                let reading = Reading { name, app, known: self.acknowledged };
                self.at(at, Event::AskedToRead { member, reading });
            }
        }
        let Some(state) = self.seats[&read_from].state().cloned() else { return };
        let command = self.clients[client].again.take().unwrap_or_else(|| {
            let mut wish = (self.workload)(&state, &mut self.rng);
            self.options.life.slow_down(&mut wish);
            wish
        });
        let it = &mut self.clients[client];
        // Retry a deploy request until its outcome is known.
        it.again = Some(&command).filter(|it| matches!(it, Command::Deploy { .. })).cloned();
        it.n_asked += 1;
        let name = format!("user-{client}#{}", it.n_asked);
        it.open = Some((name.clone(), self.now + GIVES_UP_MS));
        self.figures.asked += 1;
        self.say(format_args!("{name} sends to server {member}: {command:?}"));
        self.see(&Fact::Asked { name: &name, command: &command });
        if self.network.is_cut(from, to) || self.rng.chance(self.options.loss) {
            return;
        }
        let at = self.network.arrival(from, to, self.now, &self.options, &mut self.rng);
        self.at(at, Event::Asked { member, client, name, command: Box::new(command) });
    }

    /// Delivers a response.
    pub(super) fn answered(&mut self, client: usize, name: &str, told: &Told) {
        let known = !matches!(told, Told::Unknown);
        if let Told::Done(index, _) = told {
            self.acknowledged = self.acknowledged.max(*index);
        }
        self.figures.answered += u64::from(known);
        if known && self.clients[client].open.as_ref().is_some_and(|it| it.0 == name) {
            self.clients[client].again = None;
        }
        self.say(format_args!("{name} receives {}", brief(told)));
        self.clients[client].open.take_if(|it| it.0 == name);
    }
}

fn brief(told: &Told) -> String {
    match told {
        Told::Done(index, Ok(_)) => format!("done at {index}"),
        Told::Done(index, Err(rejected)) => format!("rejected at {index}: {rejected:?}"),
        Told::NotDone => "not done".to_owned(),
        Told::Unknown => "unknown".to_owned(),
    }
}
