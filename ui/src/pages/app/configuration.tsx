// How an app shall be: changed as a form or as JSON, seen as a difference, then saved.
import { useState } from "preact/hooks";
import { appPath, ask } from "../../api/client.ts";
import { ApiError } from "../../api/refusal.ts";
import { may } from "../../api/session.ts";
import { type App, touch } from "../../api/store.ts";
import type { AppSingle, DeploymentResult, Plan } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { definition, differences, merge } from "../../lib/diff.ts";
import { type Edit, discardDraft, drafts, keepDraft } from "../../lib/drafts.ts";
import { verdict } from "../../lib/plan.ts";
import { AppFileDifferences, AppFileView } from "../../parts/app-file.tsx";
import { deployAppFile } from "../../parts/deploy.tsx";
import { Editor, evaluate, modeOf, print, useDraftCleanup } from "../../parts/editor.tsx";
import { Failure, done } from "../../parts/actions.tsx";
import { Act, Card, Cli, Differences } from "../../parts/parts.tsx";
import { Planned } from "../../parts/plan.tsx";
import type { Part } from "./app.tsx";

export function Configuration({ app }: Part) {
  // The response to a save is newer than `app` until the page has read the app again.
  const [saved, setSaved] = useState<App>();
  const latest = saved && saved.version > app.version ? saved : app;
  const draft = drafts.value.get(app.id);
  const [view, setView] = useState({ isForm: draft?.edit.isForm ?? false, isJson: draft?.edit.isJson });
  const base = draft?.base ?? latest;
  const edit = draft?.edit ?? { json: print(definition(base)), typed: {}, ...view };
  useDraftCleanup(app.id);
  const [strict, setStrict] = useState(true);
  const [isReviewing, setReviewing] = useState(false);
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<ApiError>();
  const { wanted, text, deploy } = evaluate(edit);
  const isYaml = modeOf(edit) === "YAML";
  const changes = wanted ? differences(definition(base), wanted) : [];
  const theirs = latest.version === base.version ? [] : differences(definition(base), definition(latest));
  const [plan, setPlan] = useState<Plan>();
  const expected = isReviewing && plan ? verdict(plan) : undefined;
  const held = (error?.deployments.length ?? 0) > 0 || expected === "takeover";

  const change = (next: Edit, from = base): void => {
    const { wanted: after, text: textAfter, deploy: more } = evaluate(next);
    const isUntouched = Object.keys(next.typed).length === 0 && next.yaml === undefined && next.json === print(definition(from));
    if (isUntouched) discardDraft(app.id);
    else keepDraft(app.id, { edit: next, base: from, hasChanges: !after || !!more || differences(definition(from), after).length > 0 });
    setView({ isForm: next.isForm, isJson: next.isJson });
    if (after && textAfter === text) return;
    setError(undefined);
    setReviewing(false);
  };
  const discard = (): void => {
    discardDraft(app.id);
    setError(undefined);
    setReviewing(false);
  };
  const rebase = (): void => change(deploy ? edit : { json: print(merge(definition(base), wanted, definition(latest))), typed: {}, ...view }, latest);
  /** What is wrong with the definition is shown where it stands. */
  const fail = (why: ApiError): void => {
    setError(why);
    if (why.details.length > 0) setReviewing(false);
  };
  const save = async (): Promise<void> => {
    setBusy(true);
    setError(undefined);
    try {
      const now = await ask<AppSingle>("GET", appPath(app.id));
      touch(app.id);
      if (differences(definition(base), definition(now.app)).length > 0) {
        setSaved(now.app);
        setReviewing(false);
      } else {
        const query = `partialUpdate=false&strict=${strict}&force=${held}`;
        const result = await ask<DeploymentResult>("PUT", `${appPath(app.id)}?${query}`, text);
        done(`Change ${app.id}`, result.deploymentId);
        touch(app.id);
        // Edits made during the request stay, and so does the draft if the request failed.
        const isUnchanged = (): boolean => drafts.peek().get(app.id)?.edit === edit;
        if (isUnchanged()) keepDraft(app.id, { edit, base, hasChanges: false });
        setSaved((await ask<AppSingle>("GET", appPath(app.id))).app);
        if (isUnchanged()) discardDraft(app.id);
        setReviewing(false);
      }
    } catch (caught) {
      if (!(caught instanceof ApiError)) throw caught;
      fail(caught);
    }
    setBusy(false);
  };

  if (!may("deployer")) return <Card title="Configuration"><AppFileView of={definition(latest)} /></Card>;
  return (
    <div class="col">
      {theirs.length > 0 && !busy && (
        <Card title="This app has changed" tone="held">
          <p>Another version was saved while you were editing:</p>
          <Differences of={theirs} />
          <div class="row buttons">
            <button type="button" class="primary" onClick={rebase} disabled={!wanted}>{deploy ? "Replace it with my version" : "Apply my changes on top"}</button>
            <button type="button" onClick={discard}>Discard my changes</button>
          </div>
        </Card>
      )}
      <Card title="Configuration">
        <Editor edit={edit} onEdit={change} errors={error?.details ?? []} id={app.id} strict={strict} />
        {error && <Failure error={error} />}
        {isReviewing && wanted && (
          <div role="region" aria-label="Review changes" class="review">
            <h3>Review changes</h3>
            {isYaml ? <AppFileDifferences before={definition(base)} after={wanted} fallback={changes} /> : <Differences of={changes} />}
            {changes.length > 0 && <Planned wanted={{ ...wanted, id: app.id }} strict={strict} onError={fail} onPlan={setPlan} />}
          </div>
        )}
        <p><label><input type="checkbox" checked={strict} onChange={(event) => setStrict(event.currentTarget.checked)} /> Reject unknown or unsupported fields</label></p>
        <div class="row buttons">
          {deploy ? <Act class="primary" disabled={theirs.length > 0} onClick={() => deployAppFile({ body: deploy, strict, onDeployed: discard })}>Review and deploy…</Act>
            : isReviewing && changes.length > 0
            ? <Act class="primary" disabled={busy || theirs.length > 0 || expected === "rejected"} onClick={() => void save()}>{busy ? "Saving…" : held ? "Take over and save" : "Save"}</Act>
            : <Act class="primary" disabled={!wanted || changes.length === 0 || theirs.length > 0} onClick={() => setReviewing(true)}>Review {changes.length > 0 && !isYaml ? (changes.length === 1 ? "1 change" : `${changes.length} changes`) : "changes"}</Act>}
          <button type="button" disabled={!draft?.hasChanges} onClick={discard}>Undo changes</button>
        </div>
        <Cli line={isYaml ? `ekiden deploy ekiden.yaml${held ? " --force" : ""}` : cli.edit(app.id, held)} />
      </Card>
    </div>
  );
}
