//! `ekiden node retire`.

use super::context;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::admin::node::drain::Drain;
use crate::commands::apps::volume::{self, moving};
use crate::commands::change;
use crate::error::{Error, Kind, Result};
use crate::hosts::consul::{Consul, Start};
use crate::hosts::host::{self, Host};
use crate::hosts::inventory::{self, Inventory, Machine, SshOptions};
use crate::hosts::script::{self, Script};
use crate::hosts::setup::{self, Assignment, Seed};
use crate::hosts::{API_PORT, network};
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use wire::v3::{StoredVolume, VolumeList};

/// Move everything off a node, remove it from the cluster, and uninstall Ekiden from its host over SSH.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Retire {
    /// The node name
    #[arg(value_name = "NODE", value_parser = text::id)]
    name: String,
    #[command(flatten)]
    access: SshOptions,
    /// Check the host and show the plan, without changing anything
    #[arg(long)]
    dry_run: bool,
}

const AFTER_HELP: &str = "\
Instances and volumes, including retained ones, move to other nodes. \
If the host runs a server, another node gets one first. Docker stays \
installed, and old volumes, snapshots and backups stay on the host. If the command fails or you interrupt \
it, run it again. For a host that is gone, use `ekiden node replace` or `ekiden node remove`.";

impl Retire {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        inventory::require_admin(session).await?;
        let inventory = Inventory::fetch(session).await?;
        let machine = inventory.machine(&self.name)?;
        let successor = successor(&inventory, &machine)?;
        let host = Host::survey(session, &self.access.target(&machine)?).await.map_err(|error| {
            host::unchanged(error).detail(format!(
                "if the host is gone, run `ekiden node replace {0} USER@HOST` or `ekiden node remove {0}`",
                self.name
            ))
        })?;
        // An interrupted run may have uninstalled it.
        if machine.is_ready() || !machine.is_empty() || !machine.matches(&host.facts) {
            machine.verify(&host)?;
        }
        let mut hosts = None;
        if let Some(successor) = &successor {
            let seed = self.access.any_server(session, &inventory.machines()).await.map_err(host::unchanged)?;
            hosts = Some((seed, successor.survey(session, &self.access).await.map_err(host::unchanged)?));
        }
        let promotion = successor.as_ref().zip(hosts.as_ref()).map(|(machine, (seed, host))| {
            Assignment::promotion(machine, host).map(|assignment| (assignment, Seed::running(seed)))
        });
        let promotion = promotion.transpose()?;
        let drain = Drain::with_volumes(&self.name);
        drain.show(session).await?;
        let volumes = self.volumes(session).await?;
        for kept in volumes.iter().filter(|volume| moving::must_leave(volume) && !moving::is_attached(volume)) {
            session.note(&format!("{}  its retained volume {} moves too", kept.app, volume::short(&kept.id)));
        }
        describe(session, &inventory, &machine, &host, successor.as_ref());
        if self.dry_run {
            return Ok(());
        }
        session.confirm(&format!("Retire {}, and uninstall Ekiden from {}?", self.name, host.ssh.target))?;
        let retired = async {
            let stays = format!("`ekiden node uncordon {}` keeps the node instead", self.name);
            drain.carry_out(session).await.map_err(|error| error.detail(stays.clone()))?;
            moving::evacuate(session, &self.name, moving::must_leave).await.map_err(|error| error.detail(stays))?;
            check_volumes(&self.volumes(session).await?)?;
            if let Some((server, seed)) = &promotion {
                // This comes first, because a repeated run does not see which node has become a server.
                if let Some(consul) = Consul::stored_on(seed.host).await? {
                    consul.set_up(session, std::slice::from_ref(server), Start::Join(seed.host)).await?;
                }
                context::update_servers(session, &[server.url()], &[])?;
                setup::add_server(session, server, seed).await?;
            }
            self.remove_server(session, &machine, &host).await?;
            self.uninstall(session, &host).await
        };
        retired.await.map_err(host::resumable)?;
        session.note_toned("✓ ", Tone::Good, &format!("{} is retired", self.name));
        change::done(session, "retired")
    }

    async fn volumes(&self, session: &Session<'_>) -> Result<Vec<StoredVolume>> {
        Ok(session.request::<VolumeList>(Request::get("/v3/volumes").with("node", &self.name)).await?.0.volumes)
    }

    async fn remove_server(&self, session: &mut Session<'_>, machine: &Machine, host: &Host) -> Result<()> {
        let Some(id) = machine.member.as_ref().and_then(|member| member.id) else { return Ok(()) };
        session.note(&format!("removing the server of {}", machine.name));
        let inventory = Inventory::wait(session, |inventory| inventory.other_server_problem(&machine.address)).await?;
        self.switch_servers(session, &inventory, machine, host).await?;
        setup::remove_server(session, id, &machine.address).await
    }

    /// Makes the session independent of the host's server, whichever run has added the others.
    async fn switch_servers(
        &self,
        session: &mut Session<'_>,
        inventory: &Inventory,
        machine: &Machine,
        host: &Host,
    ) -> Result<()> {
        let names = host.ssh.names().into_iter().chain([machine.address.clone()]);
        let leaving: Vec<String> = names.map(|name| format!("https://{name}:{API_PORT}")).collect();
        let has_other = |pings: Vec<(String, Option<String>)>| {
            pings.iter().any(|(url, error)| error.is_none() && !leaving.contains(url))
        };
        if !has_other(session.ping().await?) {
            let others: Vec<Machine> = inventory.machines().into_iter().filter(|it| it.name != machine.name).collect();
            let server = self.access.any_server(session, &others).await?;
            let url = server.api_url(server.facts.advertised.as_deref().unwrap_or_default());
            context::update_servers(session, std::slice::from_ref(&url), &[])?;
            if !has_other(session.ping().await?) {
                return Err(Error::new(
                    Kind::Unreachable,
                    format!("the CLI reaches no server but that of {}", machine.name),
                )
                .hint(format!("allow TCP port {API_PORT} on the others, or add {url} to --url or to your context")));
            }
        }
        context::update_servers(session, &[], &leaving)
    }

    /// Removes the node last, because its record tells a repeated run how to reach the host.
    async fn uninstall(&self, session: &mut Session<'_>, host: &Host) -> Result<()> {
        session.note(&format!("uninstalling Ekiden from {}", host.ssh.target));
        let libraries = [script::PACKAGES, script::FIREWALL, script::UNINSTALL];
        let kept = host.ssh.run(&Script::changing(&libraries).then("uninstall")).await?;
        for dir in kept.lines() {
            session.note(&format!("kept {dir}; delete it when you no longer need it"));
        }
        inventory::wait_for(session, async || {
            match session.request_empty(Request::delete(format!("/v3/nodes/{}", self.name))).await {
                // The leader has not marked it lost yet.
                Err(error) if error.kind == Kind::Locked => Err(Error::new(Kind::TimedOut, error.message)
                    .hint("if most nodes are unresponsive, see `ekiden node breaker show`")),
                Err(error) if error.kind == Kind::NotFound => Ok(()),
                result => result,
            }
        })
        .await
    }
}

/// Returns the node that takes over a host's server, if one is needed and available. Fails if the cluster cannot do
/// without the host.
fn successor(inventory: &Inventory, machine: &Machine) -> Result<Option<Machine>> {
    let name = &machine.name;
    let refuse = |what: String| Err(Error::new(Kind::Locked, what).hint("first run `ekiden node add USER@HOST`"));
    if machine.node.is_none() {
        let what = format!("{name} runs a server but no node");
        return Err(Error::new(Kind::NotFound, what).hint("use `ekiden server remove`"));
    }
    if !machine.is_ready() && !machine.is_empty() {
        return Err(Error::new(Kind::Locked, format!("{name} is not running, so its instances cannot move"))
            .hint(format!("start its agent; if the host is gone, run `ekiden node replace {name} USER@HOST` or `ekiden node remove {name}`")));
    }
    let others: Vec<Machine> = inventory.machines().into_iter().filter(|other| other.name != *name).collect();
    if machine.is_edge() && !others.iter().any(Machine::is_edge) {
        return refuse(format!("{name} is the only node that accepts public traffic"));
    }
    // An even number means that an interrupted run has added the successor.
    let is_needed = machine.member.is_some() && inventory.members.len() % 2 == 1;
    let is_free = |other: &Machine| {
        let is_ready = other.node.as_ref().is_some_and(|node| node.status == "ready");
        other.member.is_none() && is_ready && (other.is_managed() || !machine.is_managed())
    };
    let successor = others.into_iter().find(is_free).filter(|_| is_needed);
    if successor.is_none() && is_needed && inventory.members.len() == 1 {
        return refuse(format!("{name} runs the only server, and no other node can take it over"));
    }
    Ok(successor)
}

/// Fails if a volume that the cluster could still restore would be lost with the node.
fn check_volumes(volumes: &[StoredVolume]) -> Result<()> {
    let mut staying =
        volumes.iter().filter(|volume| moving::must_leave(volume) || volume.status == "incoming").peekable();
    let Some(node) = staying.peek().map(|it| &it.node) else { return Ok(()) };
    let error = Error::new(Kind::Locked, format!("{node} has volumes that exist on no other node"));
    let lines = staying.map(|it| format!("{}  {}  {}", volume::short(&it.id), it.app, it.status));
    let error = lines.fold(error, Error::detail).detail("`ekiden volume move ID` moves one to another node");
    Err(error.hint("see `ekiden volume list`; `ekiden volume remove ID` destroys a volume that you no longer need"))
}

fn describe(session: &mut Session<'_>, inventory: &Inventory, machine: &Machine, host: &Host, next: Option<&Machine>) {
    let name = &machine.name;
    let mut warn = |line: String| session.note_toned("warning: ", Tone::Busy, &line);
    if machine.is_edge() {
        let address = network::public_address(&host.facts, host.ssh.address).map_or(name.clone(), |it| it.to_string());
        warn(format!(
            "requests to {address} will fail; remove it from your DNS records or load balancer first, unless the cluster manages the records"
        ));
    }
    if host.facts.has_snapshots {
        warn(format!("the snapshots on the disk of {name} can no longer be imported; their files are kept"));
    }
    match next {
        Some(next) => session.note(&format!("{} takes over the server of {name}", next.name)),
        None if machine.member.is_some() && inventory.members.len() == 3 => {
            warn("two servers remain, and both must run; `ekiden node add` adds a third".to_owned());
        }
        None => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hosts::config::SSH_ATTRIBUTE;
    use wire::v3::Gateway;

    fn successor_of_a(inventory: &Inventory) -> Result<Option<String>, Box<str>> {
        let found = successor(inventory, &inventory.machine("a").unwrap());
        found.map(|machine| machine.map(|it| it.name)).map_err(|error| error.message)
    }

    #[test]
    fn keeps_the_number_of_servers_if_it_can() {
        let nodes = ["a", "b", "c", "d", "e"];
        assert_eq!(successor_of_a(&Inventory::of(&["a", "b", "c"], &nodes)), Ok(Some("d".to_owned())));
        assert_eq!(successor_of_a(&Inventory::of(&["a"], &nodes)), Ok(Some("b".to_owned())));
        assert_eq!(successor_of_a(&Inventory::of(&["a", "b", "c", "d"], &nodes)), Ok(None), "already added");
        assert_eq!(successor_of_a(&Inventory::of(&["b", "c", "d"], &nodes)), Ok(None), "runs no server");
        assert_eq!(successor_of_a(&Inventory::of(&["a", "b", "c"], &nodes[..3])), Ok(None));
    }

    #[test]
    fn node_from_user_data_gets_no_server() {
        let mut inventory = Inventory::of(&["a"], &["a", "b", "c"]);
        for index in [0, 2] {
            inventory.nodes[index].attributes.insert(SSH_ATTRIBUTE.to_owned(), "root@host".to_owned());
        }
        assert_eq!(successor_of_a(&inventory), Ok(Some("c".to_owned())));
    }

    #[test]
    fn refuses_a_host_that_the_cluster_needs() {
        assert!(successor_of_a(&Inventory::of(&["a"], &["a"])).unwrap_err().contains("only server"));
        let mut inventory = Inventory::of(&["b"], &["a", "b"]);
        inventory.gateways.push(Gateway { node: "a".to_owned(), edge: true, ..Gateway::default() });
        assert!(successor_of_a(&inventory).unwrap_err().contains("public traffic"));
        inventory.gateways.clear();
        inventory.nodes[0].status = "lost".to_owned();
        assert_eq!(successor_of_a(&inventory), Ok(None));
        inventory.nodes[0].n_instances = 1;
        assert!(successor_of_a(&inventory).unwrap_err().contains("cannot move"));
    }

    #[test]
    fn only_the_sources_of_moves_may_stay() {
        let volume = |status: &str, reason: Option<&str>| {
            [StoredVolume { status: status.to_owned(), reason: reason.map(str::to_owned), ..StoredVolume::default() }]
        };
        assert!(check_volumes(&volume("retained", Some("moved"))).is_ok());
        assert!(check_volumes(&volume("in-use", None)).is_err());
        for reason in ["app-removed", "replaced", "cluster-restore", "forced-switchover"] {
            assert!(check_volumes(&volume("retained", Some(reason))).is_err(), "{reason}");
        }
    }
}
