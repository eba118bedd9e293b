//! What the engines say became of their containers while things broke, whatever the cluster says.
//!
//! That all is as wanted in the end does not show that nothing was ended and replaced on the way.

use super::faults::Fault;
use super::{Lab, N};
use crate::harness::process::{Process, Scratch};
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::UNIX_EPOCH;

/// Listens to all engines for a round.
pub(super) struct Witness {
    machines: Vec<Machine>,
    _logs: Scratch,
}

struct Machine {
    n: u64,
    /// The apps of the instances that ran when the round began.
    ran: BTreeMap<String, String>,
    /// How often it had been given up until then.
    n_lost: usize,
    /// Writes a line for each container that starts or dies, as long as its engine lives.
    events: Process,
}

impl Witness {
    pub(super) fn call(lab: &Lab) -> Self {
        let logs = Scratch::new();
        let since = UNIX_EPOCH.elapsed().expect("it is later").as_secs_f64();
        let machine = |n| {
            let args = format!(
                "--host unix://{}/docker.sock events --since {since:.3} --filter event=start --filter event=die",
                lab.own(n)
            );
            let format = ["--format", r#"{{.Action}}={{index .Actor.Attributes "ekiden.instance"}}"#];
            let (args, log) = (args.split(' ').chain(format).collect::<Vec<_>>(), logs.path(&n.to_string()));
            let events = Process::start("a witness", Path::new("docker"), &args, &log);
            Machine { n, ran: lab.containers(n), n_lost: n_lost(lab, n), events }
        };
        Self { machines: (1..=N).map(machine).collect(), _logs: logs }
    }

    /// No instance was on two machines, and those of apps that nobody changes ran through the round, unless a fault hit
    /// them or their node was given up. Returns how many had to.
    pub(super) fn judge(mut self, lab: &Lab, faults: &[Fault], quiet: &[String]) -> Result<usize, String> {
        let (mut homes, mut n_spared) = (BTreeMap::new(), 0);
        for machine in &mut self.machines {
            let n = machine.n;
            for instance in machine.ran.keys().cloned().chain(machine.did("start")) {
                if let Some(other) = homes.insert(instance.clone(), n).filter(|it| *it != n) {
                    return Err(format!("{instance} ran on machines {other} and {n}"));
                }
            }
            if faults.iter().any(|it| it.hurts_containers_of(n)) || n_lost(lab, n) > machine.n_lost {
                continue;
            }
            // One that has stopped listening would have seen nothing.
            machine.events.check();
            let died = machine.did("die");
            for (instance, app) in machine.ran.iter().filter(|it| quiet.contains(it.1)) {
                if died.contains(instance) {
                    return Err(format!("{instance} of {app} died on machine {n}, which was not given up"));
                }
                n_spared += 1;
            }
        }
        Ok(n_spared)
    }
}

impl Machine {
    fn did(&self, action: &str) -> BTreeSet<String> {
        let said = self.events.said();
        said.lines().filter_map(|it| it.strip_prefix(action)?.strip_prefix('=')).map(str::to_owned).collect()
    }
}

/// How often leaders have said that they give a machine up.
fn n_lost(lab: &Lab, machine: u64) -> usize {
    let log = |n| std::fs::read_to_string(format!("{}/server.log", lab.own(n))).expect("a member's log");
    let name = format!("machine-{machine}");
    (1..=N).map(|n| log(n).lines().filter(|it| it.contains("node lost") && it.contains(&name)).count()).sum()
}
