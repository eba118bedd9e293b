//! One hop through the gateway's proxy, compared with nginx, HAProxy and Traefik.

mod connections;
mod postgres;
mod proxies;
mod throughput;

use crate::process::Scratch;
use crate::report::Table;
use anyhow::Result;
use proxies::Testbed;

pub(crate) const TITLE: &str = "Gateway: one hop, compared with nginx, HAProxy and Traefik";

const METHOD: &str = "\
Each proxy has one worker thread, no access log and a P-256 certificate, and forwards to an nginx that responds with 100 bytes.
`wrk` sends HTTP/1.1 on 64 keep-alive connections for 15 rounds of one second, and CPU time includes the kernel's.
Ekiden's proxy runs without a cluster, so a service address is one hop within a node, without the firewall redirect.
`pgbench` uses 8 clients at scale 10.";

/// `quick` runs one short round.
pub(crate) fn run(table: &mut Table, scratch: &Scratch, quick: bool) -> Result<()> {
    // Many short rounds cancel out changes in the machine's speed better than a few long ones.
    let (rounds, seconds) = (if quick { 1 } else { 15 }, 1);
    table.section(TITLE);
    table.describe_method(METHOD);
    let testbed = Testbed::start(scratch)?;
    throughput::run(table, &testbed, rounds, seconds)?;
    connections::measure_idle_memory(table, &testbed)?;
    connections::measure_route_change(table, &testbed)?;
    postgres::run(table, &testbed, rounds.div_ceil(2), seconds)
}
