//! The route table and the router.
//!
//! App IDs contain slashes, so a general-purpose router does not fit. `{id}`, `{group}` and `{page}` match any number
//! of segments, and the rest of the route is matched from the end.

use crate::transport::error::{Error, Missing};
use http::Method;
use std::sync::LazyLock;

/// One route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Route {
    /// The method in upper case. `GET` routes also serve `HEAD`.
    pub method: &'static str,
    /// The path template. `{id}`, `{group}` and `{page}` match one or more segments; other parameters match exactly
    /// one.
    pub path: &'static str,
    /// The endpoint that handles the route.
    pub endpoint: Endpoint,
}

/// An API operation. Variant names are published as OpenAPI operation IDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the route table documents each variant")]
pub enum Endpoint {
    AppCreate,
    AppDelete,
    AppExplain,
    AppGet,
    AppList,
    AppListBelow,
    AppPatch,
    AppPatchMany,
    AppPut,
    AppPutMany,
    AppRestart,
    AppSummary,
    AppSummaryList,
    AppRollBack,
    AppTaskDelete,
    AppTaskList,
    AppTaskListBelow,
    AppTasksDelete,
    AppVersionGet,
    AppVersionHistory,
    AppVersionList,
    Audit,
    BreakerForce,
    Deploy,
    DeploymentCancel,
    DeploymentContinue,
    DeploymentEnd,
    DeploymentEvents,
    DeploymentExplain,
    DeploymentGet,
    DeploymentHistory,
    DeploymentList,
    DeploymentPause,
    DeploymentRollback,
    EnvironmentGet,
    EnvironmentList,
    EnvironmentPut,
    EnvironmentRemove,
    Flow,
    ErrorPage,
    Events,
    Happenings,
    Help,
    GroupApps,
    GroupCreate,
    GroupDelete,
    GroupGet,
    GroupPatch,
    GroupPut,
    GroupRestore,
    GroupVersionGet,
    GroupVersionList,
    ImportCancel,
    ImportGet,
    ImportStart,
    Info,
    InstanceExec,
    InstanceExplain,
    Leader,
    LeaderAbdicate,
    LockAdd,
    LockDelete,
    LockGet,
    LockList,
    Logs,
    LoggingGet,
    LoggingSet,
    LoginBegin,
    LoginFinish,
    LoginOfDevice,
    LoginLook,
    MemberList,
    MemberRemove,
    Metrics,
    MetricsText,
    NodeClose,
    NodeDelete,
    NodeDrain,
    NodeExplain,
    NodeGet,
    NodeList,
    NodeOpen,
    OpenApi,
    OrphanAdopt,
    OrphanAdoptPlan,
    OrphanDelete,
    OrphanList,
    Ping,
    Ready,
    RebalanceBegin,
    RebalanceEnd,
    RebalancePlan,
    Plan,
    PluginList,
    PodCreate,
    PodDelete,
    PodGet,
    PodInstanceDelete,
    PodInstancesDelete,
    PodList,
    PodPut,
    PodStatus,
    PodStatusList,
    PodVersionGet,
    PodVersionList,
    PolicyGet,
    PolicyList,
    PolicyRemove,
    PolicySet,
    QueueDelayDelete,
    QueueList,
    DataList,
    PerfReportAdd,
    PerfReportList,
    DataRemove,
    DataTake,
    ReleaseGet,
    ReleaseList,
    ReleasePut,
    Root,
    SecretGet,
    SecretList,
    SecretRemove,
    SecretSet,
    SchemaApp,
    SchemaGroup,
    SessionBegin,
    SessionEnd,
    SessionGet,
    SnapshotGet,
    Stats,
    Stream,
    SubscriptionAdd,
    SubscriptionList,
    SubscriptionRemove,
    TaskList,
    TasksDelete,
    TokenAdd,
    TokenList,
    TokenRevoke,
    UiAsset,
    UiPage,
    VolumeList,
    VolumeRemove,
    VolumeRestore,
}

const fn route(method: &'static str, path: &'static str, endpoint: Endpoint) -> Route {
    Route { method, path, endpoint }
}

/// All routes. The first that matches the path and the method is used.
pub const ROUTES: &[Route] = &[
    route("GET", "/", Endpoint::Root),
    route("GET", "/ui", Endpoint::UiPage),
    route("GET", "/ui/assets/{asset}", Endpoint::UiAsset),
    route("GET", "/ui/{page}", Endpoint::UiPage),
    route("GET", "/help", Endpoint::Help),
    route("GET", "/ping", Endpoint::Ping),
    route("GET", "/ready", Endpoint::Ready),
    route("GET", "/metrics", Endpoint::Metrics),
    route("GET", "/metrics/prometheus", Endpoint::MetricsText),
    route("GET", "/logging", Endpoint::LoggingGet),
    route("POST", "/logging", Endpoint::LoggingSet),
    route("GET", "/v2/apps", Endpoint::AppList),
    route("POST", "/v2/apps", Endpoint::AppCreate),
    route("PUT", "/v2/apps", Endpoint::AppPutMany),
    route("PATCH", "/v2/apps", Endpoint::AppPatchMany),
    route("GET", "/v2/apps/*", Endpoint::AppListBelow),
    route("GET", "/v2/apps/{group}/*", Endpoint::AppListBelow),
    route("GET", "/v2/apps/*/tasks", Endpoint::AppTaskListBelow),
    route("GET", "/v2/apps/{group}/*/tasks", Endpoint::AppTaskListBelow),
    route("POST", "/v2/apps/{id}/restart", Endpoint::AppRestart),
    route("GET", "/v2/apps/{id}/versions", Endpoint::AppVersionList),
    route("GET", "/v2/apps/{id}/versions/{version}", Endpoint::AppVersionGet),
    route("GET", "/v2/apps/{id}/tasks", Endpoint::AppTaskList),
    route("DELETE", "/v2/apps/{id}/tasks", Endpoint::AppTasksDelete),
    route("DELETE", "/v2/apps/{id}/tasks/{task}", Endpoint::AppTaskDelete),
    route("GET", "/v2/apps/{id}", Endpoint::AppGet),
    route("PUT", "/v2/apps/{id}", Endpoint::AppPut),
    route("PATCH", "/v2/apps/{id}", Endpoint::AppPatch),
    route("DELETE", "/v2/apps/{id}", Endpoint::AppDelete),
    route("GET", "/v2/groups", Endpoint::GroupGet),
    route("POST", "/v2/groups", Endpoint::GroupCreate),
    route("PUT", "/v2/groups", Endpoint::GroupPut),
    route("PATCH", "/v2/groups", Endpoint::GroupPatch),
    route("DELETE", "/v2/groups", Endpoint::GroupDelete),
    route("GET", "/v2/groups/apps", Endpoint::GroupApps),
    route("GET", "/v2/groups/versions", Endpoint::GroupVersionList),
    route("GET", "/v2/groups/versions/{version}", Endpoint::GroupVersionGet),
    route("PUT", "/v2/groups/versions/{version}", Endpoint::GroupRestore),
    route("GET", "/v2/groups/{id}/apps", Endpoint::GroupApps),
    route("GET", "/v2/groups/{id}/versions", Endpoint::GroupVersionList),
    route("GET", "/v2/groups/{id}/versions/{version}", Endpoint::GroupVersionGet),
    route("PUT", "/v2/groups/{id}/versions/{version}", Endpoint::GroupRestore),
    route("GET", "/v2/groups/{id}", Endpoint::GroupGet),
    route("POST", "/v2/groups/{id}", Endpoint::GroupCreate),
    route("PUT", "/v2/groups/{id}", Endpoint::GroupPut),
    route("PATCH", "/v2/groups/{id}", Endpoint::GroupPatch),
    route("DELETE", "/v2/groups/{id}", Endpoint::GroupDelete),
    route("GET", "/v2/tasks", Endpoint::TaskList),
    route("POST", "/v2/tasks/delete", Endpoint::TasksDelete),
    route("GET", "/v2/deployments", Endpoint::DeploymentList),
    route("DELETE", "/v2/deployments/{deployment}", Endpoint::DeploymentCancel),
    route("GET", "/v2/pods", Endpoint::PodList),
    route("POST", "/v2/pods", Endpoint::PodCreate),
    route("GET", "/v2/pods::status", Endpoint::PodStatusList),
    route("GET", "/v2/pods/{id}::status", Endpoint::PodStatus),
    route("GET", "/v2/pods/{id}::versions", Endpoint::PodVersionList),
    route("GET", "/v2/pods/{id}::versions/{version}", Endpoint::PodVersionGet),
    route("DELETE", "/v2/pods/{id}::instances", Endpoint::PodInstancesDelete),
    route("DELETE", "/v2/pods/{id}::instances/{instance}", Endpoint::PodInstanceDelete),
    route("GET", "/v2/pods/{id}", Endpoint::PodGet),
    route("PUT", "/v2/pods/{id}", Endpoint::PodPut),
    route("DELETE", "/v2/pods/{id}", Endpoint::PodDelete),
    route("GET", "/v2/queue", Endpoint::QueueList),
    route("DELETE", "/v2/queue/{id}/delay", Endpoint::QueueDelayDelete),
    route("GET", "/v2/events", Endpoint::Events),
    route("GET", "/v2/eventSubscriptions", Endpoint::SubscriptionList),
    route("POST", "/v2/eventSubscriptions", Endpoint::SubscriptionAdd),
    route("DELETE", "/v2/eventSubscriptions", Endpoint::SubscriptionRemove),
    route("GET", "/v2/info", Endpoint::Info),
    route("GET", "/v2/leader", Endpoint::Leader),
    route("DELETE", "/v2/leader", Endpoint::LeaderAbdicate),
    route("GET", "/v2/plugins", Endpoint::PluginList),
    route("GET", "/v2/schemas/app", Endpoint::SchemaApp),
    route("GET", "/v2/schemas/group", Endpoint::SchemaGroup),
    route("GET", "/v3/openapi.json", Endpoint::OpenApi),
    route("GET", "/v3/errors/{code}", Endpoint::ErrorPage),
    route("GET", "/v3/events", Endpoint::Happenings),
    route("GET", "/v3/stream", Endpoint::Stream),
    route("GET", "/v3/members", Endpoint::MemberList),
    route("DELETE", "/v3/members/{member}", Endpoint::MemberRemove),
    route("GET", "/v3/nodes", Endpoint::NodeList),
    route("GET", "/v3/nodes/{node}", Endpoint::NodeGet),
    route("DELETE", "/v3/nodes/{node}", Endpoint::NodeDelete),
    route("PUT", "/v3/nodes/{node}/cordon", Endpoint::NodeClose),
    route("DELETE", "/v3/nodes/{node}/cordon", Endpoint::NodeOpen),
    route("GET", "/v3/nodes/{node}/drain", Endpoint::NodeDrain),
    route("GET", "/v3/rebalance", Endpoint::RebalancePlan),
    route("POST", "/v3/rebalance", Endpoint::RebalanceBegin),
    route("DELETE", "/v3/rebalance", Endpoint::RebalanceEnd),
    route("POST", "/v3/breaker/force", Endpoint::BreakerForce),
    route("GET", "/v3/orphans", Endpoint::OrphanList),
    route("GET", "/v3/orphans/adoption", Endpoint::OrphanAdoptPlan),
    route("POST", "/v3/orphans/adoption", Endpoint::OrphanAdopt),
    route("DELETE", "/v3/orphans/{orphan}", Endpoint::OrphanDelete),
    route("GET", "/v3/deployments", Endpoint::DeploymentHistory),
    route("GET", "/v3/deployments/{deployment}", Endpoint::DeploymentGet),
    route("GET", "/v3/deployments/{deployment}/explain", Endpoint::DeploymentExplain),
    route("GET", "/v3/instances/{instance}/exec", Endpoint::InstanceExec),
    route("GET", "/v3/instances/{instance}/explain", Endpoint::InstanceExplain),
    route("GET", "/v3/nodes/{node}/explain", Endpoint::NodeExplain),
    route("GET", "/v3/apps", Endpoint::AppSummaryList),
    route("GET", "/v3/deployments/{deployment}/events", Endpoint::DeploymentEvents),
    route("POST", "/v3/deployments/{deployment}/pause", Endpoint::DeploymentPause),
    route("POST", "/v3/deployments/{deployment}/continue", Endpoint::DeploymentContinue),
    route("POST", "/v3/deployments/{deployment}/cancel", Endpoint::DeploymentEnd),
    route("POST", "/v3/deployments/{deployment}/rollback", Endpoint::DeploymentRollback),
    route("POST", "/v3/deploy", Endpoint::Deploy),
    route("POST", "/v3/plan", Endpoint::Plan),
    route("GET", "/v3/apps/{id}/versions", Endpoint::AppVersionHistory),
    route("GET", "/v3/apps/{id}/explain", Endpoint::AppExplain),
    route("GET", "/v3/apps/{id}", Endpoint::AppSummary),
    route("POST", "/v3/apps/{id}/rollback", Endpoint::AppRollBack),
    route("GET", "/v3/session", Endpoint::SessionGet),
    route("POST", "/v3/session", Endpoint::SessionBegin),
    route("DELETE", "/v3/session", Endpoint::SessionEnd),
    route("POST", "/v3/login", Endpoint::LoginBegin),
    route("POST", "/v3/login/code", Endpoint::LoginFinish),
    route("POST", "/v3/login/device", Endpoint::LoginOfDevice),
    route("POST", "/v3/login/device/look", Endpoint::LoginLook),
    route("GET", "/v3/audit", Endpoint::Audit),
    route("GET", "/v3/snapshot", Endpoint::SnapshotGet),
    route("GET", "/v3/tokens", Endpoint::TokenList),
    route("POST", "/v3/tokens", Endpoint::TokenAdd),
    route("DELETE", "/v3/tokens/{owner}", Endpoint::TokenRevoke),
    route("GET", "/v3/secrets", Endpoint::SecretList),
    route("GET", "/v3/secrets/{id}", Endpoint::SecretGet),
    route("PUT", "/v3/secrets/{id}", Endpoint::SecretSet),
    route("DELETE", "/v3/secrets/{id}", Endpoint::SecretRemove),
    route("GET", "/v3/policies", Endpoint::PolicyList),
    route("PUT", "/v3/policies", Endpoint::PolicySet),
    route("DELETE", "/v3/policies", Endpoint::PolicyRemove),
    route("GET", "/v3/policies/{id}", Endpoint::PolicyGet),
    route("PUT", "/v3/policies/{id}", Endpoint::PolicySet),
    route("DELETE", "/v3/policies/{id}", Endpoint::PolicyRemove),
    route("GET", "/v3/environments", Endpoint::EnvironmentList),
    route("GET", "/v3/environments/{id}", Endpoint::EnvironmentGet),
    route("PUT", "/v3/environments/{id}", Endpoint::EnvironmentPut),
    route("DELETE", "/v3/environments/{id}", Endpoint::EnvironmentRemove),
    route("GET", "/v3/perf", Endpoint::PerfReportList),
    route("POST", "/v3/perf/{id}", Endpoint::PerfReportAdd),
    route("GET", "/v3/data", Endpoint::DataList),
    route("POST", "/v3/data", Endpoint::DataTake),
    route("DELETE", "/v3/data/{id}", Endpoint::DataRemove),
    route("GET", "/v3/imports/{id}", Endpoint::ImportGet),
    route("POST", "/v3/imports/{id}", Endpoint::ImportStart),
    route("DELETE", "/v3/imports/{id}", Endpoint::ImportCancel),
    route("GET", "/v3/volumes", Endpoint::VolumeList),
    route("POST", "/v3/volumes/restore", Endpoint::VolumeRestore),
    route("DELETE", "/v3/volumes/{volume}", Endpoint::VolumeRemove),
    route("GET", "/v3/releases", Endpoint::ReleaseList),
    route("GET", "/v3/releases/{id}", Endpoint::ReleaseGet),
    route("PUT", "/v3/releases/{id}", Endpoint::ReleasePut),
    route("GET", "/v3/flow", Endpoint::Flow),
    route("GET", "/v3/locks", Endpoint::LockList),
    route("POST", "/v3/locks", Endpoint::LockAdd),
    route("GET", "/v3/locks/{lock}", Endpoint::LockGet),
    route("DELETE", "/v3/locks/{lock}", Endpoint::LockDelete),
    route("GET", "/v3/logs", Endpoint::Logs),
    route("GET", "/v3/stats", Endpoint::Stats),
];

/// Returns whether a path belongs to the native `/v3` API.
pub(crate) fn is_own(path: &str) -> bool {
    path.trim_start_matches('/').split('/').next() == Some("v3")
}

/// Path parameters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Params {
    /// The value of `{id}`, `{group}` or `{page}`. Empty if the route has none.
    pub path: String,
    /// The value of the single-segment parameter. Empty if the route has none.
    pub name: String,
}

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
        return segments.iter().flat_map(|it| part(it)).collect();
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

fn part(segment: &str) -> impl Iterator<Item = &str> {
    let at = segment.find("::").unwrap_or(segment.len());
    [&segment[..at], &segment[at..]].into_iter().filter(|it| !it.is_empty())
}

/// The parsed paths of [`ROUTES`].
static TEMPLATES: LazyLock<Vec<Template>> = LazyLock::new(|| ROUTES.iter().map(|it| Template::of(it.path)).collect());

/// A parsed path template.
struct Template {
    parts: Vec<&'static str>,
    /// Index of the multi-segment parameter.
    greedy: Option<usize>,
}

impl Template {
    fn of(path: &'static str) -> Self {
        let parts: Vec<_> = path.split('/').filter(|it| !it.is_empty()).flat_map(part).collect();
        let greedy = parts.iter().position(|it| matches!(*it, "{id}" | "{group}" | "{page}"));
        Self { parts, greedy }
    }

    /// Returns the parameters if the path matches.
    fn matches(&self, path: &[&str]) -> Option<Params> {
        let Some(greedy) = self.greedy else {
            let fits = self.parts.len() == path.len();
            return Some(Params { path: String::new(), name: name_in(&self.parts, path).filter(|_| fits)? });
        };
        let (before, after) = (&self.parts[..greedy], &self.parts[greedy + 1..]);
        let end = path.len().checked_sub(after.len()).filter(|it| *it > greedy)?;
        let names = [name_in(before, &path[..greedy])?, name_in(after, &path[end..])?];
        Some(Params { path: path[greedy..end].join("/"), name: names.concat() })
    }
}

/// Matches literal parts and returns the parameter's value (empty if there is none), or `None` on a mismatch.
fn name_in(parts: &[&str], path: &[&str]) -> Option<String> {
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
            Ok((route, params)) => Ok((route.endpoint, params.path, params.name)),
            Err(error) => Err(error.answer().0.as_u16()),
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
