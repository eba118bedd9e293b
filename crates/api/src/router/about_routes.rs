//! The routes for the web UI and the API's own documentation.

use super::about;
use crate::route::operation::endpoint_spec;
use crate::route::{Access, Action, Endpoint, Route};
use crate::transport::ui;
use wire::schemas::Schema;

pub(crate) const ROUTES: &[Route] = &[
    ROOT.at("GET", "/"),
    UI_PAGE.at("GET", "/ui"),
    UI_ASSET.at("GET", "/ui/assets/{asset}"),
    UI_PAGE.at("GET", "/ui/{page}"),
    SCHEMA_APP.at("GET", "/v2/schemas/app"),
    SCHEMA_GROUP.at("GET", "/v2/schemas/group"),
    SCHEMA_APP_FILE.at("GET", "/v3/schemas/app-file"),
    ERROR_PAGE.at("GET", "/v3/errors/{code}"),
];

const ROOT: Action = Action {
    endpoint: Endpoint::Root,
    access: Access::Public,
    handler: |api, request| Box::pin(async move { Ok(about::root(api, request)) }),
    describe: || {
        endpoint_spec("Serves the web UI to browsers and redirects other clients to it")
            .local()
            .response_with_content(200, "The page.", &[("text/html", Schema::Text)])
            .empty_response(304, "Not modified.")
            .redirects("Redirect to `/ui/`.")
    },
};

const UI_PAGE: Action = Action {
    endpoint: Endpoint::UiPage,
    access: Access::Public,
    handler: |api, request| Box::pin(async move { Ok(ui::page(api.config.ui, &request.headers)) }),
    describe: || {
        endpoint_spec("Serves the web UI's single-page application")
            .local()
            .response_with_content(200, "The page.", &[("text/html", Schema::Text)])
            .empty_response(304, "Not modified.")
    },
};

const UI_ASSET: Action = Action {
    endpoint: Endpoint::UiAsset,
    access: Access::Public,
    handler: |api, request| Box::pin(async move { ui::asset(api.config.ui, &request.params.name, &request.headers) }),
    describe: || {
        endpoint_spec("Serves a file of the web UI")
            .local()
            .response_with_content(
                200,
                "The file.",
                &[("text/javascript", Schema::Text), ("text/css", Schema::Text), ("image/svg+xml", Schema::Text)],
            )
            .empty_response(304, "Not modified.")
            .errors(&[404])
    },
};

const SCHEMA_APP: Action = Action {
    endpoint: Endpoint::SchemaApp,
    access: Access::Public,
    handler: |_, _| Box::pin(async { Ok(about::app_schema()) }),
    describe: || {
        endpoint_spec("Returns the JSON Schema (draft 4) of an app definition").local().responses(
            200,
            "The schema.",
            Schema::Object,
        )
    },
};

const SCHEMA_GROUP: Action = Action {
    endpoint: Endpoint::SchemaGroup,
    access: Access::Public,
    handler: |_, _| Box::pin(async { Ok(about::group_schema()) }),
    describe: || {
        endpoint_spec("Returns the JSON Schema (draft 4) of a group").local().responses(
            200,
            "The schema.",
            Schema::Object,
        )
    },
};

const SCHEMA_APP_FILE: Action = Action {
    endpoint: Endpoint::SchemaAppFile,
    access: Access::Public,
    handler: |_, _| Box::pin(async { Ok(about::app_file_schema()) }),
    describe: || {
        endpoint_spec("Returns the JSON Schema (draft 7) of an app file").local().responses(
            200,
            "The schema.",
            Schema::Object,
        )
    },
};

const ERROR_PAGE: Action = Action {
    endpoint: Endpoint::ErrorPage,
    access: Access::Public,
    handler: |_, request| Box::pin(async move { about::error_page(request) }),
    describe: || {
        endpoint_spec("Explains an error code and how to fix the error")
            .local()
            .response_with_content(200, "The page, as Markdown.", &[("text/markdown", Schema::Text)])
            .errors(&[404])
    },
};
