//! `ekiden node orphan adopt`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::change;
use crate::error::{Error, Kind, Result};
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use wire::v3;

/// Adopt orphaned containers as instances of their apps, without restarting them.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Adopt {
    /// Orphan IDs or ID suffixes, as shown by `ekiden node orphan list`
    #[arg(required_unless_present = "all", conflicts_with = "all", value_name = "ID", value_parser = text::id)]
    ids: Vec<String>,
    /// Adopt all orphans
    #[arg(long)]
    all: bool,
    /// Show what would be adopted without changing anything
    #[arg(long)]
    dry_run: bool,
}

const AFTER_HELP: &str = "\
A restored cluster adopts most containers by itself; use this for the rest. An app that is missing from the backup is \
recreated from its containers. An existing app takes the definition of its newest container and the instance count \
from that time.

Orphans that cannot be adopted are listed with the reason and keep running, and the command exits with code 8.";

impl Adopt {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let (list, _) = session.request::<v3::OrphanList>(Request::get("/v3/orphans")).await?;
        if list.orphans.is_empty() && self.all {
            session.note("No orphans.");
            return change::done(session, "adopted");
        }
        let ids = super::find(&list, &self.ids)?;
        let with_ids = |it: Request| ids.iter().fold(it, |it, id| it.with("id", id));
        let (plan, value) = session.request::<v3::Adoption>(with_ids(Request::get(PATH))).await?;
        if self.dry_run && session.is_json() {
            return session.json(&value);
        }
        print_plan(session, &plan);
        if self.dry_run {
            return Ok(());
        }
        let n = n_adopted(&plan);
        if n == 0 {
            return Err(Error::new(Kind::CannotPlace, "no orphan can be adopted").hint("they keep running unchanged"));
        }
        session.confirm(&format!("Adopt {}?", text::count(n, "orphan")))?;
        let (done, _) = session.request::<v3::Adoption>(with_ids(Request::post(PATH, ""))).await?;
        for it in done.apps.iter().filter(|it| it.refused.is_none() || !plan.apps.contains(it)) {
            print_app(session, it, &OUTCOME);
        }
        let (n, n_left) = (n_adopted(&done), n_orphans(&done) - n_adopted(&done));
        session.note_toned("✓ ", Tone::Good, &format!("{} adopted", text::count(n, "orphan")));
        if n_left > 0 {
            let what = format!("{} not adopted", text::count(n_left, "orphan"));
            return Err(Error::new(Kind::CannotPlace, what).hint("they keep running unchanged"));
        }
        change::done(session, "adopted")
    }
}

const PATH: &str = "/v3/orphans/adoption";

fn n_adopted(it: &v3::Adoption) -> usize {
    it.apps.iter().filter(|it| it.refused.is_none()).map(|it| it.orphans.len()).sum()
}

fn n_orphans(it: &v3::Adoption) -> usize {
    it.left.len() + it.apps.iter().map(|it| it.orphans.len()).sum::<usize>()
}

fn print_plan(session: &mut Session<'_>, plan: &v3::Adoption) {
    for it in &plan.apps {
        print_app(session, it, &PREDICTION);
    }
    for it in &plan.left {
        session.note_toned("! ", Tone::Busy, &format!("{}  {} stays an orphan: {}", it.app, it.id, it.why));
    }
}

/// The words that tell a prediction from an outcome.
struct Tense {
    recreated: &'static str,
    continued: &'static str,
    stopped: &'static str,
}

const PREDICTION: Tense = Tense { recreated: "would be recreated", continued: "would continue", stopped: "to stop" };
const OUTCOME: Tense = Tense { recreated: "is recreated", continued: "continues", stopped: "stopped" };

fn print_app(session: &mut Session<'_>, it: &v3::AdoptedApp, tense: &Tense) {
    let n = text::count(it.orphans.len(), "orphan");
    if let Some(why) = &it.refused {
        return session.note_toned("! ", Tone::Busy, &format!("{}  {n} cannot be adopted: {}", it.id, why.detail));
    }
    let how = if it.returns { tense.recreated } else { tense.continued };
    let mut what = format!("{}  {how} with {n} of {}, {} desired", it.id, it.image, it.instances);
    for (n, word) in [(it.started, "to start"), (it.stopped, tense.stopped)] {
        if n > 0 {
            what = format!("{what}, {} {word}", text::count(n as usize, "instance"));
        }
    }
    session.note(&what);
}
