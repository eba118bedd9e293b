//! Container logs: merging across nodes, output formats and notices about missing lines.

use crate::tests::harness::TestApi;
use cluster::{AppId, InstanceId, Stream};
use flate2::read::GzDecoder;
use model::protocol::{AppLogSource, LogLines, LogPosition, LogResponse, LogSkipped, LogSource, LoggedLine};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::Read;

/// 2026-11-28T12:00:00Z.
const NOON_NS: u64 = 1_795_867_200_000_000_000;
const SECOND_NS: u64 = 1_000_000_000;

fn instance(n: u64) -> InstanceId {
    format!("00000000-0000-8000-8000-{n:012x}").parse().unwrap()
}

fn source(n: u64) -> LogSource {
    LogSource { instance: instance(n), container: String::new() }
}

/// Returns lines of one instance of `/web`, each with its offset from noon in seconds.
fn lines(n: u64, lines: &[(u64, &str)]) -> LogLines {
    let line = |(at, (after, text)): (usize, &(u64, &str))| LoggedLine {
        from: 0,
        time_ns: NOON_NS + after * SECOND_NS,
        stream: if text.starts_with("err") { Stream::Stderr } else { Stream::Stdout },
        text: (*text).to_owned(),
        place: LogPosition { first_entry_ns: NOON_NS, inode: n, offset: 100 * (at as u64 + 1), delivered: 0 },
        data: None,
        last: false,
    };
    let until_ns = lines.last().map_or(0, |it| NOON_NS + it.0 * SECOND_NS);
    LogLines {
        sources: vec![AppLogSource { app: AppId::parse("/web").unwrap(), source: source(n) }],
        lines: lines.iter().enumerate().map(line).collect(),
        until_ns,
        ..LogLines::default()
    }
}

/// Sets up two nodes whose log lines interleave.
fn setup() -> TestApi {
    let world = TestApi::new();
    let first = lines(1, &[(0, "one"), (2, "three"), (4, "err five")]);
    let more = lines(1, &[(6, "seven")]);
    world.fake.set_logs("n1", vec![LogResponse::Lines(first), LogResponse::Lines(more), LogResponse::End]);
    let other = LogLines { caught_up: true, ..lines(2, &[(1, "two"), (3, "four"), (5, "six")]) };
    world.fake.set_logs("n2", vec![LogResponse::Lines(other), LogResponse::End]);
    world
}

const TEXT: [(&str, &str); 1] = [("accept", "text/plain")];

#[tokio::test]
async fn merges_nodes_in_time_order() {
    let world = setup();
    let response = world.send("GET /v3/logs?app=/web", &TEXT, "").await;
    assert_eq!((response.status, response.text.as_str()), (200, "one\ntwo\nthree\nfour\nerr five\nsix\nseven\n"));
    assert!(response.header("content-type").starts_with("text/plain"));
    // curl accepts any type.
    assert_eq!(world.send("GET /v3/logs?app=/web", &[("accept", "*/*")], "").await.text, response.text);

    let reported = world.send("GET /v3/logs?app=/web&times=true&names=true", &TEXT, "").await.text;
    let first = reported.lines().next().unwrap();
    assert_eq!(first, "2026-11-28T12:00:00.000000000Z web.00000000-0000-8000-8000-000000000001 one");

    let rows = world.send("GET /v3/logs?app=/web", &[("accept", "application/x-ndjson")], "").await.text;
    let rows: Vec<Value> = rows.lines().map(|it| serde_json::from_str(it).unwrap()).collect();
    assert_eq!(rows.len(), 7);
    assert_eq!(
        rows[4],
        json!({
            "time": "2026-11-28T12:00:04.000000000Z", "app": "/web", "node": "n1", "stream": "stderr",
            "instance": "web.00000000-0000-8000-8000-000000000001", "text": "err five",
        })
    );
}

#[tokio::test]
async fn tail_spans_all_nodes() {
    let world = setup();
    assert_eq!(world.send("GET /v3/logs?app=/web&tail=3", &TEXT, "").await.text, "err five\nsix\nseven\n");
    assert_eq!(world.send("GET /v3/logs?app=/web&tail=0", &TEXT, "").await.text, "");
    assert_eq!(world.fake.log_queries()[0].tail, Some(3), "each node is queried with the same tail");
}

#[tokio::test]
async fn resumes_from_last_event_id() {
    let world = setup();
    let accept = ("accept", "text/event-stream");
    let reported = world.send("GET /v3/logs?app=/web", &[accept], "").await;
    let ids: Vec<_> = reported.text.lines().filter_map(|it| it.strip_prefix("id: ")).collect();
    world.send("GET /v3/logs?app=/web&tail=1", &[accept, ("last-event-id", ids.last().unwrap())], "").await;
    let asked = world.fake.log_queries().pop().unwrap();
    let place = |n, offset| (source(n), LogPosition { first_entry_ns: NOON_NS, inode: n, offset, delivered: 0 });
    assert_eq!(asked.after, BTreeMap::from([place(1, 100), place(2, 300)]), "resumes after each container's last line");

    let wrong = world.send("GET /v3/logs?app=/web", &[accept, ("last-event-id", "42")], "").await;
    assert_eq!(wrong.status, 422, "{}", wrong.text);
    assert!(wrong.text.contains("Last-Event-ID"), "{}", wrong.text);
}

#[tokio::test]
async fn reports_missing_lines() {
    let world = setup();
    world.fake.set_logs("n3", vec![LogResponse::Failed { reason: "it is not connected".to_owned() }]);
    let gap = LogSkipped { source: source(4), lines: Some(120), reason: "they came too fast".to_owned() };
    let cut = LogLines { skipped: vec![gap], ..LogLines::default() };
    world.fake.set_logs("n4", vec![LogResponse::Lines(cut), LogResponse::End]);
    let reported = world.send("GET /v3/logs?app=/web", &TEXT, "").await.text;
    assert!(reported.contains("one\ntwo\n"), "other nodes' lines are still sent: {reported}");
    assert!(reported.contains("[ekiden] lines from node n3 may be missing: it is not connected\n"), "{reported}");
    let skipped = "[ekiden] skipped 120 lines of 00000000-0000-8000-8000-000000000004: they came too fast\n";
    assert!(reported.contains(skipped), "{reported}");
    let rows = world.send("GET /v3/logs?app=/web", &[("accept", "application/json")], "").await.text;
    let notices: Vec<Value> =
        rows.lines().filter_map(|it| serde_json::from_str::<Value>(it).unwrap().get("notice").cloned()).collect();
    assert!(notices.iter().any(|it| it["node"] == "n3") && notices.iter().any(|it| it["lines"] == 120), "{notices:?}");
}

#[tokio::test]
async fn download_is_named_attachment() {
    let world = setup();
    let (headers, plain) = world.bytes("GET /v3/logs?app=/web&download=plain", &TEXT).await;
    assert_eq!(headers["content-disposition"], "attachment; filename=\"web.log\"");
    let (headers, packed) =
        world.bytes("GET /v3/logs?app=/web&download=gz", &[("accept", "*/*"), ("accept-encoding", "gzip")]).await;
    assert_eq!(headers["content-disposition"], "attachment; filename=\"web.log.gz\"");
    assert_eq!(headers["content-type"], "application/gzip", "compressed only once");
    let mut unpacked = Vec::new();
    GzDecoder::new(&packed[..]).read_to_end(&mut unpacked).unwrap();
    assert_eq!(unpacked, plain);
}

#[tokio::test]
async fn reports_all_invalid_parameters() {
    let world = setup();
    let line = "GET /v3/logs?app=/A%20b&instance=x&since=yesterday&until=5x&tail=-1&stream=both&grep=(";
    let refused = world.send(line, &TEXT, "").await;
    assert_eq!(refused.status, 422);
    for name in ["app", "instance", "since", "until", "tail", "stream", "grep"] {
        assert!(refused.text.contains(&format!("parameter '{name}'")), "{name}: {}", refused.text);
    }
    assert!(world.fake.log_queries().is_empty(), "no agent is queried");
    let unfiltered = world.send("GET /v3/logs", &TEXT, "").await;
    assert_eq!(unfiltered.status, 422);
    assert!(unfiltered.text.contains("specify at least one"), "{}", unfiltered.text);
    assert_eq!(world.send("GET /v3/logs?deployment=none", &TEXT, "").await.status, 404);
    assert_eq!(world.send("GET /v3/logs?app=/web", &[("accept", "image/png")], "").await.status, 406);
}

#[tokio::test]
async fn forwards_query_to_agents() {
    let world = setup();
    let task = "web.00000000-0000-8000-8000-000000000001";
    let line = format!(
        "GET /v3/logs?group=/g&instance={task}&container=c&since=2026-11-28T12:00:00.5Z&until=2026-11-28T13:00:00Z\
         &stream=stderr&grep=a%2Bb&invert=true"
    );
    world.send(&line, &TEXT, "").await;
    let asked = world.fake.log_queries().pop().unwrap();
    assert_eq!((asked.instances, asked.container.as_deref()), (vec![instance(1)], Some("c")));
    assert_eq!((asked.since_ns, asked.until_ns), (Some(NOON_NS + SECOND_NS / 2), Some(NOON_NS + 3_600 * SECOND_NS)));
    assert_eq!((asked.stream, asked.pattern.as_deref(), asked.invert), (Some(Stream::Stderr), Some("a+b"), true));
    assert_eq!(asked.group.unwrap().to_string(), "/g");
    world.send("GET /v3/logs?app=/web&since=90m", &TEXT, "").await;
    let since = world.fake.log_queries().pop().unwrap().since_ns.unwrap();
    let now_ns = world.fake.state().time().0.max(1_795_219_200_000) * 1_000_000;
    assert!(since + 90 * 60 * SECOND_NS <= now_ns + 60 * SECOND_NS, "{since}");
}

#[tokio::test]
async fn buffers_and_tail_are_bounded() {
    let world = TestApi::new();
    // Later than all of the other node's lines, and larger than the buffer.
    let long = "x".repeat(60 << 10);
    let much: Vec<LogResponse> = (0..40).map(|n| LogResponse::Lines(lines(1, &[(1_000 + n, long.as_str())]))).collect();
    world.fake.set_logs("n1", much);
    let few = (0..40).map(|n| LogResponse::Lines(lines(2, &[(n, "early")]))).chain([LogResponse::End]).collect();
    world.fake.set_logs("n2", few);
    let reported = world.send("GET /v3/logs?app=/web", &TEXT, "").await.text;
    let reported: Vec<_> = reported.lines().collect();
    assert!(reported.len() == 80 && reported[..40].iter().all(|it| *it == "early"), "{} lines", reported.len());

    // The tail is bounded too, and dropped lines are reported.
    let huge: Vec<LogResponse> = (0..400).map(|n| LogResponse::Lines(lines(1, &[(n, long.as_str())]))).collect();
    world.fake.set_logs("n1", huge);
    let reported = world.send("GET /v3/logs?app=/web&tail=1000", &TEXT, "").await.text;
    assert!(reported.len() <= 17 << 20, "{} bytes", reported.len());
    let output = reported.lines().filter(|it| it.contains("exceed 16 MiB in total")).count();
    assert_eq!(output, 1, "reported exactly once");
}

#[tokio::test]
async fn exact_output_is_sent_in_base64() {
    let world = TestApi::new();
    let mut chunk = lines(1, &[(0, "")]);
    (chunk.lines[0].data, chunk.lines[0].last) = (Some(vec![0xff, 0, b'\t']), true);
    world.fake.set_logs("n1", vec![LogResponse::Lines(chunk), LogResponse::End]);
    let json = [("accept", "application/x-ndjson")];
    let row = world.send("GET /v3/logs?app=/web&exact=true", &json, "").await.text;
    let row: Value = serde_json::from_str(&row).unwrap();
    assert_eq!((&row["data"], &row["last"]), (&json!("/wAJ"), &json!(true)));
    assert!(world.fake.log_queries()[0].exact);

    assert_eq!(world.send("GET /v3/logs?app=/web&exact=true", &TEXT, "").await.status, 422);
    assert_eq!(world.send("GET /v3/logs?app=/web&exact=true&tail=1", &json, "").await.status, 422);
}
