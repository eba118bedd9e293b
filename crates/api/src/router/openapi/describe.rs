//! The description, parameters and responses of each endpoint in the route table.

use super::operation::{DEPLOYMENT, JSON, LOCATION, Operation, Parameter, does, flag, required, text, texts, words};
use crate::router::routes::Endpoint;
use wire::schemas::Schema;
use wire::{to_wire, v2, v3};

const FORCE: Parameter = flag("force", "Supersede a deployment that locks the app, instead of failing with 409.");
const PROJECT: Parameter = text("project", "Only releases of this project, such as `/pay`.");
const DAYS: Parameter = text("days", "Length of the reporting period in days. Default: 30.");
const TO: Parameter = text("to", "Only deployments to this environment, such as `production`.");
const STRICT: Parameter = flag("strict", "Reject fields that have no effect.");
const PARTIAL: Parameter = flag("partialUpdate", "Keep the current values of omitted fields. Default: true.");
const SCALE: Parameter = flag("scale", "Reduce the app's instance count instead of replacing the killed instances.");
const WIPE: Parameter = flag("wipe", "Destroy the instances' persistent volumes. Cannot be combined with `scale`.");
const EMBED: Parameter = words(
    "embed",
    "Data to include in addition to the definition.",
    &["apps.tasks", "apps.lastTaskFailure", "apps.failures", "apps.readiness", "apps.taskStats"],
);
const GROUP_EMBED: Parameter = words(
    "embed",
    "Data to include for the group and its apps. Default: groups, apps and pods.",
    &[
        "group.groups",
        "group.apps",
        "group.pods",
        "group.apps.tasks",
        "group.apps.counts",
        "group.apps.deployments",
        "group.apps.readiness",
        "group.apps.lastTaskFailure",
        "group.apps.taskStats",
    ],
);
const CALLBACK: Parameter = required("callbackUrl", "The `http` URL to post events to.");

/// Returns the description of an endpoint.
pub(super) fn describe(endpoint: Endpoint) -> Operation {
    use Endpoint as It;
    let tasks = [(JSON, Schema::of::<v2::TaskList>()), ("text/plain", Schema::Text)];
    let killed = "The killed tasks, or with `scale`, the deployment that scales the app down.";
    match endpoint {
        It::AppCreate => does("Creates an app")
            .query(&[FORCE, STRICT])
            .reads(Schema::Definition)
            .creates(Schema::of::<v2::AppInfo>())
            .fails(&[409, 422]),
        It::AppDelete => does("Deletes an app and its instances (force defaults to true)")
            .query(&[FORCE])
            .deploys()
            .fails(&[404, 409, 422]),
        It::AppExplain => {
            does("Explains an app's status per node and suggests changes that would place its missing instances")
                .answers(200, "The explanation.", Schema::of::<v3::Explanation>())
                .fails(&[404])
        }
        It::AppGet => does("Shows an app with its instances")
            .query(&[EMBED])
            .answers(200, "The app.", Schema::of::<v2::AppSingle>())
            .fails(&[404]),
        It::AppList => does("Lists apps")
            .query(&[
                text("id", "Substring of the ID."),
                text("cmd", "Substring of the command, ignoring case."),
                text("label", "A label selector, such as `team==pay,tier in (a,b)`."),
                EMBED,
            ])
            .answers(200, "The apps, sorted by ID.", Schema::of::<v2::AppList>())
            .fails(&[422]),
        It::AppListBelow => does("Lists the apps in a group and its subgroups").query(&[EMBED]).answers(
            200,
            "The apps, sorted by ID.",
            Schema::of::<v2::AppStar>(),
        ),
        It::AppPatch => does("Updates fields of an app; in a merge patch, null unsets a field")
            .query(&[FORCE, STRICT])
            .patches(Schema::Update)
            .deploys()
            .fails(&[404, 409]),
        It::AppPatchMany => does("Updates fields of several apps in one deployment")
            .query(&[FORCE, STRICT])
            .patches(Schema::Updates)
            .deploys()
            .fails(&[404, 409]),
        It::AppPut => does("Updates or creates an app, or rolls it back to a version")
            .query(&[FORCE, PARTIAL, STRICT])
            .reads(Schema::Update)
            .deploys()
            .creates(Schema::of::<v2::DeploymentResult>())
            .fails(&[404, 409]),
        It::AppPutMany => does("Updates or creates several apps in one deployment")
            .query(&[FORCE, PARTIAL, STRICT])
            .reads(Schema::Updates)
            .deploys()
            .creates(Schema::of::<v2::DeploymentResult>())
            .fails(&[404, 409]),
        It::AppRestart => does("Replaces all instances of an app").query(&[FORCE]).deploys().fails(&[404, 409, 422]),
        It::AppSummary => does("Shows the summary and status of an app or pod")
            .answers(200, "The app.", Schema::of::<v3::AppSummary>())
            .fails(&[404]),
        It::AppSummaryList => does("Lists summaries and statuses of apps and pods")
            .query(&[
                text("kind", "Only this kind: `app` or `pod`."),
                text("group", "Only apps in this group or its subgroups."),
                texts("status", "Only apps with one of these statuses."),
                text("label", "A label selector, such as `team==pay,tier in (a,b)`."),
                text("text", "Substring of the ID, image or command, ignoring case."),
            ])
            .answers(200, "The apps, sorted by ID.", Schema::of::<v3::AppSummaryList>())
            .fails(&[422]),
        It::AppRollBack => does("Rolls an app, or all apps of a group, back to an earlier version and pins them there")
            .query(&[FORCE])
            .reads(Schema::of::<v3::RollbackRequest>())
            .answers_with(202, "The rollback is accepted.", Schema::of::<v3::Rollback>(), &[DEPLOYMENT, LOCATION])
            .fails(&[404, 409]),
        It::AppTaskDelete => does("Kills one instance of an app")
            .query(&[SCALE, FORCE, WIPE])
            .answers(200, killed, Schema::either::<v2::TaskSingle, v2::DeploymentResult>())
            .fails(&[404, 409, 422]),
        It::AppTaskList => {
            does("Lists an app's instances").answers_in(200, "The instances.", &tasks).fails(&[404, 406])
        }
        It::AppTaskListBelow => does("Lists the instances of all apps in a group and its subgroups")
            .answers_in(200, "The instances.", &tasks)
            .fails(&[406]),
        It::AppTasksDelete => does("Kills an app's instances")
            .query(&[text("host", "Only instances on this host."), SCALE, FORCE, WIPE])
            .answers(200, killed, Schema::either::<v2::TaskList, v2::DeploymentResult>())
            .fails(&[404, 409, 422]),
        It::AppVersionGet => {
            does("Shows a stored version of an app").answers(200, "The version.", Schema::of::<v2::App>()).fails(&[404])
        }
        It::AppVersionHistory => {
            does("Lists the stored versions of an app or pod with their requester, commit, build and outcome")
                .answers(200, "The versions, newest first.", Schema::of::<v3::VersionList>())
                .fails(&[404])
        }
        It::AppVersionList => does("Lists an app's stored versions, newest first")
            .answers(200, "The versions.", Schema::of::<v2::VersionList>())
            .fails(&[404]),
        It::Deploy => does("Creates, replaces or patches apps in one deployment")
            .query(&[STRICT])
            .reads(Schema::Deploy)
            .accepts_order()
            .fails(&[403, 404, 409, 412]),
        It::Plan => does("Performs a dry run of a deploy request")
            .query(&[STRICT])
            .reads(Schema::Deploy)
            .answers(200, "The planned changes.", Schema::of::<v3::Plan>())
            .fails(&[404, 409]),
        It::DeploymentCancel => does("Rolls back a deployment, or with force, cancels it without a rollback")
            .query(&[flag("force", "Cancel the deployment without reverting its changes.")])
            .deploys()
            .answers_empty(202, "The deployment was cancelled without a rollback.")
            .fails(&[404, 409, 422]),
        It::DeploymentContinue => does("Resumes a paused deployment")
            .answers(200, "The deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 409]),
        It::DeploymentEnd => does("Cancels a deployment without rolling it back")
            .answers(200, "The deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 409, 422]),
        It::DeploymentEvents => does("Streams a deployment's progress as server-sent events until it finishes")
            .answers_in(
                200,
                "Events. The last is `result`, which contains the deployment.",
                &[("text/event-stream", Schema::of::<v3::ClusterEvent>())],
            )
            .answers_empty(204, "The client has already received all events.")
            .fails(&[404, 503]),
        It::DeploymentExplain => does("Explains why a deployment is waiting or has failed")
            .answers(200, "The explanation.", Schema::of::<v3::Account>())
            .fails(&[404]),
        It::DeploymentGet => does("Shows an active or finished deployment")
            .query(&[text(
                "wait",
                "Respond when the deployment finishes or after this duration, such as `30s` or `10m` (maximum `1h`). \
                 Blank lines may precede the JSON.",
            )])
            .answers(200, "The deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 422]),
        It::DeploymentHistory => does("Lists active and finished deployments, oldest first").answers(
            200,
            "The deployments.",
            Schema::of::<v3::DeploymentList>(),
        ),
        It::DeploymentList => does("Lists the deployments in progress").answers(
            200,
            "The deployments.",
            Schema::of::<Vec<v2::Deployment>>(),
        ),
        It::ErrorPage => does("Explains an error code and how to fix the error")
            .query(&[
                text("before", "Only deployments accepted before this time, including archived ones."),
                text("limit", "With `before`: the number of most recent deployments to return. Default: 100."),
                text("app", "Only deployments that change this app or pod."),
            ])
            .local()
            .answers_in(200, "The page, as Markdown.", &[("text/markdown", Schema::Text)])
            .fails(&[404]),
        It::DeploymentPause => does("Pauses a deployment, so that it starts and stops no more instances")
            .answers(200, "The deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 409]),
        It::DeploymentRollback => does("Starts a deployment that reverts a deployment in progress")
            .answers(202, "The rollback deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 409, 422]),
        It::Events => does("Streams Marathon-compatible events as server-sent events")
            .query(&[
                texts("event_type", "Only events of this type."),
                words("plan-format", "`light` omits groups from plans.", &["light"]),
            ])
            .answers_in(
                200,
                "A stream of `Event` objects, until either side disconnects.",
                &[("text/event-stream", Schema::of::<v2::Event>())],
            )
            .redirects("This server is not the leader; get events from the leader."),
        It::Happenings => does("Lists or streams cluster events with readable messages, oldest first")
            .query(&[
                text("app", "Only events about this app, or this group and its contents."),
                text("node", "Only events on this node."),
                words("type", "Only events of this type.", &to_wire::TYPES),
                text(
                    "since",
                    "Only events at or after this time: a timestamp such as `2026-11-28T12:00:00Z` or a duration \
                         such as `10m`.",
                ),
                text("tail", "Number of past events to return. Default and maximum: 10,000."),
                text("after", "Resume after this event ID, like the `Last-Event-ID` header."),
                flag("follow", "Keep streaming new events until either side disconnects."),
            ])
            .answers_in(
                200,
                "Events as NDJSON or server-sent events.",
                &[
                    ("application/x-ndjson", Schema::of::<v3::ClusterEvent>()),
                    ("text/event-stream", Schema::of::<v3::ClusterEvent>()),
                ],
            )
            .fails(&[406, 422]),
        It::GroupApps => does("Lists the apps in a group and its subgroups")
            .query(&[GROUP_EMBED])
            .answers(200, "The apps, sorted by ID.", Schema::of::<Vec<v2::App>>())
            .fails(&[404]),
        It::GroupCreate => does("Creates a group and its contents")
            .query(&[FORCE, STRICT])
            .reads(Schema::Group)
            .creates(Schema::of::<v2::DeploymentResult>())
            .fails(&[404, 403, 409]),
        It::GroupDelete => does("Deletes a group and its contents").query(&[FORCE]).deploys().fails(&[404, 409, 422]),
        It::GroupGet => does("Shows a group and its contents")
            .query(&[GROUP_EMBED])
            .answers(200, "The group.", Schema::of::<v2::GroupInfo>())
            .fails(&[404]),
        It::GroupPatch => does("Accepts Marathon's group role setting, which has no effect")
            .reads(Schema::Object)
            .answers_empty(200, "Nothing changes.")
            .fails(&[404]),
        It::GroupPut => does("Updates, creates, scales or rolls back a group")
            .query(&[FORCE, STRICT, flag("dryRun", "Return the deployment steps without changing anything.")])
            .reads(Schema::Group)
            .deploys_or::<v2::DeploymentSteps>()
            .fails(&[403, 404, 409]),
        It::GroupRestore => does("Rolls a group back to a version of the group tree")
            .query(&[FORCE])
            .deploys()
            .fails(&[403, 404, 409, 422]),
        It::GroupVersionGet => does("Shows a group at a version of the group tree")
            .query(&[GROUP_EMBED])
            .answers(200, "The group.", Schema::of::<v2::GroupInfo>())
            .fails(&[404, 422]),
        It::GroupVersionList => does("Lists the stored versions of the group tree, newest first")
            .answers(200, "The versions.", Schema::of::<Vec<String>>())
            .fails(&[404]),
        It::Help => does("Shows this list").local().answers_in(200, "An HTML page.", &[("text/html", Schema::Text)]),
        It::Info => does("Shows the server's version and configuration").answers(
            200,
            "Server information.",
            Schema::of::<v2::Info>(),
        ),
        It::InstanceExec => does("Runs a command in a container over a WebSocket, if the node allows it")
            .query(&[
                texts("command", "One argument of the command; repeat for each. Default: a shell."),
                flag("tty", "Allocate a terminal."),
                text("width", "Terminal width in columns. Default: 80."),
                text("height", "Terminal height in rows. Default: 24."),
                text("container", "The container to use in a pod."),
                text("user", "The user to run as: a name, a UID, or `uid:group`."),
                text("as", "Alternative to the `Ekiden-User` header for clients that cannot set headers."),
            ])
            .answers_empty(101, "The session starts. docs/exec.md describes its messages.")
            .fails(&[403, 404, 409, 422, 426]),
        It::InstanceExplain => does("Explains an instance's status, or why it terminated")
            .answers(200, "The explanation.", Schema::of::<v3::Account>())
            .fails(&[404]),
        It::Leader => {
            does("Shows the current leader").answers(200, "The leader.", Schema::of::<v2::LeaderInfo>()).fails(&[404])
        }
        It::LeaderAbdicate => does("Transfers leadership to another server")
            .query(&[text("backup", "A URI. Ignored."), text("restore", "A URI. Ignored.")])
            .answers(200, "Leadership was transferred.", Schema::of::<v2::Message>())
            .fails(&[422]),
        It::SessionBegin => does("Starts a browser session by storing a token in an HttpOnly cookie")
            .reads(Schema::of::<v3::SessionRequest>())
            .answers_with(
                200,
                "The token's owner and permissions.",
                Schema::of::<v3::Session>(),
                &[("Set-Cookie", "The session cookie.")],
            )
            .fails(&[401]),
        It::SessionEnd => does("Ends a browser session and revokes its token if it came from single sign-on")
            .query(&[flag("everywhere", "Also end the user's other single sign-on sessions.")])
            .answers_empty(204, "The session has ended.")
            .fails(&[422]),
        It::SessionGet => does("Shows the caller's identity and permissions")
            .answers(200, "The session.", Schema::of::<v3::Session>())
            .fails(&[]),
        It::LoginBegin => does("Starts a single sign-on login in a browser")
            .answers_with(
                200,
                "The provider's authorization URL.",
                Schema::of::<v3::LoginBegun>(),
                &[("Set-Cookie", "A cookie that identifies the login when the browser returns.")],
            )
            .fails(&[404, 500]),
        It::LoginFinish => does("Completes a browser login with the provider's authorization code")
            .reads(Schema::of::<v3::LoginRequest>())
            .answers_with(
                200,
                "The user's identity and permissions.",
                Schema::of::<v3::Session>(),
                &[("Set-Cookie", "The session cookie.")],
            )
            .fails(&[403, 404, 500]),
        It::LoginOfDevice => does("Starts a device login, in which the user enters a code at the identity provider")
            .answers(200, "The verification URL and user code.", Schema::of::<v3::DeviceLogin>())
            .fails(&[404, 500]),
        It::LoginLook => does("Polls a device login")
            .reads(Schema::of::<v3::DeviceRequest>())
            .answers(200, "The login is complete; the response contains the token.", Schema::of::<v3::DeviceAnswer>())
            .answers(202, "The login is pending.", Schema::of::<v3::DeviceAnswer>())
            .fails(&[403, 404, 500]),
        It::Audit => does("Lists audit log entries for changes and denied requests")
            .query(&[
                text("user", "Only requests by this user."),
                flag("denied", "Only denied requests."),
                text(
                    "since",
                    "Only requests at or after this time: a timestamp such as `2026-11-28T12:00:00Z` or a \
                         duration such as `10m`.",
                ),
                text("tail", "Number of most recent entries to return. Default and maximum: 1000."),
                flag("own", "Only entries recorded by the server that receives this request."),
            ])
            .answers(200, "The entries, oldest first.", Schema::of::<v3::Audit>())
            .fails(&[422]),
        It::TokenAdd => does("Creates an API token")
            .reads(Schema::of::<v3::TokenRequest>())
            .answers_with(201, "The token. Its secret is returned only once.", Schema::of::<v3::Token>(), &[LOCATION])
            .fails(&[409]),
        It::TokenList => does("Lists tokens without their secrets").answers(
            200,
            "The tokens, sorted by name.",
            Schema::of::<v3::TokenList>(),
        ),
        It::TokenRevoke => does("Revokes a token").answers_empty(204, "The token is revoked.").fails(&[404, 409]),
        It::SecretGet => does("Shows a secret's versions and the apps that use it, but never its value")
            .answers(200, "The secret.", Schema::of::<v3::Secret>())
            .fails(&[404]),
        It::SecretList => does("Lists secrets with their versions and the apps that use them, but never their values")
            .answers(200, "The secrets, sorted by path.", Schema::of::<v3::SecretList>()),
        It::SecretRemove => does("Removes an unused secret and all its versions")
            .answers_empty(204, "The secret is removed.")
            .fails(&[404, 409]),
        It::SecretSet => does("Creates or updates a secret")
            .query(&[FORCE])
            .reads(Schema::of::<v3::SecretRequest>())
            .answers_with(201, "The secret was created.", Schema::of::<v3::Secret>(), &[LOCATION])
            .answers_with(200, "The secret was updated.", Schema::of::<v3::Secret>(), &[LOCATION, DEPLOYMENT])
            .fails(&[403, 409]),
        It::PolicyGet => does("Shows a group's run policy and resource usage")
            .answers(200, "The run policy.", Schema::of::<v3::RunPolicy>())
            .fails(&[404]),
        It::PolicyList => does("Lists run policies").answers(
            200,
            "The run policies, sorted by path.",
            Schema::of::<v3::RunPolicyList>(),
        ),
        It::PolicyRemove => does("Removes a run policy; the policies of parent groups still apply")
            .answers_empty(204, "The policy is removed.")
            .fails(&[404]),
        It::PolicySet => does("Sets a group's run policy: the features its apps may use and their total quota")
            .reads(Schema::of::<v3::RunPolicy>())
            .answers_with(200, "The policy is in effect.", Schema::of::<v3::RunPolicy>(), &[LOCATION])
            .fails(&[403]),
        It::DataList => does("Lists data snapshots on all nodes, including those in progress")
            .query(&[text("name", "Only snapshots with this name, such as `/staging-db`.")])
            .answers(200, "The snapshots.", Schema::of::<v3::DataList>())
            .fails(&[422]),
        It::DataRemove => does("Removes a data snapshot from every store")
            .query(&[required("taken", "The time of the snapshot, such as `2026-12-24T13:05:00.000Z`.")])
            .answers_empty(204, "The snapshot is removed.")
            .fails(&[409, 422]),
        It::DataTake => does("Starts a snapshot of an app's data; use `GET` to follow its progress")
            .reads(Schema::of::<v3::DataRequest>())
            .answers(202, "The snapshot has started.", Schema::of::<v3::DataSnapshot>())
            .fails(&[404, 409]),
        It::ImportCancel => does("Cancels the running import and returns the app to its previous volumes")
            .answers(200, "The cancelled import.", Schema::of::<v3::Import>())
            .fails(&[404, 409]),
        It::ImportGet => does("Shows the latest import of an app")
            .answers(200, "The import.", Schema::of::<v3::Import>())
            .fails(&[404]),
        It::ImportStart => does("Validates a snapshot and starts to load it into new volumes of an app")
            .reads(Schema::of::<v3::ImportRequest>())
            .answers(202, "The import has started.", Schema::of::<v3::Import>())
            .fails(&[404, 409]),
        It::VolumeList => does("Lists persistent volumes, including unused and retained ones")
            .query(&[text("app", "Only volumes of this app or group."), text("node", "Only volumes on this node.")])
            .answers(200, "The volumes.", Schema::of::<v3::VolumeList>())
            .fails(&[422]),
        It::VolumeRemove => does("Destroys a retained or unused volume")
            .answers_empty(204, "The volume's node deletes it as soon as no container uses it.")
            .fails(&[404, 405, 409]),
        It::VolumeRestore => {
            does("Gives retained or unused volumes to an app, and re-creates the app if it was removed")
                .reads(Schema::of::<v3::VolumeRestoreRequest>())
                .answers(200, "The volumes are restored.", Schema::of::<v3::VolumeRestore>())
                .fails(&[403, 404, 409])
        }
        It::PerfReportAdd => does("Stores a performance comparison report for an app")
            .reads(Schema::of::<v3::PerfReportRequest>())
            .answers(201, "The report is stored.", Schema::of::<v3::PerfReport>()),
        It::PerfReportList => does("Lists performance comparison reports, newest first")
            .query(&[text("app", "Only reports for this app, such as `/pay/api`.")])
            .answers(200, "The reports.", Schema::of::<v3::PerfReportList>())
            .fails(&[422]),
        It::ReleaseGet => does("Shows a release with its notes, app file and images")
            .answers(200, "The release.", Schema::of::<v3::Release>())
            .fails(&[404]),
        It::ReleaseList => does("Lists releases, newest first")
            .query(&[PROJECT])
            .answers(200, "The releases, without their contents.", Schema::of::<v3::ReleaseList>())
            .fails(&[422]),
        It::ReleasePut => does("Creates a release; each commit has at most one")
            .reads(Schema::of::<v3::ReleaseRequest>())
            .answers_with(201, "The release was created.", Schema::of::<v3::Release>(), &[LOCATION])
            .answers_with(200, "The commit's existing release.", Schema::of::<v3::Release>(), &[LOCATION])
            .fails(&[409]),
        It::Flow => does("Shows release lead times, broken down by stage")
            .query(&[DAYS, TO])
            .answers(200, "Statistics over the retained history.", Schema::of::<v3::Flow>())
            .fails(&[422]),
        It::EnvironmentGet => does("Shows an environment with its apps and their addresses")
            .answers(200, "The environment.", Schema::of::<v3::Environment>())
            .fails(&[404]),
        It::EnvironmentList => does("Lists environments, such as previews: groups that are removed as a unit").answers(
            200,
            "The environments, sorted by path.",
            Schema::of::<v3::EnvironmentList>(),
        ),
        It::EnvironmentPut => {
            does("Creates an environment from copies of a group's apps, updates it, or extends its lifetime")
                .reads(Schema::of::<v3::EnvironmentRequest>())
                .answers(200, "The environment is updated; no deployment was needed.", Schema::of::<v3::Environment>())
                .accepts_order()
                .fails(&[403, 404, 409])
        }
        It::EnvironmentRemove => does("Removes an environment and everything in it")
            .accepts_order()
            .answers_empty(204, "The environment was empty.")
            .fails(&[404, 409]),
        It::LockAdd => does("Locks an app, pod or group against changes by other users, or pins an app or pod")
            .reads(Schema::of::<v3::LockRequest>())
            .answers_with(201, "The lock was acquired.", Schema::of::<v3::Lock>(), &[LOCATION])
            .answers_with(200, "The existing lock was extended.", Schema::of::<v3::Lock>(), &[LOCATION])
            .fails(&[403, 404, 409]),
        It::LockDelete => does("Releases a lock or removes a pin")
            .query(&[text("break", "The reason for breaking another user's lock.")])
            .answers_empty(204, "The lock is released.")
            .fails(&[404, 409, 422]),
        It::LockGet => does("Shows a lock or a pin").answers(200, "The lock.", Schema::of::<v3::Lock>()).fails(&[404]),
        It::LockList => does("Lists locks and pins")
            .query(&[text("path", "Only locks on this path, its parent groups or its contents.")])
            .answers(200, "The locks, oldest first.", Schema::of::<v3::LockList>())
            .fails(&[422]),
        It::Logs => does(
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
        .answers_in(
            200,
            "Log lines as text, NDJSON, or resumable server-sent events.",
            &[
                ("text/plain", Schema::Text),
                ("application/x-ndjson", Schema::of::<v3::LoggedLine>()),
                ("text/event-stream", Schema::of::<v3::LogLines>()),
                ("application/gzip", Schema::Text),
            ],
        )
        .fails(&[404, 406, 422]),
        It::LoggingGet => does("Shows this server's log levels")
            .local()
            .answers(200, "The level of each logger.", Schema::of::<std::collections::BTreeMap<String, String>>())
            .fails(&[404]),
        It::LoggingSet => does("Sets a log level on this server")
            .local()
            .reads(Schema::of::<v2::LoggerChange>())
            .answers(200, "The applied change.", Schema::of::<v2::LoggerChange>())
            .fails(&[404]),
        It::MemberRemove => does("Removes a server from the cluster permanently")
            .answers_empty(204, "The server is removed.")
            .fails(&[404, 409]),
        It::MemberList => does("Lists the servers with their self-reported status; works without a leader")
            .query(&[flag("own", "Return only the server that receives this request.")])
            .local()
            .answers(200, "The servers, sorted by address.", Schema::of::<v3::MemberList>())
            .fails(&[422]),
        It::Metrics => does("Returns this server's metrics in Marathon's JSON format or the Prometheus text format")
            .local()
            .answers_in(200, "The metrics.", &[(JSON, Schema::of::<v2::Metrics>()), ("text/plain", Schema::Text)]),
        It::MetricsText => does("Returns this server's metrics in the Prometheus text format").local().answers_in(
            200,
            "The metrics.",
            &[("text/plain", Schema::Text)],
        ),
        It::BreakerForce => does("Overrides the node-loss circuit breaker and marks unresponsive nodes as lost")
            .query(&[text("node", "A node to mark as lost; repeatable. Default: all unresponsive nodes.")])
            .answers(
                200,
                "The nodes are marked as lost and their instances will be replaced.",
                Schema::of::<v3::GivenUp>(),
            )
            .fails(&[409]),
        It::NodeClose => does("Cordons a node and optionally drains it")
            .reads(Schema::of::<v3::CordonRequest>())
            .answers(200, "The node.", Schema::of::<v3::Node>())
            .fails(&[404]),
        It::NodeDrain => does("Shows where a drain would move a node's instances, and why any cannot move")
            .answers(200, "The planned or remaining moves.", Schema::of::<v3::Drain>())
            .fails(&[404]),
        It::NodeOpen => does("Uncordons a node").answers_empty(204, "The node is uncordoned.").fails(&[404]),
        It::NodeDelete => does("Removes a lost node and the records of everything on it")
            .answers_empty(204, "The node is removed.")
            .fails(&[404, 409]),
        It::NodeExplain => does("Explains why a node accepts no new instances and how to fix it")
            .answers(200, "The explanation.", Schema::of::<v3::Account>())
            .fails(&[404]),
        It::NodeGet => {
            does("Shows a node with its instances").answers(200, "The node.", Schema::of::<v3::Node>()).fails(&[404])
        }
        It::NodeList => does("Lists nodes with their status, capacity and usage").answers(
            200,
            "The nodes, sorted by name.",
            Schema::of::<v3::NodeList>(),
        ),
        It::OpenApi => does("Returns the OpenAPI document").local().answers(200, "OpenAPI 3.", Schema::Object),
        It::OrphanAdopt => does("Adopts orphaned containers as instances of their apps, without restarting them")
            .query(&[text("id", "An orphan's ID; repeatable. Default: all orphans.")])
            .answers(200, "The result for each orphan.", Schema::of::<v3::Adoption>())
            .fails(&[404, 409]),
        It::OrphanAdoptPlan => does("Performs a dry run of adopting orphans")
            .query(&[text("id", "An orphan's ID; repeatable. Default: all orphans.")])
            .answers(200, "The predicted result for each orphan.", Schema::of::<v3::Adoption>())
            .fails(&[404]),
        It::OrphanDelete => does("Stops and removes an orphaned container")
            .answers_empty(204, "The node's agent will stop and remove the container.")
            .fails(&[404]),
        It::OrphanList => does("Lists orphaned containers and why they have no assignment").answers(
            200,
            "The orphans, sorted by node.",
            Schema::of::<v3::OrphanList>(),
        ),
        It::RebalanceBegin => does("Moves instances to better nodes, stopping each once its replacement is healthy")
            .reads(Schema::of::<v3::RebalanceRequest>())
            .answers(200, "The number of instances being moved.", Schema::of::<v3::Rebalance>())
            .fails(&[404]),
        It::RebalanceEnd => does("Cancels the moves of instances that have no replacement yet")
            .answers_empty(204, "The remaining moves are cancelled."),
        It::RebalancePlan => does("Shows which instances should move to other nodes, and why any cannot").answers(
            200,
            "The suggested moves.",
            Schema::of::<v3::Rebalance>(),
        ),
        It::Ready => does("Checks whether this server is ready: it is the leader or knows one")
            .local()
            .answers(200, "The server is ready.", Schema::of::<v2::LeaderInfo>())
            .fails(&[503]),
        It::Ping => does("Responds with pong")
            .local()
            .answers_in(200, "pong", &[("text/plain", Schema::Text), ("text/html", Schema::Text), (JSON, Schema::Text)])
            .answers_empty(204, "The client accepts none of these media types."),
        It::PluginList => does("Lists plugins; the list is always empty").answers(
            200,
            "An empty list.",
            Schema::of::<v2::PluginList>(),
        ),
        It::PodCreate => does("Creates a pod")
            .query(&[FORCE, STRICT])
            .reads(Schema::Pod)
            .creates(Schema::of::<v2::Pod>())
            .fails(&[403, 409]),
        It::PodDelete => does("Deletes a pod and its instances")
            .query(&[FORCE])
            .answers_empty(202, "Accepted. The `Marathon-Deployment-Id` header identifies the deployment.")
            .fails(&[404, 409, 422]),
        It::PodGet => does("Shows a pod's definition").answers(200, "The pod.", Schema::of::<v2::Pod>()).fails(&[404]),
        It::PodInstanceDelete => does("Kills one instance of a pod")
            .query(&[WIPE])
            .answers(200, "The killed instance.", Schema::of::<v2::PodInstance>())
            .fails(&[404, 422]),
        It::PodInstancesDelete => does("Kills instances of a pod")
            .query(&[WIPE])
            .reads(Schema::of::<Vec<String>>())
            .answers(200, "The killed instances.", Schema::of::<Vec<v2::PodInstance>>())
            .fails(&[404]),
        It::PodList => {
            does("Lists pod definitions").answers(200, "The pods, sorted by ID.", Schema::of::<Vec<v2::Pod>>())
        }
        It::PodPut => does("Updates or creates a pod")
            .query(&[FORCE, STRICT])
            .reads(Schema::Pod)
            .answers(200, "The change is accepted.", Schema::of::<v2::Pod>())
            .creates(Schema::of::<v2::Pod>())
            .fails(&[403, 404, 409]),
        It::PodStatus => {
            does("Shows a pod with its instances").answers(200, "The pod.", Schema::of::<v2::PodStatus>()).fails(&[404])
        }
        It::PodStatusList => does("Lists pods with their instances").answers(
            200,
            "The pods, sorted by ID.",
            Schema::of::<Vec<v2::PodStatus>>(),
        ),
        It::PodVersionGet => {
            does("Shows a stored version of a pod").answers(200, "The version.", Schema::of::<v2::Pod>()).fails(&[404])
        }
        It::PodVersionList => does("Lists a pod's stored versions, newest first")
            .answers(200, "The versions.", Schema::of::<Vec<String>>())
            .fails(&[404]),
        It::QueueDelayDelete => does("Resets the launch backoff of a failing app")
            .answers_empty(204, "The next launch is not delayed.")
            .fails(&[404]),
        It::QueueList => does("Lists apps that are missing instances, and why")
            .query(&[words(
                "embed",
                "Accepted for compatibility with Marathon; Ekiden has no offers.",
                &["lastUnusedOffers"],
            )])
            .answers(200, "The queue.", Schema::of::<v2::Queue>()),
        It::Root => does("Serves the web UI to browsers and redirects other clients to it")
            .local()
            .answers_in(200, "The page.", &[("text/html", Schema::Text)])
            .answers_empty(304, "Not modified.")
            .redirects("Redirect to `/ui/`."),
        It::SchemaApp => does("Returns the JSON Schema (draft 4) of an app definition").local().answers(
            200,
            "The schema.",
            Schema::Object,
        ),
        It::SchemaGroup => {
            does("Returns the JSON Schema (draft 4) of a group").local().answers(200, "The schema.", Schema::Object)
        }
        It::SnapshotGet => does("Returns a snapshot of the cluster state for backup and restore")
            .answers_in(200, "The snapshot.", &[("application/octet-stream", Schema::Text)])
            .fails(&[503]),
        It::Stats => does("Returns the CPU, memory, network and disk usage of instances for up to the last hour")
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
            .answers(200, "The resource usage.", Schema::of::<v3::Usage>())
            .fails(&[404, 422]),
        It::Stream => does("Streams the state of apps, deployments, nodes and locks, followed by changes")
            .local()
            .answers_in(
                200,
                "Server-sent events: a `snapshot` at the start or after a gap, then `changes`.",
                &[("text/event-stream", Schema::of::<v3::StreamPart>())],
            )
            .fails(&[406]),
        It::SubscriptionAdd => does("Subscribes a callback URL to events until the leader changes")
            .query(&[CALLBACK])
            .answers(200, "The event published for this change.", Schema::of::<v2::Event>())
            .fails(&[403, 422]),
        It::SubscriptionList => {
            does("Lists the event callback URLs").answers(200, "The URLs.", Schema::of::<v2::CallbackUrls>())
        }
        It::SubscriptionRemove => does("Unsubscribes a callback URL")
            .query(&[CALLBACK])
            .answers(200, "The event published for this change.", Schema::of::<v2::Event>())
            .fails(&[422]),
        It::TaskList => does("Lists the instances of all apps")
            .query(&[words("status", "Only instances in this state.", &["running", "staging"])])
            .answers_in(200, "The instances.", &tasks)
            .fails(&[406, 422]),
        It::TasksDelete => does("Kills instances of any apps")
            .query(&[SCALE, FORCE, WIPE])
            .reads(Schema::of::<v2::DeleteTasks>())
            .answers(200, killed, Schema::either::<v2::TaskList, v2::DeploymentResult>())
            .fails(&[409]),
        It::UiAsset => does("Serves a file of the web UI")
            .local()
            .answers_in(
                200,
                "The file.",
                &[("text/javascript", Schema::Text), ("text/css", Schema::Text), ("image/svg+xml", Schema::Text)],
            )
            .answers_empty(304, "Not modified.")
            .fails(&[404]),
        It::UiPage => does("Serves the web UI's single-page application")
            .local()
            .answers_in(200, "The page.", &[("text/html", Schema::Text)])
            .answers_empty(304, "Not modified."),
    }
}
