//! Compares placement with a brute-force reference on small clusters. Placement must never pick a forbidden node, and
//! must find an allowed one if it exists.
//!
//! The reference evaluates each node on its own, with its own bookkeeping, following the documented rules and
//! `cluster::Operator`.

use cluster::scheduling::place::{PlannedCapacity, place};
use cluster::testing;
use cluster::{
    App, AppId, AppSpec, ClusterId, ClusterTime, Command, Constraint, Entry, Expect, HostPortSpec, NodeDescription,
    NodeId, Operator, PortRange, PortSpec, Principal, Protocol, Resources, State, Step, Timestamp, Unreachable,
    UpgradeStrategy,
};
use std::collections::{BTreeMap, BTreeSet};
use tests::sim::rng::Rng;

/// The number of random clusters.
const CASES: u64 = 4_000;

/// A node's free resources, as the reference tracks them.
#[derive(Clone, Debug)]
struct ReferenceNode {
    node: NodeId,
    free: Resources,
    taken: BTreeSet<u16>,
    /// The used ports, by transport.
    held: BTreeSet<(u16, &'static str)>,
    range: PortRange,
    attributes: BTreeMap<String, String>,
    /// The app's instances on this node.
    n_instances: u32,
}

impl ReferenceNode {
    fn field(&self, name: &str) -> Option<&str> {
        if name == "hostname" { Some(self.node.as_str()) } else { self.attributes.get(name).map(String::as_str) }
    }
}

/// Returns whether one more instance may be placed on `at`.
fn is_allowed(spec: &AppSpec, all: &[ReferenceNode], at: &ReferenceNode) -> bool {
    let wanted = spec.run.resources;
    let fixed: Vec<u16> = spec.run.ports.iter().filter_map(|it| fixed(it.host_port)).collect();
    let drawn = spec.run.ports.iter().filter(|it| it.host_port == HostPortSpec::Any).count();
    let rest = (at.range.first..=at.range.last).filter(|it| !at.taken.contains(it) && !fixed.contains(it)).count();
    wanted.cpu_milli <= at.free.cpu_milli
        && wanted.memory_bytes <= at.free.memory_bytes
        && wanted.disk_bytes <= at.free.disk_bytes
        && spec.run.ports.iter().all(|it| fixed_held(it).iter().all(|it| !at.held.contains(it)))
        && drawn <= rest
        && spec.policy.constraints.iter().all(|it| satisfies(it, all, at))
}

/// Returns the port and transport pairs that a fixed host port occupies.
fn fixed_held(port: &PortSpec) -> Vec<(u16, &'static str)> {
    fixed(port.host_port).map(|it| held(it, port.protocol)).unwrap_or_default()
}

fn held(number: u16, protocol: Protocol) -> Vec<(u16, &'static str)> {
    match protocol {
        Protocol::Tcp => vec![(number, "tcp")],
        Protocol::Udp => vec![(number, "udp")],
        Protocol::Both => vec![(number, "tcp"), (number, "udp")],
    }
}

/// Returns the port and transport pairs that an instance's host ports occupy.
fn all_held<'a>(spec: &'a AppSpec, ports: &'a [u16]) -> impl Iterator<Item = (u16, &'static str)> + 'a {
    let wanted = spec.run.ports.iter().filter(|it| it.host_port != HostPortSpec::None);
    ports.iter().zip(wanted).flat_map(|(number, it)| held(*number, it.protocol))
}

fn fixed(port: HostPortSpec) -> Option<u16> {
    if let HostPortSpec::Fixed(port) = port { Some(port) } else { None }
}

fn satisfies(constraint: &Constraint, all: &[ReferenceNode], at: &ReferenceNode) -> bool {
    let Constraint { field, operator, value } = constraint;
    let Some(found) = at.field(field) else { return *operator == Operator::Unlike };
    // Count the app's instances by field value.
    let mut counts: BTreeMap<&str, u32> = BTreeMap::new();
    for place in all.iter().filter(|it| it.n_instances > 0) {
        if let Some(value) = place.field(field) {
            *counts.entry(value).or_default() += place.n_instances;
        }
    }
    let same = counts.get(found).copied().unwrap_or(0);
    let number = || value.as_deref().and_then(|it| it.parse().ok()).unwrap_or(0);
    match operator {
        Operator::Unique => same == 0,
        Operator::MaxPer => same < number(),
        Operator::Is => value.as_deref() == Some(found),
        // The patterns used here are of the form `a|b`.
        Operator::Like => value.iter().flat_map(|it| it.split('|')).any(|it| it == found),
        Operator::Unlike => value.iter().flat_map(|it| it.split('|')).all(|it| it != found),
        Operator::Cluster => match value {
            Some(value) => value == found,
            None => counts.is_empty() || same > 0,
        },
        // An unused value is always allowed. A used one is allowed if the requested number of groups exists and it is
        // among the smallest.
        Operator::GroupBy => same == 0 || (counts.len() as u32 >= number() && counts.values().all(|it| *it >= same)),
    }
}

/// A small random cluster.
struct RandomCluster {
    state: State,
    rng: Rng,
}

impl RandomCluster {
    fn new(seed: u64) -> Self {
        let mut world = Self { state: State::new(), rng: Rng::new(seed) };
        world.apply(Command::Bootstrap { cluster: ClusterId(1) });
        for n in 0..world.rng.range(1, 4) {
            let rack = world.rng.pick(&["a", "b", "c"]).to_string();
            let mut attributes = BTreeMap::from([("rack".to_owned(), rack)]);
            if world.rng.chance(300) {
                attributes.insert("gpu".to_owned(), "yes".to_owned());
            }
            if world.rng.chance(100) {
                attributes.remove("rack");
            }
            let node = NodeDescription {
                id: NodeId::new(&format!("n{n}")),
                agent: n,
                address: "10.0.0.1".to_owned(),
                capacity: Resources {
                    cpu_milli: world.rng.range(0, 8) * 500,
                    memory_bytes: world.rng.range(0, 8) << 28,
                    disk_bytes: world.rng.range(1, 4) << 30,
                },
                ports: PortRange { first: 31_000, last: 31_000 + world.rng.below(4) as u16 },
                attributes,
                versions: BTreeMap::new(),
                grants: cluster::Grants::default(),
            };
            world.apply(Command::Register { node });
        }
        world
    }

    fn apply(&mut self, command: Command) -> bool {
        let (index, now) = (self.state.index() + 1, self.state.time().0 + 1);
        let (time, moment) = (Timestamp(now), ClusterTime(now));
        self.state.apply(Entry { index, time, moment, principal: Principal::Leader, command }).is_ok()
    }

    fn put(&mut self, name: &str) -> AppId {
        let spec = spec(name, &mut self.rng);
        let id = spec.id.clone();
        assert!(self.apply(Command::PutApps { apps: vec![(spec, Expect::Any)], force: true }));
        id
    }

    fn app(&self, id: &AppId) -> &App {
        self.state.app(id).expect("the app exists")
    }

    /// Builds the reference's view of the nodes for one app.
    fn places(&self, id: &AppId) -> Vec<ReferenceNode> {
        let place = |node: &std::sync::Arc<cluster::Node>| {
            let mut place = ReferenceNode {
                node: node.id().clone(),
                free: node.description.capacity,
                taken: BTreeSet::new(),
                held: BTreeSet::new(),
                range: node.description.ports,
                attributes: node.description.attributes.clone(),
                n_instances: 0,
            };
            for instance in self.state.instances().filter(|it| it.node == place.node) {
                place.free = place.free.minus(&instance.resources);
                place.taken.extend(&instance.ports);
                let launched = &self.state.app(&instance.app).expect("nothing is removed").versions[&instance.run];
                place.held.extend(all_held(&launched.spec, &instance.ports));
                place.n_instances += u32::from(instance.app == *id);
            }
            place
        };
        self.state.nodes().map(place).collect()
    }
}

fn spec(name: &str, rng: &mut Rng) -> AppSpec {
    let port = |rng: &mut Rng| PortSpec {
        container_port: 80,
        host_port: *rng.pick(&[
            HostPortSpec::Any,
            HostPortSpec::None,
            HostPortSpec::Fixed(31_000),
            HostPortSpec::Fixed(8_080),
        ]),
        service_port: 0,
        protocol: *rng.pick(&[Protocol::Tcp, Protocol::Udp, Protocol::Both]),
        name: None,
        ..model::testing::port()
    };
    let mut ports: Vec<PortSpec> = (0..rng.below(3)).map(|_| port(rng)).collect();
    let mut seen = BTreeSet::new();
    ports.retain(|it| fixed_held(it).into_iter().all(|it| seen.insert(it)));
    let constraints = (0..rng.below(3)).map(|_| constraint(rng)).collect();
    let mut spec = testing::app(name, 0);
    spec.instances = rng.range(1, 6) as u32;
    spec.run.resources =
        Resources { cpu_milli: rng.below(4) * 250, memory_bytes: rng.below(4) << 27, disk_bytes: rng.below(2) << 29 };
    spec.run.ports = ports;
    spec.policy.constraints = constraints;
    spec.policy.upgrade = UpgradeStrategy { min_health_ppm: 0, max_over_ppm: 0 };
    (spec.policy.backoff_ms, spec.policy.backoff_factor_ppm, spec.policy.backoff_max_ms) = (1, 1_000_000, 1);
    spec.policy.unreachable = Unreachable::Disabled;
    spec
}

fn constraint(rng: &mut Rng) -> Constraint {
    let field = (*rng.pick(&["hostname", "rack", "rack", "gpu"])).to_owned();
    let value = |text: &str| Some(text.to_owned());
    let (operator, value) = match rng.below(8) {
        0 => (Operator::Unique, None),
        1 => (Operator::Cluster, None),
        2 => (Operator::Cluster, value("a")),
        3 => (Operator::GroupBy, None),
        4 => (Operator::GroupBy, value("2")),
        5 => (Operator::Like, value("a|b|n1|yes")),
        6 => (Operator::Unlike, value("b|n0")),
        _ => (*rng.pick(&[Operator::MaxPer, Operator::Is]), value("2")),
    };
    Constraint { field, operator, value }
}

/// Places instances one at a time, comparing each with the reference. Returns how many were placed.
fn check_one_by_one(world: &mut RandomCluster, id: &AppId, seed: u64) -> u32 {
    let mut placed = 0;
    for _ in 0..6 {
        let before = world.places(id);
        let app = world.app(id).clone();
        let (spec, version) = (app.current.spec.clone(), app.current.version);
        let fitting: Vec<_> = before.iter().filter(|it| is_allowed(&spec, &before, it)).map(|it| &it.node).collect();
        let mut room = PlannedCapacity::of(&world.state);
        match place(&world.state, &mut room, &app, 1, world.state.moment()).into_iter().next() {
            None => {
                assert!(fitting.is_empty(), "seed {seed}: {id} fits on {fitting:?} but was not placed: {before:?}");
                return placed;
            }
            Some(it) => {
                assert!(fitting.contains(&&it.node), "seed {seed}: {id} was placed on {}, not allowed", it.node);
                check_ports(&spec, &before, &it, seed);
                // `apply` rejects launches beyond the desired count.
                let _ = version;
                let launch =
                    Step::Launch { app: id.clone(), version, node: it.node, ports: it.ports, reservation: None };
                if !world.apply(Command::Execute { steps: vec![launch] }) {
                    assert_eq!(placed, spec.instances, "seed {seed}: apply rejected a placement");
                    return placed;
                }
                placed += 1;
            }
        }
    }
    placed
}

fn check_ports(spec: &AppSpec, all: &[ReferenceNode], placed: &cluster::scheduling::place::Placement, seed: u64) {
    let at = all.iter().find(|it| it.node == placed.node).expect("a known node");
    let wanted = spec.run.ports.iter().map(|it| it.host_port).filter(|it| *it != HostPortSpec::None);
    let wanted: Vec<_> = wanted.collect();
    assert_eq!(wanted.len(), placed.ports.len(), "seed {seed}: one host port per request");
    for (wanted, port) in wanted.iter().zip(&placed.ports) {
        let drawn = || (at.range.first..=at.range.last).contains(port) && !at.taken.contains(port);
        let right = fixed(*wanted).map_or_else(drawn, |it| it == *port);
        assert!(right, "seed {seed}: port {port} for {wanted:?}");
    }
    let held: Vec<_> = all_held(spec, &placed.ports).collect();
    assert!(held.iter().all(|it| !at.held.contains(it)), "seed {seed}: {held:?} are not free");
    assert_eq!(BTreeSet::from_iter(&held).len(), held.len(), "seed {seed}: ports are distinct");
}

/// Places all instances in one batch, and checks each against the reference in order.
fn check_batch(world: &RandomCluster, id: &AppId, seed: u64) -> usize {
    let app = world.app(id);
    let spec = &app.current.spec;
    let mut places = world.places(id);
    let mut room = PlannedCapacity::of(&world.state);
    let all = place(&world.state, &mut room, app, spec.instances, world.state.moment());
    for it in &all {
        let at = places.iter().position(|place| place.node == it.node).expect("a known node");
        assert!(is_allowed(spec, &places, &places[at]), "seed {seed}: {id} on {}, not allowed in this order", it.node);
        check_ports(spec, &places, it, seed);
        places[at].free = places[at].free.minus(&spec.run.resources);
        places[at].taken.extend(&it.ports);
        places[at].held.extend(all_held(spec, &it.ports));
        places[at].n_instances += 1;
    }
    if all.len() < spec.instances as usize {
        let left = places.iter().find(|it| is_allowed(spec, &places, it));
        assert!(left.is_none(), "seed {seed}: {id} stopped at {}, but {left:?} fits one more", all.len());
    }
    all.len()
}

#[test]
fn placement_matches_brute_force() {
    let (mut placed, mut refused) = (0, 0);
    for seed in 0..CASES {
        let mut world = RandomCluster::new(seed);
        for name in ["/a", "/b"] {
            let id = world.put(name);
            let wanted = world.app(&id).current.spec.instances;
            let max_concurrent = check_batch(&world, &id, seed);
            let one_by_one = check_one_by_one(&mut world, &id, seed);
            placed += one_by_one;
            refused += u32::from(max_concurrent < wanted as usize);
        }
    }
    // The test is only meaningful if some instances fit and some do not.
    assert!(placed > CASES as u32 && refused > CASES as u32 / 4, "{placed} placed, {refused} rejected");
}
