//! The state machine stores new failure reasons as codes, and only the sentences that releases already store.

use crate::job_runs::release_commands::order;
use crate::support::{Cluster, app, image};
use cluster::recovery::{self, Loss};
use cluster::state::format_version::FORMAT_VERSION;
use cluster::*;
use model::protocol::ObservedState;
use std::collections::BTreeSet;
use std::path::Path;

/// Functions whose text is only returned to the caller or compared with, although their signatures do not show it.
const NOT_STORED: [&str; 5] = ["can_never_start", "format_amount", "need", "shared_directory", "unknown_app"];

/// Returns whether a function only words rejections.
fn stores_no_text(signature: &str) -> bool {
    let name = signature.split(['(', '<']).next().unwrap();
    signature.contains("Rejected>")
        || name.starts_with("check_")
        || name.ends_with("_obstacle")
        || NOT_STORED.contains(&name)
}

/// Returns the string literals of several words that a source may store.
fn sentences_in(source: &str) -> Vec<String> {
    let code = source.split("#[cfg(test)]").next().unwrap();
    let code = code.lines().filter(|line| !line.trim_start().starts_with("//")).collect::<Vec<_>>().join("\n");
    let functions = code.split("fn ").filter(|function| !stores_no_text(function.split('{').next().unwrap()));
    let literals = functions.flat_map(|function| function.split('"').skip(1).step_by(2));
    let words = literals.map(|literal| literal.split_whitespace().filter(|word| *word != "\\").collect::<Vec<_>>());
    words.filter(|words| words.len() > 1).map(|words| words.join(" ")).collect()
}

#[expect(clippy::disallowed_methods, reason = "the test reads the sources")]
fn sentences_under(path: &Path) -> Vec<String> {
    match path.read_dir() {
        Ok(entries) => entries.flat_map(|entry| sentences_under(&entry.unwrap().path())).collect(),
        Err(_) => sentences_in(&std::fs::read_to_string(path).unwrap()),
    }
}

#[test]
fn stores_only_released_sentences() {
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
    let found = ["apply.rs", "apply"].iter().flat_map(|name| sentences_under(&sources.join(name)));
    let found: BTreeSet<String> = found.collect();
    let released: BTreeSet<String> = include_str!("../stored_sentences.txt").lines().map(str::to_owned).collect();
    let added: Vec<_> = found.difference(&released).collect();
    assert!(added.is_empty(), "store a code instead, or list the function in NOT_STORED if nothing is: {added:#?}");
    let removed: Vec<_> = released.difference(&found).collect();
    assert!(removed.is_empty(), "releases store these sentences, so they must not change: {removed:#?}");
}

fn database(instances: u32) -> AppSpec {
    let mut spec = app("/db", instances);
    let volume = PersistentVolume { container_path: "/data".to_owned(), size_mib: 10, mode: VolumeMode::Rw };
    spec.run.volumes = vec![Volume::Persistent(volume)];
    spec
}

fn cluster_at(format_version: u32) -> Cluster {
    let mut cluster = Cluster::with_nodes(2);
    cluster.submit(Command::RaiseFormatVersion { format_version }).unwrap();
    cluster
}

#[test]
fn disappeared_volume_is_a_code_from_version_12() {
    for (format_version, is_code) in [(11, false), (FORMAT_VERSION, true)] {
        let mut cluster = cluster_at(format_version);
        cluster.put(database(1)).unwrap();
        cluster.settle();
        cluster.crash(cluster.wanted("/db")[0]);
        cluster.remove_stopped();
        cluster.wait(60_000);
        let instance = cluster.wanted("/db")[0];
        let volume = cluster.state.instance(instance).unwrap().reservation.unwrap();
        let message = format!("volume {volume} {VOLUME_DISAPPEARED}: /mnt/db is missing");
        let end = Termination { kind: TerminationKind::NotStarted, exit_code: None, message };
        cluster.report(instance, ObservedState::Ended(end));

        let failure = cluster.app("/db").last_failure.as_ref().unwrap();
        assert_eq!((failure.code.is_some(), failure.text.is_empty()), (is_code, is_code));
        assert!(failure.message().contains("has disappeared from this node: /mnt/db is missing"), "{failure:?}");
        let losses = recovery::losses(&cluster.state, cluster.app("/db"));
        assert_eq!(matches!(losses[..], [Loss::Disappeared(_)]), is_code);
    }
}

#[test]
fn rollback_to_a_scaled_service_is_refused_with_a_code() {
    let service = |instances| {
        let mut spec = database(instances);
        spec.policy.settings.backing_service = "postgres:17".to_owned().into();
        spec
    };
    let mut cluster = cluster_at(11);
    cluster.put(service(2)).unwrap();
    cluster.settle();
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    let mut request = order(vec![image(service(1), "postgres:17.2")]);
    request.options.deadline_ms = Some(1_000);
    request.options.rolls_back = Some(true);
    let deployment = cluster.submit(Command::Deploy { request }).unwrap().deployment.unwrap();
    cluster.wait(600_000);

    let deployment = cluster.state.deployment(deployment).unwrap();
    let Some(Outcome::Failed { reason, rolled_back_by: None }) = &deployment.outcome else { panic!("{deployment:?}") };
    assert!(!reason.contains("not rolled back"), "{reason}");
    let message = deployment.failure_message().unwrap();
    assert!(message.contains("not rolled back: service '/db' would have more than one instance"), "{message}");
}
