//! The API routes for problems.

use super::handlers;
use crate::route::operation::{endpoint_spec, flag, required, text};
use crate::route::{Access, Action, Endpoint, Route};
use cluster::Role;
use wire::schemas::Schema;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[
    LIST.at("GET", "/v3/problems"),
    MUTE.at("POST", "/v3/problems/mutes"),
    UNMUTE.at("DELETE", "/v3/problems/mutes"),
    RUNBOOK.at("GET", "/v3/problems/runbooks/{problem}"),
];

const LIST: Action = Action {
    endpoint: Endpoint::ProblemList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(handlers::list(api, request)),
    describe: || {
        endpoint_spec("Lists the problems with their effects and fixes, and what could not be checked")
            .query(&[
                text("app", "Leave out the problems that concern only apps outside this path."),
                flag("refresh", "Query the servers and test the stores first. Ignored for a token with a scope."),
            ])
            .responses(200, "The problems, most severe first.", Schema::of::<v3::ProblemList>())
            .errors(&[422])
    },
};

const MUTE: Action = Action {
    endpoint: Endpoint::ProblemMute,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(handlers::mute(api, request)),
    describe: || {
        endpoint_spec("Mutes a problem until a time; a subject without a path needs an operator without a scope")
            .request_body(Schema::of::<v3::MuteRequest>())
            .responses(200, "The mute, which replaces an earlier one.", Schema::of::<v3::ProblemMute>())
            .errors(&[403, 409, 422])
    },
};

const UNMUTE: Action = Action {
    endpoint: Endpoint::ProblemUnmute,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(handlers::unmute(api, request)),
    describe: || {
        endpoint_spec("Ends a mute")
            .query(&[required("code", "The problem's code."), required("subject", "The ID of the problem's subject.")])
            .empty_response(204, "The mute has ended.")
            .errors(&[403, 404, 409, 422])
    },
};

const RUNBOOK: Action = Action {
    endpoint: Endpoint::ProblemRunbook,
    access: Access::Public,
    handler: |_, request| Box::pin(async move { handlers::runbook(request) }),
    describe: || {
        endpoint_spec("Returns the runbook for a kind of problem")
            .local()
            .response_with_content(200, "The runbook, as Markdown.", &[("text/markdown", Schema::Text)])
            .errors(&[404])
    },
};
