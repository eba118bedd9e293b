//! The routes for releases, environments and performance reports.

use super::{environments, perf, releases};
use crate::route::operation::{LOCATION, Parameter, endpoint_spec, text};
use crate::route::{Access, Action, Endpoint, Route};
use ::cluster::Role;
use wire::schemas::Schema;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[
    ENVIRONMENT_LIST.at("GET", "/v3/environments"),
    ENVIRONMENT_GET.at("GET", "/v3/environments/{id}"),
    ENVIRONMENT_PUT.at("PUT", "/v3/environments/{id}"),
    ENVIRONMENT_REMOVE.at("DELETE", "/v3/environments/{id}"),
    PERF_REPORT_LIST.at("GET", "/v3/perf"),
    PERF_REPORT_ADD.at("POST", "/v3/perf/{id}"),
    RELEASE_LIST.at("GET", "/v3/releases"),
    RELEASE_GET.at("GET", "/v3/releases/{id}"),
    RELEASE_PUT.at("PUT", "/v3/releases/{id}"),
    FLOW.at("GET", "/v3/flow"),
];

const PROJECT: Parameter = text("project", "Only releases of this project, such as `/pay`.");
const DAYS: Parameter = text("days", "Length of the reporting period in days. Default: 30.");
const TO: Parameter = text("to", "Only deployments to this environment, such as `production`.");

const ENVIRONMENT_LIST: Action = Action {
    endpoint: Endpoint::EnvironmentList,
    access: Access::InScope(Role::Viewer),
    handler: |api, _| Box::pin(environments::list(api)),
    describe: || {
        endpoint_spec("Lists environments, such as previews: groups that are removed as a unit").responses(
            200,
            "The environments, sorted by path.",
            Schema::of::<v3::EnvironmentList>(),
        )
    },
};

const ENVIRONMENT_GET: Action = Action {
    endpoint: Endpoint::EnvironmentGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(environments::get(api, request)),
    describe: || {
        endpoint_spec("Shows an environment with its apps and their addresses")
            .responses(200, "The environment.", Schema::of::<v3::Environment>())
            .errors(&[404])
    },
};

const ENVIRONMENT_PUT: Action = Action {
    endpoint: Endpoint::EnvironmentPut,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(environments::put(api, request)),
    describe: || {
        endpoint_spec("Creates an environment from copies of a group's apps, updates it, or extends its lifetime")
            .request_body(Schema::of::<v3::EnvironmentRequest>())
            .responses(200, "The environment is updated; no deployment was needed.", Schema::of::<v3::Environment>())
            .accepts_deploy()
            .errors(&[403, 404, 409])
    },
};

const ENVIRONMENT_REMOVE: Action = Action {
    endpoint: Endpoint::EnvironmentRemove,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(environments::remove(api, request)),
    describe: || {
        endpoint_spec("Removes an environment and everything in it")
            .accepts_deploy()
            .empty_response(204, "The environment was empty.")
            .errors(&[404, 409])
    },
};

const PERF_REPORT_LIST: Action = Action {
    endpoint: Endpoint::PerfReportList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(perf::list(api, request)),
    describe: || {
        endpoint_spec("Lists performance comparison reports, newest first")
            .query(&[text("app", "Only reports for this app, such as `/pay/api`.")])
            .responses(200, "The reports.", Schema::of::<v3::PerfReportList>())
            .errors(&[422])
    },
};

const PERF_REPORT_ADD: Action = Action {
    endpoint: Endpoint::PerfReportAdd,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(perf::add(api, request)),
    describe: || {
        endpoint_spec("Stores a performance comparison report for an app")
            .request_body(Schema::of::<v3::PerfReportRequest>())
            .responses(201, "The report is stored.", Schema::of::<v3::PerfReport>())
    },
};

const RELEASE_LIST: Action = Action {
    endpoint: Endpoint::ReleaseList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(releases::list(api, request)),
    describe: || {
        endpoint_spec("Lists releases, newest first")
            .query(&[PROJECT])
            .responses(200, "The releases, without their contents.", Schema::of::<v3::ReleaseList>())
            .errors(&[422])
    },
};

const RELEASE_GET: Action = Action {
    endpoint: Endpoint::ReleaseGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(releases::get(api, request)),
    describe: || {
        endpoint_spec("Shows a release with its notes, app file and images")
            .responses(200, "The release.", Schema::of::<v3::Release>())
            .errors(&[404])
    },
};

const RELEASE_PUT: Action = Action {
    endpoint: Endpoint::ReleasePut,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(releases::put(api, request)),
    describe: || {
        endpoint_spec("Creates a release; each commit has at most one")
            .request_body(Schema::of::<v3::ReleaseRequest>())
            .response_with_headers(201, "The release was created.", Schema::of::<v3::Release>(), &[LOCATION])
            .response_with_headers(200, "The commit's existing release.", Schema::of::<v3::Release>(), &[LOCATION])
            .errors(&[409])
    },
};

const FLOW: Action = Action {
    endpoint: Endpoint::Flow,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(releases::flow(api, request)),
    describe: || {
        endpoint_spec("Shows release lead times, broken down by stage")
            .query(&[DAYS, TO])
            .responses(200, "Statistics over the retained history.", Schema::of::<v3::ReleaseStats>())
            .errors(&[422])
    },
};
