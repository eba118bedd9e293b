// Data snapshots: list, take, restore and remove them.
import { useEffect, useState } from "preact/hooks";
import { useResource } from "../../api/resource.ts";
import type { DataList } from "../../api/types.ts";
import { AppLink } from "../../kit/app-link.tsx";
import { Loading } from "../../kit/loading.tsx";
import { Table } from "../../kit/table.tsx";
import { cli } from "../../lib/cli.ts";
import { clock, mib } from "../../lib/format.ts";
import { labelOf } from "../../lib/labels.ts";
import { Act, Ago, Card, Chip, Cli, Empty, Heading, Icon } from "../../parts/parts.tsx";
import { parameter, setParameters } from "../../shell/router.ts";
import type { Tone } from "../../status.ts";
import { removeSnapshot, restoreSnapshot, takeSnapshot } from "./dialogs.tsx";
import { StorageTabs } from "./tabs.tsx";
import { SnapshotVerification, verifySnapshot } from "./verification.tsx";

/** Each request queries the stores of all nodes, so it is frequent only while a snapshot or a verification is in progress. */
const [PACE, BUSY_PACE] = [10_000, 1000];

const TONES: Record<string, Tone> = { kept: "ok", making: "info", failed: "bad", broken: "bad" };

export function DataPage() {
  const [pace, setPace] = useState(PACE);
  const { value, error } = useResource<DataList>("/v3/data", pace);
  const all = value?.snapshots;
  useEffect(() => setPace(all?.some((it) => it.status === "making" || it.verification?.status === "running") ? BUSY_PACE : PACE), [all]);
  const filter = parameter("filter");
  const shown = all?.filter((it) => [it.name, it.app].some((name) => name.includes(filter.trim()))) ?? [];
  return (
    <>
      <Heading title="Data snapshots" aside={all && all.length > 0 && `${all.length}`}>
        {all && all.length > 0 && <label>Filter <input type="search" data-filter size={16} value={filter} placeholder="Snapshot or app" spellcheck={false} onInput={(event) => setParameters({ filter: event.currentTarget.value })} /></label>}
        <Act class="primary" onClick={() => takeSnapshot()}>Take snapshot</Act>
      </Heading>
      <StorageTabs current="/data" />
      {value?.unreachable?.map((it) => <div key={it.node} class="notice" role="status"><Icon name="warn" /><p>Cannot list the snapshots on {it.node}: {it.reason}.</p></div>)}
      {!all ? <Loading error={error} />
      : all.length === 0 && value?.unreachable?.length ? <Empty>The stores that could not be listed may have snapshots.</Empty>
      : all.length === 0 ? (
        <Card title="No snapshots">
          <p>A snapshot is a point-in-time copy of an app's persistent volumes. Use one to restore a database, or to seed a preview with the staging data.</p>
          <Cli line={cli.snapshot("/staging/db", "staging-db")} />
          <p class="muted">To start a preview's database from the snapshot:</p>
          <Cli line={`${cli.preview("/previews/pr-1423", { base: "/staging", ttl: "72h", apps: { "pay/api": {} } })} --data db=/staging-db`} />
        </Card>
      ) : (
        <>
          <div class="card">
            {shown.length === 0 ? <Empty>No snapshot matches the filter.</Empty> : (
              <Table label="Snapshots" rows={shown} keyOf={(it) => it.id} columns={[
                { title: "Snapshot", cell: (it) => <>{it.name}<div class="hint">{it.scheduled ? "scheduled backup" : "manual"}{it.otherCluster && ", from another cluster"}</div></> },
                { title: "App", cell: (it) => <AppLink id={it.app} /> },
                { title: "Created", class: "nowrap", cell: (it) => <span title={clock(it.taken)}><Ago time={it.taken} /></span> },
                { title: "Size", class: "num", cell: (it) => (it.size < 1 ? "< 1 MiB" : mib(it.size)) },
                { title: "Format", cell: (it) => <>{it.format ?? "–"}{it.archiveReason && <div class="hint">Full and unencrypted, because {it.archiveReason}</div>}</> },
                { title: "Status", cell: (it) => <><Chip tone={TONES[it.status] ?? "mute"}>{labelOf(it.status)}</Chip>{it.reason && <div class="hint">{it.reason}</div>}</> },
                { title: "Verification", cell: (it) => <SnapshotVerification of={it.verification} /> },
                { title: "Nodes", cell: (it) => it.nodes.join(", ") || "–" },
                { title: "", cell: (it) => (
                  <>
                    {it.status === "kept" && <Act class="small" aria-label={`Restore ${it.name} of ${clock(it.taken)}`} onClick={() => restoreSnapshot(it)}>Restore</Act>}
                    {it.status === "kept" && <Act class="small" aria-label={`Verify ${it.name} of ${clock(it.taken)}`} onClick={() => verifySnapshot(it)}>Verify</Act>}
                    {it.status !== "making" && <Act needs="operator" class="small danger" aria-label={`Remove ${it.name} of ${clock(it.taken)}`} onClick={() => removeSnapshot(it)}>Remove</Act>}
                  </>
                ) },
              ]} />
            )}
          </div>
          <Cli line={cli.data()} />
        </>
      )}
    </>
  );
}
