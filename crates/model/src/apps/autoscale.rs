//! Autoscaling settings, which labels carry, and the instance count that is stored beside an app's definition.
//!
//! The definition of an autoscaled app has [`Autoscale::min`] instances, or 0 while the app is stopped. It does not
//! change when the autoscaler acts.

use crate::Timestamp;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// The start of every autoscaling label.
pub const LABEL_PREFIX: &str = "EKIDEN_AUTOSCALE_";

/// The label for the minimum instance count.
pub const MIN_LABEL: &str = "EKIDEN_AUTOSCALE_MIN";

/// The label for the maximum instance count. It turns autoscaling on.
pub const MAX_LABEL: &str = "EKIDEN_AUTOSCALE_MAX";

/// The label for the time between decisions, in seconds.
pub const INTERVAL_LABEL: &str = "EKIDEN_AUTOSCALE_INTERVAL";

/// The label for the scale-down window, in seconds.
pub const SCALE_DOWN_AFTER_LABEL: &str = "EKIDEN_AUTOSCALE_SCALE_DOWN_AFTER";

/// Number of scalings retained per app.
pub const SCALINGS_KEPT: usize = 20;

/// Gateways report every two seconds, so a shorter interval would see no new data.
const INTERVAL_S: RangeInclusive<u32> = 2..=300;

const SCALE_DOWN_AFTER_S: RangeInclusive<u32> = 1..=86_400;

/// CPU shares are not a limit, so an instance can use several times its `cpus`.
const CPU_PERCENT: RangeInclusive<u32> = 1..=1_000;

const COUNT: RangeInclusive<u32> = 1..=1_000_000;

/// A measure of load.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Metric {
    /// CPU use, in percent of one instance's `cpus`.
    Cpu,
    /// Requests per second through the gateways.
    Rps,
    /// Requests in progress at the gateways.
    Concurrency,
}

impl Metric {
    /// All metrics, in display order.
    pub const ALL: [Self; 3] = [Self::Cpu, Self::Rps, Self::Concurrency];

    /// Returns its key in an app file.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Cpu => "cpu",
            Self::Rps => "rps",
            Self::Concurrency => "concurrency",
        }
    }

    /// Returns the label for its target.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Cpu => "EKIDEN_AUTOSCALE_CPU",
            Self::Rps => "EKIDEN_AUTOSCALE_RPS",
            Self::Concurrency => "EKIDEN_AUTOSCALE_CONCURRENCY",
        }
    }
}

/// An app's autoscaling settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Autoscale {
    /// The fewest instances, at least 1.
    pub min: u32,
    /// The most instances, at least `min`.
    pub max: u32,
    /// The load that one instance should carry. Not empty.
    pub targets: BTreeMap<Metric, u32>,
    /// The time between decisions.
    pub interval_ms: u64,
    /// How long the load must stay low before instances are removed.
    pub scale_down_after_ms: u64,
}

impl Autoscale {
    /// Parses the autoscaling labels, if there are any.
    ///
    /// # Errors
    /// Returns each invalid or missing label with the reason.
    pub fn parse(labels: &BTreeMap<String, String>) -> Result<Option<Self>, Vec<(String, String)>> {
        let own = labels.range(LABEL_PREFIX.to_owned()..).take_while(|it| it.0.starts_with(LABEL_PREFIX));
        let mut unread: BTreeMap<&str, &str> = own.map(|(name, value)| (&**name, &**value)).collect();
        if unread.is_empty() {
            return Ok(None);
        }
        let mut errors = Vec::new();
        let mut read = |label: &str, range: RangeInclusive<u32>, what: &str| {
            let text = unread.remove(label)?;
            let value = text.parse().ok().filter(|it| range.contains(it));
            if (label, text) == (MIN_LABEL, "0") {
                let why = "must be at least 1: a request cannot start an app that has no instances";
                errors.push((label.to_owned(), why.to_owned()));
            } else if value.is_none() {
                errors.push((label.to_owned(), format!("must be {what} from {} to {}", range.start(), range.end())));
            }
            value
        };
        let min = read(MIN_LABEL, COUNT, "a whole number").unwrap_or(1);
        let max = read(MAX_LABEL, COUNT, "a whole number");
        let targets = Metric::ALL.into_iter().filter_map(|metric| {
            let (range, what) =
                if metric == Metric::Cpu { (CPU_PERCENT, "a whole percentage") } else { (COUNT, "a whole number") };
            Some((metric, read(metric.label(), range, what)?))
        });
        let targets = targets.collect();
        let mut read_ms = |label, range, default_s| {
            u64::from(read(label, range, "a whole number of seconds").unwrap_or(default_s)) * 1000
        };
        let interval_ms = read_ms(INTERVAL_LABEL, INTERVAL_S, 15);
        let scale_down_after_ms = read_ms(SCALE_DOWN_AFTER_LABEL, SCALE_DOWN_AFTER_S, 300);
        let mut error = |label: &str, why: String| errors.push((label.to_owned(), why));
        for label in unread.keys() {
            error(label, "is not an autoscaling setting".to_owned());
        }
        if !labels.contains_key(MAX_LABEL) {
            error(MAX_LABEL, "is required for autoscaling".to_owned());
        } else if max.is_some_and(|it| it < min) {
            error(MAX_LABEL, format!("must be at least the minimum, {min}"));
        }
        if !Metric::ALL.iter().any(|it| labels.contains_key(it.label())) {
            let names = Metric::ALL.map(Metric::label).join(", ");
            error(MAX_LABEL, format!("needs a target: set at least one of {names}"));
        }
        match max {
            Some(max) if errors.is_empty() => Ok(Some(Self { min, max, targets, interval_ms, scale_down_after_ms })),
            _ => Err(errors),
        }
    }

    /// Returns the nearest count within the bounds.
    pub fn clamp(&self, count: u32) -> u32 {
        count.clamp(self.min, self.max)
    }
}

/// The autoscaler's part of an app's state.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Autoscaled {
    /// The instance count. Each version applies its own bounds to it; see [`crate::App::instance_count_of`].
    pub count: u32,
    /// The latest scalings, oldest first.
    pub history: Vec<Arc<Scaled>>,
}

/// A change of the instance count by the autoscaler.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scaled {
    /// When it was applied.
    pub at: Timestamp,
    /// The previous count.
    pub from: u32,
    /// The new count.
    pub to: u32,
    /// The load at that time.
    pub readings: Vec<Reading>,
}

/// An app's load by one metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reading {
    /// The metric.
    pub metric: Metric,
    /// The load that one instance should carry.
    pub target: u32,
    /// The sum over all sources, in thousandths of the metric's unit.
    pub total_milli: u64,
    /// The number of instances or gateways that provided a sample.
    pub sources: u32,
    /// The number that should have provided one and did not.
    pub missing: u32,
}

impl Reading {
    /// Returns the number of instances that carry the load at the target.
    pub fn needed(&self) -> u32 {
        u32::try_from(self.total_milli.div_ceil(u64::from(self.target.max(1)) * 1000)).unwrap_or(u32::MAX)
    }

    /// Returns whether the whole load was measured. Otherwise the total is a lower bound.
    pub const fn is_complete(&self) -> bool {
        self.sources > 0 && self.missing == 0
    }
}
