// A deployment's parts: which are done, which is under way, and what it waits for.
import { type Deployment, deployments } from "../api/store.ts";
import type { Change } from "../api/types.ts";
import { sentence, withUnits } from "../lib/format.ts";
import { failedApps, failedFirst, isRollback } from "../lib/history.ts";
import { appHref } from "../shell/router.ts";
import type { Tone } from "../status.ts";
import { Chip, Icon, Words } from "./parts.tsx";

/** How deployments end, in words. */
export const RESULTS: Record<string, { tone: Tone; word: string }> = {
  running: { tone: "info", word: "in progress" },
  succeeded: { tone: "ok", word: "succeeded" },
  failed: { tone: "bad", word: "failed" },
  "rolled-back": { tone: "warn", word: "rolled back" },
  superseded: { tone: "mute", word: "superseded" },
  cancelled: { tone: "mute", word: "cancelled" },
};

const ACTIONS: Record<string, string> = { create: "Create", remove: "Delete", replace: "Replace", scale: "Scale" };

/** What a deployment waits for; where it changes one app, without naming it again. */
export const waits = (of: Deployment, text: string): string => (of.changes.length === 1 ? sentence(text, of.changes[0]!.app) : withUnits(text));

export function Steps({ of }: { of: Deployment }) {
  const failed = failedApps(of);
  const undoes = isRollback(of, deployments.value);
  return (
    <>
      <ol class="steps">
        {failedFirst(of.changes, failed).map((it) => <Step key={it.app} of={it} isActive={of.status === "running"} hasFailed={failed.includes(it.app)} undoes={undoes} />)}
      </ol>
      {of.waiting.length > 0 && (
        <>
          <h3>{of.status === "running" ? "Waiting for" : "Reason"}</h3>
          <ul class="plain">{of.waiting.map((it) => <li key={it}><Words text={waits(of, it)} /></li>)}</ul>
        </>
      )}
    </>
  );
}

function Step({ of, isActive, hasFailed, undoes }: { of: Change; isActive: boolean; hasFailed: boolean; undoes: boolean }) {
  const kind = hasFailed ? "bad" : of.settled ? "ok" : isActive ? "info" : "mute";
  const counts = of.instances;
  return (
    <li>
      <span class={kind}><Icon name={kind} /></span>
      <span>
        <span class="vh">{of.settled ? "done: " : isActive ? "not done yet: " : ""}</span>
        {undoes && of.from && of.to ? "Roll back" : ACTIONS[of.action] ?? of.action} <a href={appHref(of.app)}>{of.app}</a>
        {hasFailed ? <> <Chip tone="bad">failed</Chip></> : !of.settled && !isActive && <span class="muted"> not finished</span>}
        {counts && !of.settled && (
          <span class="muted">
            {" "}{counts.newServing} of {counts.wanted} updated{counts.newStaged > 0 ? `, ${counts.newStaged} starting` : ""}{counts.old > 0 ? `, ${counts.old} old remaining` : ""}
          </span>
        )}
      </span>
      {counts && !of.settled && counts.wanted > 0 ? <progress aria-label={`${of.app}: updated instances`} value={counts.newServing} max={counts.wanted} /> : null}
    </li>
  );
}
