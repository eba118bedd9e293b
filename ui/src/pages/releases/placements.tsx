// Shows which release each environment runs.
import { deployments } from "../../api/store.ts";
import { Table } from "../../kit/table.tsx";
import { requester } from "../../lib/attention.ts";
import { count } from "../../lib/format.ts";
import { type Placement, changesSince, placements } from "../../lib/promotion.ts";
import { Ago, Card, Chip } from "../../parts/parts.tsx";
import { RESULTS } from "../../parts/steps.tsx";
import { href, releaseHref } from "../../shell/router.ts";

export function Placements({ project = "" }: { project?: string }) {
  const all = placements(deployments.value).filter((it) => !project || it.project === project);
  if (all.length === 0) return null;
  return (
    <Card title="Current releases" aside="by environment">
      <Table label="Current releases" rows={all} keyOf={(it) => `${it.project} ${it.environment}`} columns={[
        { title: "Environment", cell: (it) => <strong>{it.environment}</strong> },
        { title: "Project", cell: (it) => it.project },
        { title: "Release", cell: (it) => <a href={releaseHref(it.release)}>{it.release.slice(it.release.lastIndexOf("/") + 1)}</a> },
        { title: "Deployment", cell: (it) => <Result of={it} /> },
        { title: "Promoted", cell: ({ deployment: it }) => <><a class="nowrap" href={href(`/deployment/${it.id}`)}><Ago time={it.version} /></a> by {requester(it)}</> },
      ]} />
    </Card>
  );
}

function Result({ of }: { of: Placement }) {
  const { tone, word } = RESULTS[of.deployment.status] ?? { tone: "mute", word: of.deployment.status };
  const later = changesSince(of, deployments.value);
  return (
    <span class="row">
      <Chip tone={tone}>{word}</Chip>
      {later[0] && <a href={href(`/deployment/${later[0].id}`)}>{later.some((it) => it.isRollback) ? "rolled back since" : `${count(later.length, "later change")}`}</a>}
    </span>
  );
}
