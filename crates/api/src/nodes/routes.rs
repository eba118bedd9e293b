//! The routes for nodes, rebalancing and orphaned containers.

use super::{breaker, consolidation, cordons, inventory, notifications, orphans, rebalance, settings};
use crate::route::operation::{endpoint_spec, flag, text, texts};
use crate::route::{Access, Action, Endpoint, Route};
use ::cluster::Role;
use wire::schemas::Schema;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[
    SETTINGS_GET.at("GET", "/v3/settings"),
    SETTINGS_CHANGE.at("PATCH", "/v3/settings"),
    NOTIFICATION_TEST.at("POST", "/v3/notifications/{channel}/test"),
    NODE_LIST.at("GET", "/v3/nodes"),
    NODE_GET.at("GET", "/v3/nodes/{node}"),
    NODE_DELETE.at("DELETE", "/v3/nodes/{node}"),
    NODE_CLOSE.at("PUT", "/v3/nodes/{node}/cordon"),
    NODE_OPEN.at("DELETE", "/v3/nodes/{node}/cordon"),
    NODE_DRAIN.at("GET", "/v3/nodes/{node}/drain"),
    REBALANCE_PLAN.at("GET", "/v3/rebalance"),
    REBALANCE_BEGIN.at("POST", "/v3/rebalance"),
    REBALANCE_END.at("DELETE", "/v3/rebalance"),
    CONSOLIDATION_PLAN.at("GET", "/v3/consolidation"),
    BREAKER_FORCE.at("POST", "/v3/breaker/force"),
    ORPHAN_LIST.at("GET", "/v3/orphans"),
    ORPHAN_ADOPT_PLAN.at("GET", "/v3/orphans/adoption"),
    ORPHAN_ADOPT.at("POST", "/v3/orphans/adoption"),
    ORPHAN_DELETE.at("DELETE", "/v3/orphans/{orphan}"),
];

const NODE_LIST: Action = Action {
    endpoint: Endpoint::NodeList,
    access: Access::InScope(Role::Viewer),
    handler: |api, _| Box::pin(inventory::nodes(api)),
    describe: || {
        endpoint_spec("Lists nodes with their status, capacity and usage").responses(
            200,
            "The nodes, sorted by name.",
            Schema::of::<v3::NodeList>(),
        )
    },
};

const NODE_GET: Action = Action {
    endpoint: Endpoint::NodeGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(inventory::node(api, request)),
    describe: || {
        endpoint_spec("Shows a node with its instances")
            .responses(200, "The node.", Schema::of::<v3::Node>())
            .errors(&[404])
    },
};

const NODE_DELETE: Action = Action {
    endpoint: Endpoint::NodeDelete,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, request| Box::pin(inventory::delete_node(api, request)),
    describe: || {
        endpoint_spec("Removes a lost node and the records of everything on it")
            .empty_response(204, "The node is removed.")
            .errors(&[404, 409])
    },
};

const NODE_CLOSE: Action = Action {
    endpoint: Endpoint::NodeClose,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, request| Box::pin(cordons::cordon(api, request)),
    describe: || {
        endpoint_spec("Cordons a node and optionally drains it")
            .request_body(Schema::of::<v3::CordonRequest>())
            .responses(200, "The node.", Schema::of::<v3::Node>())
            .errors(&[404])
    },
};

const NODE_OPEN: Action = Action {
    endpoint: Endpoint::NodeOpen,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, request| Box::pin(cordons::uncordon(api, request)),
    describe: || endpoint_spec("Uncordons a node").empty_response(204, "The node is uncordoned.").errors(&[404]),
};

const NODE_DRAIN: Action = Action {
    endpoint: Endpoint::NodeDrain,
    access: Access::ClusterWide(Role::Viewer),
    handler: |api, request| Box::pin(cordons::drain(api, request)),
    describe: || {
        endpoint_spec("Shows where a drain would move a node's instances, and why any cannot move")
            .responses(200, "The planned or remaining moves.", Schema::of::<v3::Drain>())
            .errors(&[404])
    },
};

const REBALANCE_PLAN: Action = Action {
    endpoint: Endpoint::RebalancePlan,
    access: Access::ClusterWide(Role::Viewer),
    handler: |api, _| Box::pin(rebalance::dry_run(api)),
    describe: || {
        endpoint_spec("Shows which instances should move to other nodes, and why any cannot").responses(
            200,
            "The suggested moves.",
            Schema::of::<v3::Rebalance>(),
        )
    },
};

const REBALANCE_BEGIN: Action = Action {
    endpoint: Endpoint::RebalanceBegin,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, request| Box::pin(rebalance::start(api, request)),
    describe: || {
        endpoint_spec("Moves instances to better nodes, stopping each once its replacement is healthy")
            .request_body(Schema::of::<v3::RebalanceRequest>())
            .responses(200, "The number of instances being moved.", Schema::of::<v3::Rebalance>())
            .errors(&[404])
    },
};

const REBALANCE_END: Action = Action {
    endpoint: Endpoint::RebalanceEnd,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, request| Box::pin(rebalance::cancel(api, request)),
    describe: || {
        endpoint_spec("Cancels the moves of instances that have no replacement yet")
            .empty_response(204, "The remaining moves are cancelled.")
    },
};

const CONSOLIDATION_PLAN: Action = Action {
    endpoint: Endpoint::ConsolidationPlan,
    access: Access::ClusterWide(Role::Viewer),
    handler: |api, request| Box::pin(consolidation::plan(api, request)),
    describe: || {
        endpoint_spec("Shows which nodes the cluster does not need, and what keeps the others")
            .query(&[
                texts("keep", "A node that must stay."),
                flag("cordoned", "Consider only the nodes that are cordoned with the reason `consolidation`."),
                flag("moveVolumes", "Also free nodes whose volumes can be moved."),
            ])
            .responses(200, "The plan.", Schema::of::<v3::Consolidation>())
            .errors(&[404, 422])
    },
};

const BREAKER_FORCE: Action = Action {
    endpoint: Endpoint::BreakerForce,
    access: Access::ClusterWide(Role::Admin),
    handler: |api, request| Box::pin(breaker::force(api, request)),
    describe: || {
        endpoint_spec("Overrides the node-loss circuit breaker and marks unresponsive nodes as lost")
            .query(&[text("node", "A node to mark as lost; repeatable. Default: all unresponsive nodes.")])
            .responses(
                200,
                "The nodes are marked as lost and their instances will be replaced.",
                Schema::of::<v3::BreakerForceResponse>(),
            )
            .errors(&[409])
    },
};

const ORPHAN_LIST: Action = Action {
    endpoint: Endpoint::OrphanList,
    access: Access::ClusterWide(Role::Viewer),
    handler: |api, _| Box::pin(orphans::list(api)),
    describe: || {
        endpoint_spec("Lists orphaned containers and why they have no assignment").responses(
            200,
            "The orphans, sorted by node.",
            Schema::of::<v3::OrphanList>(),
        )
    },
};

const ORPHAN_ADOPT_PLAN: Action = Action {
    endpoint: Endpoint::OrphanAdoptPlan,
    access: Access::ClusterWide(Role::Viewer),
    handler: |api, request| Box::pin(orphans::dry_run_adoption(api, request)),
    describe: || {
        endpoint_spec("Performs a dry run of adopting orphans")
            .query(&[text("id", "An orphan's ID; repeatable. Default: all orphans.")])
            .responses(200, "The predicted result for each orphan.", Schema::of::<v3::Adoption>())
            .errors(&[404])
    },
};

const ORPHAN_ADOPT: Action = Action {
    endpoint: Endpoint::OrphanAdopt,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, request| Box::pin(orphans::adopt(api, request)),
    describe: || {
        endpoint_spec("Adopts orphaned containers as instances of their apps, without restarting them")
            .query(&[text("id", "An orphan's ID; repeatable. Default: all orphans.")])
            .responses(200, "The result for each orphan.", Schema::of::<v3::Adoption>())
            .errors(&[404, 409])
    },
};

const ORPHAN_DELETE: Action = Action {
    endpoint: Endpoint::OrphanDelete,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, request| Box::pin(orphans::remove(api, request)),
    describe: || {
        endpoint_spec("Stops and removes an orphaned container")
            .empty_response(204, "The node's agent will stop and remove the container.")
            .errors(&[404])
    },
};

const SETTINGS_GET: Action = Action {
    endpoint: Endpoint::SettingsGet,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, request| Box::pin(settings::get(api, request)),
    describe: || {
        endpoint_spec("Shows the cluster settings, without their secrets")
            .query(&[flag("check", "Have each node test its snapshot stores, and list what is in effect there.")])
            .responses(200, "The settings.", Schema::of::<v3::ClusterSettings>())
            .errors(&[422])
    },
};

const SETTINGS_CHANGE: Action = Action {
    endpoint: Endpoint::SettingsChange,
    access: Access::ClusterWide(Role::Admin),
    handler: |api, request| Box::pin(settings::change(api, request)),
    describe: || {
        endpoint_spec(
            "Changes the cluster settings: the domain, DNS, exec, the snapshot store, previews and notifications",
        )
        .query(&[flag("force", "Set the store even if a node cannot write to it.")])
        .request_body(Schema::of::<v3::ClusterSettingsChange>())
        .responses(200, "The new settings.", Schema::of::<v3::ClusterSettings>())
        .errors(&[404, 409])
    },
};

const NOTIFICATION_TEST: Action = Action {
    endpoint: Endpoint::NotificationTest,
    access: Access::ClusterWide(Role::Admin),
    handler: |api, request| Box::pin(notifications::test(api, request)),
    describe: || {
        endpoint_spec("Sends a test message to a notification channel, and waits for the result")
            .responses(200, "Whether the message was accepted.", Schema::of::<v3::NotificationTest>())
            .errors(&[404])
    },
};
