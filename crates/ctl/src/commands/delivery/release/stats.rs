//! `ekiden release stats`, also available as `ekiden flow`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::error::Result;
use crate::output::table::Cell;
use crate::text;
use clap::Args;
use std::time::Duration;
use wire::v3;

/// Show delivery metrics: deployment frequency, failures, and lead time by stage.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Stats {
    /// Include only deployments to this environment
    #[arg(long, value_name = "NAME")]
    to: Option<String>,
    /// The number of days to include
    #[arg(long, value_name = "N", default_value_t = 30)]
    days: u32,
}

const AFTER_HELP: &str = "\
The stages of a release are: `build`, from commit to release; `tests`, until it is promoted; `lock`, waiting for \
locks; `place`, waiting for nodes; `start`, pulling images and starting containers; `health`, until instances are \
healthy; and `rest`, replacing the remaining instances.";

impl Stats {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let request = Request::get("/v3/flow").with("days", self.days.to_string());
        let request = self.to.iter().fold(request, |it, to| it.with("to", to));
        let (flow, value) = session.request::<v3::ReleaseStats>(request).await?;
        if session.is_json() {
            return session.json(&value);
        }
        let time = |it: Option<u64>| it.map_or_else(|| "-".to_owned(), took);
        let failed = format!("{} of {} failed", flow.failed, flow.deployments);
        session.note(&format!(
            "{} deployments per day, {failed}, time to restore {}; lead time {} (median), {} (p90)",
            flow.deployments_per_day.0,
            time(flow.restored_seconds),
            time(flow.median_seconds),
            time(flow.p90_seconds),
        ));
        let row = |session: &Session<'_>, it: &v3::ReleaseTimeline| -> Vec<Cell> {
            let stages =
                it.stages.iter().filter(|it| it.seconds > 0).map(|it| format!("{} {}", it.name, took(it.seconds)));
            vec![
                (&it.release).into(),
                it.to.as_deref().unwrap_or("-").into(),
                session.age(&it.at).into(),
                took(it.seconds).into(),
                (&it.slowest).into(),
                stages.collect::<Vec<_>>().join(", ").into(),
            ]
        };
        let rows = (&["RELEASE", "TO", "AGE", "TOOK", "SLOWEST", "STAGES"][..], row);
        let nothing = "No releases have been deployed. Deploy one with `ekiden release promote`.";
        session.list((&flow.releases, &value["releases"]), |_| true, rows, nothing)
    }
}

fn took(seconds: u64) -> String {
    text::duration(Duration::from_secs(seconds))
}
