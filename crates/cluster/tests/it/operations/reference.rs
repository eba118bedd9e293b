//! The reference page's table of conflicts. Run with `UPDATE_EXPECT=1` to regenerate it.

use cluster::OperationKind;
use cluster::operation::{Decision, can_meet, decide};

const HEADER: &str =
    "| New operation | Waits for | Is refused during | Pre-empts | Runs concurrently with |\n|---|---|---|---|---|\n";

fn row(newcomer: OperationKind) -> String {
    let cells = [Decision::Wait, Decision::Refuse, Decision::Preempt, Decision::Run].map(|decision| {
        let holders = OperationKind::ALL
            .into_iter()
            .filter(|holder| can_meet(*holder, newcomer) && decide(*holder, newcomer) == decision);
        holders.map(OperationKind::name).collect::<Vec<_>>().join(", ")
    });
    format!("| **{}** | {} |", newcomer.name(), cells.join(" | "))
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test compares and rewrites a page")]
fn reference_lists_every_pair() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/operations.md");
    let page = std::fs::read_to_string(path).unwrap();
    let listed = page.split_once(HEADER).unwrap().1.split("\n\n").next().unwrap();
    let rows = OperationKind::ALL.map(row).join("\n");
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(path, page.replacen(listed, &rows, 1)).unwrap();
    } else {
        assert_eq!(listed, rows);
    }
}
