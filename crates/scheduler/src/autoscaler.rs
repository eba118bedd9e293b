//! The leader's autoscaling loop: the I/O shell around [`cluster::autoscale`].
//!
//! It runs once per term. While no app is autoscaled, it only waits for the state to change.

use crate::control::Control;
use cluster::autoscale::{Autoscale, Autoscaler, CpuSamples, Metric, Samples};
use cluster::{App, AppId, ClusterTime, Command, InstanceId, NodeId, Principal, State};
use control::ControlPlane;
use futures::{StreamExt, stream};
use model::protocol::{SAMPLE_INTERVAL_MS, StatsQuery, StatsResponse};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout_at};

/// How often due apps are looked for.
const TICK: Duration = Duration::from_millis(500);

/// The time for all agents to respond. Later samples count as missing.
const QUERY_TIMEOUT: Duration = Duration::from_secs(4);

/// Number of agents queried, or commands submitted, concurrently.
const CONCURRENCY: usize = 64;

/// The time that an agent needs to read its counters after a sample is due.
const SAMPLE_DELAY_MS: u64 = 500;

/// The longest period over which CPU use is averaged, in samples.
const SAMPLES_MAX: u64 = 12;

/// Autoscales apps whenever this server is the leader, until the replica stops.
pub(crate) async fn run(control: Control) {
    let mut watch = control.replica().watch();
    while let Ok(term) = watch.wait_for(|it| it.status.leading).await.map(|it| it.status.term) {
        loop {
            let (status, has_work) = {
                let seen = watch.borrow_and_update();
                (seen.status, seen.view.has_autoscaled_apps())
            };
            if !status.leading || status.term != term {
                break;
            }
            if has_work {
                evaluate_due_apps(&control).await;
            } else {
                control.autoscaler(|it| *it = Autoscaler::default());
                if watch.changed().await.is_err() {
                    return;
                }
            }
            // This also keeps a busy log from waking the task for every entry.
            sleep(TICK).await;
        }
        control.autoscaler(|it| *it = Autoscaler::default());
    }
}

async fn evaluate_due_apps(control: &Control) {
    let state = control.local();
    let due = control.autoscaler(|it| it.due(&state, control.moment()));
    if due.is_empty() {
        return;
    }
    let mut cpu = cpu_samples(control, &state, &due).await;
    let (state, now) = (control.local(), control.moment());
    let traffic =
        control.publisher().load(&state, due.iter().map(|(app, it)| (app.id.clone(), it.interval_ms)).collect());
    let mut commands = Vec::new();
    for (id, traffic) in traffic {
        let samples = Samples { cpu: cpu.remove(&id).unwrap_or_default(), traffic };
        let app = state.live_app(&id);
        commands.extend(app.and_then(|app| control.autoscaler(|it| it.evaluate(&state, app, &samples, now))));
    }
    stream::iter(commands).for_each_concurrent(CONCURRENCY, |it| submit(control, it)).await;
}

async fn submit(control: &Control, command: Command) {
    let Command::Autoscale { app, from, to, .. } = command.clone() else { return };
    match control.submit(Principal::Leader, command).await {
        Ok(_) => tracing::info!(%app, from, to, "autoscaled an app"),
        // The next decision starts from the actual count.
        Err(error) => tracing::debug!(%app, %error, "cannot autoscale an app"),
    }
}

/// Queries the agents for the CPU use of the apps that have a CPU target, averaged over each app's interval.
async fn cpu_samples(control: &Control, state: &State, due: &[(&Arc<App>, Autoscale)]) -> BTreeMap<AppId, CpuSamples> {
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

async fn query_agent(control: &Control, node: NodeId, query: StatsQuery) -> Vec<(AppId, InstanceId, u64)> {
    let (mut responses, mut all) = (control.stats(&node, query), Vec::new());
    while let Some(StatsResponse::Usage(used)) = responses.next().await {
        all.extend(used.into_iter().filter_map(|it| Some((it.app, it.instance, (*it.used.cpu_micro.first()?)?))));
    }
    all
}
