//! `make bench`: runs the benchmarks, prints all results and writes the main ones to `docs/reference/benchmarks.md`.
//!
//! ```text
//! bench [--quick] [SECTION...]
//! ```
//!
//! [`SECTIONS`] lists the sections; the default is all. `--quick` is a smoke test that writes nothing. `BENCH_EKIDEN`
//! names another `ekiden` binary than the release build, and `BENCH_PRINT_ONLY` leaves the document unchanged. The
//! module [`gateway`] has more variables.

mod agents;
mod api;
mod bucket;
mod commands;
mod consolidation;
mod containers;
mod data;
mod directories;
mod docker;
mod etcd;
mod events;
mod fleet;
mod frames;
mod gateway;
mod groups;
mod host;
mod http;
mod idle_gateways;
mod load;
mod logs;
mod plan;
mod problem_list;
mod process;
mod report;
mod routing_table;
mod secured;
mod servers;

use anyhow::{Context as _, Result, bail};
use process::Scratch;
use report::Table;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// The allocator of `ekiden`, because some sections run its code in this process.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The sections, in document order. `gateway` must be last, because it replaces the process.
const SECTIONS: [(&str, &str); 16] = [
    ("plan", PLAN_TITLE),
    ("containers", containers::TITLE),
    ("commands", commands::TITLE),
    ("api", api::TITLE),
    ("groups", groups::TITLE),
    ("directories", directories::TITLE),
    ("events", events::TITLE),
    ("agents", fleet::TITLE),
    ("problems", problem_list::TITLE),
    ("routing-table", routing_table::TITLE),
    ("consolidation", consolidation::TITLE),
    ("data", data::TITLE),
    ("bucket", bucket::TITLE),
    ("logs", logs::TITLE),
    ("secured", secured::TITLE),
    ("gateway", gateway::TITLE),
];

const PLAN_TITLE: &str = "Scheduler throughput on one core";
const PLAN_METHOD: &str = "\
Planning, placement and apply run on one thread, without disk, network or Raft, for nodes of four sizes in 50 racks and apps of 100 instances.
*Cold* fills an empty cluster, and *one more instance* scales an app in a settled one.
*Mixed* is a quarter each of no constraint, `GROUP_BY`, `UNIQUE` and `LIKE`.";

/// Workload sizes.
struct Scale {
    n_containers: usize,
    n_rounds: usize,
    n_kills: usize,
    /// Duration of one round at one client count.
    load: Duration,
    n_apps: usize,
    n_instances: usize,
    n_readers: usize,
    n_nodes: usize,
    data_mib: usize,
}

const FULL: Scale = Scale {
    n_containers: 50,
    n_rounds: 3,
    n_kills: 10,
    load: Duration::from_secs(4),
    n_apps: 1_000,
    n_instances: 1_000,
    n_readers: 1_000,
    n_nodes: 2_000,
    data_mib: 1_024,
};
const QUICK: Scale = Scale {
    n_containers: 5,
    n_rounds: 1,
    n_kills: 2,
    load: Duration::from_millis(500),
    n_apps: 100,
    n_instances: 100,
    n_readers: 100,
    n_nodes: 100,
    data_mib: 64,
};

fn main() -> ExitCode {
    let mut wanted: Vec<String> = std::env::args().skip(1).collect();
    if let [first, n] = wanted.as_slice()
        && first == api::CHILD_FLAG
    {
        return exit_code(api::child(n));
    }
    let quick = wanted.iter().any(|it| it == "--quick");
    let is_isolated = wanted.iter().any(|it| it == gateway::ISOLATED_FLAG);
    wanted.retain(|it| it != "--quick" && it != gateway::ISOLATED_FLAG);
    // Use one thread, so that the load generator leaves the CPU to the systems under test.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("build runtime");
    let result = runtime.block_on(interruptible(&wanted, quick, is_isolated));
    // The scheduler and gateway benchmarks run on a blocking thread and cannot be cancelled.
    runtime.shutdown_background();
    exit_code(result)
}

fn exit_code(result: Result<()>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bench: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// Runs until done or until a signal arrives. A signal stops all child processes first.
async fn interruptible(wanted: &[String], quick: bool, is_isolated: bool) -> Result<()> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        result = run(wanted, quick, is_isolated) => result,
        _ = interrupt.recv() => bail!("interrupted"),
        _ = terminate.recv() => bail!("terminated"),
    }
}

async fn run(wanted: &[String], quick: bool, is_isolated: bool) -> Result<()> {
    if let Some(unknown) = wanted.iter().find(|it| SECTIONS.iter().all(|(name, _)| name != it)) {
        bail!("unknown section {unknown}; expected one of: {}", SECTIONS.map(|(name, _)| name).join(" "));
    }
    // Checked before the other sections spend their time.
    let is_gateway_complete = gateway::Options::from_env(quick)?.is_complete();
    let scratch = Scratch::take()?;
    let scale = if quick { &QUICK } else { &FULL };
    let document = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs/reference/benchmarks.md");
    // A partial run changes only its own sections.
    let hardware = if wanted.is_empty() { Some(host::hardware(&scratch.fresh("disk")?)) } else { None };
    let titles = SECTIONS.map(|(_, title)| title);
    let mut summary = String::new();
    for (name, title) in SECTIONS {
        if !wanted.is_empty() && !wanted.iter().any(|it| it == name) {
            continue;
        }
        if name == "gateway" && !is_isolated {
            print!("{summary}");
            drop(scratch);
            return gateway::restart_isolated(quick);
        }
        let date = host::date().context("cannot read the date")?;
        eprintln!("load average: {}", host::load_average().context("cannot read the load average")?);
        let mut table = Table::default();
        match name {
            "plan" => {
                table = tokio::task::spawn_blocking(move || {
                    table.section(title);
                    table.describe_method(PLAN_METHOD);
                    plan::run(&mut table);
                    table
                })
                .await?;
            }
            "containers" => containers::run(&mut table, &scratch, scale).await?,
            "commands" => commands::run(&mut table, &scratch, scale).await?,
            "groups" => groups::run(&mut table, &scratch, scale).await?,
            "directories" => directories::run(&mut table, &scratch, scale).await?,
            "events" => events::run(&mut table, &scratch, scale).await?,
            "agents" => fleet::run(&mut table, &scratch, scale).await?,
            "problems" => problem_list::run(&mut table, &scratch, scale).await?,
            "routing-table" => routing_table::run(&mut table, &scratch, scale).await?,
            "consolidation" => consolidation::run(&mut table, &scratch, scale).await?,
            "data" => data::run(&mut table, &scratch, scale).await?,
            "bucket" => bucket::run(&mut table, &scratch, scale).await?,
            "logs" => logs::run(&mut table, &scratch, scale).await?,
            "secured" => secured::run(&mut table, &scratch, scale).await?,
            "gateway" => {
                let (dir, options) = (scratch.fresh("gateway")?, gateway::Options::from_env(quick)?);
                table = tokio::task::spawn_blocking(move || gateway::run(&dir, &options)).await??;
            }
            _ => api::run(&mut table, &scratch, scale).await?,
        }
        summary.push_str(&table.summary());
        let is_unpublished = quick || std::env::var_os("BENCH_PRINT_ONLY").is_some();
        if !is_unpublished && (name != "gateway" || is_gateway_complete) {
            table.write(&document, hardware.as_deref(), &date, &titles)?;
        }
    }
    println!("{summary}");
    Ok(())
}
