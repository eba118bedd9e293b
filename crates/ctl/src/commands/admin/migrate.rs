//! `ekiden cluster migrate`: imports apps and pods from a running Marathon.

mod files;
mod marathon;
mod migration_plan;

use crate::client::session::Session;
use crate::commands::change::{self, Wait};
use crate::error::{Error, Kind, Result};
use crate::manifest::compat::Compat;
use crate::text;
use clap::Args;
use marathon::Marathon;
use migration_plan::MigrationPlan;

/// Migrate apps and pods from Marathon. Shows a plan and applies it after confirmation.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Migrate {
    /// Marathon's URL, such as https://marathon.example:8443; on DC/OS it ends with /service/marathon
    #[arg(value_name = "URL")]
    marathon: String,
    /// Migrate only this group, app or pod
    #[arg(long, value_name = "ID", value_parser = text::id)]
    group: Option<String>,
    #[command(flatten)]
    compat: Compat,
    /// Create everything with 0 instances, to start later with `ekiden app scale`
    #[arg(long)]
    suspended: bool,
    /// Also update apps and pods that already exist and differ, keeping their instance counts
    #[arg(long)]
    update: bool,
    /// Override running deployments
    #[arg(long)]
    force: bool,
    /// Write one file per app for `ekiden deploy` instead; needs no cluster
    #[arg(long, value_name = "DIR", conflicts_with = "update")]
    to_dir: Option<String>,
    /// A file with `user:password` or a token for Marathon; or set MARATHON_LOGIN to the value
    #[arg(long, value_name = "FILE")]
    marathon_login: Option<String>,
    /// Verify Marathon with this PEM CA certificate instead of the system's
    #[arg(long, value_name = "FILE")]
    marathon_ca: Option<String>,
    #[command(flatten)]
    wait: Wait,
}

const AFTER_HELP: &str = "\
Marathon is only read. Nothing changes in Ekiden until you confirm or pass --yes, and existing apps are left alone \
unless you pass --update, so the command is safe to repeat.

A bare token is sent in the DC/OS format; prefix other tokens with `Bearer `. Exit code 65 means that something could \
not be migrated.";

impl Migrate {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let marathon = Marathon::new(session, self)?;
        let mut services = marathon.services(self.group.as_deref().unwrap_or("/")).await?;
        if self.suspended {
            for it in &mut services {
                it.set_instances(0);
            }
        }
        if let Some(dir) = &self.to_dir {
            files::write(session, dir, &services, self.compat.file_version())?;
            return fail_if_rejected(services.iter().filter(|it| !it.errors.is_empty()).count());
        }
        let mut outlook = MigrationPlan::build(session, services, self).await?;
        // Machine-readable output is a single document: either the plan or the result.
        if session.is_json() && !session.assumes_yes() {
            session.json(&outlook.json())?;
            return fail_if_rejected(outlook.rejected.len());
        }
        if !session.is_json() {
            let text = outlook.print(session);
            let printed = session.data(&text);
            if session.assumes_yes() {
                printed.map_err(|it| it.fail_on_closed_pipe("nothing was migrated"))?;
            } else {
                printed?;
            }
        }
        let (n_new, n_changed) = outlook.counts();
        if n_new + n_changed == 0 {
            session.note("Nothing to migrate.");
            return fail_if_rejected(outlook.rejected.len());
        }
        let changed = if n_changed > 0 { format!(" and update {n_changed}") } else { String::new() };
        if !session.confirm_or_decline(&format!("Create {n_new}{changed}?")) {
            session.note("nothing was changed; use `--yes` to apply the plan");
            return fail_if_rejected(outlook.rejected.len());
        }
        let accepted = outlook.apply(session, self.force).await?;
        change::finish(session, accepted, &self.wait).await?;
        fail_if_rejected(outlook.rejected.len())
    }
}

/// Fails if anything could not be migrated.
fn fail_if_rejected(n_refused: usize) -> Result<()> {
    if n_refused == 0 {
        return Ok(());
    }
    let are = if n_refused == 1 { "definition was" } else { "definitions were" };
    let err = Error::new(Kind::Invalid, format!("{n_refused} {are} not migrated, for the reasons above"));
    Err(err.hint("fix the definitions in Marathon and try again, or export them with --to-dir and edit the files"))
}
