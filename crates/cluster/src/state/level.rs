//! Formats that evolve: what may be written while the members are of several versions.
//!
//! A program reads all that earlier ones wrote, and skips nothing that it does not know: it stops instead, for members that
//! read one entry differently would not have one state any more. So new entries, and new fields of old ones, belong to a
//! level. Each member says in the log which level its program reads, and what belongs to a level is written once all have
//! it. Until then every member can be taken back to the version before.

use crate::command::{Command, Step};
use crate::state::State;
use model::{AppSpec, GroupUpdate, Settings};

/// The level that this program reads, with all before it.
///
/// | Level | Brought |
/// |---|---|
/// | 1 | what there was from the start |
/// | 2 | levels; members in the state; tokens, also of logins; plans that say that no node takes an app; secrets; revoked certificates; run policies; comparisons |
/// | 3 | cordons; what the backup lacked from which a cluster was restored |
/// | 4 | orphans that are adopted; since when what is wrong with a node; failures from one cause delay an app once; instances that are told to move |
/// | 5 | environments; names of services in definitions; jobs; releases |
/// | 6 | nodes whose clocks are wrong; what comparisons of builds have shown; how many environments somebody may have, and that they sleep |
/// | 7 | jobs stay one instance when their group is scaled |
/// | 8 | what orphans take of their nodes; apps shun nodes on which they never became healthy |
/// | 9 | which lost nodes the breaker counts |
/// | 10 | instances that end with their machine do not delay their app |
/// | 11 | release commands that block launches; retained volumes and staged restores; secrets inherited from a preview's base |
pub const LEVEL: u32 = 11;

/// From which level on the members are in the state.
pub const MEMBERS: u32 = 2;

/// From which level on it may be written that no node takes an app.
pub(crate) const DECLINES: u32 = 2;

/// From which level on certificates are revoked.
pub(crate) const REVOCATIONS: u32 = 2;

/// From which level on there are secrets.
const SECRETS: u32 = 2;

/// From which level on members compare their states.
pub(crate) const COMPARISONS: u32 = 2;

/// From which level on there are run policies.
const RUN_POLICIES: u32 = 2;

/// From which level on nodes are closed by users.
const CORDONS: u32 = 3;

/// From which level on it is kept since when something is wrong with a node.
pub(crate) const CONDITIONS: u32 = 4;

/// From which level on failures that tell nothing new do not delay an app further.
pub(crate) const TOLD_ONCE: u32 = 4;

/// From which level on orphans are adopted.
const ADOPTIONS: u32 = 4;

/// From which level on instances are told to move.
const MOVES: u32 = 4;

/// From which level on there are environments.
const ENVIRONMENTS: u32 = 5;

/// From which level on releases are kept.
const RELEASES: u32 = 5;

/// From which level on it is kept what new instances took their time for.
pub(crate) const PACES: u32 = 5;

/// From which level on there are jobs.
const JOBS: u32 = 5;

/// From which level on a job is one instance at most, also where its group is scaled.
pub(crate) const LONE_JOBS: u32 = 7;

/// From which level on names of services in variables are looked up.
pub(crate) const ADDRESSES: u32 = 5;

/// From which level on it is kept that the clock of a node's machine is wrong.
pub const CLOCKS: u32 = 6;

/// From which level on reports of comparisons are kept.
const PERF_REPORTS: u32 = 6;

/// From which level on it is limited how many environments somebody may have.
const ENVIRONMENTS_EACH: u32 = 6;

/// From which level on environments are put to sleep, and their ends announced.
pub(crate) const RESTS: u32 = 6;

/// From which level on it is booked what orphans take.
pub const FOOTPRINTS: u32 = 8;

/// From which level on an app shuns the node of an instance that never became healthy.
pub(crate) const NEVER_HEALTHY: u32 = 8;

/// From which level on a leader leaves it to the next which lost nodes the breaker counts.
pub(crate) const HOLDS: u32 = 9;

/// From which level on an instance that is gone by no deed of its own does not delay its app.
pub(crate) const BLAMELESS: u32 = 10;

/// The level that adds spare and retained volumes, and imports.
pub(crate) const VOLUMES: u32 = 11;

/// The level from which servers maintain release jobs, and block versions until the jobs that they need have succeeded.
pub(crate) const JOB_GATES: u32 = 11;

/// The level from which a deployment that only waits out `min_live` lets the next change proceed.
pub(crate) const HANDOVERS: u32 = 11;

/// The level from which groups can be rolled back.
pub(crate) const GROUP_ROLLBACKS: u32 = 11;

/// The level from which a preview may use its base's secrets and lie inside its base, and deployers may take snapshots.
pub(crate) const PROJECT_PREVIEWS: u32 = 11;

impl Command {
    /// From which level on it may be written. What members say of their own levels every program reads that has any.
    pub fn level(&self) -> u32 {
        match self {
            Self::AddToken { .. }
            | Self::RevokeToken { .. }
            | Self::LogOut { .. }
            | Self::InviteMember { .. }
            | Self::AddMembers { .. }
            | Self::RemoveMember { .. } => MEMBERS,
            Self::Degrade { clock: Some(_), .. } => CLOCKS,
            Self::FindStrangers { strangers, .. } if strangers.iter().any(|it| it.footprint.is_some()) => FOOTPRINTS,
            Self::Hold { .. } => HOLDS,
            Self::ChangeVolumes { .. } => VOLUMES,
            Self::Configure { settings } if *settings != writable_settings(settings, VOLUMES - 1) => VOLUMES,
            Self::Execute { steps } if steps.iter().any(|it| matches!(it, Step::ExpireVolume { .. })) => VOLUMES,
            Self::RestoreApps { .. } => GROUP_ROLLBACKS,
            Self::PutEnvironment { order, .. } if order.apps.iter().any(|it| level_of(&it.0) >= JOB_GATES) => JOB_GATES,
            Self::Revoke { .. } => REVOCATIONS,
            Self::SetSecret { .. } | Self::RemoveSecret { .. } => SECRETS,
            Self::Cordon { .. } => CORDONS,
            Self::AdoptOrphans { .. } => ADOPTIONS,
            Self::Move { .. } => MOVES,
            Self::SetRunPolicy { policy: Some(it), .. } if it.quota.environments_each.is_some() => ENVIRONMENTS_EACH,
            Self::SetRunPolicy { .. } => RUN_POLICIES,
            Self::AddRelease { .. } => RELEASES,
            Self::AddPerfReport { .. } => PERF_REPORTS,
            Self::Compare {} | Self::Compared { .. } => COMPARISONS,
            Self::PutEnvironment { terms, .. } if terms.sleep_after_ms.is_some() || terms.asleep.is_some() => RESTS,
            Self::PutEnvironment { .. } | Self::EndEnvironment { .. } => ENVIRONMENTS,
            Self::PutApps { apps, .. } => apps.iter().map(|it| level_of(&it.0)).max().unwrap_or(1),
            Self::Deploy { order } => order.apps.iter().map(|it| level_of(&it.0)).max().unwrap_or(1),
            Self::PutGroup { update, .. } => level_in(update),
            Self::Execute { steps } if steps.iter().any(|it| matches!(it, Step::EndEnvironment { .. })) => ENVIRONMENTS,
            Self::Execute { steps } if steps.iter().any(|it| matches!(it, Step::Tick { .. })) => JOBS,
            Self::Execute { steps } if steps.iter().any(|it| matches!(it, Step::Decline { .. })) => DECLINES,
            Self::Found { .. }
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
            | Self::Enter { .. }
            | Self::Announce { .. }
            | Self::Raise { .. }
            | Self::Register { .. }
            | Self::Lose { .. }
            | Self::Degrade { .. }
            | Self::RemoveNode { .. }
            | Self::FindStrangers { .. }
            | Self::RemoveOrphans { .. }
            | Self::Report { .. }
            | Self::Execute { .. } => 1,
        }
    }
}

/// From which level on an app may be defined so.
fn level_of(spec: &AppSpec) -> u32 {
    // Earlier servers ignore the label, and run the release command only through a job that the app depends on.
    let has_job = || spec.id.release_job().is_some_and(|it| spec.depends_on(&it));
    match spec {
        _ if spec.release_command().is_some() && !has_job() => JOB_GATES,
        _ if !spec.run.named_services().is_empty() => ADDRESSES,
        _ if spec.policy.is_job() => JOBS,
        _ if spec.run.has_secrets() => SECRETS,
        _ => 1,
    }
}

/// The same for all apps that an update of a group defines.
fn level_in(update: &GroupUpdate) -> u32 {
    let (apps, groups) = (update.apps.iter().flatten().map(level_of), update.groups.iter().flatten().map(level_in));
    apps.chain(groups).max().unwrap_or(1)
}

impl State {
    /// What may be written: all that is of this level or an earlier one.
    pub fn level(&self) -> u32 {
        self.level.max(1)
    }

    /// Whether each member has said what its program reads; those of a cluster that has just begun are about to.
    pub fn is_announced(&self) -> bool {
        !self.members.is_empty() && self.members.keys().all(|it| self.readers.contains_key(it))
    }

    /// What a member has to tell the others of itself; nothing where they know it. One that `holds` says that it reads no more
    /// than what is written now: so nothing newer is, and who regrets an upgrade can go back.
    pub fn announcement(&self, member: u64, holds: bool) -> Option<Command> {
        // A cluster that has just begun was of no earlier version.
        let level = if holds && self.level() > 1 { self.level().min(LEVEL) } else { LEVEL };
        (self.readers.get(&member) != Some(&level)).then_some(Command::Announce { member, level })
    }

    /// What follows from what these members, who are all, have said of themselves: a higher level, or nothing.
    pub fn rise(&self, members: impl IntoIterator<Item = u64>) -> Option<Command> {
        let levels = members.into_iter().map(|it| self.readers.get(&it).copied().unwrap_or(1));
        let level = levels.min()?;
        (level > self.level()).then_some(Command::Raise { level })
    }
}

/// Returns `settings` with defaults for those that cannot be written at `level`.
pub fn writable_settings(settings: &Settings, level: u32) -> Settings {
    let mut settings = settings.clone();
    if level < VOLUMES {
        settings.volume_retention_ms = Settings::default().volume_retention_ms;
    }
    settings
}
