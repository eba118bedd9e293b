//! The project: a database, a web app that uses it, and possibly a worker and a job that share its volume.

use crate::sim::rng::Rng;
use cluster::{
    AppId, AppSpec, CheckPort, Ciphertext, Command, DeployCommand, DeploymentOptions, EnvironmentOptions, Expect,
    HealthCheck, HealthKind, OperationKind as Kind, PathId, PersistentVolume, Reservation, SharedVolume, State,
    Unreachable, UpgradeStrategy, Volume, VolumeMode, testing,
};
use std::sync::LazyLock;

pub static DB: LazyLock<AppId> = LazyLock::new(|| path("/shop/db").as_app());
pub static WEB: LazyLock<AppId> = LazyLock::new(|| path("/shop/web").as_app());

/// The job that runs the web app's release command.
pub static MIGRATION: LazyLock<AppId> = LazyLock::new(|| path("/shop/web-release").as_app());

pub(super) static GROUP: LazyLock<PathId> = LazyLock::new(|| path("/shop"));
pub(super) static PASSWORD: LazyLock<PathId> = LazyLock::new(|| path("/shop/db-password"));

/// The features that the project has in one run. Some exclude each other.
#[derive(Clone, Copy, Debug)]
pub(super) struct Project {
    replicas: u32,
    has_sharers: bool,
    has_release: bool,
    has_canary: bool,
    has_schedule: bool,
    /// It is an environment that sleeps when idle.
    sleeps: bool,
    /// The database's backups are dumps, as opposed to snapshots.
    pub(super) dumps: bool,
}

/// Returns the volume that has the database's data.
pub fn primary_volume(state: &State) -> Option<&Reservation> {
    state.active_volumes(state.app(&DB)?).find(|volume| !volume.is_standby).map(AsRef::as_ref)
}

impl Project {
    /// Draws a project in which these kinds can occur.
    pub(super) fn draw(kinds: &[Kind], rng: &mut Rng) -> Self {
        let needs = |kind: Kind| kinds.contains(&kind);
        let permille = if kinds.is_empty() { 500 } else { 200 };
        let is_replicated =
            needs(Kind::Switchover) || needs(Kind::Failover) || (!needs(Kind::Job) && rng.chance(permille));
        let sleeps = needs(Kind::Sleep) || needs(Kind::Wake) || (kinds.is_empty() && rng.chance(400));
        let backup = kinds.iter().find(|kind| kind.is_backup());
        Self {
            replicas: if is_replicated { rng.range(2, 3) as u32 } else { 1 },
            has_sharers: !is_replicated && (needs(Kind::Job) || rng.chance(permille)),
            has_release: needs(Kind::Release) || rng.chance(permille),
            has_canary: !sleeps && (needs(Kind::Canary) || rng.chance(permille)),
            has_schedule: kinds.is_empty() && rng.chance(500),
            sleeps,
            dumps: backup.map_or_else(|| rng.chance(500), |kind| *kind == Kind::Dump),
        }
    }

    pub(super) const fn allows(self, kind: Kind) -> bool {
        match kind {
            Kind::Switchover | Kind::Failover => self.replicas > 1,
            Kind::Sleep | Kind::Wake => self.sleeps,
            Kind::Job => self.has_sharers,
            Kind::Release => self.has_release,
            Kind::Canary => self.has_canary,
            _ => true,
        }
    }

    /// Returns the command that deploys all apps.
    pub(super) fn deploy(self, rng: &mut Rng) -> Command {
        let mut apps = vec![self.database(rng), self.web(rng)];
        if self.has_sharers {
            let mut job = sharer("/shop/report");
            job.policy.add_labels([("EKIDEN_SCHEDULE", "*/10 * * * * *")]);
            apps.extend([sharer("/shop/worker"), job]);
        }
        let request = Box::new(DeployCommand {
            apps: apps.into_iter().map(|spec| (spec, Expect::Any)).collect(),
            force: true,
            once: None,
            options: DeploymentOptions::default(),
            passwords: vec![(PASSWORD.clone(), Ciphertext::new(vec![0]))],
        });
        if !self.sleeps {
            return Command::Deploy { request };
        }
        let options = EnvironmentOptions { sleep_after_ms: Some(1_000), ..EnvironmentOptions::default() };
        Command::PutEnvironment { path: GROUP.clone(), options, request }
    }

    /// Returns a new version of the database.
    pub(super) fn database(self, rng: &mut Rng) -> AppSpec {
        let mut spec = server(&DB);
        spec.instances = self.replicas;
        spec.run.env.insert("BUILD".to_owned(), rng.any().to_string());
        let volume = PersistentVolume { container_path: "/data".to_owned(), size_mib: 10, mode: VolumeMode::Rw };
        spec.run.volumes.push(Volume::Persistent(volume));
        spec.policy.upgrade = UpgradeStrategy { min_health_ppm: 0, max_over_ppm: 0 };
        spec.policy.unreachable = Unreachable::Disabled;
        spec.policy.add_labels([
            ("EKIDEN_BACKING_SERVICE", "postgres:17"),
            ("EKIDEN_ON_NODE_LOSS", "restore"),
            ("EKIDEN_RESTORE_AFTER", "2"),
        ]);
        spec.policy.add_labels((self.replicas > 1).then_some(("EKIDEN_REPLICA_COMMAND", "replica")));
        spec.policy.add_labels(self.dumps.then_some(("EKIDEN_DUMP", "dump")));
        spec.policy.add_labels(self.has_schedule.then_some(("EKIDEN_BACKUP_SCHEDULE", "* * * * *")));
        spec
    }

    /// Returns a new version of the web app. It has a dump command too, because a drain moves only apps without volumes.
    pub(super) fn web(self, rng: &mut Rng) -> AppSpec {
        let mut spec = server(&WEB);
        spec.run.image = format!("web:{}", rng.any());
        spec.policy.dependencies.push(PathId::from(&*DB));
        spec.policy.add_labels([("EKIDEN_DUMP", "dump")]);
        spec.policy.add_labels(self.has_release.then_some(("EKIDEN_RELEASE_COMMAND", "migrate")));
        if self.has_canary {
            spec.policy.add_labels([
                ("EKIDEN_INGRESS_0_HOST", "shop.test"),
                ("EKIDEN_CANARY_STEPS", "50%"),
                ("EKIDEN_CANARY_INTERVAL", "5"),
            ]);
        }
        spec
    }
}

fn app(id: &str, n_ports: usize) -> AppSpec {
    let mut spec = testing::app(id, n_ports);
    (spec.policy.backoff_max_ms, spec.policy.kill_grace_ms) = (3_000, Some(1_000));
    spec.policy.add_labels([("EKIDEN_DEPLOYMENT_DEADLINE", "60"), ("EKIDEN_DEPLOYMENT_ROLLBACK", "false")]);
    spec
}

/// Returns an app that has the database's password, and is not replaced for being unhealthy.
fn server(id: &AppId) -> AppSpec {
    let mut spec = app(id.as_str(), 1);
    let check = testing::health_check(HealthKind::Http {
        path: "/health".to_owned(),
        port: CheckPort::Number(8080),
        ignore_1xx: false,
        tls: false,
    });
    spec.policy.health_checks.push(HealthCheck { grace_ms: 1_500, max_failures: 1_000, ..check });
    spec.run.secrets.insert("password".to_owned(), PASSWORD.clone());
    spec
}

fn sharer(id: &str) -> AppSpec {
    let mut spec = app(id, 0);
    let (container_path, app, name) = ("/shared".to_owned(), "db".to_owned(), "/data".to_owned());
    spec.run.volumes.push(Volume::Shared(SharedVolume { container_path, mode: VolumeMode::Rw, app, name }));
    spec
}

fn path(text: &str) -> PathId {
    PathId::parse(text).expect("a valid path")
}
