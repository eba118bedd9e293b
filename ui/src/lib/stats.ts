// What instances used, as charts and tables want it.
import type { Used, Usage } from "../api/types.ts";
import { figure, mib, short } from "./format.ts";

/** What a line of a chart shows. */
export interface Line {
  name: string;
  /** One for each time; nothing where nothing is known. */
  values: (number | null)[];
  /** It is what there may be, and not what was used. */
  isBound: boolean;
  /** The token of its colour, if that has a meaning. */
  colour?: string;
}

/** A chart: lines over times, seconds since 1970. */
export interface Chart {
  title: string;
  times: number[];
  lines: Line[];
  print: (value: number) => string;
  /** Whether its values are bytes, whose ticks are powers of two. */
  isBinary: boolean;
  /** Names the period that starts at a time, if the points are days or months instead of moments. */
  printPeriod?: (time: number) => string;
}

/** Something that happened, beside what was used. */
export interface Mark {
  /** Seconds since 1970. */
  at: number;
  what: string;
  tone: "info" | "bad" | "ok";
  /** A word to draw at its line. */
  label?: string;
}

const bytes = (it: number): string => (it < 1024 ? `${Math.round(it)} B` : it < 1024 * 1024 ? `${figure(it / 1024)} KiB` : mib(it / 1024 / 1024));

type Pick = (it: Used) => number | null | undefined;

interface Kind {
  title: string;
  /** Of all together: what is shown, by its name. */
  total: [string, Pick, boolean?][];
  /** Of an instance alone. */
  each: Pick;
  print: (value: number) => string;
}

const sum = (a: number | undefined, b: number | undefined): number | undefined => (a === undefined ? b : a + (b ?? 0));

const KINDS: Kind[] = [
  { title: "CPU cores", total: [["used", (it) => it.cpus], ["reserved", (it) => it.cpusAsked, true]], each: (it) => it.cpus, print: (it) => `${Number(it.toPrecision(3))}` },
  { title: "Memory", total: [["used", (it) => it.memoryBytes], ["limit", (it) => it.memoryLimitBytes, true]], each: (it) => it.memoryBytes, print: bytes },
  {
    title: "Network",
    total: [["received", (it) => it.receivedBytesPerSecond], ["sent", (it) => it.sentBytesPerSecond]],
    each: (it) => sum(it.receivedBytesPerSecond, it.sentBytesPerSecond),
    print: (it) => `${bytes(it)}/s`,
  },
  { title: "CPU wait", total: [["max", (it) => it.waiting]], each: (it) => it.waiting, print: (it) => `${Number((it * 100).toPrecision(3))} %` },
];

const seconds = (time: string): number => Date.parse(time) / 1000;

/** So many instances have lines of their own: more cannot be told apart. */
const LINES_MAX = 10;

/** The charts of what was used: by all instances together, or by each. */
export function charts(of: Usage, isEach: boolean): Chart[] {
  const known = of.total.map((it) => seconds(it.time));
  if (known.length === 0) return [];
  const first = Math.min(...known);
  const times = Array.from({ length: Math.round((Math.max(...known) - first) / of.step) + 1 }, (_, n) => first + n * of.step);
  const row = (values: Used[], pick: Pick): (number | null)[] => {
    const found = new Map(values.map((it) => [seconds(it.time), pick(it)]));
    return times.map((it) => found.get(it) ?? null);
  };
  const shown = KINDS.map(({ title, total, each, print }) => ({
    title,
    times,
    print,
    isBinary: title === "Memory" || title === "Network",
    lines: isEach
      ? of.instances.slice(0, LINES_MAX).map((it) => ({ name: `${short(it.instance)} on ${it.node}`, values: row(it.values, each), isBound: false }))
      : total.map(([name, pick, isBound]) => ({ name, values: row(of.total, pick), isBound: isBound ?? false })),
  }));
  // Where a kernel does not count something there is nothing to show.
  return shown.filter((it) => it.lines.some((line) => !line.isBound && line.values.some((value) => value !== null)));
}

/** When instances ended without being told to, or were out of memory. */
export function failures(of: Usage): Mark[] {
  return of.total.flatMap((it) => {
    const marks: Mark[] = [];
    if (it.oomKills) marks.push({ at: seconds(it.time), what: "out of memory", tone: "bad" });
    else if (it.failures) marks.push({ at: seconds(it.time), what: it.failures === 1 ? "an instance failed" : `${it.failures} instances failed`, tone: "bad" });
    return marks;
  });
}

/** What is used now, in a sentence. */
export function gist(of: Usage): string {
  const last = of.total.at(-1);
  if (!last) return "No measurements in this period.";
  const cores = last.cpus == null ? "" : `${figure(last.cpus)} of ${figure(last.cpusAsked ?? 0)} reserved cores`;
  const memory = last.memoryBytes == null ? "" : `${bytes(last.memoryBytes)}${last.memoryLimitBytes ? ` of ${bytes(last.memoryLimitBytes)}` : ""} of memory`;
  const who = last.instances === 1 ? "1 instance uses" : `${last.instances ?? 0} instances use`;
  return `${who} ${[cores, memory].filter(Boolean).join(" and ") || "an unknown amount of resources"}.`;
}
