//! `ekiden policy`: what apps of a group may ask for, and how much they may take together.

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

/// What is to be done with run policies.
#[derive(Clone, Debug, Subcommand)]
pub enum Policy {
    /// Say what the apps of a group may ask for
    Set(set::Set),
    /// List run policies, and how much of their quotas is taken
    #[command(alias = "ls")]
    List(list::List),
    /// Show the run policy of a group
    Show(show::Show),
    /// Remove a run policy; those of the groups around it go on holding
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

/// Where a run policy is found.
fn path(id: &str) -> String {
    format!("/v3/policies{}", text::app_id(id))
}

/// Its rules, each with what it allows, and its quotas with what is taken.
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
        ("digests", it.digests.then(|| "images must have one".to_owned())),
        ("networks", list(&it.networks)),
        ("parameters", list(&it.parameters)),
        ("root", it.no_root.then(|| "nobody".to_owned())),
        ("host volumes", list(&it.host_volumes)),
        ("instances", amount(count(it.quota.instances), count(used.instances), "")),
        ("cpus", amount(it.quota.cpus, used.cpus, "")),
        ("memory", amount(it.quota.mem, used.mem, " MiB")),
        ("disk", amount(it.quota.disk, used.disk, " MiB")),
    ];
    rules.into_iter().filter_map(|(name, rule)| Some((name, rule?))).collect()
}
