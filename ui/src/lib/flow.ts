// Where the time of releases goes.
import type { ReleaseFlow, Stage } from "../api/types.ts";

/** So soon customers should have a change, seconds. */
export const TARGET = 3 * 60 * 60;

/** The stages in their order: what went on in each. */
export const STAGES: Record<string, string> = {
  build: "from commit to release",
  tests: "from release to promotion",
  lock: "waiting for locks",
  place: "waiting for placement",
  start: "pulling images and starting containers",
  health: "waiting for health checks",
  rest: "replacing the remaining instances",
};

/** The stages that took time, each with its part of the whole, from 0 to 1. */
export function parts(stages: Stage[]): (Stage & { part: number })[] {
  const sum = stages.reduce((all, it) => all + it.seconds, 0);
  return stages.filter((it) => it.seconds > 0).map((it) => ({ ...it, part: it.seconds / sum }));
}

/** The stage in which most time of all releases went by, with its part of it; nothing where none did. */
export function longest(releases: ReleaseFlow[]): (Stage & { part: number }) | undefined {
  const all = Object.keys(STAGES).map((name) => {
    const them = releases.flatMap((it) => it.stages).filter((it) => it.name === name);
    return { name, seconds: them.reduce((sum, it) => sum + it.seconds, 0) };
  });
  return parts(all).sort((a, b) => b.part - a.part)[0];
}
