//! Starts the hosts' Consul agents, and points Ekiden at them. Every step can be repeated.

use super::credentials::Credentials;
use super::files::{self, Member};
use super::{Consul, DNS_PORT, SETUP_FILE, TOKEN_FILE};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::hosts::facts::{self, host_of};
use crate::hosts::host::{Host, on_all};
use crate::hosts::inventory::{Inventory, wait_for};
use crate::hosts::script::{self, Script};
use crate::hosts::setup::Assignment;
use crate::output::table::Tone;
use crate::text;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

const UNIT: &str = include_str!("../../../../../deploy/systemd/ekiden-consul.service");

/// Has the settings that only a first start needs, so a change of them restarts no agent.
const JOIN_FILE: &str = "ekiden-join.json";

/// How the agents find their datacenter, if it is the cluster's own.
#[derive(Clone, Copy)]
pub(crate) enum Start<'a> {
    /// The hosts include all servers, which form the datacenter unless it exists.
    Bootstrap,
    /// It exists, and this host has one of its servers.
    Join(&'a Host),
}

impl Consul {
    /// Sets up Consul on hosts whose nodes run.
    pub(crate) async fn set_up(
        &self,
        session: &mut Session<'_>,
        plan: &[Assignment<'_>],
        start: Start<'_>,
    ) -> Result<()> {
        let Some(first) = plan.first() else { return Ok(()) };
        session.note(&format!("setting up Consul on {}", text::count(plan.len(), "host")));
        let mut install = Script::changing(&[script::PACKAGES, script::CONSUL]).then("install_curl");
        if !matches!(self, Self::Running { .. }) {
            install = install.then("install_consul");
        }
        on_all(plan.iter().map(|new| new.host.ssh.run(&install))).await?;
        if let Self::Installed(credentials) = self {
            // A repeated command must find the credentials that an agent has started with.
            self.store(plan).await?;
            if let Start::Join(seed) = start {
                forget_lost_members(credentials, seed, plan).await?;
            }
        }
        self.start_agents(session, plan, start).await?;
        if let Self::Installed(credentials) = self {
            wait_for(session, async || check_voters(credentials, first.host, plan).await.map_err(while_starting))
                .await?;
            wait_for(session, async || create_tokens(credentials, first.host).await.map_err(while_starting)).await?;
        }
        for new in plan {
            wait_for(session, async || self.check_agent(new.host).await).await?;
        }
        self.store(plan).await?;
        for new in plan {
            self.configure_ekiden(session, new).await?;
            session.note_toned("✓ ", Tone::Good, &format!("{} registers apps in Consul", new.name()));
        }
        Ok(())
    }

    /// Says how apps get into Consul, and how to look one up.
    pub(crate) fn print_usage(&self, session: &mut Session<'_>, plan: &[Assignment<'_>]) {
        session.note("a deploy now publishes an app's first port in the private network, unless the app is protected");
        if let (Self::Installed(_), Some(Assignment { address, .. })) = (self, plan.first()) {
            session.note(&format!(
                "to find /shop/web there, run `dig @{address} -p {DNS_PORT} web-shop.service.consul SRV`"
            ));
        }
    }

    async fn store(&self, plan: &[Assignment<'_>]) -> Result<()> {
        let script = Script::changing(&[]).call("put", ["640", "root:ekiden", SETUP_FILE, &json!(self).to_string()]);
        on_all(plan.iter().filter(|new| new.roles.is_server).map(|new| new.host.ssh.run(&script))).await.map(drop)
    }

    /// Starts one agent at a time, because a changed one restarts.
    async fn start_agents(&self, session: &Session<'_>, plan: &[Assignment<'_>], start: Start<'_>) -> Result<()> {
        let inventory = Inventory::wait(session, |_| None).await?;
        let servers: Vec<&str> = inventory.members.iter().map(|member| host_of(&member.address)).collect();
        for new in plan {
            let is_server = new.roles.is_server;
            let Some(mut files) = self.agent_files(Member { name: new.name(), address: &new.address, is_server })
            else {
                continue;
            };
            let checksum = STANDARD.encode(Sha256::digest(json!([&files, UNIT]).to_string()));
            if matches!(self, Self::Installed(_)) {
                let n_founders = (is_server && matches!(start, Start::Bootstrap)).then_some(servers.len());
                files.insert(JOIN_FILE.to_owned(), files::joining(&servers, n_founders));
            }
            let script =
                Script::changing(&[script::FIREWALL, script::CONSUL]).call("forget_consul_files", files.keys());
            let script = files.iter().fold(script, |script, (name, text)| script.call("put_consul_file", [name, text]));
            let ports = self.ports(is_server).join(" ");
            let script = new.open_ports(script.call("put", ["644", "root:root", "/etc/ekiden/consul-ports", &ports]));
            new.host.ssh.run(&script.call("start_consul", [&checksum, UNIT])).await?;
        }
        Ok(())
    }

    /// Fails unless the host's agent accepts the token and reaches a leader.
    async fn check_agent(&self, host: &Host) -> Result<()> {
        let token = self.token().unwrap_or_default();
        let checked = async {
            request(host, token, "GET", "agent/self", &Value::Null).await?;
            request(host, token, "GET", "catalog/nodes", &Value::Null).await.map(drop)
        };
        checked.await.map_err(|error| match error.kind {
            Kind::Denied if !matches!(self, Self::Installed(_)) => {
                error.hint("pass a token with service:write, node:write and agent:read to --consul-token-file")
            }
            _ => while_starting(error),
        })
    }

    /// Restarts the host's agent and server, each only if its file or the token has changed.
    async fn configure_ekiden(&self, session: &Session<'_>, new: &Assignment<'_>) -> Result<()> {
        let read = async |path: &str| Ok::<_, Error>(facts::decode(&new.host.read(path).await?).unwrap_or_default());
        let stored_token = read(TOKEN_FILE).await?;
        let new_token = self.token().filter(|token| *token != stored_token);
        let mut script = Script::changing(&[script::CONSUL]);
        if let Some(token) = new_token {
            script = script.call("put", ["640", "root:ekiden", TOKEN_FILE, token]);
        }
        // A planned server that has not joined gets its file from another one.
        let has_server = Inventory::wait(session, |_| None).await?.member(&new.address).is_some();
        for role in ["agent"].into_iter().chain(has_server.then_some("server")) {
            let path = format!("/etc/ekiden/{role}.toml");
            let config = read(&path).await?;
            let edited = self.with_section(&config, role == "server").ok_or_else(|| {
                Error::new(Kind::Invalid, format!("{}: cannot add keys to [consul] in {path}", new.host.ssh.target))
                    .hint("write its Consul settings under a line `[consul]`")
            })?;
            if edited == config && new_token.is_none() {
                continue;
            }
            if role == "server" {
                Inventory::wait(session, |inventory| inventory.other_server_problem(&new.address)).await?;
            }
            script = script.call("reconfigure", [role, &edited]);
        }
        new.host.ssh.run(&script).await?;
        Inventory::wait(session, |inventory| {
            inventory.node_problem(new.name()).or_else(|| inventory.server_problem(&new.address).filter(|_| has_server))
        })
        .await
        .map(drop)
    }
}

/// Frees the names of the hosts that replace lost ones, and removes their servers from Consul's quorum.
async fn forget_lost_members(credentials: &Credentials, seed: &Host, plan: &[Assignment<'_>]) -> Result<()> {
    let token = &credentials.management_token;
    let members = request(seed, token, "GET", "agent/members", &Value::Null).await?;
    let is_member = |name: &str| members.as_array().into_iter().flatten().any(|member| member["Name"] == name);
    for new in plan.iter().filter(|new| !new.host.facts.has_consul && is_member(new.name())) {
        request(seed, token, "PUT", &format!("agent/force-leave/{}?prune", new.name()), &Value::Null).await?;
    }
    Ok(())
}

/// Fails unless every planned server votes.
async fn check_voters(credentials: &Credentials, host: &Host, plan: &[Assignment<'_>]) -> Result<()> {
    let raft = request(host, &credentials.management_token, "GET", "operator/raft/configuration", &Value::Null).await?;
    let peers = raft["Servers"].as_array().map_or(&[][..], Vec::as_slice);
    let votes = |name: &str| peers.iter().any(|peer| peer["Node"] == name && peer["Voter"] == true);
    match plan.iter().find(|new| new.roles.is_server && !votes(new.name())) {
        Some(new) => Err(not_ready(new.host, "its Consul server has not joined the others")),
        None => Ok(()),
    }
}

async fn create_tokens(credentials: &Credentials, host: &Host) -> Result<()> {
    let manage = async |method, path, body| request(host, &credentials.management_token, method, path, &body).await;
    let (policies, tokens) =
        (manage("GET", "acl/policies", Value::Null).await?, manage("GET", "acl/tokens", Value::Null).await?);
    let has = |list: &Value, key: &str, name: &str| list.as_array().into_iter().flatten().any(|item| item[key] == name);
    for (secret, name, rules) in credentials.tokens() {
        if !has(&policies, "Name", name) {
            manage("PUT", "acl/policy", json!({ "Name": name, "Rules": rules })).await?;
        }
        if !has(&tokens, "Description", name) {
            let token = json!({ "SecretID": secret, "Description": name, "Policies": [{ "Name": name }] });
            manage("PUT", "acl/token", token).await?;
        }
    }
    Ok(())
}

/// Sends a request to a host's agent.
async fn request(host: &Host, token: &str, method: &str, path: &str, body: &Value) -> Result<Value> {
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let script = Script::reading(&[script::CONSUL]).call("consul_request", [method, path, token, &body]);
    let printed = host.ssh.run(&script).await?;
    match printed.trim_end().rsplit_once('\n').unwrap_or(("", printed.trim())) {
        (response, "200") => Ok(serde_json::from_str(response).unwrap_or_default()),
        (response, "403") => {
            Err(Error::new(Kind::Denied, format!("{}: Consul rejects the token: {}", host.ssh.target, response.trim())))
        }
        (_, "000") => Err(not_ready(host, "its Consul agent does not respond at http://127.0.0.1:8500")),
        (response, status) => {
            Err(not_ready(host, &format!("Consul responds with status {status}: {}", response.trim())))
        }
    }
}

/// A new datacenter rejects every token until its leader has created them, and agents cache that for a while.
fn while_starting(error: Error) -> Error {
    if error.kind == Kind::Denied { Error { kind: Kind::Temporary, ..error } } else { error }
}

fn not_ready(host: &Host, why: &str) -> Error {
    let hint = "see `journalctl -u ekiden-consul` there, and allow TCP 8300, and TCP and UDP 8301, between the hosts";
    Error::new(Kind::Temporary, format!("{}: {why}", host.ssh.target)).hint(hint)
}
