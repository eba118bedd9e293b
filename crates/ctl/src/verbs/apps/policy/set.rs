//! `ekiden policy set`.

use super::path;
use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use crate::verbs::change;
use clap::Args;
use wire::v2::Number;
use wire::v3;

/// Say what the apps of a group may ask for, and how much they may take together. It takes the place of the one that there
/// is; what is not said is allowed.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Set {
    /// Which group, with all groups in it, such as pay, or / for all apps
    #[arg(value_parser = text::id)]
    id: String,
    /// Images may come from this registry; may be repeated
    #[arg(long = "registry", value_name = "HOST")]
    registries: Option<Vec<String>>,
    /// Each image must be known by its digest
    #[arg(long)]
    digests: bool,
    /// Containers may be on this network: host, bridge, or one of Docker's; may be repeated
    #[arg(long = "network", value_name = "NAME")]
    networks: Option<Vec<String>>,
    /// Apps may have this option of Docker's, such as cap-add=NET_ADMIN; may be repeated, and `none` allows none
    #[arg(long = "parameter", value_name = "OPTION")]
    parameters: Option<Vec<String>>,
    /// No container may run as root
    #[arg(long)]
    no_root: bool,
    /// Volumes may lie below this directory of a node; may be repeated, and `none` allows none
    #[arg(long = "host-volume", value_name = "DIR")]
    host_volumes: Option<Vec<String>>,
    /// So many instances together
    #[arg(long, value_name = "N")]
    instances: Option<u64>,
    /// So many cores together
    #[arg(long, value_name = "N")]
    cpus: Option<f64>,
    /// So much memory together, MiB
    #[arg(long, value_name = "MIB")]
    mem: Option<f64>,
    /// So much disk together, MiB
    #[arg(long, value_name = "MIB")]
    disk: Option<f64>,
    /// So many environments, such as previews, for each person
    #[arg(long, value_name = "N")]
    environments_each: Option<u64>,
}

const AFTER_HELP: &str = "\
What runs goes on running. An app that is changed must keep to the policy from then on, and one whose containers stay as \
they are can always be scaled, as far as the quota goes.";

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
            quota: v3::Quota {
                instances: self.instances,
                cpus: self.cpus.map(Number),
                mem: self.mem.map(Number),
                disk: self.disk.map(Number),
                environments_each: self.environments_each,
            },
            ..v3::RunPolicy::default()
        };
        let request = Request::put(path(&self.id), serde_json::json!(policy).to_string());
        let (policy, _) = session.ask::<v3::RunPolicy>(request).await?;
        session.note(&format!("{}  has a run policy", policy.path));
        change::done(session, "set")
    }
}
