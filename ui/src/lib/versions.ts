// Names the stored versions of an app, and picks the ones that an action returns to.
import type { Deployment2 as Deployment, VersionInfo2 as VersionInfo } from "../api/types.ts";
import { clock, short } from "./format.ts";

/** A version's release, or else its commit or its deployment. Its time is the last resort. */
export function versionName({ version, release, git, deployment }: Pick<VersionInfo, "version" | "release" | "git" | "deployment">): string {
  return release?.slice(release.lastIndexOf("/") + 1) ?? git?.sha?.slice(0, 8) ?? (deployment ? `Deployment ${short(deployment)}` : clock(version));
}

/** The versions before the current definition that are not known to have gone wrong, newest first. */
export const rollbackCandidates = (versions: VersionInfo[], configuredAt: string): string[] =>
  versions.filter((it) => it.version < configuredAt && (it.status ?? "succeeded") === "succeeded").map((it) => it.version);

/** The versions with which these deployments created apps, each as `APP VERSION`. */
export const firstVersions = (deployments: Deployment[]): Set<string> =>
  new Set(deployments.flatMap((it) => it.changes.filter((change) => !change.from).map((change) => `${change.app} ${change.to}`)));

/** The number of instances before the app was suspended, if a stored version has it. */
export const countBeforeSuspension = (versions: VersionInfo[]): number | undefined => versions.find((it) => it.instances > 0)?.instances;
