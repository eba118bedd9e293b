//! Scenarios for the problems of operations.

use super::{Recipe, Scenario};
use crate::Kind;
use cluster::{Command, Health, ImportOptions, VolumeChange};

pub(super) const RECIPES: &[Recipe] = &[(Kind::OperationStuck, endless_import)];

/// Starts an import whose instance never gets a result from its health check.
fn endless_import(cluster: &mut Scenario) {
    cluster.put(Scenario::resident("/shop/db"));
    cluster.settle();
    let app = cluster.app("/shop/db").id.clone();
    cluster.submit(Command::ChangeVolumes {
        change: VolumeChange::Import { app, source: None, options: ImportOptions::default() },
    });
    cluster.step();
    cluster.report_health(cluster.instance("/shop/db").0, Health::Unknown);
    cluster.wait_s(7 * 60 * 60);
}
