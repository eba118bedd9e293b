//! `ekiden top`.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::commands::inspect::logs;
use crate::error::Result;
use crate::output::table::{Cell, Table};
use crate::text;
use clap::{Args, ValueEnum};
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;
use wire::v3::{InstanceUsage, NodeList, Usage, UsagePoint};

/// Fits a standard terminal, together with the header and footer.
const ROWS_ON_TERMINAL: usize = 20;

/// Longer lines would wrap on a standard terminal, which breaks redrawing.
const WIDTH: usize = 79;

const MIB: f64 = 1024.0 * 1024.0;

/// Show resource usage by app, instance or node.
#[derive(Clone, Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub struct Top {
    /// Show the instances of this app, pod or group instead of all apps
    #[arg(value_parser = text::id)]
    pub(crate) id: Option<String>,
    /// Show the instances of all apps
    #[arg(short, long, conflicts_with = "id")]
    instances: bool,
    /// Show each node's usage and capacity
    #[arg(long, conflicts_with_all = ["id", "instances"])]
    nodes: bool,
    /// The column to sort by
    #[arg(short, long, value_enum, default_value_t, value_name = "BY")]
    sort: SortKey,
    /// The maximum number of rows [default: 20 on a terminal, otherwise all]
    #[arg(short = 'n', long, value_name = "N")]
    limit: Option<usize>,
    /// Print once, even on a terminal
    #[arg(long)]
    once: bool,
}

/// The sort order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum SortKey {
    /// CPU usage
    #[default]
    Cpu,
    /// Memory usage
    Mem,
    /// Network traffic, in and out
    Net,
    /// Name
    Name,
}

const AFTER_HELP: &str = "\
On a terminal, the display refreshes until Ctrl-C. Otherwise it prints once. CPUS and MEM show usage and the \
requested amount; an instance can use more CPU than it requested if there is spare capacity. WAITS is the share of \
time spent waiting for a CPU, and VOLUME the disk space that persistent volumes use. Usage is sampled every five seconds.";

#[derive(Clone, Debug, Default)]
struct Row {
    name: String,
    node: String,
    n_instances: usize,
    cpus: f64,
    cpus_requested: f64,
    memory_bytes: f64,
    /// The memory limit, if any.
    memory_limit: Option<f64>,
    received: f64,
    sent: f64,
    waits: f64,
    /// The disk space that its volumes use, if it has any.
    volume_bytes: Option<u64>,
}

impl Top {
    pub(crate) async fn run(&self, session: &mut Session<'_>) -> Result<()> {
        if !session.draws_data_in_place() || self.once || !session.is_human_readable() {
            let (stats, value) = session.request::<Usage>(Request::get("/v3/stats")).await?;
            if session.is_json() {
                let all = value["instances"].as_array().into_iter().flatten().zip(&stats.instances);
                let all: Vec<&Value> = all.filter(|(_, it)| self.is_wanted(it)).map(|it| it.0).collect();
                return session.json(&all);
            }
            let table = self.table(session, &stats).await?;
            if table.is_empty()
                && let Some(id) = &self.id
            {
                logs::ensure_exists(session, id).await?;
            }
            session.table(&table, "no running instances, or no measurements yet")?;
            print_notices(session, &stats);
            return Ok(());
        }
        let mut n_drawn = 0;
        loop {
            let (stats, _) = session.request::<Usage>(Request::get("/v3/stats")).await?;
            let lines = self.table(session, &stats).await?.render(true, false);
            let notices = stats.notices.iter().map(|it| text::line(&it.message).into_owned());
            let clock = format!("{}  Ctrl-C to quit", text::clock(session.now_ms()));
            let all: Vec<String> = lines.lines().map(str::to_owned).chain(notices.take(1)).chain([clock]).collect();
            let up = if n_drawn > 0 { format!("\x1b[{n_drawn}A\r") } else { String::new() };
            let lines: Vec<String> = all.iter().map(|it| format!("\x1b[2K{}\n", text::truncate(it, WIDTH))).collect();
            session.data(&format!("{up}{}\x1b[J", lines.concat()))?;
            n_drawn = all.len();
            tokio::time::sleep(Duration::from_secs(stats.step.clamp(5, 60) / 3)).await;
        }
    }

    fn is_wanted(&self, it: &InstanceUsage) -> bool {
        let Some(id) = &self.id else { return true };
        let id = text::app_id(id);
        it.app == id || id == "/" || it.app.strip_prefix(&id).is_some_and(|it| it.starts_with('/'))
    }

    async fn table(&self, session: &Session<'_>, stats: &Usage) -> Result<Table> {
        let wanted = stats.instances.iter().filter(|it| self.is_wanted(it) && it.ended_at.is_none());
        let measured = wanted.filter_map(|it| Some((it, it.values.last()?)));
        let mut rows: Vec<Row> = if self.nodes {
            nodes(session, measured).await?
        } else if self.id.is_some() || self.instances {
            measured.map(|(it, used)| row(it, used, self.name(session, it))).collect()
        } else {
            sum_by(measured, |it| it.app.clone())
        };
        rows.sort_by(|a, b| {
            let by = |it: &Row| match self.sort {
                SortKey::Cpu => it.cpus,
                SortKey::Mem => it.memory_bytes,
                SortKey::Net => it.received + it.sent,
                SortKey::Name => 0.0,
            };
            by(b).total_cmp(&by(a)).then_with(|| a.name.cmp(&b.name))
        });
        let limit = self.limit.or_else(|| session.draws_data_in_place().then_some(ROWS_ON_TERMINAL));
        rows.truncate(limit.unwrap_or(usize::MAX));
        Ok(self.print(&rows))
    }

    /// Omits the app from the name if the user specified it.
    fn name(&self, session: &Session<'_>, it: &InstanceUsage) -> String {
        let short = text::short_id(&it.instance);
        match (session.is_wide(), self.id.is_some()) {
            (true, _) => it.instance.clone(),
            (false, true) => short.to_owned(),
            (false, false) => format!("{} {short}", it.app),
        }
    }

    fn print(&self, rows: &[Row]) -> Table {
        let is_one = self.id.is_some() || self.instances;
        let mut heading = vec![if self.nodes {
            "NODE"
        } else if is_one {
            "INSTANCE"
        } else {
            "APP"
        }];
        heading.push(if is_one { "NODE" } else { "INSTANCES" });
        heading.extend(["CPUS", "MEM", "NET IN", "NET OUT", "WAITS"]);
        let has_volumes = rows.iter().any(|row| row.volume_bytes.is_some());
        heading.extend(has_volumes.then_some("VOLUME"));
        let mut table = Table::new(&heading);
        for it in rows {
            let of = it.memory_limit.map(|it| format!("/{}", text::bytes(it as u64))).unwrap_or_default();
            let mut cells = vec![
                (&it.name).into(),
                if is_one { (&it.node).into() } else { Cell::right(it.n_instances.to_string()) },
                Cell::right(format!("{:.2}/{}", it.cpus, text::number(it.cpus_requested))),
                Cell::right(format!("{}{of}", text::bytes(it.memory_bytes as u64))),
                Cell::right(format!("{}/s", text::bytes(it.received as u64))),
                Cell::right(format!("{}/s", text::bytes(it.sent as u64))),
                Cell::right(format!("{:.0}%", it.waits * 100.0)),
            ];
            cells.extend(has_volumes.then(|| Cell::right(it.volume_bytes.map_or_else(|| "-".to_owned(), text::bytes))));
            table.row(cells);
        }
        table
    }
}

fn print_notices(session: &mut Session<'_>, stats: &Usage) {
    for it in &stats.notices {
        session.note(&it.message);
    }
}

fn row(it: &InstanceUsage, used: &UsagePoint, name: String) -> Row {
    let bytes = |it: Option<u64>| it.unwrap_or(0) as f64;
    Row {
        name,
        node: it.node.clone(),
        n_instances: 1,
        cpus: used.cpus.map_or(0.0, |it| it.0),
        cpus_requested: it.requested_cpus.0,
        memory_bytes: bytes(used.memory_bytes),
        memory_limit: it.memory_limit_bytes.map(|it| it as f64),
        received: bytes(used.received_bytes_per_second),
        sent: bytes(used.sent_bytes_per_second),
        waits: used.waiting.map_or(0.0, |it| it.0),
        volume_bytes: it.volume_bytes,
    }
}

/// Sums usage by name. For CPU wait, takes the maximum.
fn sum_by<'a>(
    measured: impl Iterator<Item = (&'a InstanceUsage, &'a UsagePoint)>,
    name: impl Fn(&InstanceUsage) -> String,
) -> Vec<Row> {
    let mut rows: BTreeMap<String, Row> = BTreeMap::new();
    for (it, used) in measured {
        let more = row(it, used, name(it));
        let Some(sum) = rows.get_mut(&more.name) else {
            rows.insert(more.name.clone(), more);
            continue;
        };
        sum.n_instances += 1;
        sum.cpus += more.cpus;
        sum.cpus_requested += more.cpus_requested;
        sum.memory_bytes += more.memory_bytes;
        sum.memory_limit = sum.memory_limit.zip(more.memory_limit).map(|(sum, it)| sum + it);
        sum.received += more.received;
        sum.sent += more.sent;
        sum.volume_bytes = sum.volume_bytes.into_iter().chain(more.volume_bytes).reduce(u64::saturating_add);
        sum.waits = sum.waits.max(more.waits);
    }
    rows.into_values().collect()
}

/// Returns each node's usage and capacity.
async fn nodes<'a>(
    session: &Session<'_>,
    measured: impl Iterator<Item = (&'a InstanceUsage, &'a UsagePoint)>,
) -> Result<Vec<Row>> {
    let (list, _) = session.request::<NodeList>(Request::get("/v3/nodes")).await?;
    let used: BTreeMap<String, Row> =
        sum_by(measured, |it| it.node.clone()).into_iter().map(|it| (it.name.clone(), it)).collect();
    let rows = list.nodes.into_iter().map(|node| Row {
        cpus_requested: node.capacity.cpus.0,
        memory_limit: Some(node.capacity.mem.0 * MIB),
        ..used.get(&node.name).cloned().unwrap_or_else(|| Row { name: node.name, ..Row::default() })
    });
    Ok(rows.collect())
}
