//! The hosts of a running cluster, as its API reports them.

use super::config::SSH_ATTRIBUTE;
use super::facts::{Facts, host_of};
use super::host::Host;
use super::target::Target;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use clap::Args;
use std::time::{Duration, Instant};
use wire::v3;

/// How long a host may take to become healthy after a step.
const HEALTH_TIMEOUT: Duration = Duration::from_mins(2);

/// A server that lags by at most this many log entries has caught up.
const CAUGHT_UP_ENTRIES: u64 = 256;

/// The servers, nodes and gateways at one moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct Inventory {
    pub(crate) members: Vec<v3::Member>,
    pub(crate) nodes: Vec<v3::Node>,
    pub(crate) gateways: Vec<v3::Gateway>,
}

/// A host with its server, its node, or both.
#[derive(Clone, Debug)]
pub(crate) struct Machine {
    /// The name of its node, or else the address of its server.
    pub(crate) name: String,
    pub(crate) address: String,
    pub(crate) member: Option<v3::Member>,
    pub(crate) node: Option<v3::Node>,
    pub(crate) gateway: Option<v3::Gateway>,
}

/// Returns the format version that the cluster writes.
pub(crate) async fn format_version(session: &Session<'_>) -> Result<u32> {
    let (list, _) = session.request::<v3::MemberList>(Request::get("/v3/members")).await?;
    if let Some(format_version) = list.format_version {
        return Ok(format_version);
    }
    // Servers up to 0.4.0 report it only in a snapshot.
    let snapshot = session.download(&Request::get("/v3/snapshot")).await?;
    let invalid = |error| Error::new(Kind::Unexpected, format!("cannot read the cluster's format version: {error}"));
    Ok(snapshot_file::unpack(&snapshot).map_err(invalid)?.head.format_version)
}

/// Returns the name that a lost node had until another agent took it. The cluster then appends the node's ID.
pub(crate) fn former_name(node: &v3::Node) -> Option<&str> {
    let (name, id) = node.name.rsplit_once('.')?;
    (node.status == "lost" && id.len() == 16 && id.bytes().all(|digit| digit.is_ascii_hexdigit())).then_some(name)
}

impl Inventory {
    pub(crate) async fn fetch(session: &Session<'_>) -> Result<Self> {
        let (members, _) = session.request::<v3::MemberList>(Request::get("/v3/members")).await?;
        let (nodes, _) = session.request::<v3::NodeList>(Request::get("/v3/nodes")).await?;
        let gateways = session.request_optional::<v3::GatewayList>(Request::get("/v3/gateways")).await?;
        let gateways = gateways.map(|(list, _)| list.gateways).unwrap_or_default();
        Ok(Self { members: members.members, nodes: nodes.nodes, gateways })
    }

    /// Polls until `problem` finds none.
    pub(crate) async fn wait(session: &Session<'_>, problem: impl Fn(&Self) -> Option<String>) -> Result<Self> {
        wait_for(session, async || {
            let inventory = Self::fetch(session).await?;
            match problem(&inventory) {
                None => Ok(inventory),
                Some(found) => Err(Error::new(Kind::TimedOut, found).hint("see `ekiden cluster doctor`")),
            }
        })
        .await
    }

    /// Returns the nodes, and then the servers that run on no node.
    pub(crate) fn machines(&self) -> Vec<Machine> {
        // A new host may have the address of a lost one.
        let owns_address = |node: &v3::Node| {
            let is_taken = || self.nodes.iter().any(|other| other.address == node.address && other.status != "lost");
            node.status != "lost" || (former_name(node).is_none() && !is_taken())
        };
        let nodes = self.nodes.iter().map(|node| Machine {
            name: node.name.clone(),
            address: node.address.clone(),
            member: self.member(&node.address).filter(|_| owns_address(node)).cloned(),
            node: Some(node.clone()),
            gateway: self.gateway(&node.name).cloned(),
        });
        let is_dedicated = |member: &&v3::Member| {
            self.nodes.iter().all(|node| node.address != host_of(&member.address) || !owns_address(node))
        };
        let servers = self.members.iter().filter(is_dedicated).map(|member| {
            let address = host_of(&member.address).to_owned();
            Machine { name: address.clone(), address, member: Some(member.clone()), node: None, gateway: None }
        });
        nodes.chain(servers).collect()
    }

    /// Looks up a host by name.
    pub(crate) fn machine(&self, name: &str) -> Result<Machine> {
        self.machines().into_iter().find(|machine| machine.name == name).ok_or_else(|| {
            Error::new(Kind::NotFound, format!("node `{name}` not found")).hint("run `ekiden node list` to list them")
        })
    }

    pub(crate) fn member(&self, address: &str) -> Option<&v3::Member> {
        self.members.iter().find(|member| host_of(&member.address) == address)
    }

    pub(crate) fn node(&self, name: &str) -> Option<&v3::Node> {
        self.nodes.iter().find(|node| node.name == name)
    }

    pub(crate) fn gateway(&self, node: &str) -> Option<&v3::Gateway> {
        self.gateways.iter().find(|gateway| gateway.node == node)
    }

    /// Returns why the server at `address` does not count toward the quorum.
    pub(crate) fn server_problem(&self, address: &str) -> Option<String> {
        let problem = match self.member(address) {
            None => "has not joined".to_owned(),
            Some(v3::Member { state: None, reason, .. }) => {
                format!("is unreachable: {}", reason.as_deref().unwrap_or("no response"))
            }
            Some(member) if member.status == "leaderless" => "has no leader".to_owned(),
            Some(v3::Member { state: Some(state), .. })
                if state.role != "voter" || state.behind > CAUGHT_UP_ENTRIES =>
            {
                "has not caught up".to_owned()
            }
            Some(_) => return None,
        };
        Some(format!("the server at {address} {problem}"))
    }

    /// Returns why the server at `address` cannot stop now: another one is not healthy.
    pub(crate) fn other_server_problem(&self, address: &str) -> Option<String> {
        let mut others = self.members.iter().map(|member| host_of(&member.address)).filter(|other| *other != address);
        others.find_map(|other| self.server_problem(other))
    }

    /// Returns why a node cannot run instances.
    pub(crate) fn node_problem(&self, name: &str) -> Option<String> {
        let Some(node) = self.node(name) else { return Some(format!("node {name} has not registered")) };
        let reason = node.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
        let is_working = matches!(node.status.as_str(), "ready" | "cordoned" | "draining");
        (!is_working).then(|| format!("node {name} is {}{reason}", node.status))
    }

    /// Returns why a node's gateway gets no routing table.
    pub(crate) fn gateway_problem(&self, node: &str) -> Option<String> {
        let is_connected = self.gateway(node).is_some_and(|gateway| gateway.connected);
        (!is_connected).then(|| format!("the gateway of {node} is not connected"))
    }
}

impl Machine {
    pub(crate) fn is_leader(&self) -> bool {
        self.member.as_ref().is_some_and(|member| member.status == "leading")
    }

    /// Returns whether its agent responds.
    pub(crate) fn is_ready(&self) -> bool {
        self.node.as_ref().is_some_and(|node| !matches!(node.status.as_str(), "lost" | "silent"))
    }

    /// Returns whether its node has no instances.
    pub(crate) fn is_empty(&self) -> bool {
        self.node.as_ref().is_none_or(|node| node.n_instances == 0)
    }

    /// Returns whether it was set up over SSH. A node from user data was not, and may be terminated at any time.
    pub(crate) fn is_managed(&self) -> bool {
        self.node.as_ref().is_some_and(|node| node.attributes.contains_key(SSH_ATTRIBUTE))
    }

    pub(crate) fn is_edge(&self) -> bool {
        self.gateway.as_ref().is_some_and(|gateway| gateway.edge)
    }

    /// Returns whether `facts` describe this host. An SSH alias or a private address may lead to another cluster's.
    pub(crate) fn matches(&self, facts: &Facts) -> bool {
        let Some(node) = &self.node else {
            return facts.is_server && facts.rpc_address.as_deref().map(host_of) == Some(&self.address);
        };
        let ids = node.versions.get("docker-id").zip(facts.docker_id.as_ref());
        facts.name == node.name && ids.is_none_or(|(reported, found)| reported == found)
    }

    /// Fails unless `host` is this one, and has joined.
    pub(crate) fn verify(&self, host: &Host) -> Result<()> {
        if host.facts.has_joined() && self.matches(&host.facts) {
            return Ok(());
        }
        let what = format!("{} is not the host of {}; nothing was changed", host.ssh.target, self.name);
        Err(Error::new(Kind::Invalid, what).hint(self.ssh_hint()))
    }

    /// Connects to this host.
    pub(crate) async fn survey(&self, session: &mut Session<'_>, access: &SshOptions) -> Result<Host> {
        let host = Host::survey(session, &access.target(self)?).await.map_err(|error| error.detail(self.ssh_hint()))?;
        self.verify(&host)?;
        Ok(host)
    }

    fn ssh_hint(&self) -> String {
        format!("to reach it another way, pass `--ssh {}=USER@HOST`", text::shell_word(&self.name))
    }
}

/// The option that says how to reach the cluster's hosts.
#[derive(Clone, Debug, Args)]
pub(crate) struct SshOptions {
    /// How to reach a node [default: its `ssh` attribute, or else its address]
    #[arg(long = "ssh", value_name = "NODE=USER@HOST", value_parser = parse_override)]
    overrides: Vec<(String, Target)>,
}

fn parse_override(text: &str) -> Result<(String, Target), String> {
    let (name, target) = text.split_once('=').ok_or("expected NODE=USER@HOST")?;
    Ok((name.to_owned(), target.parse()?))
}

impl SshOptions {
    pub(crate) fn target(&self, machine: &Machine) -> Result<Target> {
        if let Some((_, target)) = self.overrides.iter().find(|(name, _)| *name == machine.name) {
            return Ok(target.clone());
        }
        let recorded = machine.node.as_ref().and_then(|node| node.attributes.get(SSH_ATTRIBUTE));
        let parsed = recorded.unwrap_or(&machine.address).parse();
        parsed.map_err(|why: String| Error::new(Kind::Invalid, why).hint(machine.ssh_hint()))
    }

    /// Connects to a server through which `new` hosts can join. A server without a node has no `ssh` attribute, and its
    /// address may be private, so the host of the API's URL is tried too, with the login of the new hosts.
    pub(crate) async fn seed_for(&self, session: &mut Session<'_>, machines: &[Machine], new: &[Host]) -> Result<Host> {
        let error = match self.any_server(session, machines).await {
            Err(error) if self.overrides.is_empty() => error,
            result => return result,
        };
        let url = session.server()?.parse::<hyper::Uri>().unwrap_or_default();
        let api_host = url.host().unwrap_or_default().to_owned();
        let named = new.iter().find(|host| host.ssh.names().contains(&api_host)).map(|host| host.ssh.target.clone());
        let unmanaged: Vec<&Machine> =
            machines.iter().filter(|machine| machine.member.is_some() && !machine.is_managed()).collect();
        if let Some(target) = named.or_else(|| new.first()?.ssh.target.on(&api_host)).filter(|_| !unmanaged.is_empty())
            && let Ok(host) = Host::survey(session, &target).await
            && unmanaged.iter().any(|machine| machine.verify(&host).is_ok())
        {
            return Ok(host);
        }
        Err(error)
    }

    /// Connects to the first of these servers that responds.
    pub(crate) async fn any_server(&self, session: &mut Session<'_>, machines: &[Machine]) -> Result<Host> {
        let mut result = Err(Error::new(Kind::Unreachable, "no server is running"));
        for machine in machines.iter().filter(|machine| machine.member.as_ref().is_some_and(|it| it.state.is_some())) {
            result = machine.survey(session, self).await;
            if result.is_ok() {
                break;
            }
        }
        result
    }
}

/// Repeats an attempt while the servers are unavailable or it fails with [`Kind::TimedOut`], for up to two minutes.
pub(crate) async fn wait_for<T>(session: &Session<'_>, attempt: impl AsyncFn() -> Result<T>) -> Result<T> {
    let begun = Instant::now();
    loop {
        match attempt().await {
            Err(Error { kind: Kind::TimedOut | Kind::Unreachable | Kind::Temporary, .. })
                if begun.elapsed() < HEALTH_TIMEOUT => {}
            result => return result,
        }
        tokio::time::sleep(session.intervals().poll * 3).await;
    }
}

/// Fails unless the user is an admin of the whole cluster, before a command changes hosts that it could not finish.
pub(crate) async fn require_admin(session: &Session<'_>) -> Result<()> {
    let (user, _) = session.request::<v3::Session>(Request::get("/v3/session")).await?;
    if !user.needs_token || (user.role.as_deref() == Some("admin") && user.scope.as_deref() == Some("/")) {
        return Ok(());
    }
    Err(Error::new(Kind::Denied, "this command needs the admin role on /").hint("see `ekiden auth whoami`"))
}

#[cfg(test)]
impl Inventory {
    /// Returns a healthy cluster. Node `a` has the address `a.internal`, and the first server leads.
    pub(crate) fn of(servers: &[&str], nodes: &[&str]) -> Self {
        let member = |(index, name): (usize, &&str)| v3::Member {
            address: format!("{name}.internal:8080"),
            id: Some(index as u64 + 1),
            status: if index == 0 { "leading" } else { "following" }.to_owned(),
            reason: None,
            state: Some(v3::MemberState { role: "voter".to_owned(), ..v3::MemberState::default() }),
        };
        let node = |name: &&str| {
            let resources = serde_json::json!({ "cpus": 0, "mem": 0, "disk": 0 });
            let node = serde_json::json!({
                "name": name, "address": format!("{name}.internal"), "status": "ready", "capacity": resources,
                "used": resources, "ports": { "first": 1, "last": 2 }, "usedPorts": 0, "attributes": {}, "versions": {},
                "nInstances": 0,
            });
            serde_json::from_value(node).unwrap()
        };
        Self {
            members: servers.iter().enumerate().map(member).collect(),
            nodes: nodes.iter().map(node).collect(),
            gateways: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pairs_servers_with_their_nodes() {
        let machines = Inventory::of(&["a", "s"], &["a", "b"]).machines();
        let found: Vec<_> =
            machines.iter().map(|it| (it.name.as_str(), it.member.is_some(), it.node.is_some())).collect();
        assert_eq!(found, [("a", true, true), ("b", false, true), ("s.internal", true, false)]);
    }

    #[test]
    fn server_counts_only_as_a_voter_that_has_caught_up() {
        let changes: [fn(&mut v3::Member); 4] = [
            |member| member.state = None,
            |member| member.status = "leaderless".to_owned(),
            |member| member.state.as_mut().unwrap().role = "learner".to_owned(),
            |member| member.state.as_mut().unwrap().behind = 1_000,
        ];
        for change in changes {
            let mut inventory = Inventory::of(&["a"], &[]);
            assert_eq!(inventory.server_problem("a.internal"), None);
            change(&mut inventory.members[0]);
            assert!(inventory.server_problem("a.internal").is_some());
        }
    }

    #[test]
    fn host_of_the_same_name_in_another_cluster_does_not_match() {
        let mut inventory = Inventory::of(&[], &["a"]);
        inventory.nodes[0].versions.insert("docker-id".to_owned(), "ours".to_owned());
        let machine = inventory.machine("a").unwrap();
        assert!(machine.matches(&Facts::debian("a", "docker_id=ours")));
        assert!(!machine.matches(&Facts::debian("a", "docker_id=theirs")));
        assert!(!machine.matches(&Facts::debian("b", "docker_id=ours")));
    }

    #[test]
    fn node_cannot_inject_ssh_options() {
        let mut inventory = Inventory::of(&[], &["a"]);
        inventory.nodes[0].attributes.insert(SSH_ATTRIBUTE.to_owned(), "-oProxyCommand=id".to_owned());
        let machine = inventory.machine("a").unwrap();
        assert!(SshOptions { overrides: Vec::new() }.target(&machine).is_err());
        let overridden = SshOptions { overrides: vec![parse_override("a=me@jump").unwrap()] };
        assert_eq!(overridden.target(&machine).unwrap().to_string(), "me@jump");
    }
}
