//! The routes for volumes and data snapshots.

use super::{data, imports, volumes};
use crate::route::operation::{does, required, text};
use crate::route::{Access, Action, Endpoint, Route};
use ::cluster::Role;
use wire::schemas::Schema;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[
    DATA_LIST.at("GET", "/v3/data"),
    DATA_TAKE.at("POST", "/v3/data"),
    DATA_REMOVE.at("DELETE", "/v3/data/{id}"),
    IMPORT_GET.at("GET", "/v3/imports/{id}"),
    IMPORT_START.at("POST", "/v3/imports/{id}"),
    IMPORT_CANCEL.at("DELETE", "/v3/imports/{id}"),
    VOLUME_LIST.at("GET", "/v3/volumes"),
    VOLUME_RESTORE.at("POST", "/v3/volumes/restore"),
    VOLUME_REMOVE.at("DELETE", "/v3/volumes/{volume}"),
];

const DATA_LIST: Action = Action {
    endpoint: Endpoint::DataList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(data::list(api, request)),
    describe: || {
        does("Lists data snapshots on all nodes, including those in progress")
            .query(&[text("name", "Only snapshots with this name, such as `/staging-db`.")])
            .answers(200, "The snapshots.", Schema::of::<v3::DataList>())
            .fails(&[422])
    },
};

const DATA_TAKE: Action = Action {
    endpoint: Endpoint::DataTake,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(data::take(api, request)),
    describe: || {
        does("Starts a snapshot of an app's data; use `GET` to follow its progress")
            .reads(Schema::of::<v3::DataRequest>())
            .answers(202, "The snapshot has started.", Schema::of::<v3::DataSnapshot>())
            .fails(&[404, 409])
    },
};

const DATA_REMOVE: Action = Action {
    endpoint: Endpoint::DataRemove,
    access: Access::Of(Role::Operator),
    handler: |api, request| Box::pin(data::remove(api, request)),
    describe: || {
        does("Removes a data snapshot from every store")
            .query(&[required("taken", "The time of the snapshot, such as `2026-12-24T13:05:00.000Z`.")])
            .answers_empty(204, "The snapshot is removed.")
            .fails(&[409, 422])
    },
};

const IMPORT_GET: Action = Action {
    endpoint: Endpoint::ImportGet,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(imports::get(api, request)),
    describe: || {
        does("Shows the latest import of an app").answers(200, "The import.", Schema::of::<v3::Import>()).fails(&[404])
    },
};

const IMPORT_START: Action = Action {
    endpoint: Endpoint::ImportStart,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(imports::start(api, request)),
    describe: || {
        does("Validates a snapshot and starts to load it into new volumes of an app")
            .reads(Schema::of::<v3::ImportRequest>())
            .answers(202, "The import has started.", Schema::of::<v3::Import>())
            .fails(&[404, 409])
    },
};

const IMPORT_CANCEL: Action = Action {
    endpoint: Endpoint::ImportCancel,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(imports::cancel(api, request)),
    describe: || {
        does("Cancels the running import and returns the app to its previous volumes")
            .answers(200, "The cancelled import.", Schema::of::<v3::Import>())
            .fails(&[404, 409])
    },
};

const VOLUME_LIST: Action = Action {
    endpoint: Endpoint::VolumeList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(volumes::list(api, request)),
    describe: || {
        does("Lists persistent volumes, including unused and retained ones")
            .query(&[text("app", "Only volumes of this app or group."), text("node", "Only volumes on this node.")])
            .answers(200, "The volumes.", Schema::of::<v3::VolumeList>())
            .fails(&[422])
    },
};

const VOLUME_RESTORE: Action = Action {
    endpoint: Endpoint::VolumeRestore,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(volumes::restore(api, request)),
    describe: || {
        does("Gives retained or unused volumes to an app, and re-creates the app if it was removed")
            .reads(Schema::of::<v3::VolumeRestoreRequest>())
            .answers(200, "The volumes are restored.", Schema::of::<v3::VolumeRestore>())
            .fails(&[403, 404, 409])
    },
};

const VOLUME_REMOVE: Action = Action {
    endpoint: Endpoint::VolumeRemove,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(volumes::remove(api, request)),
    describe: || {
        does("Destroys a retained or unused volume")
            .answers_empty(204, "The volume's node deletes it as soon as no container uses it.")
            .fails(&[404, 405, 409])
    },
};
