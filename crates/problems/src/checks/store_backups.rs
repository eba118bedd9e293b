//! Checks that the cluster could be rebuilt from its store after the loss of all hosts.

use super::Input;
use crate::{Findings, Fix, Kind, Problem, Subject};

pub(super) fn check(Input { state, seen, .. }: Input<'_>, found: &mut Findings) {
    let Some(recovery) = seen.recovery.as_ref().filter(|_| !state.node_defaults().is_drill) else { return };
    if !recovery.key_confirmed {
        let message = format!("nobody has confirmed a copy of the recovery key {}", recovery.key_id);
        let fix = "save the key outside this cluster and its store, and paste that copy into `ekiden cluster settings \
                   set --recovery-key-file -`";
        found.add(Problem::new(Kind::RecoveryKeyUnconfirmed, Subject::Cluster, message).fix(Fix::manual(fix)));
    }
    let failures = [("the cluster's state", &recovery.backup_error), ("an uploaded image", &recovery.image_error)];
    match (failures.into_iter().find_map(|(what, error)| Some((what, error.as_ref()?))), &recovery.last_backup) {
        (Some((what, error)), _) => {
            let message = format!("the leader cannot copy {what} to or from the store: {error}");
            let problem = Problem::new(Kind::StoreBackupFailing, Subject::Cluster, message)
                .fix(Fix::manual("check the store, its credentials, and the network between it and the servers"))
                .caused_by(Kind::StoreUnreadable, Subject::Cluster)
                .caused_by(Kind::StoreUnwritable, Subject::Cluster);
            found.add(problem);
        }
        (None, None) => {
            let reason = "this leader has not finished a backup to the store yet";
            found.not_checked(&[Kind::StoreBackupFailing], Subject::Cluster, reason);
        }
        (None, Some(time)) => found.summarize("backups", format!("state and keys are in the store, as of {time}")),
    }
}
