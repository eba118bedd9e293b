//! `ekiden perf compare`.

use super::command::Commands;
use super::gate::Gate;
use super::output::Subject;
use crate::client::session::Session;
use crate::error::Result;
use crate::text;
use clap::Args;
use perf::measured::Pair;

/// Compare two builds by running their commands alternately, and fail if the second is worse.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Compare {
    /// The shell command that runs the baseline build
    parent: String,
    /// The shell command that runs the build under test
    child: String,
    /// The name to use in reports [default: this directory's name]
    #[arg(long)]
    name: Option<String>,
    /// Store the result in the cluster under this app; the web UI charts it over time
    #[arg(long, value_name = "ID", value_parser = text::id)]
    app: Option<String>,
    #[command(flatten)]
    gate: Gate,
}

const AFTER_HELP: &str = "\
Compares wall-time, cpu-time and peak-memory, and any metrics that the commands print in lines such as:

  ekiden-metric p95 12.5 ms
  ekiden-metric throughput 1200 req/s more     (higher is better)
  ekiden-metric errors 3/1200                  (3 of 1200 failed)

Exit code 7 means that a metric is significantly worse, by more than --fail. An inconclusive result is not a failure.";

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
