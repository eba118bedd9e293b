//! Replica metrics.

use std::time::Duration;

use prometheus::{
    Gauge, Histogram, HistogramOpts, IntCounter, IntGauge, IntGaugeVec, Opts, Registry, exponential_buckets,
};

use crate::member::{Membership, Status};

/// The replica's Prometheus metrics. Clones share them.
#[derive(Clone)]
pub struct Metrics {
    commit: Histogram,
    sync: Histogram,
    apply: Histogram,
    batch: Histogram,
    refused: IntCounter,
    leading: IntGauge,
    term: IntGauge,
    applied: IntGauge,
    clock_ahead: Gauge,
    full: IntGauge,
    members: IntGaugeVec,
}

impl Metrics {
    /// Creates and registers the metrics.
    ///
    /// # Panics
    /// Panics if they are already registered.
    pub fn new(registry: &Registry) -> Self {
        let histogram = |name: &str, help: &str, start: f64, n: usize| {
            let buckets = exponential_buckets(start, 2.0, n).expect("constants in range");
            let it = Histogram::with_opts(HistogramOpts::new(name, help).buckets(buckets));
            let it = it.expect("the names are valid");
            registry.register(Box::new(it.clone())).expect("registered once");
            it
        };
        let gauge = |name: &str, help: &str| {
            let it = IntGauge::with_opts(Opts::new(name, help)).expect("the names are valid");
            registry.register(Box::new(it.clone())).expect("registered once");
            it
        };
        let clock_ahead = Gauge::new(
            "ekiden_clock_ahead_seconds",
            "How far this server's clock is ahead of the median of all servers' clocks.",
        )
        .expect("the names are valid");
        registry.register(Box::new(clock_ahead.clone())).expect("registered once");
        let members =
            Opts::new("ekiden_raft_members", "Raft members by role: voter, learner, or silent (unresponsive).");
        let members = IntGaugeVec::new(members, &["role"]).expect("the names are valid");
        registry.register(Box::new(members.clone())).expect("registered once");
        let refused = IntCounter::new(
            "ekiden_raft_refused_total",
            "Commands that were rejected or have an unknown outcome, due to no leader, a full disk or overload.",
        )
        .expect("the names are valid");
        registry.register(Box::new(refused.clone())).expect("registered once");
        Self {
            commit: histogram(
                "ekiden_raft_commit_seconds",
                "Time from a command's arrival at this server to its response.",
                0.000_05,
                18,
            ),
            sync: histogram("ekiden_raft_sync_seconds", "Time to write and sync one log frame.", 0.000_02, 18),
            apply: histogram(
                "ekiden_raft_apply_seconds",
                "Time to apply one batch of committed entries.",
                0.000_005,
                18,
            ),
            batch: histogram("ekiden_raft_batch_entries", "Entries written per sync.", 1.0, 13),
            refused,
            leading: gauge("ekiden_raft_leading", "1 while this server is the leader."),
            term: gauge("ekiden_raft_term", "The current Raft term."),
            applied: gauge("ekiden_raft_applied_index", "Index of the last applied entry."),
            clock_ahead,
            members,
            full: gauge("ekiden_raft_disk_full", "1 while the disk is full and commands are rejected."),
        }
    }

    pub(super) fn record_write(&self, n_entries: usize, took: Duration) {
        self.sync.observe(took.as_secs_f64());
        if n_entries > 0 {
            self.batch.observe(n_entries as f64);
        }
    }

    pub(super) fn applied(&self, _n_entries: u64, took: Duration) {
        self.apply.observe(took.as_secs_f64());
    }

    pub(super) fn record_result(&self, done: bool, took: Duration) {
        if done {
            self.commit.observe(took.as_secs_f64());
        } else {
            self.refused();
        }
    }

    pub(super) fn refused(&self) {
        self.refused.inc();
    }

    pub(super) fn status(&self, status: Status) {
        self.leading.set(i64::from(status.leading));
        self.term.set(status.term as i64);
    }

    pub(super) fn group(&self, group: &Membership) {
        for (role, who) in [("voter", &group.voters), ("learner", &group.learners), ("silent", &group.unresponsive)] {
            self.members.with_label_values(&[role]).set(who.len() as i64);
        }
    }

    pub(super) fn clock(&self, ahead_ms: i64) {
        self.clock_ahead.set(ahead_ms as f64 / 1000.0);
    }

    pub(super) fn clock_ahead_ms(&self) -> i64 {
        (self.clock_ahead.get() * 1000.0).round() as i64
    }

    pub(super) fn full(&self, is_full: bool) {
        self.full.set(is_full.into());
    }

    pub(super) fn is_full(&self) -> bool {
        self.full.get() != 0
    }

    pub(super) fn position(&self, applied: u64) {
        self.applied.set(applied as i64);
    }
}
