//! `ekiden perf calibrate`.

use super::blocks;
use super::command::Commands;
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::table::{Cell, Table};
use clap::Args;
use perf::calibration::Noise;
use perf::gate::Rules;
use perf::measured::{Measurements, Pair};
use perf::report::numbers;
use serde_json::{Value, json};

/// The block counts to report on.
const BLOCKS: [usize; 4] = [5, 10, 20, 40];

/// Measure this host's noise by comparing a build with itself.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Calibrate {
    /// The shell command to run
    command: String,
    /// The number of blocks; more give a better estimate
    #[arg(long, default_value_t = 10, value_name = "N", value_parser = clap::value_parser!(u32).range(2..))]
    blocks: u32,
    /// The number of unmeasured warm-up runs
    #[arg(long, default_value_t = 1, value_name = "N")]
    warm_up: u32,
}

const AFTER_HELP: &str = "\
NOISE is the variation between identical runs, from block to block. Each BLOCKS column shows the smallest regression \
that `ekiden perf compare` detects in nine of ten cases with that many blocks. To detect smaller ones, use a longer \
command, more blocks or a less busy host.";

impl Calibrate {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        let mut measured = Measurements::default();
        let interrupted = session.interrupted();
        let ended = tokio::select! {
            ended = self.measure(session, &mut measured) => ended,
            () = interrupted => Err(Error::new(Kind::Interrupted, "interrupted")),
        };
        if ended.as_ref().is_err_and(|it| it.kind != Kind::Interrupted || measured.n_blocks() == 0) {
            return ended;
        }
        let noises = measured.series().iter().filter_map(|it| Some((it.metric.as_str(), Noise::estimate(it)?)));
        if session.is_json() {
            let visible = |it: Noise| BLOCKS.map(|n| json!({ "blocks": n, "change": it.detectable_change(n) }));
            let all =
                noises.map(|(metric, it)| json!({ "metric": metric, "noise": it.deviation(), "visible": visible(it) }));
            session.json(&all.collect::<Vec<Value>>())?;
        } else {
            let mut table = Table::new(&["METRIC", "NOISE", "5 BLOCKS", "10 BLOCKS", "20 BLOCKS", "40 BLOCKS"]);
            for (metric, it) in noises {
                let visible = BLOCKS.map(|n| numbers::change(1.0 + it.detectable_change(n)));
                let numbers = [format!("±{:.1} %", it.deviation() * 100.0)].into_iter().chain(visible).map(Cell::right);
                table.row([Cell::from(metric)].into_iter().chain(numbers).collect());
            }
            session.table(&table, "no numeric metric varies")?;
        }
        ended
    }

    async fn measure(&self, session: &mut Session<'_>, measured: &mut Measurements) -> Result<()> {
        let mut commands = Commands(Pair { parent: &self.command, child: &self.command });
        blocks::warm_up(&mut commands, session, self.warm_up).await?;
        while measured.n_blocks() < self.blocks as usize {
            blocks::add(&mut commands, session, measured, &Rules::default(), self.blocks as usize).await?;
        }
        Ok(())
    }
}
