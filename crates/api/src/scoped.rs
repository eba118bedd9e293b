//! A view of the control plane that is restricted to a token's scope.
//!
//! Every handler reaches the control plane through this wrapper, so new routes cannot leak data from outside the
//! caller's scope.

use background::agents::Agents;
use cluster::{
    AppSpec, Applied, Ciphertext, ClusterTime, Command, NodeId, PathId, Plaintext, Principal, State, Timestamp,
};
use control::{
    Channel, ControlPlane, EventBatch, EventItem, ExecSession, Freshness, GatewayActivity, Leadership, MemberState,
    OpenBreaker, SubmitError,
};
use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use model::protocol::{
    AppLogSource, DataQuery, DataResponse, ExecQuery, ImageResponse, LogQuery, LogResponse, LoggedLine, OrphanResponse,
    StatsQuery, StatsResponse, TunnelQuery, UsageHistoryResponse,
};
use std::collections::BTreeSet;
use std::fmt;
use std::future::ready;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};

/// A control plane, optionally restricted to a scope. Clones share state.
#[derive(Clone)]
pub(crate) struct Scoped {
    inner: Arc<dyn ControlPlane>,
    filter: Option<Arc<ScopeFilter>>,
}

/// A scope and its cached state.
#[derive(Debug)]
struct ScopeFilter {
    scope: PathId,
    /// The most recent filtered state, reused until the log index changes.
    cached: Mutex<Option<Arc<State>>>,
}

impl ScopeFilter {
    fn filter_state(&self, state: &State) -> Arc<State> {
        let mut last = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        match &*last {
            Some(it) if it.index() == state.index() => Arc::clone(it),
            _ => Arc::clone(last.insert(Arc::new(state.within(&self.scope)))),
        }
    }

    /// Filters events by scope. Returns `None` if none remain.
    fn filter_events(&self, item: EventItem) -> Option<EventItem> {
        let EventItem::Batch(all) = item else { return Some(item) };
        let events: Vec<_> = all.events.iter().filter_map(|it| it.within(&self.scope)).collect();
        let EventBatch { index, time, ref principal, .. } = *all;
        if events.is_empty() {
            return None;
        }
        Some(EventItem::Batch(Arc::new(EventBatch { index, time, principal: principal.clone(), events })))
    }

    /// Filters log lines by scope.
    fn filter_logs(&self, response: LogResponse) -> LogResponse {
        let LogResponse::Lines(mut reported) = response else { return response };
        let is_in = |it: &AppLogSource| self.scope.covers(it.app.as_str());
        if reported.sources.iter().all(is_in) {
            return LogResponse::Lines(reported);
        }
        let own: BTreeSet<_> = reported.sources.iter().filter(|it| is_in(it)).map(|it| it.source.clone()).collect();
        reported.places.retain(|source, _| own.contains(source));
        reported.skipped.retain(|it| own.contains(&it.source));
        // Lines refer to their sources by index, so renumber them.
        let mut places = 0..;
        let places: Vec<_> = reported.sources.iter().map(|it| if is_in(it) { places.next() } else { None }).collect();
        let place = |it: &LoggedLine| places.get(it.from as usize).copied().flatten();
        reported.lines =
            reported.lines.into_iter().filter_map(|it| Some(LoggedLine { from: place(&it)?, ..it })).collect();
        reported.sources.retain(is_in);
        LogResponse::Lines(reported)
    }
}

impl Scoped {
    /// Creates an unrestricted view.
    pub(crate) fn new(all: Arc<dyn ControlPlane>) -> Self {
        Self { inner: all, filter: None }
    }

    /// Returns a view restricted to `scope`.
    pub(crate) fn within(&self, scope: PathId) -> Self {
        Self { inner: Arc::clone(&self.inner), filter: Some(Arc::new(ScopeFilter { scope, cached: Mutex::default() })) }
    }

    /// Returns the scope, which is the root for an unrestricted view.
    pub(crate) fn scope(&self) -> PathId {
        self.filter.as_ref().map_or_else(PathId::root, |it| it.scope.clone())
    }

    pub(crate) async fn submit(&self, principal: Principal, command: Command) -> Result<Applied, SubmitError> {
        // The state machine authorizes commands when it applies them.
        self.inner.submit(principal, command).await
    }

    pub(crate) async fn view(&self, freshness: Freshness) -> Result<Arc<State>, SubmitError> {
        let state = self.inner.view(freshness).await?;
        Ok(match &self.filter {
            None => state,
            Some(part) => part.filter_state(&state),
        })
    }

    /// Renders the certificates of the apps under `path`. They depend on routes outside the scope, such as a wildcard.
    pub(crate) async fn certificates(&self, path: &PathId) -> Result<Vec<wire::v3::Certificate>, SubmitError> {
        let path = match self.filter.as_ref().map(|it| &it.scope) {
            Some(scope) if path.covers(scope.as_str()) => scope,
            Some(scope) if !scope.covers(path.as_str()) => return Ok(Vec::new()),
            _ => path,
        };
        Ok(render::certificates(&*self.inner.view(Freshness::Linearizable).await?, path, self.now()))
    }

    pub(crate) fn events(&self, after: Option<u64>) -> BoxStream<'static, EventItem> {
        let events = self.inner.events(after);
        match self.filter.clone() {
            None => events,
            Some(part) => events.filter_map(move |it| ready(part.filter_events(it))).boxed(),
        }
    }

    pub(crate) fn answering(&self) -> Vec<NodeId> {
        self.inner.queryable_nodes()
    }

    pub(crate) fn logs(&self, node: &NodeId, mut query: LogQuery) -> BoxStream<'static, LogResponse> {
        let Some(part) = self.filter.clone() else { return self.inner.logs(node, query) };
        // Narrow a wider group to the scope.
        query.group = query.group.map(|it| if it.covers(part.scope.as_str()) { part.scope.clone() } else { it });
        self.inner.logs(node, query).map(move |it| part.filter_logs(it)).boxed()
    }

    pub(crate) fn stats(&self, node: &NodeId, query: StatsQuery) -> BoxStream<'static, StatsResponse> {
        let responses = self.inner.stats(node, query);
        let Some(part) = self.filter.clone() else { return responses };
        let seen = move |response| match response {
            StatsResponse::Usage(mut some) => {
                some.retain(|it| part.scope.covers(it.app.as_str()));
                StatsResponse::Usage(some)
            }
            other => other,
        };
        responses.map(seen).boxed()
    }

    pub(crate) fn usage_history(&self, node: &NodeId, path: PathId) -> BoxStream<'static, UsageHistoryResponse> {
        let scope = self.scope();
        let in_scope = move |mut response| {
            if let UsageHistoryResponse::Apps(apps) = &mut response {
                apps.retain(|(app, _)| scope.covers(app.as_str()));
            }
            response
        };
        self.inner.usage_history(node, path).map(in_scope).boxed()
    }

    pub(crate) fn image(&self, node: &NodeId, name: &str, spec: &AppSpec) -> BoxStream<'static, ImageResponse> {
        self.inner.image(node, name, spec)
    }

    pub(crate) fn remembered(&self, node: &NodeId) -> BoxStream<'static, OrphanResponse> {
        // Only unscoped callers may see orphans' definitions.
        let is_all = self.filter.is_none();
        self.inner.orphan_records(node).filter(move |_| ready(is_all)).boxed()
    }

    pub(crate) fn data(&self, node: &NodeId, query: DataQuery) -> BoxStream<'static, DataResponse> {
        let Some(part) = self.filter.clone() else { return self.inner.data(node, query) };
        // The scoped state already restricts the source app, so only the snapshot's name is checked here.
        let name = match &query {
            DataQuery::List
            | DataQuery::ListNamed(_)
            | DataQuery::ListNamedWindows(_)
            | DataQuery::ListWindows
            | DataQuery::ListArchivers
            | DataQuery::CheckStores(_) => None,
            DataQuery::FlushWal(app) => Some(app),
            DataQuery::Take(request) | DataQuery::Evict(request) => Some(&request.name),
            DataQuery::Remove(snapshot) | DataQuery::Cancel(snapshot) => Some(&snapshot.name),
            DataQuery::Verify(it) => Some(&it.snapshot.name),
        };
        if let Some(name) = name.filter(|it| !part.scope.covers(it.as_str())) {
            let reason = format!("the name {name} is outside the caller's scope {}", part.scope);
            return stream::iter([DataResponse::Failed { reason }]).boxed();
        }
        let is_seen = move |it: &DataResponse| match it {
            DataResponse::Snapshot(it, _) => part.scope.covers(it.name.as_str()),
            DataResponse::Window(window) => part.scope.covers(window.app.as_str()),
            DataResponse::Archiver(status) => part.scope.covers(status.app.as_str()),
            DataResponse::Stores(_) => part.scope.is_root(),
            DataResponse::End
            | DataResponse::Heartbeat
            | DataResponse::Verifying
            | DataResponse::Failed { .. }
            | DataResponse::Incomplete { .. } => true,
        };
        self.inner.data(node, query).filter(move |it| ready(is_seen(it))).boxed()
    }

    pub(crate) fn seal(&self, path: &PathId, value: &Plaintext) -> Result<Ciphertext, String> {
        self.inner.encrypt_secret(path, value)
    }

    pub(crate) fn sign_route_session(&self, message: &[u8]) -> Result<Vec<u8>, String> {
        self.inner.sign_route_session(message)
    }

    /// Compares a value with an encrypted one. Always false outside the scope, so that only a caller who may set a
    /// secret can test a guess.
    pub(crate) fn is_secret_value(&self, path: &PathId, sealed: &Ciphertext, value: &Plaintext) -> bool {
        self.filter.as_ref().is_none_or(|it| it.scope.covers(path.as_str()))
            && self.inner.is_secret_value(path, sealed, value)
    }

    /// The scoped state restricts the encrypted values that a caller can pass.
    pub(crate) fn examine_secret(
        &self,
        path: &PathId,
        sealed: &Ciphertext,
        examine: &control::SecretExaminer<'_>,
    ) -> Option<String> {
        self.inner.examine_secret(path, sealed, examine)
    }

    pub(crate) async fn exec(&self, node: &NodeId, query: ExecQuery) -> Result<ExecSession, String> {
        // The scoped state restricts the instances, and a logged command authorizes the exec.
        self.inner.exec(node, query).await
    }

    /// The scoped state restricts the blobs that a caller may refer to, and no handler reads one.
    pub(crate) async fn blob_store(&self, node: &NodeId) -> Result<Box<dyn control::BlobStore>, String> {
        self.inner.blob_store(node).await
    }

    pub(crate) async fn tunnel(&self, node: &NodeId, query: TunnelQuery) -> Result<ExecSession, String> {
        self.inner.tunnel(node, query).await
    }

    pub(crate) fn held(&self) -> Option<OpenBreaker> {
        self.inner.open_breaker()
    }

    pub(crate) fn gateway_activity(&self) -> GatewayActivity {
        let mut activity = self.inner.gateway_activity();
        if let Some(part) = self.filter.as_ref().filter(|it| !it.scope.is_root()) {
            activity.traffic.retain(|(app, _), _| part.scope.covers(app.as_str()));
            // Problems may name other groups' apps.
            activity.connected.values_mut().for_each(Vec::clear);
        }
        activity
    }

    pub(crate) fn traffic_history(
        &self,
        app: &cluster::AppId,
        from: Timestamp,
        now: Timestamp,
    ) -> Option<control::TrafficHistory> {
        self.scope().covers(app.as_str()).then(|| self.inner.traffic_history(app, from, now)).flatten()
    }

    pub(crate) fn leadership(&self) -> Leadership {
        self.inner.leadership()
    }

    pub(crate) async fn reach(&self, member: &str) -> io::Result<Box<dyn Channel>> {
        self.inner.connect_to_server(member).await
    }

    pub(crate) fn others(&self) -> Vec<String> {
        self.inner.other_servers()
    }

    pub(crate) async fn member(&self) -> MemberState {
        self.inner.server_status().await
    }

    pub(crate) async fn abdicate(&self) -> Result<(), SubmitError> {
        self.inner.step_down().await
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.inner.now()
    }

    pub(crate) fn moment(&self) -> ClusterTime {
        self.inner.moment()
    }
}

impl Agents for Scoped {
    fn query_stats(&self, node: &NodeId, query: StatsQuery) -> BoxStream<'static, StatsResponse> {
        self.stats(node, query)
    }

    fn query_data(&self, node: &NodeId, query: DataQuery) -> BoxStream<'static, DataResponse> {
        self.data(node, query)
    }

    fn cluster_state(&self, freshness: Freshness) -> BoxFuture<'_, Option<Arc<State>>> {
        Box::pin(async move { self.view(freshness).await.ok() })
    }
}

impl background::backup_operations::Coordinator for Scoped {
    fn propose(&self, principal: Principal, command: Command) -> BoxFuture<'_, Result<Applied, SubmitError>> {
        self.inner.submit(principal, command)
    }
}

impl fmt::Debug for Scoped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scoped").field("part", &self.filter).finish_non_exhaustive()
    }
}
