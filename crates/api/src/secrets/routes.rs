//! The routes for secrets and run policies.

use super::{run_policies, secrets};
use crate::route::operation::{DEPLOYMENT, FORCE, LOCATION, does};
use crate::route::{Access, Action, Endpoint, Route};
use ::cluster::Role;
use wire::schemas::Schema;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[
    SECRET_LIST.at("GET", "/v3/secrets"),
    SECRET_GET.at("GET", "/v3/secrets/{id}"),
    SECRET_SET.at("PUT", "/v3/secrets/{id}"),
    SECRET_REMOVE.at("DELETE", "/v3/secrets/{id}"),
    POLICY_LIST.at("GET", "/v3/policies"),
    POLICY_SET.at("PUT", "/v3/policies"),
    POLICY_REMOVE.at("DELETE", "/v3/policies"),
    POLICY_GET.at("GET", "/v3/policies/{id}"),
    POLICY_SET.at("PUT", "/v3/policies/{id}"),
    POLICY_REMOVE.at("DELETE", "/v3/policies/{id}"),
];

const SECRET_LIST: Action = Action {
    endpoint: Endpoint::SecretList,
    access: Access::Of(Role::Viewer),
    handler: |api, _| Box::pin(secrets::list(api)),
    describe: || {
        does("Lists secrets with their versions and the apps that use them, but never their values").answers(
            200,
            "The secrets, sorted by path.",
            Schema::of::<v3::SecretList>(),
        )
    },
};

const SECRET_GET: Action = Action {
    endpoint: Endpoint::SecretGet,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(secrets::get(api, request)),
    describe: || {
        does("Shows a secret's versions and the apps that use it, but never its value")
            .answers(200, "The secret.", Schema::of::<v3::Secret>())
            .fails(&[404])
    },
};

const SECRET_SET: Action = Action {
    endpoint: Endpoint::SecretSet,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(secrets::set(api, request)),
    describe: || {
        does("Creates or updates a secret")
            .query(&[FORCE])
            .reads(Schema::of::<v3::SecretRequest>())
            .answers_with(201, "The secret was created.", Schema::of::<v3::Secret>(), &[LOCATION])
            .answers_with(200, "The secret was updated.", Schema::of::<v3::Secret>(), &[LOCATION, DEPLOYMENT])
            .fails(&[403, 409])
    },
};

const SECRET_REMOVE: Action = Action {
    endpoint: Endpoint::SecretRemove,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(secrets::remove(api, request)),
    describe: || {
        does("Removes an unused secret and all its versions")
            .answers_empty(204, "The secret is removed.")
            .fails(&[404, 409])
    },
};

const POLICY_LIST: Action = Action {
    endpoint: Endpoint::PolicyList,
    access: Access::Of(Role::Viewer),
    handler: |api, _| Box::pin(run_policies::list(api)),
    describe: || {
        does("Lists run policies").answers(200, "The run policies, sorted by path.", Schema::of::<v3::RunPolicyList>())
    },
};

const POLICY_SET: Action = Action {
    endpoint: Endpoint::PolicySet,
    access: Access::Of(Role::Admin),
    handler: |api, request| Box::pin(run_policies::set(api, request)),
    describe: || {
        does("Sets a group's run policy: the features its apps may use and their total quota")
            .reads(Schema::of::<v3::RunPolicy>())
            .answers_with(200, "The policy is in effect.", Schema::of::<v3::RunPolicy>(), &[LOCATION])
            .fails(&[403])
    },
};

const POLICY_REMOVE: Action = Action {
    endpoint: Endpoint::PolicyRemove,
    access: Access::Of(Role::Admin),
    handler: |api, request| Box::pin(run_policies::remove(api, request)),
    describe: || {
        does("Removes a run policy; the policies of parent groups still apply")
            .answers_empty(204, "The policy is removed.")
            .fails(&[404])
    },
};

const POLICY_GET: Action = Action {
    endpoint: Endpoint::PolicyGet,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(run_policies::get(api, request)),
    describe: || {
        does("Shows a group's run policy and resource usage")
            .answers(200, "The run policy.", Schema::of::<v3::RunPolicy>())
            .fails(&[404])
    },
};
