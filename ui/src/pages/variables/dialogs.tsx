// The dialogs that paste variables, and that review and save the edits.
import { useId, useState } from "preact/hooks";
import { ask, encodeId } from "../../api/client.ts";
import { ApiError } from "../../api/refusal.ts";
import { mutate, useResource } from "../../api/resource.ts";
import { type App, app as watchedApp, touch } from "../../api/store.ts";
import type { Deployed, SecretList } from "../../api/types.ts";
import { Choice } from "../../kit/fields.tsx";
import { type ParsedPairs, parsePairs } from "../../lib/dotenv.ts";
import { keepVariableEdits } from "../../lib/drafts.ts";
import { count } from "../../lib/format.ts";
import {
  type NewSecret, type SecretChoice, type Variable, type VariableEdit, type VariableEdits, configCommands, newSecrets, pastedEdits, variablesPatch, withStandIns,
} from "../../lib/variables.ts";
import { Ask, close, open } from "../../parts/actions.tsx";
import { PlanSummary, useReview } from "../../parts/deploy.tsx";
import { Dialog } from "../../parts/parts.tsx";

type Stage = (edits: [string, VariableEdit][]) => void;

export const pasteVariables = (current: Variable[], stage: Stage): void => open(() => <Paste current={current} stage={stage} />);

function read(text: string): ParsedPairs & { error?: string } {
  try {
    return parsePairs(text);
  } catch (error) {
    return { pairs: [], warnings: [], error: (error as Error).message };
  }
}

function Paste({ current, stage }: { current: Variable[]; stage: Stage }) {
  const id = useId();
  const [text, setText] = useState("");
  const [choice, choose] = useState<SecretChoice>("all");
  const { pairs, warnings, error } = read(text);
  const edits = pastedEdits(current, pairs, choice);
  const secrets = edits.filter(([, it]) => it?.isSecret).map(([name]) => name);
  const replaced = pairs.map(([name]) => name).filter((name) => current.some((it) => it.name === name));
  const submit = (event: Event): void => {
    event.preventDefault();
    stage(edits);
    close();
  };
  return (
    <Dialog title="Paste a .env file" onClose={close}>
      <form onSubmit={submit}>
        <label class="field-label" for={id}>Variables</label>
        <textarea
          id={id} autofocus autocomplete="off" autocapitalize="off" spellcheck={false} placeholder={"LOG_LEVEL=info\nGREETING=\"Hello, world\""} value={text}
          aria-invalid={!!error} aria-describedby={`${id}-findings`} onInput={(event) => setText(event.currentTarget.value)}
        />
        <ul class="findings" id={`${id}-findings`} aria-live="polite">
          {error && <li class="wrong">{error}</li>}
          {warnings.map((it) => <li key={it} class="caution">{it}</li>)}
          {replaced.length > 0 && <li class="hint">Replaces {replaced.join(", ")}.</li>}
        </ul>
        <div class="stack">
          <Choice
            label="Store as secrets" value={choice} onValue={(it) => choose(it as SecretChoice)} hint={secrets.length > 0 ? `Secrets: ${secrets.join(", ")}.` : undefined}
            options={[["all", "All values"], ["confidential", "Values that look confidential"], ["none", "Only variables that are secrets now"]]}
          />
        </div>
        <div class="row buttons footer">
          <button type="submit" class="primary" disabled={pairs.length === 0}>Add {pairs.length > 0 ? count(pairs.length, "variable") : "variables"}</button>
          <button type="button" onClick={close}>Cancel</button>
        </div>
      </form>
    </Dialog>
  );
}

const secretPath = (path: string): string => `/v3/secrets${encodeId(path)}`;

/** Creates the secrets and then deploys. If either step fails, the secrets are removed again. */
async function deployWithSecrets(secrets: NewSecret[], body: object): Promise<string> {
  const existing = (await ask<SecretList>("GET", "/v3/secrets")).secrets;
  const taken = secrets.find((it) => existing.some(({ path }) => path === it.path));
  if (taken) throw new ApiError(409, `The secret ${taken.path} was created in the meantime. Review the changes again.`);
  const created: string[] = [];
  try {
    for (const { path, value } of secrets) {
      await ask("PUT", secretPath(path), { value });
      created.push(path);
    }
    return (await mutate<Deployed>("POST", "/v3/deploy", body)).id;
  } catch (error) {
    // Without a response, the deployment may still start and need them.
    if (error instanceof ApiError && !error.isUnclear) await Promise.allSettled(created.map((path) => mutate("DELETE", secretPath(path))));
    throw error;
  }
}

export const reviewVariables = (app: App, edits: VariableEdits): void => open(() => <Review opened={app} edits={edits} />);

function Review({ opened, edits }: { opened: App; edits: VariableEdits }) {
  const app = watchedApp(opened.id) ?? opened;
  const hasSecrets = [...edits.values()].some((it) => it?.isSecret);
  const listed = useResource<SecretList>(hasSecrets ? "/v3/secrets" : undefined);
  // While saving, the list gains the new secrets, which must not get other paths.
  const [saving, setSaving] = useState<NewSecret[]>();
  const secrets = saving ?? newSecrets(app, edits, listed.value?.secrets.map((it) => it.path) ?? []);
  const request = (set: object) => ({ apps: [{ id: app.id, version: app.version, set }] });
  const review = useReview(hasSecrets && !listed.value ? undefined : request(variablesPatch(app, withStandIns(edits, secrets), [])), false);
  const exposed = secrets.map((it) => it.name).filter((name) => typeof app.env?.[name] === "string");
  const save = async (force: boolean): Promise<string> => {
    const options = { force, comment: "change variables" };
    setSaving(secrets);
    try {
      const deployment = hasSecrets ? await deployWithSecrets(secrets, { ...request(variablesPatch(app, edits, secrets)), ...options }) : await review.deploy(options);
      keepVariableEdits(app.id, new Map());
      return deployment;
    } finally {
      touch(app.id);
      setSaving(undefined);
    }
  };
  return (
    <Ask title={`Change the variables of ${app.id}`} verb="Save" ready={review.canDeploy} takesOver={review.takesOver} line={(force) => configCommands(app.id, edits, force)} run={save}>
      <PlanSummary of={{ ...review, error: review.error ?? listed.error }} />
      <p class="muted">{hasSecrets && "No user can read a secret after you save it. "}If you deploy this app from a file, change the file too, or the next deploy undoes this.</p>
      {exposed.length > 0 && <div class="hit"><p>Earlier versions of the app still show the old value of {exposed.join(", ")}. If that value is confidential, replace it with a new one.</p></div>}
    </Ask>
  );
}
