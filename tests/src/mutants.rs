//! Planted faults: what a checker must find before its silence means anything.
//!
//! None of them is in the program. Each is a wrapper in the simulated world: a state machine that does more or less
//! than the real one, a disk that lies, a message changed on its way. `docs/reliability.md` lists which checker finds which.
//!
//! | read | to learn |
//! |---|---|
//! | `machine` | what is planted in the replicated machine and in plans |
//! | `edits` | states that are not what they should be |
//! | `volumes` | injected bugs in the handling of persistent volumes |

mod edits;
mod machine;
mod volumes;

pub use machine::{apply, by_wall_clock, view};

use std::cell::Cell;

/// One planted fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mutant {
    /// Members promise before their disk has what they promise.
    AckBeforeSync,
    /// The disk of one member says that it has synced, and has not.
    ForgetfulDisk,
    /// Clients are told that a change is done when it was only proposed.
    AckBeforeCommit,
    /// One member passes over the stop steps of plans.
    DivergentApply,
    /// Ports are free again as soon as an instance is told to end.
    PortsFreedOnStop,
    /// Plans book each node twice, and nobody checks again whether what they launch fits.
    NoFitCheck,
    /// Plans replace all old instances at once, and nobody checks again whether enough are left.
    IgnoresMinHealth,
    /// Plans come to all apps of a deployment at once, and nobody knows whose turn it is.
    IgnoresOrder,
    /// A leader that lost its office goes on planning with what it knew, and nobody counts again.
    StaleLeader,
    /// Agents take what they were not sent for what shall end.
    StopsUnlisted,
    /// Agents end everything when they hear nothing for a while.
    StopsWhenCutOff,
    /// Members begin a conversation with orders of the past, and agents obey them.
    ObeysOldGenerations,
    /// Agents make two containers for one instance.
    StartsTwins,
    /// Agents say that a container is gone as soon as they were told to end it.
    ClaimsRemoved,
    /// Nodes that are silent are never given up.
    NeverLosesNodes,
    /// The leader's clock stands still: no delay ends by itself.
    ForgetsDelays,
    /// Agents speak about instances of others, and are believed.
    BelievesAnybody,
    /// The moment on an entry may be earlier than the last one's, and is taken as it is.
    TimeGoesBack,
    /// Members answer reads from what they have, without asking the others.
    ReadsLocally,
    /// A command that was forwarded to a new leader is proposed twice.
    ProposesTwice,
    /// A resident's place is free again as soon as it is told to end.
    PlacesFreedOnStop,
    /// Places that wait for a successor are taken for places on the first node.
    ForgetsHomes,
    /// Agents destroy a volume with the container that had it.
    DestroysVolumes,
    /// A replacement gets a spare volume instead of the volume of the instance that it replaces.
    TakesSpareVolume,
    /// Removing an app destroys its volumes without the retention time.
    SkipsRetention,
    /// A failed import destroys the app's old volumes.
    DropsFallbackVolumes,
    /// Plans do not wait for new instances to be ready, and nobody checks that again.
    IgnoresReadiness,
    /// Delays and deadlines are counted by the latest time that any leader's wall clock ever showed.
    CountsByWallClocks,
    /// All that another member lacks is sent in one message, however much it is.
    SendsWithoutBound,
    /// What failed to start on a node is forgotten at once.
    ForgetsFailures,
    /// New instances count as soon as they serve.
    CountsAtOnce,
    /// Other health checks are told to all instances at once.
    EditsAllAtOnce,
    /// A member that does not lead any more goes on answering the agents that it had.
    KeepsSessions,
    /// A sign of life counts only once the node's registration is in the log.
    HearsOnlyTheRegistered,
    /// A member that does not lead passes no agent on to the leader.
    NeverRelays,
    /// A new leader gives nodes no longer to find it than they may be silent, and agents notice its silence after 5 s.
    WaitsAsLongAsEver,
    /// All assignments of a node go out in one frame.
    AssignsInOneFrame,
    /// A node is whoever has its name.
    IdentityByName,
    /// Agents do not say which of the processes with their identity they are.
    WelcomesCopies,
    /// What nobody speaks of stays in Consul.
    KeepsOrphans,
    /// Agents do not tell of what nobody speaks of.
    HidesOrphans,
    /// What a node has in Consul stays there under the name that the node had then.
    KeepsOldNames,
    /// Agents remove what ended before what it left behind is kept.
    RemovesBeforeEvidence,
    /// What is paused goes on.
    IgnoresPauses,
    /// Members do not remember which orders they have carried out.
    ForgetsOrders,
    /// Whether an app has all that it shall have is noted once, and never again.
    KeepsFirstStandings,
    /// Whose change it is is forgotten on its way into the log.
    ForgetsWhoAsks,
    /// Members answer reads with what they showed some time ago.
    AnswersFromMemory,
    /// Users are told another version than their change has made.
    TellsTheWrongVersion,
    /// Each member takes what its own clock shows for an entry's time.
    AppliesByItsOwnClock,
    /// One member comes back from a power cut with an empty disk, and as who it was.
    ComesBackEmpty,
    /// Snapshots have the state of some entries before.
    SnapshotsThePast,
    /// Members forget at a power cut in which term they were, and for whom they voted.
    ForgetsVotes,
    /// Who comes as a member later is sent nothing.
    IgnoresNewMembers,
    /// Members tell agents that a report is in the log when they have only read it.
    AcksReportsAtOnce,
    /// A leader does not hear of some of what happens.
    LosesNews,
    /// Agents are not told of some of what is new for them.
    ForgetsToTell,
    /// Some agents are sent what another node is to do.
    SendsToOthers,
    /// Nodes are given up also when most of them fall silent at once.
    IgnoresMassSilence,
    /// A leader that stood still takes what it did not hear meanwhile for silence.
    CountsItsOwnPauses,
    /// A leader writes also when there is nothing to write.
    WritesAtRest,
    /// Agents take every instance that runs for a healthy one.
    BelievesEveryProbe,
    /// An older wish reaches Consul after a newer one, and stays.
    OldWishesWin,
    /// Containers that somebody removed stay in the engine's list, and the agent asks no further.
    ListsWhatIsGone,
    /// Agents say that a volume is destroyed, and keep it.
    KeepsVolumes,
    /// A node that was closed for a time stays closed.
    NeverOpensAgain,
    /// Plans place on closed nodes, and nobody checks again.
    PlacesOnClosedNodes,
    /// Plans pass over constraints, and nobody checks them again.
    IgnoresConstraints,
    /// Changes are taken whatever was changed since their author looked.
    IgnoresExpectations,
    /// Every change takes over from deployments that hold its apps.
    TakesOverUnasked,
    /// A kill ends one more instance than it names.
    KillsBystanders,
    /// Of several apps that are put together the last is forgotten.
    HalfAnOrder,
    /// An app that fails is launched again at once.
    ForgetsBackoff,
    /// A deployment without progress goes on for ever.
    NeverFails,
    /// Locks do not end by themselves.
    KeepsLocks,
    /// A host port stays taken when its instance is gone.
    LeaksPorts,
    /// Two apps get one service port.
    GivesServicePortsTwice,
    /// A leader raises the level of formats as soon as it reads them itself.
    RisesAlone,
    /// What users ask for is written though not all members read it.
    WritesAhead,
    /// A version is blocked only while its deployment lasts, so a failed migration ships with the next crash or scale.
    ForgetsFailedReleases,
    /// Setting a secret runs a scheduled job that uses it.
    RunsJobsForSecrets,
    /// A preview's copies keep the hostnames of their originals.
    SharesHostnames,
}

impl Mutant {
    /// All of them, each with the promises that it breaks, the one that it is planted for first, and with the world in which
    /// it was found last: `sim --mutants` tells these anew.
    pub const ALL: &'static [(Self, &'static [&'static str], u64)] = &[
        (Self::AckBeforeSync, &["agreement", "durability", "progress", "uniqueness"], 1),
        (Self::ForgetfulDisk, &["recovery", "agreement", "durability"], 1),
        (Self::AckBeforeCommit, &["durability"], 1),
        (Self::DivergentApply, &["agreement"], 1),
        (Self::PortsFreedOnStop, &["capacity"], 6),
        (Self::NoFitCheck, &["capacity"], 1),
        (Self::IgnoresMinHealth, &["pace"], 1),
        (Self::IgnoresOrder, &["order", "pace", "residents", "pause"], 3),
        (Self::StaleLeader, &["pace", "progress", "contact"], 1),
        (Self::StopsUnlisted, &["honesty"], 1),
        (Self::StopsWhenCutOff, &["honesty"], 1),
        (Self::ObeysOldGenerations, &["monotony"], 2),
        (Self::StartsTwins, &["uniqueness"], 1),
        (Self::ClaimsRemoved, &["honesty"], 1),
        (Self::NeverLosesNodes, &["progress"], 1),
        (Self::ForgetsDelays, &["progress"], 1),
        (Self::BelievesAnybody, &["honesty"], 1),
        (Self::TimeGoesBack, &["monotony"], 1),
        (Self::ReadsLocally, &["freshness"], 2),
        (Self::ProposesTwice, &["durability"], 1),
        (Self::PlacesFreedOnStop, &["residents"], 2),
        (Self::ForgetsHomes, &["residents", "capacity"], 1),
        (Self::DestroysVolumes, &["residents"], 1),
        (Self::TakesSpareVolume, &["volumes"], 3),
        (Self::SkipsRetention, &["residents"], 6),
        (Self::DropsFallbackVolumes, &["volumes"], 1),
        (Self::IgnoresReadiness, &["pace"], 1),
        (Self::CountsByWallClocks, &["monotony", "progress"], 1),
        (Self::SendsWithoutBound, &["bounds"], 15),
        (Self::ForgetsFailures, &["progress"], 2),
        (Self::CountsAtOnce, &["pace"], 1),
        (Self::EditsAllAtOnce, &["pace"], 8),
        (Self::KeepsSessions, &["contact", "progress"], 1),
        (Self::HearsOnlyTheRegistered, &["contact"], 2),
        (Self::NeverRelays, &["contact"], 25),
        (Self::WaitsAsLongAsEver, &["contact"], 2),
        (Self::AssignsInOneFrame, &["contact"], 1),
        (Self::IdentityByName, &["identity"], 1),
        (Self::WelcomesCopies, &["identity"], 1),
        (Self::KeepsOrphans, &["identity"], 1),
        (Self::HidesOrphans, &["identity"], 1),
        (Self::KeepsOldNames, &["identity"], 2),
        (Self::RemovesBeforeEvidence, &["evidence"], 1),
        (Self::IgnoresPauses, &["pause", "pace"], 6),
        (Self::ForgetsOrders, &["once"], 10),
        (Self::KeepsFirstStandings, &["words"], 1),
        (Self::ForgetsWhoAsks, &["locks"], 7),
        (Self::AnswersFromMemory, &["linearizability"], 1),
        (Self::TellsTheWrongVersion, &["linearizability"], 1),
        (Self::AppliesByItsOwnClock, &["agreement"], 1),
        (Self::ComesBackEmpty, &["recovery", "agreement", "durability", "progress"], 1),
        (Self::SnapshotsThePast, &["agreement", "recovery", "durability"], 1),
        (Self::ForgetsVotes, &["recovery", "agreement", "durability"], 1),
        (Self::IgnoresNewMembers, &["progress", "durability"], 1),
        (Self::AcksReportsAtOnce, &["progress"], 2),
        (Self::LosesNews, &["progress"], 1),
        (Self::ForgetsToTell, &["progress"], 3),
        (Self::SendsToOthers, &["uniqueness", "residents"], 1),
        (Self::IgnoresMassSilence, &["restraint"], 1),
        (Self::CountsItsOwnPauses, &["contact"], 3),
        (Self::WritesAtRest, &["progress"], 3),
        (Self::BelievesEveryProbe, &["honesty"], 6),
        (Self::OldWishesWin, &["identity"], 3),
        (Self::ListsWhatIsGone, &["progress"], 1),
        (Self::KeepsVolumes, &["residents"], 1),
        (Self::NeverOpensAgain, &["doors"], 2),
        (Self::PlacesOnClosedNodes, &["doors"], 1),
        (Self::IgnoresConstraints, &["rules"], 2),
        (Self::IgnoresExpectations, &["conditions"], 1),
        (Self::TakesOverUnasked, &["conditions"], 3),
        (Self::KillsBystanders, &["conditions"], 2),
        (Self::HalfAnOrder, &["durability"], 1),
        (Self::ForgetsBackoff, &["haste"], 1),
        (Self::NeverFails, &["progress"], 11),
        (Self::KeepsLocks, &["progress", "locks"], 2),
        (Self::LeaksPorts, &["progress"], 5),
        (Self::GivesServicePortsTwice, &["capacity"], 2),
        (Self::RisesAlone, &["formats"], 1),
        (Self::WritesAhead, &["formats"], 1),
        (Self::ForgetsFailedReleases, &["migrations"], 2),
        (Self::RunsJobsForSecrets, &["triggers"], 1),
        (Self::SharesHostnames, &["hostnames"], 2),
    ];

    /// Whether this bug shows only with the workload of [`crate::sim::stack`].
    pub const fn needs_stack(self) -> bool {
        matches!(self, Self::ForgetsFailedReleases | Self::RunsJobsForSecrets | Self::SharesHostnames)
    }

    /// The mutant of that name, as `Debug` prints it.
    pub fn parse(name: &str) -> Option<Self> {
        Self::ALL.iter().map(|it| it.0).find(|it| format!("{it:?}") == name)
    }
}

/// So many worlds are played to find a planted fault; most show in the first.
pub const SEEDS_PER_MUTANT: u64 = 40;

thread_local! {
    /// A world runs on one thread: what is planted in it, and which member's code runs.
    static PLANTED: Cell<Option<Mutant>> = const { Cell::new(None) };
    static MEMBER: Cell<u64> = const { Cell::new(0) };
}

/// Plants a fault in the worlds of this thread.
pub fn plant(mutant: Option<Mutant>) {
    PLANTED.set(mutant);
}

/// Whether this one is planted.
pub fn planted(mutant: Mutant) -> bool {
    PLANTED.get() == Some(mutant)
}

/// Whether any is.
pub fn is_any_planted() -> bool {
    PLANTED.get().is_some()
}

/// Says whose code runs from now on.
pub fn enter(member: u64) {
    MEMBER.set(member);
}

/// The member whose disks and machine are broken, where only one is.
pub const BROKEN_MEMBER: u64 = 1;

/// So many members found a cluster whose newcomers are ignored.
pub const FOUNDERS: u64 = 3;

/// Whether this one is planted in the member whose code runs.
pub fn planted_here(mutant: Mutant) -> bool {
    planted(mutant) && MEMBER.get() == BROKEN_MEMBER
}
