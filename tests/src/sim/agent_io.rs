//! Simulates an agent's I/O: requests to Docker and probes of instances.
//!
//! As in production, a start has several steps: pull, create, start, and clean up on failure. An agent that crashes in
//! between leaves the finished steps behind.

use super::client::WRONG_PATH;
use super::docker::{Container, DaemonStatus, FailureRates, Phase, Request, SimDockerError};
use super::world::{Event, World};
use crate::check::{DockerAction, SimEvent};
use crate::mutants::{self, Mutant};
use agent_core::{
    Container as Known, ContainerOrigin, Exit, Input, ListedContainer, ListedState, OperationResult, Output, Probe,
    ProbeOutcome, SaveDiagnosticsResult,
};
use cluster::{Diagnostics, HealthCheckFailure, InstanceId, LogLine, ReadinessResponse, Stream};
use model::protocol::{Assignment, FromAgent, PullRequest, PullResult};
use std::sync::Arc;

/// An in-flight request to Docker or to an instance.
#[derive(Debug)]
pub(super) enum AgentIo {
    List {
        epoch: u64,
    },
    Inspect {
        instance: InstanceId,
        epoch: u64,
    },
    Pull {
        order: Box<Assignment>,
    },
    /// A pull that the leader requested over `link`, ahead of a start.
    PullAhead {
        link: u64,
        request: PullRequest,
    },
    Create {
        order: Box<Assignment>,
        name: String,
    },
    Start {
        order: Box<Assignment>,
        name: String,
    },
    /// Removes the container after a failed start. `message` is the start error.
    Clean {
        instance: InstanceId,
        name: String,
        message: String,
    },
    Stop {
        instance: InstanceId,
        grace_ms: u64,
    },
    /// Saves the container's diagnostics.
    SaveDiagnostics {
        instance: InstanceId,
        health: Option<HealthCheckFailure>,
    },
    Remove {
        instance: InstanceId,
    },
    Probe {
        instance: InstanceId,
        check: u32,
        /// Whether the probe uses a path that always fails.
        wrong: bool,
        ends_at: u64,
    },
    /// A readiness check.
    CheckReadiness {
        instance: InstanceId,
        ends_at: u64,
    },
    /// Destroys a volume on the node's disk, without Docker.
    Destroy {
        reservation: InstanceId,
    },
}

/// The timeout for Docker requests.
const DEADLINE_MS: u64 = 5_000;

impl World {
    pub(super) fn dispatch_output(&mut self, n: usize, output: Output) {
        let errand = match output {
            Output::List { epoch } => AgentIo::List { epoch },
            Output::Inspect { instance, epoch } => AgentIo::Inspect { instance, epoch },
            Output::Start { assignment } => AgentIo::Pull { order: Box::new(assignment) },
            Output::Stop { instance, grace_ms } => AgentIo::Stop { instance, grace_ms },
            Output::SaveDiagnostics { instance, health, .. } => AgentIo::SaveDiagnostics { instance, health },
            Output::Remove { instance } => AgentIo::Remove { instance },
            Output::Probe { instance, check, probe, timeout_ms } => {
                let wrong = matches!(probe, Probe::Http { get, .. } if get.path == WRONG_PATH);
                AgentIo::Probe { instance, check, wrong, ends_at: self.now + timeout_ms }
            }
            Output::ProbeReadiness { instance, timeout_ms, .. } => {
                AgentIo::CheckReadiness { instance, ends_at: self.now + timeout_ms }
            }
            Output::Destroy { reservation } => AgentIo::Destroy { reservation },
            Output::CancelStart { instance } => {
                self.nodes[n].abandoned.insert(instance);
                return;
            }
            _ => return,
        };
        self.start_io(n, errand);
    }

    pub(super) fn pull_ahead(&mut self, n: usize, link: u64, request: PullRequest) {
        self.start_io(n, AgentIo::PullAhead { link, request });
    }

    fn start_io(&mut self, n: usize, errand: AgentIo) {
        if let AgentIo::Create { order, .. } = &errand
            && let Some(reservation) = order.reservation
        {
            self.make_volume(n, reservation);
        }
        if let (AgentIo::Create { order, .. }, Some(operations)) = (&errand, &mut self.operations) {
            operations.disks.mount(n, order);
        }
        let node = &self.nodes[n];
        let (ms, timeout) = match (node.engine.daemon, &errand) {
            (_, AgentIo::Probe { .. } | AgentIo::CheckReadiness { .. } | AgentIo::Destroy { .. }) => {
                (self.rng.range(1, 60), false)
            }
            (DaemonStatus::Hung, _) => (DEADLINE_MS, true),
            (DaemonStatus::Down, _) => (1, false),
            (DaemonStatus::Up, _) => (node.engine.latency(&self.request_of(n, &errand), &mut self.rng), false),
        };
        let incarnation = node.incarnation;
        self.after(ms, Event::Docker { node: n, incarnation, errand, timeout });
    }

    /// Handles a request that completed or timed out.
    pub(super) fn finish_io(&mut self, n: usize, incarnation: u64, errand: AgentIo, timeout: bool) {
        if let AgentIo::Probe { instance, check, wrong, ends_at } = errand {
            if self.nodes[n].incarnation == incarnation {
                let outcome = self.probe_outcome(n, instance, wrong, ends_at);
                self.agent_handle(n, Input::Probed { instance, check, outcome });
            }
            return;
        }
        if let AgentIo::CheckReadiness { .. } | AgentIo::Destroy { .. } = errand {
            return self.finish_local_io(n, incarnation, &errand);
        }
        if self.operations.as_ref().is_some_and(|operations| operations.delays_request(&errand)) {
            // A request that its agent no longer waits for is dropped.
            if self.nodes[n].incarnation == incarnation {
                self.after(super::operations::TICK_MS, Event::Docker { node: n, incarnation, errand, timeout });
            }
            return;
        }
        let request = self.request_of(n, &errand);
        let response = match self.daemon(n) {
            DaemonStatus::Down => Err(SimDockerError::Down),
            // A request that timed out may still run when the daemon recovers.
            DaemonStatus::Hung => {
                if self.rng.chance(500) {
                    self.nodes[n].engine.backlog.push(request);
                }
                Err(SimDockerError::Timeout)
            }
            DaemonStatus::Up if timeout => Err(SimDockerError::Timeout),
            DaemonStatus::Up => self.perform(n, &request),
        };
        if self.nodes[n].incarnation != incarnation || self.nodes[n].agent.is_none() {
            return;
        }
        self.handle_docker_response(n, errand, response);
    }

    /// Passes Docker's response to the agent, or starts the next step.
    fn handle_docker_response(&mut self, n: usize, errand: AgentIo, response: super::docker::DockerResponse) {
        let away = matches!(response, Err(SimDockerError::Down | SimDockerError::Timeout));
        let message = format!("{:?}", response.as_ref().err());
        let unavailable =
            |instance| Input::Completed { instance, result: OperationResult::Unavailable { message: message.clone() } };
        let input = match errand {
            AgentIo::List { epoch } => match response {
                Ok(list) => {
                    let gone = self.nodes[n].gone.iter();
                    let containers = list.iter().map(|it| &it.1).chain(gone).map(listed).collect();
                    Input::ContainersListed { epoch, containers }
                }
                Err(_) => Input::ListFailed { message },
            },
            AgentIo::Inspect { instance, epoch } => {
                let container = if away { Err(message) } else { Ok(self.inspect_container(n, &instance.to_string())) };
                Input::Inspected { instance, epoch, container }
            }
            AgentIo::Pull { order } => {
                let instance = order.instance;
                match response {
                    _ if self.nodes[n].abandoned.remove(&instance) => {
                        Input::Completed { instance, result: OperationResult::Cancelled }
                    }
                    Ok(_) => {
                        let name = instance.to_string();
                        return match self.nodes[n].engine.containers.get(&name).map(|it| it.phase) {
                            None => self.start_io(n, AgentIo::Create { order, name }),
                            Some(Phase::Created) => self.start_io(n, AgentIo::Start { order, name }),
                            Some(_) => {
                                let result = OperationResult::Succeeded(self.inspect_container(n, &name));
                                self.agent_handle(n, Input::Completed { instance, result });
                            }
                        };
                    }
                    Err(_) if away => unavailable(instance),
                    Err(_) => {
                        let container = self.inspect_container(n, &instance.to_string());
                        Input::Completed { instance, result: OperationResult::Rejected { message, container } }
                    }
                }
            }
            AgentIo::PullAhead { link, request } => {
                let error = response.err().map(|_| format!("cannot pull image {}: {message}", request.images[0].name));
                if self.nodes[n].link == Some(link) {
                    self.agent_sends(n, FromAgent::Pulled(PullResult { app: request.app, run: request.run, error }));
                }
                return;
            }
            AgentIo::Create { order, name } => match response {
                Ok(_) if mutants::is_injected(Mutant::StartsTwins) => {
                    let twin = Request::Create(
                        format!("{name}-twin"),
                        Box::new(container_of(&order, self.nodes[n].maker(&order))),
                    );
                    let _ = self.perform(n, &twin);
                    return self.start_io(n, AgentIo::Start { order, name });
                }
                Ok(_) | Err(SimDockerError::NameTaken) => return self.start_io(n, AgentIo::Start { order, name }),
                Err(_) if away => unavailable(order.instance),
                Err(_) => {
                    let container = self.inspect_container(n, &name);
                    Input::Completed {
                        instance: order.instance,
                        result: OperationResult::Rejected { message, container },
                    }
                }
            },
            AgentIo::Start { order, name } => match response {
                Ok(_) => Input::Completed {
                    instance: order.instance,
                    result: OperationResult::Succeeded(self.inspect_container(n, &name)),
                },
                Err(_) if away => unavailable(order.instance),
                Err(_) => {
                    return self.start_io(n, AgentIo::Clean { instance: order.instance, name, message });
                }
            },
            AgentIo::Clean { instance, name, message } => {
                let container = self.inspect_container(n, &name);
                if away {
                    unavailable(instance)
                } else {
                    Input::Completed { instance, result: OperationResult::Rejected { message, container } }
                }
            }
            AgentIo::SaveDiagnostics { instance, health } => {
                let result = if away {
                    SaveDiagnosticsResult::Unavailable { message }
                } else {
                    self.save_diagnostics(n, instance, health)
                };
                Input::DiagnosticsSaved { instance, result }
            }
            AgentIo::Stop { instance, .. } | AgentIo::Remove { instance } => {
                let container = self.inspect_container(n, &instance.to_string());
                match response {
                    Ok(_) | Err(SimDockerError::NoContainer) => {
                        Input::Completed { instance, result: OperationResult::Succeeded(container) }
                    }
                    Err(_) if away => unavailable(instance),
                    Err(_) => Input::Completed { instance, result: OperationResult::Rejected { message, container } },
                }
            }
            AgentIo::Probe { .. } | AgentIo::CheckReadiness { .. } | AgentIo::Destroy { .. } => return,
        };
        self.agent_handle(n, input);
    }

    /// Saves a container's diagnostics and notifies the checkers.
    fn save_diagnostics(
        &mut self,
        n: usize,
        instance: InstanceId,
        health: Option<HealthCheckFailure>,
    ) -> SaveDiagnosticsResult {
        let name = instance.to_string();
        let Some(container) = self.nodes[n].engine.containers.get(&name) else { return SaveDiagnosticsResult::Gone };
        let (exit_code, out_of_memory) = match container.phase {
            Phase::Exited { code, oom } => (Some(code), oom),
            Phase::Created | Phase::Running => (None, false),
        };
        if mutants::is_injected(Mutant::RemovesBeforeEvidence) {
            return SaveDiagnosticsResult::Saved(Arc::default());
        }
        // Fail at most once per instance, because the agent gives up on persistent failures.
        if !self.faults_stopped && self.rng.chance(50) && self.nodes[n].unread.insert(instance) {
            let message = "cannot read the container log".to_owned();
            return SaveDiagnosticsResult::Partial { message, evidence: Arc::default() };
        }
        let (id, engine) = (self.nodes[n].id(), self.nodes[n].engine.clone());
        let did = DockerAction::DiagnosticsSaved(&name, instance);
        self.log(format_args!("n{n}: {did:?}"));
        self.observe(&SimEvent::Docker { node: &id, did, engine: &engine });
        let line = LogLine { at: String::new(), stream: Stream::Stderr, text: format!("last log line of {name}") };
        SaveDiagnosticsResult::Saved(Arc::new(Diagnostics {
            exit_code,
            out_of_memory,
            health,
            lines: vec![line],
            ..Diagnostics::default()
        }))
    }

    /// Completes a readiness check or the destruction of a volume.
    fn finish_local_io(&mut self, n: usize, incarnation: u64, errand: &AgentIo) {
        if let AgentIo::Destroy { reservation } = *errand {
            // This takes effect even if the agent has crashed since.
            if !mutants::is_injected(Mutant::KeepsVolumes) {
                self.destroy_volume(n, reservation);
            }
        }
        if self.nodes[n].incarnation != incarnation {
            return;
        }
        let input = match *errand {
            AgentIo::CheckReadiness { instance, ends_at } => {
                let mut containers = self.nodes[n].engine.containers.values();
                let serving = containers.find(|it| it.instance == instance && it.is_healthy(self.now));
                let response = serving.filter(|_| self.now <= ends_at).map(|it| ReadinessResponse {
                    status: if it.is_ready(self.now) { 200 } else { 503 },
                    content_type: String::new(),
                    body: String::new(),
                });
                Input::ReadinessProbed { instance, answer: response.ok_or_else(|| "refused".to_owned()) }
            }
            AgentIo::Destroy { reservation } => Input::Destroyed { reservation, result: Ok(()) },
            _ => return,
        };
        self.agent_handle(n, input);
    }

    /// Returns the result of a health check. Some time out at random.
    fn probe_outcome(&mut self, n: usize, instance: InstanceId, wrong: bool, ends_at: u64) -> ProbeOutcome {
        let missed = !self.faults_stopped && self.rng.chance(self.options.missed_probes);
        let containers = &self.nodes[n].engine.containers;
        let of_instance = containers.values().find(|it| it.instance == instance && it.phase == Phase::Running);
        let is_delayed = self
            .operations
            .as_ref()
            .zip(of_instance)
            .is_some_and(|(operations, container)| operations.is_unhealthy(instance, container.started_at));
        match of_instance {
            None => ProbeOutcome::Refused("connection refused".to_owned()),
            Some(_) if mutants::is_injected(Mutant::BelievesEveryProbe) => ProbeOutcome::Success,
            Some(it) if is_delayed || !it.is_healthy(self.now) => ProbeOutcome::Failure("returned 503".to_owned()),
            Some(_) if wrong => ProbeOutcome::Failure("returned 404".to_owned()),
            Some(_) if missed || self.now > ends_at => ProbeOutcome::Failure("timed out".to_owned()),
            Some(_) => ProbeOutcome::Success,
        }
    }

    /// Creates the volume before the container, unless it exists.
    fn make_volume(&mut self, n: usize, reservation: InstanceId) {
        if self.nodes[n].engine.volumes.insert(reservation) {
            self.report_volume(n, DockerAction::CreatedVolume(reservation));
        }
    }

    fn destroy_volume(&mut self, n: usize, reservation: InstanceId) {
        if let Some(operations) = &mut self.operations {
            operations.disks.destroy(reservation);
        }
        if self.nodes[n].engine.volumes.remove(&reservation) {
            self.report_volume(n, DockerAction::DestroyedVolume(reservation));
        }
    }

    fn report_volume(&mut self, n: usize, did: DockerAction<'_>) {
        let (id, engine) = (self.nodes[n].id(), self.nodes[n].engine.clone());
        self.log(format_args!("n{n}: {did:?}"));
        self.observe(&SimEvent::Docker { node: &id, did, engine: &engine });
    }

    fn inspect_container(&self, n: usize, name: &str) -> Known {
        self.nodes[n].engine.containers.get(name).map_or(Known::Absent, known)
    }

    /// Performs a Docker request and notifies the checkers.
    fn perform(&mut self, n: usize, request: &Request) -> super::docker::DockerResponse {
        let luck = FailureRates { start_fails: self.options.start_fails, pull_fails: self.options.pull_fails };
        let luck = if self.faults_stopped { FailureRates::default() } else { luck };
        let engine = &mut self.nodes[n].engine;
        let before = subject(request).and_then(|it| engine.containers.get(it).cloned());
        let response = engine.perform(request, self.now, luck, &mut self.rng);
        self.report_docker_action(n, request, before.as_ref(), &response);
        response
    }

    fn report_docker_action(
        &mut self,
        n: usize,
        request: &Request,
        before: Option<&Container>,
        response: &super::docker::DockerResponse,
    ) {
        if let (Request::Pull(image), Ok(_)) = (request, response) {
            self.observe(&SimEvent::ImagePulled { node: &self.nodes[n].id(), image });
        }
        let Some(name) = subject(request) else { return };
        let engine = &self.nodes[n].engine;
        let after = engine.containers.get(name).cloned();
        let ran = before.is_some_and(|it| it.phase == Phase::Running);
        let did = match (request, response, before.or(after.as_ref()).map(|it| it.instance)) {
            (Request::Create(..), Ok(_), Some(id)) => DockerAction::Created(name, id),
            (Request::Start(_), Ok(_), Some(id)) if !ran => DockerAction::Started(name, id),
            (Request::Start(_), Err(trouble), Some(id)) => DockerAction::StartFailed(name, id, trouble),
            (Request::Stop(..), Ok(_), Some(id)) if ran => DockerAction::Stopped(name, id),
            (Request::Remove(_), Ok(_), Some(id)) => DockerAction::Removed(name, id),
            _ => return,
        };
        let (id, engine) = (self.nodes[n].id(), engine.clone());
        self.log(format_args!("n{n}: {did:?}"));
        self.observe(&SimEvent::Docker { node: &id, did, engine: &engine });
        if matches!(did, DockerAction::Started(..)) {
            self.stats.starts += 1;
            if let Some(container) = after
                && let Some(ms) = container.exits_after(&mut self.rng)
            {
                let n_starts = container.n_starts;
                self.after(ms, Event::ContainerExit { node: n, name: name.to_owned(), n_starts });
            }
        }
        if let Some(container) = before {
            if mutants::is_injected(Mutant::DestroysVolumes)
                && matches!(did, DockerAction::Removed(..))
                && let Some(reservation) = container.volume
            {
                self.destroy_volume(n, reservation);
            }
            self.hint(n, container.instance);
        }
    }

    /// Schedules a Docker event for the container. Some events are lost.
    fn hint(&mut self, n: usize, instance: InstanceId) {
        if self.rng.chance(800) {
            let ms = self.rng.range(1, 100);
            self.after(ms, Event::FromDocker { node: n, input: Input::Hint { instance } });
        }
    }

    /// Schedules a Docker exit event. Sometimes it is only a generic event, or is lost.
    pub(super) fn died(&mut self, n: usize, instance: InstanceId, code: i64, out_of_memory: bool) {
        if self.rng.chance(300) {
            return self.hint(n, instance);
        }
        let (ms, exit) = (self.rng.range(1, 100), Exit { code: Some(code), out_of_memory, ..Exit::default() });
        self.after(ms, Event::FromDocker { node: n, input: Input::Died { instance, exit } });
    }

    /// Delivers a Docker event to the agent.
    pub(super) fn deliver_docker_event(&mut self, n: usize, input: Input) {
        if self.daemon(n) == DaemonStatus::Up {
            self.agent_handle(n, input);
        }
    }

    /// Runs the requests that queued up while the daemon was hung.
    pub(super) fn drain_docker_backlog(&mut self, n: usize) {
        for request in std::mem::take(&mut self.nodes[n].engine.backlog) {
            // The caller has already timed out.
            let _ = self.perform(n, &request);
        }
    }

    /// Handles a container that exits on its own.
    pub(super) fn container_exits(&mut self, n: usize, name: &str, n_starts: u32) {
        let engine = &mut self.nodes[n].engine;
        let running = engine.containers.get(name).filter(|it| it.n_starts == n_starts && it.phase == Phase::Running);
        if let Some((instance, code)) = running.map(|it| (it.instance, it.exit_code())) {
            engine.exit_container(name, code, false);
            self.died(n, instance, code, false);
        }
    }

    /// Kills or removes a random container on the node.
    pub(super) fn inject_container_fault(&mut self, n: usize) {
        let names: Vec<String> = self.nodes[n].engine.containers.keys().cloned().collect();
        if names.is_empty() {
            return;
        }
        let name = self.rng.pick(&names).clone();
        let removed = self.rng.chance(250);
        let oom = self.rng.chance(300);
        let id = self.nodes[n].id();
        let containers = &mut self.nodes[n].engine.containers;
        let Some(it) = containers.get_mut(&name) else { return };
        let (instance, ran) = (it.instance, it.phase == Phase::Running);
        if removed {
            let gone = containers.remove(&name);
            if mutants::is_injected(Mutant::ListsWhatIsGone) {
                self.nodes[n].gone.extend(gone);
            }
            let engine = self.nodes[n].engine.clone();
            // An external removal leaves no diagnostics to save.
            self.observe(&SimEvent::Docker {
                node: &id,
                did: DockerAction::DiagnosticsSaved(&name, instance),
                engine: &engine,
            });
            self.observe(&SimEvent::Docker { node: &id, did: DockerAction::Removed(&name, instance), engine: &engine });
        } else if ran {
            it.phase = Phase::Exited { code: 137, oom };
        }
        self.log(format_args!("n{n}: fault in container {name}, removed: {removed}"));
        if ran && !removed {
            self.died(n, instance, 137, oom);
        } else if !mutants::is_injected(Mutant::ListsWhatIsGone) {
            self.hint(n, instance);
        }
    }

    fn request_of(&self, n: usize, errand: &AgentIo) -> Request {
        match errand {
            AgentIo::List { .. }
            | AgentIo::Inspect { .. }
            | AgentIo::Probe { .. }
            | AgentIo::CheckReadiness { .. }
            | AgentIo::SaveDiagnostics { .. }
            | AgentIo::Destroy { .. } => Request::List,
            AgentIo::Pull { order } => Request::Pull(image_of(order)),
            AgentIo::PullAhead { request, .. } => Request::Pull(request.images[0].name.clone()),
            AgentIo::Create { order, name } => {
                Request::Create(name.clone(), Box::new(container_of(order, self.nodes[n].maker(order))))
            }
            AgentIo::Start { name, .. } => Request::Start(name.clone()),
            AgentIo::Clean { name, .. } => Request::Remove(name.clone()),
            AgentIo::Stop { instance, grace_ms } => Request::Stop(instance.to_string(), *grace_ms),
            AgentIo::Remove { instance } => Request::Remove(instance.to_string()),
        }
    }

    /// Stops containers without a stop command. Only injected bugs call this.
    pub(super) fn stop_all(&mut self, n: usize, which: impl Fn(InstanceId) -> bool) {
        let ids: Vec<_> =
            self.nodes[n].engine.containers.values().map(|it| it.instance).filter(|it| which(*it)).collect();
        for instance in ids {
            self.start_io(n, AgentIo::Stop { instance, grace_ms: 100 });
        }
    }
}

fn image_of(order: &Assignment) -> String {
    // A release job has its app's image, so its command names the image that it behaves like.
    order.spec.as_ref().map(|it| it.run.cmd.as_ref().unwrap_or(&it.run.image).clone()).unwrap_or_default()
}

fn container_of(order: &Assignment, maker: ContainerOrigin) -> Container {
    Container {
        instance: order.instance,
        maker,
        image: image_of(order),
        resources: order.spec.as_ref().map(|it| it.run.resources).unwrap_or_default(),
        ports: order
            .spec
            .iter()
            .flat_map(|it| order.ports.iter().copied().zip(it.run.host_ports().map(|it| it.1)))
            .collect(),
        volume: order.reservation,
        phase: Phase::Created,
        started_at: 0,
        n_starts: 0,
    }
}

/// Returns the name of the container that a request targets.
fn subject(request: &Request) -> Option<&String> {
    match request {
        Request::List | Request::Pull(_) => None,
        Request::Create(name, _) | Request::Start(name) | Request::Stop(name, _) | Request::Remove(name) => Some(name),
    }
}

fn listed(container: &Container) -> ListedContainer {
    let listing = match container.phase {
        Phase::Created => ListedState::Created,
        Phase::Running => ListedState::Running { ip: Some("172.17.0.2".to_owned()), ipv6: None },
        Phase::Exited { .. } => ListedState::Exited,
    };
    ListedContainer { instance: container.instance, listing, origin: container.maker.clone() }
}

fn known(container: &Container) -> Known {
    match container.phase {
        Phase::Created => Known::Created,
        Phase::Running => Known::Running { ip: Some("172.17.0.2".to_owned()), ipv6: None },
        Phase::Exited { code, oom } => Known::Exited(Exit { code: Some(code), out_of_memory: oom, ..Exit::default() }),
    }
}
