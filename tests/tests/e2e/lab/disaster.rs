//! Recovery from lost hosts and servers with only the commands that Ekiden prints: `make disaster`.
//!
//! Clients write to PostgreSQL, MariaDB and SQLite throughout. Every read must return all acknowledged rows, apart from
//! those that were written after the backup that the operator imported. `ekiden status` is polled throughout too.

mod clients;
mod hosts;
mod moves;
mod operator;
mod problems;
mod replicas;

use super::{N, StopOnDrop, address, lab_command};
use crate::databases::project::{build_images, image_id, write_templates};
use crate::harness::cluster::{list, text};
use crate::harness::process::Scratch;
use crate::harness::wait::print_measurement;
use crate::harness::{Tool, eventually, have, seconds};
use clients::{Store, now_ms};
use hosts::Hosts;
use operator::{Operator, commands_in, printed};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

const DOCTOR: &str = "ekiden cluster doctor";

/// How long `status` may stay green after a fault: an election and the heartbeat timeout, on a busy machine.
const DETECTION_MS: u64 = 20_000;

/// The value of [`Drill::condition_since`] while nothing is wrong.
const NEVER: u64 = u64::MAX;

struct Drill<'a> {
    hosts: Hosts,
    operator: Operator<'a>,
    postgres: Store,
    mariadb: Store,
    sqlite: Store,
    /// The time from which `status` must report a problem.
    condition_since: AtomicU64,
    /// The outputs of `status` that were green while something was wrong.
    false_greens: Mutex<Vec<String>>,
}

#[test]
#[ignore = "needs the lab hosts and disrupts them: make disaster"]
fn printed_commands_recover_every_row() {
    Drill::run(|drill| {
        drill.lose_host_for_good();
        drill.partition_host();
        drill.import_while_host_is_off();
        drill.lose_all_servers();
    });
}

impl Drill<'_> {
    /// Deploys the apps, and runs `steps` while clients use them.
    fn run(steps: impl FnOnce(&Drill<'_>)) {
        if !(have(&[Tool::Docker, Tool::Rclone, Tool::Rsync]) && build_images()) {
            return;
        }
        let scratch = Scratch::new();
        let drill = Drill {
            hosts: Hosts::form(&scratch),
            operator: Operator::new(&scratch),
            postgres: Store::new("postgres", "/shop/postgres"),
            mariadb: Store::new("mariadb", "/shop/mariadb"),
            sqlite: Store::new("sqlite", "/shop/notes"),
            condition_since: AtomicU64::new(NEVER),
            false_greens: Mutex::default(),
        };
        drill.deploy(&scratch);
        let (drill, is_over) = (&drill, &AtomicBool::new(false));
        std::thread::scope(|scope| {
            let _stop = StopOnDrop(is_over);
            for store in drill.stores() {
                for edge in 1..=N {
                    scope.spawn(move || store.run_client(edge, is_over));
                }
            }
            scope.spawn(|| drill.watch_status(is_over));
            drill.wait_for_backups();
            steps(drill);
        });
        drill.check();
        for store in drill.stores() {
            let (n_rows, ledger) = (store.n_rows(), store.ledger());
            let (n_reads, n_released) = (ledger.n_reads, ledger.n_released);
            print_measurement(
                store.name,
                format!("{n_rows} rows in {n_reads} reads; {n_released} were newer than an import"),
            );
        }
    }

    const fn stores(&self) -> [&Store; 3] {
        [&self.postgres, &self.mariadb, &self.sqlite]
    }

    fn deploy(&self, scratch: &Scratch) {
        let backup = json!({ "schedule": "* * * * *", "keep": 30 });
        let ingress = |store: &Store| json!({ "host": format!("{}.lab.test", store.name), "tls": "off" });
        let user_of = |store: &Store| {
            let service = json!({ store.name: { "type": store.name, "backup": backup } });
            json!({ "instances": 2, "ingress": ingress(store), "use": service })
        };
        let volumes = json!({ "data": { "path": "/data", "size": "100MiB" } });
        let file = json!({
            "project": "shop",
            "defaults": {
                "image": image_id("ekiden-test-python:1"),
                "run": ["python", "-c", include_str!("../../../lab/rows.py")],
                "cpus": 0.05,
                "mem": "256MiB",
                "ports": { "http": 8000 },
                "health": { "http": "/health", "interval": "5s", "timeout": "5s", "delay": "1s", "max_failures": 30 },
                "drainTimeout": "2s",
                "taskKillGracePeriodSeconds": 1,
            },
            "apps": {
                "orders": user_of(&self.postgres),
                "blog": user_of(&self.mariadb),
                "notes": { "ingress": ingress(&self.sqlite), "volumes": volumes, "backup": backup },
            },
        });
        scratch.write("ekiden.json", file.to_string());
        write_templates(&scratch.path(""));
        self.operator.use_token(&self.operator.run("ekiden auth token create admin --role admin"));
        (1..=N).for_each(|n| self.approve_edge(n));
        self.operator.run("ekiden deploy --wait --timeout 10m");
        self.stores().into_iter().for_each(Store::install);
    }

    /// Powers off the host of PostgreSQL and never brings it back. The node is removed before the import, which is
    /// the order that could start the database empty.
    fn lose_host_for_good(&self) {
        let lost = self.host_of(&self.postgres);
        let stores = self.stores_on(lost);
        self.inject(|| drop(lab_command(&format!("off {lost}"))));
        self.operator.run(&self.operator.advice(DOCTOR, "ekiden node remove"));
        // The stateless apps move, so the scheduler has had its chance to start the databases too.
        self.wait_until_running(&["/shop/orders", "/shop/blog"]);
        for store in stores {
            let import = self.import_advice(store);
            assert!(!import.contains("--force"), "{import}");
            store.importing(self.last_backup(store), || drop(self.operator.run(&import)));
        }
        let remove_server = self.operator.advice(DOCTOR, "ekiden server remove");
        self.repair(|| drop(self.operator.run(&remove_server)));

        self.hosts.replace(lost);
        let sponsor = lost % N + 1;
        self.join(lost, "server", sponsor);
        self.join(lost, "agent", sponsor);
        self.hosts.lab.mark_ready(lost, "gateway");
        self.approve_edge(lost);
        self.check();
    }

    /// Cuts the host of MariaDB off while clients still reach it. Nothing may be lost when it returns.
    fn partition_host(&self) {
        let isolated = self.host_of(&self.mariadb);
        let writer = self.hosts.containers(self.mariadb.app);
        self.inject(|| Hosts::partition(isolated));
        let import = self.import_advice(&self.mariadb);
        let unforced = import.strip_suffix(" --force").unwrap_or_else(|| panic!("`{import}` lacks --force"));
        let refusal = self.operator.attempt(&format!("{unforced} --yes")).expect_err("an import needs --force");
        assert!(refusal.contains("--force"), "{refusal}");
        self.wait_for_detection();
        assert_eq!(self.hosts.containers(self.mariadb.app), writer, "there is one writer");
        self.repair(|| drop(lab_command("pass")));
        self.check();
    }

    /// Imports the backup of SQLite while its host is off. When the host returns, its old data must not.
    fn import_while_host_is_off(&self) {
        let off = self.host_of(&self.sqlite);
        let stores = self.stores_on(off);
        self.inject(|| drop(lab_command(&format!("off {off}"))));
        for store in stores {
            let import = self.import_advice(store);
            store.importing(self.last_backup(store), || drop(self.operator.run(&import)));
            store.check(off % N + 1);
        }
        self.wait_for_detection();
        self.repair(|| drop(lab_command(&format!("on {off}"))));
        self.check();
    }

    /// Backs up the cluster, changes volumes, passwords and the token, destroys all servers and restores the backup.
    fn lose_all_servers(&self) {
        let (operator, data_dir) = (&self.operator, self.hosts.server_dir(1));
        let saved = operator.run("ekiden cluster snapshot save cluster.snapshot");
        let save_keys = printed(&saved, "tar ").unwrap().replace("/var/lib/ekiden/server", &data_dir);
        operator.run_on(1, "server", &save_keys);
        for store in [&self.mariadb, &self.sqlite] {
            store.importing(now_ms(), || {
                operator.run(&format!("ekiden data snapshot {0} --name {0}-copy", store.app));
                operator.run(&format!("ekiden data import {0} {0}-copy", store.app));
            });
        }
        for store in [&self.postgres, &self.mariadb] {
            operator.run(&format!("ekiden service rotate {} --wait", store.app));
        }
        operator.use_token(&operator.run("ekiden auth token create admin --role admin --replace"));
        self.check();

        let n_errors = || self.stores().map(|store| store.ledger().n_errors);
        let (containers, errors_before) = (self.hosts.containers("/shop/"), n_errors());
        (1..=N).for_each(|n| self.hosts.destroy_server(n));
        self.condition_since.store(now_ms(), Ordering::Relaxed);
        let restore = operator.advice("ekiden cluster snapshot save --help", "ekiden server restore");
        let restore = restore.replace("FILE", "cluster.snapshot");
        let refusal = operator.run_on(1, "server", &format!("mkdir {data_dir} && ! {restore}"));
        operator.run_on(1, "server", &printed(&refusal, "tar ").unwrap());
        let restored = operator.run_on(1, "server", &restore);
        self.hosts.lab.mark_ready(1, "server");
        eventually("the newer token is rejected", seconds(60), || {
            let status = operator.read("ekiden status");
            if status.contains("E0115") { Ok(()) } else { Err(status) }
        });
        operator.use_token(&operator.run_on(1, "server", &printed(&restored, "ekiden server admin-token").unwrap()));

        let doctor = printed(&restored, DOCTOR).unwrap();
        operator.advice(&doctor, "ekiden service rotate");
        self.check_rows();
        assert_eq!(self.hosts.containers("/shop/"), containers, "the restore started and stopped nothing");
        assert_eq!(n_errors(), errors_before, "no request failed while the servers were lost and restored");

        let report = operator.read(&doctor);
        let rotations: BTreeSet<&str> = commands_in(&report).filter(|it| it.contains("service rotate")).collect();
        assert_eq!(rotations.len(), 2, "both passwords have changed:\n{report}");
        self.repair(|| rotations.into_iter().for_each(|rotation| drop(operator.run(rotation))));
        (2..=N).for_each(|n| self.join(n, "server", 1));
        self.check();
        // New instances must get the right passwords and volumes too.
        for app in ["/shop/orders", "/shop/blog", "/shop/notes"] {
            operator.run(&format!("ekiden app restart {app} --wait"));
        }
    }

    /// Causes a fault, which `status` must report once it has had time to detect it.
    fn inject(&self, fault: impl FnOnce()) {
        fault();
        self.condition_since.store(now_ms() + DETECTION_MS, Ordering::Relaxed);
    }

    /// Runs the step that ends a fault.
    fn repair(&self, step: impl FnOnce()) {
        self.condition_since.store(NEVER, Ordering::Relaxed);
        step();
    }

    /// Keeps a fault going until `status` must report it, and asserts that it does.
    fn wait_for_detection(&self) {
        let is_due = || now_ms() > self.condition_since.load(Ordering::Relaxed);
        eventually("the fault is due to be reported", seconds(60), || is_due().then_some(()).ok_or("not yet"));
        self.operator.is_green().expect_err("status reports the fault");
    }

    /// Records every green status during a fault, or while an app has stopped accepting writes.
    fn watch_status(&self, is_over: &AtomicBool) {
        while !is_over.load(Ordering::Relaxed) {
            let asked = now_ms();
            if let Ok(status) = self.operator.is_green() {
                let is_down = |store: &&Store| store.ledger().last_write + 2 * DETECTION_MS < asked;
                let down = self.stores().into_iter().find(is_down).map(|store| store.name);
                if down.is_some() || self.condition_since.load(Ordering::Relaxed) < asked {
                    let report = format!("at {asked}, with this app down: {down:?}\n{status}");
                    self.false_greens.lock().expect("lock is not poisoned").push(report);
                }
            }
            std::thread::sleep(seconds(1));
        }
    }

    /// Asserts that the cluster is healthy again, and that nothing wrong was served or reported meanwhile.
    #[track_caller]
    fn check(&self) {
        self.check_rows();
        eventually("no deployment is in progress", seconds(300), || {
            let deployments = self.operator.attempt("ekiden deployment list -o name 2>/dev/null")?;
            if deployments.is_empty() { Ok(()) } else { Err(deployments) }
        });
        eventually("status is green", seconds(180), || self.operator.is_green());
        let false_greens = self.false_greens.lock().expect("lock is not poisoned").clone();
        assert!(false_greens.is_empty(), "status was green while something was wrong: {}", false_greens[0]);
    }

    #[track_caller]
    fn check_rows(&self) {
        for store in self.stores() {
            (1..=N).for_each(|edge| store.check(edge));
        }
    }

    /// Returns the import that `status`, `explain` and `doctor` agree on.
    #[track_caller]
    fn import_advice(&self, store: &Store) -> String {
        let start = format!("ekiden data import {} ", store.app);
        let reports = ["ekiden status", &format!("ekiden explain {}", store.app), DOCTOR];
        let [of_status, of_explain, of_doctor] = reports.map(|report| self.operator.advice(report, &start));
        assert!(of_status == of_explain && of_status == of_doctor, "{of_status}, {of_explain}, {of_doctor}");
        of_status
    }

    /// Waits until every app has a backup with rows in it.
    fn wait_for_backups(&self) {
        let installed = now_ms();
        for store in self.stores() {
            let has_backup = || (self.last_backup(store) > installed).then_some(()).ok_or(store.app);
            eventually("a scheduled backup is complete", seconds(240), has_backup);
        }
        self.check();
    }

    /// Returns when an app's newest complete backup was started, independently of any advice.
    fn last_backup(&self, store: &Store) -> u64 {
        let listed = self.operator.json("ekiden data list");
        let own = list(&listed).filter(|it| it["app"] == store.app && it["status"] == "kept");
        own.filter_map(|snapshot| wire::time::parse(text(&snapshot["taken"]))).map(|time| time.0).max().unwrap_or(0)
    }

    fn host_of(&self, store: &Store) -> u64 {
        let listed = self.operator.json(&format!("ekiden task list {}", store.app));
        let host = text(&listed[0]["host"]);
        (1..=N).find(|n| address(*n, 0).ip().to_string() == host).expect("a lab host")
    }

    fn stores_on(&self, host: u64) -> Vec<&Store> {
        self.stores().into_iter().filter(|store| self.host_of(store) == host).collect()
    }

    fn wait_until_running(&self, apps: &[&str]) {
        for app in apps {
            eventually(&format!("{app} has two instances"), seconds(120), || {
                let listed = self.operator.json(&format!("ekiden task list {app}"));
                let n_running = list(&listed).filter(|task| task["state"] == "TASK_RUNNING").count();
                if n_running == 2 { Ok(()) } else { Err(listed) }
            });
        }
    }

    /// Joins a host's server or agent with the command that the server on host `sponsor` prints.
    fn join(&self, n: u64, role: &str, sponsor: u64) {
        let invitation = self.operator.run_on(sponsor, "server", &format!("ekiden server join-token {role}"));
        self.operator.run_on(n, role, &printed(&invitation, &format!("ekiden {role} join ")).unwrap());
        self.hosts.lab.mark_ready(n, role);
    }

    fn approve_edge(&self, n: u64) {
        self.operator.run(&self.operator.advice(DOCTOR, &format!("ekiden route approve-edge machine-{n}")));
    }
}
