//! `POST /v3/convert/*`. The conversions themselves are tested in `appfile`.

use crate::tests::harness::TestApi;
use serde_json::json;

#[tokio::test]
async fn converts_valid_bodies_and_rejects_unknown_fields() {
    let api = TestApi::new();
    let file = "id: /web\nimage: marker\n";
    let app = json!({ "id": "/web", "container": { "docker": { "image": "marker" } } });
    for (name, body) in [
        ("app-file", json!({ "text": file })),
        ("release", json!({ "content": { "file": file, "images": {} }, "environment": "prod" })),
        ("definition", json!({ "app": app })),
        ("compose", json!({ "text": "services: { web: { image: marker } }" })),
        ("command", json!({ "app": app, "command": ["true"], "timeoutSeconds": 1 })),
    ] {
        let line = format!("POST /v3/convert/{name}");
        let response = api.call(&line, body).await;
        assert!(response.status == 200 && response.text.contains("marker"), "{line}: {response:?}");
        let invalid = api.call(&line, json!({ "path": "ekiden.yaml" })).await;
        assert!(invalid.status == 422 && invalid.text.contains("unknown field `path`"), "{line}: {invalid:?}");
    }
}
