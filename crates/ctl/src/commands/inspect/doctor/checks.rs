//! The checks of `ekiden cluster doctor`, as a pure function of the collected data.

use super::apps;
use super::routes;
use crate::commands::apps::cert;
use crate::commands::apps::data::backups::problems;
use crate::error::{Error, Kind};
use crate::follow::declines_everywhere;
use crate::text;
use crate::version::Build;
use serde::Serialize;
use std::collections::BTreeSet;
use wire::v2::QueueItem;
use wire::{time, v3};

/// A server that lags by this many entries is not keeping up. A lag of a few entries is normal.
const MAX_LAG_ENTRIES: u64 = 10_000;

/// Clock skew thresholds. Versions are named after the wall-clock time, and users read them.
const CLOCK_SKEW_WARN_MS: u64 = 1_000;
const CLOCK_SKEW_ERROR_MS: u64 = 10_000;

/// Free space thresholds. Snapshots need twice the size of the state, in addition to the log.
const DISK_FREE_MIN_MIB: f64 = 1024.0;
const DISK_FREE_MIN_SHARE: f64 = 0.1;

/// Shorter backup intervals are treated as this long.
const BACKUP_SECONDS_MIN: u64 = 60;

/// Warn about deployments that run longer. By default, those without progress fail after ten minutes.
const DEPLOYMENT_MS_MAX: u64 = 15 * 60 * 1000;

/// The data that the checks run on.
#[derive(Debug, Default)]
pub(super) struct ClusterData {
    /// The configured server URLs, each with its ping error.
    pub(super) servers: Vec<(String, Option<String>)>,
    pub(super) members: Option<Vec<v3::Member>>,
    pub(super) nodes: Option<Vec<v3::Node>>,
    pub(super) breaker: Option<v3::Breaker>,
    pub(super) deployments: Option<Vec<v3::Deployment>>,
    pub(super) queue: Option<Vec<QueueItem>>,
    pub(super) apps: Vec<v3::AppSummary>,
    pub(super) routes: v3::RouteList,
    pub(super) gateways: Vec<v3::Gateway>,
    pub(super) data_backups: v3::BackupList,
    pub(super) settings: v3::ClusterSettings,
    pub(super) volumes: Vec<v3::StoredVolume>,
    pub(super) recovery: Vec<v3::RecoveryStep>,
    pub(super) certificates: Vec<v3::Certificate>,
    /// The isolated apps that publish ports, each with its environment or isolated group.
    pub(super) published: Vec<(String, String)>,
    /// The checks whose data the server did not return, and why.
    pub(super) unchecked: Vec<(&'static str, Error)>,
    /// The results of the local checks.
    pub(super) machine: Vec<(&'static str, Result<String, String>)>,
    /// The CLI's version.
    pub(super) version: Build,
    /// The format version that the cluster writes.
    pub(super) format_version: Option<u32>,
    /// The local time when the servers were queried.
    pub(super) now_ms: u64,
}

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Severity {
    Well,
    Odd,
    Wrong,
}

impl Severity {
    pub(super) const fn symbol(self) -> &'static str {
        match self {
            Self::Well => "✓",
            Self::Odd => "!",
            Self::Wrong => "✗",
        }
    }

    pub(super) const fn as_str(self) -> &'static str {
        match self {
            Self::Well => "well",
            Self::Odd => "odd",
            Self::Wrong => "wrong",
        }
    }
}

/// The result of a check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Finding {
    pub(super) check: &'static str,
    pub(super) status: Severity,
    pub(super) what: String,
    /// The suggested fix.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) remedy: Option<String>,
}

/// Collects the problems that one check finds.
pub(super) struct Check {
    name: &'static str,
    pub(super) findings: Vec<Finding>,
}

impl Check {
    pub(super) const fn new(name: &'static str) -> Self {
        Self { name, findings: Vec::new() }
    }

    pub(super) fn add(&mut self, status: Severity, what: impl Into<String>, remedy: impl Into<String>) {
        let (check, what, remedy) = (self.name, what.into(), Some(remedy.into()));
        self.findings.push(Finding { check, status, what, remedy });
    }

    /// Returns the problems, or a passing result with the message `well`.
    pub(super) fn or(self, well: impl Into<String>) -> Vec<Finding> {
        if !self.findings.is_empty() {
            return self.findings;
        }
        vec![Finding { check: self.name, status: Severity::Well, what: well.into(), remedy: None }]
    }
}

/// Reports nothing unless a `/v2` write has removed an app's backup schedule, job settings or routes.
fn dropped_settings(seen: &ClusterData) -> Vec<Finding> {
    let mut check = Check::new("settings");
    for app in &seen.apps {
        let Some(dropped) = &app.dropped_settings else { continue };
        let backup = dropped.backup.then(|| "its backup schedule".to_owned());
        let job = dropped.job.then(|| "its job settings".to_owned());
        let routes = dropped.routes.iter().map(|name| format!("the route {name}"));
        let unprotected = dropped.unprotected_routes.iter().map(|name| format!("the protection of {name}"));
        let lost: Vec<String> = backup.into_iter().chain(job).chain(routes).chain(unprotected).collect();
        // A job that keeps exiting never finishes the deployment that made it a service.
        let force = if dropped.job { " with --force (its command now runs again whenever it exits)" } else { "" };
        let age = text::age(seen.now_ms, &dropped.at);
        let what = format!("{} lost {} {age} ago, in a write that replaced its labels", app.id, lost.join(" and "));
        let remedy = format!(
            "deploy its app file again{force}, or copy the labels from `ekiden app show {} --version {}`; if this was intended, \
             the warning ends with the next deploy or after a week",
            app.id, dropped.last_version_with
        );
        check.add(Severity::Odd, what, remedy);
    }
    check.findings
}

/// Reports nothing unless an isolated app publishes a port.
fn isolation(seen: &ClusterData) -> Vec<Finding> {
    let mut check = Check::new("isolation");
    for (app, zone) in &seen.published {
        let what = format!("{app} is isolated in {zone}, but its host port is open to whatever reaches the node");
        check.add(Severity::Odd, what, "set `host: false` on its ports; other apps reach it by name");
    }
    check.findings
}

/// Reports nothing unless a node cannot use one of its snapshot stores.
fn snapshot_stores(settings: &v3::ClusterSettings) -> Vec<Finding> {
    let mut check = Check::new("store");
    for problem in crate::commands::admin::settings::problems(settings) {
        check.add(if problem.is_severe { Severity::Wrong } else { Severity::Odd }, problem.what, problem.remedy);
    }
    check.findings
}

/// Checks the backups of apps' data. Reports nothing unless an app has data.
fn data_backups(list: &v3::BackupList) -> Vec<Finding> {
    let mut check = Check::new("data");
    for (app, it) in problems(list) {
        let severity = if it.is_severe { Severity::Wrong } else { Severity::Odd };
        check.add(severity, format!("{app}: {}", it.message), format!("see `{}`", it.next));
    }
    for v3::UnprotectedApp { app, scheduled, service } in &list.unprotected {
        if *scheduled {
            let remedy = format!("wait for its schedule, or run `ekiden data snapshot {app}`");
            check.add(Severity::Odd, format!("{app} has data and no backup yet"), remedy);
        } else {
            let place = if *service { "its entry under `use`" } else { "the app" };
            let remedy = format!(
                "add `backup: {{ schedule: \"@daily\" }}` to {place} in its app file and deploy; without an app file, run \
                 `ekiden app update {app} labels.{}=@daily`",
                wire::settings::AppSettings::DECLARED.backup_schedule.label
            );
            check.add(Severity::Odd, format!("{app} has data and no backup schedule"), remedy);
        }
    }
    if list.backups.is_empty() {
        return check.findings;
    }
    check.or(format!("{} with a backup schedule, none overdue", text::count(list.backups.len(), "app")))
}

/// Reports nothing unless data or a secret is missing.
fn recovery(steps: &[v3::RecoveryStep]) -> Vec<Finding> {
    let mut check = Check::new("recovery");
    for step in steps {
        check.add(Severity::Wrong, format!("{}: {}", step.id, step.message), &step.advice);
    }
    check.findings
}

/// Runs all checks, the most fundamental first.
pub(super) fn run_checks(seen: &ClusterData) -> Vec<Finding> {
    let mut all = servers(seen);
    if let Some(it) = &seen.members {
        all.extend([members(it), clocks(it, seen.now_ms), disks(it)].concat());
        all.extend(backups(it, seen.now_ms));
        all.extend(super::versions::versions(it, seen));
    }
    if let Some(it) = &seen.nodes {
        all.extend([nodes(it, seen.breaker.as_ref()), super::hosts::hosts(it), orphans(it)].concat());
    }
    all.extend(recovery(&seen.recovery));
    all.extend(seen.deployments.iter().flat_map(|it| deployments(it, seen.now_ms)));
    all.extend(seen.queue.iter().flat_map(|it| app_health(it, seen)));
    all.extend(certificates(seen));
    all.extend(data_backups(&seen.data_backups));
    all.extend(snapshot_stores(&seen.settings));
    all.extend(super::volumes::volumes(&seen.volumes));
    all.extend(seen.nodes.iter().flat_map(|nodes| super::volumes::programs(nodes, &seen.volumes)));
    all.extend(dropped_settings(seen));
    all.extend(isolation(seen));
    all.extend(route_health(seen));
    all.retain(|found| found.status != Severity::Well || seen.unchecked.iter().all(|(check, _)| *check != found.check));
    // Without a leader every other request fails too, so those failures are noise.
    if seen.nodes.is_some() || seen.queue.is_some() || all.iter().all(|it| it.status != Severity::Wrong) {
        all.extend(unchecked(seen));
    }
    all.extend(seen.machine.iter().flat_map(|(name, it)| machine(name, it)));
    all
}

fn servers(seen: &ClusterData) -> Vec<Finding> {
    let mut check = Check::new("servers");
    let silent: Vec<_> = seen.servers.iter().filter_map(|it| Some((&it.0, it.1.as_ref()?))).collect();
    let status = if silent.len() == seen.servers.len() { Severity::Wrong } else { Severity::Odd };
    for (server, why) in silent {
        let suggestion =
            "check that `ekiden server` is running there, or select other servers with --url or `ekiden context`";
        check.add(status, format!("{server}: {why}"), suggestion);
    }
    check.or(format!("{} reachable", seen.servers.len()))
}

/// Returns nothing if no route needs a certificate.
fn certificates(seen: &ClusterData) -> Vec<Finding> {
    let mut check = Check::new("certificates");
    let needed: Vec<_> = seen.certificates.iter().filter(|it| it.status != "unused").collect();
    for it in &needed {
        let Some(what) = cert::problem(it, seen.now_ms) else { continue };
        let is_down = it.status == "expired" || (it.status == "failing" && it.serial.is_none());
        let remedy = if it.failure.is_some() && it.secret.is_none() {
            format!("fix the cause, then run `ekiden cert renew {}`", text::shell_word(&it.name))
        } else {
            "run `ekiden cert list` to check it again".to_owned()
        };
        check.add(if is_down { Severity::Wrong } else { Severity::Odd }, what, remedy);
    }
    if needed.is_empty() { Vec::new() } else { check.or(format!("{} valid", needed.len())) }
}

fn members(members: &[v3::Member]) -> Vec<Finding> {
    let mut check = Check::new("members");
    let n_answer = members.iter().filter(|it| it.state.is_some()).count();
    let has_quorum = n_answer > members.len() / 2;
    for it in members.iter().filter(|it| it.state.is_none()) {
        let why = it.reason.as_deref().unwrap_or("no response");
        let status = if has_quorum { Severity::Odd } else { Severity::Wrong };
        // Without a quorum, no server can be removed.
        let removal = it.id.filter(|_| has_quorum).map(|id| {
            format!("; if its host or disk is gone permanently, run `ekiden server remove {id}` and add a new server")
        });
        let remedy = format!("check that `ekiden server` is running there{}", removal.unwrap_or_default());
        check.add(status, format!("{} is unreachable: {why}", it.address), remedy);
    }
    if !has_quorum {
        let what =
            format!("{n_answer} of {} reachable: without a majority, the cluster cannot accept changes", members.len());
        check.add(Severity::Wrong, what, "restart the other servers; containers keep running in the meantime");
    }
    let leader = members.iter().find(|it| it.status == "leading");
    if leader.is_none() && has_quorum {
        let suggestion = "check that the servers can reach each other's RPC port (`rpc_listen` in server.toml)";
        check.add(Severity::Wrong, "there is no leader", suggestion);
    }
    for (it, state) in states(members).filter(|it| it.1.behind > MAX_LAG_ENTRIES) {
        let what = format!("{} is {} entries behind", it.address, state.behind);
        check.add(Severity::Odd, what, "check its disk and network; it catches up automatically once they are healthy");
    }
    let leader = leader.map_or_else(String::new, |it| format!(", leader {}", it.address));
    check.or(format!("{} of {} reachable{leader}", n_answer, members.len()))
}

fn states(members: &[v3::Member]) -> impl Iterator<Item = (&v3::Member, &v3::MemberState)> {
    members.iter().filter_map(|it| Some((it, it.state.as_ref()?)))
}

fn clocks(members: &[v3::Member], now_ms: u64) -> Vec<Finding> {
    const REMEDY: &str = "synchronize its clock with chrony or systemd-timesyncd";
    let mut check = Check::new("clocks");
    let mut judge = |whose: &str, ahead_ms: i64| {
        let status = match ahead_ms.unsigned_abs() {
            CLOCK_SKEW_ERROR_MS.. => Severity::Wrong,
            CLOCK_SKEW_WARN_MS.. => Severity::Odd,
            _ => return,
        };
        let way = if ahead_ms > 0 { "ahead" } else { "behind" };
        let seconds = ahead_ms.unsigned_abs() as f64 / 1000.0;
        check.add(status, format!("the clock of {whose} is {seconds:.1} s {way}"), REMEDY);
    };
    for (it, state) in states(members) {
        judge(&it.address, state.clock_ahead_ms);
    }
    // Use a higher threshold for the local clock, to allow for the response time.
    let middle = states(members).find(|it| it.1.clock_ahead_ms.unsigned_abs() < CLOCK_SKEW_WARN_MS);
    if let Some(then) = middle.and_then(|it| time::parse(&it.1.time)) {
        let own_ms = now_ms.cast_signed() - then.0.cast_signed();
        if own_ms.unsigned_abs() >= 5 * CLOCK_SKEW_WARN_MS {
            judge("this host", own_ms);
        }
    }
    check.or("in sync")
}

fn disks(members: &[v3::Member]) -> Vec<Finding> {
    let mut check = Check::new("disks");
    for (it, state) in states(members) {
        let suggestion = format!("free up space for {} on that host", state.data_dir);
        let free = state.disk_free.map(|it| it.0);
        let is_little =
            |free: f64| free < DISK_FREE_MIN_MIB || state.disk_size.is_some_and(|it| free < it.0 * DISK_FREE_MIN_SHARE);
        match free {
            _ if state.disk_full => {
                check.add(Severity::Wrong, format!("the disk of {} is full", it.address), suggestion);
            }
            None => {
                let what = format!("cannot read the free space on the disk of {}", it.address);
                check.add(Severity::Wrong, what, "check `dmesg` on that host for a hung disk");
            }
            Some(free) if is_little(free) => {
                let what = format!("only {} free on the disk of {}", text::mebibytes(free), it.address);
                check.add(Severity::Odd, what, suggestion);
            }
            Some(_) => {}
        }
    }
    check.or("all servers have enough free space")
}

/// Checks that backups are configured and recent.
fn backups(members: &[v3::Member], now_ms: u64) -> Vec<Finding> {
    let mut check = Check::new("backups");
    let made = || states(members).filter_map(|(it, state)| Some((it, state.backup.as_ref()?)));
    for (it, backup) in made() {
        let last_ms = backup.last.as_deref().and_then(time::parse).map_or(0, |it| it.0);
        // Allow for one backup that is in progress or has failed.
        if now_ms.saturating_sub(last_ms) <= 2 * 1000 * backup.every_seconds.max(BACKUP_SECONDS_MIN) {
            continue;
        }
        let since = backup.last.as_ref().map(|it| format!("for {}", text::age(now_ms, it)));
        let since = since.unwrap_or_else(|| "since it started, and finds no earlier one".to_owned());
        let why = backup.problem.as_ref().map(|it| format!(": {it}")).unwrap_or_default();
        let what = format!("{} has not written a backup {since}{why}", it.address);
        check.add(
            Severity::Wrong,
            what,
            format!("check {} on that host; see `ekiden cluster runbook EkidenBackupOld`", backup.directory),
        );
    }
    let n = made().count();
    if n == 0 {
        // A single server is usually a trial setup, and an unreachable server may be the one that takes backups.
        if members.len() < 2 || states(members).count() < members.len() {
            return Vec::new();
        }
        check.add(
            Severity::Odd,
            "no backups are configured: losing all servers would lose the cluster state",
            "add a [backup] section to server.toml",
        );
    }
    check.or(format!("enabled on {}", if n == 1 { "1 server" } else { "several servers" }))
}

fn nodes(nodes: &[v3::Node], breaker: Option<&v3::Breaker>) -> Vec<Finding> {
    let mut check = Check::new("nodes");
    if let Some(it) = breaker.filter(|it| it.open) {
        let what = format!(
            "{} of {} are unresponsive, so the circuit breaker is open and none is marked lost",
            it.silent.len(),
            it.n_nodes
        );
        check.add(Severity::Wrong, what, "run `ekiden node breaker show` for possible causes and fixes");
    }
    if nodes.is_empty() {
        check.add(Severity::Odd, "no nodes, so nothing can run", "run `ekiden agent` on a host to add it as a node");
    }
    for it in nodes.iter().filter(|it| !matches!(&*it.status, "ready" | "silent")) {
        let name = &it.name;
        let reason = it.reason.as_deref().unwrap_or("reason unknown");
        if it.status == "lost" {
            let what = format!("{name} has been lost since {}", it.lost_since.as_deref().unwrap_or("an unknown time"));
            let suggestion =
                format!("start the host and its agent; if it is gone permanently, run `ekiden node remove {name}`");
            check.add(Severity::Wrong, what, suggestion);
            continue;
        }
        let suggestion = match it.conditions.first().map(|it| it.name.as_str()) {
            Some("docker-away") => format!("check Docker with `systemctl status docker` on {name}"),
            Some("disk-pressure") => format!("free up disk space; see `docker system df` on {name}"),
            Some("consul-away") => format!("check the Consul agent with `consul members` on {name}"),
            _ => format!("run `ekiden node show {name}` for details"),
        };
        check.add(Severity::Odd, format!("{name} is {}: {reason}", it.status), suggestion);
    }
    for it in nodes {
        let off = it.conditions.iter().filter(|it| it.name == "clock-wrong");
        let suggestion = || format!("check `timedatectl` on {0}, or on the leader if all nodes report this", it.name);
        off.for_each(|of| check.add(Severity::Odd, format!("{}: {}", it.name, of.message), suggestion()));
    }
    check.or(format!("{} ready", text::count(nodes.len(), "node")))
}

fn orphans(nodes: &[v3::Node]) -> Vec<Finding> {
    let mut check = Check::new("orphans");
    for it in nodes.iter().filter(|it| !it.orphans.is_empty()) {
        let what = format!("{} orphaned on {}", text::count(it.orphans.len(), "container"), it.name);
        check.add(
            Severity::Odd,
            what,
            "inspect them with `ekiden node orphan list`, then run `node orphan adopt` or `node orphan remove`",
        );
    }
    check.or("none")
}

fn deployments(deployments: &[v3::Deployment], now_ms: u64) -> Vec<Finding> {
    let mut check = Check::new("deployments");
    let under_way: Vec<_> = deployments.iter().filter(|it| it.status == "running").collect();
    let began = |it: &v3::Deployment| time::parse(&it.version).map_or(now_ms, |it| it.0);
    for it in under_way.iter().filter(|it| now_ms.saturating_sub(began(it)) > DEPLOYMENT_MS_MAX) {
        let apps: Vec<_> = it.changes.iter().map(|it| it.app.as_str()).collect();
        let why = it.waiting.first().map(|it| format!(": {it}")).unwrap_or_default();
        let what = format!(
            "the deployment of {} has been running for {}{why}",
            apps.join(", "),
            text::age(now_ms, &it.version)
        );
        check.add(Severity::Odd, what, format!("roll it back with `ekiden deployment rollback {}`", it.id));
    }
    check.or(format!("{} running, none stuck", under_way.len()))
}

fn unchecked(seen: &ClusterData) -> impl Iterator<Item = Finding> {
    seen.unchecked.iter().map(|(check, error)| {
        // A token for one group cannot see the servers, but a check without the apps proves nothing.
        let is_expected = matches!(error.kind, Kind::Denied | Kind::NotFound) && seen.queue.is_some();
        let remedy = match error.kind {
            Kind::Denied => "check your access with `ekiden auth whoami`, then try again",
            _ => "try again; if it keeps failing, see the leader's log",
        };
        Finding {
            check,
            status: if is_expected { Severity::Odd } else { Severity::Wrong },
            what: format!("not checked: {}", error.message),
            remedy: Some(remedy.to_owned()),
        }
    })
}

fn app_health(queue: &[QueueItem], seen: &ClusterData) -> Vec<Finding> {
    let mut check = Check::new("apps");
    let mut reported = BTreeSet::new();
    for app in &seen.apps {
        let Some(problem) = apps::problem(app, seen.now_ms) else { continue };
        let status = if problem.is_severe { Severity::Wrong } else { Severity::Odd };
        check.add(status, problem.message, format!("see `ekiden explain {0}` and `ekiden logs {0}`", app.id));
        reported.insert(app.id.as_str());
    }
    for it in queue.iter().filter(|it| !reported.contains(it.id())) {
        let (id, n) = (it.id(), text::count(it.count as usize, "instance"));
        if !it.delay.overdue {
            let suggestion = format!("run `ekiden queue {id}` to see its last log lines");
            check.add(Severity::Odd, format!("{id} keeps failing and is missing {n}"), suggestion);
        } else if declines_everywhere(it) {
            let what = format!("{id} is missing {n}, which no node can run");
            check.add(Severity::Odd, what, format!("run `ekiden queue {id}` to see what each node lacks"));
        }
    }
    if seen.apps.is_empty() {
        return check.or("none waiting");
    }
    check.or(format!("{}, no problems", text::count(seen.apps.len(), "app")))
}

fn route_health(seen: &ClusterData) -> Vec<Finding> {
    let mut check = Check::new("routes");
    for (what, remedy) in routes::problems(&seen.routes, &seen.gateways) {
        check.add(Severity::Odd, what, remedy);
    }
    if seen.gateways.is_empty() {
        return check.findings;
    }
    check.or(format!(
        "{}, {}",
        text::count(seen.routes.routes.len(), "route"),
        text::count(seen.gateways.len(), "gateway")
    ))
}

fn machine(name: &'static str, seen: &Result<String, String>) -> Vec<Finding> {
    let mut check = Check::new(name);
    match seen {
        Ok(about) => check.or(about.clone()),
        Err(why) => {
            let suggestion = match name {
                "docker" => "a node needs Docker; install it and run `systemctl start docker`",
                _ => "for service discovery, run a Consul agent and set `consul.address` in agent.toml",
            };
            // Consul is optional.
            let status = if name == "docker" { Severity::Wrong } else { Severity::Odd };
            check.add(status, why.clone(), suggestion);
            check.findings
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use wire::v2::Number;

    /// 2026-11-21T05:24:52.000Z.
    const NOW_MS: u64 = 1_795_238_692_000;

    fn member(n: u64, status: &str) -> v3::Member {
        let state = v3::MemberState {
            id: n,
            version: "1.0.0".to_owned(),
            time: "2026-11-21T05:24:52.000Z".to_owned(),
            data_dir: "/data".to_owned(),
            disk_free: Some(Number(20_000.0)),
            disk_size: Some(Number(40_000.0)),
            backup: (n == 1).then(|| v3::BackupState {
                directory: "/b".to_owned(),
                every_seconds: 3600,
                last: Some("2026-11-21T05:00:00.000Z".to_owned()),
                problem: None,
            }),
            ..v3::MemberState::default()
        };
        v3::Member {
            address: format!("m{n}"),
            id: Some(n),
            status: status.to_owned(),
            reason: None,
            state: Some(state),
        }
    }

    fn silent(n: u64) -> v3::Member {
        let reason = Some("refused".to_owned());
        v3::Member { address: format!("m{n}"), id: Some(n), status: "unreachable".to_owned(), reason, state: None }
    }

    fn node(name: &str, status: &str, reason: Option<&str>) -> v3::Node {
        let amount = json!({ "cpus": 1, "mem": 1, "disk": 1 });
        let node = json!({
            "name": name, "address": "a", "status": status, "reason": reason, "capacity": amount, "used": amount,
            "ports": { "first": 1, "last": 2 }, "usedPorts": 0, "attributes": {}, "versions": { "agent": "1.0.0" },
            "nInstances": 0,
        });
        serde_json::from_value(node).unwrap()
    }

    fn well() -> ClusterData {
        ClusterData {
            certificates: Vec::new(),
            published: Vec::new(),
            servers: vec![("http://a".to_owned(), None)],
            members: Some(vec![member(1, "leading"), member(2, "following"), member(3, "following")]),
            breaker: None,
            nodes: Some(vec![node("vm-1", "ready", None)]),
            deployments: Some(Vec::new()),
            queue: Some(Vec::new()),
            apps: Vec::new(),
            unchecked: Vec::new(),
            machine: vec![("docker", Ok("answers".to_owned()))],
            version: Build::reported("1.0.0", None, None),
            now_ms: NOW_MS,
            ..ClusterData::default()
        }
    }

    /// Returns one line per warning or problem.
    fn found(seen: &ClusterData) -> Vec<String> {
        let all = run_checks(seen);
        assert!(all.iter().all(|it| (it.status == Severity::Well) == it.remedy.is_none()), "{all:?}");
        let all = all.iter().filter(|it| it.status != Severity::Well);
        all.map(|it| format!("{} {}: {}", it.status.symbol(), it.check, it.what)).collect()
    }

    #[test]
    fn healthy_cluster_passes_every_check() {
        let checks: Vec<_> = run_checks(&well()).iter().map(|it| (it.check, it.status)).collect();
        let names = [
            "servers",
            "members",
            "clocks",
            "disks",
            "backups",
            "versions",
            "nodes",
            "orphans",
            "deployments",
            "apps",
            "docker",
        ];
        assert_eq!(checks, names.map(|it| (it, Severity::Well)));
    }

    #[test]
    fn names_data_without_a_backup_that_can_be_restored() {
        let backup = |app: &str, status: &str| v3::AppBackup {
            app: app.to_owned(),
            status: "ok".to_owned(),
            verification: Some(v3::BackupVerification { status: status.to_owned(), reason: None, last: None }),
            ..v3::AppBackup::default()
        };
        let unprotected = |app: &str, scheduled| v3::UnprotectedApp { app: app.to_owned(), scheduled, service: false };
        let mut seen = well();
        seen.data_backups.backups = vec![backup("/a", "passed"), backup("/b", "failed"), backup("/c", "skipped")];
        seen.data_backups.unprotected = vec![unprotected("/d", false), unprotected("/e", true)];
        let expected = [
            "✗ data: /b: backup failed verification",
            "! data: /c: backup is not verified",
            "! data: /d has data and no backup schedule",
            "! data: /e has data and no backup yet",
        ];
        assert_eq!(found(&seen), expected);
    }

    #[test]
    fn finds_each_problem_with_a_fix() {
        type Break = fn(&mut ClusterData);
        let cases: [(Break, &[&str]); 19] = [
            (
                |it| {
                    let how = v3::AppStatus { status: "crash-looping".to_owned(), ..v3::AppStatus::default() };
                    it.apps.push(v3::AppSummary { id: "/db".to_owned(), how, ..v3::AppSummary::default() });
                },
                &["✗ apps: /db is crash-looping (0/0 running)"],
            ),
            (
                |it| it.unchecked.push(("members", Error::new(Kind::Denied, "denied"))),
                &["! members: not checked: denied"],
            ),
            (
                |it| (it.queue, it.unchecked) = (None, vec![("apps", Error::new(Kind::Denied, "denied"))]),
                &["✗ apps: not checked: denied"],
            ),
            (
                |it| it.servers.push(("http://b".to_owned(), Some("refused".to_owned()))),
                &["! servers: http://b: refused"],
            ),
            (
                |it| {
                    *it = ClusterData {
                        servers: vec![("http://b".to_owned(), Some("refused".to_owned()))],
                        ..ClusterData::default()
                    }
                },
                &["✗ servers: http://b: refused"],
            ),
            (|it| it.members.as_mut().unwrap()[2] = silent(3), &["! members: m3 is unreachable: refused"]),
            (
                |it| it.members = Some(vec![member(1, "leaderless"), silent(2), silent(3)]),
                &[
                    "✗ members: m2 is unreachable: refused",
                    "✗ members: m3 is unreachable: refused",
                    "✗ members: 1 of 3 reachable: without a majority, the cluster cannot accept changes",
                ],
            ),
            (|it| it.members.as_mut().unwrap()[0].status = "leaderless".to_owned(), &["✗ members: there is no leader"]),
            (
                |it| it.members.as_mut().unwrap()[1].state.as_mut().unwrap().clock_ahead_ms = -12_000,
                &["✗ clocks: the clock of m2 is 12.0 s behind"],
            ),
            (|it| it.now_ms += 7000, &["! clocks: the clock of this host is 7.0 s ahead"]),
            (
                |it| it.members.as_mut().unwrap()[1].state.as_mut().unwrap().disk_full = true,
                &["✗ disks: the disk of m2 is full"],
            ),
            (
                |it| it.members.as_mut().unwrap()[1].state.as_mut().unwrap().disk_free = Some(Number(512.0)),
                &["! disks: only 512M free on the disk of m2"],
            ),
            (
                |it| {
                    let state = it.members.as_mut().unwrap()[1].state.as_mut().unwrap();
                    let last = Some("2026-11-21T03:24:00.000Z".to_owned());
                    let (directory, problem) = ("/b".to_owned(), Some("no room".to_owned()));
                    state.backup = Some(v3::BackupState { directory, every_seconds: 3600, last, problem });
                },
                &["✗ backups: m2 has not written a backup for 2h: no room"],
            ),
            (
                |it| it.members.as_mut().unwrap()[0].state.as_mut().unwrap().backup = None,
                &["! backups: no backups are configured: losing all servers would lose the cluster state"],
            ),
            (
                |it| it.version = Build::reported("2.0.0", None, None),
                &["! versions: the CLI is version 2.0.0, but the cluster is 1.0.0"],
            ),
            (
                |it| {
                    let away = Some("Docker does not answer");
                    it.nodes = Some(vec![node("a", "lost", None), node("b", "degraded", away)]);
                },
                &["✗ nodes: a has been lost since an unknown time", "! nodes: b is degraded: Docker does not answer"],
            ),
            (|it| it.nodes = Some(Vec::new()), &["! nodes: no nodes, so nothing can run"]),
            (
                |it| {
                    let deployment = json!({
                        "id": "d", "version": "2026-11-21T05:00:00.000Z", "status": "running", "rollback": false, "waiting": ["no room"],
                        "changes": [{ "app": "/a", "action": "scale", "settled": false }],
                    });
                    it.deployments = Some(vec![serde_json::from_value(deployment).unwrap()]);
                },
                &["! deployments: the deployment of /a has been running for 24m: no room"],
            ),
            (|it| it.machine[0].1 = Err("there is none".to_owned()), &["✗ docker: there is none"]),
        ];
        for (spoil, expect) in cases {
            let mut seen = well();
            spoil(&mut seen);
            assert_eq!(found(&seen), expect);
        }
        assert_eq!(found(&well()), [""; 0]);
    }
}
