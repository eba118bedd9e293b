//! A replicated PostgreSQL on three hosts, while clients record every acknowledged commit: `make replicas`.

mod benchmark;
mod commits;
mod faults;
mod life_cycle;
mod power_cut;

use super::DOCTOR;
use super::hosts::Hosts;
use super::operator::Operator;
use crate::databases::project::{build_images, image_id};
use crate::harness::cluster::{list, text};
use crate::harness::process::Scratch;
use crate::harness::{Tool, eventually, have, seconds};
use crate::lab::{N, address};
use serde_json::{Value, json};

const DB: &str = "/shop/db";

/// The port of every host that leads to the primary, as with the peers of the benchmark.
const PORT: u16 = 5000;

/// Connects with both of its URLs again and again, and exits if its password is refused.
const WEB: &str = "
import os, time, psycopg2
while True:
    for variable in ['DATABASE_URL', 'DATABASE_READ_URL']:
        try:
            psycopg2.connect(os.environ.get(variable, os.environ['DATABASE_URL']), connect_timeout=3).close()
        except psycopg2.OperationalError as error:
            if 'authentication failed' in str(error):
                raise
    time.sleep(0.5)
";

struct Shop<'a> {
    hosts: Hosts,
    operator: Operator<'a>,
    scratch: &'a Scratch,
}

/// Returns the URL of the database through a host.
fn url(host: u64) -> String {
    format!("postgresql://app:app@{}/app", address(host, PORT))
}

impl<'a> Shop<'a> {
    /// Forms the cluster. Returns `None` if the test must be skipped.
    fn form(scratch: &'a Scratch) -> Option<Self> {
        if !(have(&[Tool::Docker, Tool::Rclone]) && build_images()) {
            return None;
        }
        let shop = Self { hosts: Hosts::form(scratch), operator: Operator::new(scratch), scratch };
        std::fs::create_dir_all(scratch.path(".ekiden/services")).expect("create a directory");
        let template = json!({ "image": image_id("ekiden-test-postgres:1"), "app": { "ingress": { "tcp": PORT } } });
        scratch.write(".ekiden/services/postgres.yaml", template.to_string());
        let operator = &shop.operator;
        operator.use_token(&operator.run("ekiden auth token create admin --role admin"));
        for n in 1..=N {
            operator.run(&operator.advice(DOCTOR, &format!("ekiden route approve-edge machine-{n}")));
        }
        operator.run(&format!("printf app | ekiden secret set {DB}-password"));
        Some(shop)
    }

    /// Writes the app file, with these settings of the service.
    fn write(&self, mut settings: Value, n_web: u32) {
        settings["type"] = json!("postgres");
        let web = json!({
            "image": image_id("ekiden-test-python:1"),
            "run": ["python", "-c", WEB],
            "instances": n_web,
            "cpus": 0.05,
            "mem": "128MiB",
            "taskKillGracePeriodSeconds": 1,
            "use": { "db": settings },
        });
        self.scratch.write("ekiden.json", json!({ "project": "shop", "apps": { "web": web } }).to_string());
    }

    fn deploy(&self, settings: Value, n_web: u32) {
        self.write(settings, n_web);
        self.operator.run("ekiden deploy --wait --timeout 5m");
    }

    /// Returns the hosts of the replicas that run and have this role.
    fn hosts_of(&self, role: &str) -> Vec<u64> {
        let replicas = self.operator.json(&format!("ekiden service replicas {DB}"));
        let running = list(&replicas).filter(|replica| replica["role"] == role && replica["instance"].is_string());
        running
            .map(|replica| text(&replica["node"]).trim_start_matches("machine-").parse().expect("a lab host"))
            .collect()
    }

    fn primary(&self) -> u64 {
        eventually("the primary runs", seconds(120), || self.hosts_of("primary").pop().ok_or("it does not"))
    }

    /// Waits until the service has this many synchronous standbys.
    #[track_caller]
    fn await_standbys(&self, n: usize) {
        eventually("the standbys are synchronous", seconds(180), || {
            if self.hosts_of("synchronous").len() == n {
                return Ok(());
            }
            Err(self.operator.read(&format!("ekiden service replicas {DB}; ekiden explain {DB}")))
        });
    }

    #[track_caller]
    fn await_green_status(&self) {
        eventually("status is green", seconds(180), || self.operator.is_green());
    }
}
