// Shows which release each environment runs.
import { deployments, everything } from "../../api/store.ts";
import { Table } from "../../kit/table.tsx";
import { requester } from "../../lib/history.ts";
import { parentOf } from "../../lib/paths.ts";
import { type Placement, deviations, placements, releasedApps } from "../../lib/promotion.ts";
import { Ago, Card, Chip } from "../../parts/parts.tsx";
import { RESULTS } from "../../parts/steps.tsx";
import { appHref, href, projectHref, releaseHref } from "../../shell/router.ts";

export function Placements({ project = "" }: { project?: string }) {
  const all = placements(deployments.value).filter((it) => !project || it.project === project);
  if (all.length === 0) return null;
  return (
    <Card title="Current releases" aside="by environment">
      <Table label="Current releases" rows={all} keyOf={(it) => `${it.project} ${it.environment}`} columns={[
        { title: "Environment", cell: (it) => <strong>{it.environment}</strong> },
        { title: "Project", cell: (it) => <Groups of={it} /> },
        { title: "Release", cell: (it) => <a href={releaseHref(it.release)}>{it.release.slice(it.release.lastIndexOf("/") + 1)}</a> },
        { title: "Deployment", cell: (it) => <Result of={it} /> },
        { title: "Promoted", cell: ({ deployment: it }) => <><a class="nowrap" href={href(`/deployment/${it.id}`)}><Ago time={it.version} /></a> by {requester(it)}</> },
      ]} />
    </Card>
  );
}

/** An environment can have a project of its own, which differs from the release's. */
function Groups({ of }: { of: Placement }) {
  const groups = new Set([...releasedApps(of, deployments.value).keys()].map(parentOf));
  const outermost = [...groups].filter((it) => it === "/" || !groups.has(parentOf(it)));
  return outermost.length === 0 ? "–" : <span class="links">{outermost.map((it) => <a key={it} href={it === "/" ? href("/apps") : projectHref(it)}>{it}</a>)}</span>;
}

function Result({ of }: { of: Placement }) {
  const { tone, word } = RESULTS[of.deployment.status] ?? { tone: "mute", word: of.deployment.status };
  const changed = deviations(of, deployments.value, everything.value);
  return (
    <span class="row">
      {changed.length > 0 ? <Chip tone="warn">changed since</Chip> : <Chip tone={tone}>{word}</Chip>}
      {changed.map((it) => <a key={it.id} href={appHref(it.id, "versions")}>{it.id} {it.release ? `runs ${it.release.split("/").pop()}` : "differs"}</a>)}
    </span>
  );
}
