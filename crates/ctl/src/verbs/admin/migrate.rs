//! `ekiden migrate`: apps and pods as a live Marathon has them.

mod files;
mod marathon;
mod outlook;

use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::text;
use crate::verbs::change::{self, Wait};
use clap::Args;
use marathon::Marathon;
use outlook::Outlook;

/// Bring apps and pods over from Marathon: say what would be created, and create it where that is wanted.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Migrate {
    /// Where Marathon answers, such as https://marathon.example:8443; in DC/OS that ends with /service/marathon
    #[arg(value_name = "URL")]
    marathon: String,
    /// Only what is in this group, or this one app or pod
    #[arg(long, value_name = "ID", value_parser = text::id)]
    group: Option<String>,
    /// Create all with 0 instances, to start one after another by `ekiden app scale`
    #[arg(long)]
    suspended: bool,
    /// Also change what is here already and differs; how many instances it has stays
    #[arg(long)]
    update: bool,
    /// Take over from deployments under way
    #[arg(long)]
    force: bool,
    /// Write a file for each app instead, as `ekiden deploy` takes it; no cluster is needed
    #[arg(long, value_name = "DIR", conflicts_with = "update")]
    to_dir: Option<String>,
    /// A file with `user:password` or a token for Marathon; MARATHON_LOGIN has the same itself
    #[arg(long, value_name = "FILE")]
    marathon_login: Option<String>,
    /// The CA that Marathon is known by, in PEM; otherwise those that the system trusts
    #[arg(long, value_name = "FILE")]
    marathon_ca: Option<String>,
    #[command(flatten)]
    wait: Wait,
}

const AFTER_HELP: &str = "\
Marathon is only read. Nothing is changed here before somebody says yes, or --yes does; what is here already stays as it \
is, unless --update says otherwise. So it can be repeated as often as you like.

A token alone is sent as DC/OS wants it; before one for somebody else write `Bearer `. Exit code 65 says that something \
is not taken.";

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
            files::write(session, dir, &services)?;
            return complain(services.iter().filter(|it| !it.why.is_empty()).count());
        }
        let mut outlook = Outlook::of(session, services, self).await?;
        // Programs are told one thing: the plan, or the result.
        if session.is_json() && !session.agrees_unasked() {
            session.json(&outlook.json())?;
            return complain(outlook.refused.len());
        }
        if !session.is_json() {
            let text = outlook.print(session);
            let printed = session.data(&text);
            if session.agrees_unasked() {
                printed.map_err(|it| it.fail_on_closed_pipe("nothing was migrated"))?;
            } else {
                printed?;
            }
        }
        let (n_new, n_changed) = outlook.counts();
        if n_new + n_changed == 0 {
            session.note("Nothing is to be done.");
            return complain(outlook.refused.len());
        }
        let changed = if n_changed > 0 { format!(", and change {n_changed}") } else { String::new() };
        if !session.agrees(&format!("Create {n_new}{changed}?")) {
            session.note("nothing was changed; `--yes` does it");
            return complain(outlook.refused.len());
        }
        let accepted = outlook.carry_out(session, self.force).await?;
        change::finish(session, accepted, &self.wait).await?;
        complain(outlook.refused.len())
    }
}

/// Ends with an error where something stays behind.
fn complain(n_refused: usize) -> Result<()> {
    if n_refused == 0 {
        return Ok(());
    }
    let are = if n_refused == 1 { "is" } else { "are" };
    let err = Error::new(Kind::Invalid, format!("{n_refused} {are} not taken, for the reasons above"));
    Err(err.hint("change it in Marathon and repeat, or mend the file that --to-dir writes of it"))
}
