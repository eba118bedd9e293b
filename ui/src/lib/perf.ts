// What comparisons of builds have shown, in the words and numbers of `ekiden perf`.
import type { PerfMetric, PerfReport } from "../api/types.ts";
import type { Tone } from "../status.ts";

/** So many times as much is a warning, and a failure, of a metric without rules of its own. */
const LIMITS = [1.05, 1.1];

/** How each verdict looks. */
export const VERDICTS: Record<string, Tone> = { pass: "ok", warn: "warn", fail: "bad", inconclusive: "mute" };

const UNITS: Record<string, [number, string][]> = {
  s: [[1, "s"], [1e-3, "ms"], [1e-6, "µs"], [1e-9, "ns"]],
  bytes: [[2 ** 30, "GiB"], [2 ** 20, "MiB"], [2 ** 10, "KiB"], [1, "bytes"]],
};

/** A value in the unit that leaves it short: `12.5 ms`, `45.1 MiB`; a dash where there is none. */
export function amount(value: number | null | undefined, unit: string): string {
  if (value == null) return "–";
  const scales = (value !== 0 && UNITS[unit]) || [[1, unit] as const];
  const [scale, name] = scales.find(([least]) => Math.abs(value) >= least) ?? scales.at(-1)!;
  return `${Number((value / scale).toPrecision(4))} ${name}`.trim();
}

/** By how much something differs that is so many times as large: `+28.4 %`. */
export function change(ratio: number): string {
  const percent = (ratio - 1) * 100;
  if (percent === Infinity) return "+∞ %";
  const text = Math.abs(percent).toFixed(Math.abs(percent) < 99.95 ? 1 : 0);
  return text === "0.0" ? "0.0 %" : `${percent < 0 ? "−" : "+"}${text} %`;
}

/** How many times as much a metric is, and between what that lies with 95 %. */
export interface Change {
  ratio: number;
  low: number;
  high: number;
}

/** The change of a metric; nothing where it is not known. What is infinite has no number in a report. */
export function changeOf({ parent, ratio, low, high }: PerfMetric): Change | undefined {
  const known = ratio ?? (parent === 0 && low != null ? Infinity : undefined);
  return known === undefined ? undefined : { ratio: known, low: low ?? Math.min(known, 1), high: high ?? Infinity };
}

/** `−1.0 % … +4.0 %`. */
export const interval = (it: Change): string => `${change(it.low)} … ${change(it.high)}`;

/** What a report comes to, in a few words. */
export function result({ verdict, metrics }: PerfReport): string {
  const them = metrics.filter((it) => it.verdict === verdict).map((it) => {
    const known = changeOf(it);
    return known ? `${it.name} ${change(known.ratio)}` : it.name;
  });
  const words: Record<string, string> = { warn: "slightly worse than the baseline", fail: "worse than the baseline", inconclusive: "possibly worse than the baseline" };
  return words[verdict] ? `${words[verdict]}: ${them.join(", ")}` : "no worse than the baseline";
}

/** From where a metric is worse, and from where it fails, as its newest report has it. */
export const limits = (of: PerfMetric[]): number[] => of.find((it) => it.limits?.length)?.limits ?? LIMITS;

/** How far down a change is drawn, from 0 to 1: all changes and lines have room, and what is beyond ends at the edge, as wide intervals do. */
export function scale(changes: Change[], lines: number[]): (ratio: number) => number {
  const seen = [1, ...lines, ...changes.map((it) => it.ratio)].filter((it) => it > 0 && it < Infinity).map(Math.log);
  const [least, most] = [Math.min(...seen), Math.max(...seen)];
  const room = (most - least) / 4;
  return (ratio) => Math.min(1, Math.max(0, (most + room - Math.log(ratio)) / (most - least + 2 * room)));
}
