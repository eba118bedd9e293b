// Runs a one-off command as `ekiden run APP -- COMMAND` does: as a job in a temporary group.
import { parentOf } from "../lib/paths.ts";
import { appPath, ask, encodeId, summaryPath } from "./client.ts";
import { oneOffJob } from "./conversions.ts";
import { ApiError, refusal } from "./refusal.ts";
import type { Deployment } from "./store.ts";
import type { AppSingle, AppSummary, Deployed, EnvironmentList, JobRun } from "./types.ts";

/** How long a command that nobody watches stays available after its timeout. */
const RETENTION_SECONDS = 24 * 60 * 60;
const RUNNING_LINES_MAX = 200;
/** The server's limit. */
export const FINAL_LINES_MAX = 10_000;

interface TempGroup {
  group: string;
  /** Whether it is inside an existing environment, which cannot contain another. */
  isNested: boolean;
}

export interface OneOff extends TempGroup {
  job: string;
  deployment: string;
}

export interface Progress {
  deployment: Deployment;
  /** The result, once the deployment has finished. */
  run: JobRun | undefined;
  lines: string[];
}

export async function startOneOff(id: string, command: string[], timeoutSeconds: number): Promise<OneOff> {
  const [{ app }, { environments }] = await Promise.all([ask<AppSingle>("GET", appPath(id)), ask<EnvironmentList>("GET", "/v3/environments")]);
  const converted = await oneOffJob({ app: { ...app }, command, timeoutSeconds });
  const suffix = crypto.getRandomValues(new Uint32Array(1))[0]!.toString(16).padStart(8, "0");
  const place = { group: `${parentOf(id).replace(/\/$/, "")}/run-${suffix}`, isNested: environments.some((it) => id.startsWith(`${it.path}/`)) };
  const job = `${place.group}${id.slice(id.lastIndexOf("/"))}`;
  if (!place.isNested) await ask("PUT", `/v3/environments${encodeId(place.group)}`, { ttl: `${timeoutSeconds + RETENTION_SECONDS}s`, networkOf: id });
  try {
    const deployed = await ask<Deployed>("POST", "/v3/deploy", { apps: [{ ...converted.app, id: job }] });
    return { ...place, job, deployment: deployed.id };
  } catch (error) {
    // The first error is the one to report, and the group expires anyway.
    await removeOneOff(place).catch(() => undefined);
    throw error;
  }
}

export async function readProgress({ job, deployment: id }: OneOff): Promise<Progress> {
  const deployment = await ask<Deployment>("GET", `/v3/deployments/${id}`);
  const isOver = deployment.status !== "running";
  // The output is read after the status, so that it is complete when the command has finished.
  const query = new URLSearchParams({ app: job, tail: `${isOver ? FINAL_LINES_MAX : RUNNING_LINES_MAX}`, names: "false" });
  const output = await readText(`/v3/logs?${query}`);
  const run = isOver ? (await ask<AppSummary>("GET", summaryPath(job))).job?.runs.find((it) => it.deployment === id) : undefined;
  return { deployment, run, lines: output === "" ? [] : output.replace(/\n$/, "").split("\n") };
}

/** Stops the command if it still runs, and deletes its group. */
export async function removeOneOff({ group, isNested }: TempGroup): Promise<void> {
  try {
    await ask("DELETE", isNested ? `/v2/groups${encodeId(group)}?force=true` : `/v3/environments${encodeId(group)}`);
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 404)) throw error;
  }
}

async function readText(path: string): Promise<string> {
  const unreachable = (): Promise<never> => Promise.reject(new ApiError(0, "Cannot reach the server."));
  const response = await fetch(path, { headers: { Accept: "text/plain" } }).catch(unreachable);
  const text = await response.text().catch(unreachable);
  if (!response.ok) throw refusal(response.status, text);
  return text;
}
