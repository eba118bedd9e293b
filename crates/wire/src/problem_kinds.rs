//! The kinds of problem that a cluster can have. The `problems` crate has their checks.
//!
//! They are declared here because the CLI prints their runbooks without a cluster.

use crate::v3::Severity;

/// The alert of the kinds that have none of their own.
pub const GENERAL_ALERT: &str = "EkidenProblem";

/// Everything about a kind of problem except its check.
#[derive(Clone, Copy, Debug)]
pub struct Declaration {
    /// Its public name, which never changes.
    pub code: &'static str,
    /// The usual severity. A check may choose another.
    pub severity: Severity,
    /// The name under which `ekiden cluster doctor` reports it.
    pub check: &'static str,
    /// The name of its file in `docs/runbooks`: that of its own alert, or else its code.
    pub page: &'static str,
    /// The text of that file.
    pub runbook: &'static str,
    /// How long its condition must hold before it is listed. Default: 0.
    pub hold_s: u64,
    /// Its `status` in the output of `ekiden status`. Default: its code.
    pub status: &'static str,
    /// Whether `doctor` exits with 1 if it is critical. False where earlier releases only warned.
    pub fails_doctor: bool,
    doc: &'static str,
}

/// Declares each kind as `/// Title.` and `Name(code, severity, check, page, optional_field: value);`.
macro_rules! kinds {
    ($(#[doc = $doc:literal] $name:ident(
        $code:literal, $severity:ident, $check:literal, $page:literal $(, $field:ident: $value:expr)*
    );)*) => {
        /// A kind of problem.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Kind {
            $(#[doc = $doc] $name,)*
        }

        impl Kind {
            /// All kinds, the most fundamental first.
            pub const ALL: &[Self] = &[$(Self::$name),*];
        }

        static DECLARATIONS: &[Declaration] = &[$(Declaration {
            doc: $doc,
            runbook: include_str!(concat!("../../../docs/runbooks/", $page, ".md")),
            $($field: $value,)*
            ..Declaration::new($code, Severity::$severity, $check, $page)
        }),*];
    };
}

kinds! {
    /// A server is unreachable.
    ServerUnreachable("server-unreachable", Warning, "members", "EkidenMemberDown", hold_s: 15);
    /// The next server failure stops all changes.
    QuorumAtLimit("quorum-at-limit", Warning, "members", "quorum-at-limit", hold_s: 15);
    /// Two servers tolerate no failure.
    TwoServers("two-servers", Warning, "members", "two-servers");
    /// A server is far behind the leader.
    ServerLagging("server-lagging", Warning, "members", "server-lagging", hold_s: 30);

    /// A server's clock is wrong.
    ServerClockWrong("server-clock-wrong", Warning, "clocks", "EkidenClocksApart");

    /// A server's disk is full or nearly full.
    ServerDiskLow("server-disk-low", Warning, "disks", "server-disk-low");

    /// The cluster's backup is overdue.
    ClusterBackupOld("cluster-backup-old", Critical, "backups", "EkidenBackupOld");
    /// The cluster state has no backups.
    ClusterBackupOff("cluster-backup-off", Notice, "backups", "cluster-backup-off");
    /// The cluster's backups or keys are only on its own hosts.
    ClusterBackupOnHosts("cluster-backup-on-hosts", Notice, "backups", "cluster-backup-on-hosts");
    /// Nobody has confirmed a copy of the recovery key.
    RecoveryKeyUnconfirmed("recovery-key-unconfirmed", Warning, "backups", "recovery-key-unconfirmed");

    /// An upgrade is incomplete.
    VersionsDiffer("versions-differ", Notice, "versions", "versions-differ");

    /// The cluster has no nodes.
    NoNodes("no-nodes", Notice, "nodes", "no-nodes");
    /// The node-loss circuit breaker is open.
    ManyNodesSilent("many-nodes-silent", Critical, "nodes", "EkidenManyNodesSilent");
    /// A node is unresponsive, but not marked lost.
    NodeSilent("node-silent", Warning, "nodes", "node-silent", status: "silent");
    /// A node is lost.
    NodeLost("node-lost", Critical, "nodes", "EkidenNodeLost", status: "lost");
    /// A node's Docker daemon does not respond.
    DockerUnavailable("docker-unavailable", Critical, "nodes", "EkidenDockerAway", status: "degraded", fails_doctor: false);
    /// Docker's disk is nearly full.
    DiskPressure("disk-pressure", Warning, "nodes", "EkidenDiskPressure", status: "degraded");
    /// A node cannot update Consul.
    ConsulUnavailable("consul-unavailable", Critical, "nodes", "EkidenConsulAway", status: "degraded", fails_doctor: false);
    /// A node cannot start instances.
    NodeDegraded("node-degraded", Warning, "nodes", "EkidenNodeDegraded", status: "degraded");
    /// A node's clock is wrong.
    NodeClockWrong("node-clock-wrong", Warning, "nodes", "EkidenNodeClockWrong");

    /// A node has Docker's snap.
    DockerSnap("docker-snap", Critical, "hosts", "docker-snap");
    /// A node's Docker lacks `live-restore`, or has too large an MTU.
    DockerSettings("docker-settings", Notice, "hosts", "docker-settings");
    /// A node's snapshot directory is read-only.
    StoreReadOnly("store-read-only", Warning, "hosts", "store-read-only");

    /// A node has orphaned containers.
    Orphans("orphaned-containers", Notice, "orphans", "orphaned-containers");

    /// Over 90% of the CPU or memory is reserved.
    CapacityLow("capacity-low", Notice, "capacity", "EkidenLittleRoom");
    /// A node's instances would not fit on the others.
    NoSpareCapacity("no-spare-capacity", Warning, "capacity", "no-spare-capacity", hold_s: 300);

    /// A restored cluster waits for its agents.
    ClusterRestoring("cluster-restoring", Critical, "recovery", "cluster-restoring");
    /// An app's data is missing.
    DataMissing("data-missing", Critical, "recovery", "data-missing");
    /// An app cannot reach its data.
    DataUnreachable("data-unreachable", Critical, "recovery", "data-unreachable");
    /// A database has no primary and cannot fail over.
    PrimaryMissing("primary-missing", Critical, "recovery", "primary-missing");
    /// A secret has changed since the cluster's backup.
    SecretChanged("secret-changed", Critical, "recovery", "secret-changed");

    /// A deployment has run for over 15 minutes.
    DeploymentSlow("deployment-slow", Warning, "deployments", "deployment-slow", status: "deploying");
    /// An operation is past its deadline.
    OperationStuck("operation-stuck", Warning, "deployments", "operation-stuck");
    /// A deployment has just failed.
    DeploymentFailed("deployment-failed", Notice, "deployments", "EkidenDeploymentFailed");

    /// An app has no healthy instance.
    AppDown("app-down", Critical, "apps", "EkidenAppDown", status: "degraded");
    /// An app's health cannot be checked.
    AppUnchecked("app-unchecked", Warning, "apps", "app-unchecked", status: "lost");
    /// An app's instances keep exiting.
    AppCrashLooping("app-crash-looping", Critical, "apps", "EkidenAppCrashLooping", status: "crash-looping");
    /// An app cannot start its missing instances.
    AppWaiting("app-waiting", Warning, "apps", "EkidenAppWaiting", status: "waiting");
    /// An app has too few healthy instances.
    AppDegraded("app-degraded", Warning, "apps", "EkidenAppDegraded", status: "degraded");
    /// An app's new instances or health checks fail.
    AppUpdateFailing("app-update-failing", Warning, "apps", "app-update-failing", status: "deploying");
    /// An app waits for a job that has not succeeded.
    AppBlocked("app-blocked", Warning, "apps", "app-blocked", status: "failed");
    /// Instances were left on an old version.
    AppOutdated("app-outdated", Warning, "apps", "app-outdated", status: "running");
    /// An app restarts often.
    AppRestarting("app-restarting", Notice, "apps", "app-restarting", status: "running");
    /// A job's last run failed.
    JobFailed("job-failed", Warning, "apps", "job-failed", status: "failed");
    /// An app's last import failed.
    ImportFailed("import-failed", Warning, "apps", "import-failed", status: "running");
    /// An app runs with an old value of a secret.
    SecretOutdated("secret-outdated", Notice, "apps", "secret-outdated", status: "running");
    /// A database accepts no new connections.
    DatabaseRefusing("database-refusing", Critical, "apps", "database-refusing", hold_s: 10);
    /// A database accepts no writes.
    DatabaseReadOnly("database-read-only", Critical, "apps", "database-read-only", hold_s: 10);
    /// A database could not fail over.
    NoSynchronousStandby("no-synchronous-standby", Warning, "apps", "EkidenReplicaOutOfSync", status: "degraded");
    /// A database replica is down or behind.
    ReplicaOutOfSync("replica-out-of-sync", Warning, "apps", "EkidenReplicaOutOfSync", status: "degraded");

    /// A route's certificate expires soon or has expired.
    CertificateExpiring("certificate-expiring", Warning, "certificates", "EkidenRouteCertificateExpiring");
    /// A route's certificate cannot be obtained.
    CertificateFailing("certificate-failing", Warning, "certificates", "EkidenRouteCertificateFailing");
    /// Clients may reject a route's certificate.
    CertificateUnusable("certificate-unusable", Warning, "certificates", "certificate-unusable");

    /// A scheduled backup failed.
    BackupFailed("backup-failed", Critical, "data", "EkidenDataBackupFailing");
    /// A scheduled backup is late.
    BackupLate("backup-late", Critical, "data", "EkidenDataBackupFailing");
    /// The status of a backup is unknown.
    BackupUnknown("backup-unknown", Warning, "data", "EkidenDataBackupFailing", hold_s: 60);
    /// A backup failed its test restore.
    BackupVerificationFailed("backup-verification-failed", Critical, "data", "EkidenDataBackupVerificationFailed");
    /// A backup cannot be verified.
    BackupUnverified("backup-unverified", Warning, "data", "EkidenDataBackupUnverified");
    /// Backups are only on the node that has the data.
    BackupNodeLocal("backup-node-local", Warning, "data", "EkidenDataBackupOnNode");
    /// An app has data and no backup.
    BackupMissing("backup-missing", Notice, "data", "backup-missing");
    /// A continuous backup is failing.
    WalArchiveFailing("wal-archive-failing", Critical, "data", "EkidenWalArchiveFailing", status: "backup-failed");

    /// Nodes cannot read the snapshot store.
    StoreUnreadable("store-unreadable", Critical, "store", "store-unreadable", hold_s: 30);
    /// A node cannot write to its snapshot store.
    StoreUnwritable("store-unwritable", Critical, "store", "store-unwritable");
    /// The leader cannot copy the cluster's state or images to the store.
    StoreBackupFailing("store-backup-failing", Critical, "store", "store-backup-failing", hold_s: 60);
    /// A node does not read an earlier snapshot store.
    EarlierStoreUnread("earlier-store-unread", Warning, "store", "earlier-store-unread");

    /// The disk of a node's volumes accepts no writes.
    VolumeDiskUnwritable("volume-disk-unwritable", Critical, "volumes", "volume-disk-unwritable", hold_s: 5);
    /// An app cannot write to its volume.
    VolumeUnwritable("volume-unwritable", Critical, "volumes", "volume-unwritable", hold_s: 15);
    /// A volume uses over 90% of its size.
    VolumeNearlyFull("volume-nearly-full", Warning, "volumes", "EkidenVolumeNearlyFull");
    /// The disk of a node's volumes is nearly full.
    VolumeDiskNearlyFull("volume-disk-nearly-full", Critical, "volumes", "EkidenVolumeDiskNearlyFull", fails_doctor: false);
    /// A retained volume has writes that its app lacks.
    VolumeDiverged("volume-diverged", Notice, "volumes", "volume-diverged");
    /// A node lacks rsync or restic.
    ProgramMissing("program-missing", Notice, "volumes", "program-missing");

    /// A Marathon client removed an app's settings.
    SettingsDropped("settings-dropped", Warning, "settings", "settings-dropped");

    /// An isolated app publishes a host port.
    IsolationBypassed("isolation-bypassed", Notice, "isolation", "isolation-bypassed");

    /// A gateway is not connected.
    GatewayDown("gateway-down", Critical, "routes", "EkidenGatewayDown", hold_s: 15, fails_doctor: false);
    /// A gateway reports an error.
    GatewayProblem("gateway-problem", Warning, "routes", "gateway-problem");
    /// Gateways cannot reach each other.
    GatewaysUnreachable("gateways-unreachable", Critical, "routes", "gateways-unreachable", hold_s: 10);
    /// An edge's public port has closed.
    EdgePortClosed("edge-port-closed", Critical, "routes", "edge-port-closed", hold_s: 10);
    /// An app's requests keep failing.
    RequestsFailing("requests-failing", Critical, "routes", "requests-failing", hold_s: 5);
    /// An edge awaits approval.
    EdgeUnapproved("edge-unapproved", Warning, "routes", "edge-unapproved");
    /// A route is not served as declared.
    RouteNotServed("route-not-served", Warning, "routes", "route-not-served");
    /// A route depends on a gateway that is down.
    RouteImpaired("route-impaired", Warning, "routes", "route-impaired", hold_s: 15);

    /// The edges' DNS records cannot be kept up to date.
    EdgeDnsFailing("edge-dns-failing", Warning, "routes", "edge-dns-failing", hold_s: 15);

    /// A notification channel fails.
    NotificationFailing("notification-failing", Warning, "notifications", "notification-failing", hold_s: 60);
    /// The heartbeat URL cannot be reached.
    HeartbeatFailing("heartbeat-failing", Warning, "notifications", "heartbeat-failing", hold_s: 90);

    /// A group has spent 80% of its budget.
    BudgetSpent("budget-spent", Notice, "budgets", "EkidenBudgetSpent");
    /// A group will exceed its budget.
    BudgetForecast("budget-forecast", Warning, "budgets", "EkidenBudgetForecast", hold_s: 1800);
}

impl Declaration {
    const fn new(code: &'static str, severity: Severity, check: &'static str, page: &'static str) -> Self {
        Self { code, severity, check, page, runbook: "", hold_s: 0, status: code, fails_doctor: true, doc: "" }
    }
}

impl Kind {
    pub fn parse(code: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|kind| kind.code() == code)
    }

    pub fn declaration(self) -> &'static Declaration {
        &DECLARATIONS[self as usize]
    }

    pub fn code(self) -> &'static str {
        self.declaration().code
    }

    /// Returns a heading, such as `A node is lost`.
    pub fn title(self) -> &'static str {
        self.declaration().doc.trim_matches([' ', '.'])
    }

    /// Returns the Prometheus alert that fires for it.
    pub fn alert(self) -> &'static str {
        let Declaration { code, page, .. } = *self.declaration();
        if page == code { GENERAL_ALERT } else { page }
    }
}
