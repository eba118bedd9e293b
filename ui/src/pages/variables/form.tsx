// The form for one variable, which replaces its row.
import { useId, useLayoutEffect, useRef, useState } from "preact/hooks";
import { Field } from "../../kit/fields.tsx";
import { type Variable, type VariableEdit, canBeSecret, nameError } from "../../lib/variables.ts";

/** The value's field grows to this many lines. */
const ROWS_MAX = 8;

interface Props {
  /** Absent for a new variable. */
  of: Variable | undefined;
  all: Variable[];
  onDone: (name: string, edit: VariableEdit) => void;
  onCancel: () => void;
}

export function VariableForm({ of, all, onDone, onCancel }: Props) {
  const id = useId();
  const form = useRef<HTMLFormElement>(null);
  const [name, setName] = useState(of?.name ?? "");
  const [value, setValue] = useState(of?.value ?? "");
  const [isSecret, setSecret] = useState(of?.isSecret ?? false);
  useLayoutEffect(() => form.current?.querySelector<HTMLElement>("input, textarea")?.focus(), []);
  const error = of ? undefined : nameError(name, all);
  const isReady = name !== "" && !error && (!isSecret || canBeSecret(value));
  const submit = (event: Event): void => {
    event.preventDefault();
    if (isReady) onDone(name, { value, isSecret });
  };
  return (
    <form ref={form} class="variable-form" aria-label={of ? `Edit ${of.name}` : "New variable"} onSubmit={submit} onKeyDown={(event) => event.key === "Escape" && onCancel()}>
      {of ? <code class="name">{of.name}</code> : <Field label="Name" value={name} onValue={setName} placeholder="LOG_LEVEL" error={error} />}
      <div class="field-label">
        <label for={id} class={of ? "vh" : ""}>Value</label>
        <textarea
          id={id} class="fitted" rows={Math.min(ROWS_MAX, value.split("\n").length)} autocomplete="off" autocapitalize="off" spellcheck={false} value={value} aria-describedby={`${id}-hint`}
          onInput={(event) => setValue(event.currentTarget.value)} onKeyDown={(event) => event.key === "Enter" && !event.shiftKey && !event.isComposing && submit(event)}
        />
        {isSecret && value !== "" && !canBeSecret(value)
          ? <span id={`${id}-hint`} class="wrong">A secret cannot refer to a service or to another secret.</span>
          : <span id={`${id}-hint`} class="hint">Shift+Enter starts a new line.</span>}
      </div>
      <div class="row">
        <label><input type="checkbox" checked={isSecret} onChange={(event) => setSecret(event.currentTarget.checked)} />Store as a secret</label>
        <button type="button" class="small end" onClick={onCancel}>Cancel</button>
        <button type="submit" class="small primary" disabled={!isReady}>{of ? "Change" : "Add"}</button>
      </div>
    </form>
  );
}
