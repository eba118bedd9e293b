//! Requests per CPU-second and latency under `wrk`.

use super::proxies::{HOST, Kind, Proxy, Testbed, output_of};
use crate::load::median;
use crate::report::{Row, Table, figure};
use anyhow::{Result, bail, ensure};

/// Makes `wrk` print the request count, the failure count and the p99 latency in microseconds on its last line.
const SCRIPT: &str = "function done(summary, latency)
  local e = summary.errors
  print(summary.requests, e.connect + e.read + e.write + e.status + e.timeout, latency:percentile(99))
end";

#[derive(Clone, Copy)]
struct Round {
    per_cpu_second: f64,
    per_second: f64,
    p99_ms: f64,
}

pub(super) fn run(table: &mut Table, testbed: &Testbed, rounds: usize, seconds: u32) -> Result<()> {
    std::fs::write(testbed.file("wrk.lua"), SCRIPT)?;
    let proxies: Vec<Proxy> = Kind::ALL.iter().map(|it| testbed.proxy(*it, &[])).collect::<Result<_>>()?;
    let others: Vec<_> = Kind::ALL.iter().filter(|kind| **kind != Kind::Ekiden).map(|kind| kind.describe()).collect();
    table.describe_method(&format!("The other proxies are {}.", others.join(", ")));
    let mut lines = Vec::new();
    for (label, tls) in [("Plain", false), ("TLS", true)] {
        table.progress(&format!("{label}: {rounds} rounds of {seconds} s for each proxy"));
        for proxy in &proxies {
            // Warm up the connection pools. A lasting failure also fails the first round.
            let _ = measure(testbed, proxy, tls, 1);
        }
        let mut results: [Vec<Round>; 4] = Default::default();
        for round in 0..rounds {
            // Each round starts with another proxy.
            for n in (0..proxies.len()).map(|it| (it + round) % proxies.len()) {
                results[n].push(measure(testbed, &proxies[n], tls, seconds)?);
            }
        }
        let [ours, nginx, haproxy, traefik] = &results;
        let ratio = |other: &[Round]| median(ours.iter().zip(other).map(|(a, b)| a.per_cpu_second / b.per_cpu_second));
        let what = |other: &str| format!("{label}: requests per CPU-second relative to {other}");
        let efficiency = median(ours.iter().map(|round| round.per_cpu_second));
        table.push(Row::plain(format!("{label}: requests per CPU-second"), efficiency, "").published());
        table.push(Row::at_least(what("Traefik"), ratio(traefik), 3.0, "×").published());
        table.push(Row::at_least(what("HAProxy"), ratio(haproxy), 0.8, "×").published());
        table.push(Row::plain(what("nginx"), ratio(nginx), "×").published());
        table.push(Row::plain(format!("{label}: p99 latency"), median(ours.iter().map(|it| it.p99_ms)), "ms"));
        for (kind, results) in Kind::ALL.iter().zip(&results) {
            let cell = |field: fn(&Round) -> f64| figure(median(results.iter().map(field)));
            let (efficiency, rate, p99) =
                (cell(|it| it.per_cpu_second), cell(|it| it.per_second), cell(|it| it.p99_ms));
            table.progress(&format!("{}: {efficiency} per CPU-second, {rate}/s, p99 {p99} ms", kind.name()));
            lines.push(vec![format!("{label}, {}", kind.describe()), efficiency, rate, p99]);
        }
    }
    let heads = ["Proxy", "Requests per CPU-second", "Requests per second", "p99, ms"];
    table.raw(&format!("Medians of {rounds} rounds of {seconds} s"), &heads, &lines);
    Ok(())
}

fn measure(testbed: &Testbed, proxy: &Proxy, tls: bool, seconds: u32) -> Result<Round> {
    let url = if tls { format!("https://{HOST}:{}/", proxy.https) } else { format!("http://{HOST}:{}/", proxy.http) };
    let before = proxy.process.cpu_seconds();
    let output = output_of(&["wrk", "-t1", "-c64", &format!("-d{seconds}s"), "-s", &testbed.file("wrk.lua"), &url])?;
    let cpu = proxy.process.cpu_seconds() - before;
    let last = output.lines().last().unwrap_or_default();
    let numbers: Vec<f64> = last.split_whitespace().filter_map(|it| it.parse().ok()).collect();
    let [requests, failed, p99_us] = numbers[..] else { bail!("unexpected output from wrk:\n{output}") };
    ensure!(requests > 0.0 && failed < 1.0, "requests failed:\n{output}");
    Ok(Round { per_cpu_second: requests / cpu, per_second: requests / f64::from(seconds), p99_ms: p99_us / 1e3 })
}
