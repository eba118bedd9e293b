// Finds what "Roll back" means for an app, and opens the dialog for it.
import { appPath, ask, summaryPath } from "../api/client.ts";
import { ApiError } from "../api/refusal.ts";
import { type App, active } from "../api/store.ts";
import type { AppSummary, VersionList2 as VersionList } from "../api/types.ts";
import { type Json, definition, differences } from "../lib/diff.ts";
import { rollbackCandidates } from "../lib/versions.ts";
import { failed } from "./actions.tsx";
import { rollBackApp, rollBackRunning } from "./rollback.tsx";

/** Undoes the app's running deployment, or else restores its last good version that has another definition. */
export async function rollBackLastChange(id: string): Promise<void> {
  const load = async (version: string): Promise<Json> => ({ ...definition(await ask<App>("GET", `${appPath(id)}/versions/${version}`)), instances: 0 });
  try {
    const [app, { versions }] = await Promise.all([ask<AppSummary>("GET", summaryPath(id)), ask<VersionList>("GET", `${summaryPath(id)}/versions`)]);
    const running = active.peek().get(app.deployment ?? "");
    if (running) return await rollBackRunning(running);
    const current = await load(app.version);
    for (const version of rollbackCandidates(versions, app.configuredAt)) {
      if (differences(current, await load(version)).length > 0) return rollBackApp(id, version);
    }
    failed(`Roll back ${id}`, "no earlier version with another definition was deployed successfully");
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    failed(`Roll back ${id}`, error);
  }
}
