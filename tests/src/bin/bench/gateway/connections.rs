//! Memory per idle connection, and the time to change a large routing table.

use super::proxies::{HOST, Kind, Testbed, connect, get, wait_until};
use crate::load::median;
use crate::process::open_files_max;
use crate::report::{Row, Table};
use anyhow::{Context as _, Result, ensure};
use std::io::{Read, Write};
use std::sync::Arc;
use std::time::Instant;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned, crypto};

const CONNECTIONS: u64 = 10_000;

pub(super) fn measure_idle_memory(table: &mut Table, testbed: &Testbed) -> Result<()> {
    ensure!(open_files_max()? > CONNECTIONS + 1_000, "the open file limit is too low: run `ulimit -n 20000`");
    let what = |label: &str| format!("Memory per idle connection at 10,000: {label}");
    for kind in Kind::ALL {
        let kib = kib_per_connection(testbed, kind, |http, _| connect(http))?;
        let what = what(&format!("plain, {}", kind.name()));
        table.push(if kind == Kind::Ekiden {
            Row::at_most(what, kib, 40.0, "KiB").published()
        } else {
            Row::plain(what, kib, "KiB").published()
        });
    }
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_slice(&std::fs::read(testbed.file("cert.pem"))?)?)?;
    let builder = ClientConfig::builder_with_provider(Arc::new(crypto::ring::default_provider()));
    let config =
        Arc::new(builder.with_safe_default_protocol_versions()?.with_root_certificates(roots).with_no_client_auth());
    let kib = kib_per_connection(testbed, Kind::Ekiden, |_, https| {
        Ok(StreamOwned::new(ClientConnection::new(Arc::clone(&config), HOST.try_into()?)?, connect(https)?))
    })?;
    table.push(Row::at_most(what("TLS, Ekiden"), kib, 40.0, "KiB"));
    Ok(())
}

/// Starts a new proxy, since a used one has free memory. `open` receives its HTTP and HTTPS ports.
fn kib_per_connection<S: Read + Write>(
    testbed: &Testbed,
    kind: Kind,
    open: impl Fn(u16, u16) -> Result<S>,
) -> Result<f64> {
    let proxy = testbed.proxy(kind, &[])?;
    let before = proxy.process.rss()?;
    let mut streams = Vec::new();
    for n in 0..CONNECTIONS {
        let mut stream = open(proxy.http, proxy.https)?;
        get(&mut stream, HOST).with_context(|| format!("connection {n} to {}", kind.name()))?;
        streams.push(stream);
    }
    let growth = proxy.process.rss()?.saturating_sub(before);
    get(&mut streams[0], HOST).with_context(|| format!("{} closed the oldest idle connection", kind.name()))?;
    // The side that closes first keeps its port for a minute, and the client needs its ports again.
    drop(proxy);
    Ok(growth as f64 / 1024.0 / CONNECTIONS as f64)
}

pub(super) fn measure_route_change(table: &mut Table, testbed: &Testbed) -> Result<()> {
    let mut proxy = testbed.proxy(Kind::Ekiden, &["--routes", "10000"])?;
    let mut times = Vec::new();
    for n in 0..20 {
        let host = format!("added-{n}.test");
        let request = || get(&mut connect(proxy.http)?, &host);
        ensure!(request().is_err(), "{host} is served before it has a route");
        let start = Instant::now();
        proxy.process.send_line(&host)?;
        wait_until(&mut proxy.process, request)?;
        times.push(start.elapsed().as_secs_f64() * 1e3);
    }
    let worst = times.iter().copied().fold(0.0, f64::max);
    table.push(Row::at_most("Route change with 10,000 routes: median", median(times), 100.0, "ms"));
    table.push(Row::at_most("Route change with 10,000 routes: slowest of 20", worst, 100.0, "ms"));
    Ok(())
}
