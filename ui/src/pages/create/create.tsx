// A new app: by a form, as JSON (of Marathon too), or of a `docker run` line.
import { useState } from "preact/hooks";
import { ask } from "../../api/client.ts";
import { ApiError } from "../../api/refusal.ts";
import { may } from "../../api/session.ts";
import { touch } from "../../api/store.ts";
import type { AppInfo, ErrorDetail } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { differences } from "../../lib/diff.ts";
import { convert } from "../../lib/docker.ts";
import { type Edit, NEW_APP, discardDraft, drafts, keepDraft } from "../../lib/drafts.ts";
import { Editor, evaluate, parse, parseYaml, print, useDraftCleanup } from "../../parts/editor.tsx";
import { Failure, done } from "../../parts/actions.tsx";
import { Card, Cli, Dialog, Empty, Heading } from "../../parts/parts.tsx";
import { Planned } from "../../parts/plan.tsx";
import { appHref, go, parameter } from "../../shell/router.ts";

/** What a form begins with: small, and found by others. */
const BLANK = {
  id: "/",
  instances: 1,
  cpus: 0.1,
  mem: 128,
  container: { type: "DOCKER", docker: { image: "" }, portMappings: [{ containerPort: 8080, hostPort: 0, protocol: "tcp", name: "http" }] },
  networks: [{ mode: "container/bridge" }],
};

const BLANK_JOB = { ...BLANK, container: { type: "DOCKER", docker: { image: "" } }, labels: { EKIDEN_JOB: "true" } };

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
  const { wanted, text } = evaluate(edit);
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
          {notes.length > 0 && <div class="notice warn"><ul class="plain">{notes.map((it) => <li key={it}>{it}</li>)}</ul></div>}
          <Editor edit={edit} onEdit={change} errors={errors} isNew />
          {error && <Failure error={error} />}
          {isReviewing && wanted && (
            <div role="region" aria-label="Preview" class="review">
              <h3>Preview</h3>
              <Planned wanted={wanted} strict={strict} onError={fail} />
            </div>
          )}
          <p><label><input type="checkbox" checked={strict} onChange={(event) => setStrict(event.currentTarget.checked)} /> Reject unknown or unsupported fields</label></p>
          <div class="row buttons">
            <button type="submit" class="primary" disabled={busy || !wanted}>{busy ? "Creating…" : `Create${typeof id === "string" && id.length > 1 ? ` ${id}` : ""}`}</button>
            <button type="button" disabled={!wanted || isReviewing} onClick={() => setReviewing(true)}>Preview</button>
            <button type="button" disabled={!draft?.hasChanges} onClick={() => (discardDraft(NEW_APP), setNotes([]), setError(undefined), setReviewing(false))}>Discard changes</button>
          </div>
          <Cli line={cli.create()} />
        </Card>
      </form>
      {isPasting && <Paste replacesEdits={draft?.hasChanges ?? false} onClose={() => setPasting(false)} onApp={(json, told) => (change({ json, typed: {}, isForm: true }), setNotes(told), setPasting(false))} />}
    </>
  );
}

/** Reads what was copied elsewhere. */
function Paste({ replacesEdits, onClose, onApp }: { replacesEdits: boolean; onClose: () => void; onApp: (text: string, notes: string[]) => void }) {
  const [text, setText] = useState("");
  const [wrong, setWrong] = useState("");
  const take = (event: Event): void => {
    event.preventDefault();
    try {
      if (/^\s*[[{]/.test(text)) {
        const given = parse(text);
        // Where it is not JSON the editor says where.
        const app = given && typeof given.app === "object" && given.app !== null ? given.app : given;
        onApp(app ? print(app) : text, []);
      } else if (!/^\s*(\$\s*)?(sudo\s+)?docker\s/.test(text) && parseYaml(text)) {
        const app = parseYaml(text)!;
        if ("services" in app) throw new Error("This is a Compose file. Convert it to an app file with the CLI: ekiden init --from compose.yaml");
        if ("apps" in app || "image" in app) throw new Error("This is an app file, which only the CLI can read. Deploy it with: ekiden deploy FILE");
        onApp(print(app), []);
      } else {
        const { app, notes } = convert(text);
        onApp(print(app), notes);
      }
    } catch (error) {
      setWrong((error as Error).message);
    }
  };
  return (
    <Dialog title="Paste a definition" onClose={onClose} wide>
      <form onSubmit={(event) => take(event)}>
        <label class="field-label" for="pasted"><span>An app as YAML or JSON, from Marathon or <code>ekiden app show -o json</code>, or a command such as <code class="nowrap">docker run -p 80:8080 web:1</code></span></label>
        <textarea id="pasted" class="prose" rows={8} autofocus spellcheck={false} value={text} aria-invalid={wrong !== ""} onInput={(event) => setText(event.currentTarget.value)} />
        {replacesEdits && <p class="caution">This replaces everything that you have entered for the new app.</p>}
        {wrong && <p class="wrong" role="alert">{wrong}</p>}
        <div class="row buttons">
          <button type="submit" class="primary" disabled={text.trim() === ""}>Import</button>
          <button type="button" onClick={onClose}>Cancel</button>
        </div>
      </form>
    </Dialog>
  );
}
