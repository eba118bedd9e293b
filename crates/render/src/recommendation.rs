//! Renders recommended CPU and memory.

use cluster::cost::right_sizing::{CPU_PERCENTILE, Finding, HEADROOM_PERCENT, HOURS_MIN, Sizing};
use cluster::cost::{Rates, steady_resources};
use cluster::protocol::UsageSummary;
use cluster::{App, Resources, State};
use wire::v2::Number;
use wire::v3::{self, RecommendationStatus};

const MIB: u64 = 1 << 20;

/// Renders the recommendations for apps, each with the usage that it is based on.
pub fn recommendations(
    state: &State,
    apps: &[(&App, &UsageSummary, Sizing)],
    notices: Vec<v3::UsageNotice>,
) -> v3::RecommendationList {
    let rates = Rates::of(state);
    let saving = |app: &App, sizing: &Sizing| {
        let mut spec = app.current.spec.clone();
        let before = rates?.monthly(&steady_resources(&spec, app.desired_count()));
        spec.run.resources = sizing.resources;
        Some(i128::from(before.0) - i128::from(rates?.monthly(&steady_resources(&spec, app.desired_count())).0))
    };
    let amount = |millionths: i128| Number(millionths as f64 / 1e6);
    let all = apps.iter().map(|(app, usage, sizing)| {
        let current = app.current.spec.run.resources;
        let status = if sizing.resources != current {
            RecommendationStatus::Resize
        } else if sizing.has_enough_data() {
            RecommendationStatus::Keep
        } else {
            RecommendationStatus::InsufficientData
        };
        v3::Recommendation {
            app: app.id.to_string(),
            status,
            instances: app.desired_count(),
            current: size(&current),
            recommended: size(&sizing.resources),
            usage: v3::ObservedUsage {
                hours: usage.n_hours(),
                cpus_p95: usage.cpu_percentile_milli(CPU_PERCENTILE).map(cores),
                memory_peak_bytes: usage.memory_peak_bytes,
                oom_kills: usage.oom_kills,
            },
            reasons: sizing.findings.iter().copied().map(reason).collect(),
            monthly_saving: saving(app, sizing).map(amount),
        }
    });
    let total = rates.map(|_| apps.iter().filter_map(|(app, _, sizing)| saving(app, sizing)).sum());
    v3::RecommendationList { recommendations: all.collect(), monthly_saving: total.map(amount), notices }
}

fn size(resources: &Resources) -> v3::InstanceSize {
    v3::InstanceSize { cpus: cores(resources.cpu_milli), mem: Number(resources.memory_bytes as f64 / MIB as f64) }
}

fn cores(milli: u64) -> Number {
    Number(milli as f64 / 1000.0)
}

fn reason(finding: Finding) -> String {
    match finding {
        Finding::ShortHistory(hours) => {
            format!("too little data: usage covers {hours} of the required {HOURS_MIN} hours")
        }
        Finding::MissingNode => "incomplete data: a node that runs the app did not report its usage".to_owned(),
        Finding::Cpu(milli) => format!(
            "CPU usage was at most {} cores in {CPU_PERCENTILE}% of the samples; adding {HEADROOM_PERCENT}% headroom",
            cores(milli).0
        ),
        Finding::CpuAutoscaled => "CPU is unchanged, because the autoscaler's target is a percentage of it".to_owned(),
        Finding::Memory(bytes) => {
            format!("memory peaked at {} MiB; adding {HEADROOM_PERCENT}% headroom", bytes.div_ceil(MIB))
        }
        Finding::OutOfMemory(bytes) => {
            format!("an instance ran out of memory at a limit of {} MiB", bytes.div_ceil(MIB))
        }
        Finding::EarlierOutOfMemory => "memory keeps extra headroom because of an earlier OOM kill".to_owned(),
        Finding::CacheShare => {
            "memory keeps extra headroom, because the service stores data in only a part of it".to_owned()
        }
        Finding::DatabaseMinimum(bytes) => {
            format!("memory keeps extra headroom, because the database needs {} MiB to restore a backup", bytes / MIB)
        }
        Finding::DerivedSetting => {
            "memory is unchanged, because the service's command derives a setting from it".to_owned()
        }
    }
}
