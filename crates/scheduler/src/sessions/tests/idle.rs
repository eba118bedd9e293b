//! Session behavior over time in an idle cluster.

use super::*;

/// Returns a server with `n` admitted agents.
fn many(n: u32) -> (Harness, Vec<LinkId>) {
    let mut desk = Harness::new();
    for it in 2..=n {
        desk.apply(Command::Register { node: node(it) });
    }
    let links = (1..=n).map(|it| desk.join(it)).collect();
    (desk, links)
}

#[test]
fn checks_idle_agent_once_per_timeout() {
    let (mut desk, links) = many(200);
    desk.advance(0);
    let before = desk.sessions.n_alarms_handled;
    for round in 0..300 {
        if round % 8 == 0 {
            for link in &links {
                desk.receive(*link, FromAgent::Heartbeat { generation: 1, time: None, outcomes: None });
            }
        }
        desk.advance(100);
    }
    let looked = desk.sessions.n_alarms_handled - before;
    assert!((400..=800).contains(&looked), "30 s is three timeouts for each of 200 agents: {looked}");
    for link in &links {
        assert!(!desk.actions(*link).contains(&LinkAction::Close), "no agent is disconnected");
    }
}

#[test]
fn disconnects_only_unresponsive_agent_at_timeout() {
    let (mut desk, links) = many(3);
    for _ in 0..99 {
        desk.advance(100);
        desk.receive(links[0], FromAgent::Alive);
        desk.receive(links[1], FromAgent::Alive);
    }
    assert!(!desk.actions(links[2]).contains(&LinkAction::Close), "the timeout has not expired yet");
    desk.advance(100);
    assert_eq!(desk.actions(links[2]), [LinkAction::Close]);
    for link in &links[..2] {
        assert!(!desk.actions(*link).contains(&LinkAction::Close));
    }
}

#[test]
fn replaced_instance_runs_until_replacement_is_healthy() {
    let mut desk = Harness::new();
    desk.apply(Command::Register { node: node(2) });
    desk.put(small(2, "a"));
    let running = ObservedState::Running {
        ip: None,
        health: Health::Unknown,
        checks: Vec::new(),
        readiness: Readiness::default(),
    };
    let see = |desk: &mut Harness, instance: InstanceId| {
        let node = desk.state.instance(instance).expect("the instance exists").node.clone();
        let checks_version = desk.state.assignment(desk.state.instance(instance).expect("the instance exists")).policy;
        let observations = vec![Observation {
            instance,
            checks_version,
            trial: None,
            seen: running.clone(),
            evidence: None,
            volume_missing: false,
        }];
        desk.apply(Command::Report { node, observations, destroyed: Vec::new() });
    };
    let all: Vec<InstanceId> = desk.state.instances().map(|it| it.id).collect();
    for it in &all {
        see(&mut desk, *it);
    }
    // The deployment finishes once the instances have run for a while.
    desk.clock += 60_000;
    let execute = |desk: &mut Harness| {
        let steps = plan(&desk.state, &mut desk.queue, ClusterTime(desk.clock + desk.state.index())).steps;
        desk.apply(Command::Execute { steps });
    };
    execute(&mut desk);
    assert_eq!(desk.state.active_deployments().count(), 0);
    let lost =
        desk.state.instances().find(|it| it.node == NodeId::new("n1")).expect("instances are spread across nodes").id;
    desk.apply(Command::MarkLost { node: NodeId::new("n1") });
    execute(&mut desk);
    let successor =
        desk.state.instances().map(|it| it.id).find(|it| !all.contains(it)).expect("the instance is replaced");

    desk.apply(Command::Register { node: node(1) });
    let link = desk.join(1);
    let mut sent = SentAssignments::default();
    sent.add_changes(super::all());
    let mut stops = |desk: &mut Harness| -> Vec<bool> {
        for letter in desk.actions(link) {
            let LinkAction::Update { news, .. } = letter else { continue };
            sent.add_changes(news);
        }
        let reported = assignments(&frames(&mut sent, &desk.state));
        reported.iter().filter(|it| it.instance == lost).map(|it| it.stop).collect()
    };
    assert_eq!(stops(&mut desk), [false], "its replacement is not healthy yet");
    see(&mut desk, successor);
    desk.receive(link, FromAgent::Alive);
    assert_eq!(stops(&mut desk), [true]);
}
