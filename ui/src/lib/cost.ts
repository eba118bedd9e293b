// Formats amounts of money, and turns the cost history into charts.
import type { CostPeriod, Node } from "../api/types.ts";
import type { Chart } from "./stats.ts";

const HOURS_PER_MONTH = 730;

const FORMS = {
  days: new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric", timeZone: "UTC" }),
  months: new Intl.DateTimeFormat(undefined, { year: "numeric", month: "short", timeZone: "UTC" }),
};

/** Prices have no unit. The nodes' `currency` attribute names it with an ISO 4217 code. */
export const currencyOf = (nodes: Pick<Node, "attributes">[]): string =>
  nodes.map((it) => it.attributes.currency?.toUpperCase()).find((it) => it !== undefined && /^[A-Z]{3}$/.test(it)) ?? "USD";

/** An absent amount is unknown, not zero. */
export const printMoney = (it: number | null | undefined, currency: string): string =>
  it == null ? "unknown" : it.toLocaleString(undefined, { style: "currency", currency, currencyDisplay: "narrowSymbol" });

/** The charts show monthly rates, so that a period that was recorded only in part does not look cheap. A line needs two points. */
export function costCharts(periods: CostPeriod[], unit: keyof typeof FORMS, print: (amount: number) => string): Chart[] {
  const recorded = periods.filter((it) => it.hours > 0);
  if (recorded.length < 2) return [];
  const line = (name: string, of: (it: CostPeriod) => number) => ({ name, isBound: false, values: recorded.map((it) => (of(it) / it.hours) * HOURS_PER_MONTH) });
  const common = { times: recorded.map((it) => Date.parse(it.start) / 1000), print, isBinary: false, printPeriod: (at: number) => FORMS[unit].format(at * 1000) };
  const idle = recorded[0]!.idle == null ? [] : [line("Idle", (it) => it.idle ?? 0)];
  return [
    { ...common, title: idle.length > 0 ? "Apps and idle capacity" : "Apps", lines: [line("Apps", (it) => it.apps), ...idle] },
    { ...common, title: "Reserved against used", lines: [line("Reserved", (it) => it.reserved), line("Used", (it) => it.used)] },
  ];
}
