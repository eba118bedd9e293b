//! Where a snapshot or dump reads its data, and whether it can do that now.

use super::conflicts::Meeting;
use super::rule::rule;
use crate::state::State;
use model::operation::{BackupRequest, BackupSource, Conflict, Decision};
use model::{App, Condition, Health, Instance, OperationKind as Kind, Reservation};

impl State {
    /// Returns where the requested data is now, if it exists.
    pub fn backup_source(&self, request: &BackupRequest) -> Option<BackupSource> {
        let app = self.live_app(&request.app)?;
        let volume = self.backup_volume(app, request);
        let instance = self.backup_instance(app, request).filter(|instance| instance.is_running());
        let node = volume.map(|volume| &volume.node).or(instance.map(|instance| &instance.node))?.clone();
        Some(BackupSource {
            node,
            reservation: volume.map(|volume| volume.id),
            instance: instance.map(|instance| instance.id),
        })
    }

    /// Returns what would keep a backup from starting at once.
    pub(crate) fn backup_blocker(&self, app: &App, request: &BackupRequest) -> Option<Conflict> {
        let kind = app.backup_kind();
        let mut met = self.meetings_on(kind, &app.id).into_iter().chain(self.meet_starting_instance(kind, request));
        met.find(|(_, decision)| *decision != Decision::Run).map(|(conflict, _)| conflict)
    }

    /// Finds an instance that is starting on the requested data, or that is being replaced there.
    pub(super) fn meet_starting_instance(&self, kind: Kind, request: &BackupRequest) -> Option<Meeting> {
        let app = self.live_app(&request.app)?;
        let (volume, is_dump) = (self.backup_volume(app, request), kind == Kind::Dump);
        let is_starting = match self.backup_instance(app, request) {
            Some(instance) if !instance.is_running() || !instance.is_desired() => true,
            Some(instance) => is_dump && app.has_checks() && instance.health == Health::Unknown,
            None if volume.is_none() && request.volume.is_some() => false,
            // A user can still copy the volume of an app that cannot start.
            None => app.desired_count() > 0 && (is_dump || request.due.is_some()),
        };
        let mut sharers = volume.filter(|_| !is_dump).into_iter().flat_map(|volume| self.sharing_instances(volume));
        (is_starting || sharers.any(|instance| instance.condition == Condition::Staging)).then(|| {
            (Conflict { subject: (&app.id).into(), kind: Kind::Start, operation: None }, rule(Kind::Start, kind))
        })
    }

    fn backup_volume<'a>(&'a self, app: &'a App, request: &BackupRequest) -> Option<&'a Reservation> {
        let mut volumes = self.active_volumes(app).map(|volume| &**volume);
        volumes.find(|volume| Some(volume.data_id()) == request.volume && !volume.is_standby)
    }

    fn backup_instance<'a>(&'a self, app: &'a App, request: &BackupRequest) -> Option<&'a Instance> {
        let instance = if request.volume.is_some() {
            self.instance(self.backup_volume(app, request)?.holder?).filter(|instance| !instance.has_ended())
        } else {
            let running = self.instances_of(app).filter(|instance| instance.is_running() && instance.is_desired());
            running.min_by_key(|instance| (Some(instance.id) != request.instance, self.is_unreachable(instance)))
        };
        instance.map(AsRef::as_ref)
    }
}
