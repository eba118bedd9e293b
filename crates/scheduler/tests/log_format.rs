//! Golden tests of the log format. Anything an earlier version wrote must stay readable.
//!
//! `golden/` has each command as hex-encoded MessagePack. A field change that breaks this test breaks every upgraded
//! cluster, so give new fields a default instead. Run with `UPDATE_EXPECT=1` to create the file for a new variant.

use cluster::{
    Adoption, AppId, AppSpec, Build, ChangeProgress, CheckPort, CheckResult, Ciphertext, ClusterId, Command, Commit,
    Constraint, CordonOptions, DeployCommand, DeploymentId, DeploymentOptions, Diagnostics, EnvironmentOptions, Expect,
    Footprint, GroupUpdate, Hash128, Health, HealthCheck, HealthCheckFailure, HealthKind, HostPortSpec, HostVolume,
    IdempotencyKey, InstanceId, KillSelection, LockId, LockOptions, LogLine, Member, Network, NodeDescription, NodeId,
    Operator, OrphanToAdopt, PathId, Policy, PortHolders, PortRange, PortSpec, Protocol, Provenance, Readiness,
    Resources, Role, RunSpec, Scaling, SecretVolume, Settings, Step, StopReason, Stream, Termination, TerminationKind,
    Timestamp, TokenOptions, UnassignedContainer, Unreachable, UpgradeStrategy, Volume, VolumeMode,
};
use cluster::{
    Grants, ImportOptions, ImportSource, MoveFailure, MoveStep, PerfReport, Quota, Release, RunPolicy, VolumeChange,
};
use model::protocol::{Observation, ObservedState};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

fn instance(n: u32) -> InstanceId {
    InstanceId::derive(ClusterId(42), 7, n)
}

fn deployment() -> DeploymentId {
    DeploymentId::derive(ClusterId(42), 9, 1)
}

fn map(key: &str, value: &str) -> BTreeMap<String, String> {
    BTreeMap::from([(key.to_owned(), value.to_owned())])
}

fn check(kind: HealthKind) -> HealthCheck {
    HealthCheck {
        kind,
        mesos: false,
        container: String::new(),
        ipv6: false,
        grace_ms: 1,
        interval_ms: 2,
        timeout_ms: 3,
        max_failures: 4,
        delay_ms: 5,
    }
}

/// Returns an app with every field set.
fn spec() -> AppSpec {
    let port = |host_port, protocol| PortSpec {
        settings: model::settings::PortSettings::default(),
        container_port: 80,
        host_port,
        service_port: 10_000,
        protocol,
        name: Some("http".to_owned()),
        labels: map("k", "v"),
    };
    AppSpec {
        id: AppId::parse("/pay/api").unwrap(),
        instances: 3,
        run: RunSpec {
            cmd: Some("sleep 1".to_owned()),
            args: vec!["-v".to_owned()],
            user: Some("nobody".to_owned()),
            env: map("A", "b"),
            runtime_env: model::settings::RuntimeEnv::Marathon,
            secrets: BTreeMap::new(),
            secret_env: BTreeMap::new(),
            pull_secret: None,
            resources: Resources { cpu_milli: 500, memory_bytes: 1 << 30, disk_bytes: 1 },
            image: "web:1".to_owned(),
            force_pull: true,
            parameters: vec![("init".to_owned(), "true".to_owned())],
            volumes: vec![Volume::Host(HostVolume {
                container_path: "/data".to_owned(),
                host_path: "/srv".to_owned(),
                mode: VolumeMode::Ro,
            })],
            network: Network::Bridge,
            ports: vec![
                port(HostPortSpec::Any, Protocol::Tcp),
                port(HostPortSpec::Fixed(8080), Protocol::Udp),
                port(HostPortSpec::None, Protocol::Both),
            ],
            require_ports: false,
            unlimited_memory: false,
            digests: BTreeMap::new(),
            addresses: BTreeMap::new(),
            mesos: false,
            tty: false,
            fetch: Vec::new(),
            files: BTreeMap::new(),
            pod: None,
        }
        .into(),
        policy: Policy {
            settings: model::AppSettings::default(),
            preview: model::settings::PreviewRecord::default(),
            labels: map("team", "pay"),
            constraints: vec![Constraint {
                field: "rack".to_owned(),
                operator: Operator::MaxPer,
                value: Some("2".to_owned()),
            }],
            health_checks: vec![
                check(HealthKind::Http {
                    path: "/".to_owned(),
                    port: CheckPort::Index(0),
                    ignore_1xx: true,
                    tls: false,
                }),
                check(HealthKind::Tcp { port: CheckPort::Number(80) }),
                check(HealthKind::Command { value: "true".to_owned(), is_exec: false }),
            ],
            upgrade: UpgradeStrategy { min_health_ppm: 1_000_000, max_over_ppm: 500_000 },
            backoff_ms: 1_000,
            backoff_factor_ppm: 1_150_000,
            backoff_max_ms: 300_000,
            kill_grace_ms: Some(5_000),
            kill_selection: KillSelection::OldestFirst,
            unreachable: Unreachable::After { inactive_ms: 1, expunge_ms: 2 },
            role: "*".to_owned(),
            accepted_roles: vec!["*".to_owned()],
            readiness_checks: Vec::new(),
            dependencies: Vec::new(),
            residency: None,
        }
        .into(),
    }
}

fn node() -> NodeDescription {
    NodeDescription {
        id: NodeId::new("n1"),
        agent: 5,
        address: "10.0.0.1".to_owned(),
        capacity: Resources { cpu_milli: 4_000, memory_bytes: 1 << 33, disk_bytes: 1 << 40 },
        ports: PortRange::default(),
        attributes: map("rack", "a"),
        versions: map("docker", "20.10"),
        grants: cluster::Grants::default(),
    }
}

fn observations(checks_version: Timestamp) -> Vec<Observation> {
    let checks = vec![CheckResult {
        alive: true,
        consecutive_failures: 1,
        below_threshold: false,
        first_success: Some(Timestamp(1)),
        last_success: Some(Timestamp(2)),
        last_failure: Some(Timestamp(3)),
        last_failure_cause: Some("503".to_owned()),
    }];
    [
        ObservedState::Staging { message: "pulling image web:1".to_owned() },
        ObservedState::Running {
            ip: Some("172.17.0.2".to_owned()),
            health: Health::Healthy,
            checks,
            readiness: Readiness::default(),
        },
        ObservedState::Ended(Termination {
            kind: TerminationKind::OutOfMemory,
            exit_code: Some(137),
            message: "out of memory".to_owned(),
        }),
        ObservedState::Removed,
    ]
    .into_iter()
    .zip(0..)
    .map(|(seen, n)| Observation {
        instance: instance(n),
        checks_version,
        trial: None,
        seen,
        evidence: None,
        volume_missing: false,
    })
    .collect()
}

fn path() -> PathId {
    PathId::parse("/pay").unwrap()
}

fn group() -> GroupUpdate {
    let inner = GroupUpdate {
        id: PathId::parse("/pay/db").unwrap(),
        apps: None,
        groups: None,
        dependencies: Some(vec![PathId::parse("/base").unwrap()]),
    };
    GroupUpdate { id: path(), apps: Some(vec![spec()]), groups: Some(vec![inner]), dependencies: None }
}

fn options() -> LockOptions {
    LockOptions { reason: "load test".to_owned(), link: "https://ci/8812".to_owned(), for_ms: Some(7_200_000) }
}

fn orphan() -> UnassignedContainer {
    let (app, node) = ("/pay/api".to_owned(), "n0".to_owned());
    UnassignedContainer { instance: instance(1), app, node, agent: Some(5), running: true, footprint: None }
}

fn inventory() -> model::protocol::Inventory {
    let used =
        model::protocol::VolumeUse { app: AppId::parse("/pay/db").unwrap(), instance: instance(2), instances: Some(1) };
    let (containers, volumes) = ([instance(2)].into(), [(instance(1), used)].into());
    model::protocol::Inventory { containers, survivors: Vec::new(), volumes }
}

/// Returns an orphan report with a resource footprint.
fn with_footprint() -> Command {
    let footprint = Some(Footprint { resources: spec().run.resources, ports: vec![(31_000, Protocol::Both)] });
    Command::ReportUnassigned {
        node: NodeId::new("n1"),
        unassigned: vec![UnassignedContainer { footprint, ..orphan() }],
    }
}

fn steps() -> Vec<Step> {
    let app = AppId::parse("/pay/api").unwrap();
    vec![
        Step::Launch {
            app: app.clone(),
            version: Timestamp(5),
            node: NodeId::new("n1"),
            ports: vec![31_000, 8080],
            reservation: None,
        },
        Step::Stop { instance: instance(1), reason: StopReason::Replaced },
        Step::Settle { deployment: deployment(), app: app.clone() },
        Step::Progress { deployment: deployment(), app, progress: ChangeProgress { serving: 1, left: 2 } },
        Step::Expire { deployment: deployment(), reason: "no room".to_owned() },
    ]
}

/// Returns a report with failures below the threshold and a failed trial check.
fn on_trial() -> Command {
    let mut observations = observations(Timestamp(5));
    for it in &mut observations {
        it.trial = Some("answered 404".to_owned());
        if let ObservedState::Running { checks, .. } = &mut it.seen {
            for check in checks {
                check.below_threshold = true;
            }
        }
    }
    Command::Report { node: NodeId::new("n1"), observations, destroyed: Vec::new() }
}

/// Returns a report of exited instances with failure diagnostics.
fn with_diagnostics() -> Command {
    let health = HealthCheckFailure {
        at: Timestamp(1),
        status: Some(503),
        cause: "answered 503".to_owned(),
        body: "no database".to_owned(),
    };
    let lines = [Stream::Stdout, Stream::Stderr].map(|stream| LogLine {
        at: "2026-11-28T06:00:00.000000001Z".to_owned(),
        stream,
        text: "no such table".to_owned(),
    });
    let evidence = Diagnostics {
        container: "web".to_owned(),
        exit_code: Some(137),
        out_of_memory: true,
        error: "it is stuck".to_owned(),
        health: Some(health),
        lines: lines.into(),
        more_lines: 198,
        missing: "its log cannot be read".to_owned(),
    };
    let mut observations = observations(Timestamp(5));
    observations.retain(|it| matches!(it.seen, ObservedState::Ended(_) | ObservedState::Removed));
    for it in &mut observations {
        it.evidence = Some(Arc::new(evidence.clone()));
    }
    Command::Report { node: NodeId::new("n1"), observations, destroyed: Vec::new() }
}

/// Returns a deploy request with every field set.
fn deploy_order() -> DeployCommand {
    let [sha, branch, subject, pr, repo] = ["4be1a0", "main", "Pay twice", "1423", "pay/api"].map(ToOwned::to_owned);
    let [url, build, actor] = ["https://ci.example/8812", "8812", "ada"].map(ToOwned::to_owned);
    let provenance = Provenance {
        comment: "for the fair".to_owned(),
        git: Commit { sha, branch, subject, pr, repo },
        ci: Build { url, build, actor },
        ..Provenance::default()
    };
    DeployCommand {
        apps: vec![(spec(), Expect::Version(Timestamp(5)))],
        force: true,
        once: Some(IdempotencyKey { key: Hash128(1, 2), body: Hash128(3, 4) }),
        options: DeploymentOptions {
            deadline_ms: Some(600_000),
            rolls_back: Some(true),
            provenance,
            takes_over: false,
        },
        passwords: Vec::new(),
    }
}

fn perf_report() -> PerfReport {
    PerfReport { provenance: Arc::new(Provenance::default()), at: Timestamp(5), content: vec![1, 2, 3] }
}

fn release() -> Release {
    let provenance = Provenance {
        release: "/pay/1.4.0".to_owned(),
        environment: "production".to_owned(),
        waited_ms: 5,
        ..Provenance::default()
    };
    Release {
        name: "1.4.0".to_owned(),
        provenance: Arc::new(provenance),
        at: Timestamp(5),
        committed_at: Timestamp(4),
        uploaded_images: [].into(),
        content: vec![1, 2, 3],
    }
}

/// Returns every command with its file name.
fn commands() -> Vec<(&'static str, Command)> {
    let app = AppId::parse("/pay/api").unwrap();
    let node_id = NodeId::new("n1");
    let all = vec![
        Command::Bootstrap { cluster: ClusterId(42) },
        Command::PutApps { apps: vec![(spec(), Expect::Version(Timestamp(5)))], force: true },
        Command::ScaleApps {
            apps: vec![Scaling { app: app.clone(), instances: 4, expect: Expect::Version(Timestamp(5)) }],
            force: true,
        },
        Command::RestartApp { app: app.clone(), force: true },
        Command::RemoveApp { app: app.clone(), force: false },
        Command::RestoreApp { app: app.clone(), version: Timestamp(5), pin: Some(options()), force: true },
        Command::RestoreApps { apps: vec![(app.clone(), Timestamp(5))], pin: Some(options()), force: true },
        Command::Configure { settings: Settings::default() },
        Command::PutGroup { update: group(), absent: true, force: false },
        Command::ScaleGroup { group: path(), factor_ppm: 1_500_000, force: false },
        Command::RestoreGroup { group: path(), version: Timestamp(5), force: false },
        Command::RemoveGroup { group: path(), force: true },
        Command::RollBack { deployment: deployment() },
        Command::Cancel { deployment: deployment() },
        Command::Deploy { request: Box::new(deploy_order()) },
        applied_directory(),
        Command::PutEnvironment {
            path: path(),
            options: EnvironmentOptions { link: "https://pr/7".to_owned(), for_ms: Some(60_000), ..environment() },
            request: Box::new(deploy_order()),
        },
        Command::EndEnvironment { path: path() },
        Command::Pause { deployment: deployment() },
        Command::Continue { deployment: deployment() },
        judge_canary(),
        Command::PromoteCanaries { deployment: deployment(), one_step: true },
        Command::Kill { instances: vec![instance(1)], scale: true, force: false, wipe: false },
        Command::ResetBackoff { app: app.clone() },
        Command::ChangeOperation { change: Box::new(model::operation::OperationChange::Cancel(deployment().into())) },
        Command::SetMaintenance {
            app: app.clone(),
            maintenance: Some(model::gateway::Maintenance { allow: vec!["10.0.0.0/8".parse().unwrap()] }),
        },
        Command::Lock { path: path(), options: options() },
        Command::Pin { app, options: LockOptions { for_ms: None, ..options() } },
        Command::Unlock { lock: LockId::derive(ClusterId(42), 11, 0), broken: Some("incident".to_owned()) },
        Command::RecordExec { instance: instance(1), command: "sh -c 'ls /'".to_owned() },
        Command::AddToken { options: token() },
        Command::RevokeToken { name: "ci".to_owned() },
        Command::LogOut { everywhere: true },
        Command::SetSecret { path: path(), sealed: Ciphertext::new(vec![1, 2, 3]), restart: true, force: false },
        Command::RemoveSecret { path: path() },
        Command::Compare {},
        Command::Compared { member: 1, index: 2, sum: Hash128(3, 4) },
        Command::SetRunPolicy { path: path(), policy: Some(Box::new(run_policy())) },
        Command::AddRelease { project: path(), release: Box::new(release()) },
        Command::AddPerfReport { app: path(), report: Box::new(perf_report()) },
        Command::Announce { member: 1, format_version: 2 },
        autoscale(),
        Command::ChangeSleep { change: model::SleepChange::Wake { apps: [AppId::parse("/pay/api").unwrap()].into() } },
        Command::RaiseFormatVersion { format_version: 2 },
        Command::InviteMember { member: 2 },
        Command::AddMembers { members: BTreeMap::from([(2, member())]) },
        Command::RemoveMember { member: 2 },
        Command::Revoke { agent: 5 },
        Command::Register { node: node() },
        Command::MarkLost { node: node_id.clone() },
        Command::SetBreakerNodes { lost: [node_id.clone()].into() },
        Command::Degrade {
            node: node_id.clone(),
            reason: Some("disk full".to_owned()),
            consul_error: None,
            clock: None,
        },
        Command::RemoveNode { node: node_id.clone() },
        Command::RegisterGateway { agent: 7, info: gateway() },
        Command::Mute { problem: muted_problem(), until: Timestamp(9), reason: "repair".to_owned() },
        Command::Unmute { problem: muted_problem() },
        Command::ApproveEdge { agent: 7, approved: true },
        node_defaults(),
        Command::RemoveGateway { node: node_id.clone() },
        Command::Cordon {
            node: node_id.clone(),
            options: Some(CordonOptions { drains: true, reason: "kernel".to_owned(), for_ms: Some(3_600_000) }),
        },
        Command::ReportUnassigned { node: node_id.clone(), unassigned: vec![orphan()] },
        Command::ReportInventory {
            node: node_id.clone(),
            unassigned: vec![orphan()],
            inventory: Some(Box::new(inventory())),
        },
        Command::RemoveOrphans { instances: vec![instance(1)] },
        Command::Move { instances: vec![instance(1)] },
        adoption(),
        Command::Report { node: node_id, observations: observations(Timestamp::default()), destroyed: Vec::new() },
        Command::Execute { steps: steps() },
    ];
    let observations = observations(Timestamp(5));
    let judged = Command::Report { node: NodeId::new("n1"), observations, destroyed: Vec::new() };
    let follow = Command::Execute { steps: vec![Step::Follow { instance: instance(1), version: Timestamp(5) }] };
    let unlock = Command::Execute { steps: vec![Step::Unlock { lock: LockId::derive(ClusterId(42), 11, 0) }] };
    let (app, reason) = (AppId::parse("/pay/api").unwrap(), "no node takes one".to_owned());
    let decline = Command::Execute { steps: vec![Step::Decline { app, version: Timestamp(5), reason }] };
    let uncordon = Command::Execute { steps: vec![Step::Uncordon { node: NodeId::new("n1") }] };
    let tick = Step::Tick { app: AppId::parse("/pay/backup").unwrap(), at: Timestamp(5) };
    // Later additions. The original files stay, because older logs contain those forms.
    let later = [
        ("report_judged", judged),
        ("report_trial", on_trial()),
        ("report_evidence", with_diagnostics()),
        ("execute_follow", follow),
        ("execute_shift_canary", Command::Execute { steps: vec![Step::ShiftCanary { app: path().as_app() }] }),
        ("execute_unlock", unlock),
        ("execute_decline", decline),
        ("execute_uncordon", uncordon),
        ("execute_stay", Command::Execute { steps: vec![Step::CancelMove { instance: instance(1) }] }),
        ("execute_tick", Command::Execute { steps: vec![tick] }),
        ("put_apps_secrets", with_secrets()),
        ("put_apps_addresses", with_addresses()),
        ("find_strangers_footprint", with_footprint()),
        ("put_environment_rest", resumed_environment()),
        ("execute_expire_volume", Command::Execute { steps: vec![Step::ExpireVolume { volume: instance(1) }] }),
        ("execute_end_environment", Command::Execute { steps: vec![Step::EndEnvironment { path: path() }] }),
    ];
    all.into_iter()
        .map(|it| (name(&it), it))
        .chain(later)
        .chain(volume_changes())
        .chain(volume_moves())
        .chain(certificate_changes())
        .chain(cost_changes())
        .chain(notification_changes())
        .chain(image_changes())
        .chain(rollout_changes())
        .collect()
}

/// An image pull with its result, and an instance that waits for its port.
fn rollout_changes() -> [(&'static str, Command); 3] {
    let (app, node) = (AppId::parse("/pay/api").unwrap(), NodeId::new("n1"));
    let pull = Step::Pull { app: app.clone(), version: Timestamp(5), node: node.clone() };
    let result = model::protocol::PullResult { app, run: Timestamp(4), error: Some("no such layer".to_owned()) };
    let readiness = Readiness { closed_port: Some("refused".to_owned()), ..Readiness::default() };
    let seen = ObservedState::Running { ip: None, health: Health::Unknown, checks: Vec::new(), readiness };
    let waiting = Observation {
        instance: instance(1),
        checks_version: Timestamp(5),
        trial: None,
        seen,
        evidence: None,
        volume_missing: false,
    };
    [
        ("execute_pull", Command::Execute { steps: vec![pull] }),
        ("report_pull", Command::ReportPull { node: node.clone(), result }),
        ("report_closed_port", Command::Report { node, observations: vec![waiting], destroyed: Vec::new() }),
    ]
}

/// An upload, and each change to stored images.
fn image_changes() -> [(&'static str, Command); 5] {
    use cluster::{Blob, ClusterTime, Digest, ImageChange, ImageVariant, StoredImage};
    let blob = |n| Blob { digest: Digest::from_hash([n; 32]), bytes: 3 };
    let variants = vec![ImageVariant { architecture: "amd64".to_owned(), config: blob(1), layers: vec![blob(2)] }];
    let stored = StoredImage { variants, users: [path()].into(), holders: [7].into(), uploaded: ClusterTime(5) };
    let (image, change) = (|| "a".to_owned(), |change| Command::ChangeImages { change });
    [
        ("add_image", Command::AddImage { name: image(), image: Box::new(stored) }),
        ("change_images", change(ImageChange::AddHolder { image: image(), agent: 7 })),
        ("change_images_release", change(ImageChange::ReleaseHolder { image: image(), agent: 7 })),
        ("change_images_lose", change(ImageChange::LoseHolder { image: image(), agent: 7 })),
        ("change_images_collect", change(ImageChange::Collect { images: [image()].into() })),
    ]
}

/// Every change of the notification settings and of a ledger, and the recovery key.
fn notification_changes() -> [(&'static str, Command); 5] {
    use model::notification::*;
    let (url, name, key) = (|| model::Ciphertext::new(vec![1]), || "chat".to_owned(), || "node-lost:n1".to_owned());
    let put = |kind| {
        let channel =
            Channel { kind, url: url(), signing_secret: Some(url()), projects: vec![path()], only_critical: true };
        NotificationChange::PutChannel { name: name(), channel: Box::new(channel), replaces: None }
    };
    let kinds = [ChannelKind::Slack, ChannelKind::Discord, ChannelKind::Ntfy, ChannelKind::Email, ChannelKind::Webhook];
    let mut notifications = kinds.map(put).to_vec();
    notifications.extend([
        NotificationChange::RemoveChannel(name()),
        NotificationChange::Heartbeat(Some(url())),
        NotificationChange::UiUrl(Some("https://ui.example".to_owned())),
        NotificationChange::ResolveAfter { seconds: 5 },
    ]);
    let (id, since, database) = (IncidentId(7, 1), Timestamp(9), || path().as_app());
    let incident = Incident {
        id,
        key: key(),
        is_critical: true,
        since,
        announced: model::ClusterTime(8),
        causes: [key()].into(),
        effects: [key()].into(),
        failovers: [database()].into(),
    };
    let failed = Topic::DeploymentFailed(model::DeploymentId::FIRST, database());
    let topics =
        [Topic::Opened(key()), Topic::Escalated(key()), Topic::Resolved(key()), failed, Topic::Failover(database())];
    let event = |topic| Announcement { incident: id, topic, is_critical: true, since, failovers: [database()].into() };
    let events = Events { listed: topics.map(event).into(), omitted: 2 };
    let update =
        LedgerUpdate { revision: 3, cursor: 4, incidents: vec![incident], resolved: [id].into(), events, sends: true };
    let ledger = |change| Command::ChangeLedger { channel: name(), change: Box::new(change) };
    let change = Box::new(model::DefaultsChange { notifications, ..model::DefaultsChange::default() });
    let recovery = Some(model::RecoverySetting { recipient: name(), data_key: key(), is_confirmed: true });
    let recovery = Box::new(model::DefaultsChange { recovery, ..model::DefaultsChange::default() });
    [
        ("set_node_defaults_recovery", Command::SetNodeDefaults { change: recovery }),
        ("set_node_defaults_notifications", Command::SetNodeDefaults { change }),
        ("change_ledger", ledger(LedgerChange::Update(update))),
        ("change_ledger_delivered", ledger(LedgerChange::Delivered(7))),
        ("change_ledger_expired", ledger(LedgerChange::Expired(7))),
    ]
}

/// A cost report, a budget and the setting that splits prices.
fn cost_changes() -> [(&'static str, Command); 3] {
    use cluster::price::Money;
    let spend = cluster::Spend { cost: Money(3), reserved: Money(2), used: Money(1) };
    let monthly = cluster::Costs { nodes: Money(4), paths: [(path(), spend)].into() };
    let budget = Some(cluster::Budget { monthly: Money(5), enforce: true });
    let policy = Some(Box::new(RunPolicy { budget, ..RunPolicy::default() }));
    let settings = Settings { cost_cpu_percent: 70, ..Settings::default() };
    [
        ("record_costs", Command::RecordCosts { monthly }),
        ("set_run_policy_budget", Command::SetRunPolicy { path: path(), policy }),
        ("configure_cost_cpu_percent", Command::Configure { settings }),
    ]
}

/// Each change to certificates.
fn certificate_changes() -> [(&'static str, Command); 8] {
    use cluster::gateway::{
        AcmeAccount, CertificateChange as Change, CertificateFacts, CertificateFailure, CertificateSource,
        IssuedCertificate, Issuers, PendingOrder,
    };
    let change = |change| Command::ChangeCertificates { change: Box::new(change) };
    let (text, key, at) = (|| "a".to_owned(), || cluster::Ciphertext::new(vec![1]), Timestamp(5));
    let facts = CertificateFacts { issuer: text(), serial: text(), not_before: at, not_after: at };
    let source = CertificateSource::Secret(path(), at);
    let certificate = IssuedCertificate { source, chain: text(), key: key(), facts, renew_at: at };
    let source = CertificateSource::Acme(text());
    let failure = CertificateFailure { source, reason: text(), attempts: 2, at, retry_at: at };
    let account = AcmeAccount { email: text(), credentials: key() };
    let order = PendingOrder { directory: text(), url: text(), key: key() };
    let issuers = Issuers { acme: Some(text()), dns: true, local: Some(text()) };
    [
        ("renew_certificate", Command::RenewCertificate { name: text() }),
        ("change_certificates", change(Change::Issued { name: text(), certificate })),
        ("change_certificates_issuers", change(Change::Issuers(issuers))),
        ("change_certificates_account", change(Change::Account { directory: text(), account })),
        ("change_certificates_ordered", change(Change::Ordered { name: text(), order })),
        ("change_certificates_failed", change(Change::Failed { name: text(), failure, keep_order: true })),
        ("change_certificates_rescheduled", change(Change::Rescheduled { name: text(), serial: text(), renew_at: at })),
        ("change_certificates_deleted", change(Change::Deleted { names: vec![text()] })),
    ]
}

/// Each change to volumes, and the setting for their retention.
fn volume_changes() -> [(&'static str, Command); 7] {
    let app = || AppId::parse("/pay/db").unwrap();
    let change = |change| Command::ChangeVolumes { change };
    let source = Some(ImportSource { requested: "/nightly".parse().unwrap(), taken: Timestamp(5) });
    let restore =
        VolumeChange::Restore { volumes: vec![instance(1)], app: app(), replace: vec![instance(2)], force: false };
    let options = ImportOptions { volume: Some(instance(1)), force: true };
    let settings = Settings { volume_retention_ms: 1, ..Settings::default() };
    [
        ("change_volumes", change(VolumeChange::Remove { volume: instance(1) })),
        ("change_volumes_restore", change(restore)),
        (
            "change_volumes_import",
            change(VolumeChange::Import { app: app(), source, options: ImportOptions::default() }),
        ),
        ("change_volumes_import_options", change(VolumeChange::Import { app: app(), source: None, options })),
        ("execute_finish_restore", Command::Execute { steps: vec![Step::FinishRestore] }),
        ("change_volumes_cancel_import", change(VolumeChange::CancelImport { app: app() })),
        ("configure_volume_retention", Command::Configure { settings }),
    ]
}

fn volume_moves() -> [(&'static str, Command); 4] {
    let (app, volume) = (|| AppId::parse("/pay/db").unwrap(), instance(1));
    let source = ImportSource { requested: "/pay/db".parse().unwrap(), taken: Timestamp(5) };
    let step = MoveStep::Fail(MoveFailure::Copy("the disk is full".to_owned()));
    [
        ("change_volumes_move", VolumeChange::Move { volume, to: NodeId::new("n2") }),
        ("change_volumes_cancel_move", VolumeChange::CancelMove { app: app() }),
        ("change_volumes_step_move", VolumeChange::StepMove { app: app(), generation: 7, step }),
        ("change_volumes_replace_lost", VolumeChange::ReplaceLost { volume, source }),
    ]
    .map(|(name, change)| (name, Command::ChangeVolumes { change }))
}

/// Returns an app that uses a secret as a variable and as a volume.
fn with_secrets() -> Command {
    let mut app = spec();
    app.run.secrets = [("db".to_owned(), PathId::parse("/pay/db").unwrap())].into();
    app.run.secret_env = map("PASSWORD", "db");
    app.run.volumes =
        vec![Volume::Secret(SecretVolume { container_path: "/run/db".to_owned(), secret: "db".to_owned() })];
    Command::PutApps { apps: vec![(app, Expect::Any)], force: false }
}

/// Returns a command that applies a directory with every kind of object.
fn applied_directory() -> Command {
    let file = cluster::SourceFile { name: "ekiden.yaml".to_owned(), project: Some(path()) };
    let sealed = Some(cluster::Ciphertext::new(vec![1, 2]));
    let order = cluster::ApplyCommand {
        directory: cluster::Directory { name: "git.example/pay".to_owned(), environment: "production".to_owned() },
        deploy: DeployCommand { apps: Vec::new(), ..deploy_order() },
        secrets: vec![cluster::DesiredSecret { path: path(), before: Some(Timestamp(5)), sealed }],
        policies: vec![cluster::DesiredPolicy { path: path(), before: None, rules: run_policy() }],
        files: vec![(file, vec![cluster::ObjectId::policy(&path())])],
        prune: vec![cluster::ObjectId::app(&path().as_app())],
        forget: vec![cluster::ObjectId::secret(&path())],
        adopt: true,
        destroy_data: true,
        override_environments: Vec::new(),
    };
    Command::Apply { request: Box::new(order) }
}

/// Returns environment options with only a base.
fn environment() -> EnvironmentOptions {
    EnvironmentOptions { base: Some(path()), ..EnvironmentOptions::default() }
}

/// Returns a command that resumes an environment and sets it to suspend automatically.
fn resumed_environment() -> Command {
    let options = EnvironmentOptions { sleep_after_ms: Some(60_000), suspended: Some(false), ..environment() };
    Command::PutEnvironment { path: path(), options, request: Box::new(deploy_order()) }
}

/// Returns an app whose variables refer to a service.
fn with_addresses() -> Command {
    let mut app = spec();
    app.run.env = map("DB", "${service.db}");
    app.run.addresses = map("db", "db-pay.service.consul:5432");
    Command::PutApps { apps: vec![(app, Expect::Any)], force: false }
}

/// Returns a command that adopts orphaned containers.
fn adoption() -> Command {
    let (spec, seen) = (spec(), observations(Timestamp(5)).remove(0));
    let orphan = OrphanToAdopt {
        node: NodeId::new("n1"),
        ports: vec![31_000],
        reservation: Some(instance(1)),
        shared: model::SharedReservations::new(),
        seen,
        hints: Arc::default(),
    };
    let adoptions = vec![Adoption { version: Timestamp(5), spec, orphans: vec![orphan] }];
    Command::AdoptOrphans { app: AppId::parse("/pay/api").unwrap(), adoptions }
}

fn gateway() -> model::gateway::GatewayInfo {
    let names = model::gateway::NameMode::Resolver([198, 18, 0, 1].into());
    model::gateway::GatewayInfo { peer_port: 4801, http_port: Some(80), https_port: Some(443), names }
}

fn autoscale() -> Command {
    use model::autoscale::{Metric, Reading};
    let readings =
        Metric::ALL.map(|metric| Reading { metric, target: 70, total_milli: 280_000, sources: 2, missing: 1 });
    Command::Autoscale { app: AppId::parse("/pay/api").unwrap(), from: 2, to: 4, readings: readings.into() }
}

fn judge_canary() -> Command {
    let figures = |errors| model::CanaryFigures { requests: 1_000, errors, p50_us: 2_000, p95_us: 9_000 };
    let verdict = model::CanaryVerdict {
        step: 1,
        outcome: model::CanaryOutcome::Fail(model::CanaryCause::ErrorRate),
        at: Timestamp(5),
        observed_ms: 60_000,
        old: figures(1),
        new: figures(50),
    };
    let (app, since) = (AppId::parse("/pay/api").unwrap(), model::ClusterTime(7));
    Command::JudgeCanary { deployment: deployment(), app, since, verdict: Box::new(verdict) }
}

fn member() -> Member {
    Member { link: "10.0.0.2:4800".to_owned(), http: "10.0.0.2:8080".to_owned(), disk: 7 }
}

fn token() -> TokenOptions {
    TokenOptions {
        name: "ci".to_owned(),
        sum: Hash128(1, 2),
        role: Role::Deployer,
        scope: PathId::parse("/pay").unwrap(),
        for_ms: Some(60_000),
        replaces: false,
        is_oidc_session: true,
    }
}

fn node_defaults() -> Command {
    let sealed = || model::Ciphertext::new(vec![1, 2, 3]);
    let location = model::StoreLocation {
        url: "s3://backups/prod".to_owned(),
        endpoint: Some("https://minio.example".to_owned()),
        region: Some("eu".to_owned()),
        access_key_id: Some("id".to_owned()),
    };
    let change = model::DefaultsChange {
        exec: Some(true),
        store: Some(model::StoreChange::Use(model::StoreSetting { location, secret_access_key: Some(sealed()) })),
        keys: vec![model::SnapshotKeySetting { id: "0123abcd".to_owned(), sealed: sealed() }],
        forget_store: Some("/mnt/old".to_owned()),
        ..model::DefaultsChange::default()
    };
    Command::SetNodeDefaults { change: Box::new(change) }
}

fn run_policy() -> RunPolicy {
    let set = |it: &str| [it.to_owned()].into();
    RunPolicy {
        registries: Some(set("registry.example")),
        digests: true,
        networks: Some(set("bridge")),
        parameters: Some(Grants(set("cap-add"))),
        no_root: true,
        host_volumes: Some(set("/srv")),
        quota: Quota {
            instances: Some(1),
            cpu_milli: Some(2),
            memory_bytes: Some(3),
            disk_bytes: Some(4),
            environments_per_user: None,
        },
        ..RunPolicy::default()
    }
}

/// Returns a command's file name. The match is exhaustive, so every new variant needs a golden file.
fn name(command: &Command) -> &'static str {
    match command {
        Command::Bootstrap { .. } => "found",
        Command::PutApps { .. } => "put_apps",
        Command::ScaleApps { .. } => "scale_apps",
        Command::RestartApp { .. } => "restart_app",
        Command::RemoveApp { .. } => "remove_app",
        Command::Configure { .. } => "configure",
        Command::RestoreApp { .. } => "restore_app",
        Command::RestoreApps { .. } => "restore_apps",
        Command::PutGroup { .. } => "put_group",
        Command::ScaleGroup { .. } => "scale_group",
        Command::RestoreGroup { .. } => "restore_group",
        Command::RemoveGroup { .. } => "remove_group",
        Command::RollBack { .. } => "roll_back",
        Command::Cancel { .. } => "cancel",
        Command::Deploy { .. } => "deploy",
        Command::Apply { .. } => "apply",
        Command::PutEnvironment { .. } => "put_environment",
        Command::EndEnvironment { .. } => "end_environment",
        Command::Pause { .. } => "pause",
        Command::Continue { .. } => "continue",
        Command::JudgeCanary { .. } => "judge_canary",
        Command::PromoteCanaries { .. } => "promote_canaries",
        Command::Kill { .. } => "kill",
        Command::ChangeVolumes { .. } => "change_volumes",
        Command::ResetBackoff { .. } => "reset_backoff",
        Command::Lock { .. } => "lock",
        Command::Pin { .. } => "pin",
        Command::SetMaintenance { .. } => "set_maintenance",
        Command::Unlock { .. } => "unlock",
        Command::RecordExec { .. } => "enter",
        Command::AddToken { .. } => "add_token",
        Command::RevokeToken { .. } => "revoke_token",
        Command::LogOut { .. } => "log_out",
        Command::SetSecret { .. } => "set_secret",
        Command::RemoveSecret { .. } => "remove_secret",
        Command::RenewCertificate { .. } => "renew_certificate",
        Command::ChangeCertificates { .. } => "change_certificates",
        Command::Compare {} => "compare",
        Command::Compared { .. } => "compared",
        Command::SetRunPolicy { .. } => "set_run_policy",
        Command::AddImage { .. } => "add_image",
        Command::ChangeImages { .. } => "change_images",
        Command::ChangeLedger { .. } => "change_ledger",
        Command::RecordCosts { .. } => "record_costs",
        Command::AddRelease { .. } => "add_release",
        Command::AddPerfReport { .. } => "add_perf_report",
        Command::Announce { .. } => "announce",
        Command::RaiseFormatVersion { .. } => "raise",
        Command::InviteMember { .. } => "invite_member",
        Command::AddMembers { .. } => "add_members",
        Command::RemoveMember { .. } => "remove_member",
        Command::Revoke { .. } => "revoke",
        Command::Register { .. } => "register",
        Command::MarkLost { .. } => "lose",
        Command::SetBreakerNodes { .. } => "hold",
        Command::Degrade { .. } => "degrade",
        Command::RemoveNode { .. } => "remove_node",
        Command::Autoscale { .. } => "autoscale",
        Command::ChangeOperation { .. } => "change_operation",
        Command::ChangeSleep { .. } => "change_sleep",
        Command::RegisterGateway { .. } => "register_gateway",
        Command::Mute { .. } => "mute",
        Command::Unmute { .. } => "unmute",
        Command::ApproveEdge { .. } => "approve_edge",
        Command::SetNodeDefaults { .. } => "set_node_defaults",
        Command::RemoveGateway { .. } => "remove_gateway",
        Command::Cordon { .. } => "cordon",
        Command::Move { .. } => "move",
        Command::ReportUnassigned { .. } => "find_strangers",
        Command::ReportInventory { .. } => "report_inventory",
        Command::RemoveOrphans { .. } => "remove_orphans",
        Command::AdoptOrphans { .. } => "adopt_orphans",
        Command::Report { .. } => "report",
        Command::ReportPull { .. } => "report_pull",
        Command::Execute { .. } => "execute",
    }
}

fn muted_problem() -> cluster::MutedProblem {
    cluster::MutedProblem { code: "node-lost".to_owned(), subject: "n1".to_owned() }
}

fn hex(bytes: &[u8]) -> String {
    let digits: Vec<String> = bytes.iter().map(|it| format!("{it:02x}")).collect();
    let lines: Vec<String> = digits.chunks(40).map(<[String]>::concat).collect();
    lines.join("\n") + "\n"
}

fn unhex(text: &str) -> Vec<u8> {
    let digits: Vec<char> = text.chars().filter(char::is_ascii_hexdigit).collect();
    digits.chunks(2).map(|it| u8::from_str_radix(&it.iter().collect::<String>(), 16).unwrap()).collect()
}

#[test]
fn golden_commands_decode_unchanged() {
    let directory = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/golden");
    for (name, command) in commands() {
        let path = directory.join(format!("{name}.msgpack.hex"));
        let written = rmp_serde::to_vec_named(&command).unwrap();
        if std::env::var_os("UPDATE_EXPECT").is_some() && !path.exists() {
            std::fs::write(&path, hex(&written)).unwrap();
        }
        let golden = std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let read: Command = rmp_serde::from_slice(&unhex(&golden)).unwrap_or_else(|error| panic!("{name}: {error}"));
        assert_eq!(read, command, "{name} decodes differently");
    }
}

#[test]
fn every_command_passes_the_check_for_unknown_fields() {
    for (name, command) in commands() {
        let written = rmp_serde::to_vec_named(&command).unwrap();
        let mut decoder = rmp_serde::Deserializer::from_read_ref(&written);
        let read: Result<Command, _> = serde_ignored::deserialize(&mut decoder, |path| panic!("{name}: {path}"));
        assert_eq!(read.unwrap_or_else(|error| panic!("{name}: {error}")), command);
    }
}

#[test]
fn port_in_older_snapshot_reserves_both_protocols() {
    let old = rmp_serde::to_vec_named(&BTreeMap::from([(8080_u16, instance(1))])).unwrap();
    let read: BTreeMap<u16, PortHolders> = rmp_serde::from_slice(&old).unwrap();
    assert_eq!(read[&8080], PortHolders { tcp: Some(instance(1)), udp: Some(instance(1)) });
    let new = BTreeMap::from([(53_u16, PortHolders { tcp: None, udp: Some(instance(2)) })]);
    let read: BTreeMap<u16, PortHolders> = rmp_serde::from_slice(&rmp_serde::to_vec_named(&new).unwrap()).unwrap();
    assert_eq!(read, new);
}
