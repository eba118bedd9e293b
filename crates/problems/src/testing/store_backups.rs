//! Scenarios for the problems of the cluster's backups in its store.

use super::Recipe;
use crate::Kind;
use wire::v3::RecoverySettings;

pub(super) const RECIPES: &[Recipe] = &[
    (Kind::RecoveryKeyUnconfirmed, |cluster| {
        cluster.seen.recovery = Some(RecoverySettings { key_confirmed: false, ..working() });
    }),
    (Kind::StoreBackupFailing, |cluster| {
        let backup_error = Some("cannot write to s3://backups: 403 Forbidden".to_owned());
        cluster.seen.recovery = Some(RecoverySettings { backup_error, ..working() });
    }),
];

fn working() -> RecoverySettings {
    RecoverySettings {
        key_id: "1a2b3c4d".to_owned(),
        key_confirmed: true,
        last_backup: Some("2026-11-20T21:00:00.000Z".to_owned()),
        ..RecoverySettings::default()
    }
}
