//! Summaries of an app's resource usage over days, which agents keep and servers merge.

use crate::AppId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The number of complete days of usage that agents keep, in addition to the current day.
pub const HISTORY_DAYS: u64 = 14;

/// CPU samples are rounded up to this many significant bits, which adds at most a sixteenth.
const CPU_BITS: u32 = 5;

const HOUR_MS: u64 = 3_600_000;

/// A response to [`AgentQuery::UsageHistory`](crate::protocol::AgentQuery::UsageHistory).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UsageHistoryResponse {
    /// The usage of a batch of apps.
    Apps(Vec<(AppId, UsageSummary)>),
    /// End of the response.
    End,
    /// The query failed.
    Failed {
        /// The error message.
        reason: String,
    },
}

/// The distribution of the samples of an app's instances. Summaries of different days and nodes can be merged. Agents
/// also store it on disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UsageSummary {
    /// The hours with samples, as one bit per hour for each day since the Unix epoch.
    hours: BTreeMap<u64, u32>,
    /// The number of samples by CPU usage in millicores, rounded up.
    cpu: BTreeMap<u32, u64>,
    /// The highest working set of one instance.
    pub memory_peak_bytes: Option<u64>,
    /// The number of OOM kills.
    pub oom_kills: u64,
    /// The highest memory limit at which an OOM kill happened, if known.
    pub oom_limit_bytes: Option<u64>,
}

impl UsageSummary {
    /// Returns the day since the Unix epoch that contains a time.
    pub const fn day_of(time_ms: u64) -> u64 {
        time_ms / HOUR_MS / 24
    }

    /// Adds one instance's sample, taken at this wall-clock time.
    pub fn add_sample(&mut self, time_ms: u64, cpu_milli: Option<u32>, memory_bytes: Option<u64>) {
        *self.hours.entry(Self::day_of(time_ms)).or_default() |= 1 << (time_ms / HOUR_MS % 24);
        self.memory_peak_bytes = self.memory_peak_bytes.max(memory_bytes);
        if let Some(milli) = cpu_milli {
            let step = 1 << (u32::BITS - milli.leading_zeros()).saturating_sub(CPU_BITS);
            self.count_cpu(milli.checked_next_multiple_of(step).unwrap_or(u32::MAX), 1);
        }
    }

    /// Adds OOM kills under a memory limit.
    pub fn add_oom_kills(&mut self, n: u64, limit_bytes: Option<u64>) {
        self.oom_kills = self.oom_kills.saturating_add(n);
        self.oom_limit_bytes = self.oom_limit_bytes.max(limit_bytes);
    }

    /// Adds the samples of another summary.
    pub fn merge(&mut self, other: &Self) {
        for (day, hours) in &other.hours {
            *self.hours.entry(*day).or_default() |= hours;
        }
        for (milli, n) in &other.cpu {
            self.count_cpu(*milli, *n);
        }
        self.memory_peak_bytes = self.memory_peak_bytes.max(other.memory_peak_bytes);
        self.add_oom_kills(other.oom_kills, other.oom_limit_bytes);
    }

    /// Returns the number of distinct clock hours with samples.
    pub fn n_hours(&self) -> u32 {
        self.hours.values().map(|it| it.count_ones()).sum()
    }

    /// Returns the CPU usage that this percentage of the samples does not exceed, or `None` without samples.
    pub fn cpu_percentile_milli(&self, percent: u64) -> Option<u64> {
        let total: u128 = self.cpu.values().map(|it| u128::from(*it)).sum();
        let mut seen = 0;
        let reached = self.cpu.iter().find(|(_, n)| {
            seen += u128::from(**n);
            seen * 100 >= total * u128::from(percent)
        });
        reached.map(|(milli, _)| u64::from(*milli))
    }

    fn count_cpu(&mut self, milli: u32, n: u64) {
        let count = self.cpu.entry(milli).or_default();
        *count = count.saturating_add(n);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_cpu(samples: impl IntoIterator<Item = u32>) -> UsageSummary {
        let mut summary = UsageSummary::default();
        samples.into_iter().for_each(|it| summary.add_sample(0, Some(it), None));
        summary
    }

    #[test]
    fn percentile_is_at_most_a_sixteenth_too_high() {
        assert_eq!(of_cpu([]).cpu_percentile_milli(95), None);
        for top in [20, 100, 1_000, 64_000] {
            let (exact, found) = (u64::from(top) * 95 / 100, of_cpu(1..=top).cpu_percentile_milli(95).unwrap());
            assert!((exact..=exact + exact / 16).contains(&found), "{exact}: {found}");
        }
        assert!(of_cpu(0..=64_000).cpu.len() <= 209, "the size does not grow with the number of samples");
        assert_eq!(of_cpu([u32::MAX]).cpu_percentile_milli(95), Some(u32::MAX.into()));
    }

    #[test]
    fn merging_counts_each_hour_once() {
        let (mut first, mut second) = (UsageSummary::default(), UsageSummary::default());
        (0..20).for_each(|hour| first.add_sample(hour * HOUR_MS, Some(10), Some(5)));
        (10..30).for_each(|hour| second.add_sample(hour * HOUR_MS + 1, Some(30), Some(3)));
        second.add_oom_kills(2, Some(64));
        first.merge(&second);
        assert_eq!((first.n_hours(), first.memory_peak_bytes), (30, Some(5)));
        assert_eq!((first.oom_kills, first.oom_limit_bytes), (2, Some(64)));
        assert_eq!([50, 51].map(|it| first.cpu_percentile_milli(it)), [Some(10), Some(30)]);
    }
}
