//! Deployments that let the next change proceed without `force`.

use crate::job_runs::release_commands::{images, outcome, scale};
use crate::support::{Cluster, app, image, upgrade};
use cluster::dry_run::{prediction, suggestion};
use cluster::scheduling::explain;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::*;

const MIN_LIVE_MS: u64 = 5_000;

fn cluster(nodes: usize) -> Cluster {
    let mut cluster = Cluster::with_nodes(nodes);
    cluster.submit(Command::RaiseFormatVersion { format_version: FORMAT_VERSION }).unwrap();
    cluster
        .submit(Command::Configure { settings: Settings { min_live_ms: MIN_LIVE_MS, ..Settings::default() } })
        .unwrap();
    cluster
}

#[test]
fn next_change_proceeds_once_all_instances_are_healthy() {
    let mut cluster = cluster(2);
    let first = cluster.put(app("/web", 2)).unwrap();
    assert!(matches!(cluster.submit(scale("/web", 3)), Err(Rejected::Locked { .. })));
    cluster.settle();
    let second = cluster.submit(scale("/web", 3)).unwrap();
    cluster.settle();
    let third = cluster.put(image(app("/web", 3), "web:2")).unwrap();
    cluster.settle();
    assert_eq!(images(&cluster, "/web").iter().filter(|it| *it == "web:1").count(), 3, "the healthy floor holds");
    assert_eq!(outcome(&cluster, &first), None);

    cluster = Cluster::with_new_leader(cluster.state);
    cluster.wait(MIN_LIVE_MS);
    cluster.settle();
    assert_eq!([first, second, third].map(|it| outcome(&cluster, &it)), [const { Some(Outcome::Succeeded) }; 3]);
    assert_eq!(images(&cluster, "/web"), ["web:2"; 3]);
}

#[test]
fn dry_run_continues_past_the_end_of_the_earlier_deployment() {
    let mut cluster = cluster(2);
    cluster.put(app("/web", 2)).unwrap();
    cluster.settle();
    let update = Command::PutApps { apps: vec![(image(app("/web", 2), "web:2"), Expect::Any)], force: false };
    let user = Principal::anonymous("10.0.0.1");
    let result = prediction::predict(&cluster.state, user, update, ClusterTime(cluster.now)).unwrap();
    assert_eq!((result.waiting, result.apps[0].stops, result.apps[0].stays), (vec![], 2, 0));
}

#[test]
fn crash_within_min_healthy_time_fails_the_earlier_deployment() {
    for crashes in [true, false] {
        let mut cluster = cluster(2);
        let first = cluster.put(app("/web", 2)).unwrap();
        cluster.settle();
        cluster.submit(scale("/web", 3)).unwrap();
        cluster.wait(MIN_LIVE_MS / 2);
        if crashes {
            cluster.crash(cluster.wanted("/web")[0]);
        }
        cluster.wait(MIN_LIVE_MS);
        assert_eq!(outcome(&cluster, &first).map(|it| it == Outcome::Succeeded), Some(!crashes));
    }
}

#[test]
fn update_blocked_by_its_own_port_is_explained_and_fixable() {
    let fixed = |tag| {
        let mut spec = image(app("/web", 1), tag);
        spec.run.ports[0].host_port = HostPortSpec::Fixed(8080);
        spec
    };
    let mut cluster = cluster(1);
    cluster.put(fixed("web:1")).unwrap();
    cluster.settle();
    cluster.wait(MIN_LIVE_MS);
    cluster.put(fixed("web:2")).unwrap();
    let (stuck, now) = (cluster.app("/web"), ClusterTime(cluster.now));
    assert!(explain::sentences(&cluster.state, stuck, now)[0].contains("minHealthy: 0"));
    assert_eq!(suggestion::of(&cluster.state, stuck, now)[0].fixes, [suggestion::Fix::StopFirst]);

    cluster.put(upgrade(fixed("web:2"), 0, 100)).unwrap();
    cluster.settle();
    assert_eq!(images(&cluster, "/web"), ["web:2"]);
}
