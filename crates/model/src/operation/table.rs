//! The table that decides what happens when two operations have conflicting claims.
//!
//! Its decisions change the replicated state, so a change to a released cell needs a new format version.

use super::OperationKind::{
    self, Canary, Deploy, Drain, Dump, Failover, Import, Job, Move, Release, Restore, Rotation, Sleep, Snapshot, Start,
    Switchover, Verification, Wake,
};

/// What a newcomer does about the holder of a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Decision {
    /// It goes ahead beside the holder.
    Run,
    /// It goes ahead when the holder has ended.
    Wait,
    /// It is rejected, and changes nothing.
    Refuse,
    /// It ends the holder and goes ahead.
    Preempt,
}

impl Decision {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Run => "run",
            Self::Wait => "wait",
            Self::Refuse => "refuse",
            Self::Preempt => "pre-empt",
        }
    }
}

/// Decides a pair. No arm has a wildcard, so a new kind does not compile without its row and column.
pub const fn decide(holder: OperationKind, newcomer: OperationKind) -> Decision {
    match newcomer {
        Deploy | Rotation => match holder {
            Deploy | Rotation => Decision::Refuse,
            Snapshot | Dump => Decision::Wait,
            Canary | Release | Import | Restore | Move | Verification | Switchover | Failover | Sleep | Wake
            | Drain | Start | Job => Decision::Run,
        },
        // Neither a verdict nor a migration means anything while the database is being replaced.
        Canary | Release => match holder {
            Import | Restore | Move | Switchover | Failover => Decision::Wait,
            Deploy | Rotation | Canary | Release | Snapshot | Dump | Verification | Sleep | Wake | Drain | Start
            | Job => Decision::Run,
        },
        Import => match holder {
            Import | Restore | Move => Decision::Refuse,
            Release | Snapshot | Dump => Decision::Wait,
            Switchover | Failover => Decision::Preempt,
            Deploy | Rotation | Canary | Verification | Sleep | Wake | Drain | Start | Job => Decision::Run,
        },
        Restore => match holder {
            Import | Restore => Decision::Refuse,
            Release | Move | Snapshot | Dump | Switchover | Failover => Decision::Preempt,
            Deploy | Rotation | Canary | Verification | Sleep | Wake | Drain | Start | Job => Decision::Run,
        },
        Move => match holder {
            Import | Restore | Move => Decision::Refuse,
            Deploy | Rotation | Release | Snapshot | Dump | Job => Decision::Wait,
            Canary | Verification | Switchover | Failover | Sleep | Wake | Drain | Start => Decision::Run,
        },
        Snapshot | Dump => match holder {
            Import | Restore | Snapshot | Dump => Decision::Refuse,
            Deploy | Rotation | Move | Switchover | Failover | Sleep | Wake | Start => Decision::Wait,
            Canary | Release | Verification | Drain | Job => Decision::Run,
        },
        // It reads only the store, so it needs nothing but its node.
        Verification => match holder {
            Verification => Decision::Refuse,
            Deploy | Rotation | Canary | Release | Import | Restore | Move | Snapshot | Dump | Switchover
            | Failover | Sleep | Wake | Drain | Start | Job => Decision::Run,
        },
        Switchover => match holder {
            Switchover => Decision::Refuse,
            Snapshot | Dump => Decision::Wait,
            Deploy | Rotation | Canary | Release | Import | Restore | Move | Verification | Failover | Sleep | Wake
            | Drain | Start | Job => Decision::Run,
        },
        Failover => match holder {
            Snapshot | Dump | Switchover | Failover => Decision::Preempt,
            Deploy | Rotation | Canary | Release | Import | Restore | Move | Verification | Sleep | Wake | Drain
            | Start | Job => Decision::Run,
        },
        Sleep => match holder {
            Deploy | Rotation | Import | Restore | Move | Snapshot | Dump | Switchover | Failover | Job => {
                Decision::Wait
            }
            Wake => Decision::Preempt,
            Canary | Release | Verification | Sleep | Drain | Start => Decision::Run,
        },
        Wake => match holder {
            Snapshot | Sleep => Decision::Preempt,
            Deploy | Rotation | Canary | Release | Import | Restore | Move | Dump | Verification | Switchover
            | Failover | Wake | Drain | Start | Job => Decision::Run,
        },
        Drain => match holder {
            Dump => Decision::Wait,
            Deploy | Rotation | Canary | Release | Import | Restore | Move | Snapshot | Verification | Switchover
            | Failover | Sleep | Wake | Drain | Start | Job => Decision::Run,
        },
        // A dump that outlives its instance is complete, and is only being uploaded.
        Start => match holder {
            Snapshot => Decision::Preempt,
            Deploy | Rotation | Canary | Release | Import | Restore | Move | Dump | Verification | Switchover
            | Failover | Sleep | Wake | Drain | Start | Job => Decision::Run,
        },
        // A job that runs every minute would otherwise end every snapshot of its volume.
        Job => match holder {
            Snapshot => Decision::Wait,
            Deploy | Rotation | Canary | Release | Import | Restore | Move | Dump | Verification | Switchover
            | Failover | Sleep | Wake | Drain | Start | Job => Decision::Run,
        },
    }
}

/// Returns whether the claims of these kinds can conflict. The table is never asked about other pairs.
pub const fn can_meet(holder: OperationKind, newcomer: OperationKind) -> bool {
    match (holder, newcomer) {
        (Start, _) => newcomer.is_backup(),
        (_, Start | Job) => holder.is_backup(),
        (Job, _) => matches!(newcomer, Move | Sleep),
        (Verification | Drain, Verification) | (Verification | Dump, Drain) => true,
        // A sleeping service has no switchover or failover, and a switchover needs a primary that serves.
        (Verification | Drain, _)
        | (_, Verification | Drain)
        | (Sleep, Sleep | Switchover)
        | (Wake | Switchover, Wake)
        | (Failover, Switchover | Wake) => false,
        (Canary | Release, other) | (other, Canary | Release) => {
            matches!(other, Import | Restore | Move | Snapshot | Dump | Switchover | Failover)
        }
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recovery_never_waits() {
        for holder in OperationKind::ALL {
            for newcomer in [Restore, Failover, Wake, Start] {
                assert_ne!(decide(holder, newcomer), Decision::Wait, "{newcomer:?} during {holder:?}");
            }
        }
    }

    #[test]
    fn a_backup_ends_nothing() {
        for holder in OperationKind::ALL {
            for newcomer in [Snapshot, Dump, Verification] {
                assert_ne!(decide(holder, newcomer), Decision::Preempt, "{newcomer:?} during {holder:?}");
            }
        }
    }
}
