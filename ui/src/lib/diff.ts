// How two definitions differ, field by field.

/** A JSON value. */
export type Json = null | boolean | number | string | Json[] | { [name: string]: Json };

/** One field that differs; a side that is absent has it not. */
export interface Difference {
  path: string;
  before?: Json;
  after?: Json;
}

/** What the server writes by itself, and what stands beside a definition. */
const OURS = new Set([
  "version", "versionInfo", "tasksStaged", "tasksRunning", "tasksHealthy", "tasksUnhealthy", "deployments", "tasks",
  "lastTaskFailure", "readinessCheckResults", "taskStats",
]);

/** A definition as a user writes it. */
export function definition(printed: object): Record<string, Json> {
  const entries = Object.entries(structuredClone(printed) as Record<string, Json>);
  return Object.fromEntries(entries.filter(([name]) => !OURS.has(name)));
}

export const isObject = (it: Json | undefined): it is { [name: string]: Json } =>
  typeof it === "object" && it !== null && !Array.isArray(it);

/** A field's value. Users may name a variable `constructor` or `toString`. */
const own = (of: Record<string, Json>, name: string): Json | undefined => (Object.hasOwn(of, name) ? of[name] : undefined);

/** Applies the changes from `base` to `mine` on top of `theirs`. Where both changed the same field, `mine` wins. */
export function merge(base: Json | undefined, mine: Json | undefined, theirs: Json | undefined): Json | undefined {
  if (differences(base, mine).length === 0) return theirs;
  if (Array.isArray(base) && Array.isArray(mine) && Array.isArray(theirs) && base.every(isObject) && base.length === mine.length && base.length === theirs.length) {
    return mine.map((it, n) => merge(base[n], it, theirs[n])!);
  }
  if (!isObject(mine) || !isObject(theirs)) return mine;
  const names = new Set([...Object.keys(mine), ...Object.keys(theirs)]);
  const merged = [...names].map((name) => [name, merge(isObject(base) ? own(base, name) : undefined, own(mine, name), own(theirs, name))]);
  return Object.fromEntries(merged.filter(([, it]) => it !== undefined));
}

/** The fields that differ, in the order of the second one. */
export function differences(before: Json | undefined, after: Json | undefined, path = ""): Difference[] {
  if (isObject(before) && isObject(after)) {
    const names = [...Object.keys(after), ...Object.keys(before).filter((it) => !Object.hasOwn(after, it))];
    return names.flatMap((name) => differences(own(before, name), own(after, name), path ? `${path}.${name}` : name));
  }
  if (Array.isArray(before) && Array.isArray(after) && (before.some(isObject) || after.some(isObject))) {
    const n = Math.max(before.length, after.length);
    return Array.from({ length: n }, (_, at) => differences(before[at], after[at], `${path}[${at}]`)).flat();
  }
  if (JSON.stringify(before) === JSON.stringify(after)) return [];
  return [{ path, ...(before === undefined ? {} : { before }), ...(after === undefined ? {} : { after }) }];
}

/** A value as text. A string is quoted if it is empty, or starts or ends with white space. */
export const brief = (it: Json): string => (typeof it === "string" && it !== "" && it === it.trim() ? it : JSON.stringify(it));
