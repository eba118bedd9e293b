// The control plane servers and their backups.
import { mayEverywhere } from "../../api/session.ts";
import type { Resource } from "../../api/resource.ts";
import type { MemberList } from "../../api/types.ts";
import { Loading } from "../../kit/loading.tsx";
import { Table } from "../../kit/table.tsx";
import { mib } from "../../lib/format.ts";
import { Ago, Card, CheckedChip } from "../../parts/parts.tsx";
import type { Tone } from "../../status.ts";
import { ServerActions } from "./server-actions.tsx";

const ROLES: Record<string, string> = { leading: "leader", following: "follower", leaderless: "no leader" };
const TONES: Record<string, Tone> = { unreachable: "bad", leaderless: "bad" };

export const Servers = ({ of: { value, error } }: { of: Resource<MemberList> }) => (
  <Card title="Servers" actions={mayEverywhere("admin") && <a class="button small" href="/v3/snapshot" download="ekiden.snapshot">Download a backup</a>}>
    {!value ? <Loading error={error} /> : (
      <Table label="Servers" rows={value.members} keyOf={(it) => it.address} columns={[
        { title: "Address", cell: (it) => <code>{it.address}</code> },
        { title: "Status", cell: (it) => <CheckedChip subject={{ kind: "server", id: it.address }} tone={TONES[it.status] ?? "ok"}>{ROLES[it.status] ?? it.status}</CheckedChip> },
        { title: "Version", cell: (it) => it.state?.version ?? "–" },
        { title: "Free disk", cell: ({ state }) => (state?.diskFree == null ? "–" : mib(state.diskFree)) },
        { title: "Last scheduled backup", cell: ({ state }) => (state?.backup?.last ? <Ago time={state.backup.last} /> : !state ? "–" : state.backup ? "none yet" : "not configured") },
        { title: "", cell: (it) => <ServerActions of={it} all={value.members} /> },
      ]} />
    )}
  </Card>
);
