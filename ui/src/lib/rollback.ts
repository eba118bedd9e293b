// Chooses what a rollback of several apps asks the server for, and words its dry run.
import type { AppSummary, Deployment2 as Deployment, FieldChange, RollbackTarget } from "../api/types.ts";
import { word } from "./cli.ts";
import { type Difference, type Json, differences, isObject } from "./diff.ts";
import { fieldName } from "./errors.ts";
import { isWithin } from "./paths.ts";
import { type ProjectEnvironment, withoutReleaseJobs } from "./projects.ts";

/** The apps that still have the definition that a deployment gave them, and had another before. */
export function undoableApps({ changes }: Deployment, apps: AppSummary[]): RollbackTarget[] {
  const configured = new Map(withoutReleaseJobs(apps).map((it) => [it.id, it.configuredAt]));
  return changes.filter((it) => it.from && it.to && it.from !== it.to && configured.get(it.app) === it.to).map((it) => ({ id: it.app }));
}

/** The whole group, or only the apps of its last deploy if another environment is inside the group. */
export function environmentTargets({ group, apps }: ProjectEnvironment, all: AppSummary[], last: Deployment | undefined): RollbackTarget[] {
  const own = new Set(apps.map((it) => it.id));
  if (all.every((it) => own.has(it.id) || !isWithin(it.id, group))) return [{ id: group }];
  return last ? undoableApps(last, apps) : [];
}

export const rollbackCommand = (targets: RollbackTarget[], pins: boolean, reason: string, force: boolean): string =>
  targets.map(({ id }) => `ekiden rollback ${word(id)}${!pins ? " --no-pin" : reason && ` --reason ${word(reason)}`}${force ? " --force" : ""}`).join(" && ");

/** A field of a dry run or of drift in the form that the UI's own comparisons have: `env.A` for `/env/A`. */
export function fieldDifferences({ path, before, after }: FieldChange): Difference[] {
  const [from, to] = [before as Json | undefined, after as Json | undefined];
  // A map that appears or disappears as a whole is easier to read entry by entry.
  return differences(from ?? (isObject(to) ? {} : undefined), to ?? (isObject(from) ? {} : undefined), fieldName(path));
}
