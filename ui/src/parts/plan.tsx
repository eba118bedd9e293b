// What a change would do: the cluster plays it through, and changes nothing.
import { useEffect, useState } from "preact/hooks";
import { ask } from "../api/client.ts";
import { ApiError } from "../api/refusal.ts";
import type { Plan } from "../api/types.ts";
import { money } from "../lib/cost.ts";
import { withUnits } from "../lib/format.ts";
import { instances } from "../lib/plan.ts";

export const CostChange = ({ of: { cost } }: { of: Plan }) =>
  cost?.difference ? <p>The monthly cost {cost.difference > 0 ? "rises" : "falls"} by {money(Math.abs(cost.difference))}.</p> : null;

/** Asks what would come of a definition. What is wrong with it is told to `onError`. */
export function Planned({ wanted, strict, onError }: { wanted: object; strict: boolean; onError: (error: ApiError) => void }) {
  const [plan, setPlan] = useState<Plan>();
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
  }, [asked, strict]);
  if (!plan) return <p class="muted" role="status">Running a dry run…</p>;
  const warnings = [
    ...plan.apps.flatMap((it) => it.warnings ?? []),
    ...(plan.warnings ?? []).map((it) => `${it.path}: ${it.message}`),
  ];
  return (
    <div role="status" class="col">
      {plan.apps.length === 0 && <p>No changes.</p>}
      {plan.apps.map((it) => <p key={it.id}>{instances(it)}</p>)}
      <CostChange of={plan} />
      {plan.refused && <p class="wrong">This change would be rejected: {plan.refused.detail}</p>}
      {plan.waiting?.map((it) => <p key={it} class="wrong">The deployment would wait: {withUnits(it)}</p>)}
      {warnings.length > 0 && <div class="notice warn"><ul class="plain">{warnings.map((it) => <li key={it}>{it}</li>)}</ul></div>}
    </div>
  );
}
