//! The routes for the control plane servers.

use super::{info, logging, members};
use crate::route::operation::{JSON, endpoint_spec, flag, text};
use crate::route::{Access, Action, Endpoint, Route};
use ::cluster::Role;
use wire::schemas::Schema;
use wire::v2;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[
    PING.at("GET", "/ping"),
    READY.at("GET", "/ready"),
    METRICS.at("GET", "/metrics"),
    METRICS_TEXT.at("GET", "/metrics/prometheus"),
    LOGGING_GET.at("GET", "/logging"),
    LOGGING_SET.at("POST", "/logging"),
    INFO.at("GET", "/v2/info"),
    LEADER.at("GET", "/v2/leader"),
    LEADER_ABDICATE.at("DELETE", "/v2/leader"),
    PLUGIN_LIST.at("GET", "/v2/plugins"),
    MEMBER_LIST.at("GET", "/v3/members"),
    MEMBER_REMOVE.at("DELETE", "/v3/members/{member}"),
    SNAPSHOT_GET.at("GET", "/v3/snapshot"),
];

const PING: Action = Action {
    endpoint: Endpoint::Ping,
    access: Access::Public,
    handler: |_, request| Box::pin(async move { Ok(info::ping(request)) }),
    describe: || {
        endpoint_spec("Responds with pong")
            .local()
            .response_with_content(
                200,
                "pong",
                &[("text/plain", Schema::Text), ("text/html", Schema::Text), (JSON, Schema::Text)],
            )
            .empty_response(204, "The client accepts none of these media types.")
    },
};

const READY: Action = Action {
    endpoint: Endpoint::Ready,
    access: Access::Public,
    handler: |api, _| Box::pin(async move { info::ready(api) }),
    describe: || {
        endpoint_spec("Checks whether this server is ready: it is the leader or knows one")
            .local()
            .responses(200, "The server is ready.", Schema::of::<v2::LeaderInfo>())
            .errors(&[503])
    },
};

const METRICS: Action = Action {
    endpoint: Endpoint::Metrics,
    access: Access::ClusterWide(Role::Viewer),
    handler: |api, request| Box::pin(async move { Ok(info::metrics(api, request).await) }),
    describe: || {
        endpoint_spec("Returns this server's metrics in Marathon's JSON format or the Prometheus text format")
            .local()
            .response_with_content(
                200,
                "The metrics.",
                &[(JSON, Schema::of::<v2::Metrics>()), ("text/plain", Schema::Text)],
            )
    },
};

const METRICS_TEXT: Action = Action {
    endpoint: Endpoint::MetricsText,
    access: Access::ClusterWide(Role::Viewer),
    handler: |api, _| Box::pin(async move { Ok(info::metrics_as_text(api).await) }),
    describe: || {
        endpoint_spec("Returns this server's metrics in the Prometheus text format").local().response_with_content(
            200,
            "The metrics.",
            &[("text/plain", Schema::Text)],
        )
    },
};

const LOGGING_GET: Action = Action {
    endpoint: Endpoint::LoggingGet,
    access: Access::ClusterWide(Role::Viewer),
    handler: |api, _| Box::pin(async move { logging::levels(api) }),
    describe: || {
        endpoint_spec("Shows this server's log levels")
            .local()
            .responses(200, "The level of each logger.", Schema::of::<std::collections::BTreeMap<String, String>>())
            .errors(&[404])
    },
};

const LOGGING_SET: Action = Action {
    endpoint: Endpoint::LoggingSet,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, request| Box::pin(async move { logging::set(api, request) }),
    describe: || {
        endpoint_spec("Sets a log level on this server")
            .local()
            .request_body(Schema::of::<v2::LoggerChange>())
            .responses(200, "The applied change.", Schema::of::<v2::LoggerChange>())
            .errors(&[404])
    },
};

const INFO: Action = Action {
    endpoint: Endpoint::Info,
    access: Access::InScope(Role::Viewer),
    handler: |api, _| Box::pin(async move { Ok(info::info(api).await) }),
    describe: || {
        endpoint_spec("Shows the server's version and configuration").responses(
            200,
            "Server information.",
            Schema::of::<v2::Info>(),
        )
    },
};

const LEADER: Action = Action {
    endpoint: Endpoint::Leader,
    access: Access::InScope(Role::Viewer),
    handler: |api, _| Box::pin(async move { info::leader(api) }),
    describe: || {
        endpoint_spec("Shows the current leader")
            .responses(200, "The leader.", Schema::of::<v2::LeaderInfo>())
            .errors(&[404])
    },
};

const LEADER_ABDICATE: Action = Action {
    endpoint: Endpoint::LeaderAbdicate,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, request| Box::pin(info::step_down(api, request)),
    describe: || {
        endpoint_spec("Transfers leadership to another server")
            .query(&[text("backup", "A URI. Ignored."), text("restore", "A URI. Ignored.")])
            .responses(200, "Leadership was transferred.", Schema::of::<v2::Message>())
            .errors(&[422])
    },
};

const PLUGIN_LIST: Action = Action {
    endpoint: Endpoint::PluginList,
    access: Access::InScope(Role::Viewer),
    handler: |_, _| Box::pin(async { Ok(info::plugins()) }),
    describe: || {
        endpoint_spec("Lists plugins; the list is always empty").responses(
            200,
            "An empty list.",
            Schema::of::<v2::PluginList>(),
        )
    },
};

const MEMBER_LIST: Action = Action {
    endpoint: Endpoint::MemberList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(members::list(api, request)),
    describe: || {
        endpoint_spec("Lists the servers with their self-reported status; works without a leader")
            .query(&[flag("own", "Return only the server that receives this request.")])
            .local()
            .responses(200, "The servers, sorted by address.", Schema::of::<v3::MemberList>())
            .errors(&[422])
    },
};

const MEMBER_REMOVE: Action = Action {
    endpoint: Endpoint::MemberRemove,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, request| Box::pin(members::remove(api, request)),
    describe: || {
        endpoint_spec("Removes a server from the cluster permanently")
            .empty_response(204, "The server is removed.")
            .errors(&[404, 409])
    },
};

const SNAPSHOT_GET: Action = Action {
    endpoint: Endpoint::SnapshotGet,
    access: Access::ClusterWide(Role::Admin),
    handler: |api, request| Box::pin(info::snapshot(api, request)),
    describe: || {
        endpoint_spec("Returns a snapshot of the cluster state for backup and restore")
            .response_with_content(200, "The snapshot.", &[("application/octet-stream", Schema::Text)])
            .errors(&[503])
    },
};
