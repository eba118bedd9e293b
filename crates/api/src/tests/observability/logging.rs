//! Reading and setting log levels.

use crate::Config;
use crate::shared::logging::{Level, Logging};
use crate::testing::FakeControlPlane;
use crate::tests::harness::TestApi;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// A fake that only records the levels.
#[derive(Debug, Default)]
pub(crate) struct FakeLogging(Mutex<BTreeMap<String, (String, Option<Duration>)>>);

impl Logging for FakeLogging {
    fn levels(&self) -> BTreeMap<String, String> {
        self.0.lock().unwrap().iter().map(|(logger, (level, _))| (logger.clone(), level.clone())).collect()
    }

    fn set(&self, logger: &str, level: Level, lasts: Option<Duration>) -> Result<(), String> {
        if logger == "secret" {
            return Err("these logs may contain tokens".to_owned());
        }
        self.0.lock().unwrap().insert(logger.to_owned(), (level.name().to_owned(), lasts));
        Ok(())
    }
}

#[tokio::test]
async fn gets_and_sets_levels() {
    let levels = Arc::new(FakeLogging::default());
    let config = Config { logging: Some(Arc::<FakeLogging>::clone(&levels)), ..Config::default() };
    let world = TestApi::with(FakeControlPlane::new(), config);
    assert_eq!(world.call("GET /logging", Value::Null).await.json(), json!({}));
    let change = json!({ "level": "DEBUG", "logger": "scheduler", "durationSeconds": 60 });
    let set = world.call("POST /logging", change).await;
    let response = json!({ "level": "debug", "logger": "scheduler", "durationSeconds": 60 });
    assert_eq!((set.status, set.json()), (200, response));
    let set = world.call("POST /logging", json!({ "level": "off", "logger": "ROOT", "durationSeconds": null })).await;
    assert_eq!((set.status, set.json()), (200, json!({ "level": "off", "logger": "ROOT" })));
    let shown = world.call("GET /logging", Value::Null).await.json();
    assert_eq!(shown, json!({ "ROOT": "off", "scheduler": "debug" }));
    assert_eq!(levels.0.lock().unwrap()["scheduler"].1, Some(Duration::from_mins(1)));

    for (body, path) in [
        (json!({ "level": "loud", "logger": "a" }), "/level"),
        (json!({ "level": 1, "logger": "a" }), "/level"),
        (json!({ "logger": "a" }), "/level"),
        (json!({ "level": "info" }), "/logger"),
        (json!({ "level": "info", "logger": 7 }), "/logger"),
        (json!({ "level": "info", "logger": "secret" }), "/logger"),
        (json!({ "level": "info", "logger": "a", "durationSeconds": 0 }), "/durationSeconds"),
        (json!({ "level": "info", "logger": "a", "durationSeconds": 1.5 }), "/durationSeconds"),
        (json!({ "level": "info", "logger": "a", "durationSeconds": "1" }), "/durationSeconds"),
    ] {
        let refused = world.call("POST /logging", body.clone()).await;
        assert_eq!(refused.status, 422, "{body}");
        assert_eq!(refused.json()["details"][0]["path"], path, "{body}");
    }
    assert_eq!(world.call("GET /logging", Value::Null).await.json(), shown, "invalid requests change nothing");
}

#[tokio::test]
async fn returns_404_without_logging_support() {
    let world = TestApi::new();
    for line in ["GET /logging", "POST /logging"] {
        let response = world.call(line, Value::Null).await;
        assert_eq!(response.status, 404, "{line}");
        assert!(response.text.contains("cannot be changed"), "{}", response.text);
    }
}
