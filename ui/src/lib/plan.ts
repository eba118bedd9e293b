// What a change would do, in sentences.
import type { Plan, PlannedApp } from "../api/types.ts";
import { count } from "./format.ts";

/** `Starts 4 instances, 2 at a time: vm-1 ×2, vm-2 ×2. Stops 4 instances.` */
export function instances(it: PlannedApp): string {
  const nodes = Object.entries(it.nodes).map(([node, n]) => `${node} ×${n}`).join(", ");
  const atOnce = it.atOnce < it.launches ? `, ${it.atOnce} at a time` : "";
  const parts = [
    it.launches > 0 && `Starts ${count(it.launches, "instance")}${atOnce}: ${nodes}.`,
    it.ends > 0 && `Stops ${count(it.ends, "instance")}.`,
    it.stays > 0 && `Keeps ${count(it.stays, "instance")}.`,
  ].filter(Boolean);
  return parts.length > 0 ? parts.join(" ") : "No instances start or stop.";
}

/** What happens to one app of a plan. A job has runs instead of instances, and a release job runs its app's release command. */
export function effect(it: PlannedApp, plan: Pick<Plan, "apps">, isJob: boolean): string {
  const owner = plan.apps.find(({ id }) => `${id}-release` === it.id);
  if (it.launches === 0 || !isJob) return instances(it);
  return owner ? `Runs the release command of ${owner.id} before its instances are replaced.` : "Runs the job once.";
}

/** Whether a deploy can succeed, either as it is or by taking over from the deployments in progress. */
export const verdict = ({ refused }: Pick<Plan, "refused">): "accepted" | "takeover" | "rejected" =>
  !refused ? "accepted" : (refused.deployments ?? []).length > 0 ? "takeover" : "rejected";
