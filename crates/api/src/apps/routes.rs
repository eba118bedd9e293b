//! The routes for apps, pods, groups and tasks.

use super::{apps, explain, groups, pods, queue, summaries, tasks, updates, versions};
use crate::route::operation::{FORCE, JSON, Parameter, STRICT, does, flag, text, texts, words};
use crate::route::{Access, Action, Endpoint, Route};
use ::cluster::Role;
use wire::schemas::Schema;
use wire::v2;
use wire::v3;

pub(crate) const ROUTES: &[Route] = &[
    APP_LIST.at("GET", "/v2/apps"),
    APP_CREATE.at("POST", "/v2/apps"),
    APP_PUT_MANY.at("PUT", "/v2/apps"),
    APP_PATCH_MANY.at("PATCH", "/v2/apps"),
    APP_LIST_BELOW.at("GET", "/v2/apps/*"),
    APP_LIST_BELOW.at("GET", "/v2/apps/{group}/*"),
    APP_TASK_LIST_BELOW.at("GET", "/v2/apps/*/tasks"),
    APP_TASK_LIST_BELOW.at("GET", "/v2/apps/{group}/*/tasks"),
    APP_RESTART.at("POST", "/v2/apps/{id}/restart"),
    APP_VERSION_LIST.at("GET", "/v2/apps/{id}/versions"),
    APP_VERSION_GET.at("GET", "/v2/apps/{id}/versions/{version}"),
    APP_TASK_LIST.at("GET", "/v2/apps/{id}/tasks"),
    APP_TASKS_DELETE.at("DELETE", "/v2/apps/{id}/tasks"),
    APP_TASK_DELETE.at("DELETE", "/v2/apps/{id}/tasks/{task}"),
    APP_GET.at("GET", "/v2/apps/{id}"),
    APP_PUT.at("PUT", "/v2/apps/{id}"),
    APP_PATCH.at("PATCH", "/v2/apps/{id}"),
    APP_DELETE.at("DELETE", "/v2/apps/{id}"),
    GROUP_GET.at("GET", "/v2/groups"),
    GROUP_CREATE.at("POST", "/v2/groups"),
    GROUP_PUT.at("PUT", "/v2/groups"),
    GROUP_PATCH.at("PATCH", "/v2/groups"),
    GROUP_DELETE.at("DELETE", "/v2/groups"),
    GROUP_APPS.at("GET", "/v2/groups/apps"),
    GROUP_VERSION_LIST.at("GET", "/v2/groups/versions"),
    GROUP_VERSION_GET.at("GET", "/v2/groups/versions/{version}"),
    GROUP_RESTORE.at("PUT", "/v2/groups/versions/{version}"),
    GROUP_APPS.at("GET", "/v2/groups/{id}/apps"),
    GROUP_VERSION_LIST.at("GET", "/v2/groups/{id}/versions"),
    GROUP_VERSION_GET.at("GET", "/v2/groups/{id}/versions/{version}"),
    GROUP_RESTORE.at("PUT", "/v2/groups/{id}/versions/{version}"),
    GROUP_GET.at("GET", "/v2/groups/{id}"),
    GROUP_CREATE.at("POST", "/v2/groups/{id}"),
    GROUP_PUT.at("PUT", "/v2/groups/{id}"),
    GROUP_PATCH.at("PATCH", "/v2/groups/{id}"),
    GROUP_DELETE.at("DELETE", "/v2/groups/{id}"),
    TASK_LIST.at("GET", "/v2/tasks"),
    TASKS_DELETE.at("POST", "/v2/tasks/delete"),
    POD_LIST.at("GET", "/v2/pods"),
    POD_CREATE.at("POST", "/v2/pods"),
    POD_STATUS_LIST.at("GET", "/v2/pods::status"),
    POD_STATUS.at("GET", "/v2/pods/{id}::status"),
    POD_VERSION_LIST.at("GET", "/v2/pods/{id}::versions"),
    POD_VERSION_GET.at("GET", "/v2/pods/{id}::versions/{version}"),
    POD_INSTANCES_DELETE.at("DELETE", "/v2/pods/{id}::instances"),
    POD_INSTANCE_DELETE.at("DELETE", "/v2/pods/{id}::instances/{instance}"),
    POD_GET.at("GET", "/v2/pods/{id}"),
    POD_PUT.at("PUT", "/v2/pods/{id}"),
    POD_DELETE.at("DELETE", "/v2/pods/{id}"),
    QUEUE_LIST.at("GET", "/v2/queue"),
    QUEUE_DELAY_DELETE.at("DELETE", "/v2/queue/{id}/delay"),
    DEPLOYMENT_EXPLAIN.at("GET", "/v3/deployments/{deployment}/explain"),
    INSTANCE_EXPLAIN.at("GET", "/v3/instances/{instance}/explain"),
    NODE_EXPLAIN.at("GET", "/v3/nodes/{node}/explain"),
    APP_SUMMARY_LIST.at("GET", "/v3/apps"),
    APP_VERSION_HISTORY.at("GET", "/v3/apps/{id}/versions"),
    APP_EXPLAIN.at("GET", "/v3/apps/{id}/explain"),
    APP_SUMMARY.at("GET", "/v3/apps/{id}"),
];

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
const KILLED: &str = "The killed tasks, or with `scale`, the deployment that scales the app down.";

const APP_LIST: Action = Action {
    endpoint: Endpoint::AppList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(apps::list(api, request)),
    describe: || {
        does("Lists apps")
            .query(&[
                text("id", "Substring of the ID."),
                text("cmd", "Substring of the command, ignoring case."),
                text("label", "A label selector, such as `team==pay,tier in (a,b)`."),
                EMBED,
            ])
            .answers(200, "The apps, sorted by ID.", Schema::of::<v2::AppList>())
            .fails(&[422])
    },
};

const APP_CREATE: Action = Action {
    endpoint: Endpoint::AppCreate,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(updates::create(api, request)),
    describe: || {
        does("Creates an app")
            .query(&[FORCE, STRICT])
            .reads(Schema::Definition)
            .creates(Schema::of::<v2::AppInfo>())
            .fails(&[409, 422])
    },
};

const APP_PUT_MANY: Action = Action {
    endpoint: Endpoint::AppPutMany,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(updates::put_many(api, request)),
    describe: || {
        does("Updates or creates several apps in one deployment")
            .query(&[FORCE, PARTIAL, STRICT])
            .reads(Schema::Updates)
            .deploys()
            .creates(Schema::of::<v2::DeploymentResult>())
            .fails(&[404, 409])
    },
};

const APP_PATCH_MANY: Action = Action {
    endpoint: Endpoint::AppPatchMany,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(updates::patch_many(api, request)),
    describe: || {
        does("Updates fields of several apps in one deployment")
            .query(&[FORCE, STRICT])
            .patches(Schema::Updates)
            .deploys()
            .fails(&[404, 409])
    },
};

const APP_LIST_BELOW: Action = Action {
    endpoint: Endpoint::AppListBelow,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(apps::list_below(api, request)),
    describe: || {
        does("Lists the apps in a group and its subgroups").query(&[EMBED]).answers(
            200,
            "The apps, sorted by ID.",
            Schema::of::<v2::AppStar>(),
        )
    },
};

const APP_TASK_LIST_BELOW: Action = Action {
    endpoint: Endpoint::AppTaskListBelow,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(tasks::list_below(api, request)),
    describe: || {
        does("Lists the instances of all apps in a group and its subgroups")
            .answers_in(200, "The instances.", &[(JSON, Schema::of::<v2::TaskList>()), ("text/plain", Schema::Text)])
            .fails(&[406])
    },
};

const APP_RESTART: Action = Action {
    endpoint: Endpoint::AppRestart,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(updates::restart(api, request)),
    describe: || does("Replaces all instances of an app").query(&[FORCE]).deploys().fails(&[404, 409, 422]),
};

const APP_VERSION_LIST: Action = Action {
    endpoint: Endpoint::AppVersionList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(versions::list(api, request)),
    describe: || {
        does("Lists an app's stored versions, newest first")
            .answers(200, "The versions.", Schema::of::<v2::VersionList>())
            .fails(&[404])
    },
};

const APP_VERSION_GET: Action = Action {
    endpoint: Endpoint::AppVersionGet,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(versions::get(api, request)),
    describe: || {
        does("Shows a stored version of an app").answers(200, "The version.", Schema::of::<v2::App>()).fails(&[404])
    },
};

const APP_TASK_LIST: Action = Action {
    endpoint: Endpoint::AppTaskList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(tasks::list_of_app(api, request)),
    describe: || {
        does("Lists an app's instances")
            .answers_in(200, "The instances.", &[(JSON, Schema::of::<v2::TaskList>()), ("text/plain", Schema::Text)])
            .fails(&[404, 406])
    },
};

const APP_TASKS_DELETE: Action = Action {
    endpoint: Endpoint::AppTasksDelete,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(tasks::delete_of_app(api, request)),
    describe: || {
        does("Kills an app's instances")
            .query(&[text("host", "Only instances on this host."), SCALE, FORCE, WIPE])
            .answers(200, KILLED, Schema::either::<v2::TaskList, v2::DeploymentResult>())
            .fails(&[404, 409, 422])
    },
};

const APP_TASK_DELETE: Action = Action {
    endpoint: Endpoint::AppTaskDelete,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(tasks::delete_one(api, request)),
    describe: || {
        does("Kills one instance of an app")
            .query(&[SCALE, FORCE, WIPE])
            .answers(200, KILLED, Schema::either::<v2::TaskSingle, v2::DeploymentResult>())
            .fails(&[404, 409, 422])
    },
};

const APP_GET: Action = Action {
    endpoint: Endpoint::AppGet,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(apps::get(api, request)),
    describe: || {
        does("Shows an app with its instances")
            .query(&[EMBED])
            .answers(200, "The app.", Schema::of::<v2::AppSingle>())
            .fails(&[404])
    },
};

const APP_PUT: Action = Action {
    endpoint: Endpoint::AppPut,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(updates::put(api, request)),
    describe: || {
        does("Updates or creates an app, or rolls it back to a version")
            .query(&[FORCE, PARTIAL, STRICT])
            .reads(Schema::Update)
            .deploys()
            .creates(Schema::of::<v2::DeploymentResult>())
            .fails(&[404, 409])
    },
};

const APP_PATCH: Action = Action {
    endpoint: Endpoint::AppPatch,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(updates::patch(api, request)),
    describe: || {
        does("Updates fields of an app; in a merge patch, null unsets a field")
            .query(&[FORCE, STRICT])
            .patches(Schema::Update)
            .deploys()
            .fails(&[404, 409])
    },
};

const APP_DELETE: Action = Action {
    endpoint: Endpoint::AppDelete,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(updates::delete(api, request)),
    describe: || {
        does("Deletes an app and its instances (force defaults to true)")
            .query(&[FORCE])
            .deploys()
            .fails(&[404, 409, 422])
    },
};

const GROUP_GET: Action = Action {
    endpoint: Endpoint::GroupGet,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(groups::get(api, request)),
    describe: || {
        does("Shows a group and its contents")
            .query(&[GROUP_EMBED])
            .answers(200, "The group.", Schema::of::<v2::GroupInfo>())
            .fails(&[404])
    },
};

const GROUP_CREATE: Action = Action {
    endpoint: Endpoint::GroupCreate,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(groups::create(api, request)),
    describe: || {
        does("Creates a group and its contents")
            .query(&[FORCE, STRICT])
            .reads(Schema::Group)
            .creates(Schema::of::<v2::DeploymentResult>())
            .fails(&[404, 403, 409])
    },
};

const GROUP_PUT: Action = Action {
    endpoint: Endpoint::GroupPut,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(groups::put(api, request)),
    describe: || {
        does("Updates, creates, scales or rolls back a group")
            .query(&[FORCE, STRICT, flag("dryRun", "Return the deployment steps without changing anything.")])
            .reads(Schema::Group)
            .deploys_or::<v2::DeploymentSteps>()
            .fails(&[403, 404, 409])
    },
};

const GROUP_PATCH: Action = Action {
    endpoint: Endpoint::GroupPatch,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(groups::patch(api, request)),
    describe: || {
        does("Accepts Marathon's group role setting, which has no effect")
            .reads(Schema::Object)
            .answers_empty(200, "Nothing changes.")
            .fails(&[404])
    },
};

const GROUP_DELETE: Action = Action {
    endpoint: Endpoint::GroupDelete,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(groups::delete(api, request)),
    describe: || does("Deletes a group and its contents").query(&[FORCE]).deploys().fails(&[404, 409, 422]),
};

const GROUP_APPS: Action = Action {
    endpoint: Endpoint::GroupApps,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(groups::apps(api, request)),
    describe: || {
        does("Lists the apps in a group and its subgroups")
            .query(&[GROUP_EMBED])
            .answers(200, "The apps, sorted by ID.", Schema::of::<Vec<v2::App>>())
            .fails(&[404])
    },
};

const GROUP_VERSION_LIST: Action = Action {
    endpoint: Endpoint::GroupVersionList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(groups::versions(api, request)),
    describe: || {
        does("Lists the stored versions of the group tree, newest first")
            .answers(200, "The versions.", Schema::of::<Vec<String>>())
            .fails(&[404])
    },
};

const GROUP_VERSION_GET: Action = Action {
    endpoint: Endpoint::GroupVersionGet,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(groups::version(api, request)),
    describe: || {
        does("Shows a group at a version of the group tree")
            .query(&[GROUP_EMBED])
            .answers(200, "The group.", Schema::of::<v2::GroupInfo>())
            .fails(&[404, 422])
    },
};

const GROUP_RESTORE: Action = Action {
    endpoint: Endpoint::GroupRestore,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(groups::restore(api, request)),
    describe: || {
        does("Rolls a group back to a version of the group tree").query(&[FORCE]).deploys().fails(&[403, 404, 409, 422])
    },
};

const TASK_LIST: Action = Action {
    endpoint: Endpoint::TaskList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(tasks::list(api, request)),
    describe: || {
        does("Lists the instances of all apps")
            .query(&[words("status", "Only instances in this state.", &["running", "staging"])])
            .answers_in(200, "The instances.", &[(JSON, Schema::of::<v2::TaskList>()), ("text/plain", Schema::Text)])
            .fails(&[406, 422])
    },
};

const TASKS_DELETE: Action = Action {
    endpoint: Endpoint::TasksDelete,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(tasks::delete(api, request)),
    describe: || {
        does("Kills instances of any apps")
            .query(&[SCALE, FORCE, WIPE])
            .reads(Schema::of::<v2::DeleteTasks>())
            .answers(200, KILLED, Schema::either::<v2::TaskList, v2::DeploymentResult>())
            .fails(&[409])
    },
};

const POD_LIST: Action = Action {
    endpoint: Endpoint::PodList,
    access: Access::Of(Role::Viewer),
    handler: |api, _| Box::pin(pods::list(api)),
    describe: || does("Lists pod definitions").answers(200, "The pods, sorted by ID.", Schema::of::<Vec<v2::Pod>>()),
};

const POD_CREATE: Action = Action {
    endpoint: Endpoint::PodCreate,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(pods::create(api, request)),
    describe: || {
        does("Creates a pod")
            .query(&[FORCE, STRICT])
            .reads(Schema::Pod)
            .creates(Schema::of::<v2::Pod>())
            .fails(&[403, 409])
    },
};

const POD_STATUS_LIST: Action = Action {
    endpoint: Endpoint::PodStatusList,
    access: Access::Of(Role::Viewer),
    handler: |api, _| Box::pin(pods::list_status(api)),
    describe: || {
        does("Lists pods with their instances").answers(
            200,
            "The pods, sorted by ID.",
            Schema::of::<Vec<v2::PodStatus>>(),
        )
    },
};

const POD_STATUS: Action = Action {
    endpoint: Endpoint::PodStatus,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(pods::status(api, request)),
    describe: || {
        does("Shows a pod with its instances").answers(200, "The pod.", Schema::of::<v2::PodStatus>()).fails(&[404])
    },
};

const POD_VERSION_LIST: Action = Action {
    endpoint: Endpoint::PodVersionList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(pods::versions(api, request)),
    describe: || {
        does("Lists a pod's stored versions, newest first")
            .answers(200, "The versions.", Schema::of::<Vec<String>>())
            .fails(&[404])
    },
};

const POD_VERSION_GET: Action = Action {
    endpoint: Endpoint::PodVersionGet,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(pods::version(api, request)),
    describe: || {
        does("Shows a stored version of a pod").answers(200, "The version.", Schema::of::<v2::Pod>()).fails(&[404])
    },
};

const POD_INSTANCES_DELETE: Action = Action {
    endpoint: Endpoint::PodInstancesDelete,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(pods::kill(api, request)),
    describe: || {
        does("Kills instances of a pod")
            .query(&[WIPE])
            .reads(Schema::of::<Vec<String>>())
            .answers(200, "The killed instances.", Schema::of::<Vec<v2::PodInstance>>())
            .fails(&[404])
    },
};

const POD_INSTANCE_DELETE: Action = Action {
    endpoint: Endpoint::PodInstanceDelete,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(pods::kill_one(api, request)),
    describe: || {
        does("Kills one instance of a pod")
            .query(&[WIPE])
            .answers(200, "The killed instance.", Schema::of::<v2::PodInstance>())
            .fails(&[404, 422])
    },
};

const POD_GET: Action = Action {
    endpoint: Endpoint::PodGet,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(pods::get(api, request)),
    describe: || does("Shows a pod's definition").answers(200, "The pod.", Schema::of::<v2::Pod>()).fails(&[404]),
};

const POD_PUT: Action = Action {
    endpoint: Endpoint::PodPut,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(pods::put(api, request)),
    describe: || {
        does("Updates or creates a pod")
            .query(&[FORCE, STRICT])
            .reads(Schema::Pod)
            .answers(200, "The change is accepted.", Schema::of::<v2::Pod>())
            .creates(Schema::of::<v2::Pod>())
            .fails(&[403, 404, 409])
    },
};

const POD_DELETE: Action = Action {
    endpoint: Endpoint::PodDelete,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(pods::delete(api, request)),
    describe: || {
        does("Deletes a pod and its instances")
            .query(&[FORCE])
            .answers_empty(202, "Accepted. The `Marathon-Deployment-Id` header identifies the deployment.")
            .fails(&[404, 409, 422])
    },
};

const QUEUE_LIST: Action = Action {
    endpoint: Endpoint::QueueList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(queue::list(api, request)),
    describe: || {
        does("Lists apps that are missing instances, and why")
            .query(&[words(
                "embed",
                "Accepted for compatibility with Marathon; Ekiden has no offers.",
                &["lastUnusedOffers"],
            )])
            .answers(200, "The queue.", Schema::of::<v2::Queue>())
    },
};

const QUEUE_DELAY_DELETE: Action = Action {
    endpoint: Endpoint::QueueDelayDelete,
    access: Access::Of(Role::Deployer),
    handler: |api, request| Box::pin(queue::delete_delay(api, request)),
    describe: || {
        does("Resets the launch backoff of a failing app")
            .answers_empty(204, "The next launch is not delayed.")
            .fails(&[404])
    },
};

const DEPLOYMENT_EXPLAIN: Action = Action {
    endpoint: Endpoint::DeploymentExplain,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(explain::deployment(api, request)),
    describe: || {
        does("Explains why a deployment is waiting or has failed")
            .answers(200, "The explanation.", Schema::of::<v3::Account>())
            .fails(&[404])
    },
};

const INSTANCE_EXPLAIN: Action = Action {
    endpoint: Endpoint::InstanceExplain,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(explain::instance(api, request)),
    describe: || {
        does("Explains an instance's status, or why it terminated")
            .answers(200, "The explanation.", Schema::of::<v3::Account>())
            .fails(&[404])
    },
};

const NODE_EXPLAIN: Action = Action {
    endpoint: Endpoint::NodeExplain,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(explain::node(api, request)),
    describe: || {
        does("Explains why a node accepts no new instances and how to fix it")
            .answers(200, "The explanation.", Schema::of::<v3::Account>())
            .fails(&[404])
    },
};

const APP_SUMMARY_LIST: Action = Action {
    endpoint: Endpoint::AppSummaryList,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(summaries::list(api, request)),
    describe: || {
        does("Lists summaries and statuses of apps and pods")
            .query(&[
                text("kind", "Only this kind: `app` or `pod`."),
                text("group", "Only apps in this group or its subgroups."),
                texts("status", "Only apps with one of these statuses."),
                text("label", "A label selector, such as `team==pay,tier in (a,b)`."),
                text("text", "Substring of the ID, image or command, ignoring case."),
            ])
            .answers(200, "The apps, sorted by ID.", Schema::of::<v3::AppSummaryList>())
            .fails(&[422])
    },
};

const APP_VERSION_HISTORY: Action = Action {
    endpoint: Endpoint::AppVersionHistory,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(versions::history(api, request)),
    describe: || {
        does("Lists the stored versions of an app or pod with their requester, commit, build and outcome")
            .answers(200, "The versions, newest first.", Schema::of::<v3::VersionList>())
            .fails(&[404])
    },
};

const APP_EXPLAIN: Action = Action {
    endpoint: Endpoint::AppExplain,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(explain::app(api, request)),
    describe: || {
        does("Explains an app's status per node and suggests changes that would place its missing instances")
            .answers(200, "The explanation.", Schema::of::<v3::Explanation>())
            .fails(&[404])
    },
};

const APP_SUMMARY: Action = Action {
    endpoint: Endpoint::AppSummary,
    access: Access::Of(Role::Viewer),
    handler: |api, request| Box::pin(summaries::get(api, request)),
    describe: || {
        does("Shows the summary and status of an app or pod")
            .answers(200, "The app.", Schema::of::<v3::AppSummary>())
            .fails(&[404])
    },
};
