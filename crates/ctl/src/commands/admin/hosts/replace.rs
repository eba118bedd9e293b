//! `ekiden node replace`.

use super::context;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::apps::data::recovery;
use crate::commands::apps::service::replicas;
use crate::commands::apps::{image, volume};
use crate::commands::change;
use crate::error::{Error, Kind, Result};
use crate::hosts::API_PORT;
use crate::hosts::consul::{Consul, Start};
use crate::hosts::host::{self, Host};
use crate::hosts::inventory::{self, Inventory, SshOptions};
use crate::hosts::replacement::{self, Replacement};
use crate::hosts::script::Script;
use crate::hosts::setup::{self, Assignment, NewHostOptions, Seed};
use crate::hosts::ssh::Ssh;
use crate::hosts::target::Target;
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use std::slice;
use wire::v3::VolumeList;

/// Give a new or reinstalled host the name and all roles of a lost node, over SSH.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Replace {
    /// The lost node
    #[arg(value_name = "NODE", value_parser = text::id)]
    name: String,
    /// The new host, as root or as a user who may run sudo
    #[arg(value_name = "USER@HOST")]
    target: Target,
    #[command(flatten)]
    options: NewHostOptions,
    #[command(flatten)]
    access: SshOptions,
    /// Check the host and show the plan, without changing anything
    #[arg(long)]
    dry_run: bool,
}

const AFTER_HELP: &str = "\
The host gets the node's name, attributes, server and edge. If the lost node has the only copy of a volume or an image, \
it stays listed as NODE.ID, and the command shows how to recover the data. If the command fails or you interrupt it, \
run it again.

Example: ekiden node replace c root@d";

impl Replace {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let name = &self.name;
        let mut packages = self.options.package.read(session)?;
        inventory::require_admin(session).await?;
        let inventory = Inventory::fetch(session).await?;
        inventory.machine(name).map_err(|error| error.detail("if you have removed it, use `ekiden node add`"))?;
        let mut hosts = Host::survey_all(session, slice::from_ref(&self.target)).await?;
        let replacement = Replacement::plan(&inventory, name, &hosts[0].facts).map_err(host::unchanged)?;
        hosts[0].facts.name.clone_from(name);
        let mut others = inventory.machines();
        others.retain(|machine| machine.name != *name);
        let server = self.access.seed_for(session, &others, &hosts).await.map_err(host::unchanged)?;
        let mut plan = self.options.assign(session, &hosts, &[replacement.roles], Some(&server), &mut packages).await?;
        plan[0].attributes.clone_from(&replacement.attributes);
        let format_version = inventory::format_version(session).await?;
        plan[0].check_installed(format_version).await.map_err(host::unchanged)?;
        let consul = Consul::for_new_hosts(&server, &plan).await?;
        setup::print_plan(session, &plan, self.dry_run)?;
        describe(session, &replacement).await.map_err(host::unchanged)?;
        if self.dry_run {
            return Ok(());
        }
        session.confirm(&format!("Is the old host off for good, and should {} replace it as {name}?", self.target))?;
        let replaced = async {
            setup::install(session, &plan, Some(format_version)).await?;
            self.take_over(session, &plan[0], &Seed::running(&server)).await?;
            self.redirect_clients(session, &plan[0], &replacement).await?;
            if let Some(consul) = &consul {
                consul.set_up(session, &plan, Start::Join(&server)).await?;
            }
            self.remove_displaced(session).await
        };
        replaced.await.map_err(host::resumable)?;
        session.note_toned("✓ ", Tone::Good, &format!("{name} now runs on {}", self.target));
        change::done(session, "replaced")
    }

    async fn take_over(&self, session: &mut Session<'_>, new: &Assignment<'_>, seed: &Seed<'_>) -> Result<()> {
        // The old host may have returned during the installation.
        let remaining = Replacement::plan(&Inventory::wait(session, |_| None).await?, &self.name, &new.host.facts)?;
        let mark = Script::changing(&[]).call("put", ["644", "root:root", "/etc/ekiden/replaces", &self.name]);
        new.host.ssh.run(&mark).await?;
        if let Some((id, address)) = &remaining.old_server {
            session.note(&format!("removing server {id}"));
            setup::remove_server(session, *id, address).await?;
        }
        if new.roles.is_server {
            setup::add_server(session, new, seed).await?;
        }
        setup::add_nodes(session, slice::from_ref(new), seed).await?;
        if Inventory::wait(session, |_| None).await?.machine(&self.name)?.address != new.address {
            let what = format!("the old host of {} has returned, and keeps its name", self.name);
            return Err(Error::new(Kind::Locked, what).hint("power it off"));
        }
        Ok(())
    }

    /// Updates the context, and prints the changes to DNS.
    async fn redirect_clients(
        &self,
        session: &mut Session<'_>,
        new: &Assignment<'_>,
        replacement: &Replacement,
    ) -> Result<()> {
        let mut old_names = Vec::new();
        if let Some(old) = &replacement.old {
            if let Ok(target) = self.access.target(old) {
                old_names = Ssh::locate(session, &target).await.names();
            }
            old_names.push(old.address.clone());
            old_names.retain(|name| *name != new.address && !new.host.ssh.names().contains(name));
            old_names.dedup();
        }
        if new.roles.is_server {
            context::update_servers(session, &[new.url()], &[])?;
            let old_urls: Vec<String> = old_names.iter().map(|name| format!("https://{name}:{API_PORT}")).collect();
            let n_servers = Inventory::wait(session, |_| None).await?.members.len();
            let stale = replacement::stale_urls(&session.ping().await?, &old_urls, n_servers);
            context::update_servers(session, &[], &stale)?;
            session.note(&format!("other clients, such as CI and Prometheus, reach the new server at {}", new.url()));
        }
        if new.roles.is_edge {
            setup::print_dns_records(session, slice::from_ref(new)).await;
        }
        if new.roles.is_edge && !setup::manages_dns(session).await {
            session.note(&if old_names.is_empty() {
                "if the old host had another public address, remove it from your DNS records or load balancer"
                    .to_owned()
            } else {
                format!("remove the old host ({}) from your DNS records or load balancer", old_names.join(", "))
            });
        }
        Ok(())
    }

    /// Removes the lost node, unless the cluster would forget data with it.
    async fn remove_displaced(&self, session: &mut Session<'_>) -> Result<()> {
        for old in replacement::displaced(&Inventory::wait(session, |_| None).await?, &self.name) {
            let (name, copies) = (&old.name, only_copies(session, &old.name).await?);
            if copies.is_empty() {
                session.request_empty(Request::delete(format!("/v3/nodes/{name}"))).await?;
                continue;
            }
            session
                .warn(&format!("the lost node stays as {name}, because it has the only copy of {}", copies.join(", ")));
            let steps = recovery::fetch(session, "/").await;
            let steps = session.checked("which apps lack their data", steps).unwrap_or_default();
            recovery::print(session, &steps);
            session.note(&format!("when you no longer need it, run `ekiden node remove {name}`"));
        }
        Ok(())
    }
}

async fn describe(session: &mut Session<'_>, replacement: &Replacement) -> Result<()> {
    if let Some((id, address)) = &replacement.old_server {
        session.note(&format!("server {id} at {address} is removed permanently"));
    }
    for (key, value) in &replacement.attributes {
        session.note(&format!("the node keeps the attribute {key}={value}"));
    }
    let Some(old) = &replacement.old else { return Ok(()) };
    session.note("your own edits of agent.toml and gateway.toml on the old host are not copied");
    for copy in only_copies(session, &old.name).await? {
        session.warn(&format!("only the old host has {copy}; the new host does not get it"));
    }
    Ok(())
}

/// Describes the volumes and images that only this lost node has.
async fn only_copies(session: &Session<'_>, node: &str) -> Result<Vec<String>> {
    let volumes = session.request::<VolumeList>(Request::get("/v3/volumes").with("node", node)).await?.0.volumes;
    let services = if volumes.is_empty() { Vec::new() } else { replicas::fetch(session, "/").await? };
    let volumes = volumes.iter().filter(|stored| replacement::is_only_copy(stored, &services));
    let volumes = volumes.map(|stored| format!("volume {} of {}", volume::short(&stored.id), stored.app));
    let images = image::stored_on(session, node).await?.into_iter().filter(|stored| stored.nodes.is_empty());
    Ok(volumes.chain(images.map(|stored| format!("the image {}", stored.name))).collect())
}
