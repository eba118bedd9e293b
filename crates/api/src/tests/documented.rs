//! Checks that the documented routes and limits match the code.

use crate::router::routes::ROUTES;
use std::collections::BTreeSet;
use wire::limits::{ITEMS_MAX, LISTS};

#[test]
fn documented_routes_match_served_routes() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/api-v2.md");
    let text = std::fs::read_to_string(path).unwrap();
    let documented: BTreeSet<(String, String)> = text
        .lines()
        .filter_map(|line| {
            let cell = line.strip_prefix("| `")?;
            let (route, _) = cell.split_once('`')?;
            let (method, path) = route.split_once(' ')?;
            Some((method.to_owned(), path.to_owned()))
        })
        .collect();
    // The `/v3` reference is generated.
    let routes = ROUTES.iter().filter(|route| !route.path.starts_with("/v3/"));
    let served: BTreeSet<(String, String)> = routes.map(|it| (it.method.to_owned(), it.path.to_owned())).collect();
    let missing: Vec<_> = served.difference(&documented).collect();
    let extra: Vec<_> = documented.difference(&served).collect();
    assert!(missing.is_empty() && extra.is_empty(), "not documented: {missing:?}; not served: {extra:?}");
}

#[test]
fn documented_list_limits_match_code() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/api-v2.md");
    let text = std::fs::read_to_string(path).unwrap();
    for (name, max) in LISTS {
        let is_there =
            text.lines().any(|it| it.contains(&format!("`{name}`")) && it.contains(&format!("| {max} items |")));
        assert!(is_there, "{name}: {max}");
    }
    assert!(text.contains(&format!("| {ITEMS_MAX} items |")));
}
