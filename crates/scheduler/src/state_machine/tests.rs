//! Tests of command validation and of the state's encoding.

use super::*;
use cluster::{
    AppId, AppSpec, ClusterId, DeploymentId, InstanceId, NodeDescription, NodeId, PortRange, Resources, Step, Timestamp,
};

fn user() -> Principal {
    Principal::named("10.0.0.1:1", "anna")
}

fn node() -> NodeDescription {
    NodeDescription {
        id: NodeId::new("n1"),
        agent: 1,
        address: "n1".to_owned(),
        capacity: Resources { cpu_milli: 8_000, memory_bytes: 1 << 34, disk_bytes: 1 << 40 },
        ports: PortRange::default(),
        attributes: std::collections::BTreeMap::new(),
        versions: std::collections::BTreeMap::new(),
        grants: cluster::Grants::default(),
    }
}

/// Returns every command in the golden files.
fn golden_commands() -> Vec<Command> {
    let directory = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    let mut files: Vec<_> = std::fs::read_dir(directory).unwrap().map(|it| it.unwrap().path()).collect();
    files.sort();
    let command = |path| {
        let text: String = std::fs::read_to_string(path).unwrap().split_whitespace().collect();
        let digits = text.as_bytes().chunks(2).map(|it| std::str::from_utf8(it).unwrap());
        let bytes: Vec<u8> = digits.map(|it| u8::from_str_radix(it, 16).unwrap()).collect();
        rmp_serde::from_slice(&bytes).unwrap()
    };
    files.into_iter().map(command).collect()
}

/// Returns the golden commands that users can submit.
fn commands() -> Vec<Command> {
    golden_commands().into_iter().filter(Command::is_user_command).collect()
}

fn encoded(principal: &Principal, command: &Command) -> Vec<u8> {
    payload(principal, command).command().to_vec()
}

#[test]
fn forwards_only_user_commands() {
    for command in commands() {
        State::check(&encoded(&user(), &command)).unwrap();
        for principal in [Principal::Leader, Principal::Agent(NodeId::new("n1"))] {
            assert!(State::check(&encoded(&principal, &command)).is_err(), "{command:?}");
        }
    }
    for command in golden_commands().into_iter().filter(|it| !it.is_user_command()) {
        assert!(State::check(&encoded(&user(), &command)).is_err(), "{command:?}");
    }
    let liars = [
        Principal::anonymous("10.0.0.1\r\n2026 forged"),
        Principal::named("10.0.0.1", "anna\r\n2026 forged"),
        Principal::named("10.0.0.1", "a".repeat(1 << 20)),
    ];
    for liar in liars {
        assert!(State::check(&encoded(&liar, &commands()[0])).is_err(), "{}", liar.display_name());
    }
    for bytes in [&b""[..], b"\xc1", &encoded(&user(), &commands()[0])[1..]] {
        assert!(State::check(bytes).is_err());
    }
}

/// Every server must be able to apply any accepted command without panicking.
#[test]
fn accepted_mutated_commands_never_panic() {
    let mut seed = 0x9E37_79B9_7F4A_7C15_u64;
    let mut below = |n: usize| {
        seed ^= seed << 13;
        seed ^= seed >> 7;
        seed ^= seed << 17;
        (seed >> 11) as usize % n
    };
    let stamp = Stamp::default();
    let mut first = State::new();
    for (index, command) in [Command::Bootstrap { cluster: ClusterId(1) }, Command::Register { node: node() }]
        .into_iter()
        .chain(commands())
        .enumerate()
    {
        let command = encoded(&Principal::Leader, &command);
        let before = first.clone();
        StateMachine::apply(&mut first, index as u64 + 1, stamp, &command).map(drop).unwrap();
        if first.n_apps() < before.n_apps() || first.n_nodes() < before.n_nodes() {
            first = before;
        }
    }
    assert!(first.n_apps() > 0 && first.n_nodes() > 0);
    let saved = <State as StateMachine>::save(&StateMachine::view(&first));
    let (mut taken, mut restored) = (0, 0);
    let commands = commands();
    for round in 0..6_000 {
        let mut bytes = encoded(&user(), &commands[below(commands.len())]);
        for _ in 0..=below(3) {
            let at = below(bytes.len());
            bytes[at] = [0, 0x7f, 0xff, b'/', below(256) as u8][below(5)];
        }
        if State::check(&bytes).is_ok() {
            taken += 1;
            let mut state = first.clone();
            StateMachine::apply(&mut state, 100, stamp, &bytes).map(drop).unwrap();
            let _ = cluster::plan(&state, &mut cluster::WorkQueue::everything(&state), state.moment());
        }
        if round % 4 == 0 {
            let mut bytes = saved.clone();
            let at = below(bytes.len());
            bytes[at] = below(256) as u8;
            restored += u32::from(<State as StateMachine>::restore(&bytes).is_ok());
        }
    }
    assert!(taken > 100, "{taken} were accepted");
    assert!(restored > 100, "{restored} were decoded");
}

/// Returns the app definition in the golden files.
fn spec() -> AppSpec {
    let put = |it: Command| if let Command::PutApps { apps, .. } = it { apps.into_iter().next() } else { None };
    golden_commands().into_iter().find_map(put).expect("a PutApps command exists").0
}

#[test]
fn event_weight_reflects_retained_bytes() {
    let mut state = State::new();
    let mut batch = |index: u64, filling: usize| {
        let mut spec = spec();
        spec.run.env.insert("FILLING".to_owned(), "x".repeat(filling));
        let command = Command::PutApps { apps: vec![(spec, cluster::Expect::Any)], force: true };
        let principal = Principal::anonymous("");
        let applied = state.apply(Entry {
            index,
            time: Timestamp(index),
            moment: ClusterTime(index),
            principal: principal.clone(),
            command,
        });
        Arc::new(EventBatch { index, time: Timestamp(index), principal, events: applied.unwrap().events })
    };
    let (small, large) = (batch(1, 0), batch(2, 1 << 20));
    let more = <State as StateMachine>::weight(&large) - <State as StateMachine>::weight(&small);
    assert!(more >= 1 << 20, "{more} bytes more");
    assert!(<State as StateMachine>::weight(&small) < 16 * 1024, "{} bytes", <State as StateMachine>::weight(&small));
}

#[test]
fn versions_share_data_after_restore() {
    let mut state = State::new();
    let mut apply = |index, command| {
        let stamp = Stamp { time: Timestamp(index), moment: ClusterTime(index) };
        let outcome = StateMachine::apply(&mut state, index, stamp, &encoded(&user(), &command)).unwrap();
        outcome.reply.unwrap();
    };
    let mut wanted = spec();
    for (index, image) in [(1, "web:1"), (2, "web:1"), (3, "web:2")] {
        wanted.instances = index as u32;
        wanted.run.image = image.to_owned();
        apply(index, Command::PutApps { apps: vec![(wanted.clone(), cluster::Expect::Any)], force: true });
    }
    let scaling = cluster::Scaling { app: wanted.id.clone(), instances: 4, expect: cluster::Expect::Any };
    apply(4, Command::ScaleApps { apps: vec![scaling], force: true });
    let check = |state: &State| {
        let app = state.app(&wanted.id).unwrap();
        let versions: Vec<_> = app.versions.values().collect();
        let [first, second, third, fourth] = &versions[..] else { panic!("{}", versions.len()) };
        assert!(first.spec.shares_all(&second.spec) && third.spec.shares_all(&fourth.spec));
        assert!(second.spec.policy.ptr_eq(&third.spec.policy) && !second.spec.run.ptr_eq(&third.spec.run));
        assert!(Arc::ptr_eq(fourth, &app.current));
    };
    check(&state);
    let restored = State::restore(&State::save(&state.view())).unwrap();
    assert_eq!(restored, state);
    check(&restored);
}

#[test]
fn step_size_estimate_is_upper_bound() {
    let long = AppId::parse(&format!("/{0}/{0}/{0}/{1}", "a".repeat(63), "b".repeat(60))).unwrap();
    let node = NodeId::new(&"n".repeat(253));
    let (instance, deployment) = (
        InstanceId::derive(cluster::ClusterId(u64::MAX), u64::MAX, u32::MAX),
        DeploymentId::derive(cluster::ClusterId(u64::MAX), u64::MAX, u32::MAX),
    );
    let progress = cluster::ChangeProgress { serving: u32::MAX, left: u32::MAX };
    let version = Timestamp(u64::MAX);
    for step in [
        Step::Launch { app: long.clone(), version, node, ports: vec![u16::MAX; 500], reservation: Some(instance) },
        Step::Stop { instance, reason: cluster::StopReason::Unhealthy },
        Step::Settle { deployment, app: long.clone() },
        Step::Progress { deployment, app: long, progress },
        Step::Expire { deployment, reason: "r".repeat(5_000) },
        Step::Decline { app: AppId::parse("/a").unwrap(), version, reason: "r".repeat(5_000) },
    ] {
        let size = rmp_serde::to_vec_named(&step).unwrap().len();
        assert!(size <= step.bytes_max(), "{size} > {}: {step:?}", step.bytes_max());
    }
}

/// Returns `bytes` with an extra field.
fn with_field(bytes: &[u8], name: &str, value: u64) -> Vec<u8> {
    let mut map: serde_json::Map<String, serde_json::Value> = rmp_serde::from_slice(bytes).unwrap();
    map.insert(name.to_owned(), value.into());
    rmp_serde::to_vec_named(&map).unwrap()
}

#[test]
fn rejects_data_from_newer_version() {
    let stamp = Stamp { time: Timestamp(1), moment: ClusterTime(1) };
    let reported = |outcome: Result<Outcome<State>, Unreadable>| outcome.map(drop).unwrap_err().to_string();
    let command = encoded(&user(), &Command::Cancel { deployment: DeploymentId::derive(ClusterId(1), 1, 0) });
    let later = with_field(&command, "later", 7);
    let unknown = reported(StateMachine::apply(&mut State::new(), 1, stamp, &later));
    assert!(unknown.contains("newer version") && unknown.contains("'later'"), "{unknown}");
    assert!(State::check(&later).is_err(), "it is not accepted for forwarding either");

    let rise = encoded(&Principal::Leader, &Command::RaiseFormatVersion { format_version: FORMAT_VERSION + 1 });
    let unknown = reported(StateMachine::apply(&mut State::new(), 1, stamp, &rise));
    assert!(unknown.contains("run this server with the same version as the others"), "{unknown}");

    let saved = State::save(&State::new().view());
    assert!(State::restore(&saved).is_ok());
    assert!(State::restore(&with_field(&saved, "level", u64::from(FORMAT_VERSION) + 1)).is_err());
}

#[test]
fn snapshot_includes_tokens() {
    let mut state = State::new();
    let stamp = Stamp { time: Timestamp(1), moment: ClusterTime(1) };
    let options = cluster::TokenOptions {
        name: "anna".to_owned(),
        sum: cluster::Hash128(1, 2),
        role: cluster::Role::Admin,
        scope: cluster::PathId::root(),
        for_ms: None,
        replaces: false,
        is_oidc_session: false,
    };
    let add = encoded(&Principal::Leader, &Command::AddToken { options });
    assert!(StateMachine::apply(&mut state, 1, stamp, &add).unwrap().reply.is_ok());
    assert_eq!(State::restore(&State::save(&state.view())).unwrap(), state);
}

#[test]
fn default_state_omits_newer_fields() {
    let saved = State::save(&State::new().view());
    let map: serde_json::Map<String, serde_json::Value> = rmp_serde::from_slice(&saved).unwrap();
    for field in ["level", "readers", "tokens"] {
        assert!(!map.contains_key(field), "{field}");
    }
}
