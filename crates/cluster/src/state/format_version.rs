//! Format versions, which control what may be written while servers run different releases.
//!
//! A binary reads everything that earlier ones wrote. It stops on anything unknown instead of skipping it, because
//! servers that read an entry differently would diverge. So each new entry type or field belongs to a format version.
//! Servers announce the version that they can read in the log, and a version is written only once all of them support
//! it. Until then, any server can be downgraded.

use crate::command::{Command, DeployCommand, Step};
use crate::state::State;
use model::gateway::AppProtocol;
use model::settings::{RouteSettings, SettingsTable, TlsMode};
use model::{AppSpec, GroupUpdate, Settings, VolumeChange};

/// The newest format version that this binary reads. It also reads all earlier ones.
///
/// | Version | Adds |
/// |---|---|
/// | 1 | the initial formats |
/// | 2 | format versions; servers in the state; tokens and logins; placement failures; secrets; certificate revocation; run policies; state comparisons |
/// | 3 | cordons; history gaps after a restore |
/// | 4 | orphan adoption; start times of node conditions; one backoff for simultaneous failures; instance moves |
/// | 5 | environments; service references in definitions; jobs; releases |
/// | 6 | node clock skew; performance reports; per-user environment limits; suspended environments |
/// | 7 | jobs keep one instance when their group is scaled |
/// | 8 | resources used by orphans; apps avoid nodes on which they never became healthy |
/// | 9 | the lost nodes counted by the node-loss circuit breaker |
/// | 10 | no backoff for instances that die with their host |
/// | 11 | release commands that block launches; retained volumes and staged restores; secrets inherited from a preview's base; reworded failure messages |
/// | 12, 13 | the capabilities below that have these values |
pub use model::FORMAT_VERSION;

/// A kind of stored data, or a behaviour of [`State::apply`], that a format version adds. Ask [`State::supports`]
/// before using it. Capabilities are ordered by their format version.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Capability(u32);

impl Capability {
    /// Returns the first format version that has this capability.
    pub const fn since(self) -> u32 {
        self.0
    }
}

/// Everything that the first format version has.
const INITIAL: Capability = Capability(1);

/// Stores the servers in the state.
pub const MEMBERS: Capability = Capability(2);

/// Adds placement failures.
pub(crate) const PLACEMENT_FAILURES: Capability = Capability(2);

/// Adds certificate revocation.
pub(crate) const REVOCATIONS: Capability = Capability(2);

/// Adds secrets.
const SECRETS: Capability = Capability(2);

/// Adds state comparisons between servers.
pub(crate) const COMPARISONS: Capability = Capability(2);

/// Adds run policies.
const RUN_POLICIES: Capability = Capability(2);

/// Adds cordons.
const CORDONS: Capability = Capability(3);

/// Adds the start times of node conditions.
pub(crate) const CONDITIONS: Capability = Capability(4);

/// Simultaneous failures increase an app's backoff only once.
pub(crate) const SHARED_BACKOFF: Capability = Capability(4);

/// Adds orphan adoption.
const ADOPTIONS: Capability = Capability(4);

/// Adds instance moves.
const MOVES: Capability = Capability(4);

/// Adds environments.
const ENVIRONMENTS: Capability = Capability(5);

/// Adds releases.
const RELEASES: Capability = Capability(5);

/// Adds the phase timings of deployments.
pub(crate) const PHASE_TIMINGS: Capability = Capability(5);

/// Adds jobs.
const JOBS: Capability = Capability(5);

/// A job has at most one instance, even when its group is scaled.
pub(crate) const SINGLE_INSTANCE_JOBS: Capability = Capability(7);

/// Adds service references in environment variables.
pub(crate) const ADDRESSES: Capability = Capability(5);

/// Adds node clock skew.
pub const CLOCKS: Capability = Capability(6);

/// Adds performance reports.
const PERF_REPORTS: Capability = Capability(6);

/// Adds per-user environment limits.
const ENVIRONMENT_LIMITS: Capability = Capability(6);

/// Adds environment suspension and expiry notices.
pub(crate) const SUSPENSIONS: Capability = Capability(6);

/// Accounts for the resources used by orphans.
pub const FOOTPRINTS: Capability = Capability(8);

/// An app avoids a node on which an instance never became healthy.
pub(crate) const NEVER_HEALTHY: Capability = Capability(8);

/// The lost nodes counted by the node-loss circuit breaker survive a leader change.
pub(crate) const BREAKER_STATE: Capability = Capability(9);

/// An instance that was given up on a lost node is reinstated if it returns while its app needs it.
pub const REINSTATEMENTS: Capability = Capability(13);

/// An instance that vanished through no fault of its own causes no backoff.
pub(crate) const NO_BACKOFF_ON_HOST_FAILURE: Capability = Capability(10);

/// Adds spare and retained volumes, and imports.
pub(crate) const VOLUMES: Capability = Capability(11);

/// Servers maintain release jobs, and block versions until their jobs have succeeded.
pub(crate) const JOB_GATES: Capability = Capability(11);

/// A deployment that only waits out `min_healthy_time` lets the next change proceed.
pub(crate) const HANDOVERS: Capability = Capability(11);

/// Adds group rollbacks.
pub(crate) const GROUP_ROLLBACKS: Capability = Capability(11);

/// A preview may use its base's secrets and be inside its base, and deployers may take snapshots.
pub(crate) const PROJECT_PREVIEWS: Capability = Capability(11);

/// Rewords the failure messages that are stored in the state.
pub(crate) const REWORDED_MESSAGES: Capability = Capability(11);

/// Adds gateways, route checks, certificates, isolated groups and service addresses without Consul.
pub const GATEWAYS: Capability = Capability(11);

/// Adds the cost history and budgets.
pub const COSTS: Capability = Capability(11);

/// Adds backing services and their generated passwords.
pub(crate) const BACKING_SERVICES: Capability = Capability(11);

/// A service with data gets neither an older template nor an image with another sort order.
pub(crate) const SERVICE_DATA: Capability = Capability(13);

/// A follower may forward a new admin token to the leader.
pub const LOCAL_ADMIN_TOKENS: Capability = Capability(12);

/// Adds autoscaling.
pub(crate) const AUTOSCALING: Capability = Capability(11);

/// An environment records the data that it has copied, and every change keeps its apps away from the originals.
pub(crate) const COPIED_DATA: Capability = Capability(12);

/// A preview runs no job that could change its base's data, unless a user has allowed that.
pub const PREVIEW_JOBS: Capability = Capability(13);

/// A preview's routes have the current guards of its base.
pub const INHERITED_GUARDS: Capability = Capability(13);

/// A client can attach to the standard input of a job.
pub const JOB_INPUT: Capability = Capability(13);

/// A deployer may build an image in a job.
pub(crate) const NODE_BUILDS: Capability = Capability(13);

/// Data snapshots are stored under their plain names.
pub(crate) const NESTED_SNAPSHOTS: Capability = Capability(12);

/// Adds applied directories.
const DIRECTORIES: Capability = Capability(11);

/// Apps wait for missing volumes, a restored cluster adopts what its agents run, and a service has one instance.
pub const MISSING_VOLUMES: Capability = Capability(12);

/// An apply cannot change the objects of another environment.
pub(crate) const SEPARATE_ENVIRONMENTS: Capability = Capability(12);

/// An apply removes apps last, and keeps those whose file names another project.
pub(crate) const SAFE_PRUNING: Capability = Capability(12);

/// Apps wait for the release commands of their build source, whatever their image.
pub(crate) const BUILD_SOURCES: Capability = Capability(12);

/// Nodes pull an image before an instance stops for its replacement. Locks and pins yield if the image is unavailable.
pub(crate) const IMAGE_PULLS: Capability = Capability(12);

/// An instance with a route and no checks serves only once its port accepts connections.
pub(crate) const PORT_READINESS: Capability = Capability(12);

/// Every rejected command is undone. Earlier versions undo only those that deploy a request.
pub(crate) const UNDO_ALL_COMMANDS: Capability = Capability(12);

/// New failure reasons are stored as codes.
pub(crate) const FAILURE_CODES: Capability = Capability(12);

/// An app records the backup schedule and routes that a `/v2` write removed, and keeps its preview record.
pub(crate) const DROPPED_SETTINGS: Capability = Capability(12);

/// Volumes can be moved, resized and added, and the leader replaces one whose node stays lost.
pub(crate) const VOLUME_MOVES: Capability = Capability(12);

/// Retained volumes can be moved.
pub(crate) const RETAINED_MOVES: Capability = Capability(13);

/// A restore marks the volumes that stay retained, so that repeating it changes nothing.
pub(crate) const SUPERSEDED_VOLUMES: Capability = Capability(13);

/// A rollback may return to a version from before a volume was added.
pub(crate) const VOLUME_ROLLBACKS: Capability = Capability(13);

/// A restored cluster stops the sharers of replaced volumes, and adopts those of the newest.
pub(crate) const SURVIVING_SHARERS: Capability = Capability(13);

/// Adds uploaded images.
pub const STORED_IMAGES: Capability = Capability(12);

/// Adds the cluster settings.
const NODE_DEFAULTS: Capability = Capability(12);

/// Adds the cluster's domain, and the settings for the edges' DNS records.
const DOMAIN: Capability = Capability(13);

/// Adds notification channels and their ledgers.
const NOTIFICATIONS: Capability = Capability(13);

/// Adds the recovery key, with which the cluster's store also holds its state and images.
const RECOVERY_KEYS: Capability = Capability(13);

/// Apps without a memory limit.
const UNLIMITED_MEMORY: Capability = Capability(12);

/// Adds the files in definitions.
const MOUNTED_FILES: Capability = Capability(12);

/// Adds replicated services.
pub(crate) const REPLICAS: Capability = Capability(12);

/// A deploy, or a restart for a secret, may take over from a failing deployment of the same apps.
pub const TAKEOVERS: Capability = Capability(12);

/// An app can mount the persistent volume of another.
const SHARED_VOLUMES: Capability = Capability(12);

/// Adds the mutes of problems.
const MUTES: Capability = Capability(13);

/// Long-running changes have records, and one table decides their conflicts. See `before_operations` for the rules
/// without it.
pub const OPERATIONS: Capability = Capability(13);

/// An image whose release command has not succeeded stays blocked when an app returns to it from another one.
pub const BLOCKED_IMAGES: Capability = Capability(13);

/// Adds canaries.
pub(crate) const CANARIES: Capability = Capability(12);

/// Idle apps sleep without a new version, and requests wake them.
pub(crate) const SLEEP: Capability = Capability(12);

/// Adds route options, maintenance mode and HTTPS to apps.
const ROUTE_OPTIONS: Capability = Capability(12);

impl Command {
    /// Returns the format version required to write this command. Version announcements are readable by every binary
    /// that has format versions.
    pub fn format_version(&self) -> u32 {
        self.newest_capability().since()
    }

    fn newest_capability(&self) -> Capability {
        match self {
            Self::AddToken { .. }
            | Self::RevokeToken { .. }
            | Self::LogOut { .. }
            | Self::InviteMember { .. }
            | Self::AddMembers { .. }
            | Self::RemoveMember { .. } => MEMBERS,
            Self::Degrade { clock: Some(_), .. } => CLOCKS,
            Self::JudgeCanary { .. } | Self::PromoteCanaries { .. } => CANARIES,
            Self::Execute { steps } if steps.iter().any(|it| matches!(it, Step::ShiftCanary { .. })) => CANARIES,
            Self::ReportPull { .. } => IMAGE_PULLS,
            Self::Execute { steps } if steps.iter().any(|it| matches!(it, Step::Pull { .. })) => IMAGE_PULLS,
            Self::ReportUnassigned { unassigned, .. } if unassigned.iter().any(|it| it.footprint.is_some()) => {
                FOOTPRINTS
            }
            Self::PutEnvironment { options, .. } if options.allows_base_migration.is_some() => PREVIEW_JOBS,
            Self::SetMaintenance { .. } => ROUTE_OPTIONS,
            Self::SetNodeDefaults { change } if change.domain.is_some() || !change.edge_dns.is_empty() => DOMAIN,
            Self::ChangeLedger { .. } => NOTIFICATIONS,
            Self::SetNodeDefaults { change } if !change.notifications.is_empty() => NOTIFICATIONS,
            Self::SetNodeDefaults { change } if change.recovery.is_some() => RECOVERY_KEYS,
            Self::SetNodeDefaults { .. } => NODE_DEFAULTS,
            Self::Mute { .. } | Self::Unmute { .. } => MUTES,
            Self::Autoscale { .. } => AUTOSCALING,
            Self::ChangeOperation { .. } => OPERATIONS,
            Self::ChangeSleep { .. } => SLEEP,
            Self::SetBreakerNodes { .. } => BREAKER_STATE,
            Self::RegisterGateway { .. }
            | Self::RemoveGateway { .. }
            | Self::ApproveEdge { .. }
            | Self::RenewCertificate { .. }
            | Self::ChangeCertificates { .. } => GATEWAYS,
            Self::ReportInventory { .. }
            | Self::ChangeVolumes { change: VolumeChange::Restore { force: true, .. } } => MISSING_VOLUMES,
            Self::ChangeVolumes { change: VolumeChange::Import { options, .. } } if !model::is_default(options) => {
                MISSING_VOLUMES
            }
            Self::Report { observations, .. } if observations.iter().any(|it| it.volume_missing) => MISSING_VOLUMES,
            Self::Execute { steps } if steps.contains(&Step::FinishRestore) => MISSING_VOLUMES,
            Self::AdoptOrphans { adoptions, .. }
                if adoptions.iter().flat_map(|it| &it.orphans).any(|it| !model::is_default(&it.hints)) =>
            {
                MISSING_VOLUMES
            }
            Self::ChangeVolumes {
                change:
                    VolumeChange::ReplaceLost { .. }
                    | VolumeChange::Move { .. }
                    | VolumeChange::CancelMove { .. }
                    | VolumeChange::StepMove { .. },
            } => VOLUME_MOVES,
            Self::ChangeVolumes { change: VolumeChange::Switchover { .. } | VolumeChange::StepReplication { .. } } => {
                REPLICAS
            }
            Self::ChangeVolumes { .. } => VOLUMES,
            Self::Configure { settings } if *settings != writable_settings(settings, VOLUMES.since() - 1) => VOLUMES,
            Self::Execute { steps } if steps.iter().any(|it| matches!(it, Step::ExpireVolume { .. })) => VOLUMES,
            Self::Apply { request } if !request.override_environments.is_empty() => SEPARATE_ENVIRONMENTS,
            Self::Apply { request } if request.deploy.options.takes_over => TAKEOVERS,
            Self::Deploy { request } | Self::PutEnvironment { request, .. } if request.options.takes_over => TAKEOVERS,
            Self::Apply { request } => DIRECTORIES.max(required_for_deploy(&request.deploy)),
            Self::PutEnvironment { request, .. } if required_for_deploy(request) >= JOB_GATES => {
                required_for_deploy(request)
            }
            Self::PutEnvironment { options, .. } if options.network_of.is_some() => GATEWAYS,
            Self::RestoreApps { .. } => GROUP_ROLLBACKS,
            Self::Revoke { .. } => REVOCATIONS,
            Self::SetSecret { .. } | Self::RemoveSecret { .. } => SECRETS,
            Self::Cordon { .. } => CORDONS,
            Self::AdoptOrphans { .. } => ADOPTIONS,
            Self::Move { .. } => MOVES,
            Self::RecordCosts { .. } => COSTS,
            Self::SetRunPolicy { policy: Some(it), .. } if it.budget.is_some() => COSTS,
            Self::SetRunPolicy { policy: Some(it), .. } if it.isolated || it.domains.is_some() => GATEWAYS,
            Self::SetRunPolicy { policy: Some(it), .. } if it.quota.environments_per_user.is_some() => {
                ENVIRONMENT_LIMITS
            }
            Self::SetRunPolicy { .. } => RUN_POLICIES,
            Self::AddImage { .. } | Self::ChangeImages { .. } => STORED_IMAGES,
            Self::AddRelease { release, .. } if !release.uploaded_images.is_empty() => STORED_IMAGES,
            Self::AddRelease { .. } => RELEASES,
            Self::AddPerfReport { .. } => PERF_REPORTS,
            Self::Compare {} | Self::Compared { .. } => COMPARISONS,
            Self::PutEnvironment { options, .. } if options.sleep_after_ms.is_some() || options.suspended.is_some() => {
                SUSPENSIONS
            }
            Self::PutEnvironment { .. } | Self::EndEnvironment { .. } => ENVIRONMENTS,
            Self::PutApps { apps, .. } => apps.iter().map(|it| required_for_app(&it.0)).max().unwrap_or(INITIAL),
            Self::Deploy { request } => required_for_deploy(request),
            Self::PutGroup { update, .. } => required_for_group(update),
            Self::Execute { steps } if steps.iter().any(|it| matches!(it, Step::EndEnvironment { .. })) => ENVIRONMENTS,
            Self::Execute { steps } if steps.iter().any(|it| matches!(it, Step::Tick { .. })) => JOBS,
            Self::Execute { steps } if steps.iter().any(|it| matches!(it, Step::Decline { .. })) => PLACEMENT_FAILURES,
            Self::Bootstrap { .. }
            | Self::Configure { .. }
            | Self::ScaleApps { .. }
            | Self::RestartApp { .. }
            | Self::RemoveApp { .. }
            | Self::RestoreApp { .. }
            | Self::ScaleGroup { .. }
            | Self::RestoreGroup { .. }
            | Self::RemoveGroup { .. }
            | Self::RollBack { .. }
            | Self::Cancel { .. }
            | Self::Pause { .. }
            | Self::Continue { .. }
            | Self::Kill { .. }
            | Self::ResetBackoff { .. }
            | Self::Lock { .. }
            | Self::Pin { .. }
            | Self::Unlock { .. }
            | Self::RecordExec { .. }
            | Self::Announce { .. }
            | Self::RaiseFormatVersion { .. }
            | Self::Register { .. }
            | Self::MarkLost { .. }
            | Self::Degrade { .. }
            | Self::RemoveNode { .. }
            | Self::ReportUnassigned { .. }
            | Self::RemoveOrphans { .. }
            | Self::Report { .. }
            | Self::Execute { .. } => INITIAL,
        }
    }
}

/// Returns the newest capability that the definitions in a request require.
fn required_for_deploy(request: &DeployCommand) -> Capability {
    request.apps.iter().map(|it| required_for_app(&it.0)).max().unwrap_or(INITIAL)
}

/// Returns the newest capability that a definition requires.
fn required_for_app(spec: &AppSpec) -> Capability {
    // Earlier servers ignore the setting, and run the release command only through a job that the app depends on.
    let has_job = || spec.id.release_job().is_some_and(|it| spec.depends_on(&it));
    let settings = &spec.policy.settings;
    let declared = settings.entries().map(|entry| Capability(entry.declaration.requires)).max().unwrap_or(INITIAL);
    let implied = match spec {
        _ if has_route_options(spec) => ROUTE_OPTIONS,
        _ if spec.run.unlimited_memory => UNLIMITED_MEMORY,
        _ if spec.sleep_after_ms().is_some() => SLEEP,
        _ if !spec.run.files.is_empty() => MOUNTED_FILES,
        _ if spec.is_sharer() => SHARED_VOLUMES,
        _ if spec.release_command().is_some() && !has_job() => JOB_GATES,
        _ if settings.has_routes() => GATEWAYS,
        _ if !spec.run.named_services().is_empty() => ADDRESSES,
        _ if spec.policy.is_job() => JOBS,
        _ if spec.run.has_secrets() => SECRETS,
        _ => INITIAL,
    };
    declared.max(implied)
}

fn has_route_options(spec: &AppSpec) -> bool {
    let has_options = |route: &RouteSettings| {
        route.tls.value() == Some(TlsMode::Passthrough)
            || route.entries().any(|it| it.declaration.requires > GATEWAYS.since())
    };
    spec.policy.settings.routes.values().any(has_options)
        || spec.run.ports.iter().any(|port| AppProtocol::of(port) == AppProtocol::Https)
}

/// Returns the newest capability that a group update requires.
fn required_for_group(update: &GroupUpdate) -> Capability {
    let (apps, groups) =
        (update.apps.iter().flatten().map(required_for_app), update.groups.iter().flatten().map(required_for_group));
    apps.chain(groups).max().unwrap_or(INITIAL)
}

impl State {
    /// Returns whether every server has the capability, so that it may be used.
    pub fn supports(&self, capability: Capability) -> bool {
        self.format_version() >= capability.since()
    }

    /// Returns the newest format version that may be written.
    pub fn format_version(&self) -> u32 {
        self.format_version.max(1)
    }

    /// Returns whether every server has announced its format version. False briefly after bootstrap.
    pub fn is_announced(&self) -> bool {
        !self.members.is_empty() && self.members.keys().all(|it| self.supported_formats.contains_key(it))
    }

    /// Returns the format version that a server has announced, if any.
    pub fn announced_format(&self, member: u64) -> Option<u32> {
        self.supported_formats.get(&member).copied()
    }

    /// Returns the announcement that a server still has to make, if any. With `holds`, it announces only the current
    /// version, which keeps a downgrade possible.
    pub fn announcement(&self, member: u64, holds: bool) -> Option<Command> {
        // A new cluster has no earlier version to downgrade to.
        let format_version =
            if holds && self.format_version() > 1 { self.format_version().min(FORMAT_VERSION) } else { FORMAT_VERSION };
        (self.supported_formats.get(&member) != Some(&format_version))
            .then_some(Command::Announce { member, format_version })
    }

    /// Returns the command that raises the format version, if all `members` support a newer one.
    pub fn format_upgrade(&self, members: impl IntoIterator<Item = u64>) -> Option<Command> {
        let format_versions = members.into_iter().map(|it| self.supported_formats.get(&it).copied().unwrap_or(1));
        let format_version = format_versions.min()?;
        (format_version > self.format_version()).then_some(Command::RaiseFormatVersion { format_version })
    }
}

/// Returns `settings` with defaults for those that cannot be written at `format_version`.
pub fn writable_settings(settings: &Settings, format_version: u32) -> Settings {
    let mut settings = settings.clone();
    if format_version < GATEWAYS.since() {
        settings.consul_references = false;
        (settings.haproxy_groups, settings.preview_domain) = (Settings::default().haproxy_groups, None);
    }
    if format_version < COSTS.since() {
        settings.cost_cpu_percent = Settings::default().cost_cpu_percent;
    }
    if format_version < VOLUMES.since() {
        settings.volume_retention_ms = Settings::default().volume_retention_ms;
    }
    settings
}
