//! Reads the labels of a definition into typed settings, and validates them.

use super::Problems;
use super::limits::labels;
use super::read::{Object, nearest};
use crate::settings::{
    AppSettings, Declaration, LABEL_PREFIX, Labels, PortSettings, SettingProblem, SettingsTable, Target, path,
};
use model::autoscale::Autoscale;
use model::gateway::ingress;
use model::settings::OnNodeLoss;
use model::{AppId, AppSpec, BackupPolicy, PortSpec, Volume};

/// Returns the user's own labels of an app or pod, and the settings that the others represent.
pub(super) fn read(problems: &mut Problems, app: &Object) -> (Labels, AppSettings) {
    let mut settings = AppSettings::default();
    let mut own = labels(problems, app, "labels");
    own.retain(|label, text| {
        if Target::of(label) == Target::Server {
            problems.suspicious(&path(label), "is ignored: the server keeps this record itself");
            return false;
        }
        !settings.set_label(label, text)
    });
    (own, settings)
}

/// Moves the settings out of a port's labels, and validates them.
pub(super) fn read_port(problems: &mut Problems, at: &Object, mut port: PortSpec) -> PortSpec {
    port.settings = PortSettings::take_from(&mut port.labels);
    let path = |label: &str| format!("{}/{label}", at.at("labels"));
    // Earlier releases read any other value as the default, so only the protocol is an error.
    for SettingProblem { label, why } in port.settings.problems() {
        if label == PortSettings::DECLARED.publish.label {
            problems.suspicious(&path(&label), why);
        } else {
            problems.invalid(&path(&label), why);
        }
    }
    for label in port.labels.keys().filter(|label| label.starts_with(LABEL_PREFIX)) {
        if !problems.warning_limit_reached() {
            problems.suspicious(&path(label), unknown::<PortSettings>(label));
        }
    }
    port
}

/// Validates each setting of an app or pod on its own, and its routes. Warns about labels that name no setting.
pub(super) fn check(problems: &mut Problems, spec: &AppSpec) {
    let settings = &spec.policy.settings;
    let mut found = Autoscale::of(settings).err().unwrap_or_default();
    found.extend(ingress(spec).errors);
    let is_reported = |label: &str| found.iter().any(|problem| problem.label == label);
    let invalid: Vec<SettingProblem> = settings.problems().filter(|problem| !is_reported(&problem.label)).collect();
    for label in settings.unknown.keys() {
        if !problems.warning_limit_reached() && found.is_empty() {
            problems.suspicious(&path(label), unknown::<AppSettings>(label));
        }
    }
    for SettingProblem { label, why } in invalid.into_iter().chain(found) {
        problems.invalid(&path(&label), why);
    }
}

/// Words the warning for a label that starts like those of `T` and is none of them.
fn unknown<T: SettingsTable>(label: &str) -> String {
    let name = |label: &'static str| &label[LABEL_PREFIX.len()..];
    let known: Vec<&str> = T::DECLARATIONS.iter().map(|declaration| name(declaration.label)).collect();
    let hint = if let Some(nearest) = nearest(&label[LABEL_PREFIX.len()..], &known) {
        format!("; did you mean {LABEL_PREFIX}{nearest}?")
    } else if PortSettings::declaration(label).is_some() {
        "; it belongs in the labels of a port".to_owned()
    } else if AppSettings::declaration(label).is_some() {
        "; it belongs in the labels of the app".to_owned()
    } else {
        String::new()
    };
    format!("the label {label} is not a setting and has no effect{hint}")
}

/// Reports an error at a setting.
pub(super) fn invalid(problems: &mut Problems, setting: &Declaration, why: impl AsRef<str>) {
    problems.invalid(&path(setting.label), why);
}

/// Checks that the settings for data snapshots and backups fit the app and each other.
pub(super) fn check_data(problems: &mut Problems, spec: &AppSpec, base_ids: &[AppId]) {
    let (declared, settings) = (AppSettings::DECLARED, &spec.policy.settings);
    let keeps_data = spec.is_resident();
    if let Some(snapshot) = settings.data_snapshot.get() {
        if !keeps_data {
            invalid(problems, &declared.data_snapshot, "the app has no persistent volume to load the snapshot into");
        }
        // Check this now, before any volume is destroyed for it.
        if !std::iter::once(&spec.id).chain(base_ids).any(|id| snapshot.is_for(id)) {
            let why = format!(
                "the snapshot {snapshot} is only available to apps in {}: take one with a name in a parent group",
                snapshot.name.parent()
            );
            invalid(problems, &declared.data_snapshot, why);
        }
    }
    if settings.data_anonymize.is_set() && !keeps_data {
        invalid(problems, &declared.data_anonymize, "the app has no persistent volume to anonymize");
    }
    if !settings.backup_schedule.is_set() {
        let zone = settings.backup_zone.is_set().then_some(&declared.backup_zone);
        if let Some(stray) = zone.or(settings.backup_keep.is_set().then_some(&declared.backup_keep)) {
            invalid(problems, stray, format!("requires the label {}", declared.backup_schedule.label));
        }
    }
    if settings.backup_continuous.value() == Some(true) && !spec.is_postgres() {
        invalid(problems, &declared.backup_continuous, "is available only for a `postgres` service under `use`");
    }
    if settings.backup_window_s.is_set() && !settings.backup_continuous.is_set() {
        invalid(
            problems,
            &declared.backup_window_s,
            format!("requires the label {}", declared.backup_continuous.label),
        );
    }
    let is_verified = BackupPolicy::of(settings).is_some_and(|policy| policy.verify_interval_ms.is_some());
    if settings.on_node_loss() == OnNodeLoss::Restore && !(keeps_data && is_verified) {
        let why = "needs a persistent volume and a backup schedule whose backups are verified";
        invalid(problems, &declared.on_node_loss, why);
    }
    if BackupPolicy::of(settings).is_some() && !keeps_data && !settings.data_dump.is_set() {
        let why = "the app has no data to back up; give it a persistent volume or a dump command";
        invalid(problems, &declared.backup_schedule, why);
    }
}

/// Validates the release command, and warns about volumes that it will not see.
pub(super) fn check_release(problems: &mut Problems, spec: &AppSpec) {
    let settings = &spec.policy.settings;
    if settings.release_line.is_set() && settings.release_exec.is_set() {
        let why = "an app has one release command; remove one of the two labels";
        invalid(problems, &AppSettings::DECLARED.release_exec, why);
    }
    if spec.release_command().is_some() && spec.run.volumes.iter().any(Volume::belongs_to_one_instance) {
        let warning = format!(
            "the release command of {} runs in its own container, without the app's persistent volumes; to migrate \
             data in a volume, do it when the app starts",
            spec.id
        );
        problems.suspicious("/container/volumes", warning);
    }
}
