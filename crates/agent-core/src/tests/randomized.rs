//! Randomized tests: results arrive late and out of order, containers exit, agents restart and connections break.

use super::*;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A small linear congruential generator (modulus 2^64), so that a seed reproduces a run.
struct Lcg(u64);

impl Lcg {
    fn roll(&mut self, n: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % n
    }
}

/// A simulated Docker daemon that responds in random order and whose containers exit at random.
#[derive(Default)]
struct FakeDocker {
    containers: BTreeMap<InstanceId, Container>,
    assignments: BTreeMap<InstanceId, Assignment>,
    pending: Vec<Output>,
    removed: Vec<InstanceId>,
    /// Instances whose diagnostics are saved or may be dropped.
    kept: BTreeSet<InstanceId>,
    /// Failed attempts to save diagnostics, per instance.
    partly: BTreeMap<InstanceId, u32>,
    /// Whether the agent is disconnected.
    is_disconnected: bool,
    /// Instances that the agent restarted while disconnected.
    restarted: BTreeSet<InstanceId>,
}

impl FakeDocker {
    /// Queues an agent's outputs. With `later`, they run after those already queued.
    fn enqueue(&mut self, outputs: Vec<Output>, later: bool) {
        for output in &outputs {
            match output {
                Output::Start { assignment } if self.is_disconnected => {
                    self.restarted.insert(assignment.instance);
                }
                Output::Reconnect { .. } => self.is_disconnected = true,
                _ => {}
            }
        }
        let at = if later { 0 } else { self.pending.len() };
        self.pending.splice(at..at, outputs);
    }

    fn perform(&mut self, output: Output, dice: &mut Lcg, seed: u64) -> Option<Input> {
        let away = dice.roll(6) == 0;
        let message = || "away".to_owned();
        Some(match output {
            Output::List { epoch: _ } if away => Input::ListFailed { message: message() },
            Output::List { epoch } => {
                let listed = |(instance, it): (&InstanceId, &Container)| {
                    let listing = match it {
                        Container::Running { ip, ipv6 } => ListedState::Running { ip: ip.clone(), ipv6: ipv6.clone() },
                        Container::Exited(_) => ListedState::Exited,
                        _ => ListedState::Created,
                    };
                    ListedContainer { instance: *instance, listing, origin: ContainerOrigin::default() }
                };
                Input::ContainersListed { epoch, containers: self.containers.iter().map(listed).collect() }
            }
            Output::Inspect { instance, epoch } if away => {
                Input::Inspected { instance, epoch, container: Err(message()) }
            }
            Output::Inspect { instance, epoch } => {
                Input::Inspected { instance, epoch, container: Ok(self.at(instance)) }
            }
            Output::Start { assignment } => {
                let instance = assignment.instance;
                let done = match (away, dice.roll(8)) {
                    (true, 0..=3) => OperationResult::Unavailable { message: message() },
                    (false, 0) => OperationResult::Rejected { message: "no".into(), container: self.at(instance) },
                    (away, _) => {
                        if matches!(self.at(instance), Container::Absent | Container::Created) {
                            let is_first = !self.assignments[&instance].started || self.restarted.contains(&instance);
                            assert!(is_first, "started twice, seed {seed}");
                            self.containers.insert(instance, running());
                        }
                        if away {
                            OperationResult::Unavailable { message: message() }
                        } else {
                            OperationResult::Succeeded(self.at(instance))
                        }
                    }
                };
                Input::Completed { instance, result: done }
            }
            Output::Stop { instance, .. } => {
                assert!(self.assignments[&instance].stop, "stopped without a stop assignment, seed {seed}");
                if !away && self.at(instance) == running() {
                    self.containers.insert(instance, exited(143));
                }
                let result = if away {
                    OperationResult::Unavailable { message: message() }
                } else {
                    OperationResult::Succeeded(self.at(instance))
                };
                Input::Completed { instance, result }
            }
            Output::SaveDiagnostics { instance, .. } => {
                let result = match (away, dice.roll(4)) {
                    (true, _) => SaveDiagnosticsResult::Unavailable { message: message() },
                    (false, _) if self.at(instance) == Container::Absent => SaveDiagnosticsResult::Gone,
                    (false, 0) => SaveDiagnosticsResult::Partial { message: message(), evidence: Arc::default() },
                    (false, _) => {
                        self.kept.insert(instance);
                        SaveDiagnosticsResult::Saved(Arc::default())
                    }
                };
                // The agent gives up after repeated failures.
                if let SaveDiagnosticsResult::Partial { .. } = result {
                    let n = self.partly.entry(instance).or_default();
                    *n += 1;
                    if *n > 3 {
                        self.kept.insert(instance);
                    }
                }
                Input::DiagnosticsSaved { instance, result }
            }
            Output::Remove { instance } => {
                let kept = self.kept.contains(&instance) || !matches!(self.at(instance), Container::Exited(_));
                assert!(kept, "removed before its diagnostics were saved, seed {seed}");
                assert_ne!(self.at(instance), running(), "removed while running, seed {seed}");
                if away {
                    return Some(Input::Completed {
                        instance,
                        result: OperationResult::Unavailable { message: message() },
                    });
                }
                self.containers.remove(&instance);
                Input::Completed { instance, result: OperationResult::Succeeded(Container::Absent) }
            }
            Output::Report { sequence, observations, .. } => {
                for Observation { instance, seen, .. } in observations {
                    match seen {
                        ObservedState::Removed => {
                            assert!(
                                self.assignments[&instance].stop,
                                "reported as removed without a stop assignment, seed {seed}"
                            );
                            assert_eq!(self.at(instance), Container::Absent, "reported removed too early, seed {seed}");
                            self.removed.push(instance);
                        }
                        ObservedState::Running { .. } => {
                            self.assignments.get_mut(&instance).expect("ordered").started = true;
                        }
                        ObservedState::Ended(_) | ObservedState::Staging { .. } => {}
                    }
                }
                Input::Reported { sequence }
            }
            Output::Publish { revision, .. } if dice.roll(2) == 0 => Input::Published { revision },
            Output::Publish { .. } => Input::PublishFailed { reason: "timed out".to_owned() },
            Output::Reconnect { .. } => {
                self.is_disconnected = false;
                Input::Connected { cluster: CLUSTER }
            }
            _ => return None,
        })
    }

    fn at(&self, instance: InstanceId) -> Container {
        self.containers.get(&instance).cloned().unwrap_or(Container::Absent)
    }
}

/// Runs one seed: a phase with faults, then a calm phase in which the agent must converge.
fn check_seed(seed: u64) {
    let mut dice = Lcg(seed);
    let mut world = FakeDocker::default();
    let mut now = Timestamp(1_000_000);
    let mut agent = Agent::new(settings(true), SavedState::default());
    let mut generation = 1;
    agent.handle(Input::Connected { cluster: CLUSTER }, now);
    for step in 0..600 {
        let calm = step > 400;
        now = now.plus_ms(dice.roll(2_000));
        let input = match dice.roll(if calm { 3 } else { 12 }) {
            1 | 2 if world.pending.is_empty() => Input::Tick,
            1..=6 if !world.pending.is_empty() => {
                let n = dice.roll(world.pending.len() as u64) as usize;
                let output = world.pending.swap_remove(n);
                let mut fair = Lcg(1);
                let dice = if calm { &mut fair } else { &mut dice };
                let Some(input) = world.perform(output, dice, seed) else { continue };
                input
            }
            7 if !calm => {
                let n = world.assignments.len() as u32;
                world.assignments.insert(instance(n), assignment(n));
                generation += 1;
                Input::Assigned {
                    generation,
                    assignments: vec![assignment(n)],
                    forget: vec![],
                    destroy: vec![],
                    complete: false,
                }
            }
            8 if !world.assignments.is_empty() => {
                let n = dice.roll(world.assignments.len() as u64) as u32;
                world.assignments.insert(instance(n), stop(n));
                generation += 1;
                Input::Assigned {
                    generation,
                    assignments: vec![stop(n)],
                    forget: vec![],
                    destroy: vec![],
                    complete: false,
                }
            }
            9 if !world.containers.is_empty() => {
                let n = dice.roll(world.containers.len() as u64) as usize;
                let instance = *world.containers.keys().nth(n).expect("a container exists");
                if dice.roll(3) == 0 {
                    world.containers.remove(&instance);
                    Input::Hint { instance }
                } else {
                    let before = world.containers.insert(instance, exited(1));
                    match exited(1) {
                        Container::Exited(exit) if before == Some(running()) && dice.roll(2) == 0 => {
                            Input::Died { instance, exit }
                        }
                        _ => Input::Hint { instance },
                    }
                }
            }
            10 => {
                let unheard = matches!(dice.roll(2), 0);
                if unheard {
                    agent = Agent::new(
                        settings(true),
                        if dice.roll(2) == 0 { agent.saved() } else { SavedState::default() },
                    );
                }
                world.pending.clear();
                if !unheard {
                    // The agent did not restart, so its pending operations still complete.
                    world.enqueue(agent.drain(), false);
                    continue;
                }
                agent.handle(Input::Connected { cluster: CLUSTER }, now);
                world.is_disconnected = false;
                let assignments = world.assignments.values().cloned().collect();
                Input::Assigned { generation, assignments, forget: vec![], destroy: vec![], complete: true }
            }
            11 if !world.is_disconnected => {
                // The agent reconnects later.
                world.enqueue(vec![Output::Reconnect { reason: String::new() }], false);
                Input::Disconnected
            }
            _ => Input::Tick,
        };
        agent.handle(input, now);
        world.enqueue(agent.drain(), false);
    }
    let mut fair = Lcg(1);
    // A restarted agent repeats the operations that were lost.
    let mut agent = Agent::new(settings(true), agent.saved());
    agent.handle(Input::Connected { cluster: CLUSTER }, now);
    let assignments = world.assignments.values().cloned().collect();
    agent.handle(Input::Assigned { generation, assignments, forget: vec![], destroy: vec![], complete: true }, now);
    (world.pending, world.is_disconnected) = (agent.drain(), false);
    for _ in 0..2_000 {
        now = now.plus_ms(1_000);
        let input = match world.pending.pop() {
            Some(output) => world.perform(output, &mut fair, seed),
            None => Some(Input::Tick),
        };
        if let Some(input) = input {
            agent.handle(input, now);
        }
        world.enqueue(agent.drain(), true);
    }
    for (instance, order) in &world.assignments {
        if order.stop {
            assert_eq!(world.at(*instance), Container::Absent, "a stop never completed, seed {seed}");
            assert!(world.removed.contains(instance), "a removal was never reported, seed {seed}");
        }
    }
}

#[test]
fn converges_and_stops_only_when_assigned() {
    for seed in 0..300 {
        check_seed(seed);
    }
}
