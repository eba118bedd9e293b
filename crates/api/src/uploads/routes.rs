//! The routes for uploaded images.

use super::{build, listing, upload};
use crate::route::operation::{endpoint_spec, required, text};
use crate::route::{Access, Action, Endpoint, Route};
use cluster::Role;
use wire::schemas::Schema;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[
    IMAGE_LIST.at("GET", "/v3/images"),
    IMAGE_UPLOAD.at("GET", "/v3/images/upload"),
    INSTANCE_BUILD.at("GET", "/v3/instances/{instance}/build"),
];

const IMAGE_LIST: Action = Action {
    endpoint: Endpoint::ImageList,
    access: Access::InScope(Role::Viewer),
    handler: |api, _| Box::pin(listing::list(api)),
    describe: || {
        endpoint_spec("Lists the uploaded images and the nodes that store them").responses(
            200,
            "The images that the token may use.",
            Schema::of::<v3::ImageList>(),
        )
    },
};

const IMAGE_UPLOAD: Action = Action {
    endpoint: Endpoint::ImageUpload,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(upload::start(api, request)),
    describe: || {
        endpoint_spec("Uploads an image's missing layers over a WebSocket, as `ekiden deploy` does")
            .query(&[required("app", "The ID of the app that the image is for.")])
            .empty_response(101, "The upload starts.")
            .errors(&[403, 409, 422, 426])
    },
};

const INSTANCE_BUILD: Action = Action {
    endpoint: Endpoint::InstanceBuild,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(build::start(api, request)),
    describe: || {
        endpoint_spec("Builds an image in a job over a WebSocket, as `ekiden deploy --build-on node` does")
            .query(&[
                required("app", "The ID of the app that the image is for."),
                text("image", "An image that the Dockerfile reads. Repeat it for each one."),
            ])
            .empty_response(101, "The build starts.")
            .errors(&[403, 404, 409, 422, 426])
    },
};
