// Who changed something, or was not let.
import { ask } from "../../api/client.ts";
import type { Audit } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { usePolled } from "../../lib/poll.ts";
import { Ago, Card, Chip, Cli, Heading, Scroll } from "../../parts/parts.tsx";
import { go, href, parameter } from "../../shell/router.ts";

/** The log is read from disks: nobody needs it by the second. */
const PACE = 10_000;

export function AuditPage() {
  const isDenied = parameter("denied") === "true";
  const { value, error } = usePolled(`audit ${isDenied}`, () => ask<Audit>("GET", `/v3/audit?tail=500&denied=${isDenied}`), true, PACE);
  return (
    <>
      <Heading title="Audit">
        <label><input type="checkbox" checked={isDenied} onChange={() => go(href("/audit", isDenied ? {} : { denied: "true" }))} /> Denied requests only</label>
      </Heading>
      {error && <p role="alert">{error.message}</p>}
      {value?.problems.map((it) => <p key={it} role="alert">{it}</p>)}
      {!value ? !error && <p class="muted" aria-busy="true">Loading…</p>
      : value.entries.length === 0 ? <Card title="No audit entries"><p class="muted">The audit log records every request that makes a change and every request that is denied.</p></Card>
      : (
        <div class="card">
          <Scroll label="Audit">
            <table>
              <thead><tr><th scope="col">Time</th><th scope="col">User</th><th scope="col">Address</th><th scope="col">Request</th><th scope="col">Status</th></tr></thead>
              <tbody>
                {value.entries.toReversed().map((it, n) => (
                  <tr key={`${it.at} ${it.member} ${value.entries.length - n}`}>
                    <td class="nowrap"><Ago time={it.at} /></td>
                    <th scope="row">{it.user ?? "–"}</th>
                    <td>{it.address}</td>
                    <td><code>{it.method} {it.path}</code></td>
                    <td>{it.status === 401 || it.status === 403 ? <Chip tone="bad" icon="lock">{`${it.status} denied`}</Chip> : it.status}</td>
                  </tr>
                ))}
              </tbody>
            </table>
          </Scroll>
        </div>
      )}
      <Cli line={cli.audit(isDenied)} />
    </>
  );
}
