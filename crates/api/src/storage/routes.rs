//! The routes for volumes and data snapshots.

use super::{backups, data, imports, moves, recovery, replicas, verifications, volumes};
use crate::route::operation::{endpoint_spec, flag, required, text};
use crate::route::{Access, Action, Endpoint, Route};
use ::cluster::Role;
use wire::schemas::Schema;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[
    BACKUP_LIST.at("GET", "/v3/backups"),
    DATA_LIST.at("GET", "/v3/data"),
    DATA_TAKE.at("POST", "/v3/data"),
    DATA_REMOVE.at("DELETE", "/v3/data/{id}"),
    DATA_VERIFY.at("POST", "/v3/verifications"),
    IMPORT_GET.at("GET", "/v3/imports/{id}"),
    IMPORT_START.at("POST", "/v3/imports/{id}"),
    IMPORT_CANCEL.at("DELETE", "/v3/imports/{id}"),
    MOVE_START.at("POST", "/v3/moves"),
    MOVE_GET.at("GET", "/v3/moves/{id}"),
    MOVE_CANCEL.at("DELETE", "/v3/moves/{id}"),
    RECOVERY_LIST.at("GET", "/v3/recovery"),
    REPLICA_LIST.at("GET", "/v3/replicas"),
    SWITCHOVER.at("POST", "/v3/switchovers/{id}"),
    VOLUME_LIST.at("GET", "/v3/volumes"),
    VOLUME_RESTORE.at("POST", "/v3/volumes/restore"),
    VOLUME_REMOVE.at("DELETE", "/v3/volumes/{volume}"),
];

const BACKUP_LIST: Action = Action {
    endpoint: Endpoint::BackupList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(backups::list(api, request)),
    describe: || {
        endpoint_spec("Lists the apps that have a backup schedule, with the status of their backups")
            .query(&[text("app", "Only this app, or the apps in this group.")])
            .responses(200, "The status of each app's backups.", Schema::of::<v3::BackupList>())
            .errors(&[422])
    },
};

const DATA_LIST: Action = Action {
    endpoint: Endpoint::DataList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(data::list(api, request)),
    describe: || {
        endpoint_spec("Lists data snapshots on all nodes, including those in progress")
            .query(&[
                text("name", "Only snapshots with this name, such as `/staging-db`."),
                flag("pending", "Only snapshots that are in progress or have failed. The store is not read."),
            ])
            .responses(200, "The snapshots.", Schema::of::<v3::DataList>())
            .errors(&[422])
    },
};

const DATA_TAKE: Action = Action {
    endpoint: Endpoint::DataTake,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(data::take(api, request)),
    describe: || {
        endpoint_spec("Starts a snapshot of an app's data; use `GET` to follow its progress")
            .request_body(Schema::of::<v3::DataRequest>())
            .responses(202, "The snapshot has started.", Schema::of::<v3::DataSnapshot>())
            .errors(&[404, 409])
    },
};

const DATA_REMOVE: Action = Action {
    endpoint: Endpoint::DataRemove,
    access: Access::InScope(Role::Operator),
    handler: |api, request| Box::pin(data::remove(api, request)),
    describe: || {
        endpoint_spec("Removes a data snapshot from every store")
            .query(&[required("taken", "The time of the snapshot, such as `2026-12-24T13:05:00.000Z`.")])
            .empty_response(204, "The snapshot is removed.")
            .errors(&[409, 422])
    },
};

const DATA_VERIFY: Action = Action {
    endpoint: Endpoint::DataVerify,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(verifications::start(api, request)),
    describe: || {
        endpoint_spec("Starts to restore a snapshot into a temporary instance; `GET /v3/data` shows the result")
            .request_body(Schema::of::<v3::VerificationRequest>())
            .responses(202, "The verification has started.", Schema::of::<v3::Verification>())
            .errors(&[404, 409])
    },
};

const IMPORT_GET: Action = Action {
    endpoint: Endpoint::ImportGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(imports::get(api, request)),
    describe: || {
        endpoint_spec("Shows the latest import of an app")
            .responses(200, "The import.", Schema::of::<v3::Import>())
            .errors(&[404])
    },
};

const IMPORT_START: Action = Action {
    endpoint: Endpoint::ImportStart,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(imports::start(api, request)),
    describe: || {
        endpoint_spec("Validates a snapshot and starts to load it into new volumes of an app")
            .request_body(Schema::of::<v3::ImportRequest>())
            .responses(202, "The import has started.", Schema::of::<v3::Import>())
            .errors(&[404, 409])
    },
};

const IMPORT_CANCEL: Action = Action {
    endpoint: Endpoint::ImportCancel,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(imports::cancel(api, request)),
    describe: || {
        endpoint_spec("Cancels the running import and returns the app to its previous volumes")
            .responses(200, "The cancelled import.", Schema::of::<v3::Import>())
            .errors(&[404, 409])
    },
};

const MOVE_START: Action = Action {
    endpoint: Endpoint::VolumeMoveStart,
    access: Access::InScope(Role::Operator),
    handler: |api, request| Box::pin(moves::start(api, request)),
    describe: || {
        endpoint_spec("Starts to move a volume and its instance to another node")
            .request_body(Schema::of::<v3::VolumeMoveRequest>())
            .responses(202, "The move has started.", Schema::of::<v3::VolumeMove>())
            .errors(&[404, 409])
    },
};

const MOVE_GET: Action = Action {
    endpoint: Endpoint::VolumeMoveGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(moves::get(api, request)),
    describe: || {
        endpoint_spec("Shows the latest move of one of an app's volumes")
            .responses(200, "The move.", Schema::of::<v3::VolumeMove>())
            .errors(&[404])
    },
};

const MOVE_CANCEL: Action = Action {
    endpoint: Endpoint::VolumeMoveCancel,
    access: Access::InScope(Role::Operator),
    handler: |api, request| Box::pin(moves::cancel(api, request)),
    describe: || {
        endpoint_spec("Cancels an app's running volume move and destroys the copy")
            .responses(200, "The cancelled move.", Schema::of::<v3::VolumeMove>())
            .errors(&[404, 409])
    },
};

const REPLICA_LIST: Action = Action {
    endpoint: Endpoint::ReplicaList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(replicas::list(api, request)),
    describe: || {
        endpoint_spec("Lists the replicated services, with the role and lag of each replica")
            .query(&[text("app", "Only this service, or the services in this group.")])
            .responses(200, "The services.", Schema::of::<v3::ReplicatedServiceList>())
            .errors(&[422])
    },
};

const SWITCHOVER: Action = Action {
    endpoint: Endpoint::Switchover,
    access: Access::InScope(Role::Operator),
    handler: |api, request| Box::pin(replicas::switch_over(api, request)),
    describe: || {
        endpoint_spec("Makes a standby the primary of a replicated service")
            .request_body(Schema::of::<v3::SwitchoverRequest>())
            .responses(202, "The switchover has started.", Schema::of::<v3::ReplicatedService>())
            .errors(&[404, 409])
    },
};

const RECOVERY_LIST: Action = Action {
    endpoint: Endpoint::RecoveryList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(recovery::list(api, request)),
    describe: || {
        endpoint_spec("Lists the data and secrets that apps lack after a failure, with the commands that recover them")
            .query(&[text("app", "Only this app, or the apps in this group.")])
            .responses(200, "The recovery steps.", Schema::of::<v3::RecoveryList>())
            .errors(&[422])
    },
};

const VOLUME_LIST: Action = Action {
    endpoint: Endpoint::VolumeList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(volumes::list(api, request)),
    describe: || {
        endpoint_spec("Lists persistent volumes, including unused and retained ones")
            .query(&[text("app", "Only volumes of this app or group."), text("node", "Only volumes on this node.")])
            .responses(200, "The volumes.", Schema::of::<v3::VolumeList>())
            .errors(&[422])
    },
};

const VOLUME_RESTORE: Action = Action {
    endpoint: Endpoint::VolumeRestore,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(volumes::restore(api, request)),
    describe: || {
        endpoint_spec("Gives retained or unused volumes to an app, and re-creates the app if it was removed")
            .request_body(Schema::of::<v3::VolumeRestoreRequest>())
            .responses(200, "The volumes are restored.", Schema::of::<v3::VolumeRestore>())
            .errors(&[403, 404, 409])
    },
};

const VOLUME_REMOVE: Action = Action {
    endpoint: Endpoint::VolumeRemove,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(volumes::remove(api, request)),
    describe: || {
        endpoint_spec("Destroys a retained or unused volume")
            .empty_response(204, "The volume's node deletes it as soon as no container uses it.")
            .errors(&[404, 405, 409])
    },
};
