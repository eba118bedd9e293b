//! The routes for the control plane servers.

use super::{cluster, logging, members};
use crate::route::operation::{JSON, does, flag, text};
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
    access: Access::Everybody,
    handler: |_, request| Box::pin(async move { Ok(cluster::ping(request)) }),
    describe: || {
        does("Responds with pong")
            .local()
            .answers_in(200, "pong", &[("text/plain", Schema::Text), ("text/html", Schema::Text), (JSON, Schema::Text)])
            .answers_empty(204, "The client accepts none of these media types.")
    },
};

const READY: Action = Action {
    endpoint: Endpoint::Ready,
    access: Access::Everybody,
    handler: |api, _| Box::pin(async move { cluster::ready(api) }),
    describe: || {
        does("Checks whether this server is ready: it is the leader or knows one")
            .local()
            .answers(200, "The server is ready.", Schema::of::<v2::LeaderInfo>())
            .fails(&[503])
    },
};

const METRICS: Action = Action {
    endpoint: Endpoint::Metrics,
    access: Access::OfAll(Role::Viewer),
    handler: |api, request| Box::pin(async move { Ok(cluster::metrics(api, request).await) }),
    describe: || {
        does("Returns this server's metrics in Marathon's JSON format or the Prometheus text format")
            .local()
            .answers_in(200, "The metrics.", &[(JSON, Schema::of::<v2::Metrics>()), ("text/plain", Schema::Text)])
    },
};

const METRICS_TEXT: Action = Action {
    endpoint: Endpoint::MetricsText,
    access: Access::OfAll(Role::Viewer),
    handler: |api, _| Box::pin(async move { Ok(cluster::metrics_as_text(api).await) }),
    describe: || {
        does("Returns this server's metrics in the Prometheus text format").local().answers_in(
            200,
            "The metrics.",
            &[("text/plain", Schema::Text)],
        )
    },
};

const LOGGING_GET: Action = Action {
    endpoint: Endpoint::LoggingGet,
    access: Access::OfAll(Role::Viewer),
    handler: |api, _| Box::pin(async move { logging::levels(api) }),
    describe: || {
        does("Shows this server's log levels")
            .local()
            .answers(200, "The level of each logger.", Schema::of::<std::collections::BTreeMap<String, String>>())
            .fails(&[404])
    },
};

const LOGGING_SET: Action = Action {
    endpoint: Endpoint::LoggingSet,
    access: Access::OfAll(Role::Operator),
    handler: |api, request| Box::pin(async move { logging::set(api, request) }),
    describe: || {
        does("Sets a log level on this server")
            .local()
            .reads(Schema::of::<v2::LoggerChange>())
            .answers(200, "The applied change.", Schema::of::<v2::LoggerChange>())
            .fails(&[404])
    },
};

const INFO: Action = Action {
    endpoint: Endpoint::Info,
    access: Access::Of(Role::Viewer),
    handler: |api, _| Box::pin(async move { Ok(cluster::info(api).await) }),
    describe: || {
        does("Shows the server's version and configuration").answers(
            200,
            "Server information.",
            Schema::of::<v2::Info>(),
        )
    },
};

const LEADER: Action = Action {
    endpoint: Endpoint::Leader,
    access: Access::Of(Role::Viewer),
    handler: |api, _| Box::pin(async move { cluster::leader(api) }),
    describe: || {
        does("Shows the current leader").answers(200, "The leader.", Schema::of::<v2::LeaderInfo>()).fails(&[404])
    },
};

const LEADER_ABDICATE: Action = Action {
    endpoint: Endpoint::LeaderAbdicate,
    access: Access::OfAll(Role::Operator),
    handler: |api, request| Box::pin(cluster::abdicate(api, request)),
    describe: || {
        does("Transfers leadership to another server")
            .query(&[text("backup", "A URI. Ignored."), text("restore", "A URI. Ignored.")])
            .answers(200, "Leadership was transferred.", Schema::of::<v2::Message>())
            .fails(&[422])
    },
};

const PLUGIN_LIST: Action = Action {
    endpoint: Endpoint::PluginList,
    access: Access::Of(Role::Viewer),
    handler: |_, _| Box::pin(async { Ok(cluster::plugins()) }),
    describe: || {
        does("Lists plugins; the list is always empty").answers(200, "An empty list.", Schema::of::<v2::PluginList>())
    },
};

const MEMBER_LIST: Action = Action {
    endpoint: Endpoint::MemberList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(members::list(api, request)),
    describe: || {
        does("Lists the servers with their self-reported status; works without a leader")
            .query(&[flag("own", "Return only the server that receives this request.")])
            .local()
            .answers(200, "The servers, sorted by address.", Schema::of::<v3::MemberList>())
            .fails(&[422])
    },
};

const MEMBER_REMOVE: Action = Action {
    endpoint: Endpoint::MemberRemove,
    access: Access::OfAll(Role::Operator),
    handler: |api, request| Box::pin(members::remove(api, request)),
    describe: || {
        does("Removes a server from the cluster permanently")
            .answers_empty(204, "The server is removed.")
            .fails(&[404, 409])
    },
};

const SNAPSHOT_GET: Action = Action {
    endpoint: Endpoint::SnapshotGet,
    access: Access::OfAll(Role::Admin),
    handler: |api, _| Box::pin(cluster::snapshot(api)),
    describe: || {
        does("Returns a snapshot of the cluster state for backup and restore")
            .answers_in(200, "The snapshot.", &[("application/octet-stream", Schema::Text)])
            .fails(&[503])
    },
};
