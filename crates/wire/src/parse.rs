//! Parses user JSON into the cluster's types. Accepts both Marathon formats, fills in defaults, and collects *all*
//! errors with their paths.
//!
//! Start reading at [`app`]. Unsupported features are never silently dropped: they are rejected with a suggested
//! alternative. Unknown fields are reported in [`Problems::warnings`].

mod autoscale;
mod canary;
mod cluster_settings;
mod container;
mod cordon;
mod data;
mod deploy;
mod directory;
mod domain;
mod duplicates;
mod edge_dns;
mod environment;
mod fetch;
mod files;
mod grants;
mod group;
mod health;
mod image;
mod limits;
mod lock;
mod mute;
mod networks;
mod notifications;
mod packed;
mod paths;
mod perf_reports;
mod pod;
mod policy;
mod ports;
mod problems;
mod read;
mod readiness;
mod release;
mod route_access;
mod run_policy;
mod secrets;
mod settings;
mod token;
mod unsupported;
mod update;
mod volume_change;
mod volumes;

pub use cluster_settings::{RequestedStore, SettingsRequest, cluster_settings};
pub(crate) use container::privileged;
pub use cordon::{cordon, rebalance_instances};
pub use data::{DataSnapshotRequest, data, verification};
pub use deploy::seconds;
pub use deploy::{DeployRequest, RequestedApp, deploy_request};
pub use directory::{DirectoryRequest, apply_request};
pub use domain::domain_change;
pub use edge_dns::{EdgeDnsRequest, RequestedDnsProvider};
pub use environment::{EnvironmentRequest, check_copy, environment};
pub use files::file_mode;
pub use grants::check_granted;
pub use group::{GroupChange, check_scaled, group, group_patch, group_path};
pub use limits::ChangeSize;
pub use lock::{BatchRollbackRequest, LockRequest, RollbackRequest, batch_rollback_request, lock, rollback_request};
pub use mute::mute;
pub use notifications::{ChannelRequest, NotificationsRequest};
pub use perf_reports::{perf_content, perf_report};
pub use pod::{pod, pod_instance_ids};
pub use problems::{Problems, Warning};
pub use read::nearest;
pub use release::{release, release_content};
pub use route_access::maintenance;
pub use run_policy::run_policy;
pub use secrets::{SetSecretRequest, secret};
pub use token::{device, login, session, token};
pub use unsupported::KNOWN;
pub use update::{Merge, Update, Updates, merge, one_update, scaled, updates};
pub use volume_change::{ImportRequest, MoveRequest, RestoreRequest, import, switchover, volume_move, volume_restore};
pub(crate) use volumes::{DRIVER, SIZE};

use crate::limits::INSTANCES_MAX;
use model::{AppId, AppSpec, PathId, RunSpec, Settings};
use read::Object;
use serde_json::{Map, Value};

/// Parses the definition (RAML `App`) of app `id`. An ID in the definition must match.
///
/// # Errors
/// Returns all validation errors.
pub fn app(
    id: &AppId,
    definition: &Map<String, Value>,
    settings: &Settings,
) -> Result<(AppSpec, Vec<Warning>), Problems> {
    app_in(&PathId::root(), id, definition, settings, &[])
}

/// Like [`app`], but an app in a preview may also use the secrets and snapshots of its originals, `base_ids`.
///
/// # Errors
/// Returns all validation errors.
pub fn app_in_cluster(
    id: &AppId,
    definition: &Map<String, Value>,
    settings: &Settings,
    base_ids: &[AppId],
) -> Result<(AppSpec, Vec<Warning>), Problems> {
    app_in(&PathId::root(), id, definition, settings, base_ids)
}

/// Parses an app nested in a group definition, whose ID may be relative to `group`.
fn app_in(
    group: &PathId,
    id: &AppId,
    definition: &Map<String, Value>,
    settings: &Settings,
    base_ids: &[AppId],
) -> Result<(AppSpec, Vec<Warning>), Problems> {
    let mut problems = Problems::default();
    let object = Object::root(definition);
    problems.reject_nuls(definition);
    object.check_known(&mut problems, unsupported::KNOWN);
    unsupported::check(&mut problems, &object);
    check_id(&mut problems, &object, group, id);

    let (cmd, args) = command(&mut problems, &object);
    let fetch = fetch::read(&mut problems, &object);
    let secrets = secrets::declared(&mut problems, &object, id, base_ids);
    let container = container::read(&mut problems, &object, &fetch, &secrets);
    let attachment = ports::read(&mut problems, &object);
    if container.image.is_none() && !container.is_invalid {
        check_command(&mut problems, cmd.is_some() || !args.is_empty(), settings);
    }
    let mesos = container.mesos || (container.image.is_none() && attachment.network != model::Network::Host);
    let image = container.image.unwrap_or_default();
    let policy = policy::read(&mut problems, &object, id, &attachment.ports, &container.volumes, settings);
    let instances = object.int(&mut problems, "instances", 0, INSTANCES_MAX).unwrap_or(1) as u32;
    let (env, secret_env) = limits::environment(&mut problems, &object, &secrets);
    let mut run = RunSpec {
        cmd,
        args,
        user: object.text(&mut problems, "user").filter(|it| !it.is_empty()).map(str::to_owned),
        env,
        runtime_env: policy.settings.runtime_env.value().unwrap_or_default(),
        secrets,
        secret_env,
        pull_secret: container.pull_secret,
        resources: limits::resources(&mut problems, &object),
        unlimited_memory: false,
        image,
        force_pull: container.force_pull,
        parameters: container.parameters,
        digests: std::collections::BTreeMap::new(),
        addresses: std::collections::BTreeMap::new(),
        mesos,
        tty: object.boolean(&mut problems, "tty").unwrap_or(false),
        fetch,
        files: files::read(&mut problems, &object),
        volumes: container.volumes,
        network: attachment.network,
        ports: attachment.ports,
        require_ports: attachment.require_ports,
        pod: None,
    };
    run.unlimited_memory = unsupported::read_limits(&mut problems, &object, &run.resources);
    let mut spec = AppSpec { id: id.clone(), instances, run: run.into(), policy: policy.into() };
    autoscale::read(&mut problems, &mut spec);
    canary::check(&mut problems, &spec);
    files::check_mounts(&mut problems, &spec.run);
    policy::check_job(&mut problems, &spec);
    settings::check(&mut problems, &spec);
    settings::check_release(&mut problems, &spec);
    settings::check_data(&mut problems, &spec, base_ids);
    limits::check_instances(&mut problems, &spec);
    limits::check_definition(&mut problems, &spec);
    problems.into_result(spec)
}

/// Checks that an app without an image has a command, and that a default image is configured.
fn check_command(problems: &mut Problems, has_command: bool, settings: &Settings) {
    if !has_command {
        problems.invalid("/", "AppDefinition must either contain one of 'cmd' or 'args', and/or a 'container'.");
    } else if settings.command_image.is_empty() {
        problems.invalid(
            "/container",
            "an image is required: set 'container.docker.image', or ask the operator to set 'command_image', the \
             default image for commands",
        );
    }
}

/// Parses a definition's required ID.
pub fn app_id(definition: &Map<String, Value>) -> Result<AppId, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(definition);
    let Some(text) = object.text(&mut problems, "id") else {
        if problems.is_empty() {
            problems.wrong_type("/id", "error.path.missing");
        }
        return Err(problems);
    };
    AppId::parse(text).map_err(|error| {
        problems.invalid("/id", error.to_string());
        problems
    })
}

fn check_id(problems: &mut Problems, object: &Object, group: &PathId, id: &AppId) {
    let Some(text) = object.text(problems, "id") else { return };
    match AppId::parse_in(group, text) {
        Ok(given) if given == *id => {}
        Ok(given) => {
            problems.invalid("/id", format!("must be omitted or match the request's app '{id}'; got '{given}'"));
        }
        Err(error) => problems.invalid("/id", error.to_string()),
    }
}

/// Parses `cmd` and `args`, which are mutually exclusive.
fn command(problems: &mut Problems, object: &Object) -> (Option<String>, Vec<String>) {
    let cmd = object.text(problems, "cmd").map(str::to_owned);
    let args = object.texts(problems, "args").unwrap_or_default();
    if cmd.as_deref() == Some("") {
        problems.invalid("/cmd", "must not be empty: omit it to run the image's default command");
    }
    if cmd.is_some() && !args.is_empty() {
        problems.invalid("/", "AppDefinition must either contain one of 'cmd' or 'args', and/or a 'container'.");
    }
    (cmd, args)
}

/// Parses the body of `POST /v2/tasks/delete` (RAML `DeleteTasks`).
///
/// # Errors
/// Returns all validation errors.
pub fn task_ids(body: &Map<String, Value>) -> Result<Vec<String>, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    if object.get("ids").is_none() {
        problems.wrong_type("/ids", "error.path.missing");
    }
    let ids = object.texts(&mut problems, "ids").unwrap_or_default();
    if problems.is_empty() { Ok(ids) } else { Err(problems) }
}
