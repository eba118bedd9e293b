// Numbers, times and ids as people read them.
import { signal } from "@preact/signals";
import { REASONS, nodeReason } from "../status.ts";

/** The time, in milliseconds. */
export const now = signal(Date.now());

/** Has the time go on, once a second while somebody looks. */
export function tick(): void {
  setInterval(() => {
    if (!document.hidden) now.value = Date.now();
  }, 1000);
}

/** `4 s`, `6 min`, `3 h 12 min`, `2 d 4 h`. */
export function span(ms: number): string {
  const s = Math.max(0, Math.round(ms / 1000));
  if (s < 90) return `${s} s`;
  const min = Math.floor(s / 60);
  if (min < 60) return `${min} min`;
  const h = Math.floor(min / 60);
  if (h < 24) return min % 60 && h < 6 ? `${h} h ${min % 60} min` : `${h} h`;
  const d = Math.floor(h / 24);
  return h % 24 && d < 4 ? `${d} d ${h % 24} h` : `${d} d`;
}

/** How long ago, by a time of the API. */
export const ago = (time: string): string => `${span(now.value - Date.parse(time))} ago`;

const clockForm = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });
const dayForm = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });
const yearForm = new Intl.DateTimeFormat(undefined, { year: "numeric", month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });

/** The time zone in which times are shown. */
export const { timeZone } = clockForm.resolvedOptions();

/** `12:04:31`, with the day where that is another one than today. */
export function clock(time: string | number): string {
  const date = new Date(time);
  if (date.getFullYear() !== new Date(now.peek()).getFullYear()) return yearForm.format(date);
  return date.toDateString() === new Date(now.peek()).toDateString() ? clockForm.format(date) : dayForm.format(date);
}

/** The time of a scheduled run in the schedule's own zone, so that the two agree: `Dec 30, 03:30 GMT+1`. */
export function nextRun(time: string, zone = "UTC"): string {
  const print = (timeZone: string): string => new Date(time).toLocaleString(undefined, { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", hourCycle: "h23", timeZone, timeZoneName: "short" });
  try {
    return print(zone);
  } catch {
    // The browser may not know a recent zone.
    return print("UTC");
  }
}

/** MiB in a unit that suits. */
export function mib(amount: number): string {
  if (amount >= 1024 * 1024) return `${figure(amount / 1024 / 1024)} TiB`;
  return amount >= 1024 ? `${figure(amount / 1024)} GiB` : `${figure(amount)} MiB`;
}

/** At most two digits behind the point, and none that say nothing. */
export const figure = (it: number): string => (it >= 100 ? Math.round(it) : Math.round(it * 100) / 100).toString();

/** An image without its digest. A long name loses its registry and directories, so that its tag stays visible. */
export function imageName(image: string): string {
  const name = image.split("@")[0]!;
  return name.length > 22 ? name.replace(/^.*\//, "…/") : name;
}

/** `1 instance`, `2 instances`. */
export const count = (n: number, one: string, many = `${one}s`): string => `${n} ${n === 1 ? one : many}`;

/** Shortens an ID to its last block, without the padding: `…-000934000001` becomes `934-1`. IDs of other forms keep their end. */
export function short(id: string): string {
  const block = /-([0-9a-f]{6})([0-9a-f]{6})$/.exec(id);
  return block ? block.slice(1).map((it) => it.replace(/^0+(?=.)/, "")).join("-") : `…${id.slice(-12)}`;
}

/** A server message with its amounts in the units that the UI uses, and its placement filters in words. */
export const withUnits = (text: string): string => text
  .replace(/\b([A-Z][a-z]+[A-Z]\w+) on (\d+)\b/g, (whole, name: string, n: string) => (REASONS[name] ? `${count(Number(n), "node")} ${nodeReason(name, Number(n))}` : whole))
  .replace(/\b(\d+) MiB( of \w+, )(\d+)(?= are free)/g, (_, needed: string, between: string, free: string) => `${needed} MiB${between}${free} MiB`)
  .replace(/(?<![\d.])(\d{4,}) MiB/g, (_, amount: string) => mib(Number(amount)))
  .replace(/\b(\d+\.\d{3}) cpus\b/g, (_, amount: string) => `${Number(amount)} CPUs`);

/** What the server says of an app, as a sentence where that app is named already. */
export const sentence = (text: string, id: string): string => {
  const bare = withUnits(text.startsWith(`${id}: `) ? text.slice(id.length + 2) : text);
  return `${bare[0]?.toUpperCase() ?? ""}${bare.slice(1)}.`;
};
