// An app's traffic and resource usage, with its deployments.
import { useResource } from "../../api/resource.ts";
import { deployments } from "../../api/store.ts";
import type { TrafficHistory } from "../../api/types.ts";
import { Loading } from "../../kit/loading.tsx";
import { cli } from "../../lib/cli.ts";
import { clock } from "../../lib/format.ts";
import type { Mark } from "../../lib/stats.ts";
import { RANGES, deployMarks, trafficCharts, trafficTotals } from "../../lib/traffic.ts";
import { Charts, Drawn, Marks, RangeChoice } from "../../parts/charts.tsx";
import { Card, Cli } from "../../parts/parts.tsx";
import { parameter } from "../../shell/router.ts";
import type { Part } from "./app.tsx";
import "./metrics.css";

/** The server adds a point every 20 seconds. */
const PACE_MS = 10_000;

export function Metrics({ app, how }: Part) {
  const marks = deployMarks(app.id, deployments.value);
  const range = Object.hasOwn(RANGES, parameter("range")) ? parameter("range") : "15m";
  return (
    <>
      {!how.job && <div class="row"><RangeChoice of={Object.keys(RANGES)} range={range} /></div>}
      {!how.job && <Traffic app={app.id} range={range} marks={marks} />}
      <Charts of={{ app: app.id }} marks={marks} pageRange={how.job ? undefined : range} />
      <Cli line={cli.top(app.id)} />
    </>
  );
}

function Traffic({ app, range, marks }: { app: string; range: string; marks: Mark[] }) {
  const { value, error } = useResource<TrafficHistory>(`/v3/traffic?${new URLSearchParams({ app, since: range })}`, PACE_MS);
  if (!value) return <Card title="Traffic"><Loading error={error} /></Card>;
  const { recordedSince: since } = value;
  if (!since) return <Card title="Traffic"><p class="muted">No traffic is recorded for this app. Recording needs a running gateway, and covers up to 2,000 apps.</p></Card>;
  const charts = trafficCharts(value);
  const seen = marks.filter((it) => it.at >= (charts[0]?.times[0] ?? Infinity));
  return (
    <Card title="Traffic" aside={charts.length > 0 && trafficTotals(value)}>
      {charts.length === 0
        ? <p class="muted">No requests in this period. Gateways count requests to the app's routes and service name, but not to its host ports.</p>
        : <div class="grid traffic">{charts.map((it) => <Drawn key={it.title} chart={it} marks={seen} />)}</div>}
      <Marks of={seen} />
      {Date.parse(since) > Date.now() - RANGES[range]! * 1000 && <p class="hint">Data starts at {clock(since)}. The leader keeps it in memory, so a restart or an election clears it.</p>}
    </Card>
  );
}
