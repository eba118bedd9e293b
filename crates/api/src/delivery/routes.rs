//! The routes for releases, environments and performance reports.

use super::{environments, perf, releases};
use crate::route::operation::{LOCATION, Parameter, does, text};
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
    access: Access::Of(Role::Viewer),
    handler: |api, _| Box::pin(environments::list(api)),
    describe: || {
        does("Lists environments, such as previews: groups that are removed as a unit").answers(
            200,
            "The environments, sorted by path.",
            Schema::of::<v3::EnvironmentList>(),
        )
    },
};

const ENVIRONMENT_GET: Action = Action {
    endpoint: Endpoint::EnvironmentGet,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(environments::get(api, request)),
    describe: || {
        does("Shows an environment with its apps and their addresses")
            .answers(200, "The environment.", Schema::of::<v3::Environment>())
            .fails(&[404])
    },
};

const ENVIRONMENT_PUT: Action = Action {
    endpoint: Endpoint::EnvironmentPut,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(environments::put(api, request)),
    describe: || {
        does("Creates an environment from copies of a group's apps, updates it, or extends its lifetime")
            .reads(Schema::of::<v3::EnvironmentRequest>())
            .answers(200, "The environment is updated; no deployment was needed.", Schema::of::<v3::Environment>())
            .accepts_order()
            .fails(&[403, 404, 409])
    },
};

const ENVIRONMENT_REMOVE: Action = Action {
    endpoint: Endpoint::EnvironmentRemove,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(environments::remove(api, request)),
    describe: || {
        does("Removes an environment and everything in it")
            .accepts_order()
            .answers_empty(204, "The environment was empty.")
            .fails(&[404, 409])
    },
};

const PERF_REPORT_LIST: Action = Action {
    endpoint: Endpoint::PerfReportList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(perf::list(api, request)),
    describe: || {
        does("Lists performance comparison reports, newest first")
            .query(&[text("app", "Only reports for this app, such as `/pay/api`.")])
            .answers(200, "The reports.", Schema::of::<v3::PerfReportList>())
            .fails(&[422])
    },
};

const PERF_REPORT_ADD: Action =
    Action {
        endpoint: Endpoint::PerfReportAdd,
        access: Access::Of(Role::Deployer),
        handler: |api, request| Box::pin(perf::add(api, request)),
        describe: || {
            does("Stores a performance comparison report for an app")
                .reads(Schema::of::<v3::PerfReportRequest>())
                .answers(201, "The report is stored.", Schema::of::<v3::PerfReport>())
        },
    };

const RELEASE_LIST: Action = Action {
    endpoint: Endpoint::ReleaseList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(releases::list(api, request)),
    describe: || {
        does("Lists releases, newest first")
            .query(&[PROJECT])
            .answers(200, "The releases, without their contents.", Schema::of::<v3::ReleaseList>())
            .fails(&[422])
    },
};

const RELEASE_GET: Action = Action {
    endpoint: Endpoint::ReleaseGet,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(releases::get(api, request)),
    describe: || {
        does("Shows a release with its notes, app file and images")
            .answers(200, "The release.", Schema::of::<v3::Release>())
            .fails(&[404])
    },
};

const RELEASE_PUT: Action = Action {
    endpoint: Endpoint::ReleasePut,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(releases::put(api, request)),
    describe: || {
        does("Creates a release; each commit has at most one")
            .reads(Schema::of::<v3::ReleaseRequest>())
            .answers_with(201, "The release was created.", Schema::of::<v3::Release>(), &[LOCATION])
            .answers_with(200, "The commit's existing release.", Schema::of::<v3::Release>(), &[LOCATION])
            .fails(&[409])
    },
};

const FLOW: Action = Action {
    endpoint: Endpoint::Flow,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(releases::flow(api, request)),
    describe: || {
        does("Shows release lead times, broken down by stage")
            .query(&[DAYS, TO])
            .answers(200, "Statistics over the retained history.", Schema::of::<v3::Flow>())
            .fails(&[422])
    },
};
