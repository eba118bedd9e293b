//! Collects load samples and submits new instance counts: the I/O shell around [`cluster::autoscale`].

use crate::runner::{RunsOn, Task};
use cluster::autoscale::{Autoscale, Autoscaler, CpuSamples, Decision, Metric, Samples};
use cluster::{App, AppId, ClusterTime, Command, InstanceId, NodeId, Principal, State};
use control::{ControlPlane, Freshness};
use futures::{StreamExt, stream};
use model::protocol::{SAMPLE_INTERVAL_MS, StatsQuery, StatsResponse};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The time for all agents to respond. Later samples count as missing.
const QUERY_TIMEOUT: Duration = Duration::from_secs(4);

/// Number of agents queried, or commands submitted, concurrently.
const CONCURRENCY: usize = 64;

/// The time that an agent needs to read its counters after a sample is due.
const SAMPLE_DELAY_MS: u64 = 500;

/// The longest period over which CPU use is averaged, in samples.
const SAMPLES_MAX: u64 = 12;

/// The autoscaler's memory in this leader term. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct AutoscaleDecisions(Arc<Mutex<Autoscaler>>);

impl AutoscaleDecisions {
    /// Returns the latest decision about an app. It takes the app, which a caller has only if it is in its scope.
    pub fn decision(&self, app: &App) -> Option<Decision> {
        self.lock().decision(&app.id).cloned()
    }

    fn lock(&self) -> MutexGuard<'_, Autoscaler> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub struct AutoscaleTask {
    control: Arc<dyn ControlPlane>,
    decisions: AutoscaleDecisions,
}

impl Task for AutoscaleTask {
    const RUNS_ON: RunsOn = RunsOn::Leader;
    const INTERVAL: Duration = Duration::from_millis(500);

    async fn run(&mut self) {
        let Ok(state) = self.control.view(Freshness::Local).await else { return };
        if state.has_autoscaled_apps() {
            self.evaluate_due_apps(&state).await;
        } else {
            self.reset();
        }
    }

    fn reset(&mut self) {
        *self.decisions.lock() = Autoscaler::default();
    }
}

impl AutoscaleTask {
    pub fn new(control: Arc<dyn ControlPlane>, decisions: AutoscaleDecisions) -> Self {
        Self { control, decisions }
    }

    async fn evaluate_due_apps(&self, state: &State) {
        let control = &self.control;
        let due = self.decisions.lock().due(state, control.moment());
        if due.is_empty() {
            return;
        }
        let mut cpu = cpu_samples(control, state, &due).await;
        // The agents take a while to respond.
        let Ok(state) = control.view(Freshness::Local).await else { return };
        let now = control.moment();
        let periods = due.iter().map(|(app, settings)| (app.id.clone(), settings.interval_ms)).collect();
        let mut commands = Vec::new();
        for (id, traffic) in control.traffic_samples(&state, periods) {
            let Some(app) = state.live_app(&id) else { continue };
            let samples = Samples { cpu: cpu.remove(&id).unwrap_or_default(), traffic };
            commands.extend(self.decisions.lock().evaluate(&state, app, &samples, now));
        }
        stream::iter(commands).for_each_concurrent(CONCURRENCY, |command| submit(control, command)).await;
    }
}

async fn submit(control: &Arc<dyn ControlPlane>, command: Command) {
    let Command::Autoscale { app, from, to, .. } = command.clone() else { return };
    match control.submit(Principal::Leader, command).await {
        Ok(_) => tracing::info!(%app, from, to, "autoscaled an app"),
        // The next decision starts from the actual count.
        Err(error) => tracing::debug!(%app, %error, "cannot autoscale an app"),
    }
}

/// Queries the agents for the CPU use of the apps that have a CPU target, averaged over each app's interval.
async fn cpu_samples(
    control: &Arc<dyn ControlPlane>,
    state: &State,
    due: &[(&Arc<App>, Autoscale)],
) -> BTreeMap<AppId, CpuSamples> {
    let (clock, now) = (control.now(), control.moment());
    let last = clock.0.saturating_sub(SAMPLE_DELAY_MS) / SAMPLE_INTERVAL_MS;
    let mut samples = BTreeMap::new();
    let mut queries: BTreeMap<(NodeId, u64), BTreeSet<AppId>> = BTreeMap::new();
    for (app, settings) in due.iter().filter(|it| it.1.targets.contains_key(&Metric::Cpu)) {
        let n_samples = (settings.interval_ms / SAMPLE_INTERVAL_MS).clamp(1, SAMPLES_MAX);
        let age_ms = clock.0 - last.saturating_sub(n_samples) * SAMPLE_INTERVAL_MS;
        let since = ClusterTime(now.0.saturating_sub(age_ms));
        samples.insert(app.id.clone(), CpuSamples { since, used_micro: BTreeMap::new() });
        for instance in state.instances_of(app).filter(|it| it.is_running() && !state.is_unreachable(it)) {
            queries.entry((instance.node.clone(), n_samples)).or_default().insert(app.id.clone());
        }
    }
    let deadline = Instant::now() + QUERY_TIMEOUT;
    let mut responses = stream::iter(queries)
        .map(|((node, n_samples), apps)| {
            let (first, step) = ((last + 1).saturating_sub(n_samples), n_samples as u32);
            let query = StatsQuery { apps: apps.into_iter().collect(), instances: Vec::new(), first, step, count: 1 };
            query_agent(control, node, query)
        })
        .buffer_unordered(CONCURRENCY);
    while let Ok(Some(used)) = timeout_at(deadline, responses.next()).await {
        for (app, instance, micro) in used {
            if let Some(it) = samples.get_mut(&app) {
                it.used_micro.insert(instance, micro);
            }
        }
    }
    samples
}

async fn query_agent(
    control: &Arc<dyn ControlPlane>,
    node: NodeId,
    query: StatsQuery,
) -> Vec<(AppId, InstanceId, u64)> {
    let (mut responses, mut all) = (control.stats(&node, query), Vec::new());
    while let Some(StatsResponse::Usage(used)) = responses.next().await {
        all.extend(used.into_iter().filter_map(|it| Some((it.app, it.instance, (*it.used.cpu_micro.first()?)?))));
    }
    all
}
