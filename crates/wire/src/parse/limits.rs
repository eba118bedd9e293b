//! Parses bounded values: resources, environment variables and labels.

use super::read::Object;
use super::secrets::DeclaredSecrets;
use super::{Problems, secrets};
use crate::limits::definition_bytes;
use crate::limits::{CHANGE_BYTES_MAX, DEFINITION_BYTES_MAX, INSTANCES_MAX, LONG_TEXT_BYTES_MAX, MAP_BYTES_MAX};
use model::{AppSpec, Resources, Volume};
use serde_json::Value;
use std::collections::BTreeMap;

pub(super) use model::settings::SECONDS_MAX;

/// An app with this label never runs two instances at the same time.
const SINGLE_INSTANCE: &str = "MARATHON_SINGLE_INSTANCE_APP";
/// The maximum for `cpus`. The minimum is 0.001, as in Marathon.
const CPUS_MAX: f64 = 4096.0;
/// Docker's minimum memory limit.
const MEM_MIN_MIB: f64 = 6.0;
/// One PiB: larger than any node.
pub(super) const MIB_MAX: f64 = 1_073_741_824.0;
pub(super) const BYTES_PER_MIB: f64 = 1_048_576.0;

/// `cpus`, `mem` and `disk`; Marathon's defaults are 1 core, 128 MiB and no disk.
pub(super) fn resources(problems: &mut Problems, object: &Object) -> Resources {
    let cpus = object.number(problems, "cpus", 0.001, CPUS_MAX).unwrap_or(1.0);
    let mem = object.number(problems, "mem", 0.0, MIB_MAX).unwrap_or(128.0);
    let disk = object.number(problems, "disk", 0.0, MIB_MAX).unwrap_or(0.0);
    if mem < MEM_MIN_MIB {
        problems.invalid(&object.at("mem"), format!("must be at least {MEM_MIN_MIB} (MiB), Docker's minimum"));
    }
    Resources {
        cpu_milli: ((cpus * 1000.0).round() as u64).max(1),
        memory_bytes: (mem * BYTES_PER_MIB).round() as u64,
        disk_bytes: (disk * BYTES_PER_MIB).round() as u64,
    }
}

/// Plain variables with their values, and secret variables with their secret names.
pub(super) type Environment = (BTreeMap<String, String>, BTreeMap<String, String>);

/// Parses `env`, allowing any name that a process can be given.
pub(super) fn environment(problems: &mut Problems, object: &Object, secrets: &DeclaredSecrets) -> Environment {
    parse_environment(problems, object, ("env", secrets), |name| {
        let known = !name.is_empty() && !name.contains('=');
        known.then_some(()).ok_or("an environment variable's name must not be empty or contain '='")
    })
}

/// Parses the `environment` of pods and their containers, which requires shell-style names (RAML `EnvVars`).
pub(super) fn strict_environment(problems: &mut Problems, object: &Object, secrets: &DeclaredSecrets) -> Environment {
    /// The RAML limit: a first character and up to 253 more.
    const NAME_CHARS_MAX: usize = 254;
    parse_environment(problems, object, ("environment", secrets), |name| {
        let inner = |it: u8| it.is_ascii_alphanumeric() || it == b'_';
        let known = (1..=NAME_CHARS_MAX).contains(&name.len())
            && name.bytes().all(inner)
            && !name.starts_with(|it: char| it.is_ascii_digit());
        known.then_some(()).ok_or("must fully match regular expression '^[a-zA-Z_][a-zA-Z0-9_]{0,253}?$'")
    })
}

fn parse_environment(
    problems: &mut Problems,
    object: &Object,
    (field, secrets): (&str, &DeclaredSecrets),
    check_name: impl Fn(&str) -> Result<(), &'static str>,
) -> Environment {
    let Some(fields) = object.entries(problems, field) else { return Environment::default() };
    let (mut env, mut secret_env) = Environment::default();
    for (name, value) in fields.fields() {
        let path = fields.at(name);
        match value {
            Value::String(value) => {
                env.insert(name.clone(), value.clone());
            }
            Value::Object(secret) if secret.contains_key("secret") => {
                let secret = fields.object(problems, name).and_then(|it| secrets::reference(problems, &it, secrets));
                secret_env.extend(secret.map(|it| (name.clone(), it)));
            }
            _ => problems.wrong_type(&path, "error.expected.jsstring"),
        }
        if let Err(why) = check_name(name) {
            problems.invalid(&path, why);
        }
    }
    check_sizes(problems, &object.at(field), &env);
    (env, secret_env)
}

/// Parses the label map in field `name`.
pub(super) fn labels(problems: &mut Problems, object: &Object, name: &str) -> BTreeMap<String, String> {
    let labels = object.text_map(problems, name).unwrap_or_default();
    check_sizes(problems, &object.at(name), &labels);
    labels
}

/// Returns an app's instance limit.
pub(super) fn instances_max(spec: &AppSpec) -> u64 {
    if is_single(spec) || has_exclusive_volume(spec) { 1 } else { INSTANCES_MAX }
}

/// Rejects settings that would violate the single-instance label or mount an exclusive volume twice.
pub(super) fn check_instances(problems: &mut Problems, spec: &AppSpec) {
    let upgrade = spec.policy.upgrade;
    if is_single(spec) && (upgrade.min_health_ppm != 0 || upgrade.max_over_ppm != 0) {
        problems.invalid(
            "/upgradeStrategy",
            format!("must have minimumHealthCapacity 0 and maximumOverCapacity 0 for an app with the label {SINGLE_INSTANCE}=true"),
        );
    }
    if spec.instances <= 1 {
        return;
    }
    if is_single(spec) {
        problems.invalid("/instances", format!("must be 0 or 1 for an app with the label {SINGLE_INSTANCE}=true"));
    }
    if has_exclusive_volume(spec) {
        problems.invalid(
            "/instances",
            format!("Number of instances is limited to 1 when declaring DVDI volumes in app [{}]", spec.id),
        );
    }
}

fn is_single(spec: &AppSpec) -> bool {
    spec.policy.labels.get(SINGLE_INSTANCE).is_some_and(|it| it == "true")
}

fn has_exclusive_volume(spec: &AppSpec) -> bool {
    spec.run.volumes.iter().any(|it| matches!(it, Volume::External(it) if !it.shared))
}

/// Rejects a definition that is too large to send to an agent in one message.
pub(super) fn check_definition(problems: &mut Problems, spec: &AppSpec) {
    let bytes = definition_bytes(spec);
    if bytes > DEFINITION_BYTES_MAX {
        problems.invalid(
            "/",
            format!("the definition is too long: {bytes} bytes, but the limit is {DEFINITION_BYTES_MAX}"),
        );
    }
}

/// The total size of a change's definitions, which must fit in one log entry.
#[derive(Debug, Default)]
pub struct ChangeSize(usize);

impl ChangeSize {
    /// Adds a definition. Reports an error and returns false once the limit is exceeded.
    pub fn add(&mut self, problems: &mut Problems, spec: &AppSpec) -> bool {
        self.0 += definition_bytes(spec);
        let fits = self.0 <= CHANGE_BYTES_MAX;
        if !fits {
            problems.invalid(
                "/",
                format!(
                    "the change is too long: its definitions exceed {CHANGE_BYTES_MAX} bytes in total; split it \
                         into smaller requests"
                ),
            );
        }
        fits
    }
}

fn check_sizes(problems: &mut Problems, path: &str, map: &BTreeMap<String, String>) {
    for (key, value) in map.iter().filter(|(key, value)| key.len() + value.len() > LONG_TEXT_BYTES_MAX) {
        let bytes = key.len() + value.len();
        let short: String = key.chars().take(64).collect();
        problems.invalid(
            &format!("{path}/{short}"),
            format!("is too long: {bytes} bytes, but the limit is {LONG_TEXT_BYTES_MAX}"),
        );
    }
    let bytes: usize = map.iter().map(|(key, value)| key.len() + value.len()).sum();
    if bytes > MAP_BYTES_MAX {
        problems.invalid(path, format!("is too long: {bytes} bytes in total, but the limit is {MAP_BYTES_MAX}"));
    }
}
