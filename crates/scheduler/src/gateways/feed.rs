//! Keeps the routing table current for one leader term, while any gateway is connected.

use super::parts;
use crate::replica::{Handle, ReplicaState};
use bytes::Bytes;
use cluster::{State, routing_table};
use link::Error;
use model::gateway::{Table, ToGateway};
use std::sync::{Arc, Weak};
use std::time::Instant;
use tokio::sync::{Mutex, watch};
use tokio::task::JoinHandle;

/// The table's services and nodes. Dropping the feed ends the derivation.
pub(crate) struct Feed {
    pub(super) term: u64,
    /// `None` until the first table is derived.
    pub(super) tables: watch::Receiver<Option<Table>>,
    /// Kept only while a connection is sending it.
    encoded: Mutex<Weak<EncodedTable>>,
    task: JoinHandle<()>,
}

/// A recent table, encoded as the leading parts of a connection's first update. The connection must complete the update
/// with the changes since.
pub(crate) struct EncodedTable {
    pub(crate) table: Table,
    pub(super) frames: Vec<Bytes>,
}

impl EncodedTable {
    fn new(table: Table) -> Result<Self, Error> {
        let parts = parts::split(Table::default().diff(&table)).into_iter();
        let frames = parts.map(|update| link::encode(&ToGateway::Update { revision: 1, update, more: true }));
        Ok(Self { frames: frames.collect::<Result<_, _>>()?, table })
    }
}

impl Feed {
    pub(super) fn start(replica: &Handle<State>, term: u64) -> Self {
        let (sender, tables) = watch::channel(None);
        Self { term, tables, encoded: Mutex::default(), task: tokio::spawn(derive(replica.watch(), sender)) }
    }

    /// Returns an encoded table that concurrent callers share, because all gateways connect at once after an election.
    pub(crate) async fn encoded_table(&self) -> Result<Arc<EncodedTable>, Error> {
        let mut shared = self.encoded.lock().await;
        if let Some(encoded) = shared.upgrade() {
            return Ok(encoded);
        }
        let table = self.tables.borrow().clone().unwrap_or_default();
        let encoded = tokio::task::spawn_blocking(|| EncodedTable::new(table)).await.map_err(|_| Error::Closed)?;
        let encoded = Arc::new(encoded?);
        *shared = Arc::downgrade(&encoded);
        Ok(encoded)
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
        // A restored state may lack instances that serve, so gateways keep their tables until it has caught up.
        let is_news = |it: &ReplicaState<Arc<State>>| it.view.index() != old.index() && !it.view.is_restoring();
        let Ok(new) = states.wait_for(is_news).await.map(|it| Arc::clone(&it.view)) else {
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
