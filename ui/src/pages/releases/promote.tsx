// The dialog that promotes a release to an environment.
import { useState } from "preact/hooks";
import { encodeId } from "../../api/client.ts";
import { expandRelease } from "../../api/conversions.ts";
import { useResource } from "../../api/resource.ts";
import { deployments, everything } from "../../api/store.ts";
import type { Release } from "../../api/types.ts";
import { Check, Choice, Field } from "../../kit/fields.tsx";
import { Loading } from "../../kit/loading.tsx";
import { cli } from "../../lib/cli.ts";
import { count } from "../../lib/format.ts";
import { usePolled } from "../../lib/poll.ts";
import { deviations, environmentsOf, placements } from "../../lib/promotion.ts";
import { Ask, Message, open } from "../../parts/actions.tsx";
import { PlanSummary, useReview } from "../../parts/deploy.tsx";

/** A release never changes. */
const RARELY_MS = 600_000;

export const useRelease = (id: string | undefined) => useResource<Release>(id && `/v3/releases${encodeId(id)}`, RARELY_MS);

export const promote = (id: string, environment = ""): void => open(() => <Promote id={id} given={environment} />);

function Promote({ id, given }: { id: string; given: string }) {
  const [to, setTo] = useState(given);
  const [rollback, setRollback] = useState(false);
  const { value: release, error } = useRelease(id);
  const placed = placements(deployments.value).filter((it) => it.project === release?.project);
  const placement = placed.find((it) => it.environment === to);
  const current = useRelease(placement?.release).value;
  const content = release?.content;
  const declared = content ? environmentsOf(content) : [];
  const expansion = usePolled(`${content ? id : ""} ${to}`, async () => (content && to ? expandRelease({ content, environment: to }) : undefined), false);
  const request = expansion.value?.request;
  const review = useReview(request && { ...request, release: id, comment: `release ${release?.name}`, git: release?.git ?? undefined, ci: release?.ci ?? undefined }, false);
  const edits = placement ? deviations(placement, deployments.value, everything.value).length : 0;
  return (
    <Ask
      title={to ? `Promote ${id} to ${to}` : `Promote ${id}`}
      verb="Promote"
      ready={review.canDeploy}
      takesOver={review.takesOver}
      line={(force) => `${cli.promote(id, to)}${rollback ? " --rollback" : ""}${force ? " --force" : ""}`}
      run={(force) => review.deploy({ force, ...(rollback && { rollback }) })}
    >
      {!release ? <Loading error={error} />
      : declared.length > 0 ? <Choice label="Environment" value={to} onValue={setTo} options={[["", "Choose…"], ...declared.map((it) => [it, it] as const)]} />
      : <Field label="Environment" value={to} onValue={setTo} suggestions={placed.map((it) => it.environment)} hint="The app file is the same in every environment." />}
      {placement && (
        <p>
          {to} runs <strong>{placement.release}</strong>.
          {release && current && current.at > release.at && " That release is newer, so this is a rollback."}
          {edits > 0 && ` Promoting replaces the later changes to ${count(edits, "app")}.`}
        </p>
      )}
      {release && to && !expansion.value && <Loading error={expansion.error} />}
      {expansion.value?.errors.map((it) => <div key={it.message} class="failure" role="alert"><p class="verbatim"><Message text={it.message} /></p></div>)}
      {request && (
        <>
          <PlanSummary of={review} />
          <Check label="Roll back if the deployment fails" checked={rollback} onChecked={setRollback} />
        </>
      )}
    </Ask>
  );
}
