// Finds the release that each environment runs, and decides whether the UI can promote another one.
//
// Only the CLI can expand an app file into definitions. If two releases have the same app file, their definitions differ
// only in the images, so the UI can promote by replacing those.
import type { Deployment2 as Deployment, ReleaseContent } from "../api/types.ts";
import { type Json, differences, isObject } from "./diff.ts";
import { absolute, parentOf } from "./paths.ts";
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
export function fileOf({ file }: ReleaseContent): Json {
  const read = readYaml(file);
  return read.ok ? read.value : file;
}

export const environmentsOf = (content: ReleaseContent): string[] => Object.keys(object(object(fileOf(content)).environments));

export type Promotion = { images: { id: string; image: string }[] } | { obstacle: string };

/** The images that turn the `current` release of an environment into `wanted`, or why images are not enough. */
export function promotion(current: ReleaseContent, wanted: ReleaseContent, environment: string, apps: string[]): Promotion {
  const file = fileOf(wanted);
  if (differences(fileOf(current), file).length > 0) return { obstacle: "The app file differs from that of the current release." };
  const names = Object.keys(wanted.images).sort();
  if (names.length === 0 || `${names}` !== `${Object.keys(current.images).sort()}`) return { obstacle: "The two releases do not record images for the same apps." };
  const override = object(object(object(file).environments)[environment]);
  if ([object(file), object(object(file).environments), override].some((it) => "<<" in it)) return { obstacle: "The app file merges keys into its environments." };
  const project = String(("project" in override ? override.project : object(file).project) ?? "");
  const images = names.map((name) => ({ id: absolute(`${absolute(project)}/${name}`), image: wanted.images[name]! }));
  const missing = images.find((it) => !apps.includes(it.id));
  return missing ? { obstacle: `${missing.id} does not exist.` } : { images };
}
