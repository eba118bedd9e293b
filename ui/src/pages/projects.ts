// The project pages. They are loaded on demand.
import "./projects/projects.css";

export { ProjectPage } from "./projects/project.tsx";
export { ProjectsPage } from "./projects/projects.tsx";
