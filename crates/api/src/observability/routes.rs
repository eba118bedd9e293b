//! The routes for events, logs, usage and exec sessions.

use super::{event_feed, events, exec, live, logs, recommendations, stats, subscriptions, tunnels};
use crate::route::operation::{Parameter, endpoint_spec, enum_param, flag, required, text, texts};
use crate::route::{Access, Action, Endpoint, Route};
use ::cluster::Role;
use wire::schemas::Schema;
use wire::v2;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[
    EVENTS.at("GET", "/v2/events"),
    SUBSCRIPTION_LIST.at("GET", "/v2/eventSubscriptions"),
    SUBSCRIPTION_ADD.at("POST", "/v2/eventSubscriptions"),
    SUBSCRIPTION_REMOVE.at("DELETE", "/v2/eventSubscriptions"),
    HAPPENINGS.at("GET", "/v3/events"),
    STREAM.at("GET", "/v3/stream"),
    INSTANCE_EXEC.at("GET", "/v3/instances/{instance}/exec"),
    INSTANCE_ATTACH.at("GET", "/v3/instances/{instance}/attach"),
    INSTANCE_PORT_FORWARD.at("GET", "/v3/instances/{instance}/port-forward"),
    INSTANCE_DOWNLOAD.at("GET", "/v3/instances/{instance}/download"),
    INSTANCE_UPLOAD.at("GET", "/v3/instances/{instance}/upload"),
    DEPLOYMENT_EVENTS.at("GET", "/v3/deployments/{deployment}/events"),
    LOGS.at("GET", "/v3/logs"),
    STATS.at("GET", "/v3/stats"),
    RECOMMENDATION_LIST.at("GET", "/v3/recommendations"),
];

const CALLBACK: Parameter = required("callbackUrl", "The `http` URL to post events to.");

const EVENTS: Action = Action {
    endpoint: Endpoint::Events,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(events::stream(api, request)),
    describe: || {
        endpoint_spec("Streams Marathon-compatible events as server-sent events")
            .query(&[
                texts("event_type", "Only events of this type."),
                enum_param("plan-format", "`light` omits groups from plans.", &["light"]),
            ])
            .response_with_content(
                200,
                "A stream of `Event` objects, until either side disconnects.",
                &[("text/event-stream", Schema::of::<v2::Event>())],
            )
            .redirects("This server is not the leader; get events from the leader.")
    },
};

const SUBSCRIPTION_LIST: Action = Action {
    endpoint: Endpoint::SubscriptionList,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, _| Box::pin(async move { subscriptions::list(api) }),
    describe: || {
        endpoint_spec("Lists the event callback URLs").responses(200, "The URLs.", Schema::of::<v2::CallbackUrls>())
    },
};

const SUBSCRIPTION_ADD: Action = Action {
    endpoint: Endpoint::SubscriptionAdd,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, request| Box::pin(async move { subscriptions::add(api, request) }),
    describe: || {
        endpoint_spec("Subscribes a callback URL to events until the leader changes")
            .query(&[CALLBACK])
            .responses(200, "The event published for this change.", Schema::of::<v2::Event>())
            .errors(&[403, 422])
    },
};

const SUBSCRIPTION_REMOVE: Action = Action {
    endpoint: Endpoint::SubscriptionRemove,
    access: Access::ClusterWide(Role::Operator),
    handler: |api, request| Box::pin(async move { subscriptions::remove(api, request) }),
    describe: || {
        endpoint_spec("Unsubscribes a callback URL")
            .query(&[CALLBACK])
            .responses(200, "The event published for this change.", Schema::of::<v2::Event>())
            .errors(&[422])
    },
};

const HAPPENINGS: Action = Action {
    endpoint: Endpoint::Happenings,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(event_feed::cluster_events(api, request)),
    describe: || {
        endpoint_spec("Lists or streams cluster events with readable messages, oldest first")
            .query(&[
                text("app", "Only events about this app, or this group and its contents."),
                text("node", "Only events on this node."),
                enum_param("type", "Only events of this type.", &render::EVENT_TYPES),
                text(
                    "since",
                    "Only events at or after this time: a timestamp such as `2026-11-28T12:00:00Z` or a duration \
                         such as `10m`.",
                ),
                text("tail", "Number of past events to return. Default and maximum: 10,000."),
                text("after", "Resume after this event ID, like the `Last-Event-ID` header."),
                flag("follow", "Keep streaming new events until either side disconnects."),
            ])
            .response_with_content(
                200,
                "Events as NDJSON or server-sent events.",
                &[
                    ("application/x-ndjson", Schema::of::<v3::ClusterEvent>()),
                    ("text/event-stream", Schema::of::<v3::ClusterEvent>()),
                ],
            )
            .errors(&[406, 422])
    },
};

const STREAM: Action = Action {
    endpoint: Endpoint::Stream,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(live::stream(api, request)),
    describe: || {
        endpoint_spec("Streams the state of apps, deployments, nodes and locks, followed by changes")
            .local()
            .response_with_content(
                200,
                "Server-sent events: a `snapshot` at the start or after a gap, then `changes`.",
                &[("text/event-stream", Schema::of::<v3::StreamUpdate>())],
            )
            .errors(&[406])
    },
};

const INSTANCE_EXEC: Action = Action {
    endpoint: Endpoint::InstanceExec,
    access: Access::InScope(Role::Operator),
    handler: |api, request| Box::pin(exec::run(api, request)),
    describe: || {
        endpoint_spec("Runs a command in a container over a WebSocket, if the node allows it")
            .query(&[
                texts("command", "One argument of the command; repeat for each. Default: a shell."),
                flag("tty", "Allocate a terminal."),
                text("width", "Terminal width in columns. Default: 80."),
                text("height", "Terminal height in rows. Default: 24."),
                text("container", "The container to use in a pod."),
                text("user", "The user to run as: a name, a UID, or `uid:group`."),
                text("as", "Alternative to the `Ekiden-User` header for clients that cannot set headers."),
            ])
            .empty_response(101, "The session starts. docs/how-to/monitoring.md describes its messages.")
            .errors(&[403, 404, 409, 422, 426])
    },
};

const INSTANCE_ATTACH: Action = Action {
    endpoint: Endpoint::InstanceAttach,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(tunnels::attach(api, request)),
    describe: || {
        endpoint_spec("Passes input to a job that has the label `EKIDEN_STDIN`, with the messages of an exec session")
            .empty_response(
                101,
                "The session starts. Exit code 0 means that the input has arrived or the job has exited.",
            )
            .errors(&[403, 404, 409, 422, 426])
    },
};

const INSTANCE_PORT_FORWARD: Action = Action {
    endpoint: Endpoint::InstancePortForward,
    access: Access::InScope(Role::Operator),
    handler: |api, request| Box::pin(tunnels::port_forward(api, request)),
    describe: || {
        endpoint_spec("Carries one TCP connection to an instance in an exec session; the bytes 255, 1 end its output")
            .query(&[text("port", "The port in the container. Default: the app's first port.")])
            .empty_response(101, "The connection is open.")
            .errors(&[403, 404, 409, 422, 426])
    },
};

const INSTANCE_DOWNLOAD: Action = Action {
    endpoint: Endpoint::InstanceDownload,
    access: Access::InScope(Role::Operator),
    handler: |api, request| Box::pin(tunnels::download(api, request)),
    describe: || {
        endpoint_spec("Sends a container's file or directory in an exec session, as `data` in a tar archive")
            .query(&[text("path", "Its absolute path."), text("container", "The container to use in a pod.")])
            .empty_response(101, "The session starts. The archive is complete only if the exit code is 0.")
            .errors(&[403, 404, 409, 422, 426])
    },
};

const INSTANCE_UPLOAD: Action = Action {
    endpoint: Endpoint::InstanceUpload,
    access: Access::InScope(Role::Operator),
    handler: |api, request| Box::pin(tunnels::upload(api, request)),
    describe: || {
        endpoint_spec("Receives a file or directory for a container in an exec session, as `data` in a tar archive")
            .query(&[
                text("path", "The absolute path of the destination."),
                text("name", "The name that it gets if `path` is a directory. Without one, directories are merged."),
                text("container", "The container to use in a pod."),
            ])
            .empty_response(101, "The session starts. The copy is complete only if the exit code is 0.")
            .errors(&[403, 404, 409, 422, 426])
    },
};

const DEPLOYMENT_EVENTS: Action = Action {
    endpoint: Endpoint::DeploymentEvents,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(event_feed::deployment_events(api, request)),
    describe: || {
        endpoint_spec("Streams a deployment's progress as server-sent events until it finishes")
            .response_with_content(
                200,
                "Events. The last is `result`, which contains the deployment.",
                &[("text/event-stream", Schema::of::<v3::ClusterEvent>())],
            )
            .empty_response(204, "The client has already received all events.")
            .errors(&[404, 503])
    },
};

const LOGS: Action = Action {
    endpoint: Endpoint::Logs,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(logs::get(api, request)),
    describe: || {
        endpoint_spec(
            "Returns container logs, merged across instances and nodes, including those of removed containers",
        )
        .query(&[
            texts("app", "Logs of this app or pod."),
            text("group", "Logs of all apps and pods in this group and its subgroups."),
            text("deployment", "Logs of this deployment's apps since it started."),
            texts("instance", "Only this instance, by instance ID or task ID."),
            text("container", "Only this container of a pod."),
            text(
                "since",
                "Only lines at or after this time: a timestamp such as `2026-11-28T12:00:00Z` or a duration such \
                     as `10m`.",
            ),
            text("until", "Only lines before this time, in the same format as `since`."),
            text("tail", "Number of past lines to return, up to 10,000. Default: `all`."),
            flag("follow", "Keep streaming new lines until either side disconnects."),
            text("stream", "Only this stream: `stdout` or `stderr`."),
            text("grep", "Only lines that match this regular expression."),
            flag("invert", "Only lines that do not match `grep`."),
            flag("exact", "Return a job's exact output as Base64 chunks, where its node has captured it."),
            flag("times", "Prefix each text line with its timestamp."),
            flag("names", "Prefix each text line with its instance."),
            text("download", "Return a file attachment: `plain` or `gz`."),
            text("after", "Resume after this event ID, like the `Last-Event-ID` header."),
        ])
        .response_with_content(
            200,
            "Log lines as text, NDJSON, or resumable server-sent events.",
            &[
                ("text/plain", Schema::Text),
                ("application/x-ndjson", Schema::of::<v3::LoggedLine>()),
                ("text/event-stream", Schema::of::<v3::LogLines>()),
                ("application/gzip", Schema::Text),
            ],
        )
        .errors(&[404, 406, 422])
    },
};

const RECOMMENDATION_LIST: Action = Action {
    endpoint: Endpoint::RecommendationList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(recommendations::get(api, request)),
    describe: || {
        endpoint_spec("Recommends CPU and memory for apps from the last 14 days of usage")
            .query(&[text("app", "Only this app, or the apps in this group.")])
            .responses(200, "The recommendations.", Schema::of::<v3::RecommendationList>())
            .errors(&[404, 422])
    },
};

const STATS: Action = Action {
    endpoint: Endpoint::Stats,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(stats::get(api, request)),
    describe: || {
        endpoint_spec("Returns the CPU, memory, network and disk usage of instances for up to the last hour")
            .query(&[
                texts("app", "Only this app or pod."),
                texts("instance", "Only this instance, by instance ID or task ID."),
                texts("node", "Only instances on this node."),
                text(
                    "since",
                    "Start of the range: a timestamp such as `2026-11-28T12:00:00Z` or a duration such as `1h`. \
                     Default: `15m`. Without a filter, only current usage is returned.",
                ),
                text(
                    "step",
                    "Interval between data points: a multiple of `5s`, such as `1m`. The default gives at most 240 \
                     points.",
                ),
            ])
            .responses(200, "The resource usage.", Schema::of::<v3::Usage>())
            .errors(&[404, 422])
    },
};
