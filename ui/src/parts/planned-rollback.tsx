// The dialog that rolls back a group or several apps. It shows the server's dry run, and then restores exactly those versions.
import { useState } from "preact/hooks";
import { ask } from "../api/client.ts";
import { mutate } from "../api/resource.ts";
import { summary, touch } from "../api/store.ts";
import type { PlannedApp, Rollback, RollbackPlan, RollbackTarget } from "../api/types.ts";
import { Loading } from "../kit/loading.tsx";
import { withLocalTimes } from "../lib/errors.ts";
import { clock, count, withUnits } from "../lib/format.ts";
import { instances, verdict } from "../lib/plan.ts";
import { usePolled } from "../lib/poll.ts";
import { fieldDifferences, rollbackCommand } from "../lib/rollback.ts";
import { Ask, Message, open } from "./actions.tsx";
import { ManagedWarning } from "./managed.tsx";
import { Differences } from "./parts.tsx";
import { type Pin, PinFields } from "./rollback.tsx";

export const rollBack = (title: string, targets: RollbackTarget[]): void => open(() => <PlannedRollback title={title} targets={targets} />);

function PlannedRollback({ title, targets }: { title: string; targets: RollbackTarget[] }) {
  const [pin, setPin] = useState<Pin>({ isOn: true, reason: "" });
  const { value: plan, error } = usePolled(JSON.stringify(targets), () => ask<RollbackPlan>("POST", "/v3/rollback/plan", { apps: targets }), false);
  const apps = plan?.apps ?? [];
  const takesOver = plan !== undefined && verdict(plan) === "takeover";
  const run = async (force: boolean): Promise<string> => {
    const body = { apps, pin: pin.isOn, ...(pin.isOn && pin.reason !== "" && { reason: pin.reason }) };
    const { deploymentId } = await mutate<Rollback>("POST", `/v3/rollback?force=${force}`, body);
    touch(...apps.map((it) => it.id));
    return deploymentId;
  };
  return (
    <Ask title={title} verb="Roll back" ready={apps.length > 0} takesOver={takesOver} run={run} line={(force) => rollbackCommand(targets, pin.isOn, pin.reason, force)}>
      {!plan ? <Loading error={error} /> : (
        <>
          {apps.length === 0
            ? <p><strong>There is nothing to roll back.</strong> The last change has no earlier working version to return to.</p>
            : <p>This restores {apps.length === 1 ? "the earlier definition of 1 app" : `the earlier definitions of ${count(apps.length, "app")}`}. Other apps, instance counts and data stay as they are.</p>}
          {plan.changes.length > 0 && <ul class="planned">{plan.changes.toSorted((a, b) => a.id.localeCompare(b.id)).map((it) => <Change key={it.id} of={it} to={apps.find((app) => app.id === it.id)?.to} />)}</ul>}
          {plan.kept.length > 0 && <p>Without an earlier version, and so unchanged: {plan.kept.join(", ")}.</p>}
          {takesOver ? <p class="caution">Another deployment is in progress. Taking over cancels it without undoing its changes.</p> : plan.refused && <p class="wrong">The rollback would be rejected: <Message text={withLocalTimes(plan.refused.detail)} /></p>}
          {plan.waiting.map((it) => <p key={it} class="wrong">The rollback would wait: {withUnits(it)}</p>)}
          {!pin.isOn && <ManagedWarning ids={apps.map((it) => it.id)} />}
          {apps.length > 0 && <PinFields pin={pin} onPin={setPin} what={apps.length === 1 ? "the app" : "these apps"} />}
        </>
      )}
    </Ask>
  );
}

function Change({ of, to }: { of: PlannedApp; to: string | undefined }) {
  const isJob = !!summary(of.id)?.peek().job;
  // An image's digest changes with its name, which says more.
  const fields = (of.diff ?? []).filter((it, _, all) => !it.path.startsWith("/digests") || !all.some((other) => other.path.endsWith("/image")));
  return (
    <li>
      <strong>{of.id}</strong> <span class="muted">{to ? `returns to the version from ${clock(to)}` : of.action === "remove" ? "is removed" : "follows its app"}</span>
      {to && fields.length > 0 && <Differences of={fields.flatMap(fieldDifferences)} />}
      <p class="hint">{!isJob ? instances(of) : of.launches > 0 ? "The job runs now." : "The job does not run."}</p>
    </li>
  );
}
