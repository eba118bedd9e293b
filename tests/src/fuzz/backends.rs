//! Fuzz targets for untrusted responses from Docker and Consul.

use agent::consul::{Consul, Registry};
use agent::{ConsulConfig, parse};
use agent_core::{Agent, Container, Input, OperationResult, Output, SaveDiagnosticsResult, SavedState, Settings};
use cluster::{AppId, ClusterId, HealthKind, InstanceId, NodeId, Timestamp, testing};
use model::catalog::{DesiredServices, Owner, ServiceSource, diff, other_writers, services};
use std::collections::{BTreeMap, VecDeque};
use std::io::{Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};
use tokio::runtime::{Builder, Runtime};

const CLUSTER: ClusterId = ClusterId(1);

/// Maximum Docker responses per input.
const RESPONSES_MAX: usize = 64;

/// The agent's instances. The last one has a stop command.
fn instances() -> [InstanceId; 3] {
    [1, 2, 3].map(|n| InstanceId::derive(CLUSTER, 1, n))
}

/// Each line is the response to the agent's next pending request, or an event if none is pending. `-` means no
/// response.
pub(super) fn docker(bytes: &[u8]) {
    let node = NodeId::new("n1");
    let settings = Settings { node, agent: 1, address: "10.0.0.1".to_owned(), consul: false, drain_ms: 0 };
    let mut agent = Agent::new(settings, SavedState::default());
    let mut spec = testing::app("/a", 1);
    spec.policy.health_checks =
        vec![testing::health_check(HealthKind::Command { value: "true".to_owned(), is_exec: false })];
    let ids = instances();
    let mut assignments = ids.map(|it| testing::assignment(it, spec.clone()));
    let [_, again, last] = &mut assignments;
    again.started = true;
    last.stop = true;
    agent.handle(Input::Connected { cluster: CLUSTER }, Timestamp(0));
    let (forget, destroy) = (Vec::new(), Vec::new());
    let assigned = Input::Assigned { generation: 5, assignments: assignments.into(), forget, destroy, complete: true };
    agent.handle(assigned, Timestamp(0));
    let mut asked = VecDeque::new();
    for (n, line) in (1..).zip(bytes.split(|it| *it == b'\n').take(RESPONSES_MAX)) {
        for output in agent.drain() {
            if let Output::Stop { instance, .. } | Output::Kill { instance } = &output {
                assert_eq!(*instance, ids[2], "stopped without a stop command");
            }
            asked.push_back(output);
        }
        let answered = std::iter::from_fn(|| asked.pop_front()).find_map(|it| parse_response(it, line));
        let input = answered.unwrap_or_else(|| parse::event(line).unwrap_or(Input::Tick));
        agent.handle(input, Timestamp(n * 1_000));
        let _ = agent.wake_at();
        assert_eq!(
            Agent::new(agent_settings(), agent.saved()).saved(),
            agent.saved(),
            "the saved state does not round-trip"
        );
    }
}

fn agent_settings() -> Settings {
    Settings { node: NodeId::new("n1"), agent: 1, address: String::new(), consul: false, drain_ms: 0 }
}

/// Parses `line` as the response to `output`. Returns `None` if `output` expects no response.
fn parse_response(output: Output, line: &[u8]) -> Option<Input> {
    let away = || "no response".to_owned();
    let done = |instance| {
        let result = match parse::inspect(line) {
            Some(container) => OperationResult::Succeeded(container),
            None if line == b"-" => OperationResult::Unavailable { message: away() },
            None => OperationResult::Rejected {
                message: String::from_utf8_lossy(line).into_owned(),
                container: Container::Absent,
            },
        };
        Input::Completed { instance, result }
    };
    Some(match output {
        Output::List { epoch } => match parse::list(line) {
            Some(containers) => Input::ContainersListed { epoch, containers },
            None => Input::ListFailed { message: away() },
        },
        Output::Inspect { instance, epoch } => {
            Input::Inspected { instance, epoch, container: parse::inspect(line).ok_or_else(away) }
        }
        Output::Start { assignment } => done(assignment.instance),
        Output::Stop { instance, .. } | Output::Remove { instance } => done(instance),
        Output::SaveDiagnostics { instance, .. } if line == b"-" => {
            Input::DiagnosticsSaved { instance, result: SaveDiagnosticsResult::Unavailable { message: away() } }
        }
        Output::SaveDiagnostics { instance, .. } => {
            Input::DiagnosticsSaved { instance, result: SaveDiagnosticsResult::Gone }
        }
        Output::Destroy { reservation } => Input::Destroyed { reservation, result: Ok(()) },
        Output::Probe { instance, check, .. } => {
            let outcome =
                if line == b"-" { agent_core::ProbeOutcome::Ignored } else { agent_core::ProbeOutcome::Success };
            Input::Probed { instance, check, outcome }
        }
        _ => return None,
    })
}

/// A fake Consul agent that returns one body for every request, and a client that keeps one connection to it.
struct FakeConsul {
    body: Arc<Mutex<Vec<u8>>>,
    client: Consul,
    runtime: Runtime,
}

static CONSUL: LazyLock<FakeConsul> = LazyLock::new(|| {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = format!("http://{}", listener.local_addr().expect("an address"));
    let body = Arc::new(Mutex::new(Vec::new()));
    let answered = Arc::clone(&body);
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut request = [0; 4096];
            while stream.read(&mut request).is_ok_and(|it| it > 0) {
                let body = answered.lock().unwrap_or_else(PoisonError::into_inner).clone();
                let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", body.len());
                if stream.write_all(&[head.as_bytes(), &body].concat()).is_err() {
                    break;
                }
            }
        }
    });
    let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
    let client = Consul::new(&ConsulConfig { address, ..ConsulConfig::default() }).expect("a client");
    FakeConsul { body, client, runtime }
});

/// The input is Consul's list of services.
pub(super) fn consul(bytes: &[u8]) {
    bytes.clone_into(&mut CONSUL.body.lock().unwrap_or_else(PoisonError::into_inner));
    let Ok(mut registered) = CONSUL.runtime.block_on(CONSUL.client.list()) else { return };
    let (node, app) = (NodeId::new("n1"), AppId::parse("/a").expect("an id"));
    let subject = ServiceSource {
        cluster: CLUSTER,
        node: &node,
        agent: 1,
        address: "10.0.0.1",
        instance: instances()[0],
        app: &app,
        version: Timestamp(1),
        ports: &[31_000],
        spec: &testing::app("/a", 1),
        rev: 5,
    };
    let wanted = services(&subject).into_iter().map(|it| (it.id.clone(), it));
    let requested = DesiredServices { services: wanted.collect::<BTreeMap<_, _>>(), ..DesiredServices::default() };
    let owner = Owner { cluster: CLUSTER, node: node.clone(), agent: 1 };
    let _ = other_writers(&registered, &owner);
    let difference = diff(&requested, &registered, &owner, 5);
    for id in &difference.deregister {
        let entry = registered.iter().find(|it| it.id == *id).expect("the entry exists");
        assert!(entry.is_owned_by(&owner), "{id} has another owner");
    }
    registered
        .retain(|it| !difference.deregister.contains(&it.id) && !difference.register.iter().any(|new| new.id == it.id));
    registered.extend(difference.register);
    assert!(diff(&requested, &registered, &owner, 5).is_empty(), "the registrations do not converge");
}
