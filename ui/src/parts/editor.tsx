// Edits an app definition as a form or as JSON.
import { useEffect, useId, useRef } from "preact/hooks";
import type { ErrorDetail } from "../api/types.ts";
import { type Json, isObject } from "../lib/diff.ts";
import { type Edit, discardDraft, drafts } from "../lib/drafts.ts";
import { type Definition, type FormResult, applyForm } from "../lib/form.ts";
import { place, position, read } from "../lib/json.ts";
import { Form } from "./form.tsx";

export const print = (it: unknown): string => JSON.stringify(it, null, 2);

/** A text's definition, if it is one. */
export function parse(text: string): Definition | undefined {
  const found = read(text);
  return found.ok && isObject(found.value as Json) ? (found.value as Definition) : undefined;
}

export interface Evaluated {
  /** Absent if the JSON is invalid. */
  form: FormResult | undefined;
  /** The definition to send. Absent if the JSON or a form field is invalid. */
  wanted: Definition | undefined;
  /** The definition as JSON, with the form's edits. */
  text: string;
}

export function evaluate({ json, typed }: Edit): Evaluated {
  const original = parse(json);
  const form = original && applyForm(original, typed);
  return {
    form,
    wanted: form && Object.keys(form.errors).length === 0 ? form.definition : undefined,
    text: form && form.definition !== original ? print(form.definition) : json,
  };
}

/** Discards a draft without changes when its editor closes, so that the editor next opens with current data. */
export function useDraftCleanup(key: string): void {
  useEffect(() => () => {
    if (drafts.peek().get(key)?.hasChanges === false) discardDraft(key);
  }, [key]);
}

export function Editor({ edit, onEdit, errors, isNew }: { edit: Edit; onEdit: (edit: Edit) => void; errors: ErrorDetail[]; isNew: boolean }) {
  const { form, wanted, text } = evaluate(edit);
  const isForm = edit.isForm && form !== undefined;
  // The other view could not show the invalid input, which would be lost.
  const isInvalid = wanted === undefined;
  return (
    <div class="col">
      <div class="row">
        <span class="seg" role="group" aria-label="Editor mode">
          <button type="button" aria-pressed={isForm} disabled={isInvalid && !isForm} onClick={() => onEdit({ ...edit, isForm: true })}>Form</button>
          <button type="button" aria-pressed={!isForm} disabled={isInvalid && isForm} onClick={() => onEdit({ ...edit, isForm: false })}>JSON</button>
        </span>
        <span class="muted">{isInvalid ? "Fix the errors below to continue." : isForm ? "Common fields only. Use JSON for the rest." : "All fields, in Marathon's format."}</span>
      </div>
      {isForm
        ? <Form form={form} original={applyForm(parse(edit.json)!, {})} serverErrors={errors} isNew={isNew} onType={(name, it) => onEdit({ ...edit, typed: { ...edit.typed, [name]: it } })} />
        : <Text text={text} onText={(json) => onEdit({ json, typed: {}, isForm: false })} errors={errors} />}
    </div>
  );
}

function Text({ text, onText, errors }: { text: string; onText: (text: string) => void; errors: ErrorDetail[] }) {
  const area = useRef<HTMLTextAreaElement>(null);
  const id = useId();
  const found = read(text);
  const show = (from: number, to: number): void => {
    const it = area.current;
    if (!it) return;
    it.focus();
    it.setSelectionRange(from, to);
    // To its line: browsers scroll to what is selected only where it was typed.
    const lines = text.slice(0, from).split("\n").length;
    it.scrollTop = Math.max(0, (lines - 4) * (it.scrollHeight / text.split("\n").length));
  };
  const wrong = !found.ok
    ? [{ path: "", why: found.why, range: [found.at, found.at + 1] as [number, number] }]
    : !isObject(found.value as Json) ? [{ path: "", why: "expected a JSON object that defines one app", range: place(found.places, "/") }]
    : errors.map((it) => ({ path: it.path, why: it.errors.join("; "), range: place(found.places, it.path) }));
  return (
    <div>
      <label class="field-label" for={id}>Definition</label>
      <textarea
        id={id} ref={area} class="tall" spellcheck={false} autocomplete="off" autocapitalize="off" value={text}
        aria-invalid={wrong.length > 0} aria-describedby={`${id}-wrong`} onInput={(event) => onText(event.currentTarget.value)}
      />
      <ul class="plain" id={`${id}-wrong`} aria-live="polite">
        {wrong.map((it) => {
          const { line, column } = position(text, it.range[0]);
          return (
            <li key={it.path + it.why} class="wrong">
              <button type="button" class="small" onClick={() => show(...it.range)}>Line {line}, column {column}</button>{" "}
              {it.path && <code>{it.path}</code>} {it.why}
            </li>
          );
        })}
      </ul>
    </div>
  );
}
