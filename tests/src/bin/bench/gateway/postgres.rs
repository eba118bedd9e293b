//! `pgbench` through a service address, compared with a direct connection and with HAProxy.

use super::proxies::{Kind, Testbed, log, output_of, wait_until};
use crate::load::median;
use crate::process::{Process, free_ports, id};
use crate::report::{Row, Table, figure};
use anyhow::{Context as _, Result};
use std::time::Duration;

pub(super) fn run(table: &mut Table, testbed: &Testbed, rounds: usize, seconds: u32) -> Result<()> {
    table.progress("pgbench");
    let [direct, service, haproxy] = free_ports()?;
    let mut server = start(testbed, direct)?;
    let [upstream, listen] = [direct, service].map(|it| format!("127.0.0.1:{it}"));
    let _proxy = testbed.proxy(Kind::Ekiden, &["--service", &listen, "--tcp-upstream", &upstream])?;
    let _haproxy = testbed.haproxy_tcp(haproxy, direct)?;
    let ports = [direct, service, haproxy];
    let mut lines = Vec::new();
    for workload in ["tpcb-like", "select-only"] {
        let mut rates: [Vec<f64>; 3] = Default::default();
        for round in 0..rounds {
            // Rotate the order, because the tables grow.
            for n in (0..ports.len()).map(|it| (it + round) % ports.len()) {
                rates[n].push(transactions_per_second(ports[n], workload, seconds)?);
            }
        }
        let ratio = |n: usize| median(rates[n].iter().zip(&rates[0]).map(|(proxied, direct)| proxied / direct));
        let what = |through: &str| format!("`pgbench` {workload} through {through}, relative to direct");
        table.push(Row::at_least(what("a service address"), ratio(1), 0.8, "×").published());
        table.push(Row::plain(what("HAProxy"), ratio(2), "×").published());
        lines.push([workload.to_owned()].into_iter().chain(rates.map(|it| figure(median(it)))).collect());
    }
    table.raw("Transactions per second", &["Workload", "Direct", "Service address", "HAProxy"], &lines);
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
