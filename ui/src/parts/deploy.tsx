// Reviews a deploy request as a dry run, and deploys exactly what was reviewed.
import { useState } from "preact/hooks";
import { ask } from "../api/client.ts";
import type { DeployBody } from "../api/conversions.ts";
import type { ApiError } from "../api/refusal.ts";
import { mutate } from "../api/resource.ts";
import { touch } from "../api/store.ts";
import type { Deployed, Plan } from "../api/types.ts";
import { Loading } from "../kit/loading.tsx";
import { word } from "../lib/cli.ts";
import type { Difference } from "../lib/diff.ts";
import { fieldName } from "../lib/errors.ts";
import { count } from "../lib/format.ts";
import { verdict } from "../lib/plan.ts";
import { usePolled } from "../lib/poll.ts";
import { Ask, open } from "./actions.tsx";
import { Chip, Differences } from "./parts.tsx";
import { PlanNotes, effectOf, isReleaseJob } from "./plan.tsx";

export interface Review {
  plan: Plan | undefined;
  error: ApiError | undefined;
  /** Whether the dry run has finished, and nothing but a deployment in progress blocks the change. */
  canDeploy: boolean;
  takesOver: boolean;
  /** Deploys the reviewed plan with further options, and returns the deployment's ID. */
  deploy: (options: DeployBody) => Promise<string>;
}

export function useReview(body: DeployBody | undefined, strict: boolean): Review {
  const [attempt, setAttempt] = useState(0);
  const dryRun = async (): Promise<Plan | undefined> => body && ask<Plan>("POST", `/v3/plan?strict=${strict}`, body);
  const { value: plan, error } = usePolled(JSON.stringify([attempt, strict, body]), dryRun, false);
  const deploy = async (options: DeployBody): Promise<string> => {
    try {
      const deployed = await mutate<Deployed>("POST", `/v3/deploy?strict=${strict}`, { ...body, ...options, plan: plan?.token });
      touch(...deployed.changes.map((it) => it.app));
      return deployed.id;
    } catch (caught) {
      // The apps may have changed since the dry run.
      setAttempt(attempt + 1);
      throw caught;
    }
  };
  const expected = plan && verdict(plan);
  return { plan, error, deploy, canDeploy: expected === "accepted" || expected === "takeover", takesOver: expected === "takeover" };
}

/** A digest that comes or goes with its image needs no line of its own. */
const isNews = (it: { path: string; before?: unknown; after?: unknown }, _: number, all: { path: string }[]): boolean =>
  !isDigest(it) || Boolean(it.before && it.after) || all.every(isDigest);

const isDigest = (it: { path: string }): boolean => it.path.startsWith("/digests/");

export function PlanSummary({ of: { plan, error } }: { of: Review }) {
  if (!plan) return <Loading error={error} />;
  return (
    <>
      <ul class="planned" aria-label="Planned changes">
        {plan.apps.map((app) => (
          <li key={app.id}>
            <div class="row"><strong>{app.id}</strong><Chip tone={app.action === "create" ? "ok" : "info"}>{app.action}</Chip></div>
            {app.action !== "create" && !isReleaseJob(app, plan) && app.diff && <Differences of={app.diff.filter(isNews).map((it) => ({ ...it, path: fieldName(it.path) }) as Difference)} />}
            <p class="muted">{effectOf(app, plan)}</p>
          </li>
        ))}
        {plan.unchanged && <li class="muted">Unchanged: {plan.unchanged.join(", ")}</li>}
      </ul>
      <PlanNotes of={plan} />
    </>
  );
}

interface FileProps {
  body: DeployBody;
  strict: boolean;
  onDeployed: (deployment: string) => void;
}

/** Opens the dialog that deploys all apps of an app file. */
export const deployAppFile = (props: FileProps): void => open(() => <DeployAppFile {...props} />);

function DeployAppFile({ body, strict, onDeployed }: FileProps) {
  const review = useReview(body, strict);
  const environment = typeof body.environment === "string" ? ` --env ${word(body.environment)}` : "";
  return (
    <Ask
      title={`Deploy ${count(Array.isArray(body.apps) ? body.apps.length : 0, "app")}`}
      verb="Deploy"
      ready={review.canDeploy}
      takesOver={review.takesOver}
      line={(force) => `ekiden deploy ekiden.yaml${environment}${strict ? "" : " --lenient"}${force ? " --force" : ""}`}
      run={async (force) => {
        const deployment = await review.deploy({ force });
        onDeployed(deployment);
        return deployment;
      }}
    >
      <PlanSummary of={review} />
    </Ask>
  );
}
