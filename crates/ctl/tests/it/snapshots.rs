//! Tests of `ekiden snapshot`.

mod data;

use crate::fake::{FakeServer, check};
use std::path::Path;

#[tokio::test]
async fn inspect_rejects_invalid_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("a.snapshot");
    let inspect = async |text: &[u8]| {
        std::fs::write(&file, text).unwrap();
        FakeServer::new()
            .run(&format!("snapshot inspect {}", file.display()))
            .await
            .replace(&*file.to_string_lossy(), "FILE")
    };
    let output = inspect(b"hello").await;
    check(&output, "-- stderr\nerror: FILE is not a usable snapshot: not an Ekiden snapshot\n-- exit 65\n");
    let output = inspect(b"Ekiden snapshot 9\n").await;
    assert!(output.contains("has file format 9") && output.contains("upgrade Ekiden"), "{output}");
}

#[tokio::test]
async fn save_leaves_no_partial_file() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("a.snapshot");
    let fake = FakeServer::new().on("GET /v3/snapshot", 200, "truncated");
    let output = fake.run(&format!("snapshot save {}", file.display())).await;
    assert!(output.contains("the server sent an invalid snapshot") && !Path::new(&file).exists(), "{output}");
}
