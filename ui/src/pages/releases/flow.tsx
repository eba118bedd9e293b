// How long changes take until customers have them, and where that time goes.
import { ask } from "../../api/client.ts";
import type { Flow, ReleaseFlow } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { STAGES, TARGET, longest } from "../../lib/flow.ts";
import { count } from "../../lib/format.ts";
import { labelOf } from "../../lib/labels.ts";
import { usePolled } from "../../lib/poll.ts";
import { Ago, Card, Cli, Empty, Heading, Scroll } from "../../parts/parts.tsx";
import { href, parameter, releaseHref, setParameters } from "../../shell/router.ts";
import { Begin, PACE, Tabs, places } from "./parts.tsx";
import { Legend, Way, took } from "./way.tsx";

/** What is looked at where nobody says it, days: as on the command line. */
const DAYS = "30";

export function FlowPage() {
  const [to, days] = [parameter("to"), parameter("days") || DAYS];
  const query = new URLSearchParams({ days, ...(to && { to }) });
  const { value: flow, error } = usePolled(`flow ${query}`, () => ask<Flow>("GET", `/v3/flow?${query}`), true, PACE);
  const choices = [...new Set(["7", DAYS, "90", "365", days])].sort((a, b) => Number(a) - Number(b));
  return (
    <>
      <Heading title="Release stats">
        <label>Environment <select value={to} onChange={(event) => setParameters({ to: event.currentTarget.value })}>
          <option value="">any</option>
          {[...new Set([...places(), ...(to ? [to] : [])])].map((it) => <option key={it}>{it}</option>)}
        </select></label>
        <label>Days <select value={days} onChange={(event) => setParameters({ days: event.currentTarget.value === DAYS ? "" : event.currentTarget.value })}>
          {choices.map((it) => <option key={it}>{it}</option>)}
        </select></label>
      </Heading>
      <Tabs />
      {error ? <Empty><p role="alert"><strong>{error.message}</strong></p></Empty>
      : !flow ? <p class="muted" aria-busy="true">Loading…</p>
      : <>
          {flow.deployments > 0 ? <Figures of={flow} /> : <Empty>Nothing was deployed{to && ` to ${to}`} in the last {count(flow.days, "day")}.</Empty>}
          {flow.releases.length > 0 ? <Arrived of={flow.releases} /> : <Begin title={`No releases deployed${to && ` to ${to}`}`} />}
        </>}
      <Cli line={cli.flow(to, days === DAYS ? "" : days)} />
    </>
  );
}

function Figures({ of: it }: { of: Flow }) {
  const { medianSeconds: half, p90Seconds: most } = it;
  const [where, scale] = [it.to ? ` to ${it.to}` : "", Math.max(most ?? 0, TARGET * 1.25)];
  const slow = longest(it.releases);
  return (
    <>
      {half !== undefined && most !== undefined && (
        <p class="lead">
          Lead time{where} is {took(half)} at the median and {took(most)} at p90: {most <= TARGET ? "within" : half <= TARGET ? "the slowest releases miss" : "most releases miss"} the target of {took(TARGET)}.
          {slow && <> The slowest stage is <strong>{labelOf(slow.name)}</strong> ({STAGES[slow.name]}), with {Math.round(slow.part * 100)} % of the time.</>}
        </p>
      )}
      <Card title="Summary" aside={`last ${count(it.days, "day")}`}>
        <dl class="kv">
          {half !== undefined && <><dt>Median lead time</dt><dd><Goal seconds={half} scale={scale} /></dd></>}
          {most !== undefined && <><dt>p90 lead time</dt><dd><Goal seconds={most} scale={scale} /></dd></>}
          <dt>Deployments</dt><dd>{it.deploymentsPerDay} per day, {it.deployments} in total</dd>
          <dt>Failed</dt><dd>{it.failed === 0 ? "none" : `${Math.round((it.failed / it.deployments) * 100)} %, ${it.failed} of ${it.deployments}`}</dd>
          {it.failed > 0 && <><dt>Median time to restore</dt><dd>{it.restoredSeconds === undefined ? "not restored yet" : took(it.restoredSeconds)}</dd></>}
        </dl>
      </Card>
    </>
  );
}

/** How long something takes beside how long it may. */
const Goal = ({ seconds, scale }: { seconds: number; scale: number }) => (
  <>
    {took(seconds)} <span class="muted nowrap">target: {took(TARGET)}</span>
    <div class="goal" aria-hidden="true"><span class="bar"><b style={{ width: `${(seconds / scale) * 100}%` }} /></span><i style={{ left: `${(TARGET / scale) * 100}%` }} /></div>
  </>
);

function Arrived({ of }: { of: ReleaseFlow[] }) {
  const isTable = parameter("view") === "table";
  const names = Object.keys(STAGES);
  return (
    <Card title="Lead time by stage" aside={count(of.length, "deployment")} actions={
      <span class="seg" role="group" aria-label="View">
        <button type="button" aria-pressed={!isTable} onClick={() => setParameters({ view: "" })}>Bars</button>
        <button type="button" aria-pressed={isTable} onClick={() => setParameters({ view: "table" })}>Table</button>
      </span>
    }>
      <Scroll label="Deployed releases">
        <table>
          <thead>
            <tr>
              <th scope="col">Release</th><th scope="col">Environment</th><th scope="col">Deployed</th><th scope="col" class="num">Lead time</th><th scope="col">Slowest stage</th>
              {isTable ? names.map((it) => <th key={it} scope="col" class="num">{labelOf(it)}</th>) : <th scope="col">Stages</th>}
            </tr>
          </thead>
          <tbody>
            {of.map((it) => (
              <tr key={it.deployment}>
                <th scope="row" class="nowrap"><a href={releaseHref(it.release)}>{it.release}</a></th>
                <td>{it.to ?? "–"}</td>
                <td class="nowrap"><a href={href(`/deployment/${it.deployment}`)}><Ago time={it.at} /></a></td>
                <td class="num">{took(it.seconds)}</td>
                <td>{labelOf(it.slowest)}</td>
                {isTable ? names.map((name) => <td key={name} class="num">{took(it.stages.find((one) => one.name === name)?.seconds ?? 0)}</td>) : <td><Way of={it} /></td>}
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
      {!isTable && <Legend />}
    </Card>
  );
}
