// Arranges apps into projects and their environments. The server knows only groups, so this infers the rest.
import type { AppSummary, AppliedDirectory, Deployment2 as Deployment, Environment, ProblemSubject } from "../api/types.ts";
import type { Tone } from "../status.ts";
import { original } from "./environments.ts";
import { isWithin, parentOf } from "./paths.ts";
import { type Health, type ProblemIndex, appSubject, badgeOf } from "./problems.ts";

/** One environment of a project. */
export interface ProjectEnvironment {
  /** The group that contains its apps. */
  group: string;
  /** Such as `production` or `pr-12`. Empty if neither a deploy nor the path names it. */
  name: string;
  preview?: Environment;
  /** Its apps, jobs and services, sorted by ID. */
  apps: AppSummary[];
}

export interface Project {
  /** Its group without the environment's name, such as `/shop` for `/staging/shop`. */
  path: string;
  /** Production first, previews last. Never empty. */
  environments: ProjectEnvironment[];
}

export interface Sources {
  apps: AppSummary[];
  /** Newest first. */
  deployments: Deployment[];
  previews: Environment[];
  directories: AppliedDirectory[];
}

/** Names that mark a part of a path as an environment, in the order in which environments are shown. */
const USUAL_NAMES = ["production", "prod", "live", "", "staging", "stage", "qa", "test", "development", "dev"];

/** Splits a group such as `/staging/shop`, `/shop/staging` or `/shop-staging` into its project and its environment. */
export function splitGroup(group: string, declared = ""): { project: string; name: string } {
  const parts = group.split("/").slice(1);
  for (const name of [declared, ...USUAL_NAMES].filter(Boolean)) {
    const at = parts.indexOf(name);
    if (at >= 0 && parts.length > 1) return { project: `/${parts.toSpliced(at, 1).join("/")}`, name: declared || name };
    // A project such as `/load-test` is not an environment of `/load`.
    const isSuffix = (name === declared || /^(prod|stag)/.test(name)) && group.endsWith(`-${name}`);
    if (isSuffix) return { project: group.slice(0, -name.length - 1), name: declared || name };
  }
  return { project: group, name: declared };
}

/** The projects, sorted by path, and the apps that are in no group. */
export function arrange({ apps, deployments, previews, directories }: Sources): { projects: Project[]; others: AppSummary[] } {
  const applied = new Map(directories.flatMap((it) => Object.keys(it.apps).map((id) => [id, it.environment])));
  const temporary = previews.filter((it) => it.base !== undefined || it.networkOf !== undefined);
  const previewOf = (id: string): Environment | undefined => temporary.findLast((it) => isWithin(id, it.path));
  const sorted = apps.toSorted((a, b) => (a.id < b.id ? -1 : 1));
  const declared = new Map<string, string>();
  for (const it of sorted.filter((app) => !previewOf(app.id))) {
    declared.set(parentOf(it.id), declared.get(parentOf(it.id)) || applied.get(it.id) || it.environment || "");
  }

  const found = new Map<string, ProjectEnvironment & { project: string }>();
  const others: AppSummary[] = [];
  for (const app of sorted) {
    const preview = previewOf(app.id);
    const id = preview ? original(preview, app.id) : app.id;
    // The Jobs page lists one-off commands, whose environments have no base.
    if (id === undefined) continue;
    const home = homeGroup(parentOf(id), declared);
    if (home === "/") {
      others.push(app);
      continue;
    }
    const { project, name } = splitGroup(home, declared.get(home));
    const group = preview ? preview.path + home.slice(preview.base === "/" ? 0 : preview.base?.length) : home;
    const environment = found.get(group) ?? { project, group, name: preview ? lastPart(preview.path) : name, ...(preview && { preview }), apps: [] };
    environment.apps.push(app);
    found.set(group, environment);
  }

  const linked = releaseProjects([...found.values()], deployments);
  const projects = new Map<string, Project>();
  for (const { project, ...environment } of [...found.values()].sort((a, b) => rank(a) - rank(b) || a.group.localeCompare(b.group, undefined, { numeric: true }))) {
    const path = linked.get(project) ?? project;
    if (!projects.get(path)?.environments.push(environment)) projects.set(path, { path, environments: [environment] });
  }
  return { projects: [...projects.values()].sort((a, b) => a.path.localeCompare(b.path)), others };
}

/** A subgroup belongs to the outermost group that has apps of its own, unless it is another environment. */
function homeGroup(group: string, declared: Map<string, string>): string {
  const nameOf = (it: string): string => splitGroup(it, declared.get(it)).name;
  let home = group;
  for (let outer = parentOf(group); outer !== "/"; outer = parentOf(outer)) {
    if (declared.has(outer) && ["", nameOf(outer)].includes(nameOf(home))) home = outer;
  }
  return home;
}

/** Environments that get the same releases are one project, whatever their groups are called. */
function releaseProjects(environments: (ProjectEnvironment & { project: string })[], deployments: Deployment[]): Map<string, string> {
  const projectOf = new Map(environments.flatMap((it) => (it.preview ? [] : it.apps.map((app) => [app.id, it.project]))));
  const linked = new Map<string, string>();
  for (const { release, changes } of deployments) {
    const project = projectOf.get(changes[0]?.app ?? "");
    if (release && project && parentOf(release) !== "/" && !linked.has(project)) linked.set(project, splitGroup(parentOf(release)).project);
  }
  return linked;
}

const rank = (it: ProjectEnvironment): number => (it.preview ? USUAL_NAMES.length + 1 : USUAL_NAMES.includes(it.name) ? USUAL_NAMES.indexOf(it.name) : USUAL_NAMES.length);

const lastPart = (path: string): string => path.slice(path.lastIndexOf("/") + 1);

/** The project with an environment at `path`, or with that path itself. */
export function locate(projects: Project[], path: string): { project: Project; environment: ProjectEnvironment } | undefined {
  for (const project of projects) {
    const environment = project.environments.find((it) => it.group === path);
    if (environment) return { project, environment };
  }
  const project = projects.find((it) => it.path === path);
  if (project) return { project, environment: project.environments[0]! };
  // A subgroup is shown with its environment.
  const hasApps = (it: ProjectEnvironment): boolean => isWithin(path, it.group) && it.apps.some((app) => isWithin(app.id, path));
  const around = projects.find((it) => it.environments.some(hasApps));
  return around && { project: around, environment: around.environments.find(hasApps)! };
}

/** A name that distinguishes an environment from the project's others. */
export const environmentLabel = (project: Project, it: ProjectEnvironment): string =>
  project.environments.some((other) => other !== it && other.name === it.name) ? it.group : it.name || "default";

/** Leaves out the jobs that the server creates for the release commands of the other apps. */
export function withoutReleaseJobs(apps: AppSummary[]): AppSummary[] {
  const jobs = new Set(apps.map((it) => `${it.id}-release`));
  return apps.filter((it) => !it.job || !jobs.has(it.id));
}

/** Worst first. */
const SEVERITY: Tone[] = ["bad", "warn", "wait", "info", "ok", "mute"];

/** The apps and groups of these environments. */
export function subjectsOf(environments: ProjectEnvironment[]): ProblemSubject[] {
  const groups = new Set(environments.flatMap(({ group, apps }) => [group, ...apps.map((app) => parentOf(app.id))]));
  return [...environments.flatMap(({ apps }) => apps.map(appSubject)), ...[...groups].map((id) => ({ kind: "group", id }))];
}

/** The badge of these environments: their problems, or else what their apps are doing. */
export function health(environments: ProjectEnvironment[], problems: ProblemIndex): Health {
  const found = problems.about(subjectsOf(environments));
  const badge = badgeOf(found);
  if (badge) return badge;
  const all = environments.flatMap((environment) => environment.apps);
  const apps = withoutReleaseJobs(all);
  if (all.some((it) => it.status === "deploying")) return { tone: "info", text: "Deploying" };
  if (apps.some((it) => it.status === "waking")) return { tone: "info", text: "Waking" };
  if (found.pending.some((problem) => problem.severity !== "notice")) return { tone: "info", text: "Checking" };
  if (apps.some((it) => it.status === "sleeping") && apps.every((it) => it.status !== "running")) return { tone: "mute", text: "Sleeping" };
  return apps.every((it) => it.status === "suspended") ? { tone: "mute", text: "Suspended" } : { tone: "ok", text: "Healthy" };
}

/** The environments that a project's badge covers. A broken preview does not make its project fail. */
export function mainEnvironments({ environments }: Project): ProjectEnvironment[] {
  const lasting = environments.filter((it) => !it.preview);
  return lasting.length > 0 ? lasting : environments;
}

export function worstProjectsFirst(projects: Project[], problems: ProblemIndex): Project[] {
  const ranks = new Map(projects.map((project) => [project, SEVERITY.indexOf(health(mainEnvironments(project), problems).tone)]));
  return projects.toSorted((a, b) => ranks.get(a)! - ranks.get(b)!);
}

/** The deployments that did more than scale any of these apps, in the given order. */
export function deploysOf(apps: AppSummary[], deployments: Deployment[]): Deployment[] {
  const ids = new Set(apps.map((it) => it.id));
  const configured = new Map(apps.map((it) => [it.id, it.configuredAt]));
  return deployments.filter((it) => it.changes.some(({ app, action, to }) => ids.has(app) && (action !== "scale" || to === configured.get(app))));
}

/** The newest of these deploys. An automatic rollback must not hide the failure that caused it. */
export const lastDeploy = ([newest, before]: Deployment[]): Deployment | undefined => (before?.status === "failed" && before.by === newest?.id ? before : newest);

/** Whether these deploys have only created apps, so that there is no earlier state. */
export const isFirstDeploy = (deploys: Deployment[]): boolean => deploys.length > 0 && deploys.every((it) => it.changes.every((change) => !change.from));

/** Names a deploy by its release, its comment or its commit's subject, or else by its apps. */
export function titleOf({ changes, release, comment, git }: Deployment, isRollback: boolean): string {
  const jobs = new Set(changes.map((it) => `${it.app}-release`));
  const names = changes.filter((it) => !jobs.has(it.app)).map((it) => lastPart(it.app));
  const apps = names.length > 3 ? `${names.length} apps` : names.join(", ");
  if (isRollback) return `Roll back ${apps}`;
  // The comment of a promotion only repeats the release's name.
  if (release) return `Release ${lastPart(release)}${git?.subject ? `: ${git.subject}` : ""}`;
  const verb = changes.every((it) => it.action === "remove") ? "Delete" : changes.every((it) => it.action === "create") ? "Create" : "Update";
  return comment ?? git?.subject ?? `${verb} ${apps}`;
}
