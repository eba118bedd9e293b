//! Apps with files or seeded volumes in a cluster whose servers or agents run an earlier release.

use crate::job_runs::release_commands::{cluster, order};
use crate::support::{app, node};
use cluster::scheduling::place::PlacementRules;
use cluster::*;

fn with_files() -> AppSpec {
    let mut spec = app("/web", 1);
    spec.run.files.insert("/site".to_owned(), MountedFile::Directory);
    spec
}

fn with_seeded_volume() -> AppSpec {
    let mut spec = app("/web", 1);
    let volume = PersistentVolume { container_path: "/data".to_owned(), size_mib: 10, mode: VolumeMode::Rw };
    spec.run.volumes = vec![Volume::Persistent(volume)];
    spec.policy.add_labels([("EKIDEN_SEED_VOLUMES", "/data")]);
    spec
}

#[test]
fn every_way_to_deploy_them_needs_format_12() {
    for spec in [with_files(), with_seeded_volume()] {
        let request = order(vec![spec]);
        let apply = ApplyCommand {
            directory: Directory::default(),
            deploy: (*request).clone(),
            secrets: Vec::new(),
            policies: Vec::new(),
            files: Vec::new(),
            prune: Vec::new(),
            forget: Vec::new(),
            adopt: false,
            destroy_data: false,
            override_environments: Vec::new(),
        };
        let (path, options) = (PathId::parse("/pr-1").unwrap(), EnvironmentOptions::default());
        let commands = [
            Command::Apply { request: Box::new(apply) },
            Command::PutEnvironment { path, options, request: request.clone() },
            Command::Deploy { request },
        ];
        assert_eq!(commands.map(|command| command.format_version()), [12; 3]);
    }
}

#[test]
fn they_are_placed_only_on_agents_that_support_them() {
    for spec in [with_files(), with_seeded_volume()] {
        let mut cluster = cluster();
        cluster.put(spec).unwrap();
        cluster.plan();
        assert_eq!(cluster.wanted("/web"), []);
        let rules = PlacementRules::of(&cluster.state, cluster.app("/web"), ClusterTime::default());
        let old = cluster.state.nodes().next().unwrap();
        let detail = rules.detail(old, rules.rejection(old).unwrap());
        assert!(detail.contains("its agent is too old"), "{detail}");
        drop(rules);

        let mut description = node("upgraded", &[]);
        description.versions.insert(PROTOCOL_REVISION_KEY.to_owned(), PROTOCOL_REVISION.to_string());
        cluster.submit(Command::Register { node: description }).unwrap();
        cluster.settle();
        assert_eq!(cluster.wanted("/web").len(), 1);
    }
}
