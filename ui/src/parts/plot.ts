// Lines on a canvas; loaded when a chart is to be seen.
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { clock } from "../lib/format.ts";
import type { Chart, Mark } from "../lib/stats.ts";

/** Tokens that lines have in turns; from the second round on they are dotted, so that colour alone tells nothing. */
const COLOURS = ["--accent", "--wait", "--ok", "--warn", "--info"];
const HEIGHT = 180;
const POWERS_OF_TWO = Array.from({ length: 50 }, (_, n) => 2 ** n);

/** A drawn chart. */
export interface Plot {
  /** Shows other values of the same lines. */
  update: (chart: Chart, marks: Mark[]) => void;
  /** Takes it away. */
  end: () => void;
}

/** Draws a chart into a box, as wide as that is. Charts of one page have one crosshair. */
export function plot(box: HTMLElement, chart: Chart, marks: Mark[]): Plot {
  const token = (name: string): string => getComputedStyle(document.documentElement).getPropertyValue(name).trim();
  const text = token("--muted");
  const font = `12px ${getComputedStyle(document.body).fontFamily}`;
  let shown = marks;
  let print = chart.print;
  const axis = { stroke: text, font, grid: { stroke: token("--border"), width: 1 }, ticks: { show: false } };
  const { printPeriod } = chart;
  // Periods get their ticks at the points, as many as fit.
  const periods: uPlot.Axis | undefined = printPeriod && {
    splits: ({ data: [times], width }) => Array.from(times).filter((_, n) => (times.length - 1 - n) % Math.ceil((times.length * 90) / Math.max(width - 100, 90)) === 0),
    values: (_, ticks) => ticks.map(printPeriod),
  };
  const drawMarks = (it: uPlot): void => {
    const { ctx, bbox } = it;
    ctx.save();
    ctx.lineWidth = devicePixelRatio;
    ctx.font = font.replace("12px", `${11 * devicePixelRatio}px`);
    ctx.textAlign = "center";
    ctx.textBaseline = "bottom";
    let labelledUpTo = 0;
    for (const { at, tone, label } of shown) {
      const x = Math.round(it.valToPos(at, "x", true));
      if (x < bbox.left || x > bbox.left + bbox.width) continue;
      ctx.strokeStyle = token(`--${tone}`);
      ctx.setLineDash(tone === "bad" ? [] : [4 * devicePixelRatio, 3 * devicePixelRatio]);
      ctx.beginPath();
      ctx.moveTo(x, bbox.top);
      ctx.lineTo(x, bbox.top + bbox.height);
      ctx.stroke();
      const half = label ? ctx.measureText(label).width / 2 + 2 * devicePixelRatio : 0;
      if (!label || x - half < labelledUpTo) continue;
      ctx.fillStyle = ctx.strokeStyle;
      ctx.fillText(label, x, bbox.top - 2 * devicePixelRatio);
      labelledUpTo = x + half;
    }
    ctx.restore();
  };
  // Without the cursor, the legend shows the latest values.
  const value = (self: uPlot, it: number | null, line: number, at: number | null): string => {
    const shown = at === null ? self.data[line]?.at(-1) : it;
    return shown == null ? "–" : print(shown);
  };
  const made = new uPlot(
    {
      width: box.clientWidth,
      height: HEIGHT,
      cursor: { sync: { key: "ekiden" }, drag: { x: false, y: false }, points: { size: 6 } },
      scales: { y: { range: (_, __, most) => [0, most > 0 ? most * 1.1 : 1] } },
      padding: [18, 28, 0, 0],
      axes: [{ ...axis, space: 90, size: 30, values: (_, ticks) => ticks.map((it) => clock(it * 1000).replace(ticks.every((at) => at % 60 === 0) ? /:00$/ : /^$/, "")), ...periods }, { ...axis, size: 76, ...(chart.isBinary && { incrs: POWERS_OF_TWO }), values: (_, ticks) => ticks.map((it) => print(it)) }],
      series: [
        { value: (self, it) => (printPeriod ?? ((at) => clock(at * 1000)))(it ?? self.data[0].at(-1) ?? 0) },
        ...chart.lines.map((line, n) => ({
          label: line.name,
          stroke: line.isBound ? text : token(line.colour ?? COLOURS[n % COLOURS.length]!),
          width: line.isBound ? 1 : 2,
          dash: line.isBound ? [8, 5] : n >= COLOURS.length ? [2, 3] : [],
          points: { show: false, filter: isolated },
          value,
        })),
      ],
      hooks: { draw: [drawMarks] },
    },
    data(chart),
    box,
  );
  const resized = new ResizeObserver(() => {
    if (box.clientWidth > 0 && box.clientWidth !== made.width) made.setSize({ width: box.clientWidth, height: HEIGHT });
  });
  resized.observe(box);
  return {
    update: (next, marks) => {
      shown = marks;
      print = next.print;
      made.setData(data(next));
    },
    end: () => {
      resized.disconnect();
      made.destroy();
    },
  };
}

/** The values without a neighbour, which a line would not show. */
function isolated(self: uPlot, line: number): number[] {
  const values = self.data[line] ?? [];
  return Array.from(values).flatMap((it, n) => (it != null && values[n - 1] == null && values[n + 1] == null ? [n] : []));
}

const data = (chart: Chart): uPlot.AlignedData => [chart.times, ...chart.lines.map((it) => it.values)];
