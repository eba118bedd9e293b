//! Session behavior over time in an idle cluster.

use super::*;

/// Returns a server with `n` admitted agents.
fn many(n: u32) -> (Desk, Vec<LinkId>) {
    let mut desk = Desk::new();
    for it in 2..=n {
        desk.apply(Command::Register { node: node(it) });
    }
    let links = (1..=n).map(|it| desk.joined(it)).collect();
    (desk, links)
}

#[test]
fn checks_idle_agent_once_per_timeout() {
    let (mut desk, links) = many(200);
    desk.pass(0);
    let before = desk.sessions.n_looked;
    for round in 0..300 {
        if round % 8 == 0 {
            for link in &links {
                desk.say(*link, FromAgent::Obeys { generation: 1, time: None });
            }
        }
        desk.pass(100);
    }
    let looked = desk.sessions.n_looked - before;
    assert!((400..=800).contains(&looked), "30 s is three timeouts for each of 200 agents: {looked}");
    for link in &links {
        assert!(!desk.letters(*link).contains(&Letter::End), "no agent is disconnected");
    }
}

#[test]
fn disconnects_only_unresponsive_agent_at_timeout() {
    let (mut desk, links) = many(3);
    for _ in 0..99 {
        desk.pass(100);
        desk.say(links[0], FromAgent::Alive);
        desk.say(links[1], FromAgent::Alive);
    }
    assert!(!desk.letters(links[2]).contains(&Letter::End), "the timeout has not expired yet");
    desk.pass(100);
    assert_eq!(desk.letters(links[2]), [Letter::End]);
    for link in &links[..2] {
        assert!(!desk.letters(*link).contains(&Letter::End));
    }
}

#[test]
fn replaced_instance_runs_until_replacement_is_healthy() {
    let mut desk = Desk::new();
    desk.apply(Command::Register { node: node(2) });
    desk.put(small(2, "a"));
    let running =
        Seen::Running { ip: None, health: Health::Unknown, checks: Vec::new(), readiness: Readiness::default() };
    let see = |desk: &mut Desk, instance: InstanceId| {
        let node = desk.state.instance(instance).expect("the instance exists").node.clone();
        let judged_by = desk.state.assignment(desk.state.instance(instance).expect("the instance exists")).policy;
        let observations =
            vec![Observation { instance, judged_by, trial: None, seen: running.clone(), evidence: None }];
        desk.apply(Command::Report { node, observations, destroyed: Vec::new() });
    };
    let all: Vec<InstanceId> = desk.state.instances().map(|it| it.id).collect();
    for it in &all {
        see(&mut desk, *it);
    }
    // The deployment finishes once the instances have run for a while.
    desk.clock += 60_000;
    let execute = |desk: &mut Desk| {
        let steps = plan(&desk.state, &mut desk.agenda, Moment(desk.clock + desk.state.index())).steps;
        desk.apply(Command::Execute { steps });
    };
    execute(&mut desk);
    assert_eq!(desk.state.active_deployments().count(), 0);
    let lost =
        desk.state.instances().find(|it| it.node == NodeId::new("n1")).expect("instances are spread across nodes").id;
    desk.apply(Command::Lose { node: NodeId::new("n1") });
    execute(&mut desk);
    let successor =
        desk.state.instances().map(|it| it.id).find(|it| !all.contains(it)).expect("the instance is replaced");

    desk.apply(Command::Register { node: node(1) });
    let link = desk.joined(1);
    let mut sent = Sent::default();
    sent.note(super::all());
    let mut stops = |desk: &mut Desk| -> Vec<bool> {
        for letter in desk.letters(link) {
            let Letter::News { news, .. } = letter else { continue };
            sent.note(news);
        }
        let told = assignments(&frames(&mut sent, &desk.state));
        told.iter().filter(|it| it.instance == lost).map(|it| it.stop).collect()
    };
    assert_eq!(stops(&mut desk), [false], "its replacement is not healthy yet");
    see(&mut desk, successor);
    desk.say(link, FromAgent::Alive);
    assert_eq!(stops(&mut desk), [true]);
}
