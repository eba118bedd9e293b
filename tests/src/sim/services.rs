//! The workload of a database that CLIs of different releases deploy with different images, and that users roll back.

use super::rng::Rng;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{AppSpec, Command, Expect, PersistentVolume, State, Volume, VolumeMode, testing};
use std::ops::Range;
use std::sync::LazyLock;

/// The seeds that run this workload.
pub const SEEDS: Range<u64> = 450_000..500_000;

const IMAGES: [&str; 4] = ["postgres:17", "postgres:17.2", "postgres:17-alpine", "postgres:17.2-alpine"];

/// The command of this release's template. That of version 0.3.0 has none.
static NEWEST_COMMAND: LazyLock<String> = LazyLock::new(|| {
    let mut services = appfile::built_in_services().into_iter().map(|app| app.definition.to_json());
    let postgres = services.find(|service| service["user"] == "postgres").expect("a PostgreSQL template");
    postgres["cmd"].as_str().expect("a command").to_owned()
});

/// Returns a user's next command.
pub fn command(state: &State, rng: &mut Rng) -> Command {
    // Earlier format versions lack the rules that the checker expects, so change nothing until then.
    if state.format_version() < FORMAT_VERSION {
        return Command::ResetBackoff { app: testing::app("/none", 0).id };
    }
    let (spec, force) = (database(rng), rng.chance(200));
    let app = state.live_app(&spec.id);
    match (rng.below(10), app, app.and_then(|app| app.deployment)) {
        (0, _, Some(deployment)) => Command::Cancel { deployment },
        (1, _, Some(deployment)) => Command::RollBack { deployment },
        (2 | 3, Some(app), _) => {
            let versions: Vec<_> = app.versions.keys().copied().collect();
            Command::RestoreApp { app: spec.id, version: *rng.pick(&versions), pin: None, force }
        }
        _ => Command::PutApps { apps: vec![(spec, Expect::Any)], force },
    }
}

fn database(rng: &mut Rng) -> AppSpec {
    let mut spec = testing::app(&format!("/shop/db-{}", rng.below(2)), 0);
    (*rng.pick(&IMAGES)).clone_into(&mut spec.run.image);
    spec.run.cmd = rng.chance(500).then(|| NEWEST_COMMAND.clone());
    let volume = PersistentVolume { container_path: "/data".to_owned(), size_mib: 10, mode: VolumeMode::Rw };
    spec.run.volumes = vec![Volume::Persistent(volume)];
    spec.policy.upgrade = cluster::UpgradeStrategy { min_health_ppm: 0, max_over_ppm: 0 };
    spec.policy.add_labels([("EKIDEN_BACKING_SERVICE", "postgres:17"), ("EKIDEN_DUMP", "pg_dump --format custom")]);
    spec
}
