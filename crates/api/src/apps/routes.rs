//! The routes for apps, pods, groups and tasks.

use super::{explain, groups, pods, queries, queue, summaries, tasks, updates, versions};
use crate::route::operation::{FORCE, JSON, Parameter, STRICT, endpoint_spec, enum_param, flag, text, texts};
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
const EMBED: Parameter = enum_param(
    "embed",
    "Data to include in addition to the definition.",
    &["apps.tasks", "apps.lastTaskFailure", "apps.failures", "apps.readiness", "apps.taskStats"],
);
const GROUP_EMBED: Parameter = enum_param(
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
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(queries::list(api, request)),
    describe: || {
        endpoint_spec("Lists apps")
            .query(&[
                text("id", "Substring of the ID."),
                text("cmd", "Substring of the command, ignoring case."),
                text("label", "A label selector, such as `team==pay,tier in (a,b)`."),
                EMBED,
            ])
            .responses(200, "The apps, sorted by ID.", Schema::of::<v2::AppList>())
            .errors(&[422])
    },
};

const APP_CREATE: Action = Action {
    endpoint: Endpoint::AppCreate,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(updates::create(api, request)),
    describe: || {
        endpoint_spec("Creates an app")
            .query(&[FORCE, STRICT])
            .request_body(Schema::Definition)
            .creates(Schema::of::<v2::AppInfo>())
            .errors(&[409, 422])
    },
};

const APP_PUT_MANY: Action = Action {
    endpoint: Endpoint::AppPutMany,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(updates::put_many(api, request)),
    describe: || {
        endpoint_spec("Updates or creates several apps in one deployment")
            .query(&[FORCE, PARTIAL, STRICT])
            .request_body(Schema::Updates)
            .deploys()
            .creates(Schema::of::<v2::DeploymentResult>())
            .errors(&[404, 409])
    },
};

const APP_PATCH_MANY: Action = Action {
    endpoint: Endpoint::AppPatchMany,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(updates::patch_many(api, request)),
    describe: || {
        endpoint_spec("Updates fields of several apps in one deployment")
            .query(&[FORCE, STRICT])
            .patch_body(Schema::Updates)
            .deploys()
            .errors(&[404, 409])
    },
};

const APP_LIST_BELOW: Action = Action {
    endpoint: Endpoint::AppListBelow,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(queries::list_below(api, request)),
    describe: || {
        endpoint_spec("Lists the apps in a group and its subgroups").query(&[EMBED]).responses(
            200,
            "The apps, sorted by ID.",
            Schema::of::<v2::AppStar>(),
        )
    },
};

const APP_TASK_LIST_BELOW: Action = Action {
    endpoint: Endpoint::AppTaskListBelow,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(tasks::list_for_group(api, request)),
    describe: || {
        endpoint_spec("Lists the instances of all apps in a group and its subgroups")
            .response_with_content(
                200,
                "The instances.",
                &[(JSON, Schema::of::<v2::TaskList>()), ("text/plain", Schema::Text)],
            )
            .errors(&[406])
    },
};

const APP_RESTART: Action = Action {
    endpoint: Endpoint::AppRestart,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(updates::restart(api, request)),
    describe: || endpoint_spec("Replaces all instances of an app").query(&[FORCE]).deploys().errors(&[404, 409, 422]),
};

const APP_VERSION_LIST: Action = Action {
    endpoint: Endpoint::AppVersionList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(versions::list(api, request)),
    describe: || {
        endpoint_spec("Lists an app's stored versions, newest first")
            .responses(200, "The versions.", Schema::of::<v2::VersionList>())
            .errors(&[404])
    },
};

const APP_VERSION_GET: Action = Action {
    endpoint: Endpoint::AppVersionGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(versions::get(api, request)),
    describe: || {
        endpoint_spec("Shows a stored version of an app")
            .responses(200, "The version.", Schema::of::<v2::App>())
            .errors(&[404])
    },
};

const APP_TASK_LIST: Action = Action {
    endpoint: Endpoint::AppTaskList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(tasks::list_for_app(api, request)),
    describe: || {
        endpoint_spec("Lists an app's instances")
            .response_with_content(
                200,
                "The instances.",
                &[(JSON, Schema::of::<v2::TaskList>()), ("text/plain", Schema::Text)],
            )
            .errors(&[404, 406])
    },
};

const APP_TASKS_DELETE: Action = Action {
    endpoint: Endpoint::AppTasksDelete,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(tasks::delete_for_app(api, request)),
    describe: || {
        endpoint_spec("Kills an app's instances")
            .query(&[text("host", "Only instances on this host."), SCALE, FORCE, WIPE])
            .responses(200, KILLED, Schema::either::<v2::TaskList, v2::DeploymentResult>())
            .errors(&[404, 409, 422])
    },
};

const APP_TASK_DELETE: Action = Action {
    endpoint: Endpoint::AppTaskDelete,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(tasks::delete_one(api, request)),
    describe: || {
        endpoint_spec("Kills one instance of an app")
            .query(&[SCALE, FORCE, WIPE])
            .responses(200, KILLED, Schema::either::<v2::TaskSingle, v2::DeploymentResult>())
            .errors(&[404, 409, 422])
    },
};

const APP_GET: Action = Action {
    endpoint: Endpoint::AppGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(queries::get(api, request)),
    describe: || {
        endpoint_spec("Shows an app with its instances")
            .query(&[EMBED])
            .responses(200, "The app.", Schema::of::<v2::AppSingle>())
            .errors(&[404])
    },
};

const APP_PUT: Action = Action {
    endpoint: Endpoint::AppPut,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(updates::put(api, request)),
    describe: || {
        endpoint_spec("Updates or creates an app, or rolls it back to a version")
            .query(&[FORCE, PARTIAL, STRICT])
            .request_body(Schema::Update)
            .deploys()
            .creates(Schema::of::<v2::DeploymentResult>())
            .errors(&[404, 409])
    },
};

const APP_PATCH: Action = Action {
    endpoint: Endpoint::AppPatch,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(updates::patch(api, request)),
    describe: || {
        endpoint_spec("Updates fields of an app; in a merge patch, null unsets a field")
            .query(&[FORCE, STRICT])
            .patch_body(Schema::Update)
            .deploys()
            .errors(&[404, 409])
    },
};

const APP_DELETE: Action = Action {
    endpoint: Endpoint::AppDelete,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(updates::delete(api, request)),
    describe: || {
        endpoint_spec("Deletes an app and its instances (force defaults to true)")
            .query(&[FORCE])
            .deploys()
            .errors(&[404, 409, 422])
    },
};

const GROUP_GET: Action = Action {
    endpoint: Endpoint::GroupGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(groups::get(api, request)),
    describe: || {
        endpoint_spec("Shows a group and its contents")
            .query(&[GROUP_EMBED])
            .responses(200, "The group.", Schema::of::<v2::GroupInfo>())
            .errors(&[404])
    },
};

const GROUP_CREATE: Action = Action {
    endpoint: Endpoint::GroupCreate,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(groups::create(api, request)),
    describe: || {
        endpoint_spec("Creates a group and its contents")
            .query(&[FORCE, STRICT])
            .request_body(Schema::Group)
            .creates(Schema::of::<v2::DeploymentResult>())
            .errors(&[404, 403, 409])
    },
};

const GROUP_PUT: Action = Action {
    endpoint: Endpoint::GroupPut,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(groups::put(api, request)),
    describe: || {
        endpoint_spec("Updates, creates, scales or rolls back a group")
            .query(&[FORCE, STRICT, flag("dryRun", "Return the deployment steps without changing anything.")])
            .request_body(Schema::Group)
            .deploys_or::<v2::DeploymentSteps>()
            .errors(&[403, 404, 409])
    },
};

const GROUP_PATCH: Action = Action {
    endpoint: Endpoint::GroupPatch,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(groups::patch(api, request)),
    describe: || {
        endpoint_spec("Accepts Marathon's group role setting, which has no effect")
            .request_body(Schema::Object)
            .empty_response(200, "Nothing changes.")
            .errors(&[404])
    },
};

const GROUP_DELETE: Action = Action {
    endpoint: Endpoint::GroupDelete,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(groups::delete(api, request)),
    describe: || endpoint_spec("Deletes a group and its contents").query(&[FORCE]).deploys().errors(&[404, 409, 422]),
};

const GROUP_APPS: Action = Action {
    endpoint: Endpoint::GroupApps,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(groups::apps(api, request)),
    describe: || {
        endpoint_spec("Lists the apps in a group and its subgroups")
            .query(&[GROUP_EMBED])
            .responses(200, "The apps, sorted by ID.", Schema::of::<Vec<v2::App>>())
            .errors(&[404])
    },
};

const GROUP_VERSION_LIST: Action = Action {
    endpoint: Endpoint::GroupVersionList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(groups::versions(api, request)),
    describe: || {
        endpoint_spec("Lists the stored versions of the group tree, newest first")
            .responses(200, "The versions.", Schema::of::<Vec<String>>())
            .errors(&[404])
    },
};

const GROUP_VERSION_GET: Action = Action {
    endpoint: Endpoint::GroupVersionGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(groups::version(api, request)),
    describe: || {
        endpoint_spec("Shows a group at a version of the group tree")
            .query(&[GROUP_EMBED])
            .responses(200, "The group.", Schema::of::<v2::GroupInfo>())
            .errors(&[404, 422])
    },
};

const GROUP_RESTORE: Action = Action {
    endpoint: Endpoint::GroupRestore,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(groups::restore(api, request)),
    describe: || {
        endpoint_spec("Rolls a group back to a version of the group tree")
            .query(&[FORCE])
            .deploys()
            .errors(&[403, 404, 409, 422])
    },
};

const TASK_LIST: Action = Action {
    endpoint: Endpoint::TaskList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(tasks::list(api, request)),
    describe: || {
        endpoint_spec("Lists the instances of all apps")
            .query(&[enum_param("status", "Only instances in this state.", &["running", "staging"])])
            .response_with_content(
                200,
                "The instances.",
                &[(JSON, Schema::of::<v2::TaskList>()), ("text/plain", Schema::Text)],
            )
            .errors(&[406, 422])
    },
};

const TASKS_DELETE: Action = Action {
    endpoint: Endpoint::TasksDelete,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(tasks::delete(api, request)),
    describe: || {
        endpoint_spec("Kills instances of any apps")
            .query(&[SCALE, FORCE, WIPE])
            .request_body(Schema::of::<v2::DeleteTasks>())
            .responses(200, KILLED, Schema::either::<v2::TaskList, v2::DeploymentResult>())
            .errors(&[409])
    },
};

const POD_LIST: Action = Action {
    endpoint: Endpoint::PodList,
    access: Access::InScope(Role::Viewer),
    handler: |api, _| Box::pin(pods::list(api)),
    describe: || {
        endpoint_spec("Lists pod definitions").responses(200, "The pods, sorted by ID.", Schema::of::<Vec<v2::Pod>>())
    },
};

const POD_CREATE: Action = Action {
    endpoint: Endpoint::PodCreate,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(pods::create(api, request)),
    describe: || {
        endpoint_spec("Creates a pod")
            .query(&[FORCE, STRICT])
            .request_body(Schema::Pod)
            .creates(Schema::of::<v2::Pod>())
            .errors(&[403, 409])
    },
};

const POD_STATUS_LIST: Action = Action {
    endpoint: Endpoint::PodStatusList,
    access: Access::InScope(Role::Viewer),
    handler: |api, _| Box::pin(pods::list_status(api)),
    describe: || {
        endpoint_spec("Lists pods with their instances").responses(
            200,
            "The pods, sorted by ID.",
            Schema::of::<Vec<v2::PodStatus>>(),
        )
    },
};

const POD_STATUS: Action = Action {
    endpoint: Endpoint::PodStatus,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(pods::status(api, request)),
    describe: || {
        endpoint_spec("Shows a pod with its instances")
            .responses(200, "The pod.", Schema::of::<v2::PodStatus>())
            .errors(&[404])
    },
};

const POD_VERSION_LIST: Action = Action {
    endpoint: Endpoint::PodVersionList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(pods::versions(api, request)),
    describe: || {
        endpoint_spec("Lists a pod's stored versions, newest first")
            .responses(200, "The versions.", Schema::of::<Vec<String>>())
            .errors(&[404])
    },
};

const POD_VERSION_GET: Action = Action {
    endpoint: Endpoint::PodVersionGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(pods::version(api, request)),
    describe: || {
        endpoint_spec("Shows a stored version of a pod")
            .responses(200, "The version.", Schema::of::<v2::Pod>())
            .errors(&[404])
    },
};

const POD_INSTANCES_DELETE: Action = Action {
    endpoint: Endpoint::PodInstancesDelete,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(pods::kill(api, request)),
    describe: || {
        endpoint_spec("Kills instances of a pod")
            .query(&[WIPE])
            .request_body(Schema::of::<Vec<String>>())
            .responses(200, "The killed instances.", Schema::of::<Vec<v2::PodInstance>>())
            .errors(&[404])
    },
};

const POD_INSTANCE_DELETE: Action = Action {
    endpoint: Endpoint::PodInstanceDelete,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(pods::kill_one(api, request)),
    describe: || {
        endpoint_spec("Kills one instance of a pod")
            .query(&[WIPE])
            .responses(200, "The killed instance.", Schema::of::<v2::PodInstance>())
            .errors(&[404, 422])
    },
};

const POD_GET: Action = Action {
    endpoint: Endpoint::PodGet,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(pods::get(api, request)),
    describe: || {
        endpoint_spec("Shows a pod's definition").responses(200, "The pod.", Schema::of::<v2::Pod>()).errors(&[404])
    },
};

const POD_PUT: Action = Action {
    endpoint: Endpoint::PodPut,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(pods::put(api, request)),
    describe: || {
        endpoint_spec("Replaces the definition of an existing pod")
            .query(&[FORCE, STRICT])
            .request_body(Schema::Pod)
            .responses(200, "The change is accepted.", Schema::of::<v2::Pod>())
            .errors(&[403, 404, 409])
    },
};

const POD_DELETE: Action = Action {
    endpoint: Endpoint::PodDelete,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(pods::delete(api, request)),
    describe: || {
        endpoint_spec("Deletes a pod and its instances")
            .query(&[FORCE])
            .empty_response(202, "Accepted. The `Marathon-Deployment-Id` header identifies the deployment.")
            .errors(&[404, 409, 422])
    },
};

const QUEUE_LIST: Action = Action {
    endpoint: Endpoint::QueueList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(queue::list(api, request)),
    describe: || {
        endpoint_spec("Lists apps that are missing instances, and why")
            .query(&[enum_param(
                "embed",
                "Accepted for compatibility with Marathon; Ekiden has no offers.",
                &["lastUnusedOffers"],
            )])
            .responses(200, "The queue.", Schema::of::<v2::Queue>())
    },
};

const QUEUE_DELAY_DELETE: Action = Action {
    endpoint: Endpoint::QueueDelayDelete,
    access: Access::InScope(Role::Deployer),
    handler: |api, request| Box::pin(queue::delete_delay(api, request)),
    describe: || {
        endpoint_spec("Resets the launch backoff of a failing app")
            .empty_response(204, "The next launch is not delayed.")
            .errors(&[404])
    },
};

const DEPLOYMENT_EXPLAIN: Action = Action {
    endpoint: Endpoint::DeploymentExplain,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(explain::deployment(api, request)),
    describe: || {
        endpoint_spec("Explains why a deployment is waiting or has failed")
            .responses(200, "The explanation.", Schema::of::<v3::StatusExplanation>())
            .errors(&[404])
    },
};

const INSTANCE_EXPLAIN: Action = Action {
    endpoint: Endpoint::InstanceExplain,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(explain::instance(api, request)),
    describe: || {
        endpoint_spec("Explains an instance's status, or why it terminated")
            .responses(200, "The explanation.", Schema::of::<v3::StatusExplanation>())
            .errors(&[404])
    },
};

const NODE_EXPLAIN: Action = Action {
    endpoint: Endpoint::NodeExplain,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(explain::node(api, request)),
    describe: || {
        endpoint_spec("Explains why a node accepts no new instances and how to fix it")
            .responses(200, "The explanation.", Schema::of::<v3::StatusExplanation>())
            .errors(&[404])
    },
};

const APP_SUMMARY_LIST: Action = Action {
    endpoint: Endpoint::AppSummaryList,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(summaries::list(api, request)),
    describe: || {
        endpoint_spec("Lists summaries and statuses of apps and pods")
            .query(&[
                text("kind", "Only this kind: `app` or `pod`."),
                text("group", "Only apps in this group or its subgroups."),
                texts("status", "Only apps with one of these statuses."),
                text("label", "A label selector, such as `team==pay,tier in (a,b)`."),
                text("text", "Substring of the ID, image or command, ignoring case."),
            ])
            .responses(200, "The apps, sorted by ID.", Schema::of::<v3::AppSummaryList>())
            .errors(&[422])
    },
};

const APP_VERSION_HISTORY: Action = Action {
    endpoint: Endpoint::AppVersionHistory,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(versions::history(api, request)),
    describe: || {
        endpoint_spec("Lists the stored versions of an app or pod with their requester, commit, build and outcome")
            .responses(200, "The versions, newest first.", Schema::of::<v3::VersionList>())
            .errors(&[404])
    },
};

const APP_EXPLAIN: Action = Action {
    endpoint: Endpoint::AppExplain,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(explain::app(api, request)),
    describe: || {
        endpoint_spec("Explains an app's status per node and suggests changes that would place its missing instances")
            .responses(200, "The explanation.", Schema::of::<v3::Explanation>())
            .errors(&[404])
    },
};

const APP_SUMMARY: Action = Action {
    endpoint: Endpoint::AppSummary,
    access: Access::InScope(Role::Viewer),
    handler: |api, request| Box::pin(summaries::get(api, request)),
    describe: || {
        endpoint_spec("Shows the summary and status of an app or pod")
            .responses(200, "The app.", Schema::of::<v3::AppSummary>())
            .errors(&[404])
    },
};
