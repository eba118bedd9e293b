//! The routes for conversions. They change nothing, and any server handles them.

use super::handlers;
use crate::route::operation::{Operation, endpoint_spec};
use crate::route::{Access, Action, Endpoint, Route};
use ::cluster::Role;
use schemars::JsonSchema;
use wire::schemas::Schema;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[
    APP_FILE.at("POST", "/v3/convert/app-file"),
    RELEASE.at("POST", "/v3/convert/release"),
    DEFINITION.at("POST", "/v3/convert/definition"),
    COMPOSE.at("POST", "/v3/convert/compose"),
    COMMAND.at("POST", "/v3/convert/command"),
];

const APP_FILE: Action = Action {
    endpoint: Endpoint::ConvertAppFile,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(async { handlers::app_file(api, request) }),
    describe: || {
        conversion::<v3::AppFileRequest, v3::Expansion>(
            "Converts an app file to a deploy request",
            "The request, or the errors in the file.",
        )
    },
};

const RELEASE: Action = Action {
    endpoint: Endpoint::ConvertRelease,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(async { handlers::release(api, request) }),
    describe: || {
        conversion::<v3::PromotionRequest, v3::Expansion>(
            "Converts a release to the deploy request for an environment",
            "The request, or the errors in the release.",
        )
    },
};

const DEFINITION: Action = Action {
    endpoint: Endpoint::ConvertDefinition,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(async { handlers::definition(api, request) }),
    describe: || {
        conversion::<v3::SingleDefinition, v3::GeneratedAppFile>(
            "Converts an app definition to an app file",
            "The app file.",
        )
    },
};

const COMPOSE: Action = Action {
    endpoint: Endpoint::ConvertCompose,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(async { handlers::compose(api, request) }),
    describe: || {
        conversion::<v3::ComposeRequest, v3::GeneratedAppFile>(
            "Converts a Compose file to an app file",
            "The app file, or the errors in the Compose file.",
        )
    },
};

const COMMAND: Action = Action {
    endpoint: Endpoint::ConvertCommand,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(async { handlers::command(api, request) }),
    describe: || {
        conversion::<v3::CommandRequest, v3::SingleDefinition>(
            "Converts an app definition to a job that runs a one-off command",
            "The job.",
        )
    },
};

fn conversion<Input: JsonSchema, Output: JsonSchema>(summary: &'static str, result: &'static str) -> Operation {
    endpoint_spec(summary)
        .local()
        .request_body(Schema::of::<Input>())
        .responses(200, result, Schema::of::<Output>())
        .errors(&[404, 503])
}
