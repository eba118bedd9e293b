//! `ekiden auth policy set`.

use super::path;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::Result;
use crate::text;
use clap::Args;
use wire::v2::Number;
use wire::v3;

/// Set the restrictions and quotas for a group's apps. Replaces the existing policy, and allows anything that you do
/// not restrict.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Set {
    /// The group, including its subgroups, such as pay, or / for all apps
    #[arg(value_parser = text::id)]
    id: String,
    /// Allow images from this registry; repeatable
    #[arg(long = "registry", value_name = "HOST")]
    registries: Option<Vec<String>>,
    /// Require a known digest for every image
    #[arg(long)]
    digests: bool,
    /// Allow this network: host, bridge or a Docker network's name; repeatable
    #[arg(long = "network", value_name = "NAME")]
    networks: Option<Vec<String>>,
    /// Allow this Docker parameter, such as cap-add=NET_ADMIN; repeatable, and `none` allows none
    #[arg(long = "parameter", value_name = "OPTION")]
    parameters: Option<Vec<String>>,
    /// Forbid containers that run as root
    #[arg(long)]
    no_root: bool,
    /// Allow host volumes under this directory; repeatable, and `none` allows none
    #[arg(long = "host-volume", value_name = "DIR")]
    host_volumes: Option<Vec<String>>,
    /// Accept calls to service addresses only from the group and from previews based on it
    #[arg(long)]
    isolated: bool,
    /// Accept calls from this group too; repeatable
    #[arg(long, value_name = "GROUP", requires = "isolated")]
    allow_from: Vec<String>,
    /// Allow routes only for these domains and their subdomains; comma-separated, and `none` allows none
    #[arg(long, alias = "domain", value_delimiter = ',', value_name = "DOMAIN")]
    domains: Option<Vec<String>>,
    /// The maximum total number of instances
    #[arg(long, value_name = "N")]
    instances: Option<u64>,
    /// The maximum total number of CPUs
    #[arg(long, value_name = "N")]
    cpus: Option<f64>,
    /// The maximum total memory, in MiB
    #[arg(long, value_name = "MIB")]
    mem: Option<f64>,
    /// The maximum total disk space, in MiB
    #[arg(long, value_name = "MIB")]
    disk: Option<f64>,
    /// The maximum number of environments, such as previews, per user
    #[arg(long, alias = "environments-each", value_name = "N")]
    max_environments_per_user: Option<u64>,
    /// The monthly budget, in the currency of the nodes' prices; alerts at 80% and when the forecast exceeds it
    #[arg(long, value_name = "AMOUNT", value_parser = amount)]
    budget: Option<f64>,
    /// Reject changes that raise the cost beyond the budget; never stops an instance
    #[arg(long, requires = "budget")]
    enforce: bool,
}

const AFTER_HELP: &str = "\
Running apps are not affected. An app must comply with the policy the next time it is changed. Scaling that leaves \
its containers unchanged is always allowed, within the quota.

`--isolated` applies to new connections immediately. Restart the group's apps to move their containers to a network of \
their own.";

/// Parses an amount of money. JSON has no infinity or NaN, so the server would see them as no budget.
fn amount(typed: &str) -> Result<f64, String> {
    let amount = typed.parse::<f64>().ok().filter(|it| it.is_finite() && *it > 0.0);
    amount.ok_or_else(|| "expected a positive number without a currency, such as 300".to_owned())
}

impl Set {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let list = |it: &Option<Vec<String>>| {
            it.as_ref().map(|it| it.iter().filter(|it| *it != "none").cloned().collect::<Vec<_>>())
        };
        let policy = v3::RunPolicy {
            registries: self.registries.clone(),
            digests: self.digests,
            networks: self.networks.clone(),
            parameters: list(&self.parameters),
            no_root: self.no_root,
            host_volumes: list(&self.host_volumes),
            isolated: self.isolated,
            allow_from: self.allow_from.clone(),
            domains: list(&self.domains),
            budget: self.budget.map(Number),
            enforce_budget: self.enforce,
            quota: v3::Quota {
                instances: self.instances,
                cpus: self.cpus.map(Number),
                mem: self.mem.map(Number),
                disk: self.disk.map(Number),
                environments_per_user: self.max_environments_per_user,
            },
            ..v3::RunPolicy::default()
        };
        let request = Request::put(path(&self.id), serde_json::json!(policy).to_string());
        let (policy, _) = session.request::<v3::RunPolicy>(request).await?;
        session.note(&format!("{}  run policy set", policy.path));
        change::done(session, "set")
    }
}
