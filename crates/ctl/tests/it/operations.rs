//! `ekiden operation`.

use crate::fake::FakeServer;
use crate::fake::wire::V1;
use serde_json::{Value, json};

pub(crate) fn operation(status: &str, detail: &str) -> Value {
    let is_active = matches!(status, "waiting" | "running");
    json!({
        "id": "7", "kind": "dump", "title": "dump of /db", "status": status, "detail": detail, "claims": [],
        "waitingFor": [], "requestedAt": V1, "endedAt": (!is_active).then_some(V1), "stuck": false,
        "cancellable": is_active,
    })
}

#[tokio::test]
async fn watch_exits_with_the_outcome() {
    for (status, code) in [("succeeded", 0), ("failed", 3)] {
        let waiting = operation("waiting", "waiting for the deployment of /db");
        let polls = [waiting.clone(), waiting, operation(status, "no space")];
        let fake = polls.iter().fold(FakeServer::new(), |fake, poll| fake.on("GET /v3/operations/7", 200, poll));
        let output = fake.run("operation watch 7").await;
        assert!(
            output.contains("waiting for the deployment") && output.ends_with(&format!("-- exit {code}\n")),
            "{output}"
        );
    }
}

#[tokio::test]
async fn lists_and_cancels() {
    let running = operation("running", "running on node n1");
    let fake = FakeServer::new()
        .on("GET /v3/operations", 200, json!({ "operations": [running] }))
        .on("GET /v3/operations/7", 200, &running)
        .on("POST /v3/operations/7/cancel", 200, operation("cancelled", "it was cancelled"));
    for (line, expected) in
        [("operation list", "dump of /db  running"), ("operation cancel 7", "dump of /db  cancelled")]
    {
        let output = fake.run(line).await;
        assert!(output.contains(expected) && output.ends_with("-- exit 0\n"), "{output}");
    }
}
