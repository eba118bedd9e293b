//! The chaos test's stack: `make chaos STACK=1`.
//!
//! Clients write rows through the edge gateways to an autoscaled app, which reaches PostgreSQL by its service name.

use super::{Lab, N, address, lab_command};
use crate::harness::cluster::list;
use crate::harness::ekiden::run_cli_in;
use crate::harness::process::{Scratch, stdout_of};
use crate::harness::wait::print_measurement;
use crate::harness::{eventually, http, seconds};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

const WEB: &str = "/stack/web";

/// `PUT /N` stores row N, and `GET /rows` lists the rows. The health check does not depend on the database.
const APP_FILE: &str = r#"project: stack
defaults: { cpus: 0.05, mem: 256MiB }
apps:
  db:
    image: ekiden-test-postgres:1
    run: [postgres, -c, max_wal_size=32MB, -c, min_wal_size=32MB]
    ports: { sql: 5432 }
    env: { POSTGRES_PASSWORD: chaos }
    volumes: { data: { path: /var/lib/postgresql/data, size: 100MiB } }
    health: { command: pg_isready -q -h 127.0.0.1, interval: 2s, timeout: 10s, grace: 5m, max_failures: 30 }
  web:
    image: ekiden-test-python:1
    ports: { http: 8000 }
    ingress: { host: rows.lab.test, tls: off }
    autoscale: { min: 2, max: 5, rps: 3, interval: 2s, scaleDownAfter: 10s }
    dependencies: [db]
    health: { http: /health, interval: 1s, timeout: 5s, grace: 60s, max_failures: 10 }
    drainTimeout: 5s
    run:
      - python
      - -c
      - |
        import contextlib, http.server, json, psycopg2
        def query(sql, *args):
            with contextlib.closing(psycopg2.connect("host=db user=postgres password=chaos connect_timeout=3")) as db:
                with db, db.cursor() as cursor:
                    cursor.execute(sql, args)
                    return [row[0] for row in cursor] if cursor.description else None
        class Handler(http.server.BaseHTTPRequestHandler):
            def reply(self, value):
                self.send_response(200)
                self.end_headers()
                self.wfile.write(json.dumps(value).encode())
            def do_POST(self):
                self.reply(query("CREATE TABLE IF NOT EXISTS written (n bigint PRIMARY KEY)"))
            def do_PUT(self):
                self.reply(query("INSERT INTO written VALUES (%s) ON CONFLICT DO NOTHING", int(self.path[1:])))
            def do_GET(self):
                self.reply(query("SELECT n FROM written") if self.path == "/rows" else None)
            def log_message(self, *args):
                pass
        http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
"#;

/// The stack's clients, and what was acknowledged to them.
#[derive(Default)]
pub(super) struct Stack {
    tried: AtomicU64,
    acknowledged: Mutex<BTreeSet<u64>>,
    /// The time and direction of each scaling seen so far.
    scalings: Mutex<BTreeSet<(String, bool)>>,
}

/// Sends a request to host `edge` and returns the body of a successful response.
fn request(edge: u64, method: &str, path: &str) -> Result<String, String> {
    let request = format!("{method} {path} HTTP/1.0\r\nhost: rows.lab.test\r\ncontent-length: 0\r\n\r\n");
    let response = http::exchange(address(edge, 80), request.as_bytes()).map_err(|it| it.to_string())?;
    if response.status == 200 { Ok(response.text()) } else { Err(response.to_string()) }
}

impl Stack {
    /// Starts an edge gateway on every host and deploys the apps.
    pub(super) fn deploy(lab: &Lab) -> Self {
        stdout_of(Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/stack-images"), &[]);
        lab.copy_images(&["ekiden-test-postgres:1", "ekiden-test-python:1"]);
        for n in 1..=N {
            lab.mark_ready(n, "gateway");
            let approval = format!("/v3/gateways/machine-{n}/approval");
            eventually("the edge is approved", seconds(60), || {
                let response = http::send(lab.servers[0].http, "PUT", &approval, b"").map_err(|it| it.to_string())?;
                if response.status < 300 { Ok(()) } else { Err(response.to_string()) }
            });
        }
        eventually("all gateways are registered", seconds(60), || {
            let listed = lab.request("GET", "/v3/gateways", &Value::Null)?;
            if list(&listed["gateways"]).count() as u64 == N { Ok(()) } else { Err(listed.to_string()) }
        });
        let scratch = Scratch::new();
        scratch.write("ekiden.yaml", APP_FILE);
        let output = run_cli_in(&lab.servers[0], &scratch.path(""), &["deploy", "--wait", "--timeout", "5m"]);
        assert_eq!(output.code, 0, "{}{}", output.out, output.err);
        eventually("the table is created", seconds(120), || request(1, "POST", "/"));
        // Unlike the official image, the test image does not sync a new database.
        (1..=N).for_each(|n| drop(lab_command(&format!("in {n} sync --file-system {}", lab.disk(n)))));
        Self::default()
    }

    /// Writes rows through one edge until the round ends, so that a dead edge does not hold up the other writers.
    pub(super) fn write(&self, edge: u64, over: &AtomicBool) {
        while !over.load(Ordering::Relaxed) {
            let n = self.tried.fetch_add(1, Ordering::Relaxed);
            // The body shows that the app has committed, and that the response was not cut short.
            if request(edge, "PUT", &format!("/{n}")).is_ok_and(|it| it == "null") {
                self.acknowledged.lock().expect("lock is not poisoned").insert(n);
            }
            std::thread::sleep(Duration::from_millis(100));
        }
    }

    /// Asserts that every edge serves all acknowledged rows, and that autoscaling has created no version.
    pub(super) fn check(&self, lab: &Lab) {
        let acknowledged = self.acknowledged.lock().expect("lock is not poisoned");
        for edge in 1..=N {
            let rows: BTreeSet<u64> = eventually(&format!("host {edge} serves the rows"), seconds(120), || {
                serde_json::from_str(&request(edge, "GET", "/rows")?).map_err(|it| it.to_string())
            });
            let lost = &*acknowledged - &rows;
            assert!(lost.is_empty(), "LOST: rows {lost:?} were acknowledged");
        }
        let get =
            |path: String| eventually("a server responds", seconds(60), || lab.request("GET", &path, &Value::Null));
        assert_eq!(list(&get(format!("/v2/apps{WEB}/versions"))["versions"]).count(), 1);
        let explained = get(format!("/v3/apps{WEB}/explain"));
        let scalings =
            list(&explained["autoscaling"]["history"]).map(|it| (it["at"].to_string(), it["reason"] == "scale-up"));
        self.scalings.lock().expect("lock is not poisoned").extend(scalings);
    }

    /// Asserts that the idle app returns to its minimum, and that the run exercised the stack.
    pub(super) fn finish(&self, lab: &Lab) {
        lab.servers[0].settled_within(WEB, 2, seconds(120));
        self.check(lab);
        let n_rows = self.acknowledged.lock().expect("lock is not poisoned").len();
        let scalings = self.scalings.lock().expect("lock is not poisoned");
        let (n_up, tried) = (scalings.iter().filter(|it| it.1).count(), self.tried.load(Ordering::Relaxed));
        print_measurement("rows", format!("{n_rows} of {tried} writes acknowledged, none lost"));
        print_measurement("autoscaling", format!("{n_up} times up and {} times down", scalings.len() - n_up));
        assert!(n_rows > 0 && n_up > 0, "the stack was not exercised");
    }
}
