//! `ekiden node add`.

use super::{cloud_init, context};
use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use crate::hosts::checks;
use crate::hosts::consul::{Consul, Start};
use crate::hosts::facts::Facts;
use crate::hosts::host::{self, Host};
use crate::hosts::inventory::{self, Inventory, Machine, SshOptions};
use crate::hosts::plan::{self, Roles};
use crate::hosts::setup::{self, Assignment, NewHostOptions, Seed};
use crate::hosts::target::Target;
use crate::text;
use clap::Args;
use std::time::Duration;

/// Install Docker and Ekiden on hosts over SSH, and add them to the cluster.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Add {
    /// The hosts, as root or as a user who may run sudo
    #[arg(value_name = "USER@HOST", required_unless_present = "cloud_init")]
    targets: Vec<Target>,
    /// Also run a server on each
    #[arg(long)]
    server: bool,
    /// Accept no public traffic on these nodes, and give them no certificates
    #[arg(long)]
    no_edge: bool,
    /// Print user data with which any number of new hosts join when they boot; needs a package URL
    #[arg(long, conflicts_with_all = ["targets", "server", "dry_run", "network"], requires = "packages")]
    cloud_init: bool,
    /// How long the join token in the user data is valid [default: 90d]
    #[arg(long, value_name = "TIME", conflicts_with = "targets", value_parser = wire::time::parse_duration)]
    ttl: Option<Duration>,
    /// Let containers on those hosts reach the cloud's metadata service, which serves the join token
    #[arg(long, conflicts_with = "targets")]
    allow_metadata: bool,
    #[command(flatten)]
    options: NewHostOptions,
    #[command(flatten)]
    access: SshOptions,
    /// Check the hosts and show the plan, without changing anything
    #[arg(long)]
    dry_run: bool,
}

const AFTER_HELP: &str = "\
The command also connects to a server, to create the join tokens. A cluster from `ekiden cluster create` gets three \
servers once it has three hosts. If the command fails or you interrupt it, run it again.";

impl Add {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let mut packages = self.options.package.read(session)?;
        inventory::require_admin(session).await?;
        let inventory = Inventory::fetch(session).await?;
        if self.cloud_init {
            return cloud_init::print(session, &inventory, &self.access, packages.all(), self.ttl, self.allow_metadata)
                .await;
        }
        let hosts = Host::survey_all(session, &self.targets).await?;
        let machines = inventory.machines();
        let server = self.access.seed_for(session, &machines, &hosts).await.map_err(host::unchanged)?;
        let taken = hosts.iter().filter(|host| !host.facts.is_node && inventory.node(&host.facts.name).is_some());
        checks::refuse(taken.map(name_is_taken).collect())?;
        let facts: Vec<&Facts> = hosts.iter().map(|host| &host.facts).collect();
        let Servers { among_new, promoted } = Servers::choose(&machines, &facts, self.server);
        let roles: Vec<Roles> =
            among_new.into_iter().map(|is_server| Roles { is_server, is_edge: !self.no_edge }).collect();
        let plan = self.options.assign(session, &hosts, &roles, Some(&server), &mut packages).await?;
        let mut promoted_hosts = Vec::new();
        for machine in &promoted {
            promoted_hosts.push(machine.survey(session, &self.access).await.map_err(host::unchanged)?);
        }
        let promotions =
            promoted.iter().zip(&promoted_hosts).map(|(machine, host)| Assignment::promotion(machine, host));
        let promotions = promotions.collect::<Result<Vec<_>>>()?;
        let format_version = inventory::format_version(session).await?;
        let checked = plan.iter().chain(&promotions).map(|assignment| assignment.check_installed(format_version));
        host::on_all(checked).await.map_err(host::unchanged)?;
        let consul = Consul::for_new_hosts(&server, &plan).await?;
        setup::print_plan(session, &plan, self.dry_run)?;
        for promotion in &promotions {
            session.note(&format!("{} also gets a server, so that the cluster has three", promotion.name()));
        }
        for warning in machines.iter().filter_map(dead_server) {
            session.warn(&warning);
        }
        if self.dry_run {
            return Ok(());
        }
        session.confirm(&format!("Add {}?", text::count(hosts.len(), "host")))?;
        let seed = Seed::running(&server);
        let added = async {
            setup::install(session, &plan, Some(format_version)).await?;
            // This comes first, because a repeated run does not see which nodes have become servers.
            if let Some(consul) = &consul {
                consul.set_up(session, &promotions, Start::Join(&server)).await?;
            }
            for server in plan.iter().filter(|it| it.roles.is_server).chain(&promotions) {
                // A repeated run does not see that an existing node became a server, so the URL is saved first.
                context::update_servers(session, &[server.url()], &[])?;
                setup::add_server(session, server, &seed).await?;
            }
            setup::add_nodes(session, &plan, &seed).await?;
            let Some(consul) = &consul else { return Ok(()) };
            consul.set_up(session, &plan, Start::Join(&server)).await
        };
        added.await.map_err(host::resumable)?;
        setup::print_dns_records(session, &plan).await;
        session.note("running instances stay where they are; `ekiden node rebalance` moves some to new nodes");
        change::done(session, "added")
    }
}

fn name_is_taken(Host { ssh, facts }: &Host) -> String {
    let name = &facts.name;
    format!(
        "{0}: the cluster already has a node named {name}; run `hostnamectl set-hostname NAME`, or, if that node is \
         gone, `ekiden node replace {name} {0}`",
        ssh.target
    )
}

/// Explains why a new host does not take the place of an unreachable server.
fn dead_server(machine: &Machine) -> Option<String> {
    let id = machine.member.as_ref().filter(|member| member.state.is_none())?.id?;
    let remedy = match &machine.node {
        Some(node) => format!("use `ekiden node replace {} USER@HOST` instead", node.name),
        None => format!("run `ekiden server remove {id}`, and then this command again"),
    };
    Some(format!("server {id} is unreachable, but still counts; if its host is gone, {remedy}"))
}

/// The servers that a cluster gets along with new hosts.
struct Servers<'a> {
    /// For each new host, whether it runs one.
    among_new: Vec<bool>,
    /// The existing nodes that get one.
    promoted: Vec<&'a Machine>,
}

impl<'a> Servers<'a> {
    /// `is_requested` makes all new hosts servers. A cluster that was set up by hand gets no others.
    fn choose(machines: &'a [Machine], new: &[&Facts], is_requested: bool) -> Self {
        // An interrupted run may have added some of the new hosts.
        let is_new = |machine: &Machine| new.iter().any(|facts| facts.has_joined() && machine.matches(facts));
        let (servers, others): (Vec<_>, Vec<_>) =
            machines.iter().filter(|machine| !is_new(machine)).partition(|machine| machine.member.is_some());
        let candidates: Vec<&Machine> = others.into_iter().filter(|it| it.is_managed() && it.is_ready()).collect();
        let n_hosts = servers.len() + candidates.len() + new.len();
        let wanted = if servers.iter().all(|it| it.is_managed()) { plan::wanted_servers(n_hosts) } else { 0 };
        let vacant = wanted.saturating_sub(servers.len());
        let among_new = plan::choose_servers(new, if is_requested { new.len() } else { vacant });
        let n_promoted = vacant.saturating_sub(among_new.iter().filter(|is_server| **is_server).count());
        Self { among_new, promoted: candidates.into_iter().take(n_promoted).collect() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::config::SSH_ATTRIBUTE;

    fn choose(servers: &[&str], nodes: &[&str], new: &[Facts], is_managed: bool) -> (Vec<bool>, Vec<String>) {
        let mut inventory = Inventory::of(servers, nodes);
        for node in inventory.nodes.iter_mut().filter(|_| is_managed) {
            node.attributes.insert(SSH_ATTRIBUTE.to_owned(), node.name.clone());
        }
        let machines = inventory.machines();
        let chosen = Servers::choose(&machines, &new.iter().collect::<Vec<_>>(), false);
        (chosen.among_new, chosen.promoted.iter().map(|machine| machine.name.clone()).collect())
    }

    #[test]
    fn third_host_brings_three_servers() {
        let new = [Facts::debian("x", ""), Facts::debian("y", "")];
        assert_eq!(choose(&["a"], &["a"], &new[..1], true), (vec![false], vec![]));
        assert_eq!(choose(&["a"], &["a"], &new, true), (vec![true, true], vec![]));
        assert_eq!(choose(&["a"], &["a", "b"], &new[..1], true), (vec![true], vec!["b".to_owned()]));
        assert_eq!(choose(&["a", "b"], &["a", "b"], &new, true), (vec![true, false], vec![]));
        assert_eq!(choose(&["a", "b", "c"], &["a", "b", "c"], &new, true), (vec![false, false], vec![]));
        assert_eq!(choose(&["a"], &["a", "b"], &new, false), (vec![false, false], vec![]));
    }

    #[test]
    fn interrupted_run_reaches_the_same_servers() {
        let server_only = [Facts::debian("x", "role=server\nserver_address=x.internal:4800")];
        assert_eq!(choose(&["a", "x"], &["a", "b"], &server_only, true), (vec![true], vec!["b".to_owned()]));
        let complete = [Facts::debian("x", "role=server\nrole=agent")];
        assert_eq!(choose(&["a", "b", "x"], &["a", "b", "x"], &complete, true), (vec![true], vec![]));
    }

    #[test]
    fn names_the_way_to_replace_a_dead_server() {
        for (nodes, expected) in [(&["a", "b"][..], "node replace b"), (&["a"], "server remove 2")] {
            let mut inventory = Inventory::of(&["a", "b"], nodes);
            inventory.members[1].state = None;
            let found: Vec<String> = inventory.machines().iter().filter_map(dead_server).collect();
            assert!(matches!(&found[..], [only] if only.contains(expected)), "{found:?}");
        }
    }
}
