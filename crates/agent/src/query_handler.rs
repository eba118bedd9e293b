//! Serves queries from servers. Each uses its own connection, so it cannot delay assignments or heartbeats.

use crate::data::Data;
use crate::docker::Docker;
use crate::driver::Event;
use crate::exec;
use crate::logs::{self, LogStore};
use crate::replica;
use crate::stats::{BATCH_SIZE, Meter};
use crate::tunnel;
use crate::uploads::Uploads;
use crate::volume_copy::VolumeCopier;
use crate::volume_usage::VolumeMeter;
use identity::{Identity, Stream};
use link::{Error, Greeting, Link};
use model::PathId;
use model::protocol::{
    AgentQuery, DataQuery, DataResponse, DeliveredDefaults, ImageQuery, ImageResponse, OrphanResponse, StatsQuery,
    StatsResponse, UsageHistoryResponse,
};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};
use tokio::time::timeout;

/// Timeout for connecting to the server and receiving its query.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for sending one short response.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);
/// The interval between heartbeats while a query waits for the snapshot store.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);
/// Maximum number of concurrent queries.
const QUERIES_MAX: usize = 64;

/// What serves the queries about persistent volumes and uploaded images.
#[derive(Clone)]
pub(crate) struct Storage {
    pub(crate) copier: VolumeCopier,
    pub(crate) meter: VolumeMeter,
    pub(crate) uploads: Uploads,
}

/// Serves queries. Clones share the concurrency limit.
#[derive(Clone)]
pub(crate) struct QueryHandler {
    identity: Identity,
    log_store: LogStore,
    docker: Docker,
    meter: Meter,
    data: Data,
    storage: Storage,
    /// The agent's event loop, which tracks the instances.
    events: mpsc::UnboundedSender<Event>,
    permits: Arc<Semaphore>,
    tunnels: tunnel::Limits,
    /// Whether the cluster settings enable exec.
    cluster_exec: Arc<AtomicBool>,
}

impl QueryHandler {
    pub(crate) fn new(
        identity: Identity,
        log_store: LogStore,
        docker: Docker,
        meter: Meter,
        data: Data,
        storage: Storage,
        events: mpsc::UnboundedSender<Event>,
    ) -> Self {
        Self {
            identity,
            log_store,
            docker,
            meter,
            data,
            storage,
            events,
            permits: Arc::new(Semaphore::new(QUERIES_MAX)),
            tunnels: tunnel::Limits::new(),
            cluster_exec: Arc::default(),
        }
    }

    /// Applies the cluster settings to all later queries and starts.
    pub(crate) fn apply_defaults(&self, defaults: &DeliveredDefaults) {
        self.cluster_exec.store(defaults.exec, Ordering::Relaxed);
        self.data.apply_defaults(defaults);
    }

    fn allows_exec(&self) -> bool {
        let own = self.docker.grants();
        own.allow_exec() || !own.forbid_exec() && self.cluster_exec.load(Ordering::Relaxed)
    }

    /// Serves the query that `server` holds under `ticket`. Queries over the limit are dropped, which the server
    /// reports to its caller.
    pub(crate) async fn handle(self, server: String, ticket: u64) {
        let Ok(turn) = Arc::clone(&self.permits).try_acquire_owned() else {
            return tracing::warn!("dropping a query: {QUERIES_MAX} are already in progress");
        };
        if let Err(error) = self.serve(&server, ticket, turn).await {
            tracing::debug!(server, %error, "query connection closed early");
        }
    }

    async fn serve(&self, server: &str, ticket: u64, turn: OwnedSemaphorePermit) -> Result<(), Error> {
        let asked = async {
            let mut link = Link::new(self.identity.connect(server, None).await?);
            link.send(&Greeting::<()>::Stream { ticket, relay: true, passed_on: None }).await?;
            let question: AgentQuery = link.receive().await?;
            Ok::<_, Error>((link, question))
        };
        let (mut link, question) = timeout(QUERY_TIMEOUT, asked).await.map_err(|_| Error::TooSlow)??;
        match question {
            AgentQuery::Logs(query) => logs::serve_query(&self.log_store, &self.docker, query, link).await,
            AgentQuery::Stats(query) => self.send_stats(&query, link).await,
            AgentQuery::UsageHistory(path) => self.send_usage_history(&path, link).await,
            AgentQuery::Image(query) => self.send_image(&query, link).await,
            AgentQuery::Orphans => self.send_orphans(link).await,
            AgentQuery::Exec(_) if !self.allows_exec() => exec::refuse(link).await,
            AgentQuery::Tunnel(query) if query.target.needs_exec() && !self.allows_exec() => exec::refuse(link).await,
            AgentQuery::Data(query) => self.send_data(query, false, link).await,
            AgentQuery::DataWithHeartbeats(query) => self.send_data(query, true, link).await,
            AgentQuery::Exec(query) => exec::serve(&self.docker, query, link).await,
            AgentQuery::Tunnel(query) => {
                // Tunnels have their own limits. A connection pool must not crowd out the probes of replicas.
                drop(turn);
                tunnel::serve(&self.docker, &self.tunnels, query, link).await
            }
            AgentQuery::Copy(query) => {
                Box::pin(self.storage.copier.serve(&self.docker, &query, link)).await;
                Ok(())
            }
            AgentQuery::Blobs => Box::pin(self.storage.uploads.serve(link)).await,
            AgentQuery::Replica(query) => {
                let response = replica::probe(&self.docker, *query).await;
                timeout(SEND_TIMEOUT, link.send(&response)).await.map_err(|_| Error::TooSlow)?
            }
            AgentQuery::VolumeUsage => {
                timeout(SEND_TIMEOUT, link.send(&self.storage.meter.usage())).await.map_err(|_| Error::TooSlow)?
            }
        }
    }

    async fn send_image(&self, query: &ImageQuery, mut link: Link<Stream>) -> Result<(), Error> {
        let response =
            Some(self.docker.resolve(&query.name, query.login.as_ref()).await).filter(|it| *it != ImageResponse::End);
        for response in response.iter().chain([&ImageResponse::End]) {
            timeout(SEND_TIMEOUT, link.send(response)).await.map_err(|_| Error::TooSlow)??;
        }
        Ok(())
    }

    async fn send_data(&self, query: DataQuery, has_heartbeats: bool, mut link: Link<Stream>) -> Result<(), Error> {
        let must_finish = matches!(query, DataQuery::Remove(_) | DataQuery::Evict(_));
        let mut work = Box::pin(self.data.handle(&self.docker, query));
        let responses = loop {
            match timeout(HEARTBEAT_INTERVAL, &mut work).await {
                Ok(responses) => break responses,
                Err(_) if has_heartbeats => {
                    let sent = timeout(SEND_TIMEOUT, link.send(&DataResponse::Heartbeat)).await;
                    if !must_finish {
                        sent.map_err(|_| Error::TooSlow)??;
                    }
                }
                Err(_) => {}
            }
        };
        let responses = responses.unwrap_or_else(|reason| vec![DataResponse::Failed { reason }]);
        for response in responses.iter().chain([&DataResponse::End]) {
            timeout(SEND_TIMEOUT, link.send(response)).await.map_err(|_| Error::TooSlow)??;
        }
        Ok(())
    }

    async fn send_orphans(&self, mut link: Link<Stream>) -> Result<(), Error> {
        let (response, answered) = oneshot::channel();
        // If the event loop has exited, the agent is shutting down.
        let _ = self.events.send(Event::OrphanQuery(response));
        for it in answered.await.unwrap_or_default() {
            let response = OrphanResponse::Remembered(Box::new(it));
            timeout(SEND_TIMEOUT, link.send(&response)).await.map_err(|_| Error::TooSlow)??;
        }
        timeout(SEND_TIMEOUT, link.send(&OrphanResponse::End)).await.map_err(|_| Error::TooSlow)?
    }

    async fn send_usage_history(&self, path: &PathId, mut link: Link<Stream>) -> Result<(), Error> {
        let summaries = self.meter.summaries(path);
        for batch in summaries.chunks(BATCH_SIZE) {
            let response = UsageHistoryResponse::Apps(batch.to_vec());
            timeout(SEND_TIMEOUT, link.send(&response)).await.map_err(|_| Error::TooSlow)??;
        }
        timeout(SEND_TIMEOUT, link.send(&UsageHistoryResponse::End)).await.map_err(|_| Error::TooSlow)?
    }

    async fn send_stats(&self, query: &StatsQuery, mut link: Link<Stream>) -> Result<(), Error> {
        for some in self.meter.query(query) {
            timeout(SEND_TIMEOUT, link.send(&StatsResponse::Usage(some))).await.map_err(|_| Error::TooSlow)??;
        }
        timeout(SEND_TIMEOUT, link.send(&StatsResponse::End)).await.map_err(|_| Error::TooSlow)?
    }
}
