//! Tests of `ekiden snapshot`.

mod data;

use crate::fake::{Fake, check};
use std::path::Path;

#[tokio::test]
async fn inspect_rejects_invalid_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("a.snapshot");
    let inspect = async |text: &[u8]| {
        std::fs::write(&file, text).unwrap();
        Fake::new().run(&format!("snapshot inspect {}", file.display())).await.replace(&*file.to_string_lossy(), "FILE")
    };
    let said = inspect(b"hello").await;
    check(&said, "-- stderr\nerror: FILE cannot be used: it is no snapshot of Ekiden\n-- exit 65\n");
    let said = inspect(b"Ekiden snapshot 9\n").await;
    assert!(said.contains("it is of format 9") && said.contains("use a newer version"), "{said}");
}

#[tokio::test]
async fn save_leaves_no_partial_file() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("a.snapshot");
    let fake = Fake::new().on("GET /v3/snapshot", 200, "half of one");
    let said = fake.run(&format!("snapshot save {}", file.display())).await;
    assert!(said.contains("what came is no snapshot") && !Path::new(&file).exists(), "{said}");
}
