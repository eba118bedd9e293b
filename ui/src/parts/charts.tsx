// What instances used, over time: as lines, and as the same numbers in a table.
import { useEffect, useRef, useState } from "preact/hooks";
import { ask } from "../api/client.ts";
import type { Usage } from "../api/types.ts";
import { clock, count } from "../lib/format.ts";
import { usePolled } from "../lib/poll.ts";
import { type Chart, type Mark, charts, failures, gist } from "../lib/stats.ts";
import { parameter, setParameters } from "../shell/router.ts";
import { theme } from "../shell/theme.ts";
import { Card, Empty, Scroll } from "./parts.tsx";
import type { Plot } from "./plot.ts";

/** Agents measure as often, milliseconds. */
const PACE = 5000;
/** How far back one can look, by the name in the address. */
const RANGES = ["5m", "15m", "1h"];
const dark = matchMedia("(prefers-color-scheme: dark)");

export const RangeChoice = ({ of, range }: { of: string[]; range: string }) => (
  <span class="seg" role="group" aria-label="Time range">
    {of.map((it) => <button key={it} type="button" class="small" aria-pressed={it === range} onClick={() => setParameters({ range: it })}>{it}</button>)}
  </span>
);

export const Marks = ({ of }: { of: Mark[] }) =>
  of.length === 0 ? null : (
    <details>
      <summary>{count(of.length, "annotation")} in the charts: solid red lines are failures, dashed lines are deployments</summary>
      <ul class="plain">{of.map((it, n) => <li key={n}>{clock(it.at * 1000)} {it.what}</li>)}</ul>
    </details>
  );

/** What the instances of an app or of a node used. `of` is the query, and `pageRange` the time range if the page chooses it. */
export function Charts({ of, marks = [], pageRange }: { of: Record<string, string>; marks?: Mark[]; pageRange?: string }) {
  const isTooLong = pageRange !== undefined && !RANGES.includes(pageRange);
  const range = isTooLong ? "1h" : RANGES.includes(parameter("range")) ? parameter("range") : "15m";
  const isEach = parameter("each") === "on";
  const query = new URLSearchParams({ ...of, since: range }).toString();
  const { value, error } = usePolled(query, () => ask<Usage>("GET", `/v3/stats?${query}`), true, PACE);
  const all = value ? [...marks, ...failures(value)].sort((a, b) => a.at - b.at) : [];
  const drawn = value ? charts(value, isEach) : [];
  const since = drawn[0]?.times[0] ?? 0;
  const seen = all.filter((it) => it.at >= since);
  return (
    <Card
      title="Resource usage"
      aside={isTooLong && "Agents keep only the last hour."}
      actions={
        <>
          {pageRange === undefined && <RangeChoice of={RANGES} range={range} />}
          <span class="seg" role="group" aria-label="Instances">
            <button type="button" class="small" aria-pressed={!isEach} onClick={() => setParameters({ each: "" })}>Total</button>
            <button type="button" class="small" aria-pressed={isEach} onClick={() => setParameters({ each: "on" })}>Per instance</button>
          </span>
        </>
      }
    >
      {!value ? <p class="muted" aria-busy={!error}>{error ? error.message : "Loading…"}</p> : (
        <>
          <p>{gist(value)}</p>
          {(value.notices ?? []).map((it) => <p key={it.node} class="notice">{it.message}</p>)}
          {drawn.length === 0 ? <Empty>Agents collect metrics every five seconds and keep them for an hour.</Empty> : (
            <div class="grid">{drawn.map((it) => <Drawn key={`${it.title} ${it.lines.map((line) => line.name)}`} chart={it} marks={seen} />)}</div>
          )}
          <Marks of={seen} />
        </>
      )}
    </Card>
  );
}

export function Drawn({ chart, marks }: { chart: Chart; marks: Mark[] }) {
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<Plot>(undefined);
  const newest = useRef({ chart, marks });
  newest.current = { chart, marks };
  const [isDark, setDark] = useState(dark.matches);
  const [isOpen, setOpen] = useState(false);
  useEffect(() => {
    const heed = (): void => setDark(dark.matches);
    dark.addEventListener("change", heed);
    return () => dark.removeEventListener("change", heed);
  }, []);
  useEffect(() => {
    let isGone = false;
    // Most pages have no chart, and need nothing to draw one with.
    void import("./plot.ts").then((it) => {
      if (!isGone) plot.current = it.plot(box.current!, newest.current.chart, newest.current.marks);
    });
    return () => {
      isGone = true;
      plot.current?.end();
      plot.current = undefined;
    };
  }, [theme.value, isDark]);
  useEffect(() => plot.current?.update(chart, marks), [chart, marks]);
  const last = chart.lines.map((it) => `${it.name} ${it.values.at(-1) == null ? "unknown" : chart.print(it.values.at(-1)!)}`);
  return (
    <div class="chart">
      <h3>{chart.title}</h3>
      <div ref={box} class="plot" role="img" aria-label={`${chart.title}, now: ${last.join(", ")}. The table below has all values.`} />
      <details onToggle={(event) => setOpen(event.currentTarget.open)}>
        <summary>{chart.title} as a table</summary>
        {isOpen && <Values of={chart} />}
      </details>
    </div>
  );
}

function Values({ of: chart }: { of: Chart }) {
  return (
    <div class="values">
      <Scroll label={chart.title}>
        <table>
          <thead><tr><th scope="col">Time</th>{chart.lines.map((it) => <th key={it.name} scope="col" class="num">{it.name}</th>)}</tr></thead>
          <tbody>
            {chart.times.map((time, n) => (
              <tr key={time}>
                <th scope="row">{chart.printPeriod?.(time) ?? clock(time * 1000)}</th>
                {chart.lines.map((it) => <td key={it.name} class="num">{it.values[n] == null ? "–" : chart.print(it.values[n]!)}</td>)}
              </tr>
            )).reverse()}
          </tbody>
        </table>
      </Scroll>
    </div>
  );
}
