//! The steps that make a host a node or a server.

use super::catalog::{Catalog, PackageOptions};
use super::config::{self, Location};
use super::facts::{self, Facts};
use super::host::{Host, on_all, unchanged};
use super::inventory::{self, Inventory, Machine};
use super::package::Package;
use super::plan::{Roles, Summary};
use super::script::{self, Script};
use super::{RPC_PORT, checks, network, warnings};
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::{Table, Tone};
use crate::text;
use clap::Args;
use ipnet::Ipv4Net;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// A host with everything that was decided for it.
pub(crate) struct Assignment<'a> {
    pub(crate) host: &'a Host,
    /// The address for traffic within the cluster.
    pub(crate) address: String,
    pub(crate) roles: Roles,
    /// The attributes of its node, apart from `ssh` and `public_ip`.
    pub(crate) attributes: BTreeMap<String, String>,
    /// What to install, unless Ekiden is installed.
    pub(crate) package: Option<&'a Package>,
}

/// The settings and files that a new server gets.
#[derive(Debug, Default)]
pub(crate) struct ServerSettings {
    pub(crate) table: toml::Table,
    /// Each path with its contents in Base64.
    pub(crate) files: Vec<(String, String)>,
}

/// The options of commands that set up new hosts.
#[derive(Clone, Debug, Args)]
pub(crate) struct NewHostOptions {
    #[command(flatten)]
    pub(crate) package: PackageOptions,
    /// The network for traffic between the hosts [default: a private one that all of them reach, if there is one]
    #[arg(long, value_name = "CIDR")]
    network: Option<Ipv4Net>,
}

impl NewHostOptions {
    /// Checks new hosts, chooses their addresses and fetches their packages. `seed` is a server of the cluster, if it
    /// exists, and new hosts then get its version.
    pub(crate) async fn assign<'a>(
        &self,
        session: &mut Session<'_>,
        hosts: &'a [Host],
        roles: &[Roles],
        seed: Option<&Host>,
        packages: &'a mut Catalog,
    ) -> Result<Vec<Assignment<'a>>> {
        let all: Vec<&Facts> = hosts.iter().map(|host| &host.facts).collect();
        let joining: Vec<&Facts> = all.iter().copied().filter(|facts| !facts.has_joined()).collect();
        match seed {
            _ if joining.is_empty() => {}
            Some(server) => packages.add_version_of(session, server, &joining).await.map_err(unchanged)?,
            None => packages.add_own_version(session).await.map_err(unchanged)?,
        }
        let packages = &*packages;
        let (mut plan, mut problems) = (Vec::new(), Vec::new());
        for (index, (host, &roles)) in hosts.iter().zip(roles).enumerate() {
            let mut found = checks::problems(&host.facts, roles);
            found.extend(checks::repeated_name(&all, index));
            found.extend(checks::other_cluster(&host.facts, seed.map(|seed| &seed.facts)));
            match Self::package_for(&host.facts, packages) {
                Ok(package) => {
                    plan.push(Assignment { host, address: String::new(), roles, attributes: BTreeMap::new(), package });
                }
                Err(problem) => found.push(problem),
            }
            problems.extend(found.into_iter().map(|problem| format!("{}: {problem}", host.ssh.target)));
        }
        checks::refuse(problems)?;
        let outside = seed.filter(|seed| all.iter().all(|facts| facts.name != seed.facts.name));
        let addresses = network::addresses(hosts, outside.as_slice(), self.network).await.map_err(unchanged)?;
        for package in plan.iter().filter_map(|assignment| assignment.package) {
            package.fetch(session, seed).await.map_err(unchanged)?;
        }
        Ok(plan.into_iter().zip(addresses).map(|(assignment, address)| Assignment { address, ..assignment }).collect())
    }

    /// Returns what to install. Only `cluster upgrade` replaces the version of a host that has joined.
    fn package_for<'a>(facts: &Facts, packages: &'a Catalog) -> Result<Option<&'a Package>, String> {
        let chosen = packages.choose(facts);
        if facts.has_joined() || (facts.is_packaged && chosen.is_err() && !packages.is_explicit) {
            return Ok(None);
        }
        Ok(Some(chosen?).filter(|package| !package.is_installed_on(facts)))
    }
}

/// Prints the plan: as data in a dry run, and otherwise as progress.
pub(crate) fn print_plan(session: &mut Session<'_>, plan: &[Assignment<'_>], is_dry_run: bool) -> Result<()> {
    let summaries: Vec<Summary> = plan.iter().map(Assignment::summary).collect();
    let mut table = Table::new(&["HOST", "NODE", "ADDRESS", "ROLES", "INSTALL", "FIREWALL"]);
    for summary in &summaries {
        table.row(vec![
            (&summary.host).into(),
            (&summary.node).into(),
            (&summary.address).into(),
            summary.roles.join(",").into(),
            text::list(summary.installs.clone()).into(),
            summary.firewall_change().into(),
        ]);
    }
    if !is_dry_run {
        table.render(true, false).lines().for_each(|line| session.note(line));
    } else if session.is_json() {
        return session.json(&summaries);
    } else {
        session.table(&table, "")?;
    }
    session.note(&super::plan::provider_firewall_advice(&summaries));
    for Summary { host, warnings, .. } in &summaries {
        for warning in warnings {
            session.warn(&format!("{host}: {warning}"));
        }
    }
    Ok(())
}

/// Installs Docker and Ekiden, and opens the ports. No host gets anything until the package has run on all.
/// `format_version` is that of the cluster, if it exists.
pub(crate) async fn install(
    session: &mut Session<'_>,
    plan: &[Assignment<'_>],
    format_version: Option<u32>,
) -> Result<()> {
    let uploads: Vec<_> = plan
        .iter()
        .filter_map(|new| Some(new.package?.send(new.host, false, format_version.filter(|_| new.roles.is_server))))
        .collect();
    if !uploads.is_empty() {
        session.note(&format!("sending the package to {}", text::count(uploads.len(), "host")));
        on_all(uploads).await.map_err(|error| error.detail("nothing was installed"))?;
    }
    session.note("installing packages and opening ports");
    on_all(plan.iter().map(Assignment::install)).await?;
    // A new host may have had no package lists when the plan was made.
    let query = Script::reading(&[script::FACTS]).then("restic_version");
    for host in plan.iter().map(|new| new.host).filter(|host| host.facts.restic.is_none()) {
        if let Some(warning) = warnings::old_restic(&host.ssh.run(&query).await?) {
            session.warn(&format!("{}: {warning}", host.ssh.target));
        }
    }
    Ok(())
}

/// Adds a server through `seed`, and waits until it votes.
pub(crate) async fn add_server(session: &mut Session<'_>, server: &Assignment<'_>, seed: &Seed<'_>) -> Result<()> {
    let mut script = Script::changing(&[script::SERVER, script::FIREWALL]);
    if !server.host.facts.is_server {
        session.note(&format!("adding a server on {}", server.name()));
        let token = seed.join_token(&["server"]).await?;
        script = server.open_ports(server.configure_server(script, &seed.settings().await?));
        script = script.call("join_server", [&seed.rpc_address, &token]);
    }
    server.host.ssh.run(&script.then("start_server")).await?;
    Inventory::wait(session, |inventory| inventory.server_problem(&server.address)).await.map(drop)
}

/// Removes the server at `address`, and waits until it has left.
pub(crate) async fn remove_server(session: &Session<'_>, id: u64, address: &str) -> Result<()> {
    inventory::wait_for(session, async || {
        match session.request_empty(Request::delete(format!("/v3/members/{id}"))).await {
            Err(error) if error.kind == Kind::NotFound => Ok(()),
            result => result,
        }
    })
    .await?;
    // A leader first hands over, and Raft needs the old server's vote until the removal is applied.
    Inventory::wait(session, |inventory| {
        let has_leader = inventory.members.iter().any(|member| member.status == "leading");
        (inventory.member(address).is_some() || !has_leader).then(|| format!("server {id} has not left the cluster"))
    })
    .await
    .map(drop)
}

/// Starts the agents and gateways, waits until they are connected, and approves the edges.
pub(crate) async fn add_nodes(session: &mut Session<'_>, plan: &[Assignment<'_>], seed: &Seed<'_>) -> Result<()> {
    session.note(&format!("starting {}", text::count(plan.len(), "node")));
    let servers = seed.rpc_addresses(&Inventory::wait(session, |_| None).await?);
    on_all(plan.iter().map(|node| node.start_node(seed, &servers))).await?;
    for node in plan {
        let name = node.name();
        let problem = |inventory: &Inventory| inventory.node_problem(name).or_else(|| inventory.gateway_problem(name));
        let inventory = match Inventory::wait(session, problem).await {
            Ok(inventory) => inventory,
            // Only the host knows why the servers reject it.
            Err(error) => {
                let logs = node.host.ssh.run(&Script::reading(&[script::FACTS]).then("node_logs")).await;
                return Err(logs.unwrap_or_default().lines().fold(error, Error::detail));
            }
        };
        if node.roles.is_edge && inventory.gateway(name).is_some_and(|gateway| gateway.awaits_approval) {
            session.request_empty(Request::put(format!("/v3/gateways/{name}/approval"), "")).await?;
            // The leader now closes the gateway's connection, to send the certificates on a new one.
            tokio::time::sleep(session.intervals().poll * 10).await;
            Inventory::wait(session, problem).await?;
        }
        session.note_toned("✓ ", Tone::Good, &format!("{name} is ready"));
    }
    Ok(())
}

/// Returns whether the leader adds and removes the edges' DNS records.
pub(crate) async fn manages_dns(session: &Session<'_>) -> bool {
    cluster_settings(session).await.edge_dns.is_some()
}

/// The settings only choose the advice, so the defaults stand in for them after a failure.
async fn cluster_settings(session: &Session<'_>) -> wire::v3::ClusterSettings {
    session.request(Request::get("/v3/settings")).await.unwrap_or_default().0
}

/// Prints the DNS records that send traffic to the edges of a plan, and warns of each public port that is closed there.
pub(crate) async fn print_dns_records(session: &mut Session<'_>, plan: &[Assignment<'_>]) {
    let edges = plan.iter().filter(|it| it.roles.is_edge);
    let addresses: Vec<Ipv4Addr> =
        edges.clone().filter_map(|it| network::public_address(&it.host.facts, it.host.ssh.address)).collect();
    let settings = cluster_settings(session).await;
    let (heading, names) = match (settings.edge_dns, settings.domain) {
        (Some(dns), _) => {
            ("the cluster adds these DNS records, and AAAA records only to names that have one:", dns.names)
        }
        (None, Some(domain)) => ("create these DNS records:", domain.dns_names),
        (None, None) => (
            "create these DNS records, with your own domain or the host names of your apps:",
            vec!["*.example.com".to_owned()],
        ),
    };
    if !addresses.is_empty() {
        session.note(heading);
    }
    let mut places = Vec::new();
    for address in addresses {
        for name in &names {
            session.note(&format!("  {name}.  A  {address}"));
        }
        places.extend(super::EDGE_PORTS.map(|port| (address.to_string(), port)));
    }
    for address in edges.filter_map(|edge| network::public_ipv6(&edge.host.facts)) {
        for name in &names {
            session.note(&format!("  {name}.  AAAA  {address}  ; not tested: check that your firewalls allow IPv6"));
        }
    }
    for closed in super::public_ports::closed(&places).await {
        session.note_toned("warning: ", Tone::Busy, &format!("{closed}; {}", super::public_ports::FIX));
    }
}

impl<'a> Assignment<'a> {
    /// Describes a host that keeps its roles.
    pub(crate) fn existing(machine: &Machine, host: &'a Host) -> Self {
        let roles = Roles { is_server: machine.member.is_some(), is_edge: machine.is_edge() };
        Self { host, address: machine.address.clone(), roles, attributes: BTreeMap::new(), package: None }
    }

    /// Plans a server on an existing node.
    pub(crate) fn promotion(machine: &Machine, host: &'a Host) -> Result<Self> {
        let roles = Roles { is_server: true, is_edge: machine.is_edge() };
        let problems = checks::problems(&host.facts, roles).into_iter();
        checks::refuse(problems.map(|problem| format!("{}: {problem}", host.ssh.target)).collect())?;
        Ok(Self { roles, ..Self::existing(machine, host) })
    }

    pub(crate) fn name(&self) -> &str {
        &self.host.facts.name
    }

    /// Returns the URL at which this machine reaches the host's API.
    pub(crate) fn url(&self) -> String {
        self.host.api_url(&self.address)
    }

    /// Fails if the host gets a server and keeps a binary that is too old for the cluster.
    pub(crate) async fn check_installed(&self, format_version: u32) -> Result<()> {
        if !self.roles.is_server || self.package.is_some() {
            return Ok(());
        }
        let script = Script::reading(&[script::PACKAGES]).call("check_format", ["ekiden", &format_version.to_string()]);
        self.host.ssh.run(&script).await.map(drop)
    }

    fn summary(&self) -> Summary {
        let host = self.host.ssh.target.to_string();
        let warnings = warnings::of(&self.host.facts, self.roles, self.location(), self.host.ssh.address);
        Summary { warnings, ..Summary::new(host, &self.host.facts, &self.address, self.roles, self.package.is_some()) }
    }

    pub(super) fn location(&self) -> Location<'_> {
        Location { address: &self.address, is_on_interface: self.host.facts.has_address(&self.address) }
    }

    pub(super) fn open_ports(&self, script: Script) -> Script {
        script.call("open_ports", self.roles.ports().iter().map(u16::to_string))
    }

    async fn install(&self) -> Result<()> {
        let mut script = Script::changing(&[script::PACKAGES, script::FIREWALL]).then("install_dependencies");
        if let Some(package) = self.package {
            script = package.install(script);
        }
        self.host.ssh.run(&self.open_ports(script)).await.map(drop)
    }

    /// Adds the calls that write the server's files.
    pub(crate) fn configure_server(&self, script: Script, settings: &ServerSettings) -> Script {
        let Host { ssh, facts } = self.host;
        let mut external = ssh.names();
        external.extend(network::public_address(facts, ssh.address).map(|address| address.to_string()));
        settings
            .put_files(script)
            .call("configure_server", [config::server(&settings.table, self.location(), &external)])
    }

    /// Returns the addresses for the DNS records of an edge, separated by commas.
    fn public_addresses(&self) -> Option<String> {
        let Host { ssh, facts } = self.host;
        let ipv4 = network::public_address(facts, ssh.address).filter(|_| self.roles.is_edge)?;
        Some(network::public_ipv6(facts).map_or_else(|| ipv4.to_string(), |ipv6| format!("{ipv4},{ipv6}")))
    }

    async fn start_node(&self, seed: &Seed<'_>, servers: &[String]) -> Result<()> {
        let mut script = Script::changing(&[script::NODE]);
        if !self.host.facts.is_node {
            let (location, mut attributes) = (self.location(), self.attributes.clone());
            attributes.insert(config::SSH_ATTRIBUTE.to_owned(), self.host.ssh.target.to_string());
            attributes.extend(self.public_addresses().map(|list| (wire::PUBLIC_IP_ATTRIBUTE.to_owned(), list)));
            let agent = config::agent(self.name(), &self.address, location.publish_address(), servers, attributes);
            let gateway =
                config::gateway(location, self.roles.is_edge, network::public_ipv6(&self.host.facts).is_some());
            script = script.call("configure_node", [&agent, &gateway, config::AGENT_DROP_IN]);
            script = script.call("join_node", [&seed.join_token(&["agent"]).await?, &seed.rpc_address]);
        }
        self.host.ssh.run(&script.then("start_node")).await.map(drop)
    }
}

impl ServerSettings {
    /// Adds scheduled backups of the cluster state, to the directory that `scripts/server.sh` creates.
    pub(crate) fn with_backups(&self) -> Self {
        let mut table = toml::toml! { backup = { directory = "/var/backups/ekiden" } };
        table.extend(self.table.clone());
        Self { table, files: self.files.clone() }
    }

    /// Adds the calls that write the files.
    pub(crate) fn put_files(&self, script: Script) -> Script {
        self.files.iter().fold(script, |script, (path, contents)| script.call("put_server_file", [path, contents]))
    }
}

/// A running server, through which other hosts join.
pub(crate) struct Seed<'a> {
    pub(crate) host: &'a Host,
    pub(crate) rpc_address: String,
}

impl<'a> Seed<'a> {
    /// Uses the server on `host`, which advertises `address`.
    pub(crate) fn new(host: &'a Host, address: &str) -> Self {
        Self { host, rpc_address: host.facts.rpc_address.clone().unwrap_or_else(|| format!("{address}:{RPC_PORT}")) }
    }

    /// Uses a server that has been running before this command.
    pub(crate) fn running(host: &'a Host) -> Self {
        Self::new(host, host.facts.advertised.as_deref().unwrap_or_default())
    }

    /// Runs `ekiden server join-token` with these arguments, and returns the token.
    pub(crate) async fn join_token(&self, arguments: &[&str]) -> Result<String> {
        self.host.ssh.run(&Script::reading(&[script::SERVER]).call("join_token", arguments)).await
    }

    /// Returns the RPC addresses of all servers, assuming that they use this one's port.
    pub(crate) fn rpc_addresses(&self, inventory: &Inventory) -> Vec<String> {
        let port = self.rpc_address.rsplit(':').next().unwrap_or_default();
        inventory.members.iter().map(|member| format!("{}:{port}", facts::host_of(&member.address))).collect()
    }

    async fn settings(&self) -> Result<ServerSettings> {
        let text = facts::decode(&self.host.read("/etc/ekiden/server.toml").await?).unwrap_or_default();
        let table: toml::Table = text.parse().map_err(|err: toml::de::Error| {
            Error::new(Kind::Invalid, format!("{}: invalid server.toml: {}", self.host.ssh.target, err.message()))
        })?;
        let mut files = Vec::new();
        for path in store::cluster_backup::named_files(&table) {
            let contents = self.host.read(path).await?;
            files.extend((!contents.is_empty()).then(|| (path.to_owned(), contents)));
        }
        Ok(ServerSettings { table, files })
    }
}
