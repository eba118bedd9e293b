// Turns an app's traffic history into charts, totals and deploy markers.
import type { Deployment2 as Deployment, TrafficHistory, TrafficPoint } from "../api/types.ts";
import type { Chart, Line, Mark } from "./stats.ts";

/** The time ranges, in seconds by their name in the address. */
export const RANGES: Record<string, number> = { "5m": 300, "15m": 900, "1h": 3600, "6h": 21_600, "24h": 86_400, "7d": 604_800 };

const rounded = (it: number): number => Number(it.toPrecision(3));

export const printLatency = (ms: number): string => (ms >= 1000 ? `${rounded(ms / 1000)} s` : `${rounded(ms)} ms`);

/** Empty if there was no request. */
export function trafficCharts({ points }: TrafficHistory): Chart[] {
  if (points.every((it) => it.requests === 0)) return [];
  const times = points.map((it) => Date.parse(it.time) / 1000);
  const line = (name: string, pick: (it: TrafficPoint) => number | undefined): Line => ({ name, values: points.map((it) => pick(it) ?? null), isBound: false });
  const errors = line("failed", (it) => (it.requests > 0 ? Math.min(100, (100 * it.errors) / it.requests) : undefined));
  const charts = [
    { title: "Requests", lines: [line("requests", (it) => it.requestRate)], print: (it: number) => `${rounded(it)}/s` },
    { title: "Errors", lines: [{ ...errors, colour: "--bad" }], print: (it: number) => `${rounded(it)} %` },
    { title: "Latency", lines: [line("p50", (it) => it.p50Ms), line("p95", (it) => it.p95Ms), { ...line("p99", (it) => it.p99Ms), colour: "--warn" }], print: printLatency },
  ];
  // Plain TCP connections have no latency.
  return charts.filter((it) => it.lines[0]!.values.some((value) => value !== null)).map((it) => ({ ...it, times, isBinary: false }));
}

/** `1,200 requests, 6 failed (0.5 %).` */
export function trafficTotals({ points }: TrafficHistory): string {
  const requests = points.reduce((sum, it) => sum + it.requests, 0);
  const errors = points.reduce((sum, it) => sum + it.errors, 0);
  const failed = errors === 0 ? "none failed" : `${errors.toLocaleString("en")} failed (${rounded(Math.min(100, (100 * errors) / requests))} %)`;
  return `${requests.toLocaleString("en")} ${requests === 1 ? "request" : "requests"}, ${failed}.`;
}

/** A marker where each deployment of the app started, and another where one failed. Oldest first. */
export function deployMarks(app: string, deployments: Deployment[]): Mark[] {
  const marks = deployments.flatMap((it): Mark[] => {
    const change = it.changes.find((one) => one.app === app);
    if (!change) return [];
    const kind = it.isRollback ? "rollback" : change.action === "scale" ? "scaling" : "deploy";
    const about = it.release?.split("/").pop() ?? it.git?.subject ?? it.comment;
    const started: Mark = { at: Date.parse(it.version) / 1000, what: about ? `${kind}: ${about}` : kind, tone: "info", label: kind };
    return it.status === "failed" && it.endedAt ? [started, { at: Date.parse(it.endedAt) / 1000, what: `${kind} failed`, tone: "bad" }] : [started];
  });
  return marks.sort((a, b) => a.at - b.at);
}
