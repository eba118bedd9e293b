//! The routes for operations.

use super::handlers;
use crate::route::operation::{endpoint_spec, flag, text};
use crate::route::{Access, Action, Endpoint, Route};
use cluster::Role;
use wire::schemas::Schema;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[
    LIST.at("GET", "/v3/operations"),
    GET.at("GET", "/v3/operations/{operation}"),
    CANCEL.at("POST", "/v3/operations/{operation}/cancel"),
];

const LIST: Action = Action {
    endpoint: Endpoint::OperationList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(handlers::list(api, request)),
    describe: || {
        endpoint_spec("Lists the long-running changes that are waiting or running")
            .query(&[
                text("app", "Only those that change or claim this app, or an app in this group."),
                text("kind", "Only those of this kind, such as `import`."),
                flag("all", "Include those that have ended."),
                text("limit", "The most ended operations to return, from 1 to 1,000. The default is 100."),
            ])
            .responses(200, "The operations, newest first.", Schema::of::<v3::OperationList>())
            .errors(&[422])
    },
};

const GET: Action = Action {
    endpoint: Endpoint::OperationGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(handlers::get(api, request)),
    describe: || {
        endpoint_spec("Shows an operation")
            .responses(200, "The operation.", Schema::of::<v3::Operation>())
            .errors(&[404])
    },
};

const CANCEL: Action = Action {
    endpoint: Endpoint::OperationCancel,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(handlers::cancel(api, request)),
    describe: || {
        endpoint_spec("Cancels an operation; a drain needs the operator role")
            .responses(200, "The cancelled operation.", Schema::of::<v3::Operation>())
            .errors(&[404, 409])
    },
};
