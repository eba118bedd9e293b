// The audit log: changes and denied requests.
import { useResource } from "../../api/resource.ts";
import { mayEverywhere } from "../../api/session.ts";
import type { Audit } from "../../api/types.ts";
import { Loading } from "../../kit/loading.tsx";
import { Table } from "../../kit/table.tsx";
import { describeRequest, outcomeOf } from "../../lib/audit.ts";
import { cli } from "../../lib/cli.ts";
import { clock } from "../../lib/format.ts";
import { Card, Chip, Cli, Empty, Heading, Icon } from "../../parts/parts.tsx";
import { parameter, setParameters } from "../../shell/router.ts";
import { AccessTabs } from "../access/tabs.tsx";

/** The servers read the log from their disks. */
const PACE = 10_000;
const TAIL = 500;

const TONES = { accepted: "ok", denied: "bad", rejected: "warn", failed: "bad" } as const;

export function AuditPage() {
  const isDenied = parameter("denied") === "true";
  const filter = parameter("filter");
  const isAllowed = mayEverywhere("admin");
  const { value, error } = useResource<Audit>(isAllowed ? `/v3/audit?tail=${TAIL}&denied=${isDenied}` : undefined, PACE);
  const rows = (value?.entries ?? [])
    .map((it, n) => ({ ...it, key: `${it.at} ${it.member} ${n}`, action: describeRequest(it.method, it.path), outcome: outcomeOf(it.status) }))
    .filter((it) => `${it.user} ${it.address} ${it.action} ${it.path}`.toLowerCase().includes(filter.trim().toLowerCase()))
    .reverse();
  return (
    <>
      <Heading title="Audit log">
        <label>Filter <input type="search" data-filter size={16} value={filter} placeholder="User or action" spellcheck={false} onInput={(event) => setParameters({ filter: event.currentTarget.value })} /></label>
        <label><input type="checkbox" checked={isDenied} onChange={() => setParameters({ denied: isDenied ? "" : "true" })} /> Denied requests only</label>
      </Heading>
      <AccessTabs current="/audit" />
      {value?.problems.map((it) => <div key={it} class="notice" role="alert"><Icon name="warn" /><p>{it}</p></div>)}
      {!isAllowed ? <Empty>Only admins of the whole cluster can read the audit log.</Empty>
      : !value ? <Loading error={error} />
      : value.entries.length === 0 ? <Card title="No audit entries"><p class="muted">The audit log records every request that makes a change and every request that is denied.</p></Card>
      : rows.length === 0 ? <Empty>No entry matches the filter.</Empty>
      : (
        <div class="card">
          <Table label="Audit log" rows={rows} keyOf={(it) => it.key} columns={[
            { title: "Action", cell: (it) => <>{it.action}<div class="hint"><code>{it.method} {it.path}</code></div></> },
            { title: "User", cell: (it) => <>{it.user ?? "–"}<div class="hint">{it.address}</div></> },
            { title: "Result", cell: (it) => <Chip tone={TONES[it.outcome]} icon={it.outcome === "denied" ? "lock" : undefined}>{it.outcome === "accepted" ? it.outcome : `${it.status} ${it.outcome}`}</Chip> },
            { title: "Time", class: "nowrap", cell: (it) => clock(it.at) },
          ]} />
        </div>
      )}
      {value?.entries.length === TAIL && <p class="muted">This page shows and filters the last {TAIL} entries.</p>}
      <Cli line={cli.audit(isDenied)} />
    </>
  );
}
