//! Checks routes and gateways for `ekiden cluster doctor`.

use wire::v3::{Gateway, RouteList};

/// Further problems are only counted.
const LISTED_MAX: usize = 10;

/// Returns each problem with its remedy.
pub(super) fn problems(routes: &RouteList, gateways: &[Gateway]) -> Vec<(String, String)> {
    let mut all = Vec::new();
    for it in gateways {
        let node = &it.node;
        if !it.connected {
            let remedy = format!("start it, or run `ekiden route remove-gateway {node}` if it was uninstalled");
            all.push((format!("the gateway on {node} is not connected"), remedy));
        }
        if it.awaits_approval {
            let remedy = format!("if it should be an edge, run `ekiden route approve-edge {node}` as an admin");
            all.push((format!("the edge on {node} is not approved, so it has no certificates"), remedy));
        }
        let remedy = format!("see the gateway's log on {node}");
        all.extend(it.problems.iter().map(|it| (format!("the gateway on {node}: {it}"), remedy.clone())));
    }
    // Without gateways, marathon-lb itself reads its labels.
    let uses_gateway =
        |app: &str| !gateways.is_empty() || routes.routes.iter().any(|it| it.app == app && it.source == "ingress");
    for it in routes.problems.iter().filter(|it| uses_gateway(&it.app)) {
        all.push((format!("{}: {}", it.app, it.message), format!("run `ekiden route list {}`", it.app)));
    }
    if all.len() > LISTED_MAX {
        let n = all.split_off(LISTED_MAX).len();
        all.push((format!("and {n} more"), "run `ekiden route list`".to_owned()));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::v3::{Route, RouteProblem};

    #[test]
    fn marathon_lb_labels_matter_only_with_gateways() {
        let route = Route { app: "/new".to_owned(), source: "ingress".to_owned(), ..Route::default() };
        let problem = |app: &str| RouteProblem { app: app.to_owned(), message: "not served".to_owned() };
        let routes = RouteList { routes: vec![route], problems: vec![problem("/new"), problem("/old")] };
        let found = |gateways: &[Gateway]| problems(&routes, gateways).into_iter().map(|it| it.0).collect::<Vec<_>>();
        assert_eq!(found(&[]), ["/new: not served"]);
        let stopped = Gateway { node: "n1".to_owned(), ..Gateway::default() };
        assert_eq!(found(&[stopped]), ["the gateway on n1 is not connected", "/new: not served", "/old: not served"]);
    }
}
