//! The list of problems and its messages, compared with what an outside client experiences: `make problems`.
//!
//! | App | Hosts | The client uses |
//! |---|---|---|
//! | `site`, without data | all | its route |
//! | `orders`, which writes to `db` | all | its route |
//! | `notes`, with SQLite on a volume | 3 | its route |
//! | `db`, a replicated PostgreSQL | 1 and 2 | its TCP route |
//! | `cache`, a Redis | 2 | its TCP route |

mod catalog;
mod client;
mod faults;
mod quiet;
mod webhook;

use super::hosts::Hosts;
use super::operator::Operator;
use crate::databases::project::{build_images, image_id};
use crate::harness::cluster::{list, text};
use crate::harness::process::{Scratch, stdout_of};
use crate::harness::{Tool, eventually, have, http, seconds};
use crate::lab::{Lab, N, StopOnDrop, address};
use client::{Client, POSTGRES_PORT, REDIS_PORT, Target};
use serde_json::{Value, json};
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};
use webhook::Webhook;
use wire::v3::{ClusterProblem, ProblemList};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

struct Setup {
    /// Whether the apps stay on the hosts in the table above.
    is_pinned: bool,
    backup_schedule: &'static str,
    /// The client's pause after each use of a target through an edge.
    pause: Duration,
}

struct Shop<'a> {
    operator: Operator<'a>,
    client: Client,
    webhook: Webhook,
}

impl Shop<'_> {
    /// Deploys the apps, and runs `steps` while the client uses them and the webhook receives the messages.
    fn run(setup: &Setup, steps: impl FnOnce(&Shop<'_>)) {
        if !(have(&[Tool::Docker, Tool::Rclone, Tool::Restic, Tool::Rsync]) && build_images()) {
            return;
        }
        // The volumes get a disk of their own, so that its faults spare the servers.
        for n in 1..=N {
            let image = format!("{}/volumes.img", Lab::empty().host_dir(n));
            stdout_of("mkfs.ext4", &["-q", "-m", "0", "-N", "65536", &image, "4G"]);
        }
        let scratch = Scratch::new();
        let hosts = Hosts::form(&scratch);
        hosts.lab.copy_images(&["ekiden-test-redis:1"]);
        let shop = &Shop { operator: Operator::new(&scratch), client: Client::default(), webhook: Webhook::start() };
        shop.deploy(&scratch, setup);
        let is_over = &AtomicBool::new(false);
        std::thread::scope(|scope| {
            let _stop = StopOnDrop(is_over);
            for target in Target::ALL {
                for edge in 1..=N {
                    scope.spawn(move || shop.client.run(target, edge, setup.pause, is_over));
                }
            }
            shop.await_calm().unwrap_or_else(|seen| panic!("the new cluster has problems: {seen}"));
            shop.operator
                .run(&format!("ekiden cluster settings set --notify {} --resolve-after 10s", shop.webhook.url));
            shop.operator.run("ekiden notification test");
            assert_eq!(shop.webhook.events("test").len(), 1);
            steps(shop);
        });
    }

    fn deploy(&self, scratch: &Scratch, setup: &Setup) {
        let on = |hosts: &[&str]| {
            let hosts = if setup.is_pinned { hosts } else { &["machine-1", "machine-2", "machine-3"] };
            json!({ "only": { "hostname": hosts } })
        };
        std::fs::create_dir_all(scratch.path(".ekiden/services")).expect("create a directory");
        for (kind, name, port, place) in [
            ("postgres", "db", POSTGRES_PORT, on(&["machine-1", "machine-2"])),
            ("redis", "cache", REDIS_PORT, on(&["machine-2"])),
        ] {
            let app = json!({ "ingress": { "tcp": port }, "place": place });
            let template = json!({ "image": image_id(&format!("ekiden-test-{kind}:1")), "app": app });
            scratch.write(&format!(".ekiden/services/{kind}.yaml"), template.to_string());
            self.operator.run(&format!("printf app | ekiden secret set /shop/{name}-password"));
        }
        let backup = json!({ "schedule": setup.backup_schedule, "keep": 3 });
        let ingress = |name: &str| json!({ "host": format!("{name}.lab.test"), "tls": "off" });
        let (place, instances) = (json!({ "unique": "hostname" }), if setup.is_pinned { N } else { N - 1 });
        let update = json!({ "minHealthy": 1 });
        let file = json!({
            "project": "shop",
            "defaults": {
                "image": image_id("ekiden-test-python:1"),
                "run": ["python", "-c", include_str!("../../../../lab/rows.py")],
                "cpus": 0.05,
                "mem": "256MiB",
                "ports": { "http": 8000 },
                "health": { "http": "/health", "interval": "5s", "timeout": "5s", "delay": "1s", "max_failures": 30 },
                "drainTimeout": "2s",
                "taskKillGracePeriodSeconds": 1,
            },
            "apps": {
                "site": { "instances": instances, "place": place, "update": update, "ingress": ingress("site") },
                "orders": {
                    "instances": instances, "place": place, "update": update, "ingress": ingress("orders"),
                    "use": {
                        "db": { "type": "postgres", "replicas": 2, "backup": backup },
                        "cache": { "type": "redis" },
                    },
                },
                "notes": {
                    "place": on(&["machine-3"]), "ingress": ingress("notes"), "backup": backup,
                    "volumes": { "data": { "path": "/data", "size": "100MiB" } },
                },
            },
        });
        scratch.write("ekiden.json", file.to_string());
        for n in 1..=N {
            let approve = format!("ekiden route approve-edge machine-{n}");
            eventually("the edge is approved", seconds(60), || self.operator.attempt(&approve));
        }
        self.operator.run("ekiden deploy --wait --timeout 10m");
        eventually("the tables exist", seconds(60), Client::create_tables);
    }

    /// Returns the host of PostgreSQL's primary.
    fn primary(&self) -> u64 {
        eventually("the database has a primary", seconds(120), || {
            let replicas = self.operator.json("ekiden service replicas /shop/db");
            let primary = list(&replicas).find(|replica| replica["role"] == "primary").unwrap_or(&Value::Null);
            text(&primary["node"]).trim_start_matches("machine-").parse::<u64>()
        })
    }

    /// Waits until the client succeeds everywhere, nothing is deployed or listed, and every incident is resolved.
    fn await_calm(&self) -> Result<(), String> {
        let began = Instant::now();
        loop {
            let calm = problems(1).and_then(|listed| {
                let deployments = http::get(address(1, 8080), "/v2/deployments").map_err(|error| error.to_string())?;
                let (failing, n_open) = (self.client.failing(), self.webhook.n_open_incidents());
                let is_listed = listed.problems.iter().any(ClusterProblem::needs_attention);
                if is_listed || !failing.is_empty() || n_open > 0 || deployments.json() != json!([]) {
                    let listed = describe(&listed);
                    return Err(format!("{n_open} open incidents; client: {failing:?}; {deployments}\n{listed}"));
                }
                Ok(())
            });
            if calm.is_ok() || began.elapsed() > seconds(180) {
                return calm;
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

/// Asks the server on a host for the list.
fn problems(host: u64) -> Result<ProblemList, String> {
    let response = http::get(address(host, 8080), "/v3/problems").map_err(|error| error.to_string())?;
    serde_json::from_slice(&response.body).map_err(|_| response.to_string())
}

fn describe(listed: &ProblemList) -> String {
    let mut lines = Vec::new();
    for cause in listed.problems.iter().filter(|cause| cause.needs_attention()) {
        lines.push(format!("    {}: {}", cause.key, cause.message));
        lines.extend(cause.effects.iter().map(|effect| format!("      - {}: {}", effect.key, effect.message)));
    }
    lines.extend(listed.pending.iter().map(|pending| format!("    (pending) {}", pending.key)));
    lines.extend(listed.not_checked.iter().map(|unknown| format!("    (not checked) {}", unknown.reason)));
    lines.join("\n")
}
