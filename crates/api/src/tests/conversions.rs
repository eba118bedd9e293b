//! `POST /v3/convert/*`. The conversions themselves are tested with the CLI.

use crate::Config;
use crate::shared::converter::Converter;
use crate::testing::FakeControlPlane;
use crate::tests::harness::TestApi;
use serde_json::json;
use std::sync::Arc;
use wire::v3::{
    AppFileRequest, CommandRequest, ComposeRequest, Expansion, GeneratedAppFile, PromotionRequest, SingleDefinition,
};

/// Returns a part of each request, to show which conversion received it.
#[derive(Debug)]
struct Echo;

impl Converter for Echo {
    fn app_file(&self, request: &AppFileRequest) -> Expansion {
        Expansion { environments: vec![request.text.clone()], ..Expansion::default() }
    }

    fn release(&self, request: &PromotionRequest) -> Expansion {
        Expansion { environments: vec![request.environment.clone()], ..Expansion::default() }
    }

    fn definition(&self, request: &SingleDefinition) -> GeneratedAppFile {
        GeneratedAppFile { text: request.app.keys().next().cloned(), ..GeneratedAppFile::default() }
    }

    fn compose(&self, request: &ComposeRequest) -> GeneratedAppFile {
        GeneratedAppFile { text: Some(request.text.clone()), ..GeneratedAppFile::default() }
    }

    fn command(&self, request: &CommandRequest) -> Result<SingleDefinition, String> {
        Err(request.command.concat())
    }
}

#[tokio::test]
async fn passes_valid_bodies_to_the_converter() {
    let api = TestApi::with(FakeControlPlane::new(), Config { converter: Some(Arc::new(Echo)), ..Config::default() });
    for (name, body, status) in [
        ("app-file", json!({ "text": "marker" }), 200),
        ("release", json!({ "content": { "file": "", "images": {} }, "environment": "marker" }), 200),
        ("definition", json!({ "app": { "marker": 1 } }), 200),
        ("compose", json!({ "text": "marker" }), 200),
        ("command", json!({ "app": {}, "command": ["marker"], "timeoutSeconds": 1 }), 422),
    ] {
        let line = format!("POST /v3/convert/{name}");
        let response = api.call(&line, body.clone()).await;
        assert!(response.status == status && response.text.contains("marker"), "{line}: {response:?}");
        let invalid = api.call(&line, json!({ "path": "ekiden.yaml" })).await;
        assert!(invalid.status == 422 && invalid.text.contains("unknown field `path`"), "{line}: {invalid:?}");
        assert_eq!(TestApi::new().call(&line, body).await.status, 404, "{line} without a converter");
    }
}
