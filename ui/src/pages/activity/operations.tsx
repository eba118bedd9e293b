// A list of operations, each with its progress or outcome, and the dialog that cancels one.
import { mutate } from "../../api/resource.ts";
import { may, mayEverywhere } from "../../api/session.ts";
import { deployments } from "../../api/store.ts";
import type { Operation, OperationProgress } from "../../api/types.ts";
import { LongList } from "../../kit/long-list.tsx";
import { withLocalTimes } from "../../lib/errors.ts";
import { clock, mib, span, withUnits } from "../../lib/format.ts";
import { Ask, open } from "../../parts/actions.tsx";
import { Ago, Bar, Chip } from "../../parts/parts.tsx";
import { appHref, href } from "../../shell/router.ts";
import { type Tone, capital } from "../../status.ts";
import "./activity.css";

const FIRST = 200;

const TONES: Record<string, Tone> = { waiting: "wait", running: "info", succeeded: "ok", failed: "bad", cancelled: "mute", preempted: "warn" };

/** What cancelling leaves behind. */
const CONSEQUENCES: Record<string, string> = {
  import: "The app keeps its previous volumes.",
  move: "The volume stays on its current node.",
  snapshot: "The unfinished snapshot is discarded.",
  dump: "The unfinished dump is discarded.",
  drain: "The node accepts instances again. Those that have moved do not return.",
};

export const Operations = ({ of }: { of: Operation[] }) => <LongList class="operations" of={of} first={FIRST} item={(operation) => <Row key={operation.id} of={operation} />} />;

function Row({ of }: { of: Operation }) {
  const { requestedAt, endedAt, deadline, detail, progress } = of;
  const deployment = deployments.value.find(({ id }) => id === of.id);
  const note = deployment?.release ?? deployment?.comment ?? deployment?.git?.subject;
  return (
    <li>
      <span class="outcome">{of.stuck ? <Chip tone="warn">stuck</Chip> : <Chip tone={TONES[of.status] ?? "mute"}>{of.status}</Chip>}</span>
      <div class="what">
        <a href={pageOf(of)}>{capital(of.title)}{note && <span class="muted">: {note}</span>}</a>
        {detail && <span class="detail">{withLocalTimes(withUnits(detail))}</span>}
        {progress && !endedAt && <Progress of={progress} />}
        <span class="hint">
          <time dateTime={requestedAt} title={clock(requestedAt)}><Ago time={requestedAt} /></time>{of.by && ` by ${of.by}`}
          {endedAt ? ` · took ${span(Date.parse(endedAt) - Date.parse(requestedAt))}` : deadline && <> · <span class="nowrap">deadline {clock(deadline)}</span></>}
        </span>
      </div>
      {of.cancellable && (of.kind === "drain" ? mayEverywhere("operator") : may("deployer")) && (
        <button type="button" class="small danger" aria-label={`Cancel the ${of.title}`} onClick={() => cancel(of)}>Cancel</button>
      )}
    </li>
  );
}

function pageOf({ deployment, snapshot, app, node = "" }: Operation): string {
  if (deployment) return href(`/deployment/${deployment}`);
  if (snapshot) return href("/data", { filter: app });
  return app ? appHref(app) : href(`/node/${encodeURIComponent(node)}`);
}

function Progress({ of: { done, total, unit } }: { of: OperationProgress }) {
  const text = unit === "bytes" ? `${mib(done / 2 ** 20)} of ${mib(total / 2 ** 20)}` : `${done} of ${total} ${total === 1 ? unit.replace(/s$/, "") : unit}`;
  return <span class="progress"><Bar used={done} of={total} label={text} /><span class="hint" aria-hidden="true">{text}</span></span>;
}

const cancel = ({ id, title, kind, deployment }: Operation): void => open(() => (
  <Ask
    title={`Cancel the ${title}`} verb="Cancel operation" dismiss="Let it continue" result="requested" danger
    line={() => `ekiden operation cancel ${id}`} run={async () => void await mutate("POST", `/v3/operations/${encodeURIComponent(id)}/cancel`)}
  >
    <p>
      {deployment
        ? "This cancels the whole deployment without undoing it. The new definition stays, and old instances that are still running are not replaced. An app in the middle of a canary returns to its old version."
        : `This stops the operation. ${CONSEQUENCES[kind] ?? ""}`}
    </p>
  </Ask>
));
