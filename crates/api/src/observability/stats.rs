//! `GET /v3/stats`: current and past resource usage of instances, measured by the agents.

use crate::context::Api;
use crate::shared::stats_query::{TotalUsage, aggregate};
use crate::transport::error::{Error, Missing};
use crate::transport::request::Request;
use crate::transport::response::ok;
use crate::transport::times::parse_time_ns;
use axum::response::Response;
use background::agents::{GatheredUsage, gather, usage_at};
use cluster::{AppId, InstanceId, NodeId, State, Timestamp};
use model::protocol::{InstanceUsage, SAMPLE_INTERVAL_MS, SAMPLES_RETAINED, StatsQuery, Usage};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use wire::v2::Number;
use wire::{time, v3};

/// Default time range.
const DEFAULT_RANGE_MS: u64 = 15 * 60_000;

/// Default number of data points, enough for a chart.
const DEFAULT_POINTS: u64 = 240;

/// Maximum number of instances reported individually. The total covers all of them.
const INSTANCES_MAX: usize = 50;

/// In larger clusters, only nodes that currently run a matching instance are queried.
const BROADCAST_NODES_MAX: usize = 64;

/// Maximum number of apps, instances or nodes in one query.
const FILTERS_MAX: usize = 100;

/// Time that an agent needs to read its counters after a sample starts.
const SAMPLE_DELAY_MS: u64 = 500;

/// A parsed stats request.
struct StatsRequest {
    nodes: Vec<NodeId>,
    query: StatsQuery,
}

impl StatsRequest {
    /// Returns whether the query has no filter, in which case only current usage is reported.
    fn is_unfiltered(&self) -> bool {
        self.nodes.is_empty() && self.query.apps.is_empty() && self.query.instances.is_empty()
    }
}

/// `GET /v3/stats`
pub(crate) async fn get(api: &Api, request: &Request) -> Result<Response, Error> {
    let asked = parse_request(request, api.control.now())?;
    let state = api.state().await?;
    if let Some(node) = asked.nodes.iter().find(|it| state.node(it).is_none()) {
        return Err(Error::NotFound(Missing::Node, format!("Node '{node}' does not exist")));
    }
    let (nodes, silent) = nodes_to_query(&asked, &state, &api.control.answering());
    let mut gathered = gather(&api.control, nodes, &asked.query).await;
    gathered.failed.extend(silent.into_iter().map(|it| (it, "its agent is not connected".to_owned())));
    if gathered.used.is_empty()
        && let Some(app) = asked.query.apps.iter().find(|it| state.app(it).is_none())
    {
        return Err(Error::no_app(app));
    }
    let volume_bytes = |id| api.volume_usages.used_bytes(state.reservation(state.instance(id)?.reservation?)?);
    ok(&render(gathered, &asked, volume_bytes))
}

/// Parses the query and reports all errors together.
fn parse_request(request: &Request, now: Timestamp) -> Result<StatsRequest, Error> {
    let mut wrong = Vec::new();
    let given = &request.query;
    let mut asked = StatsRequest {
        nodes: given.all("node").take(FILTERS_MAX).map(NodeId::new).collect(),
        query: StatsQuery::default(),
    };
    for text in given.all("app").take(FILTERS_MAX) {
        match AppId::parse(text) {
            Ok(id) => asked.query.apps.push(id),
            Err(error) => wrong.push(format!("parameter 'app': {error}")),
        }
    }
    for text in given.all("instance").take(FILTERS_MAX) {
        match text.parse::<InstanceId>().or_else(|_| render::parse_task_id(text).map(|it| it.1)) {
            Ok(id) => asked.query.instances.push(id),
            Err(_) => wrong.push(format!("parameter 'instance' must be a task ID or an instance ID, got '{text}'")),
        }
    }
    // The latest sample that all agents have taken.
    let last = now.0.saturating_sub(SAMPLE_DELAY_MS) / SAMPLE_INTERVAL_MS;
    let since = given.first("since").map(|text| (text, parse_time_ns(text, now.0.saturating_mul(1_000_000))));
    let step = given.first("step").map(|text| (text, step(text)));
    if let Some((text, None)) = since {
        wrong.push(format!(
            "parameter 'since' must be a timestamp such as 2026-11-28T12:00:00Z or a duration such as 10m, got \
             '{text}'"
        ));
    }
    if let Some((text, None)) = step {
        wrong.push(format!("parameter 'step' must be a multiple of 5 s up to 1h, such as 15s or 1m, got '{text}'"));
    }
    if asked.is_unfiltered() && wrong.is_empty() && (since.is_some() || step.is_some()) {
        let what = "parameters 'since' and 'step' require 'app', 'instance' or 'node'; without a filter, only current \
                 usage is available";
        wrong.push(what.to_owned());
    }
    if !wrong.is_empty() {
        return Err(Error::Argument(wrong.join("; ")));
    }
    if asked.is_unfiltered() {
        // Allow for a missed sample.
        (asked.query.first, asked.query.step, asked.query.count) = (last.saturating_sub(2), 3, 1);
        return Ok(asked);
    }
    let since_ms = since.and_then(|it| it.1).map_or(now.0.saturating_sub(DEFAULT_RANGE_MS), |ns| ns / 1_000_000);
    let first = (since_ms / SAMPLE_INTERVAL_MS).clamp(last.saturating_sub(SAMPLES_RETAINED - 1), last);
    let step = step.and_then(|it| it.1).unwrap_or_else(|| (last - first + 1).div_ceil(DEFAULT_POINTS));
    // Align to the step, so that repeated queries return the same values.
    let first = first / step * step;
    (asked.query.first, asked.query.step) = (first, step as u32);
    asked.query.count = ((last - first) / step + 1) as u32;
    Ok(asked)
}

/// Parses a step as a number of samples: `15s` is 3.
fn step(text: &str) -> Option<u64> {
    let number = text.trim_end_matches(|it: char| it.is_ascii_alphabetic());
    let unit_ms = match &text[number.len()..] {
        "s" | "" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        _ => return None,
    };
    let ms = number.parse::<u64>().ok()?.checked_mul(unit_ms)?;
    let step = ms / SAMPLE_INTERVAL_MS;
    (ms.is_multiple_of(SAMPLE_INTERVAL_MS) && (1..=SAMPLES_RETAINED).contains(&step)).then_some(step)
}

/// Returns the nodes to query, split into connected and disconnected. Terminated instances may have run on any node, so
/// all nodes are queried unless the cluster is large.
fn nodes_to_query(asked: &StatsRequest, state: &State, answering: &[NodeId]) -> (Vec<NodeId>, Vec<NodeId>) {
    let StatsQuery { apps, instances, .. } = &asked.query;
    let wanted: BTreeSet<NodeId> = if !asked.nodes.is_empty() {
        asked.nodes.iter().cloned().collect()
    } else if asked.is_unfiltered() || answering.len() <= BROADCAST_NODES_MAX {
        state.nodes().filter(|it| !it.is_lost()).map(|it| it.id().clone()).collect()
    } else {
        let of_apps = apps.iter().filter_map(|it| state.app(it)).flat_map(|it| state.instances_of(it));
        let named = instances.iter().filter_map(|it| state.instance(*it));
        of_apps.chain(named).map(|it| it.node.clone()).collect()
    };
    wanted.into_iter().partition(|it| answering.contains(it))
}

fn render(
    gathered: GatheredUsage,
    asked: &StatsRequest,
    volume_bytes: impl Fn(InstanceId) -> Option<u64>,
) -> v3::Usage {
    let query = &asked.query;
    let total = aggregate(&gathered.used, query);
    let total = total.iter().enumerate().filter(|it| *it.1 != TotalUsage::default());
    let total = total.map(|(at, it)| v3::UsagePoint {
        instances: Some(it.instances),
        failures: Some(it.failures),
        requested_cpus: Some(Number(it.cpu_milli as f64 / 1000.0)),
        memory_limit_bytes: it.memory_limit_bytes,
        ..render_sample(it.used, at, query)
    });
    let total = total.collect();
    let mut used = gathered.used;
    // Running instances first, then the most recently terminated.
    used.sort_by_key(|(_, it)| Reverse((it.ended_ms.is_none(), it.ended_ms, it.instance)));
    let n_shown = if asked.is_unfiltered() { used.len() } else { used.len().min(INSTANCES_MAX) };
    let omitted = (used.len() - n_shown) as u32;
    let notices = gathered.failed.into_iter().map(|(node, reason)| v3::UsageNotice {
        message: format!("usage data from node {node} is missing: {reason}"),
        node: node.to_string(),
    });
    let shown = used.into_iter().take(n_shown);
    let instances = shown
        .map(|(node, it)| v3::InstanceUsage { volume_bytes: volume_bytes(it.instance), ..instance(&node, it, query) });
    v3::Usage {
        step: u64::from(query.step) * SAMPLE_INTERVAL_MS / 1_000,
        total,
        instances: instances.collect(),
        omitted,
        notices: notices.collect(),
    }
}

fn instance(node: &NodeId, it: InstanceUsage, query: &StatsQuery) -> v3::InstanceUsage {
    let values = (0..query.count as usize).map(|at| (at, usage_at(&it.used, at)));
    let values = values.filter(|(_, used)| *used != Usage::default());
    v3::InstanceUsage {
        values: values.map(|(at, used)| render_sample(used, at, query)).collect(),
        instance: render::task_id(&it.app, it.instance),
        app: it.app.to_string(),
        node: node.to_string(),
        slot: it.slot,
        requested_cpus: Number(it.cpu_milli as f64 / 1000.0),
        memory_limit_bytes: it.memory_limit_bytes,
        ended_at: it.ended_ms.map(|it| time::print(Timestamp(it))),
        failed: it.failed,
        missing: it.missing,
        volume_bytes: None,
    }
}

fn render_sample(used: Usage<Option<u64>>, at: usize, query: &StatsQuery) -> v3::UsagePoint {
    let measurement = query.first + at as u64 * u64::from(query.step);
    let millionths = |it: Option<u64>| it.map(|it| Number(it as f64 / 1e6));
    v3::UsagePoint {
        time: time::print(Timestamp(measurement * SAMPLE_INTERVAL_MS)),
        cpus: millionths(used.cpu_micro),
        waiting: millionths(used.waiting_micro),
        memory_bytes: used.memory_bytes,
        oom_kills: used.oom_kills,
        received_bytes_per_second: used.received_bytes,
        sent_bytes_per_second: used.sent_bytes,
        read_bytes_per_second: used.read_bytes,
        written_bytes_per_second: used.written_bytes,
        ..v3::UsagePoint::default()
    }
}
