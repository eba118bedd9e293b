// The machines: as a map with a dot for each instance, or as a table of the same.
import { signal } from "@preact/signals";
import { ask } from "../../api/client.ts";
import { useResource } from "../../api/resource.ts";
import { mayEverywhere } from "../../api/session.ts";
import { appsChanged, nodes } from "../../api/store.ts";
import type { Breaker, Node, NodeList, Orphan, OrphanList, Task, TaskList } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { ago, clock, count, figure, mib, short } from "../../lib/format.ts";
import { labelOf } from "../../lib/labels.ts";
import { usePolled } from "../../lib/poll.ts";
import { removeOrphan } from "../../parts/actions.tsx";
import { Act, Bar, Card, CheckedChip, Cli, Empty, Heading, Scroll } from "../../parts/parts.tsx";
import { SectionTabs } from "../../shell/navigation.tsx";
import { appHref, href, parameter, setParameters } from "../../shell/router.ts";
import type { Tone } from "../../status.ts";
import { adopt } from "./adopt.tsx";
import { force } from "./drain.tsx";
import { RebalanceButton } from "./rebalance.tsx";

const TONES: Record<string, Tone> = { ready: "ok", cordoned: "wait", draining: "warn", degraded: "warn", silent: "bad", lost: "bad" };

export const NodeChip = ({ of }: { of: Node }) => <CheckedChip subject={{ kind: "node", id: of.name }} tone={TONES[of.status] ?? "mute"}>{labelOf(of.status)}{of.lostSince ? ` ${ago(of.lostSince)}` : ""}</CheckedChip>;

/** The app whose instances are shown together. */
const marked = signal("");

export function NodesPage() {
  const isTable = parameter("view") === "table";
  const breaker = usePolled("breaker", () => ask<NodeList>("GET", "/v3/nodes"), true).value?.breaker;
  // The stream tells what is in the state; who is silent only the leader knows.
  const all = nodes.value?.map((it) => (breaker?.silent?.includes(it.name) ? { ...it, status: "silent" } : it));
  // Drawn anew with what changes, and not more often than it is asked for.
  const { value } = usePolled(`tasks ${isTable}`, () => ask<TaskList>("GET", "/v2/tasks"), !isTable && appsChanged.value >= 0);
  // Other users are denied, and each denial is an audit log entry.
  const orphans = useResource<OrphanList>(mayEverywhere("viewer") ? "/v3/orphans" : undefined, 2000);
  const byNode = Map.groupBy(value?.tasks ?? [], (it: Task) => it.slaveId ?? it.host);
  return (
    <>
      <Heading title="Nodes" aside={all && `${all.filter((it) => it.status === "ready").length} of ${all.length} ready`}>
        {(all?.length ?? 0) > 1 && mayEverywhere("viewer") && <RebalanceButton />}
        <span class="seg" role="group" aria-label="View">
          <button type="button" aria-pressed={!isTable} onClick={() => setParameters({ view: "" })}>Map</button>
          <button type="button" aria-pressed={isTable} onClick={() => setParameters({ view: "table" })}>Table</button>
        </span>
      </Heading>
      <SectionTabs page="/nodes" />
      {breaker?.open && <Silent of={breaker} />}
      {!all ? <p class="muted" aria-busy="true">Loading…</p>
      : all.length === 0 ? <Card title="No nodes yet"><p>To add a node, run an agent on it: <code>ekiden agent --config agent.toml</code>.</p></Card>
      : isTable ? <NodeTable of={all} />
      : <ul class="nodes" aria-label="Nodes">{all.map((it) => <NodeCard key={it.name} of={it} tasks={byNode.get(it.name) ?? []} />)}</ul>}
      {(orphans.value?.orphans.length ?? 0) > 0 && <Orphans of={orphans.value!.orphans} />}
      <Cli line={cli.nodes()} />
    </>
  );
}

/** So many are silent that none is given up. */
const Silent = ({ of }: { of: Breaker }) => (
  <Card title={`${of.silent!.length} of ${of.nNodes} nodes are unresponsive`} aside={`since ${clock(of.since!)}`}>
    <p role="alert">The node-loss circuit breaker is open because this may be a network failure. The nodes are not marked as lost, and their {count(of.nInstances, "instance")} {of.nInstances === 1 ? "is" : "are"} not replaced. Unresponsive: {of.silent!.join(", ")}.</p>
    <p><Act needs="admin" class="danger" onClick={() => force(of.silent!)}>Mark as lost…</Act></p>
    <Cli line={cli.breaker()} />
  </Card>
);

function NodeCard({ of, tasks }: { of: Node; tasks: Task[] }) {
  return (
    <li class="node">
      <div class="row"><a class="name" href={href(`/node/${encodeURIComponent(of.name)}`)}>{of.name}</a><span class="end"><NodeChip of={of} /></span></div>
      <Meters of={of} />
      {of.reason && <p class="hint">{of.reason}</p>}
      <span class="muted">{count(of.nInstances, "instance")}{(of.orphans ?? []).length > 0 ? `, ${count(of.orphans!.length, "orphan")}` : ""}{of.attributes["profile"] && `, profile ${of.attributes["profile"]}`}</span>
      {tasks.length > 0 && (
        <ul class="dots" aria-label={`Instances on ${of.name}`}>
          {tasks.map((it) => {
            const state = it.state === "TASK_RUNNING" ? ((it.healthCheckResults ?? []).some((result) => !result.alive) ? "unhealthy" : "running") : it.state === "TASK_UNREACHABLE" ? "lost" : "starting or stopping";
            const tone = state === "running" ? "ok" : state === "starting or stopping" ? "info" : "bad";
            return (
              <li key={it.id}>
                <a href={appHref(it.appId, "instances")} class={`${tone} ${marked.value === it.appId ? "sibling" : ""}`} title={`${it.appId}: ${state}`} aria-label={`${it.appId}: ${state}`}
                  onMouseEnter={() => (marked.value = it.appId)} onMouseLeave={() => (marked.value = "")} onFocus={() => (marked.value = it.appId)} onBlur={() => (marked.value = "")} />
              </li>
            );
          })}
        </ul>
      )}
    </li>
  );
}

/** What is kept of what there is. */
export const Meters = ({ of }: { of: Node }) => (
  <div class="meter">
    <span>CPU</span><Bar used={of.used.cpus} of={of.capacity.cpus} label={`CPU: ${figure(of.used.cpus)} of ${figure(of.capacity.cpus)} reserved`} />
    <span class="num">{figure(of.used.cpus)} of {figure(of.capacity.cpus)}</span>
    <span>Memory</span><Bar used={of.used.mem} of={of.capacity.mem} label={`Memory: ${mib(of.used.mem)} of ${mib(of.capacity.mem)} reserved`} />
    <span class="num">{mib(of.used.mem)} of {mib(of.capacity.mem)}</span>
  </div>
);

const NodeTable = ({ of }: { of: Node[] }) => (
  <div class="card">
    <Scroll label="Nodes">
      <table>
        <thead><tr><th scope="col">Node</th><th scope="col">Status</th><th scope="col">Address</th><th scope="col" class="num">Instances</th><th scope="col" class="num">Reserved CPU</th><th scope="col" class="num">Reserved memory</th><th scope="col" class="num">Reserved disk</th><th scope="col" class="num">Ports</th><th scope="col">Versions</th></tr></thead>
        <tbody>
          {of.map((it) => (
            <tr key={it.name}>
              <th scope="row"><a href={href(`/node/${encodeURIComponent(it.name)}`)}>{it.name}</a></th>
              <td><NodeChip of={it} />{it.reason && <div class="hint">{it.reason}</div>}</td>
              <td><code class="nowrap">{it.address}</code></td>
              <td class="num">{it.nInstances}</td>
              <td class="num">{figure(it.used.cpus)} / {figure(it.capacity.cpus)}</td>
              <td class="num">{mib(it.used.mem)} / {mib(it.capacity.mem)}</td>
              <td class="num">{mib(it.used.disk)} / {mib(it.capacity.disk)}</td>
              <td class="num">{it.usedPorts} / {it.ports.last - it.ports.first + 1}</td>
              <td class="muted">{Object.entries(it.versions).filter(([name]) => name !== "docker-id").map(([name, version]) => `${name} ${version}`).join(", ")}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </Scroll>
  </div>
);

/** Containers that nobody speaks of. */
export const Orphans = ({ of }: { of: Orphan[] }) => (
  <Card title="Orphans" aside="containers that the cluster no longer manages; they are not stopped automatically">
    {of.length === 0 ? <Empty>No orphans.</Empty> : (
      <Scroll label="Orphans">
        <table>
          <thead><tr><th scope="col">Container</th><th scope="col">Node</th><th scope="col">App</th><th scope="col">Reason</th><th scope="col">Found</th><td /></tr></thead>
          <tbody>
            {of.map((it) => (
              <tr key={it.node + it.id}>
                <th scope="row"><code class="nowrap" title={it.id}>{short(it.id)}</code></th><td>{it.node}</td><td>{it.app}</td>
                <td>{it.reason}{it.running ? "; running" : "; exited"}</td><td>{clock(it.since)}</td>
                <td>{it.removing ? <span class="muted">removing</span> : <>
                  <Act needs="operator" class="small" aria-label={`Adopt orphan ${short(it.id)}`} onClick={() => adopt([it])}>Adopt</Act>{" "}
                  <Act needs="operator" class="small danger" aria-label={`Remove orphan ${short(it.id)}`} onClick={() => removeOrphan(it)}>Remove</Act>
                </>}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
    )}
    {of.length > 1 && <p><Act needs="operator" onClick={() => adopt(of)}>Adopt all</Act></p>}
    <Cli line={cli.orphans()} />
  </Card>
);
