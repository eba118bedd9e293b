//! Checks liveness. Once faults stop, exactly the desired instances run and are healthy, and all deployments finish.
//! Anything that cannot converge must report a reason.

use super::{Check, SimEvent, has_health_checks, is_resident, target_version};
use crate::sim::client::WRONG_PATH;
use crate::sim::docker::{DaemonStatus, Phase, SimDocker};
use cluster::scheduling::explain;
use cluster::{
    App, AppSpec, ClusterTime, Condition, Goal, Health, HealthKind, HostPortSpec, Instance, Node, NodeId, NodeStatus,
    Operator, Protocol, Resources, State, Unreachable, Volume,
};

/// A stalled deployment must be marked failed within this time after its deadline.
const LATE_MS: u64 = 10_000;

/// Compares the desired state with what runs.
#[derive(Default)]
pub(super) struct Progress {
    /// The log index and time at which the cluster converged.
    converged_at: Option<(u64, u64)>,
}

/// A deadline this close to the end of the quiet period may expire during it.
const SOON_MS: u64 = 50_000;

impl Check for Progress {
    fn name(&self) -> &'static str {
        "progress"
    }

    fn observe(&mut self, fact: &SimEvent<'_>) -> Result<(), String> {
        let SimEvent::Quiescent { since_ms, quiet_ms, states, engines, now } = fact else { return Ok(()) };
        let Some((_, state)) = states.first() else { return Err("no server is running".to_owned()) };
        if let Some((member, other)) = states.iter().find(|it| it.1.index() != state.index()) {
            self.converged_at = None;
            return Err(format!("server {member} is at index {}, but another is at {}", other.index(), state.index()));
        }
        if let Err(how) = check_converged(state, engines, *now) {
            self.converged_at = None;
            return Err(how);
        }
        // A deployment with a short deadline will fail and write to the log.
        let impatient = state
            .deployments()
            .any(|it| it.is_active() && it.due().is_some_and(|at| at < now.plus_ms(quiet_ms + SOON_MS)));
        let waits = |it: &App| !can_become_healthy(it) || (is_any_broken(engines) && fits_nowhere(state, engines, it));
        let troubled = impatient || state.apps().any(|it| waits(it));
        let (index, since) = *self.converged_at.get_or_insert((state.index(), *since_ms));
        if troubled {
            // Retries are expected to grow the log.
            return Ok(());
        }
        if index != state.index() {
            self.converged_at = None;
            return Err(format!("the cluster has converged, but the log grew from {index} to {}", state.index()));
        }
        if since_ms - since < *quiet_ms {
            Err("the cluster has converged, but not for long enough".to_owned())
        } else {
            Ok(())
        }
    }
}

fn check_converged(state: &State, engines: &[(NodeId, SimDocker)], now: ClusterTime) -> Result<(), String> {
    for node in state.nodes() {
        let there = engines.iter().any(|it| it.0 == *node.id());
        if there != (node.status == NodeStatus::Ready) {
            return Err(format!("{} is {:?}", node.id(), node.status));
        }
    }
    for app in state.apps() {
        check_app(state, engines, app, now)?;
    }
    for deployment in state.deployments().filter(|it| it.is_active()) {
        if deployment.paused.is_none() && deployment.due().is_some_and(|it| it.plus_ms(LATE_MS) < now) {
            return Err(format!(
                "deployment {} is past its deadline but not marked failed: {deployment:?}",
                deployment.id
            ));
        }
        if deployment.paused.is_some() && !explain::deployment(state, deployment, now).is_empty() {
            // A user paused it and never resumed it.
            continue;
        }
        let open = deployment.changes.iter().filter(|(_, it)| !it.settled && it.step == deployment.step);
        let apps = open.filter_map(|(app, _)| state.app(app));
        // An app that is configured to wait for lost nodes blocks its deployment too.
        let waits = |it: &App| it.current.spec.policy.unreachable == Unreachable::Disabled;
        let any_lost = state.nodes().any(|it| it.status != NodeStatus::Ready);
        let excused = apps
            .into_iter()
            .any(|it| !can_become_healthy(it) || fits_nowhere(state, engines, it) || (any_lost && waits(it)));
        if !excused {
            return Err(format!("deployment {} has not finished: {deployment:?}", deployment.id));
        }
        if explain::deployment(state, deployment, now).is_empty() {
            return Err(format!("deployment {} is waiting without a reported reason", deployment.id));
        }
    }
    engines.iter().try_for_each(|(node, engine)| check_daemon(state, node, engine))
}

fn check_app(state: &State, engines: &[(NodeId, SimDocker)], app: &App, now: ClusterTime) -> Result<(), String> {
    if app.removing {
        // Removal may be pending in a deployment that was never resumed.
        let is_paused = app.deployment.and_then(|it| state.deployment(it)).is_some_and(|it| it.paused.is_some());
        return if is_paused { Ok(()) } else { Err(format!("{} is not removed yet", app.id)) };
    }
    if app.held.is_some() {
        // The deployment's current step is checked instead.
        return Ok(());
    }
    let wanted = app.current.spec.instances as usize;
    let on_lost = |it: &Instance| state.node(&it.node).is_some_and(|it| it.status != NodeStatus::Ready);
    // Unreachable instances count only if the app is configured to wait for their node.
    let waits_for_node = |it: &Instance| {
        on_lost(it) && app.current.spec.policy.unreachable == Unreachable::Disabled && it.goal == Goal::Run
    };
    let own = state.instances().filter(|it| it.app == app.id).map(AsRef::as_ref);
    let all: Vec<&Instance> = own.filter(|it| !on_lost(it) || waits_for_node(it)).collect();
    let fine = all.iter().filter(|it| waits_for_node(it) || is_healthy(app, it)).count();
    if fine == wanted && all.len() == wanted {
        return Ok(());
    }
    let reported = explain::app(state, app, now);
    let waits = app.deployment.and_then(|it| state.deployment(it));
    let reasons = waits.map(|it| explain::deployment(state, it, now)).unwrap_or_default();
    if !can_become_healthy(app) {
        let trying = all.iter().any(|it| it.goal == Goal::Run);
        let reason = reported.is_some() || !reasons.is_empty() || trying;
        return if reason { Ok(()) } else { Err(format!("{} is stuck without a reported reason", app.id)) };
    }
    let is_tried = |it: &Instance| is_broken(engines, &it.node);
    let only_old_are_left = all
        .iter()
        .filter(|it| !waits_for_node(it) && !is_healthy(app, it) && !is_tried(it))
        .all(|it| it.run != app.current.run);
    if all.iter().any(|it| waits_for_node(it)) && !reasons.is_empty() {
        // The update waits for a new instance on a lost node, because the app disables replacement.
        return Ok(());
    }
    if fits_nowhere(state, engines, app) && only_old_are_left {
        return if reported.is_some() || all.iter().any(|it| is_tried(it)) {
            Ok(())
        } else {
            Err(format!("{} fits on no node but does not report it", app.id))
        };
    }
    let all: Vec<_> = all.iter().map(|it| (it.id, &it.goal, &it.condition, it.health, &it.node, it.run)).collect();
    Err(format!("{}: {fine} of {wanted} instances are healthy: {all:?}; {reported:?} {reasons:?}", app.id))
}

fn is_healthy(app: &App, it: &Instance) -> bool {
    let checked = has_health_checks(app, it);
    it.goal == Goal::Run
        && it.condition == Condition::Running
        // A cancelled update leaves old instances running.
        && (app.deployment.is_none() || it.run == app.current.run)
        && (!checked || it.health == Health::Healthy)
}

/// Returns whether the app can ever become healthy, both at its current version and at the one it waits at.
fn can_become_healthy(app: &App) -> bool {
    let good = |it: &AppSpec| {
        let (image, asked) = (&it.run.image, !it.policy.readiness_checks.is_empty());
        let answered = it
            .policy
            .health_checks
            .iter()
            .all(|it| !matches!(&it.kind, HealthKind::Http { path, .. } if path == WRONG_PATH));
        answered && (image.starts_with("web:") || image.starts_with("slow:") || (image.starts_with("busy:") && !asked))
    };
    good(&app.current.spec) && target_version(app).is_none_or(|it| good(&it.spec))
}

/// Returns whether no working node can take another instance, by trying each node.
fn fits_nowhere(state: &State, engines: &[(NodeId, SimDocker)], app: &App) -> bool {
    state
        .nodes()
        .all(|it| it.status != NodeStatus::Ready || is_broken(engines, it.id()) || !fits_on(state, engines, it, app))
}

/// Returns whether containers always fail to start on the node.
fn is_broken(engines: &[(NodeId, SimDocker)], node: &NodeId) -> bool {
    engines.iter().any(|(it, engine)| it == node && engine.defect.is_some())
}

fn is_any_broken(engines: &[(NodeId, SimDocker)]) -> bool {
    engines.iter().any(|it| it.1.defect.is_some())
}

fn fits_on(state: &State, engines: &[(NodeId, SimDocker)], node: &Node, app: &App) -> bool {
    // An app that waits for its turn in a deployment still launches its previous version.
    let version = target_version(app).unwrap_or(&app.current);
    let spec = &version.spec;
    let there: Vec<_> = state.instances().filter(|it| it.node == *node.id()).collect();
    let containers = engines.iter().filter(|it| it.0 == *node.id()).flat_map(|it| it.1.containers.values());
    let orphans: Vec<_> =
        containers.filter(|it| it.phase == Phase::Running && state.instance(it.instance).is_none()).collect();
    let ports_of_orphans = || orphans.iter().flat_map(|it| &it.ports);
    let mut left = node.description.capacity;
    for it in there.iter().map(|it| it.resources).chain(orphans.iter().map(|it| it.resources)) {
        left = left.minus(&it);
    }
    let kept: Vec<_> = state.reservations().filter(|it| it.node == *node.id()).collect();
    left.disk_bytes = left.disk_bytes.saturating_sub(kept.iter().map(|it| it.disk_bytes).sum());
    let Resources { cpu_milli, memory_bytes, mut disk_bytes } = spec.run.resources;
    let comes_home =
        is_resident(spec) && kept.iter().any(|it| it.app == app.id && it.holder.is_none() && it.is_active());
    if is_resident(spec) && !comes_home {
        let own = state.reservations().filter(|it| it.app == app.id && it.is_active()).count();
        let n_missing = app.missing.iter().filter(|it| !it.is_being_replaced).count();
        let has_only_missing = own == 0 && n_missing > 0 && app.running_import().is_none();
        if own + n_missing >= spec.instances as usize || has_only_missing {
            return false;
        }
        disk_bytes += volume_bytes(spec);
    }
    let fits = left.cpu_milli >= cpu_milli && left.memory_bytes >= memory_bytes && left.disk_bytes >= disk_bytes;
    let free =
        |port: u16| there.iter().all(|it| !it.ports.contains(&port)) && ports_of_orphans().all(|it| it.0 != port);
    let meets = |it: &cluster::Instance, port: u16, protocol: Protocol| {
        let launched = state.app(&it.app).and_then(|app| app.versions.get(&it.run));
        let wanted = launched.into_iter().flat_map(|it| &it.spec.run.ports);
        let mut wanted = wanted.filter(|it| it.host_port != HostPortSpec::None);
        let mut held = it.ports.iter().map(|held| (*held, wanted.next().map_or(Protocol::Both, |it| it.protocol)));
        held.any(|(held, by)| held == port && by.overlaps(protocol))
    };
    let ports = spec.run.ports.iter().all(|wanted| match wanted.host_port {
        HostPortSpec::Fixed(port) => {
            there.iter().all(|it| !meets(it, port, wanted.protocol))
                && !ports_of_orphans().any(|(held, by)| *held == port && by.overlaps(wanted.protocol))
        }
        HostPortSpec::None | HostPortSpec::Any => true,
    });
    let range = node.description.ports;
    let drawn = spec.run.ports.iter().filter(|it| it.host_port == HostPortSpec::Any).count();
    let free_to_draw = (range.first..=range.last).filter(|it| free(*it)).count();
    let ports = ports && drawn <= free_to_draw;
    let constraints = spec.policy.constraints.iter().all(|it| {
        let value = node.field(&it.field);
        let same = state.instances().filter(|other| {
            other.app == app.id
                && other.goal == Goal::Run
                && other.run == version.run
                && !matches!(other.condition, Condition::Ended(_))
                && (spec.policy.unreachable == Unreachable::Disabled || !is_on_lost(state, other))
                && state.node(&other.node).and_then(|it_node| it_node.field(&it.field)) == value
        });
        let same = same.count();
        match it.operator {
            Operator::Unique => value.is_some() && same == 0,
            Operator::MaxPer => value.is_some() && same < it.value.as_deref().unwrap_or("0").parse().unwrap_or(0),
            Operator::Is => value == it.value.as_deref(),
            // The workload uses no other operators.
            _ => true,
        }
    });
    // Constraints are not rechecked for an instance that returns to its volume.
    fits && ports && (constraints || comes_home)
}

fn is_on_lost(state: &State, instance: &Instance) -> bool {
    state.node(&instance.node).is_some_and(|it| matches!(it.status, NodeStatus::Lost { .. }))
}

fn volume_bytes(spec: &AppSpec) -> u64 {
    let size = |it: &Volume| if let Volume::Persistent(it) = it { it.size_mib << 20 } else { 0 };
    spec.run.volumes.iter().map(size).sum()
}

fn check_daemon(state: &State, node: &NodeId, engine: &SimDocker) -> Result<(), String> {
    if engine.daemon != DaemonStatus::Up {
        return Err(format!("{node}: the daemon is {:?}", engine.daemon));
    }
    for (name, container) in &engine.containers {
        let Some(instance) = state.instance(container.instance) else {
            // An orphan. The identity checker verifies that it is listed.
            continue;
        };
        let good = state.app(&instance.app).is_some_and(|it| can_become_healthy(it));
        if good && instance.condition == Condition::Running && container.phase != Phase::Running {
            return Err(format!("{node}: container {name} is {:?}, but its instance is running", container.phase));
        }
    }
    for instance in state.instances().filter(|it| it.node == *node && it.condition == Condition::Running) {
        let good = state.app(&instance.app).is_some_and(|it| can_become_healthy(it));
        if good && !engine.containers.values().any(|it| it.instance == instance.id) {
            return Err(format!("{node}: instance {} runs without a container", instance.id));
        }
    }
    Ok(())
}
