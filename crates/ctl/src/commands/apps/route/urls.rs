//! Looks up the URLs that other commands print.

use crate::client::remote::Request;
use crate::client::session::Session;
use crate::output::table::Tone;
use std::collections::BTreeSet;
use wire::v3::{Route, RouteList};

/// With more paths than this, one request for all routes is shorter than a list of them.
const FILTERS_MAX: usize = 20;

/// Further warnings are only counted.
const WARNINGS_MAX: usize = 10;

/// Prints why URLs do not work. Returns whether there were any.
pub(crate) fn warn(session: &mut Session<'_>, routes: &[Route]) -> bool {
    // Many routes can have the same cause, such as the only edge awaiting approval.
    let (mut causes, mut n_more) = (BTreeSet::new(), 0);
    for (url, warning) in routes.iter().filter_map(|it| Some((&it.url, it.warning.as_ref()?))) {
        if causes.len() < WARNINGS_MAX && causes.insert(warning) {
            session.note_toned("warning: ", Tone::Busy, &format!("{url}: {warning}"));
        } else {
            n_more += 1;
        }
    }
    if n_more > 0 {
        let text = format!("{n_more} more of the URLs may not work; `ekiden route list -o json` shows why");
        session.note_toned("warning: ", Tone::Busy, &text);
    }
    !causes.is_empty()
}

/// Warns about the options that routes had `before` a change, but not `after` it. That includes the options of a
/// removed route, whose requests another route may now admit.
pub(crate) fn warn_of_lost_options(session: &mut Session<'_>, before: &[Route], after: &[Route]) {
    // Either nothing is reachable any more, or the lookup failed.
    if after.is_empty() {
        return;
    }
    for old in before {
        let is_kept = |option: &String| after.iter().any(|new| new.name == old.name && new.options.contains(option));
        let lost: Vec<&str> = old.options.iter().filter(|it| !is_kept(it)).map(String::as_str).collect();
        if !lost.is_empty() {
            let text = format!("{} no longer has these options: {}", old.url, lost.join(", "));
            session.note_toned("warning: ", Tone::Busy, &text);
        }
    }
}

/// Returns a route's options in parentheses after a space, or nothing.
pub(crate) fn options(route: &Route) -> String {
    if route.options.is_empty() { String::new() } else { format!(" ({})", route.options.join(", ")) }
}

/// Says how to trust the certificates that `ekiden dev` issues, if a route has one.
pub(crate) fn note_local_ca(session: &mut Session<'_>, routes: &[Route]) {
    let is_local = |route: &Route| route.host.as_ref().is_some_and(|host| host.ends_with(".localhost"));
    if routes.iter().any(|route| route.tls == "auto" && route.warning.is_none() && is_local(route)) {
        session.note("the certificate is from a local CA: trust local-ca/ca.pem in the data directory of `ekiden dev`");
    }
}

/// Returns the routes of these apps or groups. Errors give none: older servers have no routes, and the caller's output
/// is useful without them.
pub(crate) async fn of(session: &Session<'_>, paths: &[impl AsRef<str>]) -> Vec<Route> {
    fetch(session, paths).await.unwrap_or_default()
}

/// Returns the routes of these apps or groups.
pub(crate) async fn fetch(session: &Session<'_>, paths: &[impl AsRef<str>]) -> crate::error::Result<Vec<Route>> {
    if paths.is_empty() {
        return Ok(Vec::new());
    }
    let filters = paths.iter().filter(|_| paths.len() <= FILTERS_MAX);
    let request = filters.fold(Request::get("/v3/routes"), |request, it| request.with("app", it.as_ref()));
    let mut routes = session.request::<RouteList>(request).await?.0.routes;
    let covers = |path: &str, app: &str| {
        app.strip_prefix(path.trim_end_matches('/')).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    // Without an edge, a port has no address.
    routes.retain(|route| paths.iter().any(|it| covers(it.as_ref(), &route.app)) && !route.url.contains("://*:"));
    Ok(routes)
}
