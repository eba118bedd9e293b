// Finds the part of the server's problem list that a page or a badge shows. Only the server decides what is a problem.
import type { ClusterProblem, NotChecked, ProblemList, ProblemSubject, Severity } from "../api/types.ts";
import type { Tone } from "../status.ts";
import { count } from "./format.ts";
import { parentOf } from "./paths.ts";

export interface Health {
  tone: Tone;
  text: string;
}

/** After a failed request, the previous list is still shown, but proves nothing. */
export type Freshness = "loading" | "current" | "failed";

/** What the list has about some subjects. The problems are causes, in the server's order. */
export interface Findings {
  freshness: Freshness;
  attention: ClusterProblem[];
  /** Whether any of the subjects' own problems is critical and not muted. */
  isCritical: boolean;
  notices: ClusterProblem[];
  muted: ClusterProblem[];
  pending: ClusterProblem[];
  notChecked: NotChecked[];
}

type Entry = { order: number } & (
  | { type: "problem"; item: ClusterProblem; cause: ClusterProblem }
  | { type: "pending"; item: ClusterProblem }
  | { type: "unchecked"; item: NotChecked }
);

export const SEVERITY_TONES: Record<Severity, Tone> = { critical: "bad", warning: "warn", notice: "info" };

/** The list by subject, so that thousands of badges need not each search it. */
export class ProblemIndex {
  readonly whole: Findings;
  readonly #bySubject = new Map<string, Entry[]>();
  /** A check that failed for the whole cluster may hide a problem of any subject. */
  readonly #uncheckedEverywhere: Entry[];

  constructor(list: ProblemList | undefined, freshness: Freshness) {
    const entries: Entry[] = [
      ...(list?.problems ?? []).flatMap((cause) => [cause, ...cause.effects].map((item) => ({ type: "problem" as const, item, cause }))),
      ...(list?.pending ?? []).map((item) => ({ type: "pending" as const, item })),
      ...(list?.notChecked ?? []).map((item) => ({ type: "unchecked" as const, item })),
    ].map((entry, order) => ({ ...entry, order }));
    for (const entry of entries) for (const key of keysOf(entry)) append(this.#bySubject, key, entry);
    this.#uncheckedEverywhere = entries.filter((entry) => entry.type === "unchecked" && entry.item.subject.kind === "cluster");
    this.whole = classify(entries, freshness);
  }

  /** The findings about these subjects, or only those of one check. An effect brings its cause with it. */
  about(subjects: ProblemSubject[], check?: string): Findings {
    const entries = new Set([...subjects.flatMap(({ kind, id }) => this.#bySubject.get(`${kind} ${id}`) ?? []), ...this.#uncheckedEverywhere]);
    return classify([...entries].filter((entry) => !check || entry.item.check === check).sort((a, b) => a.order - b.order), this.whole.freshness);
  }

  /** Sorts the items with critical problems first, then those with warnings. */
  worstFirst<T>(items: readonly T[], subjectOf: (item: T) => ProblemSubject, check?: string): T[] {
    const rank = ({ isCritical, attention }: Findings): number => Number(isCritical) + Number(attention.length > 0);
    return items.map((item) => ({ item, rank: rank(this.about([subjectOf(item)], check)) })).sort((a, b) => b.rank - a.rank).map(({ item }) => item);
  }
}

export const appSubject = ({ id }: { id: string }): ProblemSubject => ({ kind: "app", id });

/** The badge for these findings. Undefined only if everything was checked and nothing is wrong. */
export function badgeOf({ freshness, attention, isCritical, notChecked, muted }: Findings): Health | undefined {
  if (attention.length > 0) return { tone: isCritical ? "bad" : "warn", text: count(attention.length, "problem") };
  if (freshness === "loading") return { tone: "mute", text: "Checking" };
  if (freshness === "failed" || notChecked.length > 0) return { tone: "wait", text: "Not checked" };
  return muted.some((problem) => problem.severity !== "notice") ? { tone: "mute", text: `${muted.length} muted` } : undefined;
}

/** `/shop/web`, `Node vm-1` or `Cluster`. */
export const subjectName = ({ kind, id }: ProblemSubject): string =>
  kind === "app" ? id : kind === "cluster" ? "Cluster" : `${kind.charAt(0).toUpperCase()}${kind.slice(1)} ${id}`;

/** An entry belongs to its subject, to the apps that it concerns, and to the group of an app or a secret. */
function keysOf(entry: Entry): string[] {
  const { kind, id } = entry.item.subject;
  const apps = entry.item.apps ?? [];
  return [`${kind} ${id}`, ...apps.map((app) => `app ${app}`), ...(kind === "app" || kind === "secret" ? [`group ${parentOf(id)}`] : [])];
}

function append<K, V>(lists: Map<K, V[]>, key: K, value: V): void {
  const list = lists.get(key);
  if (list) list.push(value);
  else lists.set(key, [value]);
}

function classify(entries: Entry[], freshness: Freshness): Findings {
  const pending = entries.flatMap((entry) => (entry.type === "pending" ? entry.item : []));
  const notChecked = entries.flatMap((entry) => (entry.type === "unchecked" ? entry.item : []));
  const found: Findings = { freshness, attention: [], isCritical: false, notices: [], muted: [], pending, notChecked };
  const byCause = new Map<ClusterProblem, ClusterProblem[]>();
  for (const entry of entries) if (entry.type === "problem") append(byCause, entry.cause, entry.item);
  for (const [cause, own] of byCause) {
    const severities = own.filter((problem) => !problem.mute).map((problem) => problem.severity);
    const section = severities.length === 0 ? found.muted : severities.every((severity) => severity === "notice") ? found.notices : found.attention;
    section.push(own.includes(cause) ? cause : { ...cause, effects: own });
    found.isCritical ||= severities.includes("critical");
  }
  return found;
}
