// What changes now, and what came of what changed before.
import { useState } from "preact/hooks";
import { ask } from "../../api/client.ts";
import { type Deployment, active, deployments } from "../../api/store.ts";
import type { DeploymentList } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { displayStatus } from "../../lib/history.ts";
import { usePolled } from "../../lib/poll.ts";
import { Card, Cli, Empty, Heading } from "../../parts/parts.tsx";
import { RESULTS } from "../../parts/steps.tsx";
import { SectionTabs } from "../../shell/navigation.tsx";
import { parameter, setParameters } from "../../shell/router.ts";
import { DeploymentTable } from "./table.tsx";

/** More are shown when asked for. */
const SHOWN = 100;

export function DeploymentsPage() {
  const wanted = parameter("result");
  const text = parameter("app");
  const past = deployments.value.filter((it) => it.status !== "running");
  const [older, setOlder] = useState<Deployment[]>([]);
  const [isEnd, setEnd] = useState(false);
  const oldest = past.at(-1)?.version;
  const earlier = usePolled(`${oldest}`, async () => (oldest ? ask<DeploymentList>("GET", `/v3/deployments?before=${oldest}&limit=1`) : undefined), false);
  const hasOlder = !isEnd && (earlier.error !== undefined || (earlier.value?.deployments.length ?? 0) > 0);
  const passes = (it: Deployment): boolean => (!wanted || displayStatus(it, deployments.value) === wanted) && (!text || it.changes.some((change) => change.app.includes(text)));
  const more = async (): Promise<void> => {
    const before = (older.at(-1) ?? past.at(-1))?.version;
    const { deployments: found } = await ask<DeploymentList>("GET", `/v3/deployments?before=${before}`);
    setOlder([...older, ...found.reverse()]);
    setEnd(found.length === 0);
  };
  const shown = [...past, ...older].filter(passes);
  const live = [...active.value.values()].filter((it) => !text || it.changes.some((change) => change.app.includes(text)));
  const [n, setN] = useState(SHOWN);
  return (
    <>
      <Heading title="Deployments" aside={`${active.value.size} in progress`} />
      <SectionTabs page="/deployments" />
      {live.length > 0 && <Card title="In progress"><DeploymentTable of={live} /></Card>}
      <Card title="History" aside={`${shown.length} of ${past.length + older.length}`}
        actions={<>
          <label>App <input type="search" data-filter size={14} value={text} spellcheck={false} onInput={(event) => setParameters({ app: event.currentTarget.value })} /></label>
          <label>Result <select value={wanted} onChange={(event) => setParameters({ result: event.currentTarget.value })}>
            <option value="">any</option>
            {Object.entries(RESULTS).filter(([it]) => it !== "running").map(([it, { word }]) => <option key={it} value={it}>{word}</option>)}
          </select></label>
        </>}>
        {shown.length === 0 ? <Empty>{past.length === 0 ? "No deployments yet." : "No deployments match the filter."}</Empty> : <DeploymentTable of={shown.slice(0, n)} />}
        {(hasOlder || shown.length > n) && (
          <p><button type="button" onClick={() => (setN(n + SHOWN), shown.length <= n + SHOWN && void more())}>Load older deployments</button></p>
        )}
        <Cli line={cli.deployments()} />
      </Card>
    </>
  );
}
