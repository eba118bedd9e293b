// Names the fields that differ between two stored versions of an app.
import { appPath, ask } from "../../api/client.ts";
import type { App } from "../../api/store.ts";
import { type Difference, brief, definition, differences } from "../../lib/diff.ts";
import { usePolled } from "../../lib/poll.ts";

/** A list shows the changed fields in this many of its rows, because each needs two requests. */
export const DETAILED_ROWS = 15;

const FIELDS_MAX = 3;
/** Longer values are left to the full comparison. */
const VALUE_CHARS_MAX = 32;

function describe({ path, before, after }: Difference): string {
  const name = path.replace(/^container\.(docker\.)?/, "");
  if (before === undefined || after === undefined) return `${name} ${before === undefined ? "added" : "removed"}`;
  const values = [brief(before), brief(after)];
  return values.some((it) => it.length > VALUE_CHARS_MAX) ? `${name} changed` : `${name} ${values.join(" → ")}`;
}

/** Shows nothing if a version is no longer stored. */
export function ChangedFields({ app, from, to }: { app: string; from: string; to: string }) {
  // The API omits empty maps, which would hide the name of the first entry.
  const fields = (it: App) => ({ env: {}, secrets: {}, ...definition(it) });
  const load = (version: string): Promise<App> => ask<App>("GET", `${appPath(app)}/versions/${version}`);
  const versions = usePolled(`${app} ${from} ${to}`, () => Promise.all([load(from), load(to)]), false).value;
  if (!versions) return null;
  const value = differences(fields(versions[0]), fields(versions[1]));
  // An autoscaled app's definition does not store its number of instances.
  const isScaled = versions[0].versionInfo?.lastConfigChangeAt === versions[1].versionInfo?.lastConfigChangeAt;
  const rest = value.length - FIELDS_MAX;
  return <div class="hint">{value.slice(0, FIELDS_MAX).map(describe).join(", ") || (isScaled ? "number of instances changed" : "restart with the same definition")}{rest > 0 && ` and ${rest} more`}</div>;
}
