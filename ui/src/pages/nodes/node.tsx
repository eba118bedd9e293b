// One machine.
import { ask } from "../../api/client.ts";
import { nodes } from "../../api/store.ts";
import type { Node } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { clock, count, figure, mib, short } from "../../lib/format.ts";
import { usePolled } from "../../lib/poll.ts";
import { Charts } from "../../parts/charts.tsx";
import { Ago, Card, Chip, Cli, Empty, Heading, Scroll } from "../../parts/parts.tsx";
import { appHref, href } from "../../shell/router.ts";
import { taskState } from "../app/instances.tsx";
import { ProblemsAbout } from "../problems/cards.tsx";
import { Draining, NodeActions } from "./drain.tsx";
import { Meters, NodeChip, Orphans } from "./nodes.tsx";

export function NodePage({ name }: { name: string }) {
  const { value, error } = usePolled(name, () => ask<Node>("GET", `/v3/nodes/${encodeURIComponent(name)}`), true);
  const it = value ?? nodes.value?.find((known) => known.name === name);
  if (!it) return (
    <>
      <Heading title={name} />
      {error ? <Empty><p><strong>{error.status === 404 ? `Node ${name} not found.` : error.message}</strong></p><p><a href={href("/nodes")}>All nodes</a></p></Empty> : <p class="muted" aria-busy="true">Loading…</p>}
    </>
  );
  const tasks = it.tasks ?? [];
  return (
    <>
      <p class="crumb"><a href={href("/nodes")}>Nodes</a> /</p>
      <div class="row head-row"><Heading title={name} /><NodeChip of={it} /><NodeActions of={it} /></div>
      <p class="lead">
        {it.status === "lost" ? `The agent has been unresponsive${it.lostSince ? ` since ${clock(it.lostSince)}` : ""}. Its containers may still be running.`
        : it.cordon ? `This node ${it.reason}${it.cordon.until ? `, until ${clock(it.cordon.until)}` : ""}.`
        : it.reason ? `Degraded: ${it.reason}.`
        : `${count(it.nInstances, "instance")}; ${figure(it.capacity.cpus - it.used.cpus)} CPU and ${mib(it.capacity.mem - it.used.mem)} of memory are free.`}
      </p>
      <ProblemsAbout subjects={[{ kind: "node", id: name }]} />
      {it.cordon?.drain && <Draining of={it} />}
      <div class="two">
        <Card title="Instances" aside={String(tasks.length)}>
          {tasks.length === 0 ? <Empty>No instances.</Empty> : (
            <Scroll label={`Instances on ${name}`}>
              <table>
                <thead><tr><th scope="col">App</th><th scope="col">Instance</th><th scope="col">State</th><th scope="col" class="num">Ports</th><th scope="col">Started</th></tr></thead>
                <tbody>
                  {tasks.map((task) => {
                    const { tone, word } = taskState(task, task.healthCheckResults !== undefined);
                    return (
                      <tr key={task.id}>
                        <th scope="row"><a href={appHref(task.appId, "instances")}>{task.appId}</a></th>
                        <td><code class="nowrap" title={task.id}>{short(task.id)}</code></td>
                        <td><Chip tone={tone}>{word}</Chip></td>
                        <td class="num">{(task.ports ?? []).join(", ") || "–"}</td>
                        <td class="nowrap">{task.startedAt ? <Ago time={task.startedAt} /> : "–"}</td>
                      </tr>
                    );
                  })}
                </tbody>
              </table>
            </Scroll>
          )}
        </Card>
        <div class="col">
          <Card title="Reserved"><Meters of={it} />
            <dl class="kv">
              <dt>Disk</dt><dd>{mib(it.used.disk)} of {mib(it.capacity.disk)}</dd>
              <dt>Host ports</dt><dd>{it.usedPorts} of {it.ports.first}–{it.ports.last}</dd>
            </dl>
          </Card>
          <Card title="Details">
            <dl class="kv">
              <dt>Address</dt><dd><code>{it.address}</code></dd>
              {Object.entries(it.versions).filter(([key]) => key !== "docker-id").map(([key, text]) => [<dt key={key}>{key}</dt>, <dd key={`${key}.`}>{text}</dd>])}
              {Object.entries(it.attributes).map(([key, text]) => [<dt key={key}>{key}</dt>, <dd key={`${key}.`}>{text}</dd>])}
            </dl>
            <Cli line={cli.nodes()} />
          </Card>
        </div>
      </div>
      <Charts of={{ node: name }} />
      {(it.orphans ?? []).length > 0 && <Orphans of={it.orphans!} />}
    </>
  );
}
