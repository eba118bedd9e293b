//! Checks that every alert has a runbook and that the runbooks' commands parse.

use crate::fake::{FakeServer, check};
use std::collections::BTreeSet;

const ALERTS: &str = include_str!("../../../../deploy/prometheus/alerts.yml");

/// Returns the alerts and codes that `ekiden runbook` lists.
async fn listed() -> Vec<String> {
    let reported = FakeServer::new().run("runbook --no-headers").await;
    reported
        .lines()
        .filter(|line| !line.starts_with("-- "))
        .filter_map(|it| Some(it.split(' ').next()?.to_owned()))
        .collect()
}

#[tokio::test]
async fn each_alert_has_a_page_and_each_page_an_alert() {
    let field = |name: &str| -> Vec<String> {
        let prefix = format!("{name}: ");
        ALERTS
            .lines()
            .filter_map(|it| Some(it.trim_start_matches([' ', '-']).strip_prefix(&prefix)?.to_owned()))
            .collect()
    };
    let alerts = field("alert");
    assert!(alerts.len() > 15, "{alerts:?}");
    let pages: BTreeSet<String> = listed().await.into_iter().filter(|name| name.starts_with("Ekiden")).collect();
    assert_eq!(pages, alerts.iter().cloned().collect());
    for kind in wire::problem_kinds::Kind::ALL {
        let rule = ALERTS.split("- alert: ").find(|rule| rule.lines().next() == Some(kind.alert())).unwrap();
        assert!(rule.contains(&format!("ekiden_problem{{alert=\"{}\"", kind.alert())), "{rule}");
    }
    let links: Vec<String> = alerts.iter().map(|it| format!("ekiden runbook {it}")).collect();
    assert_eq!(field("runbook"), links, "every alert links to its runbook");
}

#[tokio::test]
async fn pages_are_found_without_a_cluster() {
    let fake = FakeServer::new();
    let page = fake.run("runbook EkidenNodeLost").await;
    assert!(page.starts_with("-- stdout\n# EkidenNodeLost\n") && page.ends_with("-- exit 0\n"), "{page}");
    assert_eq!(fake.run("runbook node-lost").await, page);
    assert!(fake.run("runbook nodelost -o json").await.contains("\"alert\": \"EkidenNodeLost\""));
    check(
        &fake.run("runbook unknown").await,
        "
-- stderr
error: no runbook for `unknown`
  hint: list the runbooks with `ekiden cluster runbook`
-- exit 66
",
    );
    assert!(fake.requests().is_empty());
}

/// Returns a runbook's `ekiden` command lines, from code blocks and inline code.
fn commands(page: &str) -> impl Iterator<Item = String> {
    let of_lines = page.lines().filter(|it| it.starts_with("ekiden "));
    let quoted = page.lines().filter(|it| !it.starts_with("```")).flat_map(|it| it.split('`').skip(1).step_by(2));
    let all = of_lines.chain(quoted.filter(|it| it.starts_with("ekiden ")));
    all.map(|it| it.split(" #").next().unwrap_or_default().trim().to_owned())
}

#[tokio::test]
async fn runbook_commands_parse() {
    let grammar = ctl::client_cli("ekiden");
    let names: BTreeSet<String> = listed().await.into_iter().collect();
    let (mut n_commands, mut n_links) = (0, 0);
    for name in &names {
        let page = FakeServer::new().run(&format!("runbook {name}")).await;
        for line in commands(&page) {
            let words: Vec<&str> = line.split_whitespace().map(|it| it.trim_matches('\'')).collect();
            let parsed = grammar.clone().try_get_matches_from(&words);
            assert!(parsed.is_ok(), "{name}: `{line}`: {}", parsed.unwrap_err());
            if let ["ekiden", "cluster", "runbook", target, ..] | ["ekiden", "runbook", target, ..] = words[..] {
                assert!(names.contains(target), "{name}: `{line}` names an unknown runbook");
                n_links += 1;
            }
            n_commands += 1;
        }
    }
    assert!(n_commands > 50, "{n_commands}");
    assert!(n_links > 5, "found only {n_links} links between runbooks");
}
