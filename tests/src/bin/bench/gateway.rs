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
Each proxy has one worker thread, no access log and the same ECDSA P-256 certificate.
It sets `X-Forwarded-For` and forwards over keep-alive connections to one nginx, which responds with 100 bytes.
`wrk` sends HTTP/1.1 requests on 64 keep-alive connections, and CPU time is that of the proxy's process, including kernel time.
Each round opens new connections, so the TLS figures include 64 handshakes, which dominate every proxy's p99.
Ekiden's figures come from a release build of `crates/gateway/examples/bench_proxy.rs`, which runs the proxy code of `ekiden gateway` without a cluster.
A route change is therefore timed from the gateway's receipt of it to the first successful request, and the service address is one hop within a node, without the firewall redirect.
Memory is the growth in resident size after each connection has carried one request.
`pgbench` uses 8 clients at scale 10, and also runs through HAProxy in TCP mode.
`make bench ONLY=gateway` does not optimize the driver, which generates no timed load itself.";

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
