// The pages about the cluster and its activity. They are loaded on demand.
export { ActivityPage } from "./activity/activity.tsx";
export { ClusterPage } from "./cluster/cluster.tsx";
export { DeploymentPage } from "./deployments/deployment.tsx";
export { DeploymentsPage } from "./deployments/deployments.tsx";
export { EventsPage } from "./events/events.tsx";
export { JobsPage } from "./jobs/jobs.tsx";
export { NodePage } from "./nodes/node.tsx";
export { NodesPage } from "./nodes/nodes.tsx";
export { NotificationsPage } from "./notifications/notifications.tsx";
export { ProblemsPage } from "./problems/problems.tsx";
export { RoutesPage } from "./routes/routes.tsx";
export { ServicesPage } from "./services/services.tsx";
export { WaitingPage } from "./waiting/waiting.tsx";
