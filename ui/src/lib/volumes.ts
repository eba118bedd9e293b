// Sentences that explain what an action does to persistent volumes.
import { count } from "./format.ts";

/** The short form of a volume's id, which the CLI prints and accepts. */
export const volumeName = (id: string): string => id.slice(-12);

const UNITS: [seconds: number, name: string][] = [[86_400, "day"], [3600, "hour"], [60, "minute"], [1, "second"]];

/** The retention time in the largest unit that states it exactly, such as `7 days` or `36 hours`. */
export function retention(seconds: number): string {
  const [size, name] = UNITS.find(([size]) => seconds % size === 0) ?? [1, "second"];
  return count(seconds / size, name);
}

/** What scaling by `added` instances (negative: fewer) does, given the number of the app's unused volumes. */
export function scalingNote(added: number, unused: number, snapshot?: string): string {
  if (added < 0) return "The volumes of stopped instances are kept, and are used again when you scale up.";
  const reused = Math.min(added, unused);
  const empty = added - reused;
  return [
    reused > 0 && `${count(reused, "new instance reuses", "new instances each reuse")} an unused volume and its data.`,
    empty > 0 && `${count(empty, "new instance starts", "new instances each start")} ${snapshot ? `from the snapshot ${snapshot}` : "with an empty volume"}. Instances do not share or copy their data.`,
  ].filter(Boolean).join(" ");
}
