//! The API routes for costs.

use super::reports;
use crate::route::operation::{Parameter, endpoint_spec, text};
use crate::route::{Access, Action, Endpoint, Route};
use ::cluster::Role;
use wire::schemas::Schema;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[COST_GET.at("GET", "/v3/cost"), COST_HISTORY.at("GET", "/v3/cost/history")];

const GROUP: Parameter = text("group", "Only this app, or the apps in this group.");

const COST_GET: Action = Action {
    endpoint: Endpoint::CostGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(reports::current(api, request)),
    describe: || {
        endpoint_spec("Returns the monthly cost of apps and idle capacity, and the state of budgets")
            .query(&[
                GROUP,
                text("by", "What the lines stand for: `app` (the default), `group`, `env` or `label:KEY`."),
            ])
            .responses(200, "The costs.", Schema::of::<v3::CostReport>())
            .errors(&[404, 422])
    },
};

const COST_HISTORY: Action = Action {
    endpoint: Endpoint::CostHistory,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(reports::history(api, request)),
    describe: || {
        endpoint_spec("Returns past costs by day and by month")
            .query(&[GROUP])
            .responses(200, "The history. It includes apps that no longer exist.", Schema::of::<v3::CostHistory>())
            .errors(&[404, 422])
    },
};
