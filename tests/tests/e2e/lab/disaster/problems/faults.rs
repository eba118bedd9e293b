//! Injects each fault in turn. `FAULTS=a,b` selects some by name.
//!
//! A fault is repaired as soon as it is announced. `LENGTH` keeps it for that many seconds, which shows its late effects.
//! Meanwhile, every printed command that only inspects is run, for the cause and its effects.

use super::catalog::{FAULTS, Fault, Repair};
use super::{POLL_INTERVAL, Setup, Shop, describe, problems};
use crate::harness::cluster::text;
use crate::harness::seconds;
use crate::harness::wait::print_measurement;
use std::collections::BTreeSet;
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::{Duration, Instant};
use wire::shell::shell_quote;
use wire::v3::{ClusterProblem, ProblemList};

/// Both count from the client's first failure, and apply if it still fails after the first.
const LISTED_WITHIN: Duration = seconds(30);
const MESSAGE_WITHIN: Duration = seconds(60);

/// The limit for a fault that the client does not notice. The store is probed only once a minute.
const UNNOTICED_WITHIN: Duration = seconds(150);

/// These fixes say that they are for a host or program that is gone permanently, and every fault here is temporary.
const REMOVALS: [&str; 4] = ["replace-node", "remove-node", "remove-server", "remove-gateway"];

#[test]
#[ignore = "needs the lab hosts and disrupts them: make problems"]
fn each_fault_is_named_and_announced_once() {
    let names = std::env::var("FAULTS").unwrap_or_default();
    let find = |name| FAULTS.iter().find(|fault| fault.name == name).unwrap_or_else(|| panic!("no fault {name}"));
    let faults: Vec<&Fault> =
        if names.is_empty() { FAULTS.iter().collect() } else { names.split(',').map(find).collect() };
    Shop::run(&Setup { is_pinned: true, backup_schedule: "0 0 1 1 *", pause: seconds(1) }, |shop| {
        let mut failed = Vec::new();
        for fault in faults {
            let mut trial = Trial { shop, fault, primary: shop.primary(), began: Instant::now(), errors: Vec::new() };
            trial.run();
            if trial.errors.is_empty() {
                trial.log("PASSED");
            } else {
                trial.log(&format!("FAILED: {}", trial.errors.join("\n  and: ")));
                failed.push(fault.name);
            }
        }
        assert!(failed.is_empty(), "repeat the failures with FAULTS={}", failed.join(","));
    });
}

struct Trial<'a> {
    shop: &'a Shop<'a>,
    fault: &'a Fault,
    primary: u64,
    began: Instant,
    errors: Vec<String>,
}

impl Trial<'_> {
    fn run(&mut self) {
        self.script(self.fault.inject);
        let (shop, (printed, commands)) = (self.shop, mpsc::channel());
        std::thread::scope(|scope| {
            let inspector = scope.spawn(move || inspect(shop, &commands));
            let cause = self.watch(&printed);
            drop(printed);
            let length = std::env::var("LENGTH").map_or(0, |text| text.parse().expect("LENGTH is a number"));
            std::thread::sleep(seconds(length).saturating_sub(self.began.elapsed()));
            self.repair(cause.as_ref());
            if let Err(seen) = self.shop.await_calm() {
                self.errors.push(format!("it did not end: {seen}"));
            }
            self.errors.extend(inspector.join().expect("the commands are run"));
        });
        let events = self.shop.webhook.events("");
        let events: Vec<_> =
            events.iter().filter(|(arrived, _)| *arrived > self.began).map(|(_, event)| event).collect();
        if !events.iter().map(|event| text(&event["type"])).eq(["problem.opened", "problem.resolved"]) {
            let summaries =
                events.iter().map(|event| format!("{} {} {}", event["type"], event["code"], event["summary"]));
            self.errors.push(format!("the messages were:\n    {}", summaries.collect::<Vec<_>>().join("\n    ")));
        } else if !self.key().starts_with(&format!("{}:", text(&events[0]["code"]))) {
            self.errors.push(format!("the message names another cause: {}", events[0]));
        }
        self.errors.extend(self.shop.client.check_rows().err());
    }

    /// Waits until the cause is listed and a message has arrived, and returns the cause.
    fn watch(&mut self, printed: &Sender<String>) -> Option<ClusterProblem> {
        let (key, mut listed, mut keys, mut named_at) = (self.key(), ProblemList::default(), Vec::new(), None);
        let is_cause = |problem: &ClusterProblem| problem.key == key && problem.message.contains(self.fault.cause.1);
        let (failures, message_at) = loop {
            // No fault stops the server on the standby's host.
            listed = problems(3 - self.primary).unwrap_or(listed);
            let causes = listed.problems.iter().filter(|cause| cause.needs_attention());
            if std::mem::replace(&mut keys, causes.map(|cause| cause.key.clone()).collect()) != keys {
                self.log(&format!("listed: {keys:?}"));
            }
            let named = listed.problems.iter().filter(|cause| cause.key == key).flat_map(ClusterProblem::with_effects);
            for fix in named.flat_map(|problem| &problem.fixes).filter(|fix| fix.action == "inspect") {
                printed.send(fix.command.clone().expect("a command")).expect("the inspector runs");
            }
            named_at = listed.problems.iter().any(is_cause).then(|| named_at.unwrap_or_else(Instant::now));
            let opened = self.shop.webhook.events("problem.opened");
            let message_at = opened.into_iter().map(|(arrived, _)| arrived).find(|arrived| *arrived > self.began);
            let failures = self.shop.client.failures_since(self.began);
            let is_overdue = span(&failures) > MESSAGE_WITHIN || self.began.elapsed() > UNNOTICED_WITHIN;
            if is_overdue || (named_at.is_some() && message_at.is_some()) {
                break (failures, message_at);
            }
            std::thread::sleep(POLL_INTERVAL);
        };
        let cause = listed.problems.iter().find(|problem| problem.key == key).cloned();
        let start = failures.first().copied().unwrap_or(self.began);
        let mut summary = vec![format!("{} failures in {} s", failures.len(), span(&failures).as_secs())];
        for (step, time, limit) in [("named", named_at, LISTED_WITHIN), ("announced", message_at, MESSAGE_WITHIN)] {
            let delay = time.map(|time| time.saturating_duration_since(start));
            summary.extend(delay.map(|delay| format!("{step} after {} s", delay.as_secs())));
            if delay.is_none_or(|delay| delay > limit && span(&failures) >= LISTED_WITHIN) {
                self.errors.push(format!("{key} was not {step} in time"));
            }
        }
        self.log(&format!("{}\n{}", summary.join(", "), describe(&listed)));
        if keys.len() > 1 {
            self.errors.push(format!("one fault gave the causes {keys:?}"));
        }
        if self.fault.fails_client && failures.is_empty() {
            self.errors.push("the client did not fail".to_owned());
        }
        if failures.is_empty() && listed.all().any(|problem| problem.code == "app-down") {
            self.errors.push("an app is listed as down, although the client did not fail".to_owned());
        }
        cause
    }

    fn repair(&mut self, cause: Option<&ClusterProblem>) {
        let fixes = cause.map(|cause| cause.fixes.as_slice()).unwrap_or_default();
        if fixes.first().is_some_and(|fix| fix.can_lose_data) {
            self.errors.push(format!("the preferred fix can lose data: {}", fixes[0].description));
        }
        let command_of = |action: &str| fixes.iter().find(|fix| fix.action == action)?.command.as_deref();
        match self.fault.repair {
            Repair::Script(script) => {
                let changes = fixes.iter().filter(|fix| fix.action != "inspect" && !REMOVALS.contains(&&*fix.action));
                self.errors
                    .extend(changes.filter_map(|fix| Some(format!("`{}` was not tried", fix.command.as_ref()?))));
                self.script(script);
            }
            Repair::PrintedFix(action) => {
                if let Some(command) = command_of(action) {
                    self.log(&format!("$ {command}"));
                    self.script(&format!("{command} --yes"));
                } else {
                    self.errors.push(format!("no fix `{action}` was printed"));
                    // The next fault needs a working cluster.
                    let app = self.fault.cause.0.rsplit(':').next().unwrap_or_default();
                    self.script(&format!("ekiden app restart {app} --force --yes"));
                }
            }
        }
    }

    fn script(&mut self, script: &str) {
        let library = concat!(env!("CARGO_MANIFEST_DIR"), "/lab/faults.sh");
        let whole = format!("PRIMARY={}; . {}; {script}", self.primary, shell_quote(library));
        if let Err(output) = self.shop.operator.attempt(&format!("bash -ec {}", shell_quote(&whole))) {
            self.errors.push(format!("`{script}` failed: {output}"));
        }
    }

    fn key(&self) -> String {
        self.fault.cause.0.replace("$PRIMARY", &self.primary.to_string())
    }

    fn log(&self, line: &str) {
        print_measurement(&format!("{} at {} s", self.fault.name, self.began.elapsed().as_secs()), line);
    }
}

/// Runs each distinct command, and returns the errors.
fn inspect(shop: &Shop<'_>, commands: &Receiver<String>) -> Vec<String> {
    let (mut done, mut errors) = (BTreeSet::new(), Vec::new());
    for command in commands.iter().filter(|command| done.insert(command.clone())) {
        let result = shop.operator.attempt(&format!("timeout 90 {command}"));
        print_measurement(&command, if result.is_ok() { "exit code 0" } else { "another exit code" });
        // `doctor` exits with 1 when it finds the fault.
        let error = result.err().filter(|output| !(command.ends_with(" doctor") && output.contains("error: found ")));
        errors.extend(error.map(|output| format!("`{command}` failed: {output}")));
    }
    errors
}

/// Returns for how long the client has failed.
fn span(failures: &[Instant]) -> Duration {
    failures.first().zip(failures.last()).map(|(first, last)| last.duration_since(*first)).unwrap_or_default()
}
