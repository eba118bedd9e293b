//! Renders the plan and the drift of a directory.

use super::dry_run::definition;
use super::native::requester;
use super::run_policy::run_policy;
use cluster::state::directories::{AppChange, Drift, DroppedObject, KeepReason};
use cluster::{AppVersion, ApplyCommand, ChangeAuthor, Directory, ObjectId, ObjectKind, PathId, RunPolicy, State};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use wire::v3::{self, DriftChange, FieldChange};
use wire::{diff, time};

/// Adds a directory's secrets, policies and dropped objects to the plan of its deployment.
pub fn apply_plan(
    state: &State,
    request: &ApplyCommand,
    dropped: &[DroppedObject],
    mut plan: v3::Plan,
) -> v3::ApplyPlan {
    let planned = |kind: ObjectKind, path: &PathId, exists: bool, is_change: bool, diff| v3::PlannedObject {
        kind: kind.name().to_owned(),
        path: path.to_string(),
        action: (if !exists {
            "create"
        } else if is_change {
            "update"
        } else {
            "unchanged"
        })
        .to_owned(),
        diff,
    };
    let policies = request.policies.iter().map(|it| {
        let before = it.before.as_ref().map(|before| rules(&it.path, before)).unwrap_or_default();
        let diff = diff::changes(&before, &rules(&it.path, &it.rules));
        planned(ObjectKind::Policy, &it.path, it.before.is_some(), it.is_change(), diff)
    });
    let secrets = request.secrets.iter();
    let secrets =
        secrets.map(|it| planned(ObjectKind::Secret, &it.path, it.before.is_some(), it.sealed.is_some(), Vec::new()));
    let objects: Vec<v3::PlannedObject> = policies.chain(secrets).collect();
    let n_pruned = request.prune.iter().filter(|it| it.kind != ObjectKind::App).count();
    plan.changes += (objects.iter().filter(|it| it.action != "unchanged").count() + n_pruned) as u32;
    show_restarts(&mut plan);

    let pruned: BTreeSet<&ObjectId> = request.prune.iter().collect();
    let dropped = dropped.iter().filter(|it| it.kept != Some(KeepReason::Gone)).map(|it| v3::DroppedObject {
        kind: it.object.kind.name().to_owned(),
        path: it.object.path.to_string(),
        file: it.file.clone(),
        kept: (!pruned.contains(&it.object)).then(|| keep_reason(it)),
    });
    let is_release_job = |it: &ObjectId| it.kind == ObjectKind::App && state.release_owner(&it.path.as_app()).is_some();
    let existing = request.objects().filter(|it| !request.adopt && state.has_object(it) && !is_release_job(it));
    let not_owned = existing.filter(|it| state.applied_record(&request.directory, it).is_none());
    let not_owned = not_owned.map(|it| it.path.to_string()).collect();
    v3::ApplyPlan { plan, objects, dropped: dropped.collect(), not_owned, up_to_date: false }
}

/// Renders how the objects of a directory have changed since it applied them.
pub fn drift(state: &State, directory: &Directory) -> v3::Drift {
    let mut all = Vec::new();
    for (object, drift) in state.drift(directory) {
        let row = |action: &str, field, author: &ChangeAuthor| DriftChange {
            kind: object.kind.name().to_owned(),
            path: object.path.to_string(),
            action: action.to_owned(),
            field,
            by: requester(&author.by),
            at: time::print(author.at),
            comment: String::new(),
        };
        match &drift {
            Drift::App { applied, changes } => {
                all.extend(changed_fields(applied, changes).into_iter().map(|(field, it)| {
                    let author = ChangeAuthor { by: it.provenance.by.clone(), at: it.version.version };
                    DriftChange { comment: it.provenance.comment.clone(), ..row("changed", Some(field), &author) }
                }));
            }
            Drift::Secret(author) => all.push(row("changed", None, author)),
            Drift::Policy { applied, current, author } => {
                let fields = diff::changes(&rules(&object.path, applied), &rules(&object.path, current));
                all.extend(fields.into_iter().map(|it| row("changed", Some(it), author)));
            }
            Drift::Removed { author, exists } => {
                all.push(row(if *exists { "recreated" } else { "removed" }, None, author));
            }
        }
    }
    let unmanaged = state.unmanaged_apps(directory).into_iter().map(ToString::to_string).collect();
    v3::Drift { objects: state.applied_from(directory).count() as u32, changes: all, unmanaged, scope: None }
}

/// Renders a directory with its apps and the objects that have drifted.
pub fn applied_directory(state: &State, directory: &Directory) -> v3::AppliedDirectory {
    let apps = state.applied_from(directory).filter(|it| it.0.kind == ObjectKind::App);
    // Like `drift`, this ignores what the control plane changes by itself.
    let is_visible = |drift: &Drift| match drift {
        Drift::App { applied, changes } => !changed_fields(applied, changes).is_empty(),
        _ => true,
    };
    let drifted = state.drift(directory).into_iter().filter(|it| is_visible(&it.1));
    v3::AppliedDirectory {
        name: directory.name.clone(),
        environment: Some(directory.environment.clone()).filter(|it| !it.is_empty()),
        apps: apps.map(|(object, record)| (object.path.to_string(), record.file.name.clone())).collect(),
        drifted: drifted.map(|it| it.0.path.to_string()).collect(),
    }
}

/// Returns the fields that differ from the applied version, each with the last change that touched it.
fn changed_fields<'a>(applied: &AppVersion, changes: &'a [AppChange]) -> Vec<(FieldChange, &'a AppChange)> {
    let fields = |it: &AppVersion| {
        let mut fields = definition(it);
        // The control plane assigns these.
        fields.remove("addresses");
        fields
    };
    let (applied, mut authors) = (fields(applied), BTreeMap::new());
    let mut previous = applied.clone();
    for change in changes {
        let next = fields(&change.version);
        authors.extend(diff::changes(&previous, &next).into_iter().map(|it| (it.path, change)));
        previous = next;
    }
    let changed = diff::changes(&applied, &previous).into_iter();
    changed.filter_map(|field| authors.get(&field.path).map(|it| (field, *it))).collect()
}

/// Marks apps that only get new secret values. A new value has no version until it is applied, so none is shown.
fn show_restarts(plan: &mut v3::Plan) {
    for app in &mut plan.apps {
        if app.action == "finish" && !app.diff.is_empty() {
            "restart".clone_into(&mut app.action);
        }
        let is_value = |it: &&mut FieldChange| {
            it.path.starts_with("/secrets/")
                && it.after.as_ref().and_then(Value::as_str).and_then(time::parse).is_some()
        };
        for change in app.diff.iter_mut().filter(is_value) {
            (change.before, change.after) = (None, None);
        }
    }
}

/// Returns the rules of a policy without its path, its usage and the switches that are off.
fn rules(path: &PathId, policy: &RunPolicy) -> Map<String, Value> {
    let printed = serde_json::to_value(run_policy(&State::new(), path, policy));
    let mut fields = if let Ok(Value::Object(fields)) = printed { fields } else { Map::new() };
    fields.retain(|name, value| !matches!(name.as_str(), "path" | "used") && *value != Value::Bool(false));
    // An empty list allows nothing, so it has to differ from an absent one.
    for value in fields.values_mut().filter(|it| it.as_array().is_some_and(Vec::is_empty)) {
        *value = "none".into();
    }
    fields
}

fn keep_reason(DroppedObject { object, kept, .. }: &DroppedObject) -> String {
    let path = &object.path;
    let remove = match object.kind {
        ObjectKind::App => format!("`ekiden app remove {path}` removes it"),
        ObjectKind::Secret => format!("`ekiden secret rm {path}` removes it"),
        ObjectKind::Policy => format!("`ekiden auth policy rm {path}` removes it"),
    };
    match kept {
        None => "no longer in the directory; --prune removes it".to_owned(),
        Some(KeepReason::Gone) => "it no longer exists".to_owned(),
        Some(KeepReason::NotOwned) => format!("this directory did not create it; {remove}"),
        Some(KeepReason::Shared(other)) => format!("the directory {other} defines it too"),
        Some(KeepReason::Service) => {
            "it belongs to a backing service with data; `ekiden service remove` removes it".to_owned()
        }
        Some(KeepReason::OtherProject(project)) => {
            format!("the files of the project {project} now name another project, or none; {remove}")
        }
        Some(KeepReason::NoApps) => format!("the directory has no apps at all; {remove}"),
        Some(KeepReason::Data) => "it has volumes; --prune --destroy-data removes it".to_owned(),
        Some(KeepReason::InUse(app)) => format!("{app} uses it; --prune removes it once no app does"),
    }
}
