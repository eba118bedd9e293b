//! Instance placement, and the reasons when it fails.

use crate::support::{Cluster, MIB, app, constrained, node, port};
use cluster::scheduling::explain;
use cluster::scheduling::place::Reason;
use cluster::state::format_version;
use cluster::*;
use std::collections::BTreeMap;

/// Counts an app's desired instances per node.
fn spread(cluster: &Cluster, app: &str) -> BTreeMap<String, u32> {
    let mut nodes = BTreeMap::new();
    for it in cluster.wanted(app) {
        *nodes.entry(cluster.state.instance(it).unwrap().node.to_string()).or_default() += 1;
    }
    nodes
}

#[test]
fn instances_are_spread_over_nodes() {
    let mut cluster = Cluster::with_nodes(3);
    cluster.put(app("/web", 7)).unwrap();
    let mut counts: Vec<u32> = spread(&cluster, "/web").into_values().collect();
    counts.sort_unstable();
    assert_eq!(counts, [2, 2, 3]);
}

#[test]
fn enforces_constraints() {
    use Operator::{Cluster as Same, GroupBy, Is, Like, MaxPer, Unique, Unlike};
    let check = |constraint: (&str, Operator, Option<&str>), wanted: u32, expect: &[(&str, u32)]| {
        let mut cluster = Cluster::with_nodes(4);
        cluster.register("n5", &[]).unwrap();
        cluster.put(constrained(app("/web", wanted), &[constraint])).unwrap();
        let placed = spread(&cluster, "/web");
        let expect: BTreeMap<String, u32> = expect.iter().map(|(node, n)| ((*node).to_owned(), *n)).collect();
        assert_eq!(placed, expect, "{constraint:?}");
    };
    check(("hostname", Unique, None), 7, &[("n1", 1), ("n2", 1), ("n3", 1), ("n4", 1), ("n5", 1)]);
    check(("rack", Unique, None), 7, &[("n1", 1), ("n2", 1)]);
    check(("hostname", Like, Some("n[12]")), 4, &[("n1", 2), ("n2", 2)]);
    check(("hostname", Like, Some("n")), 4, &[]);
    check(("rack", Unlike, Some("a")), 3, &[("n2", 1), ("n4", 1), ("n5", 1)]);
    // An invalid pattern excludes every node, since it is unknown which ones it should exclude.
    check(("hostname", Like, Some("(")), 3, &[]);
    check(("hostname", Unlike, Some("(")), 3, &[]);
    check(("rack", Unlike, Some("\\w{100000}")), 3, &[]);
    check(("rack", Is, Some("b")), 2, &[("n2", 1), ("n4", 1)]);
    check(("rack", Same, Some("a")), 4, &[("n1", 2), ("n3", 2)]);
    check(("hostname", Same, None), 3, &[("n1", 3)]);
    check(("rack", MaxPer, Some("1")), 5, &[("n1", 1), ("n2", 1)]);
    check(("hostname", MaxPer, Some("2")), 10, &[("n1", 2), ("n2", 2), ("n3", 2), ("n4", 2), ("n5", 2)]);
    check(("rack", GroupBy, None), 4, &[("n1", 1), ("n2", 1), ("n3", 1), ("n4", 1)]);
    check(("rack", GroupBy, Some("3")), 4, &[("n1", 1), ("n2", 1)]);
    check(("@hostname", Is, Some("n3")), 1, &[("n3", 1)]);
}

#[test]
fn invalid_pattern_is_reported_for_every_node() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.put(constrained(app("/web", 1), &[("rack", Operator::Unlike, Some("a(?=b)"))])).unwrap();
    let waits = explain::app(&cluster.state, cluster.app("/web"), ClusterTime(cluster.now)).unwrap();
    let details: Vec<&str> = waits.nodes.iter().map(|it| it.2.as_str()).collect();
    let why = "constraint rack:UNLIKE cannot be met: 'a(?=b)' is not a valid regular expression: look-around is not \
               supported";
    assert_eq!(details, [why, why]);
}

#[test]
fn counts_all_rejecting_nodes_and_names_some() {
    let mut cluster = Cluster::with_nodes(50);
    let mut spec = app("/big", 1);
    spec.run.resources.cpu_milli = 64_000;
    cluster.put(spec).unwrap();
    let waits = explain::app(&cluster.state, cluster.app("/big"), ClusterTime(cluster.now)).unwrap();
    assert_eq!((waits.n_declining, waits.nodes.len()), (50, explain::NODES_LISTED));
    assert!(waits.reasons.contains(&(Reason::InsufficientCpus, 50, 50)));
}

#[test]
fn placement_failure_is_reported_once() {
    let mut cluster = Cluster::with_nodes(2);
    cluster.submit(Command::RaiseFormatVersion { format_version: format_version::FORMAT_VERSION }).unwrap();
    let large = |memory: u64| {
        let mut spec = app("/big", 1);
        spec.run.resources.memory_bytes = memory * MIB;
        spec
    };
    // Applies each plan separately to collect the failure events, which `submit` discards.
    let output = |cluster: &mut Cluster, command: Command| {
        let mut events = cluster.apply(command).unwrap().events;
        loop {
            let steps = plan(&cluster.state, &mut cluster.work_queue, ClusterTime(cluster.now)).steps;
            if steps.is_empty() {
                break;
            }
            events.extend(cluster.apply(Command::Execute { steps }).unwrap().events);
        }
        events.into_iter().filter_map(|it| match it {
            Event::PlacementFailed { reason, .. } => Some(reason),
            _ => None,
        })
    };
    let put = |spec: AppSpec| Command::PutApps { apps: vec![(spec, Expect::Any)], force: true };
    let first: Vec<_> = output(&mut cluster, put(large(9_000))).collect();
    assert_eq!(first.len(), 1, "{first:?}");
    assert!(first[0].starts_with("/big: needs 1 more instance; no eligible node: "), "{first:?}");

    // Another small node causes no new event, but a new definition does.
    assert_eq!(output(&mut cluster, Command::Register { node: node("n3", &[]) }).count(), 0);
    assert_eq!(output(&mut cluster, put(large(10_000))).count(), 1);
    // It is reported again after the app was healthy in between.
    assert_eq!(output(&mut cluster, put(large(100))).count(), 0);
    cluster.settle();
    assert_eq!(output(&mut cluster, put(large(10_000))).count(), 1);
}

#[test]
fn patterns_are_compiled_once_for_all_versions_that_have_them() {
    let mut cluster = Cluster::with_nodes(2);
    let patterns = |cluster: &Cluster| format!("{:?}", cluster.app("/web").current.patterns);
    let spec = constrained(app("/web", 1), &[("rack", Operator::Like, Some("a|b"))]);
    cluster.apply(Command::PutApps { apps: vec![(spec.clone(), Expect::Any)], force: false }).unwrap();
    assert_eq!(patterns(&cluster), "not compiled", "patterns are compiled lazily");
    cluster.plan();
    cluster.settle();
    assert_eq!(patterns(&cluster), "compiled");
    let more = AppSpec { instances: 2, ..spec.clone() };
    cluster.apply(Command::PutApps { apps: vec![(more, Expect::Any)], force: false }).unwrap();
    assert_eq!(patterns(&cluster), "compiled", "the next version shares them");
    let other = constrained(spec, &[("rack", Operator::Like, Some("b"))]);
    cluster.apply(Command::PutApps { apps: vec![(other, Expect::Any)], force: true }).unwrap();
    assert_eq!(patterns(&cluster), "not compiled");
}

#[test]
fn outdated_instance_does_not_block_its_replacement() {
    let mut cluster = Cluster::with_nodes(2);
    let spec = constrained(app("/web", 2), &[("hostname", Operator::Unique, None)]);
    cluster.put(spec.clone()).unwrap();
    cluster.settle();
    cluster.put(crate::support::image(spec, "web:2")).unwrap();
    assert_eq!(cluster.summary("/web"), "2 new staging, 2 old healthy");
}

#[test]
fn stopping_instance_counts_toward_unique_and_max_per() {
    for (operator, value) in [(Operator::Unique, None), (Operator::MaxPer, Some("1"))] {
        let mut cluster = Cluster::with_nodes(1);
        cluster.put(constrained(app("/web", 1), &[("hostname", operator, value)])).unwrap();
        cluster.settle();
        let first = cluster.wanted("/web");
        cluster.submit(Command::Kill { instances: first, scale: false, force: false, wipe: false }).unwrap();
        assert_eq!(cluster.wanted("/web"), [], "{operator:?}: it may still run");
        cluster.settle();
        assert_eq!(cluster.wanted("/web").len(), 1, "{operator:?}: it is gone");
    }
}

#[test]
fn never_overcommits_resources() {
    let mut cluster = Cluster::with_nodes(2);
    let mut spec = app("/big", 9);
    spec.run.resources = Resources { cpu_milli: 1_000, memory_bytes: 1_024 * MIB, disk_bytes: 0 };
    cluster.put(spec).unwrap();
    assert_eq!(cluster.wanted("/big").len(), 8, "two nodes of four cores");
    let waiting = explain::waiting(&cluster.state, ClusterTime(cluster.now));
    let [waiting] = &waiting[..] else { panic!("expected one waiting app") };
    assert_eq!((waiting.count, waiting.nodes.len()), (1, 2));
    assert_eq!(waiting.nodes[0].1, Reason::InsufficientCpus);
    assert_eq!(waiting.nodes[0].2, "needs 1.000 cpus, 0.000 are free");
    let declined: Vec<_> = waiting.reasons.iter().map(|it| (it.1, it.2)).collect();
    assert_eq!(declined, [(0, 2), (0, 2), (0, 2), (0, 2), (2, 2), (0, 0), (0, 0), (0, 0)], "the funnel adds up");

    cluster.register("n3", &[]).unwrap();
    assert_eq!(cluster.wanted("/big").len(), 9, "the waiting app uses the new capacity");
}

#[test]
fn host_ports_are_exclusive_until_the_container_is_gone() {
    let mut cluster = Cluster::with_nodes(1);
    let mut spec = app("/web", 1);
    spec.run.ports = vec![port(HostPortSpec::Fixed(8080)), port(HostPortSpec::Any)];
    cluster.put(spec.clone()).unwrap();
    cluster.settle();
    let first = cluster.state.instance(cluster.wanted("/web")[0]).unwrap().clone();
    assert_eq!(first.ports, [8080, 31_000]);

    spec.id = crate::support::id("/other");
    cluster.put(spec).unwrap();
    assert_eq!(cluster.summary("/other"), "");
    let waits = explain::app(&cluster.state, cluster.app("/other"), ClusterTime(cluster.now)).unwrap();
    assert_eq!(waits.nodes[0].2, format!("host port 8080 is held by instance {}", first.id));

    cluster.submit(Command::RemoveApp { app: crate::support::id("/web"), force: false }).unwrap();
    assert_eq!(cluster.summary("/other"), "", "a stopping instance still holds the port");
    cluster.run_agents(Health::Healthy);
    assert_eq!(cluster.summary("/other"), "1 new staging");
    let second = cluster.state.instance(cluster.wanted("/other")[0]).unwrap();
    assert_eq!(second.ports, [8080, 31_001], "a freed port is not reused right away");
}

#[test]
fn tcp_and_udp_ports_are_held_separately() {
    let mut cluster = Cluster::with_nodes(1);
    let dns = |id: &str, protocols: &[Protocol]| {
        let mut spec = app(id, 1);
        let port = |it: &Protocol| PortSpec { protocol: *it, ..port(HostPortSpec::Fixed(53)) };
        spec.run.ports = protocols.iter().map(port).collect();
        spec
    };
    cluster.put(dns("/tcp", &[Protocol::Tcp])).unwrap();
    cluster.put(dns("/udp", &[Protocol::Udp])).unwrap();
    cluster.put(dns("/both", &[Protocol::Both])).unwrap();
    cluster.put(dns("/pair", &[Protocol::Udp, Protocol::Tcp])).unwrap();
    cluster.settle();
    let pictures = |cluster: &Cluster| ["/tcp", "/udp", "/both", "/pair"].map(|it| cluster.summary(it).is_empty());
    assert_eq!(pictures(&cluster), [false, false, true, true]);
    let waits = explain::app(&cluster.state, cluster.app("/both"), ClusterTime(cluster.now)).unwrap();
    assert_eq!(waits.nodes[0].1, Reason::InsufficientPorts);

    for id in ["/tcp", "/udp"] {
        assert!(
            cluster.summary("/both").is_empty() && cluster.summary("/pair").is_empty(),
            "only one protocol is free"
        );
        cluster.submit(Command::RemoveApp { app: crate::support::id(id), force: false }).unwrap();
        cluster.run_agents(Health::Healthy);
    }
    cluster.settle();
    assert_eq!(pictures(&cluster).iter().filter(|it| **it).count(), 1, "one of the two remaining apps has both");
}

#[test]
fn placement_checks_node_roles_and_allowed_parameters() {
    let mut cluster = Cluster::with_nodes(1);
    let mut spec = app("/web", 1);
    spec.policy.role = "edge".into();
    cluster.put(spec.clone()).unwrap();
    let waits = explain::app(&cluster.state, cluster.app("/web"), ClusterTime(cluster.now)).unwrap();
    let why = (waits.nodes[0].1, waits.nodes[0].2.as_str());
    assert_eq!(why, (Reason::UnfulfilledRole, "its attribute 'role' must be edge: it has none"));
    cluster.register("n2", &[("role", "edge")]).unwrap();
    assert_eq!(cluster.summary("/web"), "1 new staging");

    let mut any = app("/any", 1);
    any.policy = Policy { accepted_roles: vec!["edge".into(), "*".into()], ..Policy::clone(&spec.policy) }.into();
    assert!(any.policy.required_roles().is_empty(), "any node will do");

    let mut asking = app("/asking", 1);
    asking.run.parameters = vec![("cap-add".into(), "NET_ADMIN".into())];
    cluster.put(asking).unwrap();
    let waits = explain::app(&cluster.state, cluster.app("/asking"), ClusterTime(cluster.now)).unwrap();
    assert_eq!(waits.nodes[0].2, "'cap-add=NET_ADMIN' is not in its agent's parameters_allowed");
    let mut node = crate::support::node("n3", &[]);
    node.grants = Grants(["cap-add".to_owned()].into());
    cluster.submit(Command::Register { node }).unwrap();
    assert_eq!(cluster.summary("/asking"), "1 new staging");
    let id = cluster.wanted("/asking")[0];
    assert_eq!(cluster.state.instance(id).unwrap().node.as_str(), "n3");
}

#[test]
fn named_container_runs_once_per_node() {
    let mut cluster = Cluster::with_nodes(0);
    let allowing = |name: &str| {
        let mut node = crate::support::node(name, &[]);
        node.grants = Grants(["name".to_owned()].into());
        Command::Register { node }
    };
    for name in ["n1", "n2"] {
        cluster.submit(allowing(name)).unwrap();
    }
    let mut spec = app("/web", 3);
    spec.run.parameters = vec![("name".into(), "web".into())];
    cluster.put(spec.clone()).unwrap();
    let nodes = |cluster: &Cluster| -> Vec<String> {
        let mut nodes: Vec<_> = cluster.state.instances().map(|it| it.node.to_string()).collect();
        nodes.sort();
        nodes
    };
    assert_eq!(nodes(&cluster), ["n1", "n2"], "two in one plan, on two nodes; the third one waits");
    cluster.settle();
    let waits = explain::app(&cluster.state, cluster.app("/web"), ClusterTime(cluster.now)).unwrap();
    let why = "another instance of the app on this node uses the container name 'web' (Docker parameter 'name')";
    assert!(waits.nodes.iter().all(|it| it.2 == why), "{:?}", waits.nodes);
    cluster.submit(allowing("n3")).unwrap();
    assert_eq!(nodes(&cluster), ["n1", "n2", "n3"]);
    cluster.settle();

    // A new version with the same name waits until the old one is gone; one with another name does not.
    spec.run.image = "web:2".into();
    spec.policy.upgrade = UpgradeStrategy { min_health_ppm: 1_000_000, max_over_ppm: 1_000_000 };
    cluster.put(spec.clone()).unwrap();
    assert_eq!(cluster.summary("/web"), "3 old healthy");
    spec.policy.upgrade = UpgradeStrategy { min_health_ppm: 0, max_over_ppm: 0 };
    cluster.submit(Command::PutApps { apps: vec![(spec.clone(), Expect::Any)], force: true }).unwrap();
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "3 new healthy");
    spec.run.parameters[0].1 = "web-3".into();
    spec.policy.upgrade = UpgradeStrategy { min_health_ppm: 1_000_000, max_over_ppm: 1_000_000 };
    cluster.put(spec).unwrap();
    cluster.settle();
    assert_eq!(cluster.summary("/web"), "3 new healthy");
}

#[test]
fn dynamic_ports_can_be_exhausted() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/web", 12)).unwrap();
    assert_eq!(cluster.wanted("/web").len(), 10, "the node offers ten ports");
    let ports: std::collections::BTreeSet<u16> =
        cluster.state.instances().flat_map(|it| it.ports.iter().copied()).collect();
    assert_eq!(ports.len(), 10);
    let waits = explain::app(&cluster.state, cluster.app("/web"), ClusterTime(cluster.now)).unwrap();
    assert_eq!(waits.nodes[0].1, Reason::InsufficientPorts);
}

#[test]
fn ignores_stale_steps() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/web", 1)).unwrap();
    cluster.settle();
    let app_id = crate::support::id("/web");
    let version = cluster.app("/web").current.version;
    let node = NodeId::new("n1");
    let taken = cluster.state.instances().next().unwrap().ports.clone();
    for (what, step) in [
        (
            "a held port",
            Step::Launch { app: app_id.clone(), version, node: node.clone(), ports: taken, reservation: None },
        ),
        (
            "no port",
            Step::Launch { app: app_id.clone(), version, node: node.clone(), ports: vec![], reservation: None },
        ),
        (
            "a port outside the range",
            Step::Launch { app: app_id.clone(), version, node: node.clone(), ports: vec![80], reservation: None },
        ),
        (
            "an old version",
            Step::Launch {
                app: app_id.clone(),
                version: Timestamp(1),
                node: node.clone(),
                ports: vec![31_005],
                reservation: None,
            },
        ),
        (
            "not missing any more",
            Step::Launch { app: app_id.clone(), version, node: node.clone(), ports: vec![31_005], reservation: None },
        ),
        (
            "no node",
            Step::Launch { app: app_id, version, node: NodeId::new("nx"), ports: vec![31_005], reservation: None },
        ),
        ("no surplus", Step::Stop { instance: cluster.wanted("/web")[0], reason: StopReason::Surplus }),
        ("not out of date", Step::Stop { instance: cluster.wanted("/web")[0], reason: StopReason::Replaced }),
    ] {
        assert_eq!(cluster.apply(Command::Execute { steps: vec![step] }), Err(Rejected::NoChange), "{what}");
    }
}

#[test]
fn service_ports_are_unique_kept_and_freed() {
    let mut cluster = Cluster::with_nodes(1);
    let service_ports = |cluster: &Cluster, app: &str| -> Vec<u16> {
        cluster.app(app).current.spec.run.ports.iter().map(|it| it.service_port).collect()
    };
    let mut two = app("/two", 0);
    two.run.ports = vec![port(HostPortSpec::Any), port(HostPortSpec::Any)];
    cluster.put(app("/one", 0)).unwrap();
    cluster.put(two.clone()).unwrap();
    assert_eq!(service_ports(&cluster, "/one"), [10_000]);
    assert_eq!(service_ports(&cluster, "/two"), [10_001, 10_002]);
    cluster.put(crate::support::image(two, "web:2")).unwrap();
    assert_eq!(service_ports(&cluster, "/two"), [10_001, 10_002], "kept across an update");
}

#[test]
fn an_app_that_keeps_its_service_ports_needs_no_new_ones() {
    let mut cluster = Cluster::with_nodes(1);
    let many = |n: usize| {
        let mut spec = app("/many", 0);
        spec.run.ports = vec![port(HostPortSpec::None); n];
        spec
    };
    cluster.put(many(10_000)).unwrap();
    cluster.settle();
    let mut again = many(10_000);
    again.policy.labels.insert("team".to_owned(), "pay".to_owned());
    cluster.put(again).unwrap();
    cluster.settle();
    assert_eq!(cluster.put(app("/one-more", 0)), Err(Rejected::NoServicePort));
}

#[test]
fn explicit_service_port_is_not_assigned_twice() {
    let mut cluster = Cluster::with_nodes(1);
    cluster.put(app("/web", 0)).unwrap();
    let mut two = app("/web", 0);
    two.run.ports = vec![port(HostPortSpec::Any), PortSpec { service_port: 10_000, ..port(HostPortSpec::Any) }];
    cluster.put(two).unwrap();
    let ports: Vec<u16> = cluster.app("/web").current.spec.run.ports.iter().map(|it| it.service_port).collect();
    assert_eq!(ports, [10_001, 10_000]);
}

#[test]
fn service_port_range_is_configurable() {
    let mut cluster = Cluster::with_nodes(1);
    let chosen = |cluster: &Cluster, id: &str| cluster.app(id).current.spec.run.ports[0].service_port;
    cluster.put(app("/old", 0)).unwrap();
    let settings = Settings { service_ports: PortRange { first: 20_000, last: 20_002 }, ..Settings::default() };
    cluster.submit(Command::Configure { settings }).unwrap();
    let mut fixed = app("/fixed", 0);
    fixed.run.ports[0].service_port = 20_001;
    cluster.put(fixed).unwrap();
    for (id, expect) in [("/a", 20_000), ("/b", 20_002)] {
        cluster.put(app(id, 0)).unwrap();
        assert_eq!(chosen(&cluster, id), expect);
    }
    assert_eq!(cluster.put(app("/c", 0)), Err(Rejected::NoServicePort));
    assert_eq!(chosen(&cluster, "/old"), 10_000, "assigned ports are kept");
    // The count rebuilt from a snapshot matches the incremental one.
    cluster.state = cluster.state.clone().indexed();
    assert_eq!(cluster.put(app("/c", 0)), Err(Rejected::NoServicePort));
    cluster.submit(Command::RemoveApp { app: crate::support::id("/a"), force: false }).unwrap();
    cluster.settle();
    cluster.put(app("/c", 0)).unwrap();
    assert_eq!(chosen(&cluster, "/c"), 20_000);
    cluster.put(app("/a", 0)).unwrap_err();
}
