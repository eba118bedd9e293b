//! Suggests the smallest definition changes that would let an app's pending instances be placed.
//!
//! The filters that reject nodes ([`PlacementFilter`]) determine which changes to try, and a placement search determines their
//! size. Each suggestion is verified by a dry run on a copy of the cluster state.

use crate::command::{Command, Expect, Principal};
use crate::dry_run::simulator::DryRun;
use crate::scheduling::place::{self, PlacementFilter, PlacementRules, PlannedCapacity};
use crate::scheduling::{pull_first, rollout};
use crate::state::State;
use model::pattern::Patterns;
use model::{
    ANY_ROLE, App, AppSpec, AppVersion, ClusterTime, Constraint, HostPortSpec, PortSpec, Resources, Timestamp, Version,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of suggestions.
pub const MAX_SUGGESTIONS: usize = 3;

/// Maximum number of distinct filter combinations to consider, closest first.
const KINDS_MAX: usize = 8;

/// Never suggest less than this fraction (1/n) of a requested resource: the app could not run.
const MIN_FRACTION: u64 = 16;

/// Maximum planning passes in a dry run. A rolling update can take one per instance.
const PLANS_MAX: usize = 2_000;

/// A definition change that would let an app's pending instances be placed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Suggestion {
    /// The individual changes.
    pub fixes: Vec<Fix>,
    /// The definition with the changes applied.
    pub spec: AppSpec,
}

/// One change to a definition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fix {
    /// Millicores per instance: suggested, current.
    Cpus(u64, u64),
    /// Bytes of memory per instance: suggested, current.
    Memory(u64, u64),
    /// Bytes of disk per instance: suggested, current.
    Disk(u64, u64),
    /// Number of instances: suggested, current.
    Instances(u32, u32),
    /// Replace this fixed host port with a dynamic one.
    Port(u16),
    /// Let an update stop all old instances first, which frees their fixed host port.
    StopFirst,
    /// Remove this constraint.
    Constraint(Constraint),
    /// Accept nodes of any role.
    Role,
    /// Remove this Docker parameter.
    Parameter(String),
}

/// The node that comes closest to fitting an instance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClosestNode {
    /// The node's name; the first by name if several tie.
    pub node: String,
    /// The filters that reject it.
    pub failed_filters: Vec<PlacementFilter>,
}

/// Returns the node that fails the fewest filters, by the smallest margin, for one more instance of `app`. Returns
/// `None` if there are no nodes or one fits.
pub fn closest(state: &State, app: &App, now: ClusterTime) -> Option<ClosestNode> {
    let after_stops = pull_first::after_held_stops(state, app, now);
    let state = after_stops.as_ref().unwrap_or(state);
    let rules = PlacementRules::of(state, app, now);
    let wanted = app.target_version().unwrap_or(&app.current).spec.run.resources;
    let all = state.nodes().map(|it| (it, rules.failed_filters(it)));
    let nearest = all.min_by_key(|(_, failed_filters)| distance(failed_filters, &wanted))?;
    let (node, failed_filters) = nearest;
    (!failed_filters.is_empty()).then(|| ClosestNode { node: node.id().to_string(), failed_filters })
}

/// Returns the changes that would place all of an app's missing instances, smallest first. Empty if none are missing or
/// no definition change would help.
pub fn of(state: &State, app: &App, now: ClusterTime) -> Vec<Suggestion> {
    let after_stops = pull_first::after_held_stops(state, app, now);
    let state = after_stops.as_ref().unwrap_or(state);
    let missing = rollout::missing(state, app, now);
    if missing == 0 { Vec::new() } else { for_missing(state, app, missing, now) }
}

/// Returns the smallest changes that would place `missing` instances of an app elsewhere.
pub fn for_missing(state: &State, app: &App, missing: u32, now: ClusterTime) -> Vec<Suggestion> {
    if app.removing {
        return Vec::new();
    }
    let spec = &app.current.spec;
    let mut tried: Vec<Suggestion> = filter_combinations(state, app, now)
        .iter()
        .filter_map(|it| suggest_for_filters(state, app, it, missing, now))
        .collect();
    if rollout::own_port_conflict(state, app).is_some() {
        let mut stop_first = spec.clone();
        stop_first.policy.upgrade.min_health_ppm = 0;
        tried.push(Suggestion { fixes: vec![Fix::StopFirst], spec: stop_first });
    }
    let there = spec.instances.saturating_sub(missing);
    // Fewer replicas would hide that a service cannot fail over.
    if there > 0 && !spec.is_replicated() {
        let fewer = AppSpec { instances: there, ..spec.clone() };
        tried.push(Suggestion { fixes: vec![Fix::Instances(there, spec.instances)], spec: fewer });
    }
    tried.sort_by_key(|it| (it.fixes.len(), it.fixes.iter().map(cost).sum::<u64>()));
    tried.dedup_by(|a, b| a.spec == b.spec);
    tried.into_iter().filter(|it| dry_run_places_all(state, &it.spec, now)).take(MAX_SUGGESTIONS).collect()
}

/// Returns whether a dry run of `spec` places all its instances.
fn dry_run_places_all(state: &State, spec: &AppSpec, now: ClusterTime) -> bool {
    let mut dry_run = DryRun::of(state, now);
    let apps = vec![(spec.clone(), Expect::Any)];
    if dry_run.submit(Principal::Leader, Command::PutApps { apps, force: true }).is_err() {
        return false;
    }
    dry_run.run(PLANS_MAX);
    let state = &dry_run.state;
    state.live_app(&spec.id).is_some_and(|it| {
        let there = state.tally(it).new;
        it.deployment.is_none() && it.current.spec.instances == spec.instances && there.serving >= spec.instances
    })
}

/// Returns the distinct combinations of filters that reject nodes, closest first. Skips nodes that no definition change
/// would make eligible.
fn filter_combinations(state: &State, app: &App, now: ClusterTime) -> Vec<Vec<PlacementFilter>> {
    let rules = PlacementRules::of(state, app, now);
    let wanted = app.target_version().unwrap_or(&app.current).spec.run.resources;
    let mut kinds: BTreeMap<Vec<PlacementFilter>, (Distance, Vec<PlacementFilter>)> = BTreeMap::new();
    for node in state.nodes() {
        let filters = rules.failed_filters(node);
        if filters.is_empty() || !filters.iter().all(PlacementFilter::is_avoidable) {
            continue;
        }
        let found = (distance(&filters, &wanted), filters);
        let kind = found.1.iter().map(without_amount).collect();
        match kinds.get_mut(&kind) {
            Some(best) if best.0 <= found.0 => {}
            Some(best) => *best = found,
            None => drop(kinds.insert(kind, found)),
        }
    }
    let mut kinds: Vec<_> = kinds.into_values().collect();
    kinds.sort();
    kinds.into_iter().take(KINDS_MAX).map(|it| it.1).collect()
}

fn without_amount(it: &PlacementFilter) -> PlacementFilter {
    match it {
        PlacementFilter::Cpus(_) => PlacementFilter::Cpus(0),
        PlacementFilter::Memory(_) => PlacementFilter::Memory(0),
        PlacementFilter::Disk(_) => PlacementFilter::Disk(0),
        PlacementFilter::Ports(_) => PlacementFilter::Ports(0),
        other => other.clone(),
    }
}

/// How far a node is from fitting an instance; smaller is closer.
type Distance = (bool, usize, u64);

fn distance(lacks: &[PlacementFilter], wanted: &Resources) -> Distance {
    let part = |short: u64, of: u64| short.saturating_mul(1_000_000).checked_div(of).unwrap_or(0);
    let parts = lacks.iter().map(|it| match it {
        PlacementFilter::Cpus(short) => part(*short, wanted.cpu_milli),
        PlacementFilter::Memory(short) => part(*short >> 20, wanted.memory_bytes >> 20),
        PlacementFilter::Disk(short) => part(*short >> 20, wanted.disk_bytes >> 20),
        _ => 0,
    });
    (!lacks.iter().all(PlacementFilter::is_avoidable), lacks.len(), parts.sum())
}

/// Returns how much of the request a change gives up, in parts per million.
fn cost(fix: &Fix) -> u64 {
    let part = |now: u64, before: u64| 1_000_000 - now.saturating_mul(1_000_000).checked_div(before).unwrap_or(0);
    match fix {
        Fix::Cpus(now, before) | Fix::Memory(now, before) | Fix::Disk(now, before) => part(*now, *before),
        Fix::Instances(now, before) => part(u64::from(*now), u64::from(*before)),
        Fix::StopFirst => 0,
        // Users may rely on a fixed port, and constraints exist for a reason.
        Fix::Port(_) => 100_000,
        Fix::Constraint(_) | Fix::Role | Fix::Parameter(_) => 500_000,
    }
}

/// Returns a definition that passes these filters and places all missing instances, if there is one.
fn suggest_for_filters(
    state: &State,
    app: &App,
    filters: &[PlacementFilter],
    missing: u32,
    now: ClusterTime,
) -> Option<Suggestion> {
    let wanted = &app.current.spec;
    let (mut spec, mut fixes, mut short) = (wanted.clone(), Vec::new(), Vec::new());
    for filter in filters {
        match filter {
            PlacementFilter::Cpus(_) | PlacementFilter::Memory(_) | PlacementFilter::Disk(_) => {
                short.push(ResourceKind::of(filter)?);
            }
            PlacementFilter::Port(port) => {
                // With host networking, one flag makes all ports fixed or dynamic.
                let gives_all = spec.run.require_ports;
                let given = |it: &&mut PortSpec| gives_all || it.host_port == HostPortSpec::Fixed(*port);
                for it in spec.run.ports.iter_mut().filter(given) {
                    it.host_port = HostPortSpec::Any;
                }
                spec.run.require_ports = false;
                fixes.push(Fix::Port(*port));
            }
            PlacementFilter::Constraint(constraint) => {
                spec.policy.constraints.retain(|it| it != constraint);
                fixes.push(Fix::Constraint(constraint.clone()));
            }
            PlacementFilter::Role => {
                spec.policy.accepted_roles = vec![ANY_ROLE.to_owned()];
                fixes.push(Fix::Role);
            }
            PlacementFilter::Parameter(parameter) => {
                let asked =
                    |(name, value): &(String, String)| *parameter == format!("{name}={value}") || parameter == name;
                let before = spec.run.parameters.len();
                spec.run.parameters.retain(|it| !asked(it));
                (spec.run.parameters.len() < before).then_some(())?;
                fixes.push(Fix::Parameter(parameter.clone()));
            }
            PlacementFilter::ContainerName => {
                spec.run.parameters.retain(|it| it.0 != "name");
                fixes.push(Fix::Parameter("name".to_owned()));
            }
            PlacementFilter::Ports(_)
            | PlacementFilter::AgentVersion
            | PlacementFilter::Volume
            | PlacementFilter::Unschedulable => return None,
        }
    }
    let ground = PlacementTrial::of(state, app, &spec, !short.is_empty(), missing, now);
    if short.is_empty() {
        return ground.fits(&spec).then_some(Suggestion { fixes, spec });
    }
    // Scale all scarce resources down by the same factor, then raise each as far as the others allow.
    let least = |part: u64| short.iter().fold(spec.clone(), |spec, it| it.set(spec, it.get(wanted) / 4096 * part));
    let part = largest_matching(4096 / MIN_FRACTION, 4096, |part| ground.fits(&least(part)))?;
    let mut spec = least(part);
    for amount in short {
        let (unit, before) = (amount.unit(), amount.get(wanted));
        let units = largest_matching(amount.get(&spec) / unit, before / unit, |it| {
            ground.fits(&amount.set(spec.clone(), it * unit))
        })?;
        (units > 0).then_some(())?;
        spec = amount.set(spec, units * unit);
        fixes.push(amount.fix(units * unit, before));
    }
    Some(Suggestion { fixes, spec })
}

/// Returns the largest number in the range for which `holds` is true. `holds` must be true for all smaller numbers too.
fn largest_matching(least: u64, greatest: u64, holds: impl Fn(u64) -> bool) -> Option<u64> {
    holds(least).then_some(())?;
    let (mut low, mut high) = (least, greatest);
    while low < high {
        let middle = low + (high - low).div_ceil(2);
        if holds(middle) { low = middle } else { high = middle - 1 }
    }
    Some(low)
}

/// A resource that an instance reserves.
#[derive(Clone, Copy)]
enum ResourceKind {
    Cpus,
    Memory,
    Disk,
}

impl ResourceKind {
    const fn of(filter: &PlacementFilter) -> Option<Self> {
        match filter {
            PlacementFilter::Cpus(_) => Some(Self::Cpus),
            PlacementFilter::Memory(_) => Some(Self::Memory),
            PlacementFilter::Disk(_) => Some(Self::Disk),
            _ => None,
        }
    }

    /// Returns the granularity of suggestions.
    const fn unit(self) -> u64 {
        match self {
            Self::Cpus => 1,
            Self::Memory | Self::Disk => 1 << 20,
        }
    }

    fn of_resources(self, it: &mut Resources) -> &mut u64 {
        match self {
            Self::Cpus => &mut it.cpu_milli,
            Self::Memory => &mut it.memory_bytes,
            Self::Disk => &mut it.disk_bytes,
        }
    }

    fn get(self, spec: &AppSpec) -> u64 {
        *self.of_resources(&mut spec.run.resources.clone())
    }

    /// Returns `spec` with a new amount. In a pod, the largest container absorbs the difference.
    fn set(self, mut spec: AppSpec, amount: u64) -> AppSpec {
        let before = self.get(&spec);
        *self.of_resources(&mut spec.run.resources) = amount;
        let containers = spec.run.pod.iter_mut().flat_map(|it| &mut it.containers);
        if let Some(most) = containers.map(|it| self.of_resources(&mut it.resources)).max_by_key(|it| **it) {
            *most = (*most + amount).saturating_sub(before);
        }
        spec
    }

    const fn fix(self, now: u64, before: u64) -> Fix {
        match self {
            Self::Cpus => Fix::Cpus(now, before),
            Self::Memory => Fix::Memory(now, before),
            Self::Disk => Fix::Disk(now, before),
        }
    }
}

/// The cluster without the instances that a change replaces, and the number to place in it.
struct PlacementTrial<'a> {
    state: State,
    app: &'a App,
    n: u32,
    run: Version,
    now: ClusterTime,
}

impl<'a> PlacementTrial<'a> {
    fn of(state: &State, app: &'a App, spec: &AppSpec, resizes: bool, missing: u32, now: ClusterTime) -> Self {
        let replaces = resizes || spec.run != app.current.spec.run;
        if !replaces || app.instances.is_empty() {
            return Self { state: state.clone(), app, n: missing, run: app.current.run, now };
        }
        let mut dry_run = DryRun::of(state, now);
        dry_run.clear(&app.id);
        Self { state: dry_run.state, app, n: spec.instances, run: Timestamp(u64::MAX), now }
    }

    /// Returns whether all instances can be placed.
    fn fits(&self, spec: &AppSpec) -> bool {
        let version = AppVersion {
            run: self.run,
            spec: spec.clone(),
            patterns: Patterns::default(),
            ..(*self.app.current).clone()
        };
        let app = App { current: Arc::new(version), held: None, ..self.app.clone() };
        let placed = place::place(&self.state, &mut PlannedCapacity::of(&self.state), &app, self.n, self.now);
        placed.len() >= self.n as usize
    }
}
