// The control plane servers and their backups.
import { mayEverywhere } from "../../api/session.ts";
import type { Resource } from "../../api/resource.ts";
import type { Member, MemberList } from "../../api/types.ts";
import { Loading } from "../../kit/loading.tsx";
import { Table } from "../../kit/table.tsx";
import { mib } from "../../lib/format.ts";
import { Ago, Card, Chip } from "../../parts/parts.tsx";
import { ServerActions } from "./server-actions.tsx";

const ROLES: Record<string, string> = { leading: "leader", following: "follower", leaderless: "no leader" };

/** What is wrong with a server, if anything. */
export function serverProblem({ status, reason, state }: Member): string | undefined {
  if (status === "unreachable") return reason ?? "The server is unreachable.";
  if (status === "leaderless") return "The server knows no leader.";
  if (state?.diskFull) return "The data disk is full, so changes are rejected.";
  return state?.backup?.problem && `The last backup failed: ${state.backup.problem}`;
}

export const Servers = ({ of: { value, error } }: { of: Resource<MemberList> }) => (
  <Card title="Servers" actions={mayEverywhere("admin") && <a class="button small" href="/v3/snapshot" download="ekiden.snapshot">Download a backup</a>}>
    {!value ? <Loading error={error} /> : (
      <Table label="Servers" rows={value.members} keyOf={(it) => it.address} columns={[
        { title: "Address", cell: (it) => <code>{it.address}</code> },
        { title: "Status", cell: (it) => <Chip tone={serverProblem(it) ? "bad" : "ok"}>{ROLES[it.status] ?? it.status}</Chip> },
        { title: "Version", cell: (it) => it.state?.version ?? "–" },
        { title: "Free disk", cell: ({ state }) => (state?.diskFree == null ? "–" : mib(state.diskFree)) },
        { title: "Last scheduled backup", cell: ({ state }) => (state?.backup?.last ? <Ago time={state.backup.last} /> : !state ? "–" : state.backup ? "none yet" : "not configured") },
        { title: "", cell: (it) => <ServerActions of={it} all={value.members} /> },
      ]} />
    )}
  </Card>
);
