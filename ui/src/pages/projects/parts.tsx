// What the list of projects and a project's page share.
import { useMemo } from "preact/hooks";
import { useDirectories } from "../../api/directories.ts";
import { useResource } from "../../api/resource.ts";
import { type Deployment, deployments, everything, isLoaded } from "../../api/store.ts";
import type { AppSummary, AppliedDirectory, EnvironmentList, Route, RouteList } from "../../api/types.ts";
import { displayStatus, isRollback, requester } from "../../lib/history.ts";
import type { Health } from "../../lib/problems.ts";
import { type Project, arrange, titleOf } from "../../lib/projects.ts";
import { isWebUrl } from "../../lib/urls.ts";
import { Ago, Chip, Icon } from "../../parts/parts.tsx";
import { RESULTS } from "../../parts/steps.tsx";
import { appHref, href } from "../../shell/router.ts";

export interface Overview {
  projects: Project[];
  others: AppSummary[];
  directories: AppliedDirectory[];
  routes: Route[];
}

/** Undefined until the first responses have arrived. A failed request only leaves its details out. */
export function useProjects(): Overview | undefined {
  const [directories, previews, routes] = [useDirectories(), useResource<EnvironmentList>("/v3/environments"), useResource<RouteList>("/v3/routes")];
  const arranged = useMemo(
    () => arrange({ apps: everything.value, deployments: deployments.value, previews: previews.value?.environments ?? [], directories: directories.value ?? [] }),
    [everything.value, deployments.value, previews.value, directories.value],
  );
  if (!isLoaded.value || [directories, previews, routes].some((it) => !it.value && !it.error)) return undefined;
  return { ...arranged, directories: directories.value ?? [], routes: routes.value?.routes ?? [] };
}

/** The shortest first, which is most likely the main one. */
export function routesOf(apps: AppSummary[], routes: Route[]): Route[] {
  const ids = new Set(apps.map((it) => it.id));
  return routes.filter((it) => ids.has(it.app)).sort((a, b) => Number(canOpen(b)) - Number(canOpen(a)) || a.name.length - b.name.length);
}

export const HealthChip = ({ of }: { of: Health }) => <Chip tone={of.tone}>{of.text}</Chip>;

/** Health as an icon, where a name follows. */
export const HealthIcon = ({ of }: { of: Health }) => <span class={`health-icon ${of.tone}`} role="img" aria-label={of.text} title={of.text}><Icon name={of.tone} /></span>;

export const canOpen = ({ url }: Route): boolean => isWebUrl(url);

/** A route on one line, without its scheme. */
export const ShortUrl = ({ of }: { of: Route }) =>
  canOpen(of) ? <a class="one-line" href={of.url} title={of.url} target="_blank" rel="noreferrer noopener">{of.url.replace(/^https?:\/\//, "")}</a> : <code class="one-line" title={of.url}>{of.url}</code>;

/** An app by its name within a group. Pods have no page of their own. */
export const AppName = ({ of, group }: { of: AppSummary; group: string }) => (
  <a class="name" href={of.kind === "pod" ? href("/apps", { filter: of.id }) : appHref(of.id)}>{of.id.slice(group === "/" ? 1 : group.length + 1)}</a>
);

export function deployResult(it: Deployment): Health {
  const { tone, word } = RESULTS[displayStatus(it, deployments.value)] ?? { tone: "mute", word: it.status };
  return { tone, text: word };
}

export const deployTitle = (it: Deployment): string => titleOf(it, isRollback(it, deployments.value));

export const DeployByline = ({ of }: { of: Deployment }) => <><span class="nowrap"><Ago time={of.version} /></span> by {requester(of)}</>;
