//! Authorization: what a token may change and see.

use crate::support::{Cluster, app, id};
use cluster::*;

fn options(name: &str, role: Role, scope: &str) -> TokenOptions {
    let sum = Hash128(name.bytes().map(u64::from).sum(), name.len() as u64);
    let scope = PathId::parse(scope).unwrap();
    TokenOptions { name: name.to_owned(), sum, role, scope, for_ms: None, replaces: false, is_oidc_session: false }
}

/// Returns a cluster with two teams' apps and tokens of several roles and scopes.
fn cluster() -> Cluster {
    let mut cluster = Cluster::with_nodes(3);
    for app in [app("/pay/api", 2), app("/pay/web", 1), app("/payroll/api", 1)] {
        cluster.put(app).unwrap();
    }
    cluster.settle();
    for it in [
        options("root", Role::Admin, "/"),
        options("see", Role::Viewer, "/pay"),
        options("ci", Role::Deployer, "/pay"),
        options("web", Role::Deployer, "/pay/web"),
        options("ops", Role::Operator, "/"),
        options("lead", Role::Admin, "/pay"),
    ] {
        cluster.submit(Command::AddToken { options: it }).unwrap();
    }
    cluster
}

fn user(name: &str) -> Principal {
    let token = Some(options(name, Role::Viewer, "/").sum);
    Principal::User { address: "10.0.0.1".to_owned(), name: name.to_owned(), token }
}

#[test]
fn token_allows_its_role_within_its_scope() {
    let mut cluster = cluster();
    let instance = cluster.wanted("/pay/web")[0];
    let scaled = |app: &str| Command::ScaleApps {
        apps: vec![Scaling { app: id(app), instances: 2, expect: Expect::Any }],
        force: true,
    };
    let group = |path: &str| PathId::parse(path).unwrap();
    let preview = |base: Option<&str>| {
        let order = Box::new(DeployCommand {
            apps: vec![],
            force: false,
            once: None,
            options: DeploymentOptions::default(),
            passwords: Vec::new(),
        });
        let options = EnvironmentOptions { base: base.map(group), ..EnvironmentOptions::default() };
        Command::PutEnvironment { path: group("/pay/preview"), options, request: order }
    };
    let all = [
        ("a preview in /pay", preview(None), "root ci ops lead"),
        ("a preview in /pay of /payroll", preview(Some("/payroll")), "root ops"),
        ("scale /pay/api", scaled("/pay/api"), "root ci ops lead"),
        ("scale /pay/web", scaled("/pay/web"), "root ci web ops lead"),
        ("scale /payroll/api", scaled("/payroll/api"), "root ops"),
        (
            "put /pay/new",
            Command::PutApps { apps: vec![(app("/pay/new", 1), Expect::Any)], force: true },
            "root ci ops lead",
        ),
        (
            "put one of each",
            Command::PutApps {
                apps: vec![(app("/pay/api", 1), Expect::Any), (app("/payroll/api", 1), Expect::Any)],
                force: true,
            },
            "root ops",
        ),
        ("remove /pay", Command::RemoveGroup { group: group("/pay"), force: true }, "root ci ops lead"),
        ("remove /", Command::RemoveGroup { group: group("/"), force: true }, "root ops"),
        (
            "kill in /pay/web",
            Command::Kill { instances: vec![instance], scale: false, force: true, wipe: false },
            "root ci web ops lead",
        ),
        ("enter /pay/web", Command::RecordExec { instance, command: "sh".to_owned() }, "root ops lead"),
        ("remove a node", Command::RemoveNode { node: NodeId::new("n1") }, "root ops"),
        ("a token of /pay", Command::AddToken { options: options("new", Role::Admin, "/pay") }, "root lead"),
        ("a token of /", Command::AddToken { options: options("new", Role::Viewer, "/") }, "root"),
        ("revoke ci", Command::RevokeToken { name: "ci".to_owned() }, "root lead"),
        ("revoke ops", Command::RevokeToken { name: "ops".to_owned() }, "root"),
    ];
    for (what, command, expect) in all {
        let allowed = ["root", "see", "ci", "web", "ops", "lead", "nobody"].into_iter().filter(|name| {
            let mut state = cluster.state.clone();
            let (index, time, moment) = (state.index() + 1, Timestamp(cluster.now), ClusterTime(cluster.now));
            let entry = Entry { index, time, moment, principal: user(name), command: command.clone() };
            match state.apply(entry) {
                Err(Rejected::NoToken) => *name != "nobody" && panic!("{name} has a token"),
                Err(Rejected::Forbidden(refusal)) => {
                    assert_eq!(refusal.name, *name);
                    false
                }
                _ => true,
            }
        });
        assert_eq!(allowed.collect::<Vec<_>>().join(" "), expect, "{what}");
    }
    // The control plane itself needs no token.
    cluster.submit(scaled("/payroll/api")).unwrap();
}

#[test]
fn revoked_or_expired_token_is_rejected() {
    let mut cluster = cluster();
    let restart = || Command::RestartApp { app: id("/pay/api"), force: true };
    let ask = |cluster: &mut Cluster, name: &str| {
        let (index, time, moment) = (cluster.state.index() + 1, Timestamp(cluster.now), ClusterTime(cluster.now));
        cluster.state.clone().apply(Entry { index, time, moment, principal: user(name), command: restart() })
    };
    ask(&mut cluster, "ci").unwrap();
    cluster.submit(Command::RevokeToken { name: "ci".to_owned() }).unwrap();
    assert_eq!(ask(&mut cluster, "ci").unwrap_err(), Rejected::NoToken);

    let short = TokenOptions { for_ms: Some(1_000), ..options("short", Role::Deployer, "/pay") };
    cluster.submit(Command::AddToken { options: short.clone() }).unwrap();
    ask(&mut cluster, "short").unwrap();
    cluster.wait(1_000);
    assert_eq!(ask(&mut cluster, "short").unwrap_err(), Rejected::NoToken);
    // Its name can be reused.
    cluster.submit(Command::AddToken { options: short }).unwrap();
}

#[test]
fn last_admin_token_cannot_be_removed() {
    let mut cluster = Cluster::with_nodes(1);
    let add = |options: TokenOptions| Command::AddToken { options };
    for first in [
        options("ci", Role::Deployer, "/"),
        options("lead", Role::Admin, "/pay"),
        TokenOptions { for_ms: Some(1_000), ..options("root", Role::Admin, "/") },
    ] {
        assert_eq!(cluster.submit(add(first)).unwrap_err(), Rejected::NoRootAdmin);
    }
    cluster.submit(add(options("root", Role::Admin, "/"))).unwrap();
    assert_eq!(cluster.submit(Command::RevokeToken { name: "root".to_owned() }).unwrap_err(), Rejected::NoRootAdmin);
    let lesser = TokenOptions { sum: Hash128(7, 7), replaces: true, ..options("root", Role::Viewer, "/") };
    assert_eq!(cluster.submit(add(lesser.clone())).unwrap_err(), Rejected::NoRootAdmin);
    cluster.submit(add(options("anna", Role::Admin, "/"))).unwrap();
    let taken = add(TokenOptions { replaces: false, ..lesser.clone() });
    assert_eq!(cluster.submit(taken).unwrap_err(), Rejected::NameHasToken { name: "root".to_owned() });
    cluster.submit(add(lesser)).unwrap();
    assert_eq!(cluster.state.tokens().count(), 2);
    assert!(cluster.state.token(options("root", Role::Admin, "/").sum).is_none(), "the replaced token is invalid");
}

#[test]
fn scoped_view_hides_other_groups() {
    let mut cluster = cluster();
    let apps = vec![(app("/pay/api", 3), Expect::Any), (app("/payroll/api", 3), Expect::Any)];
    cluster.submit(Command::PutApps { apps, force: false }).unwrap();
    let seen = cluster.state.within(&PathId::parse("/pay").unwrap());
    let apps: Vec<_> = seen.apps().map(|it| it.id.to_string()).collect();
    assert_eq!(apps, ["/pay/api", "/pay/web"]);
    assert!(seen.instances().all(|it| it.app.as_str().starts_with("/pay/")) && seen.n_instances() >= 3);
    assert_eq!(seen.n_nodes(), 3);
    let changes: Vec<_> = seen.active_deployments().flat_map(|it| it.changes.keys()).map(ToString::to_string).collect();
    assert_eq!(changes, ["/pay/api"]);
    assert_eq!(seen.tokens().map(|it| &*it.name).collect::<Vec<_>>().len(), 4);
    let printed = format!("{seen:?}");
    assert!(
        !printed.contains("payroll"),
        "{}",
        &printed[printed.find("payroll").unwrap_or(0).saturating_sub(300)..][..400]
    );

    // A single app can be a scope too.
    let one = cluster.state.within(&PathId::parse("/pay/web").unwrap());
    assert_eq!(one.apps().map(|it| it.id.to_string()).collect::<Vec<_>>(), ["/pay/web"]);
    assert_eq!(cluster.state.within(&PathId::root()), cluster.state);
}

#[test]
fn each_login_has_its_own_session_and_can_log_out() {
    let mut cluster = cluster();
    let login = |n: u64| TokenOptions {
        sum: Hash128(99, n),
        for_ms: Some(60_000),
        is_oidc_session: true,
        ..options("anna@pay.example", Role::Viewer, "/pay")
    };
    let own = |cluster: &Cluster| -> Vec<u64> {
        cluster.state.tokens().filter(|it| it.is_oidc_session).map(|it| it.sum.1).collect()
    };
    let log_out = |cluster: &mut Cluster, n: u64, everywhere: bool| {
        let principal = Principal::User { address: String::new(), name: String::new(), token: Some(Hash128(99, n)) };
        cluster.apply_as(principal, Command::LogOut { everywhere })
    };
    for n in 0..LOGINS_PER_USER_MAX as u64 + 2 {
        cluster.submit(Command::AddToken { options: login(n) }).unwrap();
        cluster.wait(1_000);
    }
    assert_eq!(own(&cluster), (2..12).collect::<Vec<_>>(), "the oldest sessions were evicted");

    log_out(&mut cluster, 5, false).unwrap();
    assert_eq!(own(&cluster), [2, 3, 4, 6, 7, 8, 9, 10, 11]);
    assert_eq!(log_out(&mut cluster, 5, true).unwrap_err(), Rejected::NoToken, "that session is already logged out");
    log_out(&mut cluster, 6, true).unwrap();
    assert_eq!(own(&cluster), [0; 0]);

    // Revoking a name ends all its sessions. Expired sessions are pruned at the next login.
    for n in 20..22 {
        cluster.submit(Command::AddToken { options: login(n) }).unwrap();
    }
    cluster.submit(Command::RevokeToken { name: "anna@pay.example".to_owned() }).unwrap();
    assert_eq!(own(&cluster), [0; 0]);
    cluster.submit(Command::AddToken { options: login(30) }).unwrap();
    cluster.wait(60_000);
    cluster.submit(Command::AddToken { options: login(31) }).unwrap();
    assert_eq!(own(&cluster), [31]);
}

#[test]
fn login_cannot_take_a_token_name() {
    let mut cluster = cluster();
    let login =
        |name: &str| TokenOptions { sum: Hash128(99, 1), is_oidc_session: true, ..options(name, Role::Viewer, "/") };
    let taken = |name: &str| Rejected::NameHasToken { name: name.to_owned() };
    assert_eq!(cluster.submit(Command::AddToken { options: login("ci") }).unwrap_err(), taken("ci"));
    cluster.submit(Command::AddToken { options: login("ben") }).unwrap();
    let made = options("ben", Role::Viewer, "/");
    assert_eq!(cluster.submit(Command::AddToken { options: made.clone() }).unwrap_err(), taken("ben"));
    cluster.submit(Command::AddToken { options: TokenOptions { replaces: true, ..made } }).unwrap();
    assert!(cluster.state.token(Hash128(99, 1)).is_none());

    // Logging out does not revoke a regular token.
    assert_eq!(cluster.apply_as(user("ci"), Command::LogOut { everywhere: true }).unwrap_err(), Rejected::NoChange);
}

#[test]
fn only_those_with_access_share_a_network_or_approve_an_edge() {
    let run_options = EnvironmentOptions { network_of: Some(id("/pay/api")), ..EnvironmentOptions::default() };
    let order = crate::job_runs::release_commands::order(Vec::new());
    let share =
        Command::PutEnvironment { path: PathId::parse("/pay/run").unwrap(), options: run_options, request: order };
    let approve = Command::ApproveEdge { agent: 1, approved: true };
    for (command, allowed) in [(share, "root ci ops lead"), (approve, "root")] {
        for name in ["root", "ci", "ops", "lead", "run"] {
            let mut cluster = cluster();
            cluster
                .submit(Command::RaiseFormatVersion { format_version: state::format_version::GATEWAYS.since() })
                .unwrap();
            cluster.submit(Command::AddToken { options: options("run", Role::Deployer, "/pay/run") }).unwrap();
            let result = cluster.apply_as(user(name), command.clone());
            assert_eq!(result.is_ok(), allowed.contains(name), "{name}: {result:?}");
        }
    }
}
