//! What is wrong with a cluster, of what was seen of it: a function.

use super::apps;
use crate::follow::declines_everywhere;
use crate::text;
use serde::Serialize;
use std::collections::BTreeSet;
use wire::v2::QueueItem;
use wire::{time, v3};

/// A member that is so many entries behind does not follow any more: others are a few behind at any time.
const BEHIND_MAX: u64 = 10_000;

/// Versions are named by the calendar, and people read it: a second is odd, ten are wrong.
const CLOCK_ODD_MS: u64 = 1_000;
const CLOCK_WRONG_MS: u64 = 10_000;

/// Less room than this is soon none: snapshots need twice the state beside the log.
const DISK_FREE_MIN_MIB: f64 = 1024.0;
const DISK_FREE_MIN_SHARE: f64 = 0.1;

/// Where backups are made more often, one that is so old is as good.
const BACKUP_SECONDS_MIN: u64 = 60;

/// A deployment that is under way for longer is looked at: by default those without progress fail after ten minutes.
const DEPLOYMENT_MS_MAX: u64 = 15 * 60 * 1000;

/// All that is known.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// The servers that were named, and why each does not answer.
    pub(super) servers: Vec<(String, Option<String>)>,
    pub(super) members: Option<Vec<v3::Member>>,
    pub(super) nodes: Option<Vec<v3::Node>>,
    pub(super) breaker: Option<v3::Breaker>,
    pub(super) deployments: Option<Vec<v3::Deployment>>,
    pub(super) queue: Option<Vec<QueueItem>>,
    pub(super) apps: Vec<v3::AppSummary>,
    /// The checks whose data the server did not return, and why.
    pub(super) unchecked: Vec<(&'static str, String)>,
    /// What runs on this machine, or why not.
    pub(super) machine: Vec<(&'static str, Result<String, String>)>,
    /// This program's version.
    pub(super) version: String,
    /// This machine's clock, as the members were asked.
    pub(super) now_ms: u64,
}

/// How something is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Mark {
    Well,
    Odd,
    Wrong,
}

impl Mark {
    pub(super) const fn sign(self) -> &'static str {
        match self {
            Self::Well => "✓",
            Self::Odd => "!",
            Self::Wrong => "✗",
        }
    }

    pub(super) const fn word(self) -> &'static str {
        match self {
            Self::Well => "well",
            Self::Odd => "odd",
            Self::Wrong => "wrong",
        }
    }
}

/// One thing that was looked at.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Finding {
    pub(super) check: &'static str,
    pub(super) status: Mark,
    pub(super) what: String,
    /// What to do about it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) remedy: Option<String>,
}

/// Findings of one check, in which nothing was found as long as it is empty.
struct Check {
    name: &'static str,
    findings: Vec<Finding>,
}

impl Check {
    const fn new(name: &'static str) -> Self {
        Self { name, findings: Vec::new() }
    }

    fn add(&mut self, status: Mark, what: impl Into<String>, remedy: impl Into<String>) {
        let (check, what, remedy) = (self.name, what.into(), Some(remedy.into()));
        self.findings.push(Finding { check, status, what, remedy });
    }

    /// What was found, or that all is well.
    fn or(self, well: impl Into<String>) -> Vec<Finding> {
        if !self.findings.is_empty() {
            return self.findings;
        }
        vec![Finding { check: self.name, status: Mark::Well, what: well.into(), remedy: None }]
    }
}

/// Looks at everything, the foundations first.
pub(super) fn examine(seen: &Seen) -> Vec<Finding> {
    let mut all = servers(seen);
    if let Some(it) = &seen.members {
        all.extend([members(it), clocks(it, seen.now_ms), disks(it)].concat());
        all.extend(backups(it, seen.now_ms));
        all.extend(versions(it, seen));
    }
    if let Some(it) = &seen.nodes {
        all.extend([nodes(it, seen.breaker.as_ref()), orphans(it)].concat());
    }
    all.extend(seen.deployments.iter().flat_map(|it| deployments(it, seen.now_ms)));
    all.extend(seen.queue.iter().flat_map(|it| app_health(it, seen)));
    // A cluster without a leader fails every other request, which adds nothing.
    if all.iter().all(|it| it.status != Mark::Wrong) {
        all.extend(unchecked(seen));
    }
    all.extend(seen.machine.iter().flat_map(|(name, it)| machine(name, it)));
    all
}

fn servers(seen: &Seen) -> Vec<Finding> {
    let mut check = Check::new("servers");
    let silent: Vec<_> = seen.servers.iter().filter_map(|it| Some((&it.0, it.1.as_ref()?))).collect();
    let status = if silent.len() == seen.servers.len() { Mark::Wrong } else { Mark::Odd };
    for (server, why) in silent {
        let remedy = "see whether `ekiden server` runs there, or name other servers by --url or `ekiden context`";
        check.add(status, format!("{server}: {why}"), remedy);
    }
    check.or(format!("{} as named", answer(seen.servers.len())))
}

fn answer(n: usize) -> String {
    if n == 1 { "1 answers".to_owned() } else { format!("{n} answer") }
}

fn members(members: &[v3::Member]) -> Vec<Finding> {
    let mut check = Check::new("members");
    let n_answer = members.iter().filter(|it| it.state.is_some()).count();
    let has_quorum = n_answer > members.len() / 2;
    for it in members.iter().filter(|it| it.state.is_none()) {
        let why = it.reason.as_deref().unwrap_or("it says nothing");
        let status = if has_quorum { Mark::Odd } else { Mark::Wrong };
        check.add(status, format!("{} does not answer: {why}", it.address), "see whether `ekiden server` runs there");
    }
    if !has_quorum {
        let what =
            format!("{n_answer} of {} answer: without more than half of them nothing can be changed", members.len());
        check.add(Mark::Wrong, what, "start the others again; what runs, runs on meanwhile");
    }
    let leader = members.iter().find(|it| it.status == "leading");
    if leader.is_none() && has_quorum {
        let remedy = "see whether they reach each other on the port for members, `link` in server.toml";
        check.add(Mark::Wrong, "no member leads", remedy);
    }
    for (it, state) in states(members).filter(|it| it.1.behind > BEHIND_MAX) {
        let what = format!("{} is {} entries behind", it.address, state.behind);
        check.add(Mark::Odd, what, "see its disk and its network; it catches up by itself if they are well");
    }
    let leader = leader.map_or_else(String::new, |it| format!(", {} leads", it.address));
    check.or(format!("{} of {} answer{leader}", n_answer, members.len()))
}

fn states(members: &[v3::Member]) -> impl Iterator<Item = (&v3::Member, &v3::MemberState)> {
    members.iter().filter_map(|it| Some((it, it.state.as_ref()?)))
}

fn clocks(members: &[v3::Member], now_ms: u64) -> Vec<Finding> {
    const REMEDY: &str = "have its clock set by the network: chrony or systemd-timesyncd";
    let mut check = Check::new("clocks");
    let mut judge = |whose: &str, ahead_ms: i64| {
        let status = match ahead_ms.unsigned_abs() {
            CLOCK_WRONG_MS.. => Mark::Wrong,
            CLOCK_ODD_MS.. => Mark::Odd,
            _ => return,
        };
        let way = if ahead_ms > 0 { "ahead" } else { "behind" };
        let seconds = ahead_ms.unsigned_abs() as f64 / 1000.0;
        check.add(status, format!("the clock of {whose} is {seconds:.1} s {way}"), REMEDY);
    };
    for (it, state) in states(members) {
        judge(&it.address, state.clock_ahead_ms);
    }
    // The answer took a while as well.
    let middle = states(members).find(|it| it.1.clock_ahead_ms.unsigned_abs() < CLOCK_ODD_MS);
    if let Some(then) = middle.and_then(|it| time::parse(&it.1.time)) {
        let own_ms = now_ms.cast_signed() - then.0.cast_signed();
        if own_ms.unsigned_abs() >= 5 * CLOCK_ODD_MS {
            judge("this machine", own_ms);
        }
    }
    check.or("they agree")
}

fn disks(members: &[v3::Member]) -> Vec<Finding> {
    let mut check = Check::new("disks");
    for (it, state) in states(members) {
        let remedy = format!("make room for {} there", state.data_dir);
        let free = state.disk_free.map(|it| it.0);
        let is_little =
            |free: f64| free < DISK_FREE_MIN_MIB || state.disk_size.is_some_and(|it| free < it.0 * DISK_FREE_MIN_SHARE);
        match free {
            _ if state.disk_full => check.add(Mark::Wrong, format!("the disk of {} is full", it.address), remedy),
            None => {
                let what = format!("the disk of {} does not say how full it is", it.address);
                check.add(Mark::Wrong, what, "see whether it hangs: `dmesg` there says so");
            }
            Some(free) if is_little(free) => {
                let what = format!("{} are left on the disk of {}", text::mebibytes(free), it.address);
                check.add(Mark::Odd, what, remedy);
            }
            Some(_) => {}
        }
    }
    check.or("members have room")
}

/// What is to be said of backups.
fn backups(members: &[v3::Member], now_ms: u64) -> Vec<Finding> {
    let mut check = Check::new("backups");
    let made = || states(members).filter_map(|(it, state)| Some((it, state.backup.as_ref()?)));
    for (it, backup) in made() {
        let last_ms = backup.last.as_deref().and_then(time::parse).map_or(0, |it| it.0);
        // One may be under way, or have failed once.
        if now_ms.saturating_sub(last_ms) <= 2 * 1000 * backup.every_seconds.max(BACKUP_SECONDS_MIN) {
            continue;
        }
        let since =
            backup.last.as_ref().map_or_else(|| "yet".to_owned(), |it| format!("for {}", text::age(now_ms, it)));
        let why = backup.problem.as_ref().map(|it| format!(": {it}")).unwrap_or_default();
        let what = format!("{} has written none {since}{why}", it.address);
        check.add(Mark::Wrong, what, format!("see {} there: `ekiden runbook EkidenBackupOld`", backup.directory));
    }
    let n = made().count();
    if n == 0 {
        // One member alone is somebody's attempt, most of the time; and one that is silent may be the one that does.
        if members.len() < 2 || states(members).count() < members.len() {
            return Vec::new();
        }
        check.add(
            Mark::Odd,
            "no member writes any: who loses all members loses what they know",
            "add [backup] to server.toml: see \"Backups\" in the operators' manual",
        );
    }
    check.or(format!("{} them", if n == 1 { "1 member writes" } else { "members write" }))
}

fn versions(members: &[v3::Member], seen: &Seen) -> Vec<Finding> {
    let mut check = Check::new("versions");
    let of_members: BTreeSet<&str> = states(members).map(|it| it.1.version.as_str()).collect();
    let listed = |it: &BTreeSet<&str>| it.iter().copied().collect::<Vec<_>>().join(", ");
    if of_members.len() > 1 {
        check.add(Mark::Odd, format!("members are of versions {}", listed(&of_members)), "finish the upgrade");
    }
    let Some(newest) = of_members.last() else { return Vec::new() };
    if !of_members.contains(&*seen.version) {
        let what = format!("this program is {}, the cluster {newest}", seen.version);
        check.add(Mark::Odd, what, "use the program of the cluster's version");
    }
    let other = |it: &&v3::Node| it.versions.get("agent").is_some_and(|it| !of_members.contains(&**it));
    for it in seen.nodes.iter().flatten().filter(other) {
        let what = format!("the agent of {} is {}, the cluster {newest}", it.name, it.versions["agent"]);
        check.add(Mark::Odd, what, "put the new program there and start the agent again: its containers run on");
    }
    check.or(format!("all are {newest}"))
}

fn nodes(nodes: &[v3::Node], breaker: Option<&v3::Breaker>) -> Vec<Finding> {
    let mut check = Check::new("nodes");
    if let Some(it) = breaker.filter(|it| it.open) {
        let what = format!("{} of {} are silent at once, and none is given up", it.silent.len(), it.n_nodes);
        check.add(Mark::Wrong, what, "`ekiden breaker show` says what it can be, and what to do");
    }
    if nodes.is_empty() {
        check.add(Mark::Odd, "there are none: nothing can run", "`ekiden agent` makes a node of a machine");
    }
    for it in nodes.iter().filter(|it| !matches!(&*it.status, "ready" | "silent")) {
        let name = &it.name;
        let reason = it.reason.as_deref().unwrap_or("for no known reason");
        if it.status == "lost" {
            let what = format!("{name} is lost since {}", it.lost_since.as_deref().unwrap_or("some time"));
            let remedy =
                format!("start the machine and its agent; if it never comes back, `ekiden node forget {name}`");
            check.add(Mark::Wrong, what, remedy);
            continue;
        }
        let remedy = match it.conditions.first().map(|it| it.name.as_str()) {
            Some("docker-away") => format!("see the engine there: `systemctl status docker` on {name}"),
            Some("disk-pressure") => format!("make room there: `docker system df` on {name}"),
            Some("consul-away") => format!("see Consul's agent there: `consul members` on {name}"),
            _ => format!("`ekiden node show {name}` says more"),
        };
        check.add(Mark::Odd, format!("{name} is {}: {reason}", it.status), remedy);
    }
    for it in nodes {
        let off = it.conditions.iter().filter(|it| it.name == "clock-wrong");
        let remedy = || format!("see `timedatectl` on {0}; if all nodes say it, on the leader's machine", it.name);
        off.for_each(|of| check.add(Mark::Odd, format!("{}: {}", it.name, of.message), remedy()));
    }
    check.or(format!("{} ready", text::count(nodes.len(), "node")))
}

fn orphans(nodes: &[v3::Node]) -> Vec<Finding> {
    let mut check = Check::new("orphans");
    for it in nodes.iter().filter(|it| !it.orphans.is_empty()) {
        let what = format!("{} on {} that nobody speaks of", text::count(it.orphans.len(), "container"), it.name);
        check.add(
            Mark::Odd,
            what,
            "`ekiden orphan list` says why, `orphan adopt` manages them again, `orphan remove` ends them",
        );
    }
    check.or("there are none")
}

fn deployments(deployments: &[v3::Deployment], now_ms: u64) -> Vec<Finding> {
    let mut check = Check::new("deployments");
    let under_way: Vec<_> = deployments.iter().filter(|it| it.status == "running").collect();
    let began = |it: &v3::Deployment| time::parse(&it.version).map_or(now_ms, |it| it.0);
    for it in under_way.iter().filter(|it| now_ms.saturating_sub(began(it)) > DEPLOYMENT_MS_MAX) {
        let apps: Vec<_> = it.changes.iter().map(|it| it.app.as_str()).collect();
        let why = it.waiting.first().map(|it| format!(": {it}")).unwrap_or_default();
        let what = format!("{} is under way for {}{why}", apps.join(", "), text::age(now_ms, &it.version));
        check.add(Mark::Odd, what, format!("`ekiden deployment rollback {}` takes it back", it.id));
    }
    check.or(format!("{} under way, none is stuck", under_way.len()))
}

fn unchecked(seen: &Seen) -> impl Iterator<Item = Finding> {
    // A token for one group cannot see the servers, but a check without the apps proves nothing.
    let status = if seen.queue.is_none() { Mark::Wrong } else { Mark::Odd };
    seen.unchecked.iter().map(move |(check, why)| Finding {
        check,
        status,
        what: format!("not checked: {why}"),
        remedy: Some("check your access with `ekiden whoami`, then try again".to_owned()),
    })
}

fn app_health(queue: &[QueueItem], seen: &Seen) -> Vec<Finding> {
    let mut check = Check::new("apps");
    let mut reported = BTreeSet::new();
    for app in &seen.apps {
        let Some(problem) = apps::problem(app, seen.now_ms) else { continue };
        let status = if problem.is_severe { Mark::Wrong } else { Mark::Odd };
        check.add(status, problem.what, format!("see `ekiden explain {0}` and `ekiden logs {0}`", app.id));
        reported.insert(app.id.as_str());
    }
    for it in queue.iter().filter(|it| !reported.contains(it.id())) {
        let (id, n) = (it.id(), text::count(it.count as usize, "instance"));
        if !it.delay.overdue {
            let remedy = format!("`ekiden queue {id}` shows its last lines");
            check.add(Mark::Odd, format!("{id} fails again and again: it misses {n}"), remedy);
        } else if declines_everywhere(it) {
            let what = format!("{id} waits for a node that takes it: it misses {n}");
            check.add(Mark::Odd, what, format!("`ekiden queue {id}` says what each node lacks"));
        }
    }
    if seen.apps.is_empty() {
        return check.or("none waits");
    }
    check.or(format!("{}, no problems", text::count(seen.apps.len(), "app")))
}

fn machine(name: &'static str, seen: &Result<String, String>) -> Vec<Finding> {
    let mut check = Check::new(name);
    match seen {
        Ok(about) => check.or(about.clone()),
        Err(why) => {
            let remedy = match name {
                "docker" => "a node needs the Docker engine: install it, and start it by `systemctl start docker`",
                _ => "instances are found by Consul's agent, where `consul.address` in agent.toml names one",
            };
            // An agent does without Consul.
            let status = if name == "docker" { Mark::Wrong } else { Mark::Odd };
            check.add(status, why.clone(), remedy);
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

    fn well() -> Seen {
        Seen {
            servers: vec![("http://a".to_owned(), None)],
            members: Some(vec![member(1, "leading"), member(2, "following"), member(3, "following")]),
            breaker: None,
            nodes: Some(vec![node("vm-1", "ready", None)]),
            deployments: Some(Vec::new()),
            queue: Some(Vec::new()),
            apps: Vec::new(),
            unchecked: Vec::new(),
            machine: vec![("docker", Ok("answers".to_owned()))],
            version: "1.0.0".to_owned(),
            now_ms: NOW_MS,
        }
    }

    /// Everything that is not well, a line each.
    fn found(seen: &Seen) -> Vec<String> {
        let all = examine(seen);
        assert!(all.iter().all(|it| (it.status == Mark::Well) == it.remedy.is_none()), "{all:?}");
        let all = all.iter().filter(|it| it.status != Mark::Well);
        all.map(|it| format!("{} {}: {}", it.status.sign(), it.check, it.what)).collect()
    }

    #[test]
    fn a_cluster_that_is_well_has_a_line_for_each_check() {
        let checks: Vec<_> = examine(&well()).iter().map(|it| (it.check, it.status)).collect();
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
        assert_eq!(checks, names.map(|it| (it, Mark::Well)));
    }

    #[test]
    fn each_fault_is_found_with_its_remedy() {
        type Break = fn(&mut Seen);
        let cases: [(Break, &[&str]); 19] = [
            (
                |it| {
                    let how = v3::AppStatus { status: "crash-looping".to_owned(), ..v3::AppStatus::default() };
                    it.apps.push(v3::AppSummary { id: "/db".to_owned(), how, ..v3::AppSummary::default() });
                },
                &["✗ apps: /db is crash-looping (0/0 running)"],
            ),
            (|it| it.unchecked.push(("members", "denied".to_owned())), &["! members: not checked: denied"]),
            (
                |it| (it.queue, it.unchecked) = (None, vec![("apps", "denied".to_owned())]),
                &["✗ apps: not checked: denied"],
            ),
            (
                |it| it.servers.push(("http://b".to_owned(), Some("refused".to_owned()))),
                &["! servers: http://b: refused"],
            ),
            (
                |it| {
                    *it = Seen { servers: vec![("http://b".to_owned(), Some("refused".to_owned()))], ..Seen::default() }
                },
                &["✗ servers: http://b: refused"],
            ),
            (|it| it.members.as_mut().unwrap()[2] = silent(3), &["! members: m3 does not answer: refused"]),
            (
                |it| it.members = Some(vec![member(1, "leaderless"), silent(2), silent(3)]),
                &[
                    "✗ members: m2 does not answer: refused",
                    "✗ members: m3 does not answer: refused",
                    "✗ members: 1 of 3 answer: without more than half of them nothing can be changed",
                ],
            ),
            (|it| it.members.as_mut().unwrap()[0].status = "leaderless".to_owned(), &["✗ members: no member leads"]),
            (
                |it| it.members.as_mut().unwrap()[1].state.as_mut().unwrap().clock_ahead_ms = -12_000,
                &["✗ clocks: the clock of m2 is 12.0 s behind"],
            ),
            (|it| it.now_ms += 7000, &["! clocks: the clock of this machine is 7.0 s ahead"]),
            (
                |it| it.members.as_mut().unwrap()[1].state.as_mut().unwrap().disk_full = true,
                &["✗ disks: the disk of m2 is full"],
            ),
            (
                |it| it.members.as_mut().unwrap()[1].state.as_mut().unwrap().disk_free = Some(Number(512.0)),
                &["! disks: 512M are left on the disk of m2"],
            ),
            (
                |it| {
                    let state = it.members.as_mut().unwrap()[1].state.as_mut().unwrap();
                    let last = Some("2026-11-21T03:24:00.000Z".to_owned());
                    let (directory, problem) = ("/b".to_owned(), Some("no room".to_owned()));
                    state.backup = Some(v3::BackupState { directory, every_seconds: 3600, last, problem });
                },
                &["✗ backups: m2 has written none for 2h: no room"],
            ),
            (
                |it| it.members.as_mut().unwrap()[0].state.as_mut().unwrap().backup = None,
                &["! backups: no member writes any: who loses all members loses what they know"],
            ),
            (|it| it.version = "2.0.0".to_owned(), &["! versions: this program is 2.0.0, the cluster 1.0.0"]),
            (
                |it| {
                    let away = Some("Docker does not answer");
                    it.nodes = Some(vec![node("a", "lost", None), node("b", "degraded", away)]);
                },
                &["✗ nodes: a is lost since some time", "! nodes: b is degraded: Docker does not answer"],
            ),
            (|it| it.nodes = Some(Vec::new()), &["! nodes: there are none: nothing can run"]),
            (
                |it| {
                    let deployment = json!({
                        "id": "d", "version": "2026-11-21T05:00:00.000Z", "status": "running", "rollback": false, "waiting": ["no room"],
                        "changes": [{ "app": "/a", "action": "scale", "settled": false }],
                    });
                    it.deployments = Some(vec![serde_json::from_value(deployment).unwrap()]);
                },
                &["! deployments: /a is under way for 24m: no room"],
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
