//! Generates the tables of `docs/reference/metrics.md` from the metrics that servers and agents export.

use crate::harness::ekiden::ekiden;
use crate::harness::process::{Process, Scratch, free_ports, run, stdout_of};
use crate::harness::{Tool, eventually, have, seconds};
use std::collections::BTreeMap;
use std::fmt::Write as _;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const BEGIN: &str = "<!-- BEGIN GENERATED: UPDATE_EXPECT=1 cargo test -p tests --test e2e metrics_reference -->\n";
const END: &str = "<!-- END GENERATED -->\n";

#[test]
fn metrics_page_is_up_to_date() {
    if !have(&[Tool::Curl]) {
        return;
    }
    let server = scrape_server() + &api::shared::metrics::samples::state_gauges().expect("valid metrics");
    let agent = agent::sample_metrics().expect("valid metrics");
    let tables = format!("## Server metrics\n\n{}\n## Agent metrics\n\n{}", table(&server), table(&agent));

    // A new labelled metric is missing from the tables until something gives it a sample.
    let pattern = r#""ekiden_[a-z_]{2,}","#;
    let crates = ["agent", "api", "ekiden", "scheduler"].map(|it| format!("{ROOT}/crates/{it}/src"));
    let mut args = vec!["-rhoE", "--exclude=*tests.rs", "--exclude-dir=tests", pattern];
    args.extend(crates.iter().map(String::as_str));
    for name in stdout_of("grep", &args).lines().map(|it| it.trim_matches(['"', ','])) {
        assert!(tables.contains(&format!("`{name}`")), "{name} has no sample; add one to its crate's samples.rs");
    }

    let path = format!("{ROOT}/docs/reference/metrics.md");
    let page = std::fs::read_to_string(&path).expect("the page exists");
    let (before, rest) = page.split_once(BEGIN).expect("the page has a begin marker");
    let (_, after) = rest.split_once(END).expect("the page has an end marker");
    let expected = format!("{before}{BEGIN}\n{tables}\n{END}{after}");
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(&path, expected).expect("write the page");
    } else {
        assert!(page == expected, "docs/reference/metrics.md is out of date; rerun with UPDATE_EXPECT=1");
    }
}

#[test]
fn metrics_page_lists_every_gateway_metric() {
    let page = std::fs::read_to_string(format!("{ROOT}/docs/reference/metrics.md")).expect("the page exists");
    let names = stdout_of("grep", &["-rhoE", r#""ekiden_gateway_[a-z_]+""#, &format!("{ROOT}/crates/gateway/src")]);
    for name in names.lines().map(|it| it.trim_matches('"')) {
        assert!(page.contains(&format!("| `{name}` |")), "docs/reference/metrics.md lacks {name}");
    }
}

/// Scrapes a server with TLS, backups, an app and a peer, since each of those adds metrics.
fn scrape_server() -> String {
    let scratch = Scratch::new();
    let [data, certificate, key, backups] =
        ["data", "certificate.pem", "key.pem", "backups"].map(|it| scratch.path(it).display().to_string());
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ekiden \
                   -addext subjectAltName=IP:127.0.0.1";
    stdout_of("openssl", &request.split(' ').chain(["-out", &certificate, "-keyout", &key]).collect::<Vec<_>>());
    std::fs::create_dir(&backups).expect("create the backup directory");
    stdout_of(ekiden(), &["server", "init", "--data-dir", &data]);
    let [http, rpc] = free_ports();
    let config = format!(
        "data_dir = '{data}'\nlisten = '127.0.0.1:{http}'\nrpc_listen = '127.0.0.1:{rpc}'\n\
         tls = {{ certificate = '{certificate}', key = '{key}' }}\nbackup = {{ directory = '{backups}' }}\n"
    );
    let config = scratch.write("server.toml", config).display().to_string();
    let mut server = Process::start("ekiden server", &ekiden(), &["server", "--config", &config], &scratch.path("log"));

    let curl = |path: &str, args: &[&str]| {
        let url = format!("https://127.0.0.1:{http}{path}");
        let options = ["--silent", "--noproxy", "*", "--max-time", "10", "--cacert", &certificate, &url];
        String::from_utf8_lossy(&run(Tool::Curl.path(), &[&options, args].concat()).stdout).into_owned()
    };
    let app = r#"{"instances": 0, "container": {"docker": {"image": "sample"}}}"#;
    let mut scrape_until = |name: &str| {
        eventually(&format!("the server exports {name}"), seconds(60), || {
            server.check();
            let created = curl("/v2/apps/sample", &["-X", "PUT", "-H", "Content-Type: application/json", "-d", app]);
            let metrics = curl("/metrics/prometheus", &[]);
            if metrics.contains(name) { Ok(metrics) } else { Err(created) }
        })
    };
    scrape_until("ekiden_app_status");

    // A server exports the member counts only after the membership changes.
    let second = scratch.path("second").display().to_string();
    let join = stdout_of(ekiden(), &["server", "join-token", "server", "--data-dir", &data]);
    stdout_of(ekiden(), &join.split_whitespace().skip(1).chain(["--data-dir", &second]).collect::<Vec<_>>());
    let [listen, rpc_listen] = free_ports::<2>().map(|port| format!("127.0.0.1:{port}"));
    let args = ["server", "--data-dir", &second, "--listen", &listen, "--rpc-listen", &rpc_listen];
    let _second = Process::start("the second server", &ekiden(), &args, &scratch.path("second.log"));
    scrape_until("ekiden_raft_members")
}

/// Renders Ekiden's metrics from the Prometheus text format, in which a metric's help, type and samples are adjacent.
fn table(exposition: &str) -> String {
    let mut rows = BTreeMap::new();
    for family in exposition.split("# HELP ").filter(|it| it.starts_with("ekiden_")) {
        let mut lines = family.lines();
        let (name, help) = lines.next().and_then(|it| it.split_once(' ')).expect("a help line");
        let kind = lines.next().and_then(|it| it.rsplit(' ').next()).expect("a type line");
        let labels = lines.next().expect("a sample").split_once('{').map_or("", |it| it.1);
        let labels = labels.split("\",").filter_map(|it| Some(it.split_once("=\"")?.0));
        let labels: Vec<_> = labels.filter(|it| *it != "le").map(|it| format!("`{it}`")).collect();
        rows.insert(name, (kind, labels.join(", "), help));
    }
    let mut table = "| Metric | Type | Labels | Description |\n|---|---|---|---|\n".to_owned();
    for (name, (kind, labels, help)) in rows {
        let _ = writeln!(table, "| `{name}` | {kind} | {labels} | {help} |");
    }
    table
}
