//! The routes for deployments, dry runs and locks.

use super::{deploy, deployments, locks, plan};
use crate::route::operation::{DEPLOYMENT, FORCE, LOCATION, STRICT, does, flag, text};
use crate::route::{Access, Action, Endpoint, Route};
use ::cluster::Role;
use wire::schemas::Schema;
use wire::v2;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[
    DEPLOYMENT_LIST.at("GET", "/v2/deployments"),
    DEPLOYMENT_CANCEL.at("DELETE", "/v2/deployments/{deployment}"),
    DEPLOYMENT_HISTORY.at("GET", "/v3/deployments"),
    DEPLOYMENT_GET.at("GET", "/v3/deployments/{deployment}"),
    DEPLOYMENT_PAUSE.at("POST", "/v3/deployments/{deployment}/pause"),
    DEPLOYMENT_CONTINUE.at("POST", "/v3/deployments/{deployment}/continue"),
    DEPLOYMENT_END.at("POST", "/v3/deployments/{deployment}/cancel"),
    DEPLOYMENT_ROLLBACK.at("POST", "/v3/deployments/{deployment}/rollback"),
    DEPLOY.at("POST", "/v3/deploy"),
    PLAN.at("POST", "/v3/plan"),
    APP_ROLL_BACK.at("POST", "/v3/apps/{id}/rollback"),
    LOCK_LIST.at("GET", "/v3/locks"),
    LOCK_ADD.at("POST", "/v3/locks"),
    LOCK_GET.at("GET", "/v3/locks/{lock}"),
    LOCK_DELETE.at("DELETE", "/v3/locks/{lock}"),
];

const DEPLOYMENT_LIST: Action = Action {
    endpoint: Endpoint::DeploymentList,
    access: Access::Of(Role::Viewer),
    handler: |api, _| Box::pin(deployments::list(api)),
    describe: || {
        does("Lists the deployments in progress").answers(200, "The deployments.", Schema::of::<Vec<v2::Deployment>>())
    },
};

const DEPLOYMENT_CANCEL: Action = Action {
    endpoint: Endpoint::DeploymentCancel,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(deployments::cancel(api, request)),
    describe: || {
        does("Rolls back a deployment, or with force, cancels it without a rollback")
            .query(&[flag("force", "Cancel the deployment without reverting its changes.")])
            .deploys()
            .answers_empty(202, "The deployment was cancelled without a rollback.")
            .fails(&[404, 409, 422])
    },
};

const DEPLOYMENT_HISTORY: Action = Action {
    endpoint: Endpoint::DeploymentHistory,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(deployments::history(api, request)),
    describe: || {
        does("Lists active and finished deployments, oldest first").answers(
            200,
            "The deployments.",
            Schema::of::<v3::DeploymentList>(),
        )
    },
};

const DEPLOYMENT_GET: Action = Action {
    endpoint: Endpoint::DeploymentGet,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(deployments::get(api, request)),
    describe: || {
        does("Shows an active or finished deployment")
            .query(&[text(
                "wait",
                "Respond when the deployment finishes or after this duration, such as `30s` or `10m` (maximum `1h`). \
                 Blank lines may precede the JSON.",
            )])
            .answers(200, "The deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 422])
    },
};

const DEPLOYMENT_PAUSE: Action = Action {
    endpoint: Endpoint::DeploymentPause,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(deployments::pause(api, request)),
    describe: || {
        does("Pauses a deployment, so that it starts and stops no more instances")
            .answers(200, "The deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 409])
    },
};

const DEPLOYMENT_CONTINUE: Action = Action {
    endpoint: Endpoint::DeploymentContinue,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(deployments::go_on(api, request)),
    describe: || {
        does("Resumes a paused deployment")
            .answers(200, "The deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 409])
    },
};

const DEPLOYMENT_END: Action = Action {
    endpoint: Endpoint::DeploymentEnd,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(deployments::end(api, request)),
    describe: || {
        does("Cancels a deployment without rolling it back")
            .answers(200, "The deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 409, 422])
    },
};

const DEPLOYMENT_ROLLBACK: Action = Action {
    endpoint: Endpoint::DeploymentRollback,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(deployments::roll_back(api, request)),
    describe: || {
        does("Starts a deployment that reverts a deployment in progress")
            .answers(202, "The rollback deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 409, 422])
    },
};

const DEPLOY: Action = Action {
    endpoint: Endpoint::Deploy,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(deploy::deploy(api, request)),
    describe: || {
        does("Creates, replaces or patches apps in one deployment")
            .query(&[STRICT])
            .reads(Schema::Deploy)
            .accepts_order()
            .fails(&[403, 404, 409, 412])
    },
};

const PLAN: Action = Action {
    endpoint: Endpoint::Plan,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(plan::plan(api, request)),
    describe: || {
        does("Performs a dry run of a deploy request")
            .query(&[STRICT])
            .reads(Schema::Deploy)
            .answers(200, "The planned changes.", Schema::of::<v3::Plan>())
            .fails(&[404, 409])
    },
};

const APP_ROLL_BACK: Action = Action {
    endpoint: Endpoint::AppRollBack,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(locks::roll_back(api, request)),
    describe: || {
        does("Rolls an app, or all apps of a group, back to an earlier version and pins them there")
            .query(&[FORCE])
            .reads(Schema::of::<v3::RollbackRequest>())
            .answers_with(202, "The rollback is accepted.", Schema::of::<v3::Rollback>(), &[DEPLOYMENT, LOCATION])
            .fails(&[404, 409])
    },
};

const LOCK_LIST: Action = Action {
    endpoint: Endpoint::LockList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(locks::list(api, request)),
    describe: || {
        does("Lists locks and pins")
            .query(&[text("path", "Only locks on this path, its parent groups or its contents.")])
            .answers(200, "The locks, oldest first.", Schema::of::<v3::LockList>())
            .fails(&[422])
    },
};

const LOCK_ADD: Action = Action {
    endpoint: Endpoint::LockAdd,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(locks::add(api, request)),
    describe: || {
        does("Locks an app, pod or group against changes by other users, or pins an app or pod")
            .reads(Schema::of::<v3::LockRequest>())
            .answers_with(201, "The lock was acquired.", Schema::of::<v3::Lock>(), &[LOCATION])
            .answers_with(200, "The existing lock was extended.", Schema::of::<v3::Lock>(), &[LOCATION])
            .fails(&[403, 404, 409])
    },
};

const LOCK_GET: Action = Action {
    endpoint: Endpoint::LockGet,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(locks::get(api, request)),
    describe: || does("Shows a lock or a pin").answers(200, "The lock.", Schema::of::<v3::Lock>()).fails(&[404]),
};

const LOCK_DELETE: Action = Action {
    endpoint: Endpoint::LockDelete,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(locks::delete(api, request)),
    describe: || {
        does("Releases a lock or removes a pin")
            .query(&[text("break", "The reason for breaking another user's lock.")])
            .answers_empty(204, "The lock is released.")
            .fails(&[404, 409, 422])
    },
};
