//! A lost node returns with a healthy instance that had been given up.

use crate::support::{Cluster, app, id, image, port, upgrade};
use cluster::gateway::GatewayInfo;
use cluster::state::format_version::{FORMAT_VERSION, REINSTATEMENTS};
use cluster::*;
use model::protocol::ObservedState;

/// What happens to the app while none of its new instances becomes healthy.
#[derive(Clone, Copy, Debug)]
enum Action {
    Update,
    Canary,
    Pause,
    RollBack,
    Fail,
    Drain,
    Scale(u32),
    CrashOthers,
}

struct World {
    cluster: Cluster,
    /// The only healthy instance, which runs on `n1`.
    survivor: InstanceId,
}

impl World {
    fn new(format_version: u32, mut spec: AppSpec) -> Self {
        let mut cluster = Cluster::with_nodes(1);
        cluster.submit(Command::RaiseFormatVersion { format_version }).unwrap();
        let agent = cluster.state.nodes().next().unwrap().description.agent;
        cluster.submit(Command::RegisterGateway { agent, info: GatewayInfo::default() }).unwrap();
        spec.run.ports[0].settings.app_protocol = gateway::AppProtocol::Http.into();
        spec.policy.add_labels([("EKIDEN_DEPLOYMENT_DEADLINE", "30"), ("EKIDEN_DEPLOYMENT_ROLLBACK", "false")]);
        cluster.put(spec).unwrap();
        cluster.settle();
        cluster.register("n2", &[]).unwrap();
        Self { survivor: cluster.wanted("/web")[0], cluster }
    }

    fn change(&mut self, change: Action) {
        let web = self.cluster.app("/web");
        let (mut spec, deployment) = (image(AppSpec::clone(&web.current.spec), "web:2"), web.deployment);
        if matches!(change, Action::Canary) {
            spec.policy.add_labels([("EKIDEN_CANARY_STEPS", "50%")]);
        }
        let command = match change {
            Action::Update | Action::Canary => Command::PutApps { apps: vec![(spec, Expect::Any)], force: true },
            Action::Pause => Command::Pause { deployment: deployment.unwrap() },
            Action::RollBack => Command::RollBack { deployment: deployment.unwrap() },
            Action::Fail => return self.cluster.wait(31_000),
            Action::Drain => {
                let options = Some(CordonOptions { drains: true, reason: String::new(), for_ms: None });
                Command::Cordon { node: NodeId::new("n1"), options }
            }
            Action::Scale(instances) => Command::ScaleApps {
                apps: vec![Scaling { app: id("/web"), instances, expect: Expect::Any }],
                force: true,
            },
            Action::CrashOthers => {
                for other in self.cluster.wanted("/web").into_iter().filter(|other| *other != self.survivor) {
                    self.cluster.crash(other);
                }
                return;
            }
        };
        self.cluster.submit(command).unwrap();
    }

    fn lose(&mut self, node: &str) {
        self.cluster.submit(Command::MarkLost { node: NodeId::new(node) }).unwrap();
    }

    fn bring_back(&mut self) {
        self.cluster.register("n1", &[("rack", "a")]).unwrap();
    }

    fn is_stopped(&self) -> bool {
        self.cluster.state.assignment(self.cluster.state.instance(self.survivor).unwrap()).stop
    }

    /// Lets the agents follow their assignments, with every new instance healthy.
    fn recover(&mut self) {
        for _ in 0..6 {
            for instance in self.cluster.state.instances().cloned().collect::<Vec<_>>() {
                let (health, readiness) = (Health::Healthy, Readiness::default());
                let running = ObservedState::Running { ip: None, health, checks: Vec::new(), readiness };
                let must_stop = self.cluster.state.must_stop(&instance);
                self.cluster.report(instance.id, if must_stop { ObservedState::Removed } else { running });
            }
            self.cluster.wait(2_000);
        }
    }
}

#[test]
fn last_healthy_instance_survives_a_loss_at_any_point_of_any_change() {
    use Action::*;
    let histories: [&[Action]; 11] = [
        &[CrashOthers],
        &[Update, CrashOthers],
        &[Update, Pause],
        &[Update, CrashOthers, Pause],
        &[Update, RollBack],
        &[Update, Fail, CrashOthers],
        &[Update, Drain],
        &[Canary, RollBack],
        &[Canary, Fail],
        &[Drain, CrashOthers],
        &[Scale(3), Scale(1)],
    ];
    let after = |inactive_ms| Unreachable::After { inactive_ms, expunge_ms: inactive_ms };
    for (format_version, unreachable) in [
        (REINSTATEMENTS.since() - 1, after(0)),
        (FORMAT_VERSION, after(0)),
        (FORMAT_VERSION, after(300_000)),
        (FORMAT_VERSION, Unreachable::Disabled),
    ] {
        for changes in histories {
            for (lost_at, back_at) in (0..=changes.len()).flat_map(|back| (0..=back).map(move |lost| (lost, back))) {
                let case = format!("format {format_version}, {unreachable:?}, {changes:?}, lost {lost_at}..{back_at}");
                let mut spec = app("/web", 1);
                spec.policy.unreachable = unreachable;
                let mut world = World::new(format_version, spec);
                for step in 0..=changes.len() {
                    if step == lost_at {
                        world.lose("n1");
                    }
                    if step == back_at {
                        world.bring_back();
                    }
                    assert!(step < back_at || !world.is_stopped(), "{case}: stopped at {step}");
                    if let Some(change) = changes.get(step) {
                        world.change(*change);
                    }
                }
                world.recover();
                let (web, summary) = (world.cluster.app("/web"), world.cluster.summary("/web"));
                let has_converged = matches!(&*summary, "1 new healthy" | "1 old healthy") && web.deployment.is_none();
                assert!(has_converged || web.is_paused(), "{case}: {summary}");
            }
        }
    }
}

#[test]
fn instance_is_reinstated_if_its_replacement_is_lost_too() {
    let mut spec = app("/web", 1);
    spec.run.ports = vec![port(HostPortSpec::Fixed(31_005))];
    let mut world = World::new(FORMAT_VERSION, spec);
    world.lose("n1");
    world.cluster.settle();
    world.lose("n2");
    world.bring_back();
    assert_eq!(world.cluster.wanted("/web"), [world.survivor]);
}

#[test]
fn returned_instances_do_not_block_an_update_without_extra_capacity() {
    let mut world = World::new(FORMAT_VERSION, upgrade(app("/web", 4), 50, 0));
    world.change(Action::Update);
    world.lose("n1");
    world.bring_back();
    assert_eq!(routing_table::endpoints(&world.cluster.state, world.cluster.app("/web")).len(), 2);
    world.recover();
    assert_eq!(world.cluster.summary("/web"), "4 new healthy");
}

#[test]
fn final_stop_is_not_withdrawn_when_the_replacement_crashes() {
    for cause in ["killed", "superseded", "already sent"] {
        let mut world = World::new(FORMAT_VERSION, app("/web", 1));
        world.lose("n1");
        world.cluster.settle();
        match cause {
            "killed" => {
                let kill = Command::Kill { instances: vec![world.survivor], scale: false, force: false, wipe: false };
                world.cluster.submit(kill).unwrap();
            }
            "superseded" => {
                world.change(Action::Update);
                world.cluster.settle();
            }
            _ => {
                world.bring_back();
                world.lose("n1");
            }
        }
        world.change(Action::CrashOthers);
        world.bring_back();
        assert!(world.is_stopped(), "{cause}");
    }
}
