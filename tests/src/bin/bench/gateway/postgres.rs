//! `pgbench` through a service address, compared with a direct connection.

use super::proxies::{Kind, Testbed, log, output_of, wait_until};
use crate::load::median;
use crate::process::{Process, free_ports, id};
use crate::report::{Row, Table, figure};
use anyhow::{Context as _, Result};
use std::time::Duration;

pub(super) fn run(table: &mut Table, testbed: &Testbed, rounds: usize, seconds: u32) -> Result<()> {
    table.progress("pgbench");
    let [direct, service] = free_ports()?;
    let mut server = start(testbed, direct)?;
    let [upstream, listen] = [direct, service].map(|it| format!("127.0.0.1:{it}"));
    let _proxy = testbed.proxy(Kind::Ekiden, &["--service", &listen, "--tcp-upstream", &upstream])?;
    let mut lines = Vec::new();
    for workload in ["tpcb-like", "select-only"] {
        let rate = |port| transactions_per_second(port, workload, seconds);
        let mut results = Vec::new();
        for round in 0..rounds {
            // Alternate the order, because the tables grow.
            results.push(if round % 2 == 0 {
                (rate(direct)?, rate(service)?)
            } else {
                let proxied = rate(service)?;
                (rate(direct)?, proxied)
            });
        }
        let ratio = median(results.iter().map(|(direct, proxied)| proxied / direct));
        let what = format!("`pgbench` {workload} through a service address, relative to direct");
        table.push(Row::at_least(what, ratio, 0.8, "×"));
        let (direct, proxied): (Vec<f64>, Vec<f64>) = results.into_iter().unzip();
        lines.push(vec![workload.to_owned(), figure(median(direct)), figure(median(proxied))]);
    }
    table.raw("Transactions per second", &["Workload", "Direct", "Service address"], &lines);
    // A killed server would leave its shared memory behind.
    output_of(&["kill", "-QUIT", &server.id().to_string()])?;
    server.exits_within(Duration::from_secs(10));
    Ok(())
}

/// Starts a server with `pgbench`'s tables.
fn start(testbed: &Testbed, port: u16) -> Result<Process> {
    // PostgreSQL refuses to run as root. In a user namespace it has another ID but can still read root's cache.
    let user: &[&str] = if id("-u") == "0" { &["unshare", "--map-user=65534", "--map-group=65534"] } else { &[] };
    let (data, number) = (testbed.file("postgres"), port.to_string());
    output_of(&[user, &["initdb", "--no-sync", "--no-locale", "--auth=trust", "--username=postgres", &data]].concat())?;
    let command = ["postgres", "-D", &data, "-h", "127.0.0.1", "-p", &number, "-k", "", "-c", "shared_buffers=256MB"];
    let mut server = Process::start(&[user, &command].concat(), &[], &log(&testbed.dir, "postgres"))?;
    wait_until(&mut server, || pgbench(port, &["--initialize", "--scale=10", "--quiet"]).map(drop))?;
    Ok(server)
}

fn transactions_per_second(port: u16, workload: &str, seconds: u32) -> Result<f64> {
    let output = pgbench(port, &["--client=8", "--builtin", workload, "--time", &seconds.to_string()])?;
    let rate = output.lines().find_map(|it| it.strip_prefix("tps = ")?.split(' ').next()?.parse().ok());
    rate.with_context(|| format!("unexpected output from pgbench:\n{output}"))
}

fn pgbench(port: u16, args: &[&str]) -> Result<String> {
    output_of(
        &[&["pgbench", "-h", "127.0.0.1", "-p", &port.to_string(), "-U", "postgres"], args, &["postgres"]].concat(),
    )
}
