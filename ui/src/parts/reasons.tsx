// Why no node takes an instance: at which hurdle nodes fail, and what the nearest ones lack.
import type { Explanation } from "../api/types.ts";
import { count, figure, mib, now, span, withUnits } from "../lib/format.ts";
import { href } from "../shell/router.ts";
import { nodeReason } from "../status.ts";
import { adjust } from "./actions.tsx";
import { Act, Bar, Cli } from "./parts.tsx";

/** More nodes are counted, not listed. */
const NODES_MAX = 10;

export function Reasons({ of, needs }: { of: Explanation; needs: { cpus: number; mem: number; disk?: number; constraints?: string[][] | undefined } }) {
  const failing = of.reasons.filter((it) => it.declined > 0);
  const n = of.reasons[0]?.processed ?? 0;
  // Who came furthest is nearest.
  const order = of.reasons.map((it) => it.reason);
  const nearest = [...of.nodes].sort((a, b) => order.indexOf(b.reason) - order.indexOf(a.reason));
  return (
    <>
      <p>
        {failing.length > 0 && <>Each instance needs {figure(needs.cpus)} CPU, {mib(needs.mem)} of memory{needs.disk ? `, ${mib(needs.disk)} of disk` : ""}
          {(needs.constraints ?? []).map((it) => <>, <code>{it.join(" ")}</code></>)}.</>}
        {of.nextRetryAt && (Date.parse(of.nextRetryAt) > now.value ? <> Next retry in <strong>{span(Date.parse(of.nextRetryAt) - now.value)}</strong>.</> : " Retrying now.")}
      </p>
      {failing.length > 0 && (
        <ul class="why">
          {failing.map((it) => (
            <li key={it.reason}>
              <span>{it.declined} of {count(n, "node")} {nodeReason(it.reason, it.declined)}</span>
              {n > 1 && <Bar used={it.declined} of={n} label={`${it.declined} of ${count(n, "node")}`} tone="wait" />}
            </li>
          ))}
        </ul>
      )}
      {of.closest && <p>The closest fit, <a href={href(`/node/${encodeURIComponent(of.closest.node)}`)}>{of.closest.node}</a>, lacks <strong>{withUnits(of.closest.lacks.join(", "))}</strong>.</p>}
      {(of.suggestions ?? []).length > 0 && (
        <>
          <h3>Suggested changes</h3>
          <ul class="plain" aria-label="Suggested changes">
            {of.suggestions!.map((it) => (
              <li key={it.what}><strong>{it.what}</strong>{it.command && <> <Act class="small" aria-label={`Apply to ${of.app}: ${it.what}`} onClick={() => adjust(of.app, it)}>Apply…</Act><Cli line={it.command} /></>}</li>
            ))}
          </ul>
        </>
      )}
      {nearest.length > 0 && (
        <>
          <h3>Nodes, closest fit first</h3>
          <ul class="plain">
            {nearest.slice(0, NODES_MAX).map((it) => (
              <li key={it.node}><a href={href(`/node/${encodeURIComponent(it.node)}`)}>{it.node}</a>: {withUnits(it.detail)}</li>
            ))}
          </ul>
          {nearest.length > NODES_MAX && <p class="muted">and {nearest.length - NODES_MAX} more.</p>}
        </>
      )}
    </>
  );
}
