// One metric over the last reports: each change to the build before, where it lies with 95 %, and the lines from which it is worse.
import type { PerfReport } from "../../api/types.ts";
import { ago } from "../../lib/format.ts";
import { VERDICTS, change, changeOf, interval, limits, scale } from "../../lib/perf.ts";

/** More do not stay apart on a narrow screen. */
const SHOWN_MAX = 30;
/** Pixels, and how much of them is free above and below. */
const [HEIGHT, EDGE] = [132, 8];
/** Lines that are closer have one name. */
const TEXT = 12;

/** A verdict is known by its shape. */
const SHAPES: Record<string, string> = {
  pass: "M-4 0a4 4 0 1 0 8 0a4 4 0 1 0-8 0",
  warn: "M0-5.500 5.500 4.500h-11z",
  fail: "M-4.500-4.500h9v9h-9z",
  inconclusive: "M-3.500 0a3.500 3.500 0 1 0 7 0a3.500 3.500 0 1 0-7 0",
};

const Shape = ({ of }: { of: string }) => <path class={`shape ${VERDICTS[of] ?? "mute"}`} d={SHAPES[of] ?? SHAPES.inconclusive} />;

export function Trend({ name, of }: { name: string; of: PerfReport[] }) {
  const found = of.flatMap((report) => {
    const metric = report.metrics.find((it) => it.name === name);
    const known = metric && changeOf(metric);
    return known ? [{ ...known, report, metric }] : [];
  }).slice(0, SHOWN_MAX).reverse();
  const last = found.at(-1);
  if (!last) return <div class="trend"><h3>{name}</h3><p class="muted">No data. See the latest report for the reason.</p></div>;
  const lines = limits(found.map((it) => it.metric));
  const down = scale(found, lines);
  const y = (ratio: number): number => Math.round(EDGE + down(ratio) * (HEIGHT - 2 * EDGE));
  // The outermost has its name first.
  const named = [lines[1]!, 1, lines[0]!].reduce<number[]>((them, it) => (them.some((one) => Math.abs(y(one) - y(it)) < TEXT) ? them : [...them, it]), []);
  const label = `${name}, ${found.length === 1 ? "one report" : `the last ${found.length} reports`}. Latest: ${change(last.ratio)}, 95 % confidence interval ${interval(last)}, ${last.metric.verdict}.`;
  return (
    <div class="trend">
      <h3>{name} <span class="muted">{change(last.ratio)}</span></h3>
      <div class="changed" role="img" aria-label={label}>
        <svg class="names" height={HEIGHT}>{named.map((it) => <text key={it} x="100%" y={y(it) + 4}>{it === 1 ? "same" : change(it)}</text>)}</svg>
        <svg height={HEIGHT}>
          {[1, ...lines].map((it, n) => <line key={n} class={["same", "warns", "fails"][n]} x1="0" x2="100%" y1={y(it)} y2={y(it)} />)}
          {found.map((it, n) => {
            const x = `${((n + 0.5) / found.length) * 100}%`;
            return (
              <g key={it.report.at}>
                <title>{[it.report.git?.sha?.slice(0, 8), ago(it.report.at), change(it.ratio), interval(it), it.metric.verdict].filter(Boolean).join(", ")}</title>
                <line class="lies" x1={x} x2={x} y1={y(it.low)} y2={y(it.high)} />
                <svg x={x} y={y(it.ratio)}><Shape of={it.metric.verdict} /></svg>
              </g>
            );
          })}
        </svg>
      </div>
    </div>
  );
}

/** What is what in the plots. */
export const Legend = () => (
  <ul class="shapes" aria-label="Legend">
    {Object.keys(SHAPES).map((it) => <li key={it}><svg width="14" height="14" viewBox="-7 -7 14 14" aria-hidden="true"><Shape of={it} /></svg> {it}</li>)}
    <li><svg width="14" height="14" viewBox="-7 -7 14 14" aria-hidden="true"><line class="lies" x1="0" x2="0" y1="-7" y2="7" /></svg> 95 % confidence interval</li>
    <li class="muted">The latest report is on the right. The lines show its thresholds.</li>
  </ul>
);
