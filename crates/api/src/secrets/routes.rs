//! The routes for secrets and run policies.

use super::{run_policies, values};
use crate::route::operation::{DEPLOYMENT, FORCE, LOCATION, endpoint_spec};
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

const SECRET_LIST: Action =
    Action {
        endpoint: Endpoint::SecretList,
        access: Access::InScope(Role::Viewer),
        handler: |api, _| Box::pin(values::list(api)),
        describe: || {
            endpoint_spec("Lists secrets with their versions and the apps that use them, but never their values")
                .responses(200, "The secrets, sorted by path.", Schema::of::<v3::SecretList>())
        },
    };

const SECRET_GET: Action = Action {
    endpoint: Endpoint::SecretGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(values::get(api, request)),
    describe: || {
        endpoint_spec("Shows a secret's versions and the apps that use it, but never its value")
            .responses(200, "The secret.", Schema::of::<v3::Secret>())
            .errors(&[404])
    },
};

const SECRET_SET: Action = Action {
    endpoint: Endpoint::SecretSet,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(values::set(api, request)),
    describe: || {
        endpoint_spec("Creates or updates a secret")
            .query(&[FORCE])
            .request_body(Schema::of::<v3::SecretRequest>())
            .response_with_headers(201, "The secret was created.", Schema::of::<v3::Secret>(), &[LOCATION])
            .response_with_headers(200, "The secret was updated.", Schema::of::<v3::Secret>(), &[LOCATION, DEPLOYMENT])
            .errors(&[403, 409])
    },
};

const SECRET_REMOVE: Action = Action {
    endpoint: Endpoint::SecretRemove,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(values::remove(api, request)),
    describe: || {
        endpoint_spec("Removes an unused secret and all its versions")
            .empty_response(204, "The secret is removed.")
            .errors(&[404, 409])
    },
};

const POLICY_LIST: Action = Action {
    endpoint: Endpoint::PolicyList,
    access: Access::InScope(Role::Viewer),
    handler: |api, _| Box::pin(run_policies::list(api)),
    describe: || {
        endpoint_spec("Lists run policies").responses(
            200,
            "The run policies, sorted by path.",
            Schema::of::<v3::RunPolicyList>(),
        )
    },
};

const POLICY_SET: Action = Action {
    endpoint: Endpoint::PolicySet,
    access: Access::InScope(Role::Admin),
    handler: |api, request| Box::pin(run_policies::set(api, request)),
    describe: || {
        endpoint_spec("Sets a group's run policy: the features its apps may use and their total quota")
            .request_body(Schema::of::<v3::RunPolicy>())
            .response_with_headers(200, "The policy is in effect.", Schema::of::<v3::RunPolicy>(), &[LOCATION])
            .errors(&[403])
    },
};

const POLICY_REMOVE: Action = Action {
    endpoint: Endpoint::PolicyRemove,
    access: Access::InScope(Role::Admin),
    handler: |api, request| Box::pin(run_policies::remove(api, request)),
    describe: || {
        endpoint_spec("Removes a run policy; the policies of parent groups still apply")
            .empty_response(204, "The policy is removed.")
            .errors(&[404])
    },
};

const POLICY_GET: Action = Action {
    endpoint: Endpoint::PolicyGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(run_policies::get(api, request)),
    describe: || {
        endpoint_spec("Shows a group's run policy and resource usage")
            .responses(200, "The run policy.", Schema::of::<v3::RunPolicy>())
            .errors(&[404])
    },
};
