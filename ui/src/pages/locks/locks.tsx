// What is locked or pinned: by whom, until when, and why.
import { locks, summary } from "../../api/store.ts";
import { cli } from "../../lib/cli.ts";
import { clock, span, now } from "../../lib/format.ts";
import { Link, lock, unlock } from "../../parts/locks.tsx";
import { Act, Ago, Card, Chip, Cli, Heading, Scroll } from "../../parts/parts.tsx";
import { SectionTabs } from "../../shell/navigation.tsx";
import { appHref, href } from "../../shell/router.ts";

export function LocksPage() {
  const all = locks.value;
  return (
    <>
      <Heading title="Locks" aside={all && all.length > 0 && `${all.length}`}>
        <Act class="primary" onClick={() => lock()}>Lock…</Act>
      </Heading>
      <SectionTabs page="/locks" />
      {!all ? <p class="muted" aria-busy="true">Loading…</p>
      : all.length === 0 ? (
        <Card title="No locks or pins">
          <p class="muted">A lock stops other users from changing an app or a group until it expires, for example during a load test or a release. A rollback pins an app to the restored version until you unpin it.</p>
        </Card>
      ) : (
        <div class="card">
          <Scroll label="Locks">
            <table>
              <thead><tr><th scope="col">Path</th><th scope="col">Type</th><th scope="col">Owner</th><th scope="col">Created</th><th scope="col">Expires</th><th scope="col">Reason</th><td /></tr></thead>
              <tbody>
                {all.map((it) => (
                  <tr key={it.id}>
                    <th scope="row">{summary(it.path)?.peek().kind === "app" ? <a href={appHref(it.path)}>{it.path}</a> : <a href={href("/apps", { filter: `group:${it.path}` })}>{it.path}</a>}</th>
                    <td><Chip tone="warn" icon="lock">{it.kind === "pin" ? "Pinned" : "Locked"}</Chip>{it.version && <div class="hint">version {clock(it.version)}</div>}</td>
                    <td>{it.owner}</td>
                    <td class="nowrap"><Ago time={it.since} /></td>
                    <td class="nowrap">{it.until ? `${clock(it.until)}, in ${span(Date.parse(it.until) - now.value)}` : "when unpinned"}</td>
                    <td>{it.reason} <Link of={it} /></td>
                    <td><Act class="small" aria-label={`${it.kind === "pin" ? "Unpin" : "Unlock"} ${it.path}`} onClick={() => unlock(it)}>{it.kind === "pin" ? "Unpin" : "Unlock"}</Act></td>
                  </tr>
                ))}
              </tbody>
            </table>
          </Scroll>
        </div>
      )}
      <Cli line={cli.locks()} />
    </>
  );
}
