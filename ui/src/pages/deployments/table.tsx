// Deployments as a table.
import { type Deployment, deployments } from "../../api/store.ts";
import { ago, clock, count, span } from "../../lib/format.ts";
import { displayStatus, isRollback, wasRolledBack, requester } from "../../lib/history.ts";
import { Ago, Chip, Scroll, Words } from "../../parts/parts.tsx";
import { DeploymentActions } from "../../parts/rollback.tsx";
import { RESULTS, waits } from "../../parts/steps.tsx";
import { appHref, href } from "../../shell/router.ts";
import { ChangedFields, DETAILED_ROWS } from "./changed.tsx";

const DONE: Record<string, string> = { create: "create", remove: "delete", replace: "replace", scale: "scale" };

export function DeploymentTable({ of, app }: { of: Deployment[]; app?: string }) {
  const all = deployments.value;
  return (
    <Scroll label="Deployments">
      <table>
        <thead><tr><th scope="col">Started</th><th scope="col">Result</th><th scope="col">Changes</th><th scope="col">By</th><th scope="col" class="num">Duration</th><td /></tr></thead>
        <tbody>
          {of.map((it, n) => {
            const status = displayStatus(it, all, app);
            const undoes = isRollback(it, all);
            const isUndone = status !== "rolled-back" && ((status === "failed" && !!it.by) || it.changes.some((change) => (!app || change.app === app) && wasRolledBack(change.app, change.to, all)));
            const result = RESULTS[status] ?? { tone: "mute" as const, word: it.status };
            const shown = app ? it.changes.filter((change) => change.app === app) : it.changes.slice(0, 3);
            return (
              <tr key={it.id}>
                <th scope="row"><a class="nowrap" href={href(`/deployment/${it.id}`)}>{clock(it.version)}</a> <div class="hint nowrap"><Ago time={it.version} /></div></th>
                <td><Chip tone={result.tone}>{result.word}</Chip>{isUndone && <div class="hint">then rolled back</div>}</td>
                <td class="changes">
                  {shown.map((change) => <div key={change.app}>{undoes && change.from && change.to ? "roll back" : DONE[change.action] ?? change.action} <a href={appHref(change.app)}>{change.app}</a></div>)}
                  {n < DETAILED_ROWS && shown.length === 1 && shown[0]!.from && shown[0]!.to && <ChangedFields app={shown[0]!.app} from={shown[0]!.from} to={shown[0]!.to} />}
                  {it.changes.length === 0 && <span class="muted">no changes</span>}
                  {!app && it.changes.length > 3 && <span class="muted">and {count(it.changes.length - 3, "more app")}</span>}
                  {(it.status === "failed" || it.status === "running") && it.waiting[0] && <div class="hint"><Words text={waits(it, it.waiting[0])} /></div>}
                </td>
                <td>{requester(it)}<div class="hint">{it.release ? `release ${it.release}${it.environment ? ` to ${it.environment}` : ""}` : (it.comment ?? it.git?.subject)}</div></td>
                <td class="num">{it.endedAt ? span(Date.parse(it.endedAt) - Date.parse(it.version)) : ago(it.version).replace(" ago", "")}</td>
                <td>{it.status === "running" && <span class="actions"><DeploymentActions of={it} size="small" /></span>}</td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </Scroll>
  );
}
