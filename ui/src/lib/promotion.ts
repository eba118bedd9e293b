// Finds the release that each environment runs.
import type { Deployment2 as Deployment, ReleaseContent } from "../api/types.ts";
import { type Json, isObject } from "./diff.ts";
import { parentOf } from "./paths.ts";
import { readYaml } from "./yaml.ts";

/** The last deployment of a project's releases to an environment. */
export interface Placement {
  project: string;
  environment: string;
  release: string;
  deployment: Deployment;
}

/** `deployments` are sorted newest first. A deployment that was rolled back does not count. */
export function placements(deployments: Deployment[]): Placement[] {
  const found = new Map<string, Placement>();
  for (const deployment of deployments) {
    const { release, environment, status, by } = deployment;
    const isUndone = status === "rolled-back" || (status === "failed" && by !== undefined);
    if (!release || !environment || isUndone) continue;
    const key = `${parentOf(release)} ${environment}`;
    if (!found.has(key)) found.set(key, { project: parentOf(release), environment, release, deployment });
  }
  return [...found.values()].sort((a, b) => a.project.localeCompare(b.project) || a.environment.localeCompare(b.environment));
}

/** The later deployments, without a release, that redefined an app of the placement. */
export function changesSince({ deployment, project, environment }: Placement, deployments: Deployment[]): Deployment[] {
  const own = deployments.filter((it) => it.environment === environment && it.release && parentOf(it.release) === project);
  const apps = new Set(own.flatMap((it) => it.changes.map((change) => change.app)));
  return deployments.filter((it) => it.version > deployment.version && !it.release && it.changes.some((change) => change.action !== "scale" && apps.has(change.app)));
}

const object = (it: Json | undefined): Record<string, Json> => (isObject(it) ? it : {});

/** The app file's data, or its text if it cannot be read. */
export const fileOf = ({ file }: ReleaseContent): Json => readYaml(file) ?? file;

export const environmentsOf = (content: ReleaseContent): string[] => Object.keys(object(object(fileOf(content)).environments));
