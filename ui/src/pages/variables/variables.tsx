// Shows and edits an app's environment variables and secrets. Edits are collected, and saved together after a review.
import { useRef, useState } from "preact/hooks";
import { useResource } from "../../api/resource.ts";
import { may } from "../../api/session.ts";
import type { App } from "../../api/store.ts";
import type { Secret, SecretList } from "../../api/types.ts";
import { Icon } from "../../kit/icon.tsx";
import { keepVariableEdits, variableEdits } from "../../lib/drafts.ts";
import { count } from "../../lib/format.ts";
import { secretUses } from "../../lib/secrets.ts";
import { type Variable, type VariableEdit, canBeSecret, variables, withEdits } from "../../lib/variables.ts";
import { Act, Card, Chip } from "../../parts/parts.tsx";
import { href } from "../../shell/router.ts";
import { attachSecret, detachSecret, setSecret } from "../secrets/dialogs.tsx";
import { pasteVariables, reviewVariables } from "./dialogs.tsx";
import { VariableForm } from "./form.tsx";

/** Further variables are shown on request. */
const SHOWN_MAX = 16;

const CHANGE_TONES = { added: "ok", changed: "info", removed: "bad" } as const;

export function Variables({ app }: { app: App }) {
  const uses = secretUses(app);
  const secrets = useResource<SecretList>(uses.length > 0 ? "/v3/secrets" : undefined).value?.secrets;
  const secretAt = (path: string | undefined): Secret | undefined => secrets?.find((it) => it.path === path);
  const edits = withEdits(app, variableEdits.value.get(app.id) ?? new Map(), []);
  const all = variables(app, edits);
  const mounts = uses.filter((it) => it.kind !== "env");
  /** The name of the variable whose form is open; empty for a new one. */
  const [editing, setEditing] = useState<string>();
  const [showsAll, setShowsAll] = useState(false);
  const shown = all.filter((it, n) => showsAll || n < SHOWN_MAX || it.change || it.isSecret);
  const box = useRef<HTMLDivElement>(null);
  /** Moves the focus to a variable's row, because the control that had it is about to disappear. */
  const focus = (name: string): void => void requestAnimationFrame(() => {
    if (document.activeElement === document.body) (box.current?.querySelector<HTMLElement>(`[data-name="${CSS.escape(name)}"] button:is([title=Edit], :only-child)`) ?? box.current?.querySelector<HTMLElement>(".add"))?.focus();
  });
  const stage = (more: [string, VariableEdit][]): void => keepVariableEdits(app.id, withEdits(app, edits, more));
  const change = (name: string, edit: VariableEdit | undefined): void => {
    if (edit === undefined) keepVariableEdits(app.id, new Map([...edits].filter(([it]) => it !== name)));
    else stage([[name, edit]]);
    focus(name);
  };
  const form = (it?: Variable) => (
    <li key={it?.name ?? ""}>
      <VariableForm of={it} all={all} onDone={(name, edit) => { setEditing(undefined); change(name, edit); }} onCancel={() => { setEditing(undefined); focus(it?.name ?? ""); }} />
    </li>
  );
  return (
    <Card title="Variables and secrets">
      <div ref={box}>
        {all.length + mounts.length === 0 && editing === undefined ? <p class="muted">This app has no environment variables or secrets.</p> : (
          <ul class="variables">
            {shown.map((it) => (editing === it.name ? form(it) : (
              <li key={it.name} data-name={it.name} class={it.change}>
                <span class="name"><code><Wrapped text={it.name} /></code>{it.change && <> <Chip tone={CHANGE_TONES[it.change]} icon="edit">{it.change}</Chip></>}</span>
                {it.source ? <Source app={app.id} path={it.source} secret={secretAt(it.source)} />
                : it.isSecret ? <span class="value muted"><Icon name="lock" /> new secret</span>
                : <code class="value verbatim">{it.value ? <Wrapped text={it.value} /> : "(empty)"}</code>}
                <RowActions of={it} secret={secretAt(it.source)} onEdit={() => setEditing(it.name)} onChange={(edit) => change(it.name, edit)} />
              </li>
            )))}
            {mounts.map((use) => (
              <li key={use.kind + use.target}>
                <span class="name"><code>{use.target}</code></span>
                <Source app={app.id} path={use.source} secret={secretAt(use.source)} />
                <span class="actions">
                  <Rotate secret={secretAt(use.source)} />
                  <Act class="small square quiet" title="Detach" aria-label={`Detach ${use.target}`} onClick={() => detachSecret(app.id, use)}><Icon name="remove" /></Act>
                </span>
              </li>
            ))}
            {editing === "" && form()}
          </ul>
        )}
        <div class="row variable-tools">
          <Act class="small add" onClick={() => setEditing("")}><Icon name="add" />Add variable</Act>
          <Act class="small" onClick={() => pasteVariables(all, stage)}><Icon name="paste" />Paste .env</Act>
          <Act class="small" onClick={() => attachSecret({ app: app.id })}><Icon name="secrets" />Attach a secret</Act>
          {shown.length < all.length && <button type="button" class="small quiet end" onClick={() => setShowsAll(true)}>Show all {all.length}</button>}
        </div>
        {edits.size > 0 && may("deployer") && (
          <div class="row pending">
            <span role="status">{count(edits.size, "unsaved change")}{editing !== undefined && ", and one being edited"}</span>
            <button type="button" class="end" onClick={() => { keepVariableEdits(app.id, new Map()); focus(""); }}>Discard</button>
            <button type="button" class="primary" disabled={editing !== undefined} onClick={() => reviewVariables(app, edits)}>Review and save…</button>
          </div>
        )}
      </div>
    </Card>
  );
}

/** Lets a line break after a separator instead of within a word. */
const Wrapped = ({ text }: { text: string }) => <>{text.split(/(?<=[_,;@&])/).flatMap((it, n) => (n > 0 ? [<wbr key={n} />, it] : it))}</>;

const Source = ({ app, path, secret }: { app: string; path: string; secret: Secret | undefined }) => (
  <span class="value">
    <span class="muted"><Icon name="lock" /><span class="vh">secret</span></span> <a href={href("/secrets", { filter: path })}>{path}</a>
    {secret?.users.some((it) => it.app === app && it.outdated) && <> <Chip tone="warn">Outdated value: restart to apply</Chip></>}
  </span>
);

const Rotate = ({ secret }: { secret: Secret | undefined }) =>
  secret ? <Act class="small quiet" aria-label={`Rotate ${secret.path}`} onClick={() => setSecret(secret)}>Rotate</Act> : null;

/** `onChange` gets `undefined` to undo the variable's edit. */
function RowActions({ of: { name, value, isSecret, change }, secret, onEdit, onChange }: {
  of: Variable; secret: Secret | undefined; onEdit: () => void; onChange: (edit: VariableEdit | undefined) => void;
}) {
  const button = (title: string, icon: "edit" | "lock" | "remove" | "undo", label: string, run: () => void) => (
    <Act class="small square quiet" title={title} aria-label={label} onClick={run}><Icon name={icon} /></Act>
  );
  return (
    <span class="actions">
      {change !== "removed" && !isSecret && value !== undefined && canBeSecret(value) && button("Make secret", "lock", `Make ${name} a secret`, () => onChange({ value, isSecret: true }))}
      {change !== "removed" && (value === undefined ? <Rotate secret={secret} /> : button("Edit", "edit", `Edit ${name}`, onEdit))}
      {change ? button("Undo", "undo", `Undo the change to ${name}`, () => onChange(undefined)) : button("Remove", "remove", `Remove ${name}`, () => onChange(null))}
    </span>
  );
}
