//! Renders releases and their lead time statistics.

use super::native::provenance;
use cluster::release_stats::{ReleaseRollout, ReleaseStats};
use cluster::{PathId, Release, Timestamp};
use wire::v2::Number;
use wire::{parse, time, v3};

const DAY_MS: f64 = 24.0 * 60.0 * 60.0 * 1000.0;

/// Returns a release's full ID, such as `/pay/1.4.0`.
pub fn release_id(project: &PathId, name: &str) -> String {
    format!("{}/{name}", if project.is_root() { "" } else { project.as_str() })
}

/// Renders a release, with its contents if `whole` is set.
pub fn release(project: &PathId, it: &Release, whole: bool) -> v3::Release {
    v3::Release {
        project: project.to_string(),
        name: it.name.clone(),
        at: time::print(it.at),
        committed_at: Some(it.committed_at).filter(|it| *it > Timestamp(0)).map(time::print),
        provenance: provenance(&it.provenance),
        content: whole.then(|| parse::release_content(&it.content)).flatten(),
    }
}

/// Renders lead time statistics.
pub fn flow(it: &ReleaseStats, now: Timestamp, days: u32, to: Option<&str>) -> v3::ReleaseStats {
    let mut totals: Vec<u64> = it.rollouts.iter().map(ReleaseRollout::total_ms).collect();
    totals.sort_unstable();
    // The retained history may be shorter than the requested period.
    let lasted = it.since.map_or(0.0, |since| now.since_ms(since) as f64 / DAY_MS);
    let per_day = f64::from(it.deployments) / lasted.clamp(1.0, f64::from(days));
    v3::ReleaseStats {
        days,
        to: to.map(str::to_owned),
        deployments: it.deployments,
        deployments_per_day: Number((per_day * 10.0).round() / 10.0),
        failed: it.failed,
        restored_seconds: percentile(&it.restored_ms, 50),
        median_seconds: percentile(&totals, 50),
        p90_seconds: percentile(&totals, 90),
        releases: it.rollouts.iter().map(release_timeline).collect(),
    }
}

fn release_timeline(it: &ReleaseRollout) -> v3::ReleaseTimeline {
    let stage = |(stage, ms): (&cluster::release_stats::Stage, &u64)| v3::Stage {
        name: stage.name().to_owned(),
        seconds: ms.div_ceil(1000),
    };
    v3::ReleaseTimeline {
        release: it.release.clone(),
        to: Some(it.to.clone()).filter(|it| !it.is_empty()),
        deployment: it.deployment.to_string(),
        at: time::print(it.at),
        seconds: it.total_ms().div_ceil(1000),
        stages: it.stages.iter().map(stage).collect(),
        slowest: it.slowest().name().to_owned(),
    }
}

/// Returns a percentile of sorted milliseconds, in seconds.
fn percentile(sorted: &[u64], of_hundred: usize) -> Option<u64> {
    let at = (sorted.len() * of_hundred).div_ceil(100).saturating_sub(1);
    sorted.get(at).map(|it| it.div_ceil(1000))
}
