//! Tests of `ekiden run`.

use crate::fake::{FakeServer, User};
use serde_json::json;

#[tokio::test]
async fn an_older_cluster_runs_no_command_that_needs_input() {
    for line in ["run -i /demo/web -- sh", "run -t /demo/web -- sh", "run /demo/web -- sh"] {
        let fake = FakeServer::new().on("GET /v3/session", 200, json!({ "needsToken": false, "role": "admin" }));
        let stdin = if line.starts_with("run -") { "" } else { "echo a" };
        let seen = fake.run_as(&User { stdin: stdin.to_owned(), ..User::default() }, line).await;
        assert!(seen.contains("the command was not run") && !seen.ends_with("exit 0\n"), "{seen}");
        assert_eq!(fake.changes().len(), 0);
    }
}
