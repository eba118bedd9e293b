//! Checks that the shipped Prometheus and Grafana files work unmodified and use only metrics that Ekiden exports.

use crate::harness::ekiden::ekiden;
use crate::harness::process::{Process, Scratch, free_ports, run};
use crate::harness::world::World;
use crate::harness::{Consul, Tool, eventually, have, http, seconds, web};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

fn deploy(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../deploy").join(path)
}

fn read(path: &str) -> String {
    fs::read_to_string(deploy(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

const DASHBOARDS: [&str; 5] = ["overview", "app", "node", "control-plane", "gateway"];

/// Returns a dashboard's queries by panel title, with the app and node variables substituted.
fn queries(name: &str) -> BTreeMap<String, String> {
    let dashboard: Value = serde_json::from_str(&read(&format!("grafana/{name}.json"))).expect("JSON");
    let variables = dashboard["templating"]["list"].as_array().expect("variables");
    assert!(variables.iter().any(|it| it["type"] == "datasource"), "{name} has a datasource variable");
    let mut found = BTreeMap::new();
    for panel in dashboard["panels"].as_array().expect("panels") {
        for target in panel["targets"].as_array().into_iter().flatten() {
            assert_eq!(target["datasource"]["uid"], "${datasource}", "{panel}");
            let expr = target["expr"].as_str().expect("a query");
            let asked =
                expr.replace("$__rate_interval", "10s").replace("$app", "/watch/web").replace("$node", "node-1");
            assert!(!asked.contains('$'), "{asked}");
            found.insert(format!("{name}: {} {}", panel["title"], target["refId"]), asked);
        }
    }
    found
}

/// Returns the alert rules as Prometheus has loaded them.
fn alerts(prometheus: SocketAddr) -> BTreeMap<String, Value> {
    let rules = http::get(prometheus, "/api/v1/rules").expect("Prometheus responds").json();
    let groups = rules["data"]["groups"].as_array().expect("groups");
    let rules = groups.iter().flat_map(|it| it["rules"].as_array().expect("rules"));
    rules.map(|it| (it["name"].as_str().expect("a name").to_owned(), it.clone())).collect()
}

/// Runs an instant query.
fn prometheus_query(prometheus: SocketAddr, query: &str) -> Result<Vec<Value>, String> {
    let query = query.bytes().fold(String::new(), |mut text, it| {
        let _ = if it.is_ascii_alphanumeric() { write!(text, "{}", it as char) } else { write!(text, "%{it:02X}") };
        text
    });
    let response = http::get(prometheus, &format!("/api/v1/query?query={query}")).map_err(|it| it.to_string())?.json();
    match response["data"]["result"].as_array() {
        Some(found) if response["status"] == "success" => Ok(found.clone()),
        _ => Err(response.to_string()),
    }
}

/// Returns the Ekiden metrics that a text mentions, without histogram suffixes.
fn metric_names(text: &str) -> BTreeSet<String> {
    let words = text.split(|it: char| !it.is_ascii_alphanumeric() && it != '_');
    let ours = words.filter(|it| it.starts_with("ekiden_"));
    let whole = |it: &str| {
        let ends = ["_bucket", "_count", "_sum"].iter().find_map(|end| it.strip_suffix(end));
        ends.unwrap_or(it).to_owned()
    };
    ours.map(whole).collect()
}

/// Starts an edge gateway. Returns it with its metrics address and its HTTP address.
fn start_gateway(scratch: &Scratch, name: &str) -> (Process, String, SocketAddr) {
    let [metrics, public] = free_ports().map(|port| SocketAddr::from(([127, 0, 0, 1], port)));
    let config = format!(
        "data_dir = '{}'\nedge = true\nhttp_listen = '{public}'\nhttps_listen = '127.0.0.1:0'\n\
         peer_listen = '127.0.0.1:0'\nmetrics_listen = '{metrics}'\nnames.enabled = false\n",
        scratch.path(name).display()
    );
    let config = scratch.write(&format!("{name}.toml"), config).display().to_string();
    let log = scratch.path(&format!("{name}.log"));
    (Process::start(name, &ekiden(), &["gateway", "--config", &config], &log), metrics.to_string(), public)
}

#[test]
fn alert_rules_pass_promtool() {
    if !have(&[Tool::Promtool]) {
        return;
    }
    for args in [
        &["test", "rules", "prometheus/alerts.test.yml"][..],
        &["check", "rules", "prometheus/alerts.yml"],
        &["check", "config", "prometheus/prometheus.yml"],
    ] {
        let (last, before) = args.split_last().expect("a file");
        let file = deploy(last).display().to_string();
        let reported = run(Tool::Promtool.path(), &[before, &[&file]].concat());
        let text =
            format!("{}{}", String::from_utf8_lossy(&reported.stdout), String::from_utf8_lossy(&reported.stderr));
        assert!(reported.status.success(), "promtool {}: {text}", args.join(" "));
    }
}

#[test]
fn dashboard_queries_return_data_and_alerts_evaluate() {
    if !have(&[Tool::Docker, Tool::Consul, Tool::Prometheus]) {
        return;
    }
    let consul = Consul::start();
    let saved = Scratch::new();
    let backup = format!("[backup]\ndirectory = \"{}\"\n", saved.path("").display());
    let mut world = World::<3>::set_up(IpAddr::from([127, 0, 0, 1]), &backup);
    let ports: [u16; 2] = free_ports();
    let gateways = ["gateway-1", "gateway-2"].map(|name| start_gateway(&world.scratch, name));
    for (n, port) in ports.iter().enumerate() {
        let socket = world.scratch.path(&format!("gateway-{}/gateway.sock", n + 1)).display().to_string();
        let settings =
            format!("listen = '127.0.0.1:{port}'\ngateway_socket = '{socket}'\n[consul]\naddress = '{}'", consul.url());
        world.agent(&format!("agent-{}", n + 1), &format!("node-{}", n + 1), &settings);
    }
    world.wait_for_nodes(2);
    let cluster = world.servers[0].cluster;
    let mut app = web("/watch/web", 2);
    app["constraints"] = json!([["hostname", "UNIQUE"]]);
    app["labels"] = json!({ "EKIDEN_INGRESS_0_HOST": "ekiden", "EKIDEN_INGRESS_0_TLS": "off" });
    cluster.deploy(&app);

    // Use the shipped file, changing only addresses and intervals.
    let members = world.servers.each_ref().map(|it| it.cluster.http.to_string());
    let agents = ports.map(|it| format!("127.0.0.1:{it}"));
    let mut config = read("prometheus/prometheus.yml").replace("scrape_interval: 15s", "scrape_interval: 1s");
    config = config.replace("rule_files:", "  evaluation_interval: 1s\nrule_files:");
    for (theirs, ours) in
        [("10.0.0.1:8080", &members[0]), ("10.0.0.2:8080", &members[1]), ("10.0.0.3:8080", &members[2])]
            .into_iter()
            .chain([("10.0.0.11:9480", &agents[0]), ("10.0.0.12:9480", &agents[1])])
            .chain([("10.0.0.11:4804", &gateways[0].1), ("10.0.0.12:4804", &gateways[1].1)])
    {
        assert!(config.contains(theirs), "{theirs}");
        config = config.replace(theirs, ours);
    }
    let scratch = Scratch::new();
    scratch.write("alerts.yml", read("prometheus/alerts.yml"));
    let config = scratch.write("prometheus.yml", config);
    let [port] = free_ports();
    let address = SocketAddr::from(([127, 0, 0, 1], port));
    let args = [
        format!("--config.file={}", config.display()),
        format!("--web.listen-address={address}"),
        format!("--storage.tsdb.path={}", scratch.path("data").display()),
    ];
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let log = scratch.path("prometheus.log");
    let mut prometheus = Process::start("prometheus", &Tool::Prometheus.path(), &args, &log);
    eventually("Prometheus scrapes all targets", seconds(30), || {
        prometheus.check();
        let up = prometheus_query(address, "sum(up)")?;
        if up.first().is_some_and(|it| it["value"][1] == "7") { Ok(()) } else { Err(format!("{up:?}")) }
    });

    // Generate activity: one failing app and one update.
    let mut crash = web("/watch/crash", 1);
    crash["args"] = json!(["--exit-after-ms", "1"]);
    crash["healthChecks"] = json!([]);
    cluster.post("/v2/apps", &crash);
    let mut files = web("/watch/files", 1);
    files["container"]["volumes"] = json!([{ "containerPath": "data", "mode": "RW", "persistent": { "size": 16 } }]);
    files.as_object_mut().expect("an app").remove("upgradeStrategy");
    cluster.post("/v2/apps", &files);
    cluster.put("/watch/web", &json!({ "env": { "AGAIN": "1" } }));

    let all: BTreeMap<String, String> = DASHBOARDS.iter().flat_map(|it| queries(it)).collect();
    assert!(all.len() > 60, "{}", all.len());
    eventually("every query returns data", seconds(90), || {
        http::get(gateways[0].2, "/").map_err(|it| it.to_string())?;
        let is_number = |it: &Value| it["value"][1].as_str().is_some_and(|it| it != "NaN");
        let without = all.iter().filter_map(|(name, query)| match prometheus_query(address, query) {
            Ok(found) if found.iter().any(is_number) => None,
            found => Some(format!("{name}: {query}: {found:?}")),
        });
        let without: Vec<String> = without.collect();
        if without.is_empty() { Ok(()) } else { Err(without.join("\n")) }
    });

    let rules = alerts(address);
    assert!(rules.len() > 15, "{rules:?}");
    eventually("every alert has been evaluated", seconds(20), || {
        let odd: Vec<_> = alerts(address).into_values().filter(|it| it["health"] != "ok").collect();
        if odd.is_empty() { Ok(()) } else { Err(format!("{odd:?}")) }
    });
    for (name, rule) in &rules {
        // Every alert's query must run.
        assert!(prometheus_query(address, rule["query"].as_str().expect("a query")).is_ok(), "{name}");
    }

    let files = DASHBOARDS.iter().map(|it| read(&format!("grafana/{it}.json")));
    let texts: String = files.chain([read("prometheus/alerts.yml"), read("prometheus/alerts.test.yml")]).collect();
    // No server exports this one here, because loopback APIs do not use TLS.
    let mut printed = BTreeSet::from(["ekiden_http_certificate_until_seconds".to_owned()]);
    // Nor these, because no route has a certificate.
    printed
        .extend(["until_seconds", "lifetime_seconds", "failures"].map(|it| format!("ekiden_route_certificate_{it}")));
    // Nor these, because there is no backup schedule or budget. The metrics reference lists them.
    printed.extend(["app_backup_node_local", "app_backup_status", "budget"].map(|it| format!("ekiden_{it}")));
    printed.extend(["status", "duration_seconds"].map(|it| format!("ekiden_app_backup_verification_{it}")));
    printed.insert("ekiden_agent_wal_archive_failing".to_owned());
    // Nor this, because no service is replicated.
    printed.insert("ekiden_replicas_out_of_sync".to_owned());
    // Nor this, while the cluster has no problem.
    printed.insert("ekiden_problem".to_owned());
    // Retry, because a new instance has no measurements yet.
    eventually("every referenced metric is exported", seconds(30), || {
        for address in members.iter().chain(&agents).chain(gateways.iter().map(|it| &it.1)) {
            let request = http::request("GET", "/metrics", &[("accept", "text/plain")], b"");
            let text = http::exchange(address.parse().expect("an address"), &request).expect("read metrics").text();
            let types = text.lines().filter_map(|it| it.strip_prefix("# TYPE ")?.split(' ').next());
            printed.extend(types.map(str::to_owned));
        }
        let unknown: Vec<_> = metric_names(&texts).difference(&printed).cloned().collect();
        if unknown.is_empty() { Ok(()) } else { Err(format!("not exported: {unknown:?}")) }
    });
}
