//! Every declared kind has a scenario and an entry in the reference.

use crate::testing::{Scenario, scenario};
use crate::{Kind, Severity};
use std::fmt::Write as _;
use wire::v3::ClusterProblem;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/problems.md");
const BEGIN: &str = "<!-- BEGIN GENERATED: UPDATE_EXPECT=1 cargo test -p problems reference -->\n";

fn raised(kind: Kind) -> ClusterProblem {
    let list = scenario(kind).list();
    let found = list.whole().all().find(|problem| problem.code == kind.code()).cloned();
    let messages: Vec<_> = list.whole().all().map(|problem| &problem.message).collect();
    found.unwrap_or_else(|| panic!("{kind:?} is not among {messages:?}"))
}

#[test]
fn healthy_clusters_of_one_and_three_nodes_have_no_problem() {
    let mut single = Scenario::with_nodes(1);
    single.run(Scenario::spec("/web", 2), &[]);
    for list in [single.list(), Scenario::healthy().list()] {
        assert!(list.whole().problems.is_empty() && list.whole().not_checked.is_empty(), "{list:?}");
        assert_eq!(list.whole().passed["apps"], "1 app, no problems");
    }
}

#[test]
fn every_kind_has_a_scenario_that_raises_it_with_a_fix() {
    let check = |kind: Kind| {
        assert_eq!(Kind::parse(kind.code()), Some(kind), "the code is not unique");
        let problem = raised(kind);
        assert!(!problem.fixes.is_empty(), "{problem:?}");
        for fix in &problem.fixes {
            assert!(fix.command.iter().all(|command| fix.description.contains(&format!("`{command}`"))), "{fix:?}");
            assert!(!fix.can_lose_data || fix.request.is_none(), "a click must not lose data: {fix:?}");
        }
    };
    let failed: Vec<_> = Kind::ALL.iter().filter(|kind| std::panic::catch_unwind(|| check(**kind)).is_err()).collect();
    assert!(failed.is_empty(), "{failed:?}");
}

#[test]
fn problems_keep_their_released_status_and_severity() {
    for (kind, status, severity, message) in [
        (Kind::AppCrashLooping, "crash-looping", Severity::Critical, "/shop/web is crash-looping: exit code 1"),
        (Kind::AppWaiting, "waiting", Severity::Warning, "/shop/large is waiting: memory"),
        (Kind::AppDown, "degraded", Severity::Critical, "no healthy instance"),
        (Kind::AppDegraded, "degraded", Severity::Warning, "1 of 2"),
        (Kind::AppBlocked, "failed", Severity::Critical, "job /shop/api-release has not succeeded"),
        (Kind::AppOutdated, "running", Severity::Warning, "2 instances on an old version"),
        (Kind::NodeLost, "lost", Severity::Critical, "n3 is lost"),
        (Kind::ServerUnreachable, "server-unreachable", Severity::Warning, "10.0.0.3:8080 is unreachable: refused"),
        (Kind::ServerClockWrong, "server-clock-wrong", Severity::Critical, "12.0 s behind"),
        (Kind::WalArchiveFailing, "backup-failed", Severity::Critical, "32 MiB of WAL wait: access denied"),
        (Kind::ProgramMissing, "program-missing", Severity::Notice, "n1 lacks restic 0.14"),
    ] {
        let problem = raised(kind);
        assert_eq!((problem.status.as_str(), problem.severity), (status, severity), "{problem:?}");
        assert!(problem.message.contains(message), "{problem:?}");
    }
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the test maintains a file")]
fn reference_page_is_up_to_date() {
    let page = std::fs::read_to_string(PAGE).unwrap();
    let introduction = page.split_once(BEGIN).expect("the page has a marker").0;
    let heading = "| Code | Meaning | Severity | Hold | `doctor` check | Alert |\n|---|---|---|---|---|---|";
    let mut expected = format!("{introduction}{BEGIN}\n{heading}\n");
    for kind in Kind::ALL {
        let declared = kind.declaration();
        let link = format!("[`{}`](../runbooks/{}.md)", declared.code, declared.page);
        let (title, severity, hold_s) = (kind.title(), declared.severity.name(), declared.hold_s);
        writeln!(
            expected,
            "| {link} | {title} | {severity} | {hold_s} s | `{}` | `{}` |",
            declared.check,
            kind.alert()
        )
        .unwrap();
    }
    if std::env::var_os("UPDATE_EXPECT").is_some() {
        std::fs::write(PAGE, expected).unwrap();
    } else {
        assert!(page == expected, "docs/reference/problems.md is out of date; rerun with UPDATE_EXPECT=1");
    }
}
