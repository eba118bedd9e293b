//! The route table and the router.
//!
//! App IDs contain slashes, so a general-purpose router does not fit. `{id}`, `{group}` and `{page}` match any number
//! of segments, and the rest of the route is matched from the end.

use super::{about, about_routes, openapi};
use crate::route::operation::endpoint_spec;
use crate::route::{Access, Action, Endpoint, Route};
use crate::transport::error::{Error, Missing};
use crate::transport::request::Params;
use crate::{
    apps, auth, certificates, conversions, delivery, deployments, ingress, nodes, observability, secrets, servers,
    storage,
};
use http::Method;
use std::sync::LazyLock;
use wire::schemas::Schema;

/// Every route. The first one that matches the path and the method wins, so order matters within a feature.
pub static ROUTES: LazyLock<Vec<Route>> = LazyLock::new(|| {
    [
        auth::routes::PAGES,
        about_routes::ROUTES,
        &[HELP.at("GET", "/help"), OPEN_API.at("GET", "/v3/openapi.json")],
        apps::routes::ROUTES,
        deployments::routes::ROUTES,
        ingress::routes::ROUTES,
        nodes::routes::ROUTES,
        servers::routes::ROUTES,
        delivery::routes::ROUTES,
        conversions::routes::ROUTES,
        storage::routes::ROUTES,
        crate::operations::routes::ROUTES,
        crate::uploads::routes::ROUTES,
        certificates::routes::ROUTES,
        secrets::routes::ROUTES,
        observability::routes::ROUTES,
        crate::problem_list::routes::ROUTES,
        crate::cost::routes::ROUTES,
        auth::routes::ROUTES,
    ]
    .concat()
});

/// The OpenAPI document, as JSON.
pub(crate) static OPENAPI_DOCUMENT: LazyLock<String> = LazyLock::new(|| openapi::document(&ROUTES).to_string());

static HELP_PAGE: LazyLock<String> = LazyLock::new(|| openapi::help(&ROUTES));

const HELP: Action = Action {
    endpoint: Endpoint::Help,
    access: Access::Public,
    handler: |_, _| Box::pin(async { Ok(about::help(&HELP_PAGE)) }),
    describe: || {
        endpoint_spec("Shows this list").local().response_with_content(
            200,
            "An HTML page.",
            &[("text/html", Schema::Text)],
        )
    },
};

const OPEN_API: Action = Action {
    endpoint: Endpoint::OpenApi,
    access: Access::Public,
    handler: |_, _| Box::pin(async { Ok(about::openapi(&OPENAPI_DOCUMENT)) }),
    describe: || endpoint_spec("Returns the OpenAPI document").local().responses(200, "OpenAPI 3.", Schema::Object),
};

/// Finds the route for a request.
///
/// # Errors
///
/// Fails if no route matches the path, or none matches the method.
pub fn find(method: &Method, segments: &[String]) -> Result<(&'static Route, Params), Error> {
    let method = if method == Method::HEAD { "GET" } else { method.as_str() };
    let parts = parts(segments);
    let templates = ROUTES.iter().zip(&*TEMPLATES);
    let matching = templates.filter_map(|(route, template)| Some((route, template.matches(&parts)?)));
    let mut allow = Vec::new();
    for (route, params) in matching {
        if route.method == method {
            return Ok((route, params));
        }
        if !allow.contains(&route.method) {
            allow.push(route.method);
        }
    }
    if allow.is_empty() {
        return Err(Error::NotFound(Missing::Route, format!("URI not found: /{}", segments.join("/"))));
    }
    Err(Error::Method { allow: allow.join(", ") })
}

/// Splits off pod sub-resources, which follow `::` (`a/b::status` becomes `a`, `b` and `::status`); IDs cannot contain
/// colons. Also splits off a group's trailing `*`, which clients may encode as part of the ID.
fn parts(segments: &[String]) -> Vec<&str> {
    let is_pods = |it: &String| it == "pods" || it.starts_with("pods::");
    if segments.get(1).is_some_and(is_pods) {
        return segments.iter().flat_map(|it| split_subresource(it)).collect();
    }
    let mut parts = Vec::with_capacity(segments.len() + 1);
    for segment in segments {
        match segment.strip_suffix("/*") {
            Some(group) => parts.extend([group, "*"]),
            None => parts.push(segment),
        }
    }
    parts
}

fn split_subresource(segment: &str) -> impl Iterator<Item = &str> {
    let at = segment.find("::").unwrap_or(segment.len());
    [&segment[..at], &segment[at..]].into_iter().filter(|it| !it.is_empty())
}

/// The parsed paths of [`ROUTES`].
static TEMPLATES: LazyLock<Vec<Template>> =
    LazyLock::new(|| ROUTES.iter().map(|it| Template::parse(it.path)).collect());

/// A parsed path template.
struct Template {
    parts: Vec<&'static str>,
    /// Index of the multi-segment parameter.
    greedy: Option<usize>,
}

impl Template {
    fn parse(path: &'static str) -> Self {
        let parts: Vec<_> = path.split('/').filter(|it| !it.is_empty()).flat_map(split_subresource).collect();
        let greedy = parts.iter().position(|it| matches!(*it, "{id}" | "{group}" | "{page}"));
        Self { parts, greedy }
    }

    /// Returns the parameters if the path matches.
    fn matches(&self, path: &[&str]) -> Option<Params> {
        let Some(greedy) = self.greedy else {
            let fits = self.parts.len() == path.len();
            return Some(Params { path: String::new(), name: match_parts(&self.parts, path).filter(|_| fits)? });
        };
        let (before, after) = (&self.parts[..greedy], &self.parts[greedy + 1..]);
        let end = path.len().checked_sub(after.len()).filter(|it| *it > greedy)?;
        let names = [match_parts(before, &path[..greedy])?, match_parts(after, &path[end..])?];
        Some(Params { path: path[greedy..end].join("/"), name: names.concat() })
    }
}

/// Matches literal parts and returns the parameter's value (empty if there is none), or `None` on a mismatch.
fn match_parts(parts: &[&str], path: &[&str]) -> Option<String> {
    let mut name = "";
    let fits = parts.iter().zip(path).all(|(part, it)| {
        if part.starts_with('{') {
            name = it;
            return true;
        }
        part == it
    });
    fits.then(|| name.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn endpoint(method: &str, path: &str) -> Result<(Endpoint, String, String), u16> {
        let segments = crate::transport::request::segments(path).unwrap();
        match find(&method.parse().unwrap(), &segments) {
            Ok((route, params)) => Ok((route.action.endpoint, params.path, params.name)),
            Err(error) => Err(error.status_and_body().0.as_u16()),
        }
    }

    #[test]
    fn suffixes_are_recognised_from_the_end() {
        let found = |endpoint, path: &str, name: &str| Ok((endpoint, path.to_owned(), name.to_owned()));
        for (method, path, expect) in [
            ("GET", "/v2/apps", found(Endpoint::AppList, "", "")),
            ("HEAD", "/v2/apps", found(Endpoint::AppList, "", "")),
            ("GET", "/v2/apps/a", found(Endpoint::AppGet, "a", "")),
            ("GET", "/v2/apps/a/b/c", found(Endpoint::AppGet, "a/b/c", "")),
            ("GET", "/v2/apps/a/versions", found(Endpoint::AppVersionList, "a", "")),
            ("GET", "/v2/apps/versions/versions", found(Endpoint::AppVersionList, "versions", "")),
            ("GET", "/v2/apps/a/b/versions/x", found(Endpoint::AppVersionGet, "a/b", "x")),
            ("GET", "/v2/apps/a/tasks", found(Endpoint::AppTaskList, "a", "")),
            ("DELETE", "/v2/apps/a/tasks/t", found(Endpoint::AppTaskDelete, "a", "t")),
            ("GET", "/v2/apps/a/tasks/t", found(Endpoint::AppGet, "a/tasks/t", "")),
            ("POST", "/v2/apps/a/b/restart", found(Endpoint::AppRestart, "a/b", "")),
            ("GET", "/v2/apps/%2Fa%2Fb", found(Endpoint::AppGet, "a/b", "")),
            ("GET", "/v2/apps/%2Fa%2Fb/versions", found(Endpoint::AppVersionList, "a/b", "")),
            ("GET", "/v2/apps/a%2Fversions", found(Endpoint::AppGet, "a/versions", "")),
            ("DELETE", "/v2/apps/a%2Ftasks", found(Endpoint::AppDelete, "a/tasks", "")),
            ("GET", "/v2/apps/%2Fa%2F*", found(Endpoint::AppListBelow, "a", "")),
            ("GET", "/v2/apps/%2Fa%2F*/tasks", found(Endpoint::AppTaskListBelow, "a", "")),
            ("DELETE", "/v2/queue/%2Fa%2Fb/delay", found(Endpoint::QueueDelayDelete, "a/b", "")),
            ("GET", "/v2/pods/%2Fa%2Fb::status", found(Endpoint::PodStatus, "a/b", "")),
            ("PUT", "/v2/groups/%2Fa%2Fb", found(Endpoint::GroupPut, "a/b", "")),
            ("GET", "/v2/groups/%2F", found(Endpoint::GroupGet, "", "")),
            ("GET", "/v3/apps/%2Fa%2Fb/explain", found(Endpoint::AppExplain, "a/b", "")),
            ("GET", "/v3/apps", found(Endpoint::AppSummaryList, "", "")),
            ("GET", "/v3/apps//a/b", found(Endpoint::AppSummary, "a/b", "")),
            ("GET", "/v3/apps/a%2Fexplain", found(Endpoint::AppSummary, "a/explain", "")),
            ("GET", "/v3/apps/a/b/versions", found(Endpoint::AppVersionHistory, "a/b", "")),
            ("POST", "/v3/deployments/d/pause", found(Endpoint::DeploymentPause, "", "d")),
            ("GET", "/v3/errors/E0142", found(Endpoint::ErrorPage, "", "E0142")),
            ("GET", "/v2%2Fapps", Err(404)),
            ("GET", "/v2/apps/*", found(Endpoint::AppListBelow, "", "")),
            ("GET", "/v2/apps/a/b/*", found(Endpoint::AppListBelow, "a/b", "")),
            ("GET", "/v2/apps/a/*/tasks", found(Endpoint::AppTaskListBelow, "a", "")),
            ("DELETE", "/v2/queue/a/b/delay", found(Endpoint::QueueDelayDelete, "a/b", "")),
            ("DELETE", "/v2/deployments/d", found(Endpoint::DeploymentCancel, "", "d")),
            ("HEAD", "/v2/pods", found(Endpoint::PodList, "", "")),
            ("GET", "/v2/pods::status", found(Endpoint::PodStatusList, "", "")),
            ("GET", "/v2/pods/a/b", found(Endpoint::PodGet, "a/b", "")),
            ("GET", "/v2/pods/a/b::status", found(Endpoint::PodStatus, "a/b", "")),
            ("GET", "/v2/pods/a::versions", found(Endpoint::PodVersionList, "a", "")),
            ("GET", "/v2/pods/a/b::versions/x", found(Endpoint::PodVersionGet, "a/b", "x")),
            ("DELETE", "/v2/pods/a::instances", found(Endpoint::PodInstancesDelete, "a", "")),
            ("DELETE", "/v2/pods/a/b::instances/a.b", found(Endpoint::PodInstanceDelete, "a/b", "a.b")),
            ("PUT", "/v2/pods/status", found(Endpoint::PodPut, "status", "")),
            ("POST", "/v2/pods/a", Err(405)),
            ("POST", "/v2/apps/a", Err(405)),
            ("OPTIONS", "/v2/apps", Err(405)),
            ("GET", "/v2/groups", found(Endpoint::GroupGet, "", "")),
            ("GET", "/v2/groups/a/b", found(Endpoint::GroupGet, "a/b", "")),
            ("GET", "/v2/groups/versions", found(Endpoint::GroupVersionList, "", "")),
            ("GET", "/v2/groups/a/versions/x", found(Endpoint::GroupVersionGet, "a", "x")),
            ("GET", "/v2/groups/a/b/apps", found(Endpoint::GroupApps, "a/b", "")),
            ("DELETE", "/v2/groups/versions", found(Endpoint::GroupDelete, "versions", "")),
            ("GET", "/v2", Err(404)),
            ("GET", "/", found(Endpoint::Root, "", "")),
            ("GET", "/ui/", found(Endpoint::UiPage, "", "")),
            ("GET", "/ui/app/pay/api", found(Endpoint::UiPage, "app/pay/api", "")),
            ("GET", "/ui/assets/a.js", found(Endpoint::UiAsset, "", "a.js")),
            ("POST", "/ui/apps", Err(405)),
            ("GET", "/v2/plugins/x/y", Err(404)),
            ("POST", "/v2/plugins/x", Err(404)),
        ] {
            assert_eq!(endpoint(method, path), expect, "{method} {path}");
        }
    }
}
