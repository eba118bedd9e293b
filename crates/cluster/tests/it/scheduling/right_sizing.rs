//! Recommended CPU and memory.

use crate::support::*;
use cluster::cost::right_sizing::{Finding, Sizing};
use cluster::protocol::{ObservedState, UsageSummary};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::*;

const HOUR_MS: u64 = 3_600_000;

fn running(cpu_milli: u64, memory_mib: u64) -> Cluster {
    let (mut cluster, mut spec) = (Cluster::with_nodes(1), app("/web", 1));
    spec.run.resources = Resources { cpu_milli, memory_bytes: memory_mib * MIB, disk_bytes: 0 };
    cluster.put(spec).unwrap();
    cluster.settle();
    cluster
}

/// Returns one sample per hour, and a single spike of CPU.
fn usage(hours: u64, cpu_milli: u32, memory_mib: u64) -> UsageSummary {
    let mut usage = UsageSummary::default();
    (0..hours).for_each(|hour| usage.add_sample(hour * HOUR_MS, Some(cpu_milli), Some(memory_mib * MIB)));
    usage.add_sample(0, Some(4_000), None);
    usage
}

/// Returns the recommended millicores and MiB, and the findings.
fn size(app: &App, usage: &UsageSummary) -> (u64, u64, Vec<Finding>) {
    let Sizing { resources, findings } = Sizing::of(app, usage, true, Timestamp(HOUR_MS));
    (resources.cpu_milli, resources.memory_bytes / MIB, findings)
}

#[test]
fn recommends_usage_plus_headroom() {
    for (current, used, expected) in [
        ((1_000, 1_024), (200, 200), (230, 240)),
        ((100, 256), (400, 250), (460, 288)),
        ((250, 256), (200, 200), (250, 256)),
        ((0, 0), (0, 1), (10, 32)),
    ] {
        let usage = usage(24, used.0, used.1);
        let (cpu, memory, _) = size(running(current.0, current.1).app("/web"), &usage);
        assert_eq!((cpu, memory), expected, "{current:?} using {used:?}");
        assert_eq!(size(running(cpu, memory).app("/web"), &usage).2, [], "the recommendation is stable");
    }
}

#[test]
fn a_backing_service_keeps_the_memory_that_its_settings_need() {
    for (kind, current, peak, expected) in [
        ("redis:7", 1_024, 120, 208),
        ("valkey:8", 1_024, 120, 208),
        ("memcached:1.6", 1_024, 120, 192),
        ("redis:7", 256, 180, 256),
        ("redis:7", 256, 250, 288),
        ("postgres:17", 512, 30, 256),
        ("postgres:17", 128, 30, 128),
        ("mariadb:11.4", 2_048, 800, 928),
        ("mysql:8.4", 1_024, 400, 768),
        ("own:1", 1_024, 120, 1_024),
    ] {
        let (mut cluster, mut spec) = (Cluster::with_nodes(1), app("/db", 1));
        cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
        spec.run.resources.memory_bytes = current * MIB;
        spec.run.cmd = Some("serve --cache $MARATHON_APP_RESOURCE_MEM".to_owned());
        spec.policy.add_labels([("EKIDEN_BACKING_SERVICE", kind)]);
        cluster.put(spec).unwrap();
        assert_eq!(size(cluster.app("/db"), &usage(24, 10, peak)).1, expected, "{kind} at {peak} of {current} MiB");
    }
}

#[test]
fn changes_nothing_without_a_day_of_complete_data() {
    let cluster = running(1_000, 1_024);
    assert_eq!(size(cluster.app("/web"), &usage(23, 10, 10)), (1_000, 1_024, vec![Finding::ShortHistory(23)]));
    let partial = Sizing::of(cluster.app("/web"), &usage(300, 10, 10), false, Timestamp(0));
    assert_eq!((partial.resources.cpu_milli, partial.findings), (1_000, vec![Finding::MissingNode]));
}

#[test]
fn oom_kill_raises_memory_once_and_for_good() {
    let mut killed = usage(24, 80, 20);
    killed.add_oom_kills(1, Some(128 * MIB));
    assert_eq!(size(running(100, 128).app("/web"), &killed), (100, 192, vec![Finding::OutOfMemory(128 * MIB)]));
    for (current, expected) in [(160, 160), (192, 192), (1_024, 192)] {
        assert_eq!(size(running(100, current).app("/web"), &killed).1, expected, "{current}");
    }
    let mut unknown_limit = usage(24, 80, 20);
    unknown_limit.add_oom_kills(1, None);
    assert_eq!(size(running(100, 128).app("/web"), &unknown_limit), (100, 128, vec![Finding::EarlierOutOfMemory]));
}

#[test]
fn oom_kill_before_the_first_sample_raises_memory() {
    let (mut cluster, none) = (running(100, 64), UsageSummary::default());
    let end = Termination { kind: TerminationKind::OutOfMemory, exit_code: Some(137), message: String::new() };
    cluster.report(cluster.wanted("/web")[0], ObservedState::Ended(end));
    assert_eq!(size(cluster.app("/web"), &none).1, 96);
    let weeks_later = Sizing::of(cluster.app("/web"), &none, true, Timestamp(15 * 24 * HOUR_MS));
    assert_eq!(weeks_later.resources.memory_bytes, 64 * MIB);
}

#[test]
fn keeps_the_cpu_that_the_autoscaler_targets() {
    let mut app = running(1_000, 1_024).app("/web").clone();
    std::sync::Arc::make_mut(&mut app.current).spec.policy.add_labels([("EKIDEN_AUTOSCALE_CPU", "70")]);
    assert_eq!(
        size(&app, &usage(24, 200, 200)),
        (1_000, 240, vec![Finding::CpuAutoscaled, Finding::Memory(200 * MIB)])
    );
}
