// The primary and the standbys of a replicated service.
import { encodeId } from "../../api/client.ts";
import { type Resource, mutate, useResource } from "../../api/resource.ts";
import { touch } from "../../api/store.ts";
import type { Replica, ReplicatedService, ReplicatedServiceList } from "../../api/types.ts";
import { Table } from "../../kit/table.tsx";
import { word } from "../../lib/cli.ts";
import { mib } from "../../lib/format.ts";
import { Ask, open } from "../../parts/actions.tsx";
import { Act, Chip } from "../../parts/parts.tsx";
import type { Tone } from "../../status.ts";

const TONES: Record<string, Tone> = { primary: "info", synchronous: "ok" };

export function useReplicatedServices(app?: string): Resource<ReplicatedService[]> {
  const { value, error } = useResource<ReplicatedServiceList>(`/v3/replicas${app ? `?${new URLSearchParams({ app })}` : ""}`);
  return { value: value?.services, error };
}

const RoleChip = ({ of }: { of: Replica }) => <Chip tone={of.instance ? (TONES[of.role] ?? "warn") : "bad"}>{of.role}</Chip>;

export const ReplicaSummary = ({ of }: { of: ReplicatedService | undefined }) =>
  of ? <>{of.replicas.map((it) => <div key={it.volume} class="nowrap"><RoleChip of={it} /> {it.node}</div>)}</> : <span class="muted">none</span>;

function MakePrimary({ app, node }: { app: string; node: string }) {
  const confirm = (): void => open(() => (
    <Ask
      title={`Switch ${app} over to ${node}`}
      verb="Switch over"
      line={() => `ekiden service switchover ${word(app)} --to ${word(node)}`}
      run={async () => {
        await mutate<ReplicatedService>("POST", `/v3/switchovers${encodeId(app)}`, { to: node });
        touch(app);
        return undefined;
      }}
    >
      <p>The primary shuts down, and the standby on {node} takes over. Open connections are closed, and no commit is lost.</p>
    </Ask>
  ));
  return <Act class="small" aria-label={`Make ${node} the primary`} onClick={confirm}>Make primary</Act>;
}

export function ReplicaTable({ app }: { app: string }) {
  const service = useReplicatedServices(app).value?.find((it) => it.app === app);
  if (!service) return null;
  return (
    <Table label="Replicas" rows={service.replicas} keyOf={(it) => it.volume} columns={[
      { title: "Node", cell: (it) => <span class="nowrap">{it.node}</span> },
      { title: "Role", cell: (it) => <RoleChip of={it} /> },
      { title: "Lag", cell: (it) => it.activity ?? (typeof it.lagBytes === "number" && mib(it.lagBytes / 2 ** 20)) },
      { title: "", cell: (it) => service.phase === "serving" && it.role === "synchronous" && it.instance && <MakePrimary app={app} node={it.node} /> },
    ]} />
  );
}
