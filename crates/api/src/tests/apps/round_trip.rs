//! Resubmitting a response unchanged changes nothing.

use crate::tests::harness::TestApi;
use cluster::{AppId, AppVersion, Settings, Timestamp};
use model::pattern::Patterns;
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use serde_json::{Map, Value, json};
use wire::testing::any_app;
use wire::{parse, v2};

fn map(value: &Value) -> Map<String, Value> {
    value.as_object().unwrap().clone()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(300))]

    #[test]
    fn render_and_parse_round_trip(app in any_app()) {
        let id = AppId::parse("/a").unwrap();
        let settings = Settings { command_image: "alpine".to_owned(), ..Settings::default() };
        let (spec, _) = parse::app(&id, &map(&app), &settings).map_err(|it| TestCaseError::fail(format!("{it:?}\n{app}")))?;
        let at = Timestamp(1);
        let version = AppVersion { version: at, run: at, configured: at, scaled: at, spec, patterns: Patterns::default() };
        let printed = serde_json::to_value(render::app(&version)).unwrap();
        let (again, warnings) = parse::app(&id, &map(&printed), &settings).map_err(|it| TestCaseError::fail(format!("{it:?}")))?;
        prop_assert_eq!(&again, &version.spec);
        prop_assert_eq!(warnings, vec![], "the output has no unknown fields");
        let typed: v2::App = serde_json::from_value(printed.clone()).unwrap();
        prop_assert_eq!(serde_json::to_value(typed).unwrap(), printed, "the client's types round-trip");
    }
}

#[tokio::test]
async fn get_response_can_be_resubmitted() {
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    for n in 0..60 {
        let world = TestApi::with_commands();
        let mut app = any_app().new_tree(&mut runner).unwrap().current();
        app["id"] = json!("/a");
        app["instances"] = json!(n % 2);
        app["mem"] = json!(16);
        app["cpus"] = json!(0.1);
        // The test nodes have no zones.
        app["constraints"] = json!([]);
        world.run(app.clone()).await;
        let before = world.call("GET /v2/apps/a", Value::Null).await;
        let read = before.json()["app"].clone();
        let typed: v2::AppSingle = serde_json::from_str(&before.text).unwrap();
        assert_eq!(serde_json::to_value(&typed).unwrap()["app"], read);
        for line in ["PUT /v2/apps/a", "PATCH /v2/apps/a", "PUT /v2/apps/a?partialUpdate=false&strict=true"] {
            let response = world.call(line, read.clone()).await;
            assert_eq!(response.status, 200, "{line} {app}: {}", response.text);
            assert_eq!(response.json()["version"], read["version"], "{line} {app}\n{read}");
            assert_eq!(response.header("x-ekiden-warnings"), "");
            let deployment = response.header("marathon-deployment-id").parse().unwrap();
            let state = world.fake.state();
            assert!(state.deployment(deployment).unwrap().changes.is_empty(), "the deployment is empty");
            world.fake.settle();
            let after = world.call("GET /v2/apps/a", Value::Null).await.json()["app"].clone();
            assert_eq!(after, read, "{line} {app}");
        }
    }
}
