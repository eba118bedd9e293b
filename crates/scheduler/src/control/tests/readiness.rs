//! Requests that reach a new cluster's leader before it has written its settings.

use super::*;
use cluster::state::format_version::FORMAT_VERSION;
use cluster::{Expect, testing};

fn user() -> Principal {
    Principal::User { address: "127.0.0.1".to_owned(), name: String::new(), token: None }
}

fn put_app(id: &str) -> Command {
    Command::PutApps { apps: vec![(testing::app(id, 1), Expect::Any)], force: false }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_read_has_the_configured_settings() {
    let settings = Settings { max_deployments: 1, ..Settings::default() };
    for freshness in [Freshness::Local, Freshness::Linearizable] {
        let group = TestCluster::start_with(1, &settings).await;
        let leader = &group.controls[&group.leader(None).await];
        assert_eq!(leader.view(freshness).await.unwrap().settings(), &settings, "{freshness:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn first_writes_obey_the_configured_settings() {
    let group = TestCluster::start_with(1, &Settings { max_deployments: 1, ..Settings::default() }).await;
    let leader = &group.controls[&group.leader(None).await];
    leader.submit(user(), put_app("/first")).await.unwrap();
    let second = leader.submit(user(), put_app("/second")).await.map(drop);
    assert_eq!(second, Err(Rejected::TooManyDeployments { max: 1 }.into()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn settings_of_a_newer_format_apply_as_soon_as_it_is_enabled() {
    let settings = Settings { preview_domain: Some("preview.test".to_owned()), ..Settings::default() };
    let group = TestCluster::start_with(1, &settings).await;
    let leader = &group.controls[&group.leader(None).await];
    leader.wait_for_format_version(FORMAT_VERSION).await.unwrap();
    assert_eq!(leader.view(Freshness::Local).await.unwrap().settings(), &settings);
}
