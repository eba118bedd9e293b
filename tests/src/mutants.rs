//! Injected bugs. A checker that reports nothing is only trustworthy if it detects these.
//!
//! None of them is in the product. Each is a wrapper in the simulation, such as an altered state machine, a disk that
//! skips syncs or a modified message. [`Mutant::ALL`] lists the checkers that detect each one.
//!
//! | Module | Contents |
//! |---|---|
//! | `machine` | bugs in the replicated state machine and in planning |
//! | `directories` | bugs in applying directories and in builds |
//! | `edits` | helpers that corrupt a state |
//! | `services` | bugs in the protection of a database's data |
//! | `volumes` | bugs in the handling of persistent volumes |

mod directories;
mod edits;
mod machine;
mod services;
mod volumes;

pub use machine::{apply, by_wall_clock, view};

use crate::sim::operations::seeds::Focus;
use cluster::OperationKind as Kind;
use std::cell::Cell;

/// An injected bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mutant {
    /// Servers acknowledge entries before syncing them to disk.
    AckBeforeSync,
    /// One server's disk reports syncs that it did not perform.
    ForgetfulDisk,
    /// Changes are acknowledged when proposed instead of when committed.
    AckBeforeCommit,
    /// One server skips the stop steps of plans.
    DivergentApply,
    /// Ports are released as soon as an instance is told to stop.
    PortsFreedOnStop,
    /// Plans see twice each node's capacity, and apply does not recheck it.
    NoFitCheck,
    /// Plans replace all old instances together, and apply does not recheck the minimum health.
    IgnoresMinHealth,
    /// Plans update all apps of a deployment together, ignoring its steps.
    IgnoresOrder,
    /// A deposed leader keeps planning from its stale state, and apply does not recheck counts.
    StaleLeader,
    /// Agents stop instances that an assignment message omits.
    StopsUnlisted,
    /// Agents stop everything after losing contact for a while.
    StopsWhenCutOff,
    /// Servers start a session with old assignments, and agents apply them.
    ObeysOldGenerations,
    /// Agents create two containers for one instance.
    StartsTwins,
    /// Agents report a container removed as soon as they are told to stop it.
    ClaimsRemoved,
    /// Unresponsive nodes are never marked lost.
    NeverLosesNodes,
    /// A returning node stops its given-up instances, even if no other is healthy.
    StopsReturned,
    /// The leader does not wait for an agent that has announced its restart.
    IgnoresRestarts,
    /// The leader's clock is frozen, so delays never expire.
    ForgetsDelays,
    /// Agents' reports about other nodes' instances are accepted.
    BelievesAnybody,
    /// An entry's cluster time may be earlier than the previous entry's.
    TimeGoesBack,
    /// Servers serve reads from local state without confirming with a quorum.
    ReadsLocally,
    /// A command that was forwarded to a new leader is proposed twice.
    ProposesTwice,
    /// A reservation is released as soon as its instance is told to stop.
    PlacesFreedOnStop,
    /// Idle reservations move to the first node.
    ForgetsHomes,
    /// Agents destroy a volume together with its container.
    DestroysVolumes,
    /// A replacement gets a spare volume instead of the volume of the instance that it replaces.
    TakesSpareVolume,
    /// Removing an app destroys its volumes without the retention time.
    SkipsRetention,
    /// A failed import destroys the app's old volumes.
    DropsFallbackVolumes,
    /// Removing a node makes its apps forget that they had data.
    ForgetsLostVolumes,
    /// Plans ignore readiness checks, and apply does not recheck them.
    IgnoresReadiness,
    /// Delays and deadlines use the highest wall-clock time that any leader has seen.
    CountsByWallClocks,
    /// All entries that a follower lacks are sent in one message of unbounded size.
    SendsWithoutBound,
    /// Start failures on a node are not remembered.
    ForgetsFailures,
    /// New instances count as soon as they are healthy, without the minimum healthy time.
    CountsAtOnce,
    /// Changed health checks go to all instances together.
    EditsAllAtOnce,
    /// A deposed leader keeps serving its agents.
    KeepsSessions,
    /// Heartbeats count only after the node's registration is committed.
    HearsOnlyTheRegistered,
    /// Followers do not relay agents to the leader.
    NeverRelays,
    /// A new leader gives nodes only the heartbeat timeout to reconnect, while agents take 5 s to notice a dead leader.
    WaitsAsLongAsEver,
    /// All assignments of a node go out in one frame.
    AssignsInOneFrame,
    /// Nodes are identified by name.
    IdentityByName,
    /// Agents do not distinguish processes that share an identity.
    WelcomesCopies,
    /// Orphans stay registered in Consul.
    KeepsOrphans,
    /// Agents do not report orphans.
    HidesOrphans,
    /// A renamed node's Consul entries keep its old name.
    KeepsOldNames,
    /// Agents remove exited containers before saving their diagnostics.
    RemovesBeforeEvidence,
    /// Paused deployments continue.
    IgnoresPauses,
    /// Servers forget idempotency keys.
    ForgetsOrders,
    /// Whether an app has all its instances is recorded once and never updated.
    KeepsFirstStandings,
    /// A change loses its author on the way to the log.
    ForgetsWhoAsks,
    /// Servers serve reads from a stale cache.
    AnswersFromMemory,
    /// The response to a change has the wrong version.
    TellsTheWrongVersion,
    /// Each server timestamps entries with its own clock.
    AppliesByItsOwnClock,
    /// One server restarts after a power cut with an empty disk and its old identity.
    ComesBackEmpty,
    /// Snapshots contain the state of an earlier index.
    SnapshotsThePast,
    /// Servers lose their term and vote in a power cut.
    ForgetsVotes,
    /// Servers that join later receive nothing.
    IgnoresNewMembers,
    /// Servers acknowledge an agent's report before it is committed.
    AcksReportsAtOnce,
    /// The leader misses some events.
    LosesNews,
    /// Some assignment updates are never sent.
    ForgetsToTell,
    /// Some agents receive another node's assignments.
    SendsToOthers,
    /// Nodes are marked lost even when most become unresponsive together.
    IgnoresMassSilence,
    /// A leader counts the time that it was paused as missed heartbeats.
    CountsItsOwnPauses,
    /// A leader writes entries while idle.
    WritesAtRest,
    /// Agents report every running instance as healthy.
    BelievesEveryProbe,
    /// A stale update reaches Consul after a newer one and overwrites it.
    OldWishesWin,
    /// Externally removed containers stay in Docker's list, and the agent trusts the list.
    ListsWhatIsGone,
    /// Agents report a volume destroyed but keep it.
    KeepsVolumes,
    /// An instance stops for its replacement before a node has the new image.
    StopsBeforePull,
    /// A timed cordon never expires.
    NeverOpensAgain,
    /// Plans use cordoned nodes, and apply does not recheck cordons.
    PlacesOnClosedNodes,
    /// Plans ignore constraints, and apply does not recheck them.
    IgnoresConstraints,
    /// Changes are accepted regardless of their expected version.
    IgnoresExpectations,
    /// Every change is forced.
    TakesOverUnasked,
    /// A kill stops one more instance than it names.
    KillsBystanders,
    /// A multi-app change drops all apps but the first.
    HalfAnOrder,
    /// A failing app is relaunched without backoff.
    ForgetsBackoff,
    /// A stalled deployment never fails.
    NeverFails,
    /// Locks never expire.
    KeepsLocks,
    /// A host port stays reserved after its instance is removed.
    LeaksPorts,
    /// Two apps get the same service port.
    GivesServicePortsTwice,
    /// A leader raises the format version as soon as its own binary supports it.
    RisesAlone,
    /// User commands are written in a format that some servers cannot read.
    WritesAhead,
    /// A version is blocked only while its deployment lasts, so a failed migration ships with the next crash or scale.
    ForgetsFailedReleases,
    /// Apps wait for a release command only if they have its image.
    IgnoresBuildSources,
    /// An apply may change the objects of any environment.
    IgnoresEnvironments,
    /// A pruned app is removed before its replacement starts.
    PrunesFirst,
    /// A database gets an image with another C library.
    IgnoresSortOrder,
    /// A database gets the template of an older CLI.
    AcceptsOlderTemplates,
    /// Gateways report each version of a canary release as the other.
    SwapsCanaryVersions,
    /// Every preview may run jobs on its base's data.
    AllowsBaseMigrations,
    /// A preview's routes do not follow those of its base.
    ForgetsBaseGuards,
    /// Setting a secret runs a scheduled job that uses it.
    RunsJobsForSecrets,
    /// A preview's copies keep the hostnames of their originals.
    SharesHostnames,
    /// A snapshot that lost its claims is listed as complete.
    ListsVoidBackups,
    /// A move does not copy what was written since its first pass.
    SkipsLastCopy,
    /// An import replaces the database between a migration and its rollout.
    ImportsDuringRelease,
    /// A deployment stops the instance that a dump is reading.
    DeploysDuringDump,
    /// The operation of a stored backup never ends.
    NeverFinishesBackups,
    /// No standby is promoted during a backup.
    FailoverWaitsForBackup,
    /// The record of a move stays active after the move.
    LeaksClaims,
}

impl Mutant {
    /// Every bug, with the checkers that may detect it (the intended one first) and the seed that last did.
    /// `UPDATE_EXPECT=1 make test ONLY=every_injected_bug` records new seeds.
    pub const ALL: &'static [(Self, &'static [&'static str], u64)] = &[
        (Self::AckBeforeSync, &["agreement", "durability", "progress", "uniqueness"], 10),
        (Self::ForgetfulDisk, &["recovery", "agreement", "durability"], 1),
        (Self::AckBeforeCommit, &["durability"], 1),
        (Self::DivergentApply, &["agreement"], 1),
        (Self::PortsFreedOnStop, &["capacity"], 4),
        (Self::NoFitCheck, &["capacity"], 1),
        (Self::IgnoresMinHealth, &["update-limits"], 1),
        (Self::IgnoresOrder, &["dependencies", "update-limits", "residents", "pause"], 5),
        (Self::StaleLeader, &["update-limits", "progress", "contact"], 1),
        (Self::StopsUnlisted, &["lifecycle"], 1),
        (Self::StopsWhenCutOff, &["lifecycle"], 1),
        (Self::ObeysOldGenerations, &["monotonicity"], 2),
        (Self::StartsTwins, &["uniqueness"], 1),
        (Self::ClaimsRemoved, &["lifecycle"], 1),
        (Self::NeverLosesNodes, &["progress"], 1),
        (Self::StopsReturned, &["availability"], 6),
        (Self::IgnoresRestarts, &["contact"], 1),
        (Self::ForgetsDelays, &["progress"], 2),
        (Self::BelievesAnybody, &["lifecycle"], 1),
        (Self::TimeGoesBack, &["monotonicity"], 1),
        (Self::ReadsLocally, &["freshness"], 5),
        (Self::ProposesTwice, &["durability"], 1),
        (Self::PlacesFreedOnStop, &["residents"], 4),
        (Self::ForgetsHomes, &["residents", "capacity"], 4),
        (Self::DestroysVolumes, &["residents"], 2),
        (Self::TakesSpareVolume, &["volumes"], 4),
        (Self::SkipsRetention, &["residents"], 6),
        (Self::ForgetsLostVolumes, &["missing-data"], 1),
        (Self::DropsFallbackVolumes, &["volumes"], 1),
        (Self::IgnoresReadiness, &["update-limits"], 4),
        (Self::CountsByWallClocks, &["monotonicity", "progress"], 2),
        (Self::SendsWithoutBound, &["bounds"], 15),
        (Self::ForgetsFailures, &["progress"], 2),
        (Self::CountsAtOnce, &["update-limits"], 1),
        (Self::EditsAllAtOnce, &["update-limits"], 9),
        (Self::KeepsSessions, &["contact", "progress"], 2),
        (Self::HearsOnlyTheRegistered, &["contact"], 12),
        (Self::NeverRelays, &["contact"], 1),
        (Self::WaitsAsLongAsEver, &["contact"], 3),
        (Self::AssignsInOneFrame, &["contact"], 1),
        (Self::IdentityByName, &["identity"], 1),
        (Self::WelcomesCopies, &["identity"], 1),
        (Self::KeepsOrphans, &["identity"], 1),
        (Self::HidesOrphans, &["identity"], 1),
        (Self::KeepsOldNames, &["identity"], 2),
        (Self::RemovesBeforeEvidence, &["diagnostics"], 1),
        (Self::IgnoresPauses, &["pause", "update-limits"], 10),
        (Self::ForgetsOrders, &["idempotency"], 1),
        (Self::KeepsFirstStandings, &["status"], 1),
        (Self::ForgetsWhoAsks, &["locks"], 6),
        (Self::AnswersFromMemory, &["linearizability"], 1),
        (Self::TellsTheWrongVersion, &["linearizability"], 1),
        (Self::AppliesByItsOwnClock, &["agreement"], 1),
        (Self::ComesBackEmpty, &["recovery", "agreement", "durability", "progress"], 4),
        (Self::SnapshotsThePast, &["agreement", "recovery", "durability"], 2),
        (Self::ForgetsVotes, &["recovery", "agreement", "durability"], 1),
        (Self::IgnoresNewMembers, &["progress", "durability"], 1),
        (Self::AcksReportsAtOnce, &["progress"], 7),
        (Self::LosesNews, &["progress"], 1),
        (Self::ForgetsToTell, &["progress"], 3),
        (Self::SendsToOthers, &["uniqueness", "residents"], 1),
        (Self::IgnoresMassSilence, &["breaker"], 1),
        (Self::CountsItsOwnPauses, &["contact"], 1),
        (Self::WritesAtRest, &["progress"], 3),
        (Self::BelievesEveryProbe, &["lifecycle"], 8),
        (Self::OldWishesWin, &["identity"], 1),
        (Self::ListsWhatIsGone, &["progress"], 1),
        (Self::KeepsVolumes, &["residents"], 4),
        (Self::StopsBeforePull, &["images"], 1),
        (Self::NeverOpensAgain, &["cordons"], 2),
        (Self::PlacesOnClosedNodes, &["cordons"], 1),
        (Self::IgnoresConstraints, &["constraints"], 2),
        (Self::IgnoresExpectations, &["preconditions"], 2),
        (Self::TakesOverUnasked, &["preconditions"], 3),
        (Self::KillsBystanders, &["preconditions"], 1),
        (Self::HalfAnOrder, &["durability"], 2),
        (Self::ForgetsBackoff, &["backoff"], 1),
        (Self::NeverFails, &["progress"], 17),
        (Self::KeepsLocks, &["progress", "locks"], 6),
        (Self::LeaksPorts, &["progress"], 5),
        (Self::GivesServicePortsTwice, &["capacity"], 2),
        (Self::RisesAlone, &["formats"], 1),
        (Self::WritesAhead, &["formats"], 1),
        (Self::ForgetsFailedReleases, &["migrations"], 2),
        (Self::IgnoresBuildSources, &["migrations"], 2),
        (Self::IgnoresEnvironments, &["environments"], 6),
        (Self::PrunesFirst, &["pruning"], 1),
        (Self::IgnoresSortOrder, &["service-data"], 2),
        (Self::AcceptsOlderTemplates, &["service-data"], 2),
        (Self::SwapsCanaryVersions, &["canaries"], 2),
        (Self::AllowsBaseMigrations, &["previews"], 3),
        (Self::ForgetsBaseGuards, &["previews"], 3),
        (Self::RunsJobsForSecrets, &["triggers"], 1),
        (Self::SharesHostnames, &["hostnames"], 1),
        (Self::ListsVoidBackups, &["backups"], 1),
        (Self::SkipsLastCopy, &["writes"], 1),
        (Self::ImportsDuringRelease, &["schema"], 4),
        (Self::DeploysDuringDump, &["interruptions"], 1),
        (Self::NeverFinishesBackups, &["operations"], 3),
        (Self::FailoverWaitsForBackup, &["operations"], 1),
        (Self::LeaksClaims, &["claims"], 1),
    ];

    /// The operations that show this bug, if it needs the workload of [`crate::sim::operations`].
    pub const fn focus(self) -> Option<Focus> {
        Some(match self {
            Self::ListsVoidBackups => Focus::Pair((Kind::Snapshot, Kind::Start)),
            Self::SkipsLastCopy | Self::LeaksClaims => Focus::Pair((Kind::Move, Kind::Deploy)),
            Self::ImportsDuringRelease => Focus::Unguarded((Kind::Release, Kind::Import)),
            Self::DeploysDuringDump => Focus::Unguarded((Kind::Dump, Kind::Deploy)),
            Self::NeverFinishesBackups => Focus::Pair((Kind::Dump, Kind::Move)),
            Self::FailoverWaitsForBackup => Focus::Pair((Kind::Dump, Kind::Failover)),
            _ => return None,
        })
    }

    /// Whether this bug shows only with the workload of [`crate::sim::stack`].
    pub const fn needs_stack(self) -> bool {
        matches!(
            self,
            Self::ForgetsFailedReleases
                | Self::RunsJobsForSecrets
                | Self::SharesHostnames
                | Self::AllowsBaseMigrations
                | Self::ForgetsBaseGuards
                | Self::IgnoresBuildSources
        )
    }

    /// Whether this bug shows only with the workload of [`crate::sim::directories`].
    pub const fn needs_directories(self) -> bool {
        matches!(self, Self::IgnoresEnvironments | Self::PrunesFirst)
    }

    /// Whether this bug shows only with the workload of [`crate::sim::services`].
    pub const fn needs_services(self) -> bool {
        matches!(self, Self::IgnoresSortOrder | Self::AcceptsOlderTemplates)
    }

    /// Parses a name as `Debug` prints it.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.iter().map(|it| it.0).find(|it| format!("{it:?}") == name)
    }
}

/// The number of seeds to try for each bug. Most show with the first.
pub const SEEDS_PER_MUTANT: u64 = 40;

thread_local! {
    /// A run stays on one thread. These hold its injected bug and the server whose code is running.
    static PLANTED: Cell<Option<Mutant>> = const { Cell::new(None) };
    static MEMBER: Cell<u64> = const { Cell::new(0) };
}

/// Sets the injected bug for the runs on this thread.
pub fn inject(mutant: Option<Mutant>) {
    PLANTED.set(mutant);
}

/// Returns whether this bug is injected.
pub fn is_injected(mutant: Mutant) -> bool {
    PLANTED.get() == Some(mutant)
}

/// Returns whether any bug is injected.
pub fn is_any_injected() -> bool {
    PLANTED.get().is_some()
}

/// Sets the server whose code runs next.
pub fn enter(member: u64) {
    MEMBER.set(member);
}

/// The server that single-server bugs affect.
pub const BROKEN_SERVER: u64 = 1;

/// The number of initial servers under [`Mutant::IgnoresNewMembers`].
pub const INITIAL_SERVERS: u64 = 3;

/// Returns whether this bug is injected into the server whose code is running.
pub fn is_injected_here(mutant: Mutant) -> bool {
    is_injected(mutant) && MEMBER.get() == BROKEN_SERVER
}
