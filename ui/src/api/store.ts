// What the pages show, kept current: all of it by one stream, and what somebody looks at closely by a reading of its own.
//
// `GET /v3/stream` says how apps, deployments, nodes and locks are, and then what of that changes; only what differs is
// drawn anew. An app whose page is open is read whole, again whenever something happened to it.
import { type Signal, batch, computed, signal } from "@preact/signals";
import { appPath, ask, summaryPath } from "./client.ts";
import { onPart, provide, tryNow } from "./live.ts";
import type { AppInfo, AppSingle, AppSummary, Deployment2, JobRun, Lock, Node, StreamPart } from "./types.ts";

export type App = AppInfo;
export type Deployment = Deployment2;

/** From one reading of an app to the next, milliseconds: what happens within is read once. */
const PACE = 300;

/** So many deployments that have ended are shown at most: as many as the cluster remembers. */
const ENDED_MAX = 1000;

/** How each app and each pod is. */
const summaries = new Map<string, Signal<AppSummary>>();
/** Deployments under way and remembered, by id. */
const deploymentsById = new Map<string, Deployment>();
const nodesByName = new Map<string, Node>();
/** The apps that somebody looks at closely, as they were read last. */
const watched = new Map<string, { app: Signal<App | undefined>; runs: Signal<JobRun[]>; outdated: Signal<string[]>; n: number }>();

/** The ids of all apps, in order. */
export const ids = signal<string[]>([]);
/** Counts up with every change of any app. */
export const appsChanged = signal(0);
/** Whether all this is known at all. */
export const isLoaded = signal(false);
/** Deployments under way and remembered, newest first. */
export const deployments = signal<Deployment[]>([]);
/** The nodes, by name; nothing before they are known. */
export const nodes = signal<Node[] | undefined>(undefined);
/** What is locked or pinned, oldest first; nothing before that is known. */
export const locks = signal<Lock[] | undefined>(undefined);
/** What went wrong when reading last. */
export const trouble = signal("");

/** What waits for a node or for better times, by id. */
export const waiting = computed(() => {
  appsChanged.value;
  return [...summaries.values()].map((it) => it.peek()).filter((it) => it.waits).sort((a, b) => (a.id < b.id ? -1 : 1));
});

/** The summaries of all apps and pods. */
export const everything = computed(() => {
  appsChanged.value;
  return [...summaries.values()].map((it) => it.peek());
});

/** Deployments under way, by id. */
export const active = computed(() => new Map(deployments.value.filter((it) => it.status === "running").map((it) => [it.id, it])));

/** An app whose page is open, as it was read last. */
export const app = (id: string): App | undefined => watched.get(id)?.app.value;

/** The runs of a job whose page is open, those that have ended, as they were read last. */
export const runs = (id: string): JobRun[] => watched.get(id)?.runs.value ?? [];

/** Whether an instance launched at this version runs an earlier definition. Scaling makes a new version, but outdates nothing. */
export const isOutdated = (id: string, version: string | undefined): boolean => watched.get(id)?.outdated.value.includes(version ?? "") ?? false;

/** How an app is. */
export const summary = (id: string): Signal<AppSummary> | undefined => summaries.get(id);

/** What keeps others from changing something: its own locks and pins, and those of the groups around it. */
export const locksOver = (id: string): Lock[] =>
  (locks.value ?? []).filter(({ path }) => path === id || path === "/" || id.startsWith(`${path}/`));

/** Has an app read whole, with its instances, as long as somebody looks at it. */
export function watch(id: string): () => void {
  const it = watched.get(id) ?? { app: signal<App | undefined>(undefined), runs: signal<JobRun[]>([]), outdated: signal<string[]>([]), n: 0 };
  watched.set(id, it);
  it.n++;
  touch(id);
  return () => {
    if (--it.n === 0) watched.delete(id);
  };
}

const dirty = new Set<string>();
let timer: number | undefined;
let isReading = false;
let last = 0;

/** Reads again, of what somebody looks at, what an action has changed. */
export function touch(...changed: string[]): void {
  for (const id of changed) if (watched.has(id)) dirty.add(id);
  schedule();
}

/** Tries everything again, at once. */
export function refresh(): void {
  tryNow();
  touch(...watched.keys());
}

/** Begins to keep it current. */
export function keep(): void {
  onPart(take);
  provide(whole);
  document.addEventListener("visibilitychange", schedule);
}

/** All that is known, for another tab. */
const whole = (): StreamPart | undefined =>
  isLoaded.peek()
    ? { whole: true, apps: [...summaries.values()].map((it) => it.peek()), deployments: [...deploymentsById.values()], nodes: [...nodesByName.values()], locks: locks.peek() ?? [] }
    : undefined;

/** Takes in what has changed. */
function take(part: StreamPart): void {
  batch(() => {
    const apps = part.apps ?? [];
    if (part.whole) {
      const there = new Set(apps.map((it) => it.id));
      for (const id of summaries.keys()) if (!there.has(id)) summaries.delete(id);
      deploymentsById.clear();
      nodesByName.clear();
      dirtyAll();
    }
    for (const it of apps) {
      const known = summaries.get(it.id);
      if (known) known.value = it;
      else summaries.set(it.id, signal(it));
      touch(it.id);
    }
    for (const id of part.goneApps ?? []) if (summaries.delete(id)) touch(id);
    touch(...(part.touchedApps ?? []));
    if (part.whole || apps.length > 0 || (part.goneApps ?? []).length > 0) {
      appsChanged.value++;
      relist();
    }
    for (const it of part.deployments ?? []) deploymentsById.set(it.id, it);
    if (part.whole || part.deployments) {
      const all = [...deploymentsById.values()].sort((a, b) => (a.version < b.version ? 1 : -1));
      for (const it of all.slice(ENDED_MAX)) if (it.status !== "running") deploymentsById.delete(it.id);
      deployments.value = all.filter((it) => deploymentsById.has(it.id));
    }
    for (const it of part.nodes ?? []) nodesByName.set(it.name, it);
    for (const name of part.goneNodes ?? []) nodesByName.delete(name);
    if (part.whole || part.nodes || part.goneNodes) {
      nodes.value = [...nodesByName.values()].sort((a, b) => a.name.localeCompare(b.name, undefined, { numeric: true }));
    }
    if (part.locks) locks.value = part.locks;
    isLoaded.value = true;
  });
}

const dirtyAll = (): void => touch(...watched.keys());

function relist(): void {
  // Pods have no pages of their own.
  const now = [...summaries.values()].flatMap((it) => (it.peek().kind === "app" ? it.peek().id : [])).sort();
  const before = ids.peek();
  if (now.length !== before.length || now.some((it, n) => it !== before[n])) ids.value = now;
}

function schedule(): void {
  if (timer !== undefined || isReading || document.hidden || dirty.size === 0) return;
  timer = setTimeout(() => void read(), Math.max(0, last + PACE - Date.now()));
}

async function read(): Promise<void> {
  timer = undefined;
  isReading = true;
  const now = [...dirty];
  dirty.clear();
  try {
    await Promise.all(now.map(readOne));
    trouble.value = "";
  } catch (error) {
    trouble.value = (error as Error).message;
    for (const id of now) dirty.add(id);
    last = Date.now() + 2000;
  }
  isReading = false;
  last = Math.max(last, Date.now());
  schedule();
}

async function readOne(id: string): Promise<void> {
  const it = watched.get(id);
  if (!it) return;
  try {
    // The stream omits a job's earlier runs and the outdated versions.
    const [{ app }, how] = await Promise.all([ask<AppSingle>("GET", appPath(id)), ask<AppSummary>("GET", summaryPath(id))]);
    batch(() => {
      it.app.value = app;
      it.runs.value = how.job?.runs ?? [];
      it.outdated.value = how.outdatedVersions ?? [];
    });
  } catch (error) {
    if ((error as { status?: number }).status !== 404) throw error;
    it.app.value = undefined;
  }
}
