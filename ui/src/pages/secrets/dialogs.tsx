// The dialogs that set, remove, attach and detach secrets.
import { useId, useState } from "preact/hooks";
import { appPath, ask, encodeId } from "../../api/client.ts";
import { ApiError } from "../../api/refusal.ts";
import { mutate, useResource } from "../../api/resource.ts";
import { session } from "../../api/session.ts";
import { type App, ids, touch } from "../../api/store.ts";
import type { AppSingle, Deployed, Secret, SecretList } from "../../api/types.ts";
import { Check, Choice, Field } from "../../kit/fields.tsx";
import { Loading } from "../../kit/loading.tsx";
import { Table } from "../../kit/table.tsx";
import { cli, word } from "../../lib/cli.ts";
import { clock, count } from "../../lib/format.ts";
import { absolute, pathError } from "../../lib/paths.ts";
import { type SecretUse, attachPatch, canUse, defaultTarget, detachPatch, secretUses } from "../../lib/secrets.ts";
import { Ask, Typed, close, open } from "../../parts/actions.tsx";
import { Dialog } from "../../parts/parts.tsx";

/** The server's limit for one value. */
const VALUE_BYTES_MAX = 64 * 1024;

const secretPath = (path: string): string => `/v3/secrets${encodeId(path)}`;

async function toBase64(file: File): Promise<string> {
  const bytes = await file.arrayBuffer().catch(() => Promise.reject(new ApiError(400, `Cannot read ${file.name}. Choose the file again.`)));
  return btoa(Array.from(new Uint8Array(bytes), (it) => String.fromCharCode(it)).join(""));
}

/** Creates a secret, or gives an existing one a new value. */
export const setSecret = (existing?: Secret): void => open(() => <SetSecret existing={existing} />);

function SetSecret({ existing }: { existing: Secret | undefined }) {
  const scope = session.value?.scope ?? "/";
  const [typed, setTyped] = useState(existing?.path ?? (scope === "/" ? "" : `${scope}/`));
  const [text, setText] = useState("");
  const [file, setFile] = useState<File>();
  const [source, setSource] = useState("line");
  const [restart, setRestart] = useState(true);
  const id = useId();
  const all = useResource<SecretList>("/v3/secrets").value?.secrets;
  const path = absolute(typed);
  const isTaken = !existing && all?.some((it) => it.path === path);
  const error = isTaken ? "This secret exists. Use Rotate to change its value." : pathError(path);
  const users = (all?.find((it) => it.path === existing?.path) ?? existing)?.users.map((it) => it.app) ?? [];
  const restarts = restart && users.length > 0;
  const isTooLarge = source === "file" && (file?.size ?? 0) > VALUE_BYTES_MAX;
  return (
    <Ask
      title={existing ? `Rotate ${path}` : path === "/" ? "New secret" : `Create secret ${path}`}
      verb={existing ? "Rotate" : "Create"}
      ready={all !== undefined && path !== "/" && !error && !isTooLarge && (source === "file" ? file !== undefined : text !== "")}
      line={(force) => `ekiden secret set ${path === "/" ? "PATH" : word(path)} --file FILE${restarts ? " --restart" : ""}${force ? " --force" : ""}`}
      run={async (force) => {
        const value = source === "file" && file ? { base64: await toBase64(file) } : { value: text };
        const saved = await mutate<Secret>("PUT", `${secretPath(path)}?force=${force}`, { ...value, restart: restarts });
        touch(...users);
        return saved.deploymentId;
      }}
    >
      <div class="stack">
        {!existing && <Field label="Path" value={typed} onValue={setTyped} placeholder="/pay/db-password" error={error} hint="Apps in the secret's group and its subgroups can use it." />}
        <Choice label="Enter as" value={source} options={[["line", "One line, hidden"], ["lines", "Several lines, visible"], ["file", "A file"]]} onValue={(it) => { setSource(it); setText(""); setFile(undefined); }} />
        <div class="field-label">
          <label for={id}>{source === "file" ? "File" : "Value"}</label>
          {source === "line" && (
            <input id={id} type="password" autocomplete="new-password" value={text} onInput={(event) => setText(event.currentTarget.value)} onPaste={(event) => {
              // A one-line input would silently drop the line breaks of a pasted key.
              const pasted = event.clipboardData?.getData("text") ?? "";
              if (!/\n./.test(pasted)) return;
              event.preventDefault();
              setSource("lines");
              setText(pasted);
            }} />
          )}
          {source === "lines" && <textarea id={id} class="fitted" rows={5} autocomplete="off" spellcheck={false} value={text} onInput={(event) => setText(event.currentTarget.value)} />}
          {source === "file" && <input id={id} type="file" onChange={(event) => setFile(event.currentTarget.files?.[0])} />}
          {isTooLarge ? <span class="wrong" role="alert">A secret can have at most 64 KiB.</span> : <span class="hint">No user can read the value after you save it.</span>}
        </div>
      </div>
      {users.length > 0 && (
        <>
          <Check label={`Restart ${users.length > 3 ? count(users.length, "app") : users.join(", ")} with the new value`} checked={restart} onChecked={setRestart} />
          {!restart && <p class="muted">The apps keep the old value until their next deployment or restart.</p>}
        </>
      )}
    </Ask>
  );
}

export const removeSecret = (path: string): void => open(() => <RemoveSecret path={path} />);

function RemoveSecret({ path }: { path: string }) {
  const [typed, setTyped] = useState("");
  return (
    <Ask title={`Remove secret ${path}`} verb="Remove" danger ready={typed === path} line={() => `ekiden secret rm ${word(path)}`} run={() => mutate<undefined>("DELETE", secretPath(path))}>
      <p>This removes the secret and all its versions. You cannot restore its value.</p>
      <Typed name={path} typed={typed} onTyped={setTyped} />
    </Ask>
  );
}

export const showVersions = (path: string): void => open(() => <SecretVersions path={path} />);

function SecretVersions({ path }: { path: string }) {
  const { value, error } = useResource<Secret>(secretPath(path));
  return (
    <Dialog title={`History of ${path}`} onClose={close}>
      {!value ? <Loading error={error} /> : (
        <Table label="Versions" rows={value.versions ?? []} keyOf={(it) => it.version} columns={[
          { title: "Set", cell: (it) => clock(it.version) },
          { title: "By", cell: (it) => it.by },
          { title: "Used by", cell: (it) => value.users.filter((user) => (user.outdated ?? value.version) === it.version).map((user) => user.app).join(", ") || "–" },
        ]} />
      )}
    </Dialog>
  );
}

/** Patches the app's current definition. The request fails if the definition changes in between. */
async function patchApp(id: string, patch: (app: App) => object, comment: string, force: boolean): Promise<string> {
  const { app } = await ask<AppSingle>("GET", appPath(id));
  const deployed = await mutate<Deployed>("POST", "/v3/deploy", { apps: [{ id, version: app.version, set: patch(app) }], comment, force });
  touch(id);
  return deployed.id;
}

/** Gives a secret to an app. The user chooses whichever of the two is not given. */
export const attachSecret = (given: { app?: string; secret?: string }): void => open(() => <Attach given={given} />);

function Attach({ given }: { given: { app?: string; secret?: string } }) {
  const { value, error } = useResource<SecretList>("/v3/secrets");
  const [chosen, choose] = useState("");
  const [kind, setKind] = useState<"env" | "file">("env");
  const [typed, setTyped] = useState<string>();
  const choices = given.app ? (value?.secrets ?? []).map((it) => it.path).filter((it) => canUse(given.app!, it)) : ids.value.filter((it) => canUse(it, given.secret!));
  const other = chosen || (choices.length === 1 ? choices[0]! : "");
  const [id, secret] = [given.app ?? other, given.secret ?? other];
  const app = useResource<AppSingle>(id ? appPath(id) : undefined).value?.app;
  const target = typed ?? (secret && defaultTarget(secret, kind));
  const taken = app && secretUses(app).find((it) => it.kind === kind && it.target === target);
  const hint = kind === "file" ? "The file is kept in memory." : typeof app?.env?.[target] === "string" ? "This replaces the variable's current value." : "Users with access to the node's Docker daemon can read variables.";
  return (
    <Ask
      title={id && secret ? `Attach ${secret} to ${id}` : "Attach a secret"}
      verb="Attach"
      ready={app !== undefined && secret !== "" && target !== "" && !taken}
      line={(force) => cli.edit(id || "APP", force)}
      run={(force) => patchApp(id, (it) => attachPatch(it, secret, kind, target), `attach secret ${secret}`, force)}
    >
      {!value ? <Loading error={error} />
      : choices.length === 0 ? <p>{given.app ? "No secret is available to this app. Create one in its group or a parent group first." : "No app is in this secret's group."}</p>
      : (
        <div class="stack">
          <Choice label={given.app ? "Secret" : "App"} value={other} onValue={choose} options={[["", "Choose…"], ...choices.map((it) => [it, it] as const)]} />
          <Choice label="Provide as" value={kind} options={[["env", "Environment variable"], ["file", "File"]]} onValue={(it) => { setKind(it === "file" ? it : "env"); setTyped(undefined); }} />
          <Field label={kind === "env" ? "Variable name" : "File path"} value={target} onValue={setTyped} hint={hint} error={taken && `${target} already comes from ${taken.source}.`} />
          <p class="muted">The app's instances are replaced in a rolling update.</p>
        </div>
      )}
    </Ask>
  );
}

export const detachSecret = (id: string, use: SecretUse): void => open(() => (
  <Ask title={`Detach ${use.source} from ${id}`} verb="Detach" danger line={(force) => cli.edit(id, force)} run={(force) => patchApp(id, (it) => detachPatch(it, use), `detach secret ${use.source}`, force)}>
    <p>The app's instances are replaced with ones that do not have <code>{use.target}</code>. The secret itself is kept.</p>
  </Ask>
));
