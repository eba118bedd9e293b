// What an app's instances use and used, beside what was done to it.
import { deployments } from "../../api/store.ts";
import { cli } from "../../lib/cli.ts";
import type { Mark } from "../../lib/stats.ts";
import { Charts } from "../../parts/charts.tsx";
import { Cli } from "../../parts/parts.tsx";
import type { Part } from "./app.tsx";

export function Metrics({ app }: Part) {
  const own = deployments.value.filter((it) => it.changes.some((change) => change.app === app.id));
  const marks = own.flatMap((it): Mark[] => {
    const began: Mark = { at: Date.parse(it.version) / 1000, what: "deployment started", tone: "info" };
    if (!it.endedAt) return [began];
    return [began, { at: Date.parse(it.endedAt) / 1000, what: `deployment ${it.status.replace("-", " ")}`, tone: it.status === "succeeded" ? "ok" : "bad" }];
  });
  return (
    <>
      <Charts of={{ app: app.id }} marks={marks} />
      <Cli line={cli.top(app.id)} />
    </>
  );
}
