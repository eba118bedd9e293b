// The autoscaler's latest decision and recent scalings, each with the load that it was based on.
import { summaryPath } from "../../api/client.ts";
import { useResource } from "../../api/resource.ts";
import type { App } from "../../api/store.ts";
import type { AutoscaleDecision, Explanation } from "../../api/types.ts";
import { Table } from "../../kit/table.tsx";
import { cli } from "../../lib/cli.ts";
import { ago, clock, span } from "../../lib/format.ts";
import { Message } from "../../parts/actions.tsx";
import { Card, Cli } from "../../parts/parts.tsx";
import { hasSetting } from "../../lib/settings.ts";

/** Reasons for which the app has fewer instances than it needs, or cannot scale down. */
const NEEDS_ATTENTION = ["at-max", "awaiting-instances", "missing-samples"];

export function Autoscaling({ app }: { app: App }) {
  const { value, error } = useResource<Explanation>(hasSetting(app, "autoscaleMax") ? `${summaryPath(app.id)}/explain` : undefined);
  const it = value?.autoscaling;
  if (error) return <Card title="Autoscaling"><p class="wrong">Cannot read the autoscaler's decisions: {error.message}</p></Card>;
  if (!it) return null;
  const { latest, history } = it;
  return (
    <Card title="Autoscaling" tone={latest && NEEDS_ATTENTION.includes(latest.reason) ? "held" : ""}
      aside={`${it.min} to ${it.max} instances, scaling down after ${span(it.scaleDownAfterSeconds * 1000)} of low load`}>
      {latest ? (
        <dl class="kv">
          <dt>Decision</dt><dd><Message text={latest.message} /> <span class="muted">{ago(latest.at)}</span></dd>
          {latest.from > 0 && <><dt>Load</dt><dd><Readings of={latest} /></dd></>}
        </dl>
      ) : <p class="muted">Waiting for the first decision.</p>}
      {history.length > 0 && (
        <Table label="Recent scalings" rows={history} keyOf={(row) => row.at} columns={[
          { title: "Time", cell: (row) => clock(row.at) },
          { title: "Instances", cell: (row) => `${row.from} → ${row.to}` },
          { title: "Load", cell: (row) => <Readings of={row} /> },
        ]} />
      )}
      <Cli line={cli.explain(app.id)} />
    </Card>
  );
}

const Readings = ({ of }: { of: AutoscaleDecision }) => <>{of.readings.map((it) => <div key={it.metric}>{it.message}</div>)}</>;
