//! What each endpoint does, takes and answers: the table beside that of the routes.

use super::operation::{DEPLOYMENT, JSON, LOCATION, Operation, Parameter, does, flag, required, text, texts, words};
use crate::router::routes::Endpoint;
use wire::schemas::Schema;
use wire::{to_wire, v2, v3};

const FORCE: Parameter = flag("force", "Whether a deployment that holds the app is superseded; it is 409 otherwise.");
const PROJECT: Parameter = text("project", "Only releases of this project, such as `/pay`.");
const DAYS: Parameter = text("days", "How many days are looked at; 30 unless it is said.");
const TO: Parameter = text("to", "Only deployments to this environment, such as `production`.");
const STRICT: Parameter = flag("strict", "Whether fields that have no effect are refused.");
const PARTIAL: Parameter =
    flag("partialUpdate", "Whether fields that are not given stay as they are; they do unless it is false.");
const SCALE: Parameter =
    flag("scale", "Whether the app shall have fewer instances from now on; those killed are replaced otherwise.");
const WIPE: Parameter =
    flag("wipe", "Whether the persistent volumes of the instances are destroyed; not together with `scale`.");
const EMBED: Parameter = words(
    "embed",
    "What is printed beside the definition.",
    &["apps.tasks", "apps.lastTaskFailure", "apps.failures", "apps.readiness", "apps.taskStats"],
);
const GROUP_EMBED: Parameter = words(
    "embed",
    "What is printed of the group, and beside the definitions of its apps; groups, apps and pods if none is named.",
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
const CALLBACK: Parameter = required("callbackUrl", "Where events are posted to: an `http` URL.");

/// The endpoint's own words.
pub(super) fn describe(endpoint: Endpoint) -> Operation {
    use Endpoint as It;
    let tasks = [(JSON, Schema::of::<v2::TaskList>()), ("text/plain", Schema::Text)];
    let killed = "What was killed; with `scale`, the deployment that lowers the number of instances.";
    match endpoint {
        It::AppCreate => does("Creates an app")
            .query(&[FORCE, STRICT])
            .reads(Schema::Definition)
            .creates(Schema::of::<v2::AppInfo>())
            .fails(&[409, 422]),
        It::AppDelete => does("Deletes an app and its instances; force is true unless it is said to be false")
            .query(&[FORCE])
            .deploys()
            .fails(&[404, 409, 422]),
        It::AppExplain => {
            does("Says why an app is as it is, node by node, and which change would place what it misses")
                .answers(200, "Why.", Schema::of::<v3::Explanation>())
                .fails(&[404])
        }
        It::AppGet => does("Shows an app with its instances")
            .query(&[EMBED])
            .answers(200, "The app.", Schema::of::<v2::AppSingle>())
            .fails(&[404]),
        It::AppList => does("Lists apps")
            .query(&[
                text("id", "Part of the id."),
                text("cmd", "Part of the command, in any case."),
                text("label", "A selector, such as `team==pay,tier in (a,b)`."),
                EMBED,
            ])
            .answers(200, "The apps, by id.", Schema::of::<v2::AppList>())
            .fails(&[422]),
        It::AppListBelow => does("Lists the apps below a group, at any depth").query(&[EMBED]).answers(
            200,
            "The apps, by id.",
            Schema::of::<v2::AppStar>(),
        ),
        It::AppPatch => does("Changes parts of an app; as a merge patch it unsets fields with null")
            .query(&[FORCE, STRICT])
            .patches(Schema::Update)
            .deploys()
            .fails(&[404, 409]),
        It::AppPatchMany => does("Changes parts of several apps in one deployment")
            .query(&[FORCE, STRICT])
            .patches(Schema::Updates)
            .deploys()
            .fails(&[404, 409]),
        It::AppPut => does("Changes an app, creates it, or rolls it back to a version")
            .query(&[FORCE, PARTIAL, STRICT])
            .reads(Schema::Update)
            .deploys()
            .creates(Schema::of::<v2::DeploymentResult>())
            .fails(&[404, 409]),
        It::AppPutMany => does("Changes or creates several apps in one deployment")
            .query(&[FORCE, PARTIAL, STRICT])
            .reads(Schema::Updates)
            .deploys()
            .creates(Schema::of::<v2::DeploymentResult>())
            .fails(&[404, 409]),
        It::AppRestart => does("Replaces all instances of an app").query(&[FORCE]).deploys().fails(&[404, 409, 422]),
        It::AppSummary => does("Shows how an app or a pod is, in short")
            .answers(200, "The app.", Schema::of::<v3::AppSummary>())
            .fails(&[404]),
        It::AppSummaryList => does("Lists apps and pods in short, with how each is")
            .query(&[
                text("kind", "`app` or `pod` only."),
                text("group", "Only those in this group, at any depth."),
                texts("status", "Only those with one of these statuses."),
                text("label", "A selector, such as `team==pay,tier in (a,b)`."),
                text("text", "Part of the id, the image or the command, in any case."),
            ])
            .answers(200, "The apps, by id.", Schema::of::<v3::AppSummaryList>())
            .fails(&[422]),
        It::AppRollBack => does("Rolls an app, or all apps of a group, back to an earlier version and pins them there")
            .query(&[FORCE])
            .reads(Schema::of::<v3::RollbackRequest>())
            .answers_with(202, "It is accepted.", Schema::of::<v3::Rollback>(), &[DEPLOYMENT, LOCATION])
            .fails(&[404, 409]),
        It::AppTaskDelete => does("Kills one instance of an app")
            .query(&[SCALE, FORCE, WIPE])
            .answers(200, killed, Schema::either::<v2::TaskSingle, v2::DeploymentResult>())
            .fails(&[404, 409, 422]),
        It::AppTaskList => {
            does("Lists an app's instances").answers_in(200, "The instances.", &tasks).fails(&[404, 406])
        }
        It::AppTaskListBelow => does("Lists the instances of all apps below a group, at any depth")
            .answers_in(200, "The instances.", &tasks)
            .fails(&[406]),
        It::AppTasksDelete => does("Kills an app's instances")
            .query(&[text("host", "Only those on this host."), SCALE, FORCE, WIPE])
            .answers(200, killed, Schema::either::<v2::TaskList, v2::DeploymentResult>())
            .fails(&[404, 409, 422]),
        It::AppVersionGet => {
            does("Shows a stored version of an app").answers(200, "The version.", Schema::of::<v2::App>()).fails(&[404])
        }
        It::AppVersionHistory => {
            does("Lists the stored versions of an app or pod: who asked, of which commit and build, and how it ended")
                .answers(200, "The versions, newest first.", Schema::of::<v3::VersionList>())
                .fails(&[404])
        }
        It::AppVersionList => does("Lists an app's stored versions, newest first")
            .answers(200, "The versions.", Schema::of::<v2::VersionList>())
            .fails(&[404]),
        It::Deploy => does("Makes apps as they are described, or changes parts of them, in one deployment")
            .query(&[STRICT])
            .reads(Schema::Deploy)
            .accepts_order()
            .fails(&[403, 404, 409, 412]),
        It::Plan => does("Says what the same request would do as a deployment, and changes nothing")
            .query(&[STRICT])
            .reads(Schema::Deploy)
            .answers(200, "What would happen.", Schema::of::<v3::Plan>())
            .fails(&[404, 409]),
        It::DeploymentCancel => does("Rolls a deployment back; with force, ends it where it stands")
            .query(&[flag("force", "Whether it ends where it stands, and nothing is reverted.")])
            .deploys()
            .answers_empty(202, "It ended where it stood.")
            .fails(&[404, 409, 422]),
        It::DeploymentContinue => does("Lets a deployment that is paused go on")
            .answers(200, "The deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 409]),
        It::DeploymentEnd => does("Ends a deployment where it stands")
            .answers(200, "The deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 409, 422]),
        It::DeploymentEvents => does("Streams what happens in a deployment, as server-sent events, until its result")
            .answers_in(
                200,
                "Events; the last is `result`, with the deployment.",
                &[("text/event-stream", Schema::of::<v3::ClusterEvent>())],
            )
            .answers_empty(204, "The client has all of it.")
            .fails(&[404, 503]),
        It::DeploymentExplain => does("Says what a deployment waits for, or why it failed")
            .answers(200, "Why.", Schema::of::<v3::Account>())
            .fails(&[404]),
        It::DeploymentGet => does("Shows a deployment, also one that has ended")
            .query(&[text(
                "wait",
                "Answer when it has ended, or after so long: `30s`, `10m`, at most `1h`. Empty lines may stand before the JSON.",
            )])
            .answers(200, "The deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 422]),
        It::DeploymentHistory => does("Lists deployments, also those that have ended, oldest first").answers(
            200,
            "The deployments.",
            Schema::of::<v3::DeploymentList>(),
        ),
        It::DeploymentList => does("Lists the deployments under way").answers(
            200,
            "The deployments.",
            Schema::of::<Vec<v2::Deployment>>(),
        ),
        It::ErrorPage => does("Says what the code of an error means, and what to do")
            .query(&[
                text("before", "Only those that were accepted before this moment, also those that are older than the cluster remembers."),
                text("limit", "With `before`: so many, the newest; 100."),
                text("app", "Only those that change this app or pod."),
            ])
            .local()
            .answers_in(200, "The page, as Markdown.", &[("text/markdown", Schema::Text)])
            .fails(&[404]),
        It::DeploymentPause => does("Holds a deployment where it is: it launches and stops nothing for its change")
            .answers(200, "The deployment.", Schema::of::<v3::Deployment>())
            .fails(&[404, 409]),
        It::DeploymentRollback => does("Takes back what a deployment under way changes, by a new one")
            .answers(202, "The deployment that does so.", Schema::of::<v3::Deployment>())
            .fails(&[404, 409, 422]),
        It::Events => does("Streams what happens, as server-sent events")
            .query(&[
                texts("event_type", "Only events of this type."),
                words("plan-format", "`light` leaves groups out of plans.", &["light"]),
            ])
            .answers_in(
                200,
                "Events, each an object of schema `Event`, until either side ends.",
                &[("text/event-stream", Schema::of::<v2::Event>())],
            )
            .redirects("This member does not lead; the leader has the events."),
        It::Happenings => does("Tells what happened and what happens, in sentences, oldest first")
            .query(&[
                text("app", "Only what is about this app or group, or what is in it."),
                text("node", "Only what happened on this node."),
                words("type", "Only events of this type.", &to_wire::TYPES),
                text("since", "Only what happened then or later: `2026-11-28T12:00:00Z`, or a time ago such as `10m`."),
                text("tail", "Only the last so many, and what comes; 10 000 at most, and where nothing is said."),
                text("after", "Behind the event of this id; as the header `Last-Event-ID`."),
                flag("follow", "Whether what comes is told as well, until either side ends."),
            ])
            .answers_in(
                200,
                "Events: as an object a line, or as server-sent events.",
                &[
                    ("application/x-ndjson", Schema::of::<v3::ClusterEvent>()),
                    ("text/event-stream", Schema::of::<v3::ClusterEvent>()),
                ],
            )
            .fails(&[406, 422]),
        It::GroupApps => does("Lists the apps in a group, at any depth")
            .query(&[GROUP_EMBED])
            .answers(200, "The apps, by id.", Schema::of::<Vec<v2::App>>())
            .fails(&[404]),
        It::GroupCreate => does("Creates a group with what is in it")
            .query(&[FORCE, STRICT])
            .reads(Schema::Group)
            .creates(Schema::of::<v2::DeploymentResult>())
            .fails(&[404, 403, 409]),
        It::GroupDelete => does("Deletes a group and what is in it").query(&[FORCE]).deploys().fails(&[404, 409, 422]),
        It::GroupGet => does("Shows a group and what is in it")
            .query(&[GROUP_EMBED])
            .answers(200, "The group.", Schema::of::<v2::GroupInfo>())
            .fails(&[404]),
        It::GroupPatch => does("Says whether a group's name is its apps' role; they have none")
            .reads(Schema::Object)
            .answers_empty(200, "Nothing changes.")
            .fails(&[404]),
        It::GroupPut => does("Changes a group and what is in it, creates it, scales it, or makes it what it was")
            .query(&[FORCE, STRICT, flag("dryRun", "Whether only the steps are told, and nothing happens.")])
            .reads(Schema::Group)
            .deploys_or::<v2::DeploymentSteps>()
            .fails(&[403, 404, 409]),
        It::GroupRestore => does("Makes a group what it was at a version of the tree")
            .query(&[FORCE])
            .deploys()
            .fails(&[403, 404, 409, 422]),
        It::GroupVersionGet => does("Shows a group as it was at a version of the tree")
            .query(&[GROUP_EMBED])
            .answers(200, "The group.", Schema::of::<v2::GroupInfo>())
            .fails(&[404, 422]),
        It::GroupVersionList => does("Lists the kept versions of the tree of groups and apps, newest first")
            .answers(200, "The versions.", Schema::of::<Vec<String>>())
            .fails(&[404]),
        It::Help => does("Shows this list").local().answers_in(200, "A page.", &[("text/html", Schema::Text)]),
        It::Info => does("Says what this server is").answers(200, "What it is.", Schema::of::<v2::Info>()),
        It::InstanceExec => does("Runs a command inside of a container, over a WebSocket; where the node's operator allows it")
            .query(&[
                texts("command", "A word of the command line; as often as it has words. A shell where there is none."),
                flag("tty", "Whether it has a terminal."),
                text("width", "Characters in a line of that terminal; 80."),
                text("height", "Lines of that terminal; 24."),
                text("container", "Of a pod: in this container."),
                text("user", "As this user of the container: a name, an id, or `id:group`."),
                text("as", "Who asks, where no header can say it: as `Ekiden-User`."),
            ])
            .answers_empty(101, "The conversation begins: docs/exec.md has its messages.")
            .fails(&[403, 404, 409, 422, 426]),
        It::InstanceExplain => does("Says how an instance is, or why it ended")
            .answers(200, "Why.", Schema::of::<v3::Account>())
            .fails(&[404]),
        It::Leader => does("Says who leads").answers(200, "The leader.", Schema::of::<v2::LeaderInfo>()).fails(&[404]),
        It::LeaderAbdicate => does("Hands leadership over to another member")
            .query(&[text("backup", "A URI; no effect."), text("restore", "A URI; no effect.")])
            .answers(200, "Another member leads.", Schema::of::<v2::Message>())
            .fails(&[422]),
        It::SessionBegin => does("Has a browser keep a token, out of reach of its pages' scripts")
            .reads(Schema::of::<v3::SessionRequest>())
            .answers_with(
                200,
                "Who the token is from, and what he may do.",
                Schema::of::<v3::Session>(),
                &[("Set-Cookie", "The cookie that has the token.")],
            )
            .fails(&[401]),
        It::SessionEnd => does("Has a browser forget its token; who has logged in is logged out")
            .query(&[flag("everywhere", "Whether all other logins of the same person end as well.")])
            .answers_empty(204, "It has none any more.")
            .fails(&[422]),
        It::SessionGet => {
            does("Says who asks, and what he may do").answers(200, "Who.", Schema::of::<v3::Session>()).fails(&[])
        }
        It::LoginBegin => does("Begins to log a browser in by the identity provider")
            .answers_with(
                200,
                "Where the browser goes now.",
                Schema::of::<v3::LoginBegun>(),
                &[("Set-Cookie", "The cookie by which it is known when it comes back.")],
            )
            .fails(&[404, 500]),
        It::LoginFinish => does("Logs a browser in that comes back from the identity provider")
            .reads(Schema::of::<v3::LoginRequest>())
            .answers_with(
                200,
                "Who it is, and what he may do.",
                Schema::of::<v3::Session>(),
                &[("Set-Cookie", "The cookie that has the token.")],
            )
            .fails(&[403, 404, 500]),
        It::LoginOfDevice => does("Begins to log a command line in: its person types a code at the identity provider's")
            .answers(200, "Where, and which.", Schema::of::<v3::DeviceLogin>())
            .fails(&[404, 500]),
        It::LoginLook => does("Asks whether the person of a command line has typed its code")
            .reads(Schema::of::<v3::DeviceRequest>())
            .answers(200, "He has: the token.", Schema::of::<v3::DeviceAnswer>())
            .answers(202, "Not yet.", Schema::of::<v3::DeviceAnswer>())
            .fails(&[403, 404, 500]),
        It::Audit => does("Tells who changed something, or was not let")
            .query(&[
                text("user", "Only what this one did."),
                flag("denied", "Only what was refused because of who asked."),
                text("since", "Only what happened then or later: `2026-11-28T12:00:00Z`, or a time ago such as `10m`."),
                text("tail", "Only the last so many; 1000 at most, and where nothing is said."),
                flag("own", "Only what the member that is asked has written down."),
            ])
            .answers(200, "The requests, the latest last.", Schema::of::<v3::Audit>())
            .fails(&[422]),
        It::TokenAdd => does("Makes a token, by which a user is known")
            .reads(Schema::of::<v3::TokenRequest>())
            .answers_with(201, "The token: it is not told again.", Schema::of::<v3::Token>(), &[LOCATION])
            .fails(&[409]),
        It::TokenList => {
            does("Lists tokens, without themselves").answers(200, "The tokens, by name.", Schema::of::<v3::TokenList>())
        }
        It::TokenRevoke => does("Revokes a token: its owner may do nothing any more")
            .answers_empty(204, "It is good for nothing.")
            .fails(&[404, 409]),
        It::SecretGet => does("Shows a secret: its versions, and who has it; never a value")
            .answers(200, "The secret.", Schema::of::<v3::Secret>())
            .fails(&[404]),
        It::SecretList => does("Lists secrets: their versions, and who has them; never a value").answers(
            200,
            "The secrets, by path.",
            Schema::of::<v3::SecretList>(),
        ),
        It::SecretRemove => does("Removes a secret that nobody has, with all its values")
            .answers_empty(204, "It is gone.")
            .fails(&[404, 409]),
        It::SecretSet => does("Gives a secret a value, or another one")
            .query(&[FORCE])
            .reads(Schema::of::<v3::SecretRequest>())
            .answers_with(201, "It is new.", Schema::of::<v3::Secret>(), &[LOCATION])
            .answers_with(200, "It has another value.", Schema::of::<v3::Secret>(), &[LOCATION, DEPLOYMENT])
            .fails(&[403, 409]),
        It::PolicyGet => does("Shows what apps of a group may ask for, and how much they take")
            .answers(200, "The run policy.", Schema::of::<v3::RunPolicy>())
            .fails(&[404]),
        It::PolicyList => does("Lists run policies: what apps may ask for, by group").answers(
            200,
            "The run policies, by path.",
            Schema::of::<v3::RunPolicyList>(),
        ),
        It::PolicyRemove => does("Removes a run policy: those of the groups around it go on holding")
            .answers_empty(204, "It is gone.")
            .fails(&[404]),
        It::PolicySet => does("Says what apps of a group may ask for, and how much they may take together")
            .reads(Schema::of::<v3::RunPolicy>())
            .answers_with(200, "It holds.", Schema::of::<v3::RunPolicy>(), &[LOCATION])
            .fails(&[403]),
        It::DataList => does("Lists snapshots of apps' data: those of all nodes' stores, and those that are being made")
            .query(&[text("name", "Only those of this name, such as `/staging-db`.")])
            .answers(200, "The snapshots.", Schema::of::<v3::DataList>())
            .fails(&[422]),
        It::DataRemove => does("Removes a snapshot of an app's data from every store that has it")
            .query(&[required("taken", "When it was taken, such as `2026-12-24T13:05:00.000Z`.")])
            .answers_empty(204, "It is gone.")
            .fails(&[409, 422]),
        It::DataTake => does("Takes a snapshot of an app's data; `GET` says how that goes on")
            .reads(Schema::of::<v3::DataRequest>())
            .answers(202, "It is being made.", Schema::of::<v3::DataSnapshot>())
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
        It::VolumeRestore => does("Gives retained or unused volumes to an app, and re-creates the app if it was removed")
            .reads(Schema::of::<v3::VolumeRestoreRequest>())
            .answers(200, "The volumes are restored.", Schema::of::<v3::VolumeRestore>())
            .fails(&[403, 404, 409]),
        It::PerfReportAdd => does("Keeps what a comparison has shown of an app's build")
            .reads(Schema::of::<v3::PerfReportRequest>())
            .answers(201, "It is kept.", Schema::of::<v3::PerfReport>()),
        It::PerfReportList => does("Lists what comparisons have shown of apps' builds, the newest first")
            .query(&[text("app", "Only those of this app, such as `/pay/api`.")])
            .answers(200, "The reports.", Schema::of::<v3::PerfReportList>())
            .fails(&[422]),
        It::ReleaseGet => does("Shows a release: its notes, its app file and its images")
            .answers(200, "The release.", Schema::of::<v3::Release>())
            .fails(&[404]),
        It::ReleaseList => does("Lists what builds have made, the newest first")
            .query(&[PROJECT])
            .answers(200, "The releases, without their contents.", Schema::of::<v3::ReleaseList>())
            .fails(&[422]),
        It::ReleasePut => does("Keeps what a build has made, under a name; a commit has one release")
            .reads(Schema::of::<v3::ReleaseRequest>())
            .answers_with(201, "It is new.", Schema::of::<v3::Release>(), &[LOCATION])
            .answers_with(200, "The commit has this one already.", Schema::of::<v3::Release>(), &[LOCATION])
            .fails(&[409]),
        It::Flow => does("Says how long changes take until customers have them, and where that time goes")
            .query(&[DAYS, TO])
            .answers(200, "What is remembered of it.", Schema::of::<v3::Flow>())
            .fails(&[422]),
        It::EnvironmentGet => does("Shows an environment: its apps, and where they are found")
            .answers(200, "The environment.", Schema::of::<v3::Environment>())
            .fails(&[404]),
        It::EnvironmentList => does("Lists environments: groups that go as a whole, such as previews").answers(
            200,
            "The environments, by path.",
            Schema::of::<v3::EnvironmentList>(),
        ),
        It::EnvironmentPut => does("Makes an environment of copies of a group's apps, changes some, or has it go on for longer")
            .reads(Schema::of::<v3::EnvironmentRequest>())
            .answers(200, "It goes on, and nothing is deployed.", Schema::of::<v3::Environment>())
            .accepts_order()
            .fails(&[403, 404, 409]),
        It::EnvironmentRemove => does("Ends an environment: nothing of it is left")
            .accepts_order()
            .answers_empty(204, "There was nothing in it.")
            .fails(&[404, 409]),
        It::LockAdd => does("Locks an app, a pod or a group against changes by others, or pins an app or a pod")
            .reads(Schema::of::<v3::LockRequest>())
            .answers_with(201, "It is locked.", Schema::of::<v3::Lock>(), &[LOCATION])
            .answers_with(200, "The lock that was there holds for longer.", Schema::of::<v3::Lock>(), &[LOCATION])
            .fails(&[403, 404, 409]),
        It::LockDelete => does("Ends a lock, or unpins")
            .query(&[text("break", "Why it is ended although it is somebody else's.")])
            .answers_empty(204, "It holds nothing any more.")
            .fails(&[404, 409, 422]),
        It::LockGet => does("Shows a lock or a pin").answers(200, "The lock.", Schema::of::<v3::Lock>()).fails(&[404]),
        It::LockList => does("Lists locks and pins")
            .query(&[text("path", "Only those on this app, pod or group, around it, or in it.")])
            .answers(200, "The locks, oldest first.", Schema::of::<v3::LockList>())
            .fails(&[422]),
        It::Logs => does("Tells what containers wrote, also those that are gone, merged over instances and nodes")
            .query(&[
                texts("app", "Of this app or pod."),
                text("group", "Of all apps and pods in this group, at any depth."),
                text("deployment", "Of the apps that this deployment changes, since it began."),
                texts("instance", "Of this instance only: its id, or a task's."),
                text("container", "Of a pod: of this container only."),
                text(
                    "since",
                    "Written then or later: a moment such as `2026-11-28T12:00:00Z`, or a time ago such as `10m`.",
                ),
                text("until", "Written before that; as `since`."),
                text("tail", "Only the last so many, 10 000 at most, and what comes; `all` is the default."),
                flag("follow", "Whether what comes is told as well, until either side ends."),
                text("stream", "`stdout` or `stderr` only."),
                text("grep", "Only lines in which this regular expression is found."),
                flag("invert", "Only lines in which it is not."),
                flag("exact", "Return a job's exact output as Base64 chunks, where its node has captured it."),
                flag("times", "Whether each line of text begins with its time."),
                flag("names", "Whether each line of text names its instance."),
                text("download", "`plain` or `gz`: as a file with a name."),
                text("after", "Behind this place, the id of an event; as the header `Last-Event-ID`."),
            ])
            .answers_in(
                200,
                "Lines: as text, as an object each, or some at once as an event with a place to come back to.",
                &[
                    ("text/plain", Schema::Text),
                    ("application/x-ndjson", Schema::of::<v3::LoggedLine>()),
                    ("text/event-stream", Schema::of::<v3::LogLines>()),
                    ("application/gzip", Schema::Text),
                ],
            )
            .fails(&[404, 406, 422]),
        It::LoggingGet => does("Shows the log levels of this member")
            .local()
            .answers(200, "Levels, by logger.", Schema::of::<std::collections::BTreeMap<String, String>>())
            .fails(&[404]),
        It::LoggingSet => does("Changes a log level of this member")
            .local()
            .reads(Schema::of::<v2::LoggerChange>())
            .answers(200, "What was changed.", Schema::of::<v2::LoggerChange>())
            .fails(&[404]),
        It::MemberRemove => does("Removes a member of the control plane for good")
            .answers_empty(204, "The others go on without it.")
            .fails(&[404, 409]),
        It::MemberList => does("Lists the members of the control plane, each as it says itself; any of them answers")
            .query(&[flag("own", "Whether the one that is asked speaks of itself alone.")])
            .local()
            .answers(200, "The members, by address.", Schema::of::<v3::MemberList>())
            .fails(&[422]),
        It::Metrics => does("Prints this member's metrics in JSON as Marathon does, or in Prometheus' text form")
            .local()
            .answers_in(200, "The metrics.", &[(JSON, Schema::of::<v2::Metrics>()), ("text/plain", Schema::Text)]),
        It::MetricsText => does("Prints this member's metrics in Prometheus' text form").local().answers_in(
            200,
            "The metrics.",
            &[("text/plain", Schema::Text)],
        ),
        It::BreakerForce => does("Gives up silent nodes that are not given up by themselves, because they are so many")
            .query(&[text("node", "One of them, as often as wanted; all where none is named.")])
            .answers(200, "Their instances are replaced.", Schema::of::<v3::GivenUp>())
            .fails(&[409]),
        It::NodeClose => does("Closes a node for new instances, and has the others move away if that is wanted")
            .reads(Schema::of::<v3::CordonRequest>())
            .answers(200, "The node.", Schema::of::<v3::Node>())
            .fails(&[404]),
        It::NodeDrain => does("Says where a node's instances would go if it was drained, and which could not, and why")
            .answers(200, "What would be done, or is left to be done.", Schema::of::<v3::Drain>())
            .fails(&[404]),
        It::NodeOpen => does("Opens a node for new instances")
            .answers_empty(204, "It takes instances, as far as it can.")
            .fails(&[404]),
        It::NodeDelete => does("Forgets a lost node and all that was on it")
            .answers_empty(204, "It is forgotten.")
            .fails(&[404, 409]),
        It::NodeExplain => does("Says why a node takes nothing new, and what to do")
            .answers(200, "Why.", Schema::of::<v3::Account>())
            .fails(&[404]),
        It::NodeGet => {
            does("Shows a node with its instances").answers(200, "The node.", Schema::of::<v3::Node>()).fails(&[404])
        }
        It::NodeList => does("Lists nodes with status, capacity and use").answers(
            200,
            "The nodes, by name.",
            Schema::of::<v3::NodeList>(),
        ),
        It::OpenApi => does("Describes this API for machines").local().answers(200, "OpenAPI 3.", Schema::Object),
        It::OrphanAdopt => does("Makes containers that no assignment covers instances of their apps again, as they run")
            .query(&[text("id", "An orphan, as often as wanted; all where none is named.")])
            .answers(200, "What becomes of each, or why it cannot.", Schema::of::<v3::Adoption>())
            .fails(&[404, 409]),
        It::OrphanAdoptPlan => does("Says what adopting orphans would do")
            .query(&[text("id", "An orphan, as often as wanted; all where none is named.")])
            .answers(200, "What would become of each, or why it cannot.", Schema::of::<v3::Adoption>())
            .fails(&[404]),
        It::OrphanDelete => does("Has a container that no assignment covers ended and removed")
            .answers_empty(204, "Its node's agent ends it, and removes it.")
            .fails(&[404]),
        It::OrphanList => does("Lists containers that no assignment covers any more, and why").answers(
            200,
            "The orphans, by node.",
            Schema::of::<v3::OrphanList>(),
        ),
        It::RebalanceBegin => does("Has instances move to nodes that are better for them, where their successors serve first")
            .reads(Schema::of::<v3::RebalanceRequest>())
            .answers(200, "How many move.", Schema::of::<v3::Rebalance>())
            .fails(&[404]),
        It::RebalanceEnd => does("Has instances stay that were told to move, and have no successor yet")
            .answers_empty(204, "Nothing more moves."),
        It::RebalancePlan => does("Says which instances would be better off on other nodes, and which cannot go there, and why")
            .answers(200, "What had best move.", Schema::of::<v3::Rebalance>()),
        It::Ready => does("Says whether this member can answer what it is asked: it has a leader, or leads")
            .local()
            .answers(200, "It can.", Schema::of::<v2::LeaderInfo>())
            .fails(&[503]),
        It::Ping => does("Answers pong")
            .local()
            .answers_in(200, "pong", &[("text/plain", Schema::Text), ("text/html", Schema::Text), (JSON, Schema::Text)])
            .answers_empty(204, "The same, to clients that take none of these types."),
        It::PluginList => does("Lists plugins, of which there are none").answers(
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
            .answers_empty(202, "It is accepted; the deployment is in the header `Marathon-Deployment-Id`.")
            .fails(&[404, 409, 422]),
        It::PodGet => does("Shows a pod's definition").answers(200, "The pod.", Schema::of::<v2::Pod>()).fails(&[404]),
        It::PodInstanceDelete => does("Kills one instance of a pod")
            .query(&[WIPE])
            .answers(200, "What was killed.", Schema::of::<v2::PodInstance>())
            .fails(&[404, 422]),
        It::PodInstancesDelete => does("Kills instances of a pod")
            .query(&[WIPE])
            .reads(Schema::of::<Vec<String>>())
            .answers(200, "What was killed.", Schema::of::<Vec<v2::PodInstance>>())
            .fails(&[404]),
        It::PodList => does("Lists pods' definitions").answers(200, "The pods, by id.", Schema::of::<Vec<v2::Pod>>()),
        It::PodPut => does("Changes a pod, or creates it")
            .query(&[FORCE, STRICT])
            .reads(Schema::Pod)
            .answers(200, "It is accepted.", Schema::of::<v2::Pod>())
            .creates(Schema::of::<v2::Pod>())
            .fails(&[403, 404, 409]),
        It::PodStatus => {
            does("Shows a pod with its instances").answers(200, "The pod.", Schema::of::<v2::PodStatus>()).fails(&[404])
        }
        It::PodStatusList => {
            does("Lists pods with their instances").answers(200, "The pods, by id.", Schema::of::<Vec<v2::PodStatus>>())
        }
        It::PodVersionGet => {
            does("Shows a stored version of a pod").answers(200, "The version.", Schema::of::<v2::Pod>()).fails(&[404])
        }
        It::PodVersionList => does("Lists a pod's stored versions, newest first")
            .answers(200, "The versions.", Schema::of::<Vec<String>>())
            .fails(&[404]),
        It::QueueDelayDelete => does("Ends the launch delay of an app that failed")
            .answers_empty(204, "Its next launch is not delayed.")
            .fails(&[404]),
        It::QueueList => does("Lists apps that miss instances, and why")
            .query(&[words("embed", "Marathon's last offers, of which there are none.", &["lastUnusedOffers"])])
            .answers(200, "The queue.", Schema::of::<v2::Queue>()),
        It::Root => does("Shows the web UI to browsers, and leads others to it")
            .local()
            .answers_in(200, "The page.", &[("text/html", Schema::Text)])
            .answers_empty(304, "The client has it.")
            .redirects("To `/ui/`."),
        It::SchemaApp => does("Shows the JSON Schema of an app's definition, draft 4").local().answers(
            200,
            "The schema.",
            Schema::Object,
        ),
        It::SchemaGroup => {
            does("Shows the JSON Schema of a group, draft 4").local().answers(200, "The schema.", Schema::Object)
        }
        It::SnapshotGet => does("Returns all that the cluster knows, as a file from which it can be restored")
            .answers_in(200, "The snapshot.", &[("application/octet-stream", Schema::Text)])
            .fails(&[503]),
        It::Stats => does("Tells what instances use: processor time, memory, network, disks; of the last hour at most")
            .query(&[
                texts("app", "Of this app or pod."),
                texts("instance", "Of this instance: its id, or a task's."),
                texts("node", "Of the instances on this node."),
                text(
                    "since",
                    "From then on: a moment such as `2026-11-28T12:00:00Z`, or a time ago such as `1h`; `15m` is the \
                     default. Where nothing is named only what is used now is told.",
                ),
                text(
                    "step",
                    "From one value to the next: a multiple of `5s`, such as `1m`; at most 240 values otherwise.",
                ),
            ])
            .answers(200, "What they use.", Schema::of::<v3::Usage>())
            .fails(&[404, 422]),
        It::Stream => does("Tells how apps, deployments, nodes and locks are, and then what of that changes")
            .local()
            .answers_in(
                200,
                "Server-sent events: `snapshot` at first, or where too much was missed, then `changes`.",
                &[("text/event-stream", Schema::of::<v3::StreamPart>())],
            )
            .fails(&[406]),
        It::SubscriptionAdd => does("Has events posted to a URL, until the leader changes")
            .query(&[CALLBACK])
            .answers(200, "The event that others are told.", Schema::of::<v2::Event>())
            .fails(&[403, 422]),
        It::SubscriptionList => {
            does("Lists the URLs that events are posted to").answers(200, "The URLs.", Schema::of::<v2::CallbackUrls>())
        }
        It::SubscriptionRemove => does("Has events posted to a URL no more")
            .query(&[CALLBACK])
            .answers(200, "The event that others are told.", Schema::of::<v2::Event>())
            .fails(&[422]),
        It::TaskList => does("Lists the instances of all apps")
            .query(&[words("status", "Only those in this state.", &["running", "staging"])])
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
            .answers_empty(304, "The client has it.")
            .fails(&[404]),
        It::UiPage => does("Shows the web UI, whose pages find their own way")
            .local()
            .answers_in(200, "The page.", &[("text/html", Schema::Text)])
            .answers_empty(304, "The client has it."),
    }
}
