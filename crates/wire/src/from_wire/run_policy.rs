//! A run policy, as an admin asks for it.

use super::Problems;
use super::limits::{BYTES_PER_MIB, MIB_MAX};
use super::lock::without_void;
use super::read::Object;
use cluster::{Grants, Quota, RunPolicy};
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// Reads the body of `PUT /v3/policies/{id}`.
///
/// # Errors
/// Everything that is wrong with it; also what has no effect: a rule that is mistyped would protect nobody.
pub fn run_policy(body: &Map<String, Value>) -> Result<RunPolicy, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    // What was read can be put back.
    object.check_known(
        &mut problems,
        &["registries", "digests", "networks", "parameters", "noRoot", "hostVolumes", "quota", "path", "used"],
    );
    let mut set = |name| -> Option<BTreeSet<String>> { Some(object.texts(&mut problems, name)?.into_iter().collect()) };
    let (registries, networks, host_volumes) = (set("registries"), set("networks"), set("hostVolumes"));
    let parameters = set("parameters");
    for entry in parameters.iter().flatten().filter(|it| !Grants::is_known(it)) {
        let error =
            format!("'{entry}' is no option of Docker's that needs to be allowed: docs/configuration.md has them");
        problems.invalid("/parameters", error);
    }
    for path in host_volumes.iter().flatten().filter(|it| !it.starts_with('/') || it.split('/').any(|it| it == "..")) {
        problems.invalid("/hostVolumes", format!("'{path}' is not the whole path of a directory"));
    }
    for host in registries.iter().flatten().filter(|it| it.is_empty() || it.contains('/')) {
        let error = format!("'{host}' is no registry's name, such as 'registry.example:5000'");
        problems.invalid("/registries", error);
    }
    let quota = object.object(&mut problems, "quota").map_or_else(Quota::default, |it| quota(&mut problems, &it));
    let policy = RunPolicy {
        registries,
        digests: object.boolean(&mut problems, "digests").unwrap_or(false),
        networks,
        parameters: parameters.map(Grants),
        no_root: object.boolean(&mut problems, "noRoot").unwrap_or(false),
        host_volumes,
        quota,
    };
    let policy = without_void(problems, policy)?;
    if policy != RunPolicy::default() {
        return Ok(policy);
    }
    let mut problems = Problems::default();
    problems.invalid("/", "it says nothing: `ekiden policy rm` removes a run policy");
    Err(problems)
}

fn quota(problems: &mut Problems, object: &Object) -> Quota {
    object.check_known(problems, &["instances", "cpus", "mem", "disk", "environmentsEach"]);
    let mut mib = |name| object.number(problems, name, 0.0, MIB_MAX).map(|it| (it * BYTES_PER_MIB).round() as u64);
    let (memory_bytes, disk_bytes) = (mib("mem"), mib("disk"));
    Quota {
        instances: object.int(problems, "instances", 0, u64::from(u32::MAX)),
        cpu_milli: object.number(problems, "cpus", 0.0, f64::from(u32::MAX)).map(|it| (it * 1000.0).round() as u64),
        memory_bytes,
        disk_bytes,
        environments_each: object.int(problems, "environmentsEach", 0, u64::from(u32::MAX)),
    }
}
