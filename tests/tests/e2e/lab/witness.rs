//! Records Docker's container events during faults, independently of the cluster.
//!
//! Convergence alone does not prove that no container was stopped and replaced along the way.

use super::faults::Fault;
use super::{Lab, N};
use crate::harness::process::{Process, Scratch};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::UNIX_EPOCH;

/// Watches all Docker daemons for one round.
pub(super) struct Witness {
    machines: Vec<Machine>,
    _logs: Scratch,
}

struct Machine {
    n: u64,
    /// The app of each instance that was running when the round started.
    ran: BTreeMap<String, String>,
    /// How often the node had been marked lost before the round.
    n_lost: usize,
    /// A `docker events` process that logs container starts and exits while the daemon runs.
    events: Process,
}

impl Witness {
    pub(super) fn start(lab: &Lab) -> Self {
        let logs = Scratch::new();
        let since = UNIX_EPOCH.elapsed().expect("the clock is after the epoch").as_secs_f64();
        let machine = |n| {
            let args = format!(
                "--host unix://{}/docker.sock events --since {since:.3} --filter event=start --filter event=die",
                lab.host_dir(n)
            );
            let format = ["--format", r#"{{.Action}}={{index .Actor.Attributes "ekiden.instance"}}"#];
            let (args, log) = (args.split(' ').chain(format).collect::<Vec<_>>(), logs.path(&n.to_string()));
            let events = Process::start("docker events", Path::new("docker"), &args, &log);
            Machine { n, ran: lab.containers(n), n_lost: n_lost(lab, n), events }
        };
        Self { machines: (1..=N).map(machine).collect(), _logs: logs }
    }

    /// Checks that no instance ran on two hosts, and that instances of unchanged apps survived unless a fault hit them
    /// or their node was marked lost. Returns the number of survivors checked.
    pub(super) fn verify(mut self, lab: &Lab, faults: &[Fault], quiet: &[String]) -> Result<usize, String> {
        let (mut homes, mut n_spared) = (BTreeMap::new(), 0);
        for machine in &mut self.machines {
            let n = machine.n;
            for instance in machine.ran.keys().cloned().chain(machine.instances_with_event("start")) {
                if let Some(other) = homes.insert(instance.clone(), n).filter(|it| *it != n) {
                    return Err(format!("{instance} ran on hosts {other} and {n}"));
                }
            }
            if faults.iter().any(|it| it.affects_containers_on(n)) || n_lost(lab, n) > machine.n_lost {
                continue;
            }
            // A watcher that has exited would have missed events.
            machine.events.check();
            let died = machine.instances_with_event("die");
            for (instance, app) in machine.ran.iter().filter(|it| quiet.contains(it.1)) {
                if died.contains(instance) {
                    return Err(format!("{instance} of {app} exited on host {n}, which was not marked lost"));
                }
                n_spared += 1;
            }
        }
        Ok(n_spared)
    }
}

impl Machine {
    fn instances_with_event(&self, action: &str) -> BTreeSet<String> {
        let output = self.events.log_text();
        output.lines().filter_map(|it| it.strip_prefix(action)?.strip_prefix('=')).map(str::to_owned).collect()
    }
}

/// Counts how often the server logs report this host as lost.
fn n_lost(lab: &Lab, machine: u64) -> usize {
    let log = |n| std::fs::read_to_string(format!("{}/server.log", lab.host_dir(n))).expect("read server log");
    let name = format!("machine-{machine}");
    (1..=N).map(|n| log(n).lines().filter(|it| it.contains("node lost") && it.contains(&name)).count()).sum()
}
