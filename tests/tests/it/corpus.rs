//! Replays `tests/corpus`, which has one directory for each target of [`tests::fuzz`]. Its inputs once added coverage
//! or exposed a bug.

use std::panic::catch_unwind;
use std::path::Path;
use std::time::Instant;
use tests::fuzz::TARGETS;

#[test]
fn corpus_replays_without_panics() {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus");
    let mut faults = Vec::new();
    for target in TARGETS {
        let (begun, mut n) = (Instant::now(), 0);
        let directory = corpus.join(target.name);
        let files = std::fs::read_dir(&directory).unwrap_or_else(|it| panic!("{}: {it}", directory.display()));
        for file in files.map(|it| it.expect("read directory entry").path()) {
            let bytes = std::fs::read(&file).expect("read corpus file");
            if catch_unwind(|| (target.read)(&bytes)).is_err() {
                faults.push(format!("{}: {}", target.name, file.display()));
            }
            n += 1;
        }
        assert!(n > 0, "the corpus of {} is empty", target.name);
        println!("{}: {n} files in {} ms", target.name, begun.elapsed().as_millis());
    }
    assert!(faults.is_empty(), "{} files cause a panic; see the output above:\n{}", faults.len(), faults.join("\n"));
}
