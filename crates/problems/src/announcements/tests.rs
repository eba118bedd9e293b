//! Runs the decisions against the real tracker and state machine, one second at a time.

use super::facts::Occurrence;
use super::{Announcer, Facts, View};
use crate::testing::Scenario;
use crate::{Action, Findings, Fix, Kind, Problem, Severity, Subject, Tracker};
use cluster::Command;
use model::notification::{Channel, ChannelKind, EVENTS_PER_MESSAGE_MAX, Ledger, LedgerChange, NotificationChange};
use model::protocol::ObservedState;
use model::{
    AppId, Ciphertext, DefaultsChange, MutedProblem, NodeId, PathId, ReplicationStep, Termination, TerminationKind,
    VolumeChange,
};
use std::fmt::Write as _;
use wire::v3::NotificationEvent;

const NAME: &str = "chat";

struct World {
    cluster: Scenario,
    tracker: Tracker,
    announcer: Announcer,
    /// The log index and the database of each failover.
    failovers: Vec<(u64, AppId)>,
    is_channel_down: bool,
    /// The leader's updates do not reach the log.
    loses_updates: bool,
    messages: Vec<Vec<NotificationEvent>>,
    n_events: u64,
}

impl World {
    fn new() -> Self {
        Self::limited(&[], false)
    }

    fn limited(projects: &[&str], only_critical: bool) -> Self {
        let projects = projects.iter().map(|project| PathId::parse(project).unwrap()).collect();
        let url = Ciphertext::new(vec![1]);
        let channel =
            Box::new(Channel { kind: ChannelKind::Slack, url, signing_secret: None, projects, only_critical });
        let mut world = Self {
            cluster: Scenario::with_nodes(1),
            tracker: Tracker::default(),
            announcer: Announcer::default(),
            failovers: Vec::new(),
            is_channel_down: false,
            loses_updates: false,
            messages: Vec::new(),
            n_events: 0,
        };
        world.configure(NotificationChange::PutChannel { name: NAME.to_owned(), channel, replaces: None });
        world
    }

    fn configure(&mut self, change: NotificationChange) {
        let change = Box::new(DefaultsChange { notifications: vec![change], ..DefaultsChange::default() });
        self.cluster.submit(Command::SetNodeDefaults { change });
    }

    fn ledger(&self) -> &Ledger {
        self.cluster.state.ledger(NAME).unwrap()
    }

    fn elect(&mut self) {
        (self.tracker, self.announcer) = (Tracker::default(), Announcer::default());
    }

    fn mute(&mut self, code: &str, subject: &str, seconds: u64) {
        let problem = MutedProblem { code: code.to_owned(), subject: subject.to_owned() };
        let until = self.cluster.state.clock(self.cluster.now).plus_ms(seconds * 1000);
        self.cluster.submit(Command::Mute { problem, until, reason: "repair".to_owned() });
    }

    fn fail_over(&mut self, database: &str) {
        self.cluster.submit(Command::Compare {});
        self.failovers.push((self.cluster.state.index(), app(database)));
    }

    fn run(&mut self, seconds: u64, problems: &[Problem]) {
        let mut found = Findings::default();
        for problem in problems {
            found.add(problem.clone());
        }
        for _ in 0..seconds {
            self.tick(&found);
        }
    }

    fn tick(&mut self, found: &Findings) {
        self.cluster.wait_s(1);
        let (state, now) = (self.cluster.state.clone(), self.cluster.now);
        let list = self.tracker.update(&state, found, now);
        let mut facts = Facts::new(&state, &list, now);
        for (entry, database) in self.failovers.clone() {
            facts.occurrences.push(Occurrence { entry, at: state.time(), apps: vec![database], deployment: None });
        }
        let view = View::new(&facts, NAME, &state.node_defaults().notifications.channels[NAME]);
        if let Some(update) = self.announcer.decide(&view, state.ledger(NAME).unwrap()).filter(|_| !self.loses_updates)
        {
            let change = LedgerChange::Update(update);
            self.record(change.clone());
            assert_eq!(self.ledger().changed(change, u64::MAX, state.time()), None, "an update applies only once");
        }
        if let Some(message) = self.ledger().outgoing.clone().filter(|_| !self.is_channel_down) {
            self.messages.push(
                message.events.listed.iter().map(|event| self.announcer.describe(&view, event, "https://ui")).collect(),
            );
            self.n_events += message.events.count();
            self.record(LedgerChange::Delivered(message.id));
        }
    }

    fn record(&mut self, change: LedgerChange) {
        self.cluster.submit(Command::ChangeLedger { channel: NAME.to_owned(), change: Box::new(change) });
    }

    /// Returns the types and subjects of each message's events.
    fn told(&self) -> Vec<String> {
        let line = |events: &Vec<NotificationEvent>| {
            let mut line = String::new();
            for event in events {
                write!(line, "{} {}, ", event.kind, event.subject).unwrap();
            }
            line.trim_end_matches(", ").to_owned()
        };
        self.messages.iter().map(line).collect()
    }

    fn put_job(&mut self, id: &str, label: (&str, &str)) {
        let mut spec = model::testing::app(id, 0);
        spec.policy.add_labels([label]);
        self.cluster.put(spec);
    }

    /// Ends the job's run, if it has one.
    fn exit(&mut self, job: &str, code: i64) {
        self.cluster.settle();
        if self.cluster.app(job).run().is_some() && !self.cluster.app(job).instances.is_empty() {
            let kind = if code == 0 { TerminationKind::Finished } else { TerminationKind::Failed };
            let end = Termination { kind, exit_code: Some(code), message: format!("exit code {code}") };
            self.cluster.report(self.cluster.instance(job).0, ObservedState::Ended(end));
            self.cluster.settle();
        }
    }
}

fn app(id: &str) -> AppId {
    AppId::parse(id).unwrap()
}

fn lost(node: &str) -> Problem {
    let node = NodeId::new(node);
    let problem = Problem::new(Kind::NodeLost, &node, format!("{node} is lost")).hold_s(0);
    problem.fix(Fix::manual("start the host")).fix(Fix::run("run", Action::RemoveNode { node, has_volumes: true }))
}

fn of_app(kind: Kind, id: &str) -> Problem {
    let problem = Problem::new(kind, &app(id), format!("{id} has {}", kind.code())).hold_s(0);
    problem.caused_by_loss_of(&NodeId::new("n1")).caused_by_loss_of(&NodeId::new("n2"))
}

fn down(id: &str) -> Problem {
    of_app(Kind::AppDown, id)
}

#[test]
fn an_effect_that_pauses_stays_in_its_open_incident() {
    let (mut world, all) = (World::new(), [lost("n1"), down("/shop/db"), down("/shop/web")]);
    world.configure(NotificationChange::ResolveAfter { seconds: 5 });
    world.run(40, &all);
    world.run(15, &all[1..2]);
    world.run(40, &all[1..]);
    world.run(10, &[]);
    assert_eq!(world.told(), ["problem.opened n1", "problem.resolved n1"]);
}

#[test]
fn one_incident_gives_one_message_and_one_resolution() {
    for seed in 0..25 {
        let (mut random, mut world) = (fastrand::Rng::with_seed(seed), World::new());
        let all = [lost("n1"), down("/shop/db")];
        world.run(random.u64(..60), &all[1..]);
        let fails_over = random.bool();
        if fails_over {
            world.fail_over("/shop/db");
        }
        world.loses_updates = random.bool();
        world.run(random.u64(..20), &all);
        if std::mem::take(&mut world.loses_updates) {
            world.elect();
        }
        world.run(17, &all);
        assert_eq!(world.messages.len(), 1, "seed {seed}");
        for _ in 0..random.u32(..12) {
            match random.u32(..6) {
                0 => world.run(random.u64(..280), &[]),
                1 => world.run(random.u64(..280), &all[1..]),
                2 => world.mute("node-lost", "n1", random.u64(1..600)),
                3 => {
                    world.elect();
                    world.run(random.u64(..30), &[]);
                }
                4 => {
                    let mut found = Findings::default();
                    found.not_checked(&[Kind::NodeLost, Kind::AppDown], Subject::Cluster, "no report");
                    (0..random.u32(..600)).for_each(|_| world.tick(&found));
                }
                _ => world.run(random.u64(..600), &all[..1]),
            }
            world.run(random.u64(1..60), &all);
        }
        world.run(random.u64(..600), &all[1..]);
        assert_eq!(world.messages.len(), 1, "seed {seed}: {:?}", world.told());
        world.run(400, &[]);
        let events = world.messages.concat();
        let [opened, resolved] = &events[..] else { panic!("seed {seed}: {:?}", world.told()) };
        assert_eq!([&opened.kind, &resolved.kind], ["problem.opened", "problem.resolved"], "seed {seed}");
        assert_eq!(opened.incident, resolved.incident);
        assert_eq!(resolved.effects.concat().contains("failed over"), fails_over, "seed {seed}");
        assert!(world.ledger().incidents.is_empty());
    }
}

#[test]
fn independent_problems_are_each_opened_and_resolved_in_turn() {
    for seed in 0..10 {
        let (mut random, mut world) = (fastrand::Rng::with_seed(seed), World::new());
        world.configure(NotificationChange::ResolveAfter { seconds: 5 });
        let mut expected = [0; 3];
        let mut is_down = [false; 3];
        for _ in 0..15 {
            let changed = random.usize(..3);
            is_down[changed] ^= true;
            expected[changed] += usize::from(is_down[changed]);
            let problems: Vec<_> = (0..3).filter(|n| is_down[*n]).map(|n| down(&format!("/app{n}"))).collect();
            (world.is_channel_down, world.loses_updates) = (random.bool(), random.bool());
            world.run(random.u64(..30), &problems);
            world.loses_updates = false;
            if random.bool() {
                world.elect();
            }
            world.run(70, &problems);
        }
        world.is_channel_down = false;
        world.run(70, &[]);
        for (number, count) in expected.into_iter().enumerate() {
            let events = world.messages.iter().flatten().filter(|event| event.subject == format!("/app{number}"));
            let types: Vec<&str> = events.map(|event| event.kind.as_str()).collect();
            assert_eq!(types, ["problem.opened", "problem.resolved"].repeat(count), "seed {seed}");
        }
    }
}

#[test]
fn message_has_the_cause_a_safe_fix_the_failover_and_a_link() {
    let mut world = World::new();
    world.fail_over("/shop/db");
    world.run(8, &[]);
    world.run(5, &[down("/shop/db")]);
    world.run(11, &[lost("n1"), down("/shop/db")]);
    assert_eq!(world.told(), ["problem.opened n1"]);
    let event = &world.messages[0][0];
    assert_eq!([&event.summary, &event.link], ["n1 is lost", "https://ui/ui/problems"]);
    assert_eq!(event.effects, ["/shop/db failed over because its primary was unavailable", "/shop/db has app-down"]);
    assert_eq!(event.fixes, ["start the host", "see `ekiden problem list` for the fixes that can lose data"]);
}

#[test]
fn late_message_keeps_its_cause_and_the_gap_before_the_resolution() {
    let mut world = World::new();
    world.is_channel_down = true;
    world.run(20, &[lost("n1")]);
    world.run(400, &[]);
    world.is_channel_down = false;
    world.run(9, &[]);
    assert_eq!(world.told(), ["problem.opened n1"]);
    assert_eq!(world.messages[0][0].summary, "this has since ended: n1 is lost");
    world.run(2, &[]);
    assert_eq!(world.told(), ["problem.opened n1", "problem.resolved n1"]);
}

#[test]
fn failover_without_a_problem_has_its_own_message() {
    let mut world = World::new();
    world.cluster.register(2, &[]);
    world.cluster.replicate(2, 1);
    let roles = world.cluster.app("/shop/db").replication.clone().unwrap();
    let step = ReplicationStep::Promote(*roles.standbys.first().unwrap());
    let change = VolumeChange::StepReplication { app: app("/shop/db"), generation: roles.generation, step };
    world.cluster.submit(Command::ChangeVolumes { change });
    for _ in 0..3 {
        world.elect();
        world.run(20, &[]);
    }
    assert_eq!(world.told(), ["database.failover /shop/db"]);
}

#[test]
fn short_problem_is_ignored_unless_it_keeps_returning() {
    for (pause_s, n_messages) in [(40, 0), (10, 1)] {
        let mut world = World::new();
        for _ in 0..20 {
            world.run(10, &[down("/web")]);
            world.run(pause_s, &[]);
        }
        assert_eq!(world.messages.len(), n_messages);
    }
}

#[test]
fn problem_that_changes_its_code_stays_one_incident() {
    let mut world = World::new();
    for kind in [Kind::AppCrashLooping, Kind::AppWaiting, Kind::AppDown] {
        world.run(400, &[of_app(kind, "/web")]);
    }
    world.run(302, &[]);
    assert_eq!(world.told(), ["problem.opened /web", "problem.resolved /web"]);
}

#[test]
fn open_incident_hides_no_other_cause() {
    let mut world = World::new();
    world.run(200, &[down("/web")]);
    world.run(20, &[lost("n1"), down("/web"), down("/api")]);
    world.run(20, &[lost("n2"), down("/web"), down("/api")]);
    assert_eq!(world.told(), ["problem.opened /web", "problem.opened n1", "problem.opened n2"]);
}

#[test]
fn old_warning_that_becomes_critical_is_announced_once_more() {
    let mut world = World::new();
    for severity in [Severity::Warning, Severity::Critical].repeat(3) {
        world.run(200, &[down("/web").severity(severity)]);
    }
    assert_eq!(world.told(), ["problem.opened /web", "problem.escalated /web"]);
}

#[test]
fn muted_problem_is_announced_when_its_mute_expires() {
    for projects in [&[][..], &["/shop"][..]] {
        let mut world = World::limited(projects, false);
        world.mute("node-lost", "n1", 100);
        world.run(100, &[lost("n1"), down("/shop/web")]);
        assert!(world.messages.is_empty());
        world.run(20, &[lost("n1"), down("/shop/web")]);
        assert_eq!(world.messages.len(), 1);
    }
}

#[test]
fn channel_hears_only_of_its_projects_and_severity() {
    let warning = Problem::new(Kind::VolumeNearlyFull, &app("/shop/db"), "full").hold_s(0);
    let problems = [lost("n1"), down("/shop/api"), down("/shop/web"), down("/shopping/web"), warning];
    let mut world = World::limited(&["/shop"], true);
    world.fail_over("/shopping/web");
    world.run(60, &problems);
    assert_eq!(world.told(), ["problem.opened /shop/api"]);
    assert_eq!(world.messages[0][0].summary, "A node is lost, so /shop/api has app-down");
    assert_eq!(world.messages[0][0].effects, ["/shop/web has app-down"]);
}

#[test]
fn storm_is_summarized() {
    let problems: Vec<_> = (0..1000).map(|number| down(&format!("/app{number}"))).collect();
    for (per_second, n_messages_max) in [(1000, 2), (10, 5)] {
        let mut world = World::new();
        world.configure(NotificationChange::ResolveAfter { seconds: 5 });
        for count in (per_second..=1000).step_by(per_second) {
            world.run(1, &problems[..count]);
        }
        world.run(20, &problems);
        world.run(130, &[]);
        assert_eq!(world.n_events, 2000);
        assert!(world.messages.len() <= n_messages_max, "{} messages", world.messages.len());
        assert!(world.messages.iter().all(|events| events.len() <= EVENTS_PER_MESSAGE_MAX));
    }
}

#[test]
fn full_ledger_and_queue_still_take_a_critical_problem() {
    let mut problems: Vec<_> = (0..1100).map(|number| of_app(Kind::AppDegraded, &format!("/app{number}"))).collect();
    let mut world = World { is_channel_down: true, ..World::new() };
    world.run(17, &problems[..1]);
    world.run(17, &problems);
    problems.push(lost("n3"));
    world.run(17, &problems);
    assert_eq!((world.ledger().incidents.len(), world.ledger().n_pending()), (1001, 1001));
    world.is_channel_down = false;
    world.run(11, &problems);
    assert!(world.told()[1].ends_with("problem.opened n3"));
}

#[test]
fn job_that_fails_every_minute_is_one_incident() {
    let mut world = World::new();
    world.configure(NotificationChange::ResolveAfter { seconds: 1 });
    world.put_job("/report", ("EKIDEN_SCHEDULE", "* * * * *"));
    for code in [1, 0] {
        for _ in 0..30 {
            world.run(20, &[]);
            world.exit("/report", code);
        }
    }
    assert!(world.cluster.app("/report").runs.as_ref().unwrap().count > 15);
    assert_eq!(world.told(), ["job.failed /report", "job.recovered /report"]);
    assert!(world.messages[0][0].summary.contains("exit code 1"), "{:?}", world.messages);
}

#[test]
fn failed_deployment_outlasts_an_election_and_a_one_off_command_is_ignored() {
    let mut world = World::new();
    for job in ["/shop/run-0123abcd/web", "/shop/migrate"] {
        world.put_job(job, ("EKIDEN_JOB", "true"));
        world.exit(job, 3);
    }
    let keys: Vec<_> = world.cluster.list().whole().all().map(|problem| problem.key.clone()).collect();
    assert_eq!(keys, ["job-failed:/shop/migrate", "deployment-failed:/shop/migrate"]);
    for seconds in [5, 60, 60] {
        world.run(seconds, &[]);
        world.elect();
    }
    assert_eq!(world.told(), ["deployment.failed /shop/migrate, job.failed /shop/migrate"]);
    let event = &world.messages[0][0];
    assert!(event.summary.contains("exit code 3") && event.link.starts_with("https://ui/ui/deployment/"), "{event:?}");
}
