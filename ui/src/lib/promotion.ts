// Finds the release that each environment runs.
import type { AppSummary, Deployment2 as Deployment, ReleaseContent } from "../api/types.ts";
import { type Json, isObject } from "./diff.ts";
import { parentOf } from "./paths.ts";
import { withoutReleaseJobs } from "./projects.ts";
import { readYaml } from "./yaml.ts";

/** The last deployment of a project's releases to an environment. */
export interface Placement {
  project: string;
  environment: string;
  release: string;
  deployment: Deployment;
}

const isUndone = ({ status, by }: Deployment): boolean => status === "rolled-back" || (status === "failed" && by !== undefined);

/** `deployments` are sorted newest first. A deployment that was rolled back does not count. */
export function placements(deployments: Deployment[]): Placement[] {
  const found = new Map<string, Placement>();
  for (const deployment of deployments) {
    const { release, environment } = deployment;
    if (!release || !environment || isUndone(deployment)) continue;
    const key = `${parentOf(release)} ${environment}`;
    if (!found.has(key)) found.set(key, { project: parentOf(release), environment, release, deployment });
  }
  return [...found.values()].sort((a, b) => a.project.localeCompare(b.project) || a.environment.localeCompare(b.environment));
}

/** The apps that releases have deployed to the environment, each with the last release that changed it. */
export function releasedApps({ project, environment }: Placement, deployments: Deployment[]): Map<string, string> {
  const own = deployments.filter((it) => it.environment === environment && it.release && parentOf(it.release) === project && !isUndone(it));
  return new Map(own.toReversed().flatMap((it) => it.changes.filter((change) => change.to).map((change) => [change.app, it.release!])));
}

/** The apps whose definition is no longer that of the placement's release. */
export function deviations(placement: Placement, deployments: Deployment[], apps: AppSummary[]): AppSummary[] {
  const released = releasedApps(placement, deployments);
  const changed = withoutReleaseJobs(apps).filter((it) => released.has(it.id) && it.configuredAt > placement.deployment.version);
  return changed.filter((it) => it.release !== released.get(it.id));
}

const object = (it: Json | undefined): Record<string, Json> => (isObject(it) ? it : {});

/** The app file's data, or its text if it cannot be read. */
export const fileOf = ({ file }: ReleaseContent): Json => readYaml(file) ?? file;

export const environmentsOf = (content: ReleaseContent): string[] => Object.keys(object(object(fileOf(content)).environments));
