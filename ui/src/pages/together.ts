// What is loaded together when somebody goes to one of them.
import "./performance/performance.css";
import "./releases/releases.css";

export { BackupsPage } from "./data/backups.tsx";
export { DataPage } from "./data/data.tsx";
export { EnvironmentPage } from "./environments/environment.tsx";
export { EnvironmentsPage } from "./environments/environments.tsx";
export { AppPerformancePage } from "./performance/app.tsx";
export { PerformancePage } from "./performance/performance.tsx";
export { FlowPage } from "./releases/flow.tsx";
export { ReleasePage } from "./releases/release.tsx";
export { ReleasesPage } from "./releases/releases.tsx";
export { VolumesPage } from "./volumes/volumes.tsx";
