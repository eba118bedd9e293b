//! `ekiden auth policy`: the permissions and quotas of a group's apps.

mod list;
mod rm;
mod set;
mod show;

use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Subcommand;
use wire::v2::Number;
use wire::v3;

/// The subcommands of `ekiden auth policy`.
#[derive(Clone, Debug, Subcommand)]
pub enum Policy {
    /// Set a group's run policy
    Set(Box<set::Set>),
    /// List run policies and their quota usage
    #[command(alias = "ls")]
    List(list::List),
    /// Show a group's run policy
    Show(show::Show),
    /// Remove a group's run policy; those of its parent groups still apply
    #[command(alias = "remove")]
    Rm(rm::Rm),
}

impl Policy {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        match self {
            Self::Set(it) => it.run(session).await,
            Self::List(_) => list::List::run(session).await,
            Self::Show(it) => it.run(session).await,
            Self::Rm(it) => it.run(session).await,
        }
    }
}

/// Returns the API path of a run policy.
fn path(id: &str) -> String {
    format!("/v3/policies{}", text::app_id(id))
}

/// Lists a policy's rules, and its quotas with their usage.
fn rules(it: &v3::RunPolicy) -> Vec<(&'static str, String)> {
    let list =
        |it: &Option<Vec<String>>| it.as_ref().map(|it| if it.is_empty() { "none".to_owned() } else { it.join(", ") });
    let used = it.used.unwrap_or_default();
    let amount = |quota: Option<Number>, used: Option<Number>, unit: &str| {
        Some(format!("{} of {}{unit}", used.unwrap_or_default().0, quota?.0))
    };
    let count = |it: Option<u64>| it.map(|it| Number(it as f64));
    let rules = [
        ("registries", list(&it.registries)),
        ("digests", it.digests.then(|| "required".to_owned())),
        ("networks", list(&it.networks)),
        ("parameters", list(&it.parameters)),
        ("root", it.no_root.then(|| "not allowed".to_owned())),
        ("host volumes", list(&it.host_volumes)),
        ("isolated", it.isolated.then(|| "yes".to_owned())),
        ("calls allowed from", (!it.allow_from.is_empty()).then(|| it.allow_from.join(", "))),
        ("domains", list(&it.domains)),
        ("instances", amount(count(it.quota.instances), count(used.instances), "")),
        ("cpus", amount(it.quota.cpus, used.cpus, "")),
        ("memory", amount(it.quota.mem, used.mem, " MiB")),
        ("disk", amount(it.quota.disk, used.disk, " MiB")),
        (
            "budget",
            it.budget
                .map(|budget| format!("{} a month{}", budget.0, if it.enforce_budget { ", enforced" } else { "" })),
        ),
    ];
    rules.into_iter().filter_map(|(name, rule)| Some((name, rule?))).collect()
}
