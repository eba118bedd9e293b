// The dialog that promotes a release to an environment.
import { useState } from "preact/hooks";
import { ask, encodeId } from "../../api/client.ts";
import { mutate, useResource } from "../../api/resource.ts";
import { deployments, ids, touch } from "../../api/store.ts";
import type { Deployed, Plan, Release } from "../../api/types.ts";
import { Check, Choice, Field } from "../../kit/fields.tsx";
import { Loading } from "../../kit/loading.tsx";
import { cli } from "../../lib/cli.ts";
import { count } from "../../lib/format.ts";
import { instances } from "../../lib/plan.ts";
import { usePolled } from "../../lib/poll.ts";
import { changesSince, environmentsOf, placements, promotion } from "../../lib/promotion.ts";
import { Ask, open } from "../../parts/actions.tsx";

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
  const current = useRelease(placement?.release);
  const declared = release?.content ? environmentsOf(release.content) : [];
  const decision = !to || !release?.content ? undefined
    : !placement ? { obstacle: `The deployment history shows no release in ${to}.` }
    : current.error ? { obstacle: `Cannot read ${placement.release}: ${current.error.message}` }
    : current.value?.content && promotion(current.value.content, release.content, to, ids.value);
  const apps = decision && "images" in decision ? decision.images : undefined;
  const plan = usePolled(JSON.stringify(apps ?? []), async () => apps && ask<Plan>("POST", "/v3/plan", { apps }), false);
  const edits = placement ? changesSince(placement, deployments.value).length : 0;
  return (
    <Ask
      title={to ? `Promote ${id} to ${to}` : `Promote ${id}`}
      verb="Promote"
      ready={apps !== undefined && plan.value !== undefined}
      line={(force) => `${cli.promote(id, to)}${rollback ? " --rollback" : ""}${force ? " --force" : ""}`}
      run={async (force) => {
        const source = { release: id, environment: to, comment: `release ${release?.name}`, git: release?.git ?? undefined, ci: release?.ci ?? undefined };
        const deployed = await mutate<Deployed>("POST", "/v3/deploy", { apps, ...source, force, ...(rollback && { rollback }) });
        touch(...deployed.changes.map((it) => it.app));
        return deployed.id;
      }}
    >
      {!release ? <Loading error={error} />
      : declared.length > 0 ? <Choice label="Environment" value={to} onValue={setTo} options={[["", "Choose…"], ...declared.map((it) => [it, it] as const)]} />
      : <Field label="Environment" value={to} onValue={setTo} suggestions={placed.map((it) => it.environment)} hint="The app file is the same in every environment." />}
      {placement && <p>{to} runs <strong>{placement.release}</strong>.{release && current.value && current.value.at > release.at && " That release is newer, so this is a rollback."}</p>}
      {decision && "obstacle" in decision && (
        <div class="hit" role="status"><p><strong>Promote this release with the command below.</strong> {decision.obstacle} The UI can replace an environment's images, but only the CLI can apply an app file.</p></div>
      )}
      {apps && (!plan.value ? <Loading error={plan.error} /> : (
        <>
          <div class="review">
            {plan.value.apps.length === 0 && <p>The apps already run this release's images.</p>}
            {plan.value.apps.map((it) => <p key={it.id}><strong>{it.id}</strong> <code>{apps.find((app) => app.id === it.id)?.image}</code><br /><span class="muted">{instances(it)}</span></p>)}
            {plan.value.refused && <p class="wrong">This change would be rejected: {plan.value.refused.detail}</p>}
            {plan.value.waiting?.map((it) => <p key={it} class="wrong">The deployment would wait: {it}</p>)}
          </div>
          <p class="muted">Both releases have the same app file, so only the images change. Unlike the command, this keeps settings that were changed by hand{edits > 0 && ` (${count(edits, "change")} since the last promotion)`}.</p>
          <Check label="Roll back if the deployment fails" checked={rollback} onChecked={setRollback} />
        </>
      ))}
    </Ask>
  );
}
