//! `ekiden perf compare`.

use super::command::Commands;
use super::gate::Gate;
use super::told::Subject;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Args;
use perf::measured::Pair;

/// Run two builds in turn, and say whether the second is worse than the first.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Compare {
    /// What runs the build before, as `sh -c` takes it
    parent: String,
    /// What runs the one that is judged
    child: String,
    /// What reports call it; without it the name of this directory
    #[arg(long)]
    name: Option<String>,
    /// Have the cluster keep what is found, as of this app: the web UI shows it over time
    #[arg(long, value_name = "ID", value_parser = text::id)]
    app: Option<String>,
    #[command(flatten)]
    gate: Gate,
}

const AFTER_HELP: &str = "\
Compared are wall-time, cpu-time and peak-memory, and what the commands say themselves, by lines such as
  ekiden-metric p95 12.5 ms
  ekiden-metric throughput 1200 req/s more     (more of it is better)
  ekiden-metric errors 3/1200                  (3 of 1200 failed)

Exit code 7 says that a metric is surely worse, and by more than --fail. What cannot be decided is no failure.";

impl Compare {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let of_directory = || Some(session.path("").file_name()?.to_string_lossy().into_owned());
        let name = self.name.clone().or_else(of_directory).unwrap_or_default();
        let mut commands = Commands(Pair { parent: &self.parent, child: &self.child });
        self.gate
            .compare(
                session,
                &mut commands,
                &Subject { name, app: self.app.as_deref().map(text::app_id), ..Subject::default() },
                &[],
            )
            .await
    }
}
