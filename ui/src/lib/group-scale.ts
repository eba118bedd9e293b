// Predicts what scaling a group does to each of its apps.
import type { AppSummary } from "../api/types.ts";
import { hasSetting } from "./settings.ts";

/** Describes an app's instance count after its group is scaled. Services and jobs never get a second instance. */
export function scaledText(app: Pick<AppSummary, "instances" | "labels" | "job">, factor: number): string {
  const { wanted } = app.instances;
  if (app.job) return factor === 0 ? "suspended" : "unchanged, because it is a job";
  const scaled = Math.ceil(wanted * factor);
  if (hasSetting(app, "backingService") && scaled > wanted) return `stays at ${wanted}, because it is a service`;
  return `${wanted} → ${scaled}`;
}
