//! Keeps the routing table current for one leader term, while any gateway is connected.

use crate::replica::{Handle, ReplicaState};
use cluster::{State, routing_table};
use model::gateway::Table;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// The table's services and nodes. Dropping the feed ends the derivation.
pub(super) struct Feed {
    pub(super) term: u64,
    /// `None` until the first table is derived.
    pub(super) tables: watch::Receiver<Option<Table>>,
    task: JoinHandle<()>,
}

impl Feed {
    pub(super) fn start(replica: &Handle<State>, term: u64) -> Self {
        let (sender, tables) = watch::channel(None);
        Self { term, tables, task: tokio::spawn(derive(replica.watch(), sender)) }
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn derive(mut states: watch::Receiver<ReplicaState<Arc<State>>>, tables: watch::Sender<Option<Table>>) {
    let (mut old, mut table) = (Arc::new(State::new()), Table::default());
    loop {
        let Ok(new) = states.wait_for(|it| it.view.index() != old.index()).await.map(|it| Arc::clone(&it.view)) else {
            return;
        };
        let began = Instant::now();
        let derived = tokio::task::spawn_blocking(move || {
            routing_table::update(&mut table, &old, &new);
            (new, table)
        });
        let Ok(derived) = derived.await else { return };
        (old, table) = derived;
        if tables.borrow().as_ref().is_none_or(|it| !it.diff(&table).is_empty()) {
            tables.send_replace(Some(table.clone()));
        }
        // During a large rollout, changes accumulate meanwhile and the derivation takes at most half a core.
        tokio::time::sleep(began.elapsed()).await;
    }
}
