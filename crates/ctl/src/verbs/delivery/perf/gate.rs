//! What all comparisons share: how many blocks there are, from when on a metric fails, and what is told.

use super::blocks::{self, Sides};
use super::told::{Forms, Subject, Told};
use crate::client::session::Session;
use crate::error::{Error, Kind, Result};
use crate::output::Output;
use crate::output::table::Tone;
use crate::text;
use clap::Args;
use perf::gate::{Looks, Rule, Rules, Verdict, judge};
use perf::measured::Measured;
use perf::{reading, report};
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// So many blocks there are at most, unless it is said.
const BLOCKS_MAX: usize = 80;

/// More than these are made only where all together take no longer than [`PATIENCE`]: what runs for long varies less.
const BLOCKS_USUAL: usize = 20;
const PATIENCE: Duration = Duration::from_mins(5);

/// How a comparison is judged and told.
#[derive(Clone, Debug, Args)]
pub(super) struct Gate {
    /// So many blocks at first; each runs parent, child, child, parent
    #[arg(long, default_value_t = 5, value_name = "N", value_parser = clap::value_parser!(u32).range(2..))]
    blocks: u32,
    /// So many at most, where fewer do not decide it; otherwise 20, or up to 80 where those take no more than 5 minutes
    #[arg(long, value_name = "N")]
    max_blocks: Option<u32>,
    /// Run each so often before, unmeasured
    #[arg(long, default_value_t = 1, value_name = "N")]
    warm_up: u32,
    /// Warn of a metric that is worse by so much
    #[arg(long, default_value = "5%", value_name = "PERCENT", value_parser = part)]
    warn: f64,
    /// Fail where one is worse by so much
    #[arg(long, default_value = "10%", value_name = "PERCENT", value_parser = part)]
    fail: f64,
    /// Other rules for one metric: `p95,warn=10%,fail=20%`, or `peak-memory,warn-only`
    #[arg(long = "metric", value_name = "NAME,RULE…", value_parser = Own::parse)]
    own: Vec<Own>,
    /// Write all reports into this directory
    #[arg(long, value_name = "DIR")]
    report: Option<PathBuf>,
    /// How it is printed on stdout
    #[arg(short, long, value_parser = Forms, default_value = "table", value_name = "FORM")]
    output: Output,
}

/// What is said of one metric on the command line.
#[derive(Clone, Debug)]
struct Own {
    metric: String,
    warn: Option<f64>,
    fail: Option<f64>,
    warns_only: bool,
}

impl Own {
    fn parse(typed: &str) -> Result<Self, String> {
        let mut parts = typed.split(',');
        let metric = parts.next().unwrap_or_default().to_owned();
        if !reading::is_name(&metric) {
            return Err(format!("`{metric}` is no name of a metric"));
        }
        let mut own = Self { metric, warn: None, fail: None, warns_only: false };
        for it in parts {
            match it.split_once('=') {
                Some(("warn", it)) => own.warn = Some(part(it)?),
                Some(("fail", it)) => own.fail = Some(part(it)?),
                None if it == "warn-only" => own.warns_only = true,
                _ => return Err(format!("`{it}` is none of warn=5%, fail=10%, warn-only")),
            }
        }
        Ok(own)
    }
}

/// A part of the whole as typed: `5%`.
fn part(typed: &str) -> Result<f64, String> {
    let number = typed.strip_suffix('%').and_then(|it| it.parse::<f64>().ok());
    number
        .filter(|it| it.is_finite() && *it > 0.0)
        .map(|it| it / 100.0)
        .ok_or_else(|| format!("`{typed}` is no part: write 5%"))
}

impl Gate {
    /// Runs both sides in turn, tells what that has shown, and fails where the child is worse. Metrics that `only_warn`
    /// fail where the user has named them.
    pub(super) async fn compare(
        &self,
        session: &mut Session<'_>,
        sides: &mut impl Sides,
        subject: &Subject,
        only_warn: &[&str],
    ) -> Result<()> {
        let looks = Looks::new(self.blocks as usize, self.max_blocks.map_or(BLOCKS_MAX, |it| it as usize));
        let (rules, mut measured) = (self.rules(only_warn), Measured::default());
        let interrupted = session.interrupted();
        let ended = tokio::select! {
            ended = self.measure(session, sides, &rules, looks, &mut measured) => ended,
            () = interrupted => Err(Error::new(Kind::Interrupted, "interrupted")),
        };
        if ended.as_ref().is_err_and(|it| it.kind != Kind::Interrupted || measured.n_blocks() == 0) {
            return ended;
        }
        let judgement = judge(&measured, &rules, looks.count());
        let told = Told { subject, judgement: &judgement };
        if let Some(dir) = &self.report {
            told.write(session, dir)?;
        }
        told.keep(session).await;
        told.print(session, &self.output)?;
        ended?;
        let gist = report::gist(&judgement);
        let after = format!("{gist}  {}", text::count(judgement.n_blocks, "block"));
        match judgement.verdict {
            Verdict::Fail => return Err(Error::new(Kind::Slower, gist)),
            Verdict::Pass => session.note_toned("✓ ", Tone::Good, &after),
            Verdict::Warn | Verdict::Inconclusive => session.note_toned("warning: ", Tone::Busy, &after),
        }
        Ok(())
    }

    /// Measures until it is decided, or until there are blocks enough.
    async fn measure(
        &self,
        session: &mut Session<'_>,
        sides: &mut impl Sides,
        rules: &Rules,
        looks: Looks,
        measured: &mut Measured,
    ) -> Result<()> {
        sides.prepare(session).await?;
        blocks::warm_up(sides, session, self.warm_up).await?;
        let began = Instant::now();
        while let Some(n_blocks) = looks.next(measured.n_blocks()) {
            let takes = began.elapsed() * n_blocks as u32 / (measured.n_blocks() as u32).max(1);
            if self.max_blocks.is_none() && n_blocks > BLOCKS_USUAL && takes > PATIENCE {
                break;
            }
            while measured.n_blocks() < n_blocks {
                blocks::add(sides, session, measured, rules, n_blocks).await?;
                self.check_names(measured)?;
            }
            if !judge(measured, rules, looks.count()).is_open {
                break;
            }
        }
        Ok(())
    }

    /// Rules for what nobody tells would be missed only when something has become slow.
    fn check_names(&self, measured: &Measured) -> Result<()> {
        let names: Vec<&str> = measured.series().iter().map(|it| it.metric.as_str()).collect();
        let Some(it) = self.own.iter().find(|it| !names.contains(&it.metric.as_str())) else { return Ok(()) };
        let err = Error::new(Kind::Usage, format!("there is no metric `{}`", it.metric));
        Err(err.hint(format!("there are {}", names.join(", "))))
    }

    fn rules(&self, only_warn: &[&str]) -> Rules {
        let usual = Rule { warn: self.warn, fail: self.fail, is_critical: true };
        let milder = only_warn.iter().map(|it| ((*it).to_owned(), Rule { is_critical: false, ..usual }));
        let own = self.own.iter().map(|it| {
            let (warn, fail) = (it.warn.unwrap_or(usual.warn), it.fail.unwrap_or(usual.fail));
            (it.metric.clone(), Rule { warn, fail, is_critical: !it.warns_only })
        });
        Rules { usual, own: milder.chain(own).collect() }
    }
}
