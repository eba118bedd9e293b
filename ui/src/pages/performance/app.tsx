// What comparisons have shown of an app's builds: the newest by its numbers, and all of them over time.
import type { PerfReport } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { count } from "../../lib/format.ts";
import { amount, change, changeOf, result, interval } from "../../lib/perf.ts";
import { commitHref } from "../../lib/origin.ts";
import { Origin, Shown } from "../../parts/origin.tsx";
import { Ago, Card, Cli, Empty, Heading, Scroll } from "../../parts/parts.tsx";
import { appHref, href, parameter, setParameters } from "../../shell/router.ts";
import { Begin, Branches, Verdict, ofBranch, useReports } from "./parts.tsx";
import { Legend, Trend } from "./trend.tsx";

export function AppPerformancePage({ id }: { id: string }) {
  const { value, error } = useReports(id);
  const all = value?.reports;
  const shown = ofBranch(all ?? []);
  const newest = shown[0];
  return (
    <>
      <p class="crumb"><a href={href("/performance", { branch: parameter("branch") })}>Performance</a> /</p>
      <Heading title={id}><Branches of={all ?? []} /><a class="button" href={appHref(id)}>Show app</a></Heading>
      {error ? <Empty><p role="alert"><strong>{error.message}</strong></p></Empty>
      : !all ? <p class="muted" aria-busy="true">Loading…</p>
      : all.length === 0 ? <Begin title={`No performance reports for ${id}`} app={id} />
      : !newest ? <Empty>No reports for branch {parameter("branch")}.</Empty>
      : (
        <>
          <p class="lead"><Verdict of={newest.verdict} /> The latest build is {result(newest)}.</p>
          <Newest of={newest} />
          <OverTime of={shown} />
          <Origin of={newest} />
          <Cli line={cli.compare(id)} />
        </>
      )}
    </>
  );
}

const Newest = ({ of: it }: { of: PerfReport }) => (
  <Card title="Latest report" aside={<><Ago time={it.at} />, {count(it.blocks, "block")} of runs{it.parentSha && <>, baseline <code>{it.parentSha.slice(0, 8)}</code></>}</>}>
    <Scroll label="Latest report">
      <table>
        <thead><tr><th scope="col">Metric</th><th scope="col" class="num">Baseline</th><th scope="col" class="num">Candidate</th><th scope="col" class="num">Change</th><th scope="col" class="num">95 % interval</th><th scope="col">Verdict</th><th scope="col">Reason</th></tr></thead>
        <tbody>
          {it.metrics.map((one) => {
            const known = changeOf(one);
            return (
              <tr key={one.name}>
                <th scope="row" class="nowrap">{one.name}</th>
                <td class="num">{amount(one.parent, one.unit)}</td>
                <td class="num">{amount(one.child, one.unit)}</td>
                <td class="num">{known ? change(known.ratio) : "–"}</td>
                <td class="num">{known ? interval(known) : "–"}</td>
                <td><Verdict of={one.verdict} /></td>
                <td class="changes">{one.why ?? "–"}</td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </Scroll>
  </Card>
);

function OverTime({ of }: { of: PerfReport[] }) {
  const isTable = parameter("view") === "table";
  const names = [...new Set(of.flatMap((it) => it.metrics.map((one) => one.name)))];
  return (
    <Card title="Change from the baseline" aside={count(of.length, "report")} actions={
      <span class="seg" role="group" aria-label="View">
        <button type="button" aria-pressed={!isTable} onClick={() => setParameters({ view: "" })}>Charts</button>
        <button type="button" aria-pressed={isTable} onClick={() => setParameters({ view: "table" })}>Table</button>
      </span>
    }>
      {isTable ? <Values of={of} names={names} /> : (
        <>
          <div class="trends">{names.map((it) => <Trend key={it} name={it} of={of} />)}</div>
          <Legend />
        </>
      )}
    </Card>
  );
}

const Values = ({ of, names }: { of: PerfReport[]; names: string[] }) => (
  <Scroll label="Change from the baseline">
    <table>
      <thead><tr><th scope="col">Time</th><th scope="col">Commit</th><th scope="col">Branch</th><th scope="col">Verdict</th>{names.map((it) => <th key={it} scope="col" class="num">{it}</th>)}</tr></thead>
      <tbody>
        {of.map((it) => (
          <tr key={it.at}>
            <th scope="row" class="nowrap"><Ago time={it.at} /></th>
            <td class="nowrap"><code><Shown at={commitHref(it.git, it.ci)}>{it.git?.sha?.slice(0, 8) ?? "–"}</Shown></code></td>
            <td>{it.git?.branch ?? "–"}</td>
            <td><Verdict of={it.verdict} /></td>
            {names.map((name) => {
              const one = it.metrics.find((one) => one.name === name);
              const known = one && changeOf(one);
              return <td key={name} class="num">{known ? <>{change(known.ratio)}<br /><span class="muted">{interval(known)}</span></> : "–"}</td>;
            })}
          </tr>
        ))}
      </tbody>
    </table>
  </Scroll>
);
