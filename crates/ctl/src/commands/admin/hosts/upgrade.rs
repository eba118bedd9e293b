//! `ekiden cluster upgrade`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::{Error, Kind, Result};
use crate::hosts::catalog::PackageOptions;
use crate::hosts::checks;
use crate::hosts::host::{self, Host, on_all};
use crate::hosts::inventory::{self, Inventory, Machine, SshOptions};
use crate::hosts::package::Package;
use crate::hosts::script::{self, Script};
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use std::time::Instant;
use wire::v3;

/// The pause after a restart, in poll intervals. By default it is longer than the leader takes to mark a node lost.
const SETTLE_POLLS: u32 = 50;

/// Upgrade Ekiden over SSH, one host at a time.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Upgrade {
    /// Upgrade only these nodes [default: all hosts]
    #[arg(value_name = "NODE", value_parser = text::id)]
    names: Vec<String>,
    #[command(flatten)]
    package: PackageOptions,
    #[command(flatten)]
    access: SshOptions,
    /// Install the package even if it is an earlier version, provided that it supports the cluster's format version
    #[arg(long)]
    allow_downgrade: bool,
    /// Check the hosts and show the order, without changing anything
    #[arg(long)]
    dry_run: bool,
}

const AFTER_HELP: &str = "\
Containers keep running, and gateways are reloaded without failing a request. The servers go first, the leader last of \
them. The command stops at the first host whose server, node, gateway or apps do not recover within two minutes. Run it \
again to continue.";

/// A host and the package that it gets.
struct Step<'a> {
    machine: &'a Machine,
    host: &'a Host,
    package: &'a Package,
}

impl Step<'_> {
    fn is_done(&self) -> bool {
        self.package.is_installed_on(&self.host.facts) && !self.host.facts.is_outdated
    }

    /// Returns whether the agent restarts only after all servers. It cannot announce its restart, and only an upgraded
    /// leader waits for it anyway.
    fn defers_agent(&self) -> bool {
        let is_silent = |node: &v3::Node| node.status != "lost" && node.stops_unannounced();
        self.machine.member.is_some() && self.machine.node.as_ref().is_some_and(is_silent)
    }
}

/// What one visit to a host upgrades.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    All,
    AllButAgent,
    Agent,
}

impl Upgrade {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let mut packages = self.package.read(session)?;
        inventory::require_admin(session).await?;
        let machines = order(&Inventory::fetch(session).await?, &self.names)?;
        let targets = machines.iter().map(|machine| self.access.target(machine)).collect::<Result<Vec<_>>>()?;
        let hosts = Host::survey_all(session, &targets).await.map_err(|error| {
            error.detail("`--ssh NODE=USER@HOST` reaches a node another way; naming nodes upgrades only those")
        })?;
        packages.add_own_version(session).await.map_err(host::unchanged)?;
        let (mut steps, mut problems) = (Vec::new(), Vec::new());
        for (machine, host) in machines.iter().zip(&hosts) {
            machine.verify(host)?;
            match packages.choose(&host.facts) {
                Ok(package) => steps.push(Step { machine, host, package }),
                Err(problem) => problems.push(format!("{}: {problem}", host.ssh.target)),
            }
        }
        checks::refuse(problems)?;
        let uploads: Vec<_> = steps.iter().filter(|step| !step.package.is_installed_on(&step.host.facts)).collect();
        for step in &uploads {
            step.package.fetch(session, None).await.map_err(host::unchanged)?;
        }
        let pending: Vec<&str> = steps.iter().filter(|it| !it.is_done()).map(|it| it.machine.name.as_str()).collect();
        if pending.is_empty() {
            session.note("every host already runs this package");
        } else {
            session.note(&format!("hosts to upgrade, in this order: {}", pending.join(", ")));
        }
        if self.dry_run {
            return if session.is_json() { session.json(&pending) } else { Ok(()) };
        }
        if !pending.is_empty() {
            session.confirm(&format!("Upgrade {}?", text::count(pending.len(), "host")))?;
            session.note("sending the package");
        }
        let format_version = inventory::format_version(session).await?;
        let sent = on_all(uploads.iter().map(|step| {
            let required = step.machine.member.is_some().then_some(format_version);
            step.package.send(step.host, self.allow_downgrade, required)
        }))
        .await;
        sent.map_err(|error| error.detail("nothing was installed"))?;
        let first = steps.iter().map(|step| (step, if step.defers_agent() { Part::AllButAgent } else { Part::All }));
        let deferred = steps.iter().filter(|step| step.defers_agent()).map(|step| (step, Part::Agent));
        let visits: Vec<_> = first.chain(deferred).collect();
        for (step, part) in visits {
            let rest = if part == Part::Agent { "restarted no later agent" } else { "changed no later host" };
            let stopped = format!("the upgrade stopped at {}, and {rest}", step.machine.name);
            upgrade(session, step, part).await.map_err(|error| host::resumable(error.detail(stopped)))?;
        }
        change::done(session, "upgraded")
    }
}

/// Returns the selected hosts in the order of the upgrade. An unhealthy server goes first, because restarting it cannot
/// cost the quorum, and the new package may be its repair.
fn order(inventory: &Inventory, names: &[String]) -> Result<Vec<Machine>> {
    names.iter().try_for_each(|name| inventory.machine(name).map(drop))?;
    let mut machines = inventory.machines();
    machines.retain(|machine| machine.node.as_ref().and_then(inventory::former_name).is_none());
    machines.retain(|machine| names.is_empty() || names.contains(&machine.name));
    machines
        .sort_by_key(|machine| (machine.member.is_none(), problem(inventory, machine).is_none(), machine.is_leader()));
    Ok(machines)
}

/// Returns what is wrong with the roles that a host had when the command began, apart from what was wrong then with its
/// gateway.
fn problem(inventory: &Inventory, machine: &Machine) -> Option<String> {
    let Machine { name, address, member, node, gateway } = machine;
    let new_gateway_problem = || {
        let (before, now) = (gateway.as_ref()?, inventory.gateway(name)?);
        let found = now.problems.iter().find(|problem| !before.problems.contains(problem))?;
        Some(format!("the gateway of {name} reports: {found}"))
    };
    (member.as_ref().and_then(|_| inventory.server_problem(address)))
        .or_else(|| node.as_ref().and_then(|_| inventory.node_problem(name)))
        .or_else(|| gateway.as_ref().and_then(|_| inventory.gateway_problem(name)))
        .or_else(new_gateway_problem)
}

async fn upgrade(session: &mut Session<'_>, step: &Step<'_>, part: Part) -> Result<()> {
    let Step { machine, host, package } = step;
    if step.is_done() && problem(&Inventory::wait(session, |_| None).await?, machine).is_none() {
        return Ok(());
    }
    let begun = Instant::now();
    session.note(&format!("upgrading {}", machine.name));
    if machine.member.is_some() {
        Inventory::wait(session, |inventory| inventory.other_server_problem(&machine.address)).await?;
    }
    let running: Vec<String> =
        apps(session).await?.into_iter().filter(|app| app.how.status == "running").map(|app| app.id).collect();
    let mut script = Script::changing(&[script::PACKAGES]);
    if part == Part::AllButAgent {
        script = script.then("keep_agent");
    }
    if part != Part::Agent && !package.is_installed_on(&host.facts) {
        script = package.install(script);
    }
    host.ssh.run(&script.then("restart_outdated")).await?;
    tokio::time::sleep(session.intervals().poll * SETTLE_POLLS).await;
    Inventory::wait(session, |inventory| problem(inventory, machine)).await?;
    inventory::wait_for(session, async || {
        let is_worse =
            |app: &v3::AppSummary| running.contains(&app.id) && (app.how.waits || app.how.status == "degraded");
        let Some(app) = apps(session).await?.into_iter().find(is_worse) else { return Ok(()) };
        let error = Error::new(Kind::TimedOut, format!("{} was running, and is now {}", app.id, app.how.status));
        Err(error.hint(format!("see `ekiden explain {}`", app.id)))
    })
    .await?;
    let rest = if part == Part::AllButAgent { ", apart from its agent" } else { "" };
    session.note_toned(
        "✓ ",
        Tone::Good,
        &format!("{} is upgraded{rest}  {}", machine.name, text::duration(begun.elapsed())),
    );
    Ok(())
}

async fn apps(session: &Session<'_>) -> Result<Vec<v3::AppSummary>> {
    Ok(session.request::<v3::AppSummaryList>(Request::get("/v3/apps")).await?.0.apps)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(inventory: &Inventory, selected: &[String]) -> String {
        order(inventory, selected).unwrap().iter().map(|machine| machine.name.as_str()).collect()
    }

    #[test]
    fn servers_go_first_and_the_leader_last_of_them() {
        let mut inventory = Inventory::of(&["b", "c", "d"], &["a", "b", "c", "d", "e"]);
        assert_eq!(names(&inventory, &[]), "cdbae");
        inventory.members[2].state = None;
        assert_eq!(names(&inventory, &[]), "dcbae");
        assert_eq!(names(&inventory, &["a".to_owned(), "b".to_owned()]), "ba");
        assert_eq!(order(&inventory, &["x".to_owned()]).unwrap_err().kind, Kind::NotFound);
    }

    #[test]
    fn stops_for_each_role_that_does_not_recover() {
        let mut before = Inventory::of(&["a"], &["a"]);
        let problems = vec!["port 25 is in use".to_owned()];
        before.gateways.push(v3::Gateway { node: "a".to_owned(), connected: true, problems, ..v3::Gateway::default() });
        let machine = before.machine("a").unwrap();
        assert_eq!(problem(&before, &machine), None);
        let changes: [fn(&mut Inventory); 4] = [
            |now| now.members[0].state = None,
            |now| now.nodes[0].status = "lost".to_owned(),
            |now| now.gateways[0].connected = false,
            |now| now.gateways[0].problems.push("port 80 is in use".to_owned()),
        ];
        for change in changes {
            let mut now = before.clone();
            change(&mut now);
            assert!(problem(&now, &machine).is_some());
        }
    }
}
