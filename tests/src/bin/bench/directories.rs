//! Measures how the time and memory of `ekiden plan DIR` grow with the number of apps.

use crate::Scale;
use crate::agents::Agents;
use crate::load::median;
use crate::process::{self, Scratch};
use crate::report::{Row, Table, figure};
use crate::servers::BenchCluster;
use anyhow::{Result, bail};
use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use wait4::Wait4 as _;

pub(crate) const TITLE: &str = "Planning a directory of 100 and 1,000 apps";

const METHOD: &str = "\
`ekiden plan DIR` runs three times against three servers and 50 simulated agents, with one file and one quota per ten apps.
*New* plans on the empty cluster, with a release command in every file, and *unchanged* plans after `ekiden apply`.";

const SIZES: [usize; 2] = [100, 1_000];
const APPS_PER_FILE: usize = 10;
const N_NODES: usize = 50;

/// Ten times the apps may cost this many times as much. Ordered maps add a logarithmic factor.
const RATIO_MAX: f64 = 13.0;

const MIB: f64 = 1_048_576.0;

/// The cost of one plan.
#[derive(Clone, Copy)]
struct Cost {
    seconds: f64,
    /// The CPU time of the CLI and the leader.
    cpu_seconds: f64,
    cli_mib: f64,
    leader_mib: f64,
}

/// Runs this section.
pub(crate) async fn run(table: &mut Table, scratch: &Scratch, scale: &Scale) -> Result<()> {
    table.section(TITLE);
    table.describe_method(METHOD);
    let mut costs = Vec::new();
    for n_apps in SIZES {
        table.progress(&format!("planning {n_apps} apps"));
        costs.push(measure(scratch, n_apps, scale.n_rounds).await?);
    }
    let mut lines = Vec::new();
    for (n, case) in ["new", "unchanged"].into_iter().enumerate() {
        let (small, large) = (costs[0][n], costs[1][n]);
        table.push(Row::plain(format!("time, {case}, 1,000 apps"), large.seconds, "s").published());
        let mut compare = |what: &str, of: fn(Cost) -> f64| {
            table.push(
                Row::at_most(format!("{what}, {case}, 1,000 apps / 100 apps"), of(large) / of(small), RATIO_MAX, "×")
                    .published_if(what == "time"),
            );
        };
        compare("time", |it| it.seconds);
        compare("CPU time", |it| it.cpu_seconds);
        compare("memory", |it| it.cli_mib + it.leader_mib);
        for (n_apps, it) in SIZES.into_iter().zip([small, large]) {
            let figures = [it.seconds, it.cpu_seconds, it.cli_mib, it.leader_mib].map(figure);
            lines.push([case.to_owned(), n_apps.to_string()].into_iter().chain(figures).collect());
        }
    }
    table.raw("One plan", &["case", "apps", "seconds", "CPU seconds", "CLI MiB", "leader MiB"], &lines);
    Ok(())
}

/// Returns the costs of planning new and unchanged apps.
async fn measure(scratch: &Scratch, n_apps: usize, n_rounds: usize) -> Result<[Cost; 2]> {
    let members = BenchCluster::start(scratch).await?;
    let mut agents = Agents::start(&members, N_NODES).await?;
    let dir = scratch.fresh("directory")?;
    write_files(&dir, 1, true)?;
    let base_mib = run_cli(&members, &dir, &["plan", "."]).await?.cli_mib;
    write_files(&dir, n_apps, true)?;
    let new = plan(&members, &dir, n_rounds).await?;
    // Simulated instances never exit, so a release command would not finish.
    write_files(&dir, n_apps, false)?;
    run_cli(&members, &dir, &["apply", "."]).await?;
    let deadline = Instant::now() + Duration::from_mins(5);
    while run_cli(&members, &dir, &["plan", ".", "--detailed-exit-code"]).await.is_err() {
        agents.check().await?;
        if Instant::now() > deadline {
            bail!("the deployment of {n_apps} apps did not finish");
        }
        tokio::time::sleep(Duration::from_secs(2)).await;
    }
    let unchanged = plan(&members, &dir, n_rounds).await?;
    Ok([new, unchanged].map(|it| Cost { cli_mib: it.cli_mib - base_mib, ..it }))
}

/// Returns the median times and the largest memory of several plans. Later ones reuse memory that the first has freed.
async fn plan(members: &BenchCluster, dir: &Path, n_rounds: usize) -> Result<Cost> {
    let mut all = Vec::new();
    for _ in 0..n_rounds {
        all.push(run_cli(members, dir, &["plan", "."]).await?);
    }
    Ok(Cost {
        seconds: median(all.iter().map(|it| it.seconds)),
        cpu_seconds: median(all.iter().map(|it| it.cpu_seconds)),
        cli_mib: all.iter().map(|it| it.cli_mib).fold(0.0, f64::max),
        leader_mib: all.iter().map(|it| it.leader_mib).fold(0.0, f64::max),
    })
}

async fn run_cli(members: &BenchCluster, dir: &Path, args: &[&str]) -> Result<Cost> {
    let leader = members.leading();
    let mut command = Command::new(process::ekiden()?);
    command.args(args).current_dir(dir).env("EKIDEN_URL", format!("http://{}", members.leader));
    let log = dir.join("stderr.log");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(std::fs::File::create(&log)?);
    leader.reset_peak()?;
    let (rss, cpu_seconds, start) = (leader.rss()?, leader.cpu_seconds(), Instant::now());
    // The simulated agents share this thread.
    let used = tokio::task::spawn_blocking(move || command.spawn()?.wait4()).await??;
    if !used.status.success() {
        bail!("ekiden {}: {}", args.join(" "), std::fs::read_to_string(log)?);
    }
    Ok(Cost {
        seconds: start.elapsed().as_secs_f64(),
        cpu_seconds: leader.cpu_seconds() - cpu_seconds + (used.rusage.utime + used.rusage.stime).as_secs_f64(),
        cli_mib: used.rusage.maxrss as f64 / MIB,
        leader_mib: leader.peak()?.saturating_sub(rss) as f64 / MIB,
    })
}

fn write_files(dir: &Path, n_apps: usize, has_releases: bool) -> Result<()> {
    let mut policies = "policies:\n".to_owned();
    for team in 0..n_apps.div_ceil(APPS_PER_FILE) {
        writeln!(policies, "  team-{team}: {{ quota: {{ instances: 100 }} }}")?;
        let mut text = format!(
            "project: team-{team}\ndefaults:\n  instances: 2\n  cpus: 0.01\n  mem: 16\n  ports: {{ http: 8080 }}\n  \
             health: /health\n  env: {{ LOG_LEVEL: info, TEAM: team-{team} }}\napps:\n"
        );
        for app in 0..n_apps.min(APPS_PER_FILE) {
            let dependencies = if app == 0 { "" } else { ", dependencies: [app-0]" };
            let release = if has_releases && app == 1 { ", release: ./migrate" } else { "" };
            // A digest needs no registry.
            let image = format!("registry.example/team-{team}/app-{app}@sha256:{}", "a".repeat(64));
            writeln!(text, "  app-{app}: {{ image: '{image}'{dependencies}{release} }}")?;
        }
        std::fs::write(dir.join(format!("team-{team}.yaml")), text)?;
    }
    Ok(std::fs::write(dir.join("policies.yaml"), policies)?)
}
