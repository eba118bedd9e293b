//! Records what each channel must be told, and sends each recorded message until its channel accepts it.

use super::sender::Sender;
use super::status::Target;
use crate::problem_list::Problems;
use crate::runner::{RunsOn, Task};
use cluster::{Command, Principal, State};
use control::{Freshness, SubmitError};
use model::Timestamp;
use model::notification::{Channel, LedgerChange};
use problems::List;
use problems::announcements::{Announcer, Facts, View};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::task::JoinSet;
use wire::v3::Notification;

/// A message that still fails at this age is given up, in case the channel rejects only that message.
const EXPIRY_MS: u64 = 24 * 3_600_000;

pub struct NotificationTask {
    sender: Sender,
    problems: Problems,
    channels: BTreeMap<String, Worker>,
}

/// What this leader keeps for one channel.
#[derive(Default)]
struct Worker {
    announcer: Announcer,
    /// At most one attempt. It runs on its own, so that a slow channel delays no other.
    attempt: JoinSet<()>,
}

/// One attempt to send a recorded message.
struct Delivery {
    sender: Sender,
    name: String,
    channel: Channel,
    id: u64,
    created: Timestamp,
    message: Notification,
}

impl NotificationTask {
    pub const fn new(sender: Sender, problems: Problems) -> Self {
        Self { sender, problems, channels: BTreeMap::new() }
    }

    /// Starts the attempts that are due, and returns the changes of the ledgers.
    fn advance(&mut self, state: &State, list: &List) -> Vec<Command> {
        let (sender, now) = (&self.sender, self.sender.control.moment());
        let (facts, mut commands) = (Facts::new(state, list, now), Vec::new());
        for (name, channel) in &state.node_defaults().notifications.channels {
            let Some(ledger) = state.ledger(name) else { continue };
            let (worker, view) = (self.channels.entry(name.clone()).or_default(), View::new(&facts, name, channel));
            let update = worker.announcer.decide(&view, ledger);
            commands.extend(update.map(|update| command(name, LedgerChange::Update(update))));
            worker.attempt.try_join_next();
            if let Some(outgoing) = &ledger.outgoing
                && worker.attempt.is_empty()
                && sender.deliveries.is_due(state, &Target::Channel(name.clone()), now)
            {
                let ui_url = sender.ui_url(state);
                let events = outgoing
                    .events
                    .listed
                    .iter()
                    .map(|event| worker.announcer.describe(&view, event, &ui_url))
                    .collect();
                let delivery = Delivery {
                    sender: sender.clone(),
                    name: name.clone(),
                    channel: channel.clone(),
                    id: outgoing.id,
                    created: outgoing.at,
                    message: sender.message(events, outgoing.events.omitted, outgoing.at),
                };
                worker.attempt.spawn(delivery.run());
            }
        }
        commands
    }
}

impl Task for NotificationTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = Duration::from_secs(1);

    async fn run(&mut self) {
        let Ok(state) = self.sender.control.view(Freshness::Local).await else { return };
        let channels = &state.node_defaults().notifications.channels;
        self.channels.retain(|name, _| channels.contains_key(name));
        self.sender.deliveries.prune(&state);
        let term = self.sender.control.leader_term().filter(|_| !channels.is_empty());
        let Some(list) = term.and_then(|term| self.problems.latest(term)) else { return };
        let commands = self.advance(&state, &list);
        drop(state);
        let submitted = commands.into_iter().map(|command| self.sender.control.submit(Principal::Leader, command));
        for error in futures::future::join_all(submitted).await.into_iter().filter_map(Result::err) {
            tracing::debug!(%error, "cannot record a notification");
        }
    }

    fn reset(&mut self) {
        self.channels.clear();
        self.sender.deliveries.clear();
    }
}

impl Delivery {
    async fn run(self) {
        let control = &self.sender.control;
        // A deposed leader must not send what its successor sends.
        let Ok(state) = control.view(Freshness::Linearizable).await else { return };
        if state.ledger(&self.name).and_then(|ledger| Some(ledger.outgoing.as_ref()?.id)) != Some(self.id) {
            return;
        }
        let public_id = format!("msg_{}_{}", state.cluster(), self.id);
        drop(state);
        let change = match self.sender.send(&self.name, &self.channel, &public_id, &self.message).await {
            Ok(()) => LedgerChange::Delivered(self.id),
            Err(_) if control.now().since_ms(self.created) >= EXPIRY_MS => {
                tracing::warn!(channel = self.name, "giving up a notification that has failed for a day");
                LedgerChange::Expired(self.id)
            }
            Err(_) => return,
        };
        // Ending without the record would send the message again. The end of the term ends this loop.
        let record = command(&self.name, change);
        while !matches!(control.submit(Principal::Leader, record.clone()).await, Ok(_) | Err(SubmitError::Rejected(_)))
        {
            tokio::time::sleep(NotificationTask::INTERVAL).await;
        }
    }
}

fn command(channel: &str, change: LedgerChange) -> Command {
    Command::ChangeLedger { channel: channel.to_owned(), change: Box::new(change) }
}
