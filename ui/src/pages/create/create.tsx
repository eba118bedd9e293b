// A new app: by a form, as JSON (of Marathon too), or of a `docker run` line.
import { useState } from "preact/hooks";
import { ask } from "../../api/client.ts";
import { importCompose } from "../../api/conversions.ts";
import { ApiError } from "../../api/refusal.ts";
import { may } from "../../api/session.ts";
import { touch } from "../../api/store.ts";
import type { AppInfo, ErrorDetail } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { differences, isObject } from "../../lib/diff.ts";
import { convert } from "../../lib/docker.ts";
import { type Edit, NEW_APP, discardDraft, drafts, keepDraft } from "../../lib/drafts.ts";
import { readYaml } from "../../lib/yaml.ts";
import { deployAppFile } from "../../parts/deploy.tsx";
import { Editor, evaluate, modeOf, parse, print, useDraftCleanup } from "../../parts/editor.tsx";
import { Failure, Message, done } from "../../parts/actions.tsx";
import { Card, Cli, Dialog, Empty, Heading } from "../../parts/parts.tsx";
import { Planned } from "../../parts/plan.tsx";
import { appHref, go, href, parameter } from "../../shell/router.ts";
import { settingLabels } from "../../lib/settings.ts";

/** What a form begins with: small, and found by others. */
const BLANK = {
  id: "/",
  instances: 1,
  cpus: 0.1,
  mem: 128,
  container: { type: "DOCKER", docker: { image: "" }, portMappings: [{ containerPort: 8080, hostPort: 0, protocol: "tcp", name: "http" }] },
  networks: [{ mode: "container/bridge" }],
};

const BLANK_JOB = { ...BLANK, container: { type: "DOCKER", docker: { image: "" } }, labels: settingLabels({ job: "true" }) };

/** Only a valid definition has a short form, so an app file starts with examples for the required fields. */
function withExamples(edit: Edit): Edit {
  const texts = modeOf(edit) === "YAML" && edit.yaml === undefined ? evaluate(edit).form?.texts : undefined;
  const examples = { ...((texts?.id === "" || texts?.id === "/") && { id: "/my-project/my-app" }), ...(texts?.image === "" && { image: "my-image:1" }) };
  return { ...edit, typed: { ...edit.typed, ...examples } };
}

export function CreatePage() {
  const isJob = parameter("kind") === "job";
  const blank = isJob ? BLANK_JOB : BLANK;
  const draft = drafts.value.get(NEW_APP);
  const edit = draft?.edit ?? { json: print(blank), typed: {}, isForm: true };
  useDraftCleanup(NEW_APP);
  const [notes, setNotes] = useState<string[]>([]);
  const [strict, setStrict] = useState(true);
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState<ApiError>();
  const [isPasting, setPasting] = useState(false);
  const [isReviewing, setReviewing] = useState(false);
  const { wanted, text, deploy } = evaluate(edit);
  const id = wanted?.id;
  const change = (next: Edit): void => {
    const { wanted: after, text: textAfter } = evaluate(next);
    keepDraft(NEW_APP, { edit: next, hasChanges: !after || differences(blank, after).length > 0 });
    if (after && textAfter === text) return;
    setError(undefined);
    setReviewing(false);
  };
  const fail = (why: ApiError): void => {
    setError(why);
    setReviewing(false);
  };
  const create = async (event: Event): Promise<void> => {
    event.preventDefault();
    if (busy || !wanted) return;
    if (deploy) return deployAppFile({ body: deploy, strict, onDeployed: (deployment) => (discardDraft(NEW_APP), go(href(`/deployment/${deployment}`))) });
    setBusy(true);
    setError(undefined);
    try {
      const made = await ask<AppInfo>("POST", `/v2/apps?strict=${strict}`, text);
      touch(made.id);
      done(`Create ${made.id}`, made.deployments[0]?.id);
      go(appHref(made.id));
      discardDraft(NEW_APP);
    } catch (caught) {
      if (!(caught instanceof ApiError)) throw caught;
      fail(caught);
    }
    setBusy(false);
  };
  const errors: ErrorDetail[] = error?.details ?? [];
  if (!may("deployer")) return <><Heading title="New app" /><Empty>Creating an app requires the deployer role.</Empty></>;
  return (
    <>
      <Heading title={isJob ? "New job" : "New app"}>
        <button type="button" onClick={() => setPasting(true)}>Paste a definition…</button>
      </Heading>
      <form onSubmit={(event) => void create(event)} noValidate class="col">
        <Card title="Definition">
          {notes.length > 0 && <div class="notice warn"><ul class="plain">{notes.map((it) => <li key={it}><Message text={it} /></li>)}</ul></div>}
          <Editor edit={edit} onEdit={(next) => change(withExamples(next))} errors={errors} strict={strict} />
          {error && <Failure error={error} />}
          {isReviewing && wanted && (
            <div role="region" aria-label="Preview" class="review">
              <h3>Preview</h3>
              <Planned wanted={wanted} strict={strict} onError={fail} />
            </div>
          )}
          <p><label><input type="checkbox" checked={strict} onChange={(event) => setStrict(event.currentTarget.checked)} /> Reject unknown or unsupported fields</label></p>
          <div class="row buttons">
            <button type="submit" class="primary" disabled={busy || !wanted}>{busy ? "Creating…" : deploy ? "Review and deploy…" : `Create${typeof id === "string" && id.length > 1 ? ` ${id}` : ""}`}</button>
            {!deploy && <button type="button" disabled={!wanted || isReviewing} onClick={() => setReviewing(true)}>Preview</button>}
            <button type="button" disabled={!draft?.hasChanges} onClick={() => (discardDraft(NEW_APP), setNotes([]), setError(undefined), setReviewing(false))}>Discard changes</button>
          </div>
          <Cli line={modeOf(edit) === "YAML" ? "ekiden deploy ekiden.yaml" : cli.create()} />
        </Card>
      </form>
      {isPasting && <Paste replacesEdits={draft?.hasChanges ?? false} onClose={() => setPasting(false)} onApp={(pasted, told) => (change({ json: print(blank), typed: {}, isForm: pasted.yaml === undefined, ...pasted }), setNotes(told), setPasting(false))} />}
    </>
  );
}

/** Reads what was copied elsewhere. */
function Paste({ replacesEdits, onClose, onApp }: { replacesEdits: boolean; onClose: () => void; onApp: (pasted: { json?: string; yaml?: string }, notes: string[]) => void }) {
  const [text, setText] = useState("");
  const [wrong, setWrong] = useState("");
  const take = async (event: Event): Promise<void> => {
    event.preventDefault();
    const read = readYaml(text);
    const fields = isObject(read) ? read : {};
    try {
      if (/^\s*(\$\s*)?(sudo\s+)?docker\s/.test(text)) {
        const { app, notes } = convert(text);
        onApp({ json: print(app) }, notes);
      } else if ("services" in fields ? !("apps" in fields) : read === undefined && /^services:/m.test(text)) {
        const { text: yaml, errors, warnings, secrets } = await importCompose(text);
        if (yaml === undefined) throw new Error(errors.map((it) => (it.line > 0 ? `Line ${it.line}: ${it.message}` : it.message)).join("\n"));
        onApp({ yaml }, [...(secrets.length > 0 ? [`Create these secrets before you deploy: ${secrets.join(", ")}`] : []), ...warnings.map((it) => it.message)]);
      } else if (/^\s*\{/.test(text) && !("apps" in fields || "image" in fields)) {
        const given = parse(text);
        // Where it is not JSON the editor says where.
        const app = given && typeof given.app === "object" && given.app !== null ? given.app : given;
        onApp({ json: app ? print(app) : text }, []);
      } else {
        onApp({ yaml: text }, []);
      }
    } catch (error) {
      setWrong((error as Error).message);
    }
  };
  return (
    <Dialog title="Paste a definition" onClose={onClose} wide>
      <form onSubmit={(event) => void take(event)}>
        <label class="field-label" for="pasted"><span>An app file, a Compose file, a Marathon definition or a command such as <code class="nowrap">docker run -p 80:8080 web:1</code></span></label>
        <textarea id="pasted" class="prose" rows={8} autofocus spellcheck={false} value={text} aria-invalid={wrong !== ""} onInput={(event) => setText(event.currentTarget.value)} />
        {replacesEdits && <p class="caution">This replaces everything that you have entered for the new app.</p>}
        {wrong && <p class="wrong verbatim" role="alert"><Message text={wrong} /></p>}
        <div class="row buttons">
          <button type="submit" class="primary" disabled={text.trim() === ""}>Import</button>
          <button type="button" onClick={onClose}>Cancel</button>
        </div>
      </form>
    </Dialog>
  );
}
