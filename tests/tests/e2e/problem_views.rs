//! Checks for every kind of problem that the API, the CLI, the web UI and the metric agree.
//!
//! Each kind's scenario supplies the state and the observations. The checks, the routes, the `ekiden` binary and the
//! UI are the real ones, and each view is compared with `GET /v3/problems`, before and after a mute.

use crate::browser::{is_set_up, run_with_requests, script, ui_dir};
use crate::harness::ekiden::run_cli;
use crate::harness::process::run;
use crate::harness::tools::skip;
use crate::harness::{Cluster, Tool, have, http};
use api::server::{Limits, serve};
use api::shared::metrics::HttpMetrics;
use api::testing::FakeControlPlane;
use api::transport::ui::{Asset, INDEX_PAGE};
use background::TaskResults;
use background::problem_list::Problems;
use control::{ControlPlane as _, Leadership};
use problems::Kind;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;
use tokio::runtime::{Builder, Runtime};
use tokio_util::sync::CancellationToken;
use wire::v3::{ClusterProblem, ProblemList};

#[test]
fn cli_and_metric_agree_with_the_api_on_every_kind() {
    let (listener, cluster) = listen();
    for &kind in Kind::ALL {
        let _server = serve_scenario(kind, &listener, &[]);
        let problem = compare_views(kind, &cluster);
        let mute = ["problem", "mute", kind.code(), &problem.subject.id, "--ttl", "1h", "--reason", "known"];
        let output = run_cli(&cluster, &mute);
        assert_eq!(output.code, 0, "{kind:?}: {output:?}");
        let muted = compare_views(kind, &cluster);
        assert_eq!((problem.mute.is_some(), muted.mute.is_some()), (false, true), "{kind:?}");
    }
}

#[test]
fn ui_agrees_with_the_api_on_every_kind() {
    if !have(&[Tool::Node, Tool::Chromium]) || !is_set_up() {
        return;
    }
    let Some(assets) = built_ui() else { return };
    let (listener, cluster) = listen();
    let mut command = script("tests/problem-views.mjs", &cluster);
    command.args(Kind::ALL.iter().map(|kind| kind.code()));
    let (mut server, mut served) = (None, Vec::new());
    run_with_requests(command, |code| {
        let kind = Kind::parse(code).expect("a problem code");
        drop(server.take());
        server = Some(serve_scenario(kind, &listener, assets));
        served.push(kind);
    });
    assert_eq!(served, Kind::ALL);
}

/// Returns the problem of this kind.
fn compare_views(kind: Kind, cluster: &Cluster) -> ClusterProblem {
    let list = fetch_list(cluster);
    let cli = |args: &[&str]| -> Value {
        let output = run_cli(cluster, &[args, &["-o", "json"]].concat());
        serde_json::from_str(&output.out).unwrap_or_else(|error| panic!("{kind:?}: {args:?}: {error}: {output:?}"))
    };
    assert_eq!(serde_json::from_value::<ProblemList>(cli(&["problem", "list"])).unwrap(), list, "{kind:?}");

    let attention: BTreeSet<_> = list.all().filter(|problem| problem.needs_attention()).map(identity).collect();
    assert_eq!(identities(&cli(&["status"])["attention"], "id"), attention, "{kind:?}: status");
    let status = run_cli(cluster, &["status"]);
    let text = status.out + &status.err;
    for problem in list.all().filter(|problem| problem.needs_attention()) {
        // The subject has its own column, so a row omits it from the start of the message.
        let (subject, ending) = (&problem.subject.id, problem.message.splitn(3, ' ').last().unwrap());
        let has_row = text.lines().any(|row| row.contains(subject) && row.contains(ending));
        assert!(has_row, "{kind:?}: {}:\n{text}", problem.key);
    }
    let is_all_well = attention.is_empty() && list.not_checked.is_empty();
    assert!(is_all_well || !text.contains("Nothing needs attention"), "{kind:?}:\n{text}");

    let all: BTreeSet<_> = list.all().map(identity).collect();
    assert_eq!(identities(&cli(&["cluster", "doctor"]), "subject"), all, "{kind:?}: doctor");
    compare_metric(kind, cluster, &list);

    let found = list.all().filter(|problem| problem.code == kind.code()).min_by_key(|problem| &problem.key);
    found.unwrap_or_else(|| panic!("{kind:?} is not listed: {list:#?}")).clone()
}

fn compare_metric(kind: Kind, cluster: &Cluster, list: &ProblemList) {
    let request = http::request("GET", "/metrics", &[("accept", "text/plain")], b"");
    let metrics = http::exchange(cluster.http, &request).unwrap().text();
    let exported: BTreeSet<_> = metrics
        .lines()
        .filter_map(|line| line.strip_prefix("ekiden_problem{")?.strip_suffix("\"} 1"))
        .map(|labels| {
            let labels: BTreeMap<_, _> = labels.split("\",").filter_map(|label| label.split_once("=\"")).collect();
            (["code", "subject", "severity"].map(|name| labels[name]), labels["cause"], labels["muted"] == "true")
        })
        .collect();
    let mut listed = BTreeSet::new();
    for cause in &list.problems {
        listed.insert((identity(cause), "", cause.mute.is_some()));
        listed.extend(cause.effects.iter().map(|effect| (identity(effect), cause.key.as_str(), effect.mute.is_some())));
    }
    assert_eq!(exported, listed, "{kind:?}: metric");
}

/// Returns what every view shows of a problem.
fn identity(problem: &ClusterProblem) -> [&str; 3] {
    [&problem.code, &problem.subject.id, problem.severity.name()]
}

/// Returns the same for a command's rows. Rows without a severity are checks that passed or did not run.
fn identities<'a>(rows: &'a Value, subject_field: &str) -> BTreeSet<[&'a str; 3]> {
    let rows = rows.as_array().expect("a list").iter().filter(|row| row["severity"].is_string());
    rows.map(|row| ["code", subject_field, "severity"].map(|field| row[field].as_str().expect(field))).collect()
}

fn fetch_list(cluster: &Cluster) -> ProblemList {
    serde_json::from_value(http::get(cluster.http, "/v3/problems").unwrap().ok_json()).unwrap()
}

/// All scenarios use one port in turn, so that the browser loads the UI's files once.
fn listen() -> (TcpListener, Cluster) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let http = listener.local_addr().unwrap();
    (listener, Cluster { http })
}

/// Serves the API of a cluster with this kind of problem, until the returned runtime is dropped.
fn serve_scenario(kind: Kind, listener: &TcpListener, ui: &'static [Asset]) -> Runtime {
    let (scenario, address) = (problems::testing::scenario(kind), listener.local_addr().unwrap());
    let expected = scenario.list();
    let control = FakeControlPlane::new();
    let this_http = address.to_string();
    control.set_leadership(Leadership { leading: true, leader_http: Some(this_http.clone()), this_http });
    control.advance_ms(scenario.now.since_ms(control.moment()));
    control.restore(scenario.state);
    let problems = Problems::with_observations(scenario.seen, scenario.now);
    let config =
        api::Config { ui, tasks: TaskResults { problems, ..TaskResults::default() }, ..api::Config::default() };
    let (metrics, shutdown) = (HttpMetrics::register(&prometheus::Registry::new()).unwrap(), CancellationToken::new());
    let listener = listener.try_clone().unwrap();
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    runtime.spawn(async move {
        let api = api::Api::new(control, config, metrics.clone(), shutdown.clone());
        serve(tokio::net::TcpListener::from_std(listener)?, api, Limits::default(), metrics, shutdown).await
    });
    assert_eq!(&fetch_list(&Cluster { http: address }), expected.whole(), "{kind:?}");
    runtime
}

/// Returns the output of `make ui` in the form in which the binary embeds it, or `None` if the test has to be skipped.
fn built_ui() -> Option<&'static [Asset]> {
    let dist = ui_dir().join("dist");
    let Ok(entries) = std::fs::read_dir(dist.join("assets")) else {
        skip("the web UI is not built: run make ui");
        return None;
    };
    let assets = entries.map(|entry| entry.unwrap().path()).chain([dist.join(INDEX_PAGE)]).map(|file| Asset {
        name: file.file_name().unwrap().to_string_lossy().into_owned().leak(),
        hash: "0",
        gzip: run("gzip", &["-c", &file.to_string_lossy()]).stdout.leak(),
    });
    Some(assets.collect::<Vec<_>>().leak())
}
