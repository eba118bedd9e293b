//! A closed-loop load generator.

use crate::process::cpu_time;
use anyhow::{Result, bail};
use std::future::Future;
use std::time::{Duration, Instant};

/// A client that performs one operation at a time.
pub(crate) trait Client: Send + 'static {
    /// Sends one request and waits for the response.
    fn run_once(&mut self) -> impl Future<Output = Result<()>> + Send;
}

/// The results of a load run.
#[derive(Clone, Debug)]
pub(crate) struct LoadStats {
    /// Operations per second.
    pub(crate) rate: f64,
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
    pub(crate) worst_ms: f64,
    /// Total operations, including the warm-up.
    pub(crate) n_total: usize,
    /// Client CPU time per operation, in microseconds.
    pub(crate) client_us: f64,
}

/// Runs all clients for `time`, after a warm-up.
pub(crate) async fn drive<C: Client>(clients: Vec<C>, time: Duration) -> Result<LoadStats> {
    let start = Instant::now() + time / 8;
    let end = start + time;
    let tasks: Vec<_> = clients
        .into_iter()
        .map(|mut client| {
            tokio::spawn(async move {
                let mut times = Vec::with_capacity(1 << 12);
                let mut n_total = 0;
                loop {
                    let asked = Instant::now();
                    if asked >= end {
                        return Ok::<_, anyhow::Error>((times, n_total));
                    }
                    client.run_once().await?;
                    n_total += 1;
                    let now = Instant::now();
                    if asked >= start && now <= end {
                        times.push(now - asked);
                    }
                }
            })
        })
        .collect();
    tokio::time::sleep_until(start.into()).await;
    let cpu = cpu_time();
    tokio::time::sleep_until(end.into()).await;
    let cpu = cpu_time().saturating_sub(cpu);
    let mut times = Vec::new();
    let mut n_total = 0;
    for task in tasks {
        let (seen, n) = task.await??;
        times.extend(seen);
        n_total += n;
    }
    if times.is_empty() {
        bail!("no client received a response within {time:?}");
    }
    times.sort_unstable();
    let at = |share: f64| times[((times.len() - 1) as f64 * share) as usize].as_secs_f64() * 1e3;
    Ok(LoadStats {
        rate: times.len() as f64 / time.as_secs_f64(),
        p50_ms: at(0.5),
        p99_ms: at(0.99),
        worst_ms: at(1.0),
        n_total,
        client_us: cpu.as_secs_f64() * 1e6 / times.len() as f64,
    })
}

/// Returns the median, or NaN if there are no values.
pub(crate) fn median(values: impl IntoIterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.into_iter().collect();
    values.sort_by(f64::total_cmp);
    match values.len() {
        0 => f64::NAN,
        n if n % 2 == 1 => values[n / 2],
        n => f64::midpoint(values[n / 2 - 1], values[n / 2]),
    }
}
