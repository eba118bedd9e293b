// Interprets deployment records: which ones are rollbacks, and which apps made one fail.
import type { Asker, Build, Change, Deployment2 as Deployment } from "../api/types.ts";

/** Whether the deployment restores an earlier definition. */
export const isRollback = (it: Deployment, all: Deployment[]): boolean =>
  it.isRollback === true || all.some((other) => other.by === it.id && other.status !== "superseded");

/** Whether a later rollback replaced this version of the app. */
export const wasRolledBack = (app: string, version: string | undefined, all: Deployment[]): boolean =>
  version !== undefined && all.some((it) => it.isRollback && it.changes.some((change) => change.app === app && change.from === version && change.to !== version));

/** The status to show: a deployment that was superseded by a rollback of its changes, or of `app`'s, counts as rolled back. */
export function displayStatus(it: Deployment, all: Deployment[], app?: string): string {
  if (it.status !== "superseded") return it.status;
  const changes = it.changes.filter((change) => app === undefined || change.app === app);
  return changes.length > 0 && changes.every((change) => wasRolledBack(change.app, change.to, all)) ? "rolled-back" : it.status;
}

/** The apps that made a deployment fail: the unfinished ones that its reason names, except those that only waited for others. */
export function failedApps(it: Deployment): string[] {
  if (it.status !== "failed") return [];
  // Earlier versions stored "/a wait for those that they depend on". The current wording lists such apps after a colon.
  const clauses = it.waiting.flatMap((text) => text.split("; ")).filter((text) => !text.endsWith("that they depend on"));
  // After a colon comes an error message, which can contain any path.
  const named = new Set(clauses.flatMap((text) => text.split(": ")[0]!.split(/[\s,]+/)));
  return it.changes.filter((change) => !change.settled && named.has(change.app)).map((change) => change.app);
}

/** Returns the items with those of the failed apps first. */
export const failedFirst = <T extends Pick<Change, "app">>(items: T[], failed: string[]): T[] =>
  items.toSorted((a, b) => Number(failed.includes(b.app)) - Number(failed.includes(a.app)));

/** Who requested a change. */
export const requester = ({ requestedBy, ci }: { requestedBy: Asker; ci?: Build | null }): string => requestedBy.name ?? ci?.actor ?? requestedBy.address ?? "automatic";
