// What a change would do, in sentences.
import type { PlannedApp } from "../api/types.ts";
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
