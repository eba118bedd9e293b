//! `ekiden cluster restore`.
//!
//! | Module | Purpose |
//! |---|---|
//! | `backup` | Finding and opening the backup, and noticing a cluster that still runs |
//! | `record` | What the first host keeps, so that a repeated command continues without the backup |
//! | `server` | The first server's files |
//! | `contents` | Bringing back images and data, and waiting for the apps |

mod backup;
mod contents;
mod record;
mod server;

use super::context::{self, Selection};
use super::first_server;
use crate::client::session::Session;
use crate::commands::admin::recovery_key;
use crate::commands::admin::settings::fetch;
use crate::commands::admin::settings_change::SettingsChange;
use crate::commands::admin::store_access::StoreAccess;
use crate::error::{Error, Kind, Result};
use crate::hosts::consul::{Consul, Start};
use crate::hosts::facts::{self, Facts};
use crate::hosts::host::{self, Host};
use crate::hosts::script::{self, Script};
use crate::hosts::setup::{self, Assignment, NewHostOptions};
use crate::hosts::target::Target;
use crate::output::table::Tone;
use crate::text;
use backup::Found;
use clap::Args;
use record::Record;
use serde_json::json;
use std::time::Duration;
use wire::v3::{ClusterSettingsChange, SnapshotStore};

/// Rebuild a lost cluster on clean hosts over SSH, from its store and its recovery key.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Restore {
    /// The hosts, as root or as a user who may run sudo
    #[arg(value_name = "USER@HOST", required = true)]
    targets: Vec<Target>,
    /// The cluster's store: s3://bucket/prefix, or a directory
    #[arg(long, value_name = "STORE", group = "which_store")]
    from: String,
    #[command(flatten)]
    access: StoreAccess,
    /// Read the recovery key from this file; `-` is stdin [default: ask for it]
    #[arg(long, value_name = "FILE", default_value = "-", hide_default_value = true)]
    recovery_key_file: String,
    /// Restore this backup of the cluster state, such as 0123456789ab/history/2026-12-24T13.tar.age [default: the newest]
    #[arg(long, value_name = "PATH")]
    backup: Option<String>,
    /// The name of the context [default: the cluster's name, followed by -drill in a drill]
    #[arg(long, value_parser = super::create::parse_name)]
    name: Option<String>,
    /// Test the restore on one spare host without touching the cluster or its store, and then clean that host
    #[arg(long)]
    drill: bool,
    /// Leave the drill running; the same command without this flag ends it
    #[arg(long, requires = "drill")]
    keep: bool,
    /// Continue although a program listens at an old host's address
    #[arg(long, conflicts_with = "drill")]
    force: bool,
    /// Stop waiting for the images and the data after this time; they continue to load
    #[arg(long, value_name = "TIME", default_value = "2h", value_parser = wire::time::parse_duration)]
    timeout: Duration,
    #[command(flatten)]
    options: NewHostOptions,
    /// Check the backup and the hosts, and show the plan, without changing anything
    #[arg(long)]
    dry_run: bool,
}

const AFTER_HELP: &str = "\
The hosts get the roles that `cluster create` would give them. The command brings back the apps, secrets, tokens, \
certificates and uploaded images, loads each volume's newest backup, and shows how old that is. An app that never had a \
backup schedule, and has no snapshot, starts empty. If the command fails or you interrupt it, run it again.

Example: ekiden cluster restore root@a root@b root@c --from s3://backups/prod --recovery-key-file FILE";

impl Restore {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if self.drill && self.targets.len() > 1 {
            return Err(Error::new(Kind::Usage, "a drill runs on one host"));
        }
        let store = self.access.read(session, self.from.trim_end_matches('/'))?;
        let mut packages = self.options.package.read(session)?;
        let hosts = Host::survey_all(session, &self.targets).await?;
        let earlier = first_server::of_earlier_run(&hosts).and_then(|host| Some((host, Record::of(&host.facts)?)));
        let (earlier, record, found) = if let Some((host, record)) = earlier {
            record.check_same(&store.url, self.drill, self.backup.as_deref())?;
            (Some(host), record, None)
        } else {
            let key = recovery_key::load(session, &self.recovery_key_file)?;
            let found = backup::find(&store, &key, self.backup.as_deref()).await.map_err(host::unchanged)?;
            (None, Record::new(&store.url, self.drill, &found, &hosts), Some(found))
        };
        let name = self.name.clone().unwrap_or_else(|| record.context_name());
        let mut plan =
            self.options.assign(session, &hosts, &first_server::roles(&hosts), earlier, &mut packages).await?;
        for new in &mut plan {
            new.attributes = record.attributes.get(new.name()).cloned().unwrap_or_default();
        }
        let ca = found.as_ref().map(|found| Facts { certificates: found.ca_fingerprints(), ..Facts::default() });
        context::check_unused(session, &name, earlier.map(|host| &host.facts).or(ca.as_ref()))?;
        setup::print_plan(session, &plan, self.dry_run)?;
        record.describe(session, found.as_ref());
        let first = first_server::choose(&plan, earlier);
        if let Some(found) = found.as_ref().filter(|_| !self.drill) {
            found.require_stopped(session, first.host, self.force).await.map_err(host::unchanged)?;
        }
        if self.dry_run {
            return Ok(());
        }
        let hosts = text::count(hosts.len(), "host");
        let action = if self.drill { "Run a restore drill of" } else { "Restore" };
        session.confirm(&format!("{action} the cluster `{}` on {hosts}?", record.cluster))?;

        let formed = self.form_cluster(session, &name, &plan, first, (&record, found.as_ref()), store);
        Box::pin(formed).await.map_err(host::resumable)?;
        let mut report = contents::restore(session, self.drill, self.timeout).await.map_err(host::resumable)?;
        if self.drill {
            keep_store_faults(&mut report, first.host).await.map_err(host::resumable)?;
        }
        report.print(session)?;
        if self.drill {
            return self.finish_drill(session, &name, first, report.into_result()).await;
        }
        restore_consul(session, &plan, first.host).await;
        session.note(&format!("the context `{name}` is selected: {}", session.servers()));
        session.warn_if_context_overridden();
        session.warn_if_token_overridden();
        setup::print_dns_records(session, &plan).await;
        report.into_result()?;
        session.note_toned("✓ ", Tone::Good, "the cluster is restored; `ekiden problem list` shows what remains to do");
        Ok(())
    }

    async fn form_cluster(
        &self,
        session: &mut Session<'_>,
        name: &str,
        plan: &[Assignment<'_>],
        first: &Assignment<'_>,
        (record, found): (&Record, Option<&Found>),
        store: SnapshotStore,
    ) -> Result<()> {
        setup::install(session, plan, None).await?;
        if self.drill {
            first.host.ssh.run(&Script::changing(&[script::RESTORE]).then("isolate_containers")).await?;
        }
        if let Some(found) = found {
            session.note(&format!("restoring the first server on {}", first.name()));
            server::restore(session, first, found, record).await?;
        }
        // After a drill has begun, the user's next command must still reach production.
        let selection = if self.drill { Selection::Keep } else { Selection::Switch };
        first_server::start(session, (name, selection), plan, first).await?;
        self.use_store(session, record, store).await?;
        first_server::join_others(session, plan, first).await
    }

    /// Points the cluster at the store of `--from`, which may be a copy or have new credentials.
    async fn use_store(&self, session: &mut Session<'_>, record: &Record, given: SnapshotStore) -> Result<()> {
        let (settings, _) = fetch(session, false).await?;
        if settings.cluster == record.id || settings.drill != self.drill {
            return Err(Error::new(Kind::Locked, format!("{} is not the restored cluster", session.servers()))
                .hint("omit --url and EKIDEN_URL"));
        }
        let Some(saved) = settings.snapshot_store else { return Ok(()) };
        let Some(body) = store_change(&saved, given) else { return Ok(()) };
        let change = SettingsChange { body, needs_recovery_key: false, recovery_key_file: None, force: false };
        match change.apply(session).await {
            // Only this machine may reach the store in that way, such as through a tunnel.
            Err(error) if error.kind == Kind::Invalid => {
                session.warn(&format!("the cluster keeps using {}: {}", saved.url, error.message));
                Ok(())
            }
            result => result.map(drop),
        }
    }

    async fn finish_drill(
        &self,
        session: &mut Session<'_>,
        name: &str,
        host: &Assignment<'_>,
        result: Result<()>,
    ) -> Result<()> {
        if self.keep {
            session.note(&format!(
                "the drill keeps running, with production's data and secrets: inspect it with `ekiden --context {name} \
                 status`, and end it by running this command without --keep"
            ));
        } else {
            session.note(&format!("removing the drill from {}", host.name()));
            let libraries = [script::RESTORE, script::UNINSTALL, script::PACKAGES, script::FIREWALL];
            let script = Script::changing(&libraries).then("end_drill").then("uninstall");
            host.host.ssh.run(&script).await.map_err(host::resumable)?;
            context::remove(session, name)?;
        }
        result?;
        session.note_toned("✓ ", Tone::Good, "the drill passed");
        Ok(())
    }
}

/// Shares a drill's faults between its runs. A later run sees only the earlier backup that replaced a damaged one.
async fn keep_store_faults(report: &mut contents::Report, host: &Host) -> Result<()> {
    const FILE: &str = "/etc/ekiden/drill-faults";
    let earlier = facts::decode(&host.read(FILE).await?).and_then(|text| serde_json::from_str(&text).ok());
    let all = json!(report.add_store_faults(earlier.unwrap_or_default())).to_string();
    host.ssh.run(&Script::changing(&[]).call("put", ["600", "root:root", FILE, &all])).await.map(drop)
}

/// Sets up the Consul that the backup describes. The apps run without it, so a failure is only a warning.
async fn restore_consul(session: &mut Session<'_>, plan: &[Assignment<'_>], first: &Host) {
    let restored = async {
        let Some(consul) = Consul::stored_on(first).await? else { return Ok(()) };
        consul.check(plan)?;
        consul.set_up(session, plan, Start::Bootstrap).await
    };
    if let Err(error) = restored.await {
        let cause = [error.message.into_string()].into_iter().chain(error.details).collect::<Vec<_>>().join("; ");
        session.warn(&format!("no app is registered in Consul: {cause}"));
        session.note("when that is fixed, run `ekiden cluster create` with these hosts, this `--name` and `--consul`");
    }
}

/// Returns the change from the store in the backup to the one that it was read from, if they differ.
fn store_change(saved: &SnapshotStore, given: SnapshotStore) -> Option<ClusterSettingsChange> {
    let endpoint = |store: &SnapshotStore| store.endpoint.as_ref().map(|url| url.trim_end_matches('/').to_owned());
    let has_moved = saved.url != given.url || endpoint(saved) != endpoint(&given);
    let has_new_key = given.access_key_id.is_some() && given.access_key_id != saved.access_key_id;
    (has_moved || has_new_key).then(|| ClusterSettingsChange {
        // While an earlier store cannot be read, no backup counts as the newest.
        forget_store: has_moved.then(|| saved.url.clone()),
        snapshot_store: Some(given),
        ..ClusterSettingsChange::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cluster_follows_a_copied_store_and_new_credentials() {
        let store = |url: &str, key: Option<&str>| SnapshotStore {
            url: url.to_owned(),
            access_key_id: key.map(str::to_owned),
            ..SnapshotStore::default()
        };
        let forgets = |given| store_change(&store("s3://a", Some("old")), given).map(|change| change.forget_store);
        assert_eq!(forgets(store("s3://a", None)), None);
        assert_eq!(forgets(store("s3://a", Some("old"))), None);
        assert_eq!(forgets(store("s3://a", Some("new"))), Some(None));
        assert_eq!(forgets(store("s3://copy", Some("old"))), Some(Some("s3://a".to_owned())));
    }
}
