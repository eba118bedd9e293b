//! `ekiden node add --cloud-init`.

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::hosts::config::{self, Location};
use crate::hosts::consul::Consul;
use crate::hosts::host;
use crate::hosts::inventory::{Inventory, SshOptions};
use crate::hosts::package::Package;
use crate::hosts::plan::Roles;
use crate::hosts::script::{self, Script};
use crate::hosts::setup::Seed;
use std::time::Duration;

const DEFAULT_TTL: Duration = Duration::from_hours(90 * 24);

/// Where a server keeps the hashes of its join tokens.
const TOKEN_DIR: &str = "/var/lib/ekiden/server/identity/invitations";

/// Creates a reusable join token that every server accepts, and prints the user data.
pub(super) async fn print(
    session: &mut Session<'_>,
    inventory: &Inventory,
    access: &SshOptions,
    packages: &[Package],
    ttl: Option<Duration>,
    allows_metadata: bool,
) -> Result<()> {
    let Some(install) = installation(packages) else {
        return Err(Error::new(Kind::Usage, "new hosts download the package, so --package must be one URL")
            .hint("upload the package where they can reach it, and pass `--package URL --package-sha256 HEX`"));
    };
    let install = if allows_metadata { install } else { install.then("block_metadata") };
    let mut servers = Vec::new();
    for machine in inventory.machines().iter().filter(|machine| machine.member.is_some()) {
        servers.push(machine.survey(session, access).await.map_err(host::unchanged)?);
    }
    let (first, others) = servers.split_first().ok_or_else(|| Error::new(Kind::Unreachable, "no server is running"))?;
    let (seed, ttl) = (Seed::running(first), ttl.unwrap_or(DEFAULT_TTL));
    let token = seed.join_token(&["agent", "--reusable", "--ttl", &format!("{}s", ttl.as_secs())]).await?;
    let id = token.split('.').nth(1).unwrap_or_default();
    let record = first.read(&format!("{TOKEN_DIR}/{id}")).await?;
    let share = Script::changing(&[script::SERVER]).call("put_join_token", [&format!("{TOKEN_DIR}/{id}"), &record]);
    host::on_all(others.iter().map(|server| server.ssh.run(&share))).await?;
    session.data(&user_data(install, &token, &seed.rpc_addresses(inventory)))?;
    let expiry = wire::time::format_seconds(session.now_ms() / 1000 + ttl.as_secs());
    session.note(&format!("keep this secret: until {expiry}, it lets any host that reaches a server join as a node"));
    session.note(&format!("to revoke it, run `ekiden server join-token revoke {id}` on each server"));
    if Consul::stored_on(first).await?.is_some() {
        session.warn("these hosts get no Consul agent; run `ekiden node add USER@HOST` for each, to register its apps");
    }
    Ok(())
}

/// Returns the calls that install the only package, if it has a URL.
fn installation(packages: &[Package]) -> Option<Script> {
    let [package] = packages else { return None };
    let script =
        package.download(Script::changing(&[script::PACKAGES, script::FIREWALL, script::METADATA, script::NODE]))?;
    Some(package.install(script.then("install_dependencies")))
}

fn user_data(install: Script, token: &str, servers: &[String]) -> String {
    let roles = Roles { is_server: false, is_edge: false };
    let agent = config::agent("@NAME@", "@ADDRESS@", "@PUBLISH@", servers, None);
    let gateway = config::gateway(Location { address: "@ADDRESS@", is_on_interface: true }, roles.is_edge, false);
    let arguments =
        [token, &agent, &gateway, config::AGENT_DROP_IN].into_iter().chain(servers.iter().map(String::as_str));
    let script = install.call("open_ports", roles.ports().iter().map(u16::to_string)).call("boot_node", arguments);
    format!("#!/bin/sh\n# Adds this host to an Ekiden cluster. It contains a join token.\n{}", script.text())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fits_the_smallest_limit_of_a_cloud() {
        let install = installation(&[Package::at_url("https://files.example/ekiden_amd64.deb", &"0".repeat(64))]);
        let text = user_data(install.unwrap(), &"0".repeat(114), &vec!["10.100.100.100:4800".to_owned(); 7]);
        assert!(text.starts_with("#!/bin/sh\n") && text.len() < 16 * 1024, "{} bytes", text.len());
    }
}
