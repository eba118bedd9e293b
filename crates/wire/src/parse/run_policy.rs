//! Parses run policies.

use super::Problems;
use super::limits::{BYTES_PER_MIB, MIB_MAX};
use super::lock::strict_result;
use super::read::Object;
use model::price::Money;
use model::{Budget, Grants, PathId, Quota, RunPolicy};
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// Parses the body of `PUT /v3/policies/{id}`.
///
/// # Errors
/// Returns all validation errors. Fields with no effect are errors too, because a mistyped rule would not be enforced.
pub fn run_policy(body: &Map<String, Value>) -> Result<RunPolicy, Problems> {
    let mut problems = Problems::default();
    let object = Object::root(body);
    // Accept read-only fields so that a `GET` response can be sent back.
    object.check_known(
        &mut problems,
        &[
            "registries",
            "digests",
            "networks",
            "parameters",
            "noRoot",
            "hostVolumes",
            "isolated",
            "allowFrom",
            "domains",
            "budget",
            "enforceBudget",
            "quota",
            "path",
            "used",
        ],
    );
    let mut set = |name| -> Option<BTreeSet<String>> { Some(object.texts(&mut problems, name)?.into_iter().collect()) };
    let (registries, networks, host_volumes) = (set("registries"), set("networks"), set("hostVolumes"));
    let parameters = set("parameters");
    for entry in parameters.iter().flatten().filter(|it| !Grants::is_known(it)) {
        let error =
            format!("'{entry}' is not a restricted Docker option: see the configuration reference for the list");
        problems.invalid("/parameters", error);
    }
    for path in host_volumes.iter().flatten().filter(|it| !it.starts_with('/') || it.split('/').any(|it| it == "..")) {
        problems.invalid("/hostVolumes", format!("'{path}' is not an absolute directory path"));
    }
    for host in registries.iter().flatten().filter(|it| it.is_empty() || it.contains('/')) {
        let error = format!("'{host}' is not a registry host such as 'registry.example:5000'");
        problems.invalid("/registries", error);
    }
    let quota = object.object(&mut problems, "quota").map_or_else(Quota::default, |it| quota(&mut problems, &it));
    let isolated = object.boolean(&mut problems, "isolated").unwrap_or(false);
    let policy = RunPolicy {
        registries,
        digests: object.boolean(&mut problems, "digests").unwrap_or(false),
        networks,
        parameters: parameters.map(Grants),
        no_root: object.boolean(&mut problems, "noRoot").unwrap_or(false),
        host_volumes,
        quota,
        isolated,
        allow_from: allow_from(&mut problems, &object, isolated),
        domains: domains(&mut problems, &object),
        budget: budget(&mut problems, &object),
    };
    let policy = strict_result(problems, policy)?;
    if policy != RunPolicy::default() {
        return Ok(policy);
    }
    let mut problems = Problems::default();
    problems.invalid("/", "the policy is empty: use `ekiden policy rm` to remove a run policy");
    Err(problems)
}

fn allow_from(problems: &mut Problems, object: &Object, isolated: bool) -> BTreeSet<PathId> {
    let mut groups = BTreeSet::new();
    for text in object.texts(problems, "allowFrom").unwrap_or_default() {
        match PathId::parse(&text) {
            Ok(group) if !text.is_empty() => drop(groups.insert(group)),
            _ => problems.invalid("/allowFrom", format!("'{text}' is not a group such as '/frontend'")),
        }
    }
    if !isolated && !groups.is_empty() {
        problems.invalid("/allowFrom", "applies only to an isolated group: set 'isolated' too");
    }
    groups
}

fn domains(problems: &mut Problems, object: &Object) -> Option<BTreeSet<String>> {
    let domains = object.texts(problems, "domains")?;
    let is_label =
        |it: &str| (1..64).contains(&it.len()) && it.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-');
    for domain in domains.iter().filter(|it| !it.split('.').all(is_label)) {
        let error = format!("'{domain}' is not a domain such as 'example.com', which includes its subdomains");
        problems.invalid("/domains", error);
    }
    Some(domains.iter().map(|it| it.to_ascii_lowercase()).collect())
}

fn budget(problems: &mut Problems, object: &Object) -> Option<Budget> {
    const AMOUNTS: std::ops::RangeInclusive<f64> = 0.01..=999_999_999.0;
    let enforce = object.boolean(problems, "enforceBudget").unwrap_or(false);
    let Some(value) = object.get("budget") else {
        if enforce {
            problems.invalid("/enforceBudget", "applies only to a budget: set 'budget' too");
        }
        return None;
    };
    let amount = value.as_f64().filter(|it| AMOUNTS.contains(it));
    if amount.is_none() {
        let (min, max) = (AMOUNTS.start(), AMOUNTS.end());
        problems.invalid("/budget", format!("must be a number from {min} to {max} without a currency, such as 300"));
    }
    Some(Budget { monthly: Money((amount? * 1e6).round() as u64), enforce })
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
        environments_per_user: object.int(problems, "environmentsEach", 0, u64::from(u32::MAX)),
    }
}
