//! Forms a cluster around its first server, for `cluster create` and `cluster restore`.

use super::context::{self, Selection};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::hosts::API_PORT;
use crate::hosts::facts::Facts;
use crate::hosts::host::{Host, on_all};
use crate::hosts::inventory::Inventory;
use crate::hosts::plan::{self, Roles};
use crate::hosts::script::{self, Script};
use crate::hosts::setup::{self, Assignment, Seed};

/// Identifies a set of hosts, however they were named on the command line.
pub(super) fn sorted_names(hosts: &[Host]) -> String {
    let mut names: Vec<&str> = hosts.iter().map(|host| host.facts.name.as_str()).collect();
    names.sort_unstable();
    names.join(" ")
}

/// Returns the host on which an earlier run for the same hosts has started the cluster.
pub(super) fn of_earlier_run(hosts: &[Host]) -> Option<&Host> {
    let names = sorted_names(hosts);
    hosts.iter().find(|host| host.facts.is_server && host.facts.created_from.as_ref() == Some(&names))
}

/// Makes every host an edge, and up to three of them servers.
pub(super) fn roles(hosts: &[Host]) -> Vec<Roles> {
    let facts: Vec<&Facts> = hosts.iter().map(|host| &host.facts).collect();
    let servers = plan::choose_servers(&facts, plan::wanted_servers(hosts.len()));
    servers.into_iter().map(|is_server| Roles { is_server, is_edge: true }).collect()
}

/// Returns the assignment of the first server. `earlier` is the result of [`of_earlier_run`].
pub(super) fn choose<'a, 'h>(plan: &'a [Assignment<'h>], earlier: Option<&Host>) -> &'a Assignment<'h> {
    plan.iter().find(|new| earlier.is_some_and(|host| host.facts.name == new.name())).unwrap_or(&plan[0])
}

/// Starts the first server, whose data directory is ready, and connects the session to it with this context.
pub(super) async fn start(
    session: &mut Session<'_>,
    context: (&str, Selection),
    plan: &[Assignment<'_>],
    first: &Assignment<'_>,
) -> Result<()> {
    // The quorum may need servers that an earlier run has added.
    let start = Script::changing(&[script::SERVER]).then("start_server");
    let servers = plan.iter().filter(|new| new.host.facts.is_server || new.name() == first.name());
    on_all(servers.map(|new| new.host.ssh.run(&start))).await?;
    let urls: Vec<String> = plan.iter().filter(|new| new.roles.is_server).map(Assignment::url).collect();
    context::log_in(session, context, &urls, first.host).await?;
    let pings = session.ping().await?;
    if let Some((url, Some(why))) = pings.first().filter(|_| pings.iter().all(|(_, error)| error.is_some())) {
        let address = first.host.ssh.target.command();
        return Err(Error::new(Kind::Unreachable, format!("the server runs, but {url} is unreachable: {why}"))
            .detail(format!("behind a jump host, run `{address} -N -L 8080:localhost:{API_PORT}`"))
            .detail("and add `--url https://localhost:8080` to this command")
            .hint(format!("allow TCP port {API_PORT} in your provider's firewall")));
    }
    Inventory::wait(session, |inventory| inventory.server_problem(&first.address)).await.map(drop)
}

/// Adds the other servers, and all nodes.
pub(super) async fn join_others(
    session: &mut Session<'_>,
    plan: &[Assignment<'_>],
    first: &Assignment<'_>,
) -> Result<()> {
    let seed = Seed::new(first.host, &first.address);
    for server in plan.iter().filter(|new| new.roles.is_server && new.name() != first.name()) {
        setup::add_server(session, server, &seed).await?;
    }
    setup::add_nodes(session, plan, &seed).await
}
