// Data of apps that were taken at one moment: which there are, and how an app begins with them.
import { ask } from "../../api/client.ts";
import type { DataList, DataSnapshot } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { mib } from "../../lib/format.ts";
import { labelOf } from "../../lib/labels.ts";
import { usePolled } from "../../lib/poll.ts";
import { Ago, Card, Chip, Cli, Copy, Empty, Heading, Icon, Scroll } from "../../parts/parts.tsx";
import { appHref, href } from "../../shell/router.ts";
import type { Tone } from "../../status.ts";

/** Each look asks all nodes for what is in their stores; so often, milliseconds. */
const PACE = 10_000;

const TONES: Record<string, Tone> = { kept: "ok", making: "info", failed: "bad", broken: "bad" };

export function DataPage() {
  const { value, error } = usePolled("data", () => ask<DataList>("GET", "/v3/data"), true, PACE);
  const all = value?.snapshots;
  return (
    <>
      <p class="crumb"><a href={href("/environments")}>Environments</a> /</p>
      <Heading title="Data" aside={all && all.length > 0 && `${all.length}`} />
      {value?.unreachable?.map((it) => <div key={it.node} class="notice" role="status"><Icon name="warn" /><p>Cannot list the snapshots on {it.node}: {it.reason}.</p></div>)}
      {error ? <Empty><p role="alert"><strong>{error.message}</strong></p></Empty>
      : !all ? <p class="muted" aria-busy="true">Loading…</p>
      : all.length === 0 ? (
        <Card title="No snapshots">
          <p>A snapshot is a point-in-time copy of an app's persistent volumes. Use one to seed a preview with the staging database, or to debug with last night's data.</p>
          <Cli line={cli.snapshot("/staging/db", "staging-db")} />
          <p class="muted">To start a preview's database from the snapshot:</p>
          <Cli line={`${cli.preview("/previews/pr-1423", { base: "/staging", ttl: "72h", apps: { "pay/api": {} } })} --data db=/staging-db`} />
        </Card>
      ) : <Taken all={all} />}
    </>
  );
}

const Taken = ({ all }: { all: DataSnapshot[] }) => (
  <>
    <div class="card">
      <Scroll label="Snapshots">
        <table>
          <thead><tr><th scope="col">Snapshot</th><th scope="col">App</th><th scope="col">Created</th><th scope="col" class="num">Size</th><th scope="col">Status</th><th scope="col">Nodes</th><th scope="col">Restore command</th></tr></thead>
          <tbody>
            {all.map((it) => {
              const line = cli.begin(it.id);
              return (
                <tr key={it.id}>
                  <th scope="row" class="nowrap">{it.name}</th>
                  <td class="nowrap"><a href={appHref(it.app)}>{it.app}</a></td>
                  <td class="nowrap"><Ago time={it.taken} /></td>
                  <td class="num">{mib(it.size)}</td>
                  <td><Chip tone={TONES[it.status] ?? "mute"}>{labelOf(it.status)}</Chip> {it.reason}</td>
                  <td>{it.nodes.join(", ") || "–"}</td>
                  <td class="nowrap">{it.status === "kept" ? <><code>{line}</code> <Copy text={line} what={`the command for ${it.id}`} /></> : "–"}</td>
                </tr>
              );
            })}
          </tbody>
        </table>
      </Scroll>
    </div>
    <p class="muted">The command asks for confirmation, then replaces the data of APP. After a successful import, the previous <a href={href("/volumes")}>volume</a> is retained.</p>
    <Cli line={cli.data()} />
  </>
);
