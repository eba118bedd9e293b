// What a change would do: the cluster plays it through, and changes nothing.
import { useEffect, useState } from "preact/hooks";
import { ask } from "../api/client.ts";
import { ApiError } from "../api/refusal.ts";
import { locks, summary } from "../api/store.ts";
import type { Plan, PlannedApp } from "../api/types.ts";
import { fieldMessage, withLocalTimes } from "../lib/errors.ts";
import { withUnits } from "../lib/format.ts";
import { effect, verdict } from "../lib/plan.ts";
import { Message } from "./actions.tsx";
import { ManagedWarning } from "./managed.tsx";
import { money } from "./money.ts";

const CostChange = ({ of: { cost } }: { of: Plan }) =>
  cost?.difference ? <p>The monthly cost {cost.difference > 0 ? "rises" : "falls"} by {money(Math.abs(cost.difference))}.</p> : null;

/** Whether the app is the release job of another app in the plan, whose changes it repeats. A new one is known only by its name. */
export const isReleaseJob = (it: PlannedApp, plan: Plan): boolean =>
  plan.apps.some(({ id }) => `${id}-release` === it.id) && (!summary(it.id) || !!summary(it.id)?.peek().job);

export const effectOf = (it: PlannedApp, plan: Plan): string => effect(it, plan, isReleaseJob(it, plan) || !!summary(it.id)?.peek().job);

/** A plan's cost, obstacles and warnings. */
export function PlanNotes({ of: plan }: { of: Plan }) {
  const warnings = [
    ...plan.apps.flatMap((app) => (app.warnings ?? []).map((it) => (plan.apps.length > 1 ? `${app.id}: ${it}` : it))),
    ...(plan.warnings ?? []).map((it) => fieldMessage(it.path, it.message)),
  ];
  return (
    <>
      <ManagedWarning ids={plan.apps.map((it) => it.id)} />
      <CostChange of={plan} />
      {plan.refused && (verdict(plan) === "takeover"
        ? <p class="caution">Another deployment is in progress. Taking over cancels it without undoing its changes.</p>
        : <p class="wrong">This change would be rejected: <Message text={withLocalTimes(plan.refused.detail)} /></p>)}
      {plan.waiting?.map((it) => <p key={it} class="wrong">The deployment would wait: {withUnits(it)}</p>)}
      {warnings.length > 0 && <div class="notice warn"><ul class="plain">{[...new Set(warnings)].map((it) => <li key={it}><Message text={it} /></li>)}</ul></div>}
    </>
  );
}

/** Asks what would come of a definition. What is wrong with it is told to `onError`. */
export function Planned({ wanted, strict, onError, onPlan }: { wanted: object; strict: boolean; onError: (error: ApiError) => void; onPlan?: (plan: Plan | undefined) => void }) {
  const [plan, setPlan] = useState<Plan>();
  useEffect(() => onPlan?.(plan), [plan]);
  const locked = JSON.stringify(locks.value?.map((it) => it.id));
  const asked = JSON.stringify({ apps: [wanted] });
  useEffect(() => {
    let isOld = false;
    setPlan(undefined);
    ask<Plan>("POST", `/v3/plan?strict=${strict}`, asked).then(
      (it) => isOld || setPlan(it),
      (caught: unknown) => {
        if (!(caught instanceof ApiError)) throw caught;
        // It was asked for as one of several; here it is the only one.
        for (const it of caught.details) it.path = it.path.replace(/^\/apps\(0\)/, "") || "/";
        if (!isOld) onError(caught);
      },
    );
    return () => { isOld = true; };
  }, [asked, strict, locked]);
  if (!plan) return <p class="muted" role="status">Running a dry run…</p>;
  return (
    <div role="status" class="col">
      {plan.apps.length === 0 && <p>No changes.</p>}
      {plan.apps.map((it) => <p key={it.id}>{plan.apps.length > 1 && <strong>{it.id}: </strong>}{effectOf(it, plan)}</p>)}
      <PlanNotes of={plan} />
    </div>
  );
}
