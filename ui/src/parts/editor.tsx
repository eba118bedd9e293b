// Edits an app definition as a form, as YAML or as JSON.
import { useEffect, useId, useRef } from "preact/hooks";
import type { ErrorDetail } from "../api/types.ts";
import { type Json, isObject } from "../lib/diff.ts";
import { type Edit, discardDraft, drafts } from "../lib/drafts.ts";
import { type Definition, type FormResult, applyForm } from "../lib/form.ts";
import { place, position, read } from "../lib/json.ts";
import { printYaml, readYaml } from "../lib/yaml.ts";
import { Form } from "./form.tsx";

/** The fields that users edit most come first. */
const FIRST = ["id", "instances", "cpus", "mem", "cmd", "args", "env", "secrets", "labels", "container", "networks", "healthChecks"];

export function print(it: unknown): string {
  const fields = it as Json;
  return JSON.stringify(isObject(fields) ? { ...Object.fromEntries(FIRST.map((name) => [name, fields[name]])), ...fields } : it, null, 2);
}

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

/** A YAML text's definition, if it is one. */
export function parseYaml(text: string): Definition | undefined {
  const found = readYaml(text);
  return found.ok && isObject(found.value) ? found.value : undefined;
}

export function evaluate({ json, typed, yaml }: Edit): Evaluated {
  const original = yaml === undefined || parseYaml(yaml) ? parse(json) : undefined;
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
  const mode = isForm ? "Form" : edit.isJson || !parse(edit.json) ? "JSON" : "YAML";
  const onYaml = (yaml: string): void => {
    const parsed = parseYaml(yaml);
    onEdit({ json: parsed ? print(parsed) : text, typed: {}, isForm: false, yaml });
  };
  return (
    <div class="col">
      <div class="row">
        <span class="seg" role="group" aria-label="Editor mode">
          {["Form", "YAML", "JSON"].map((it) => (
            <button key={it} type="button" aria-pressed={it === mode} disabled={isInvalid && it !== mode} onClick={() => it !== mode && onEdit({ ...edit, yaml: undefined, isForm: it === "Form", isJson: it === "JSON" })}>{it}</button>
          ))}
        </span>
        <span class="muted">{isInvalid ? "Fix the errors below to continue." : isForm ? "Common fields only. Use YAML or JSON for the rest." : mode === "JSON" ? "All fields, in Marathon's format." : "All fields, with the API's names. Comments are not saved."}</span>
      </div>
      {isForm
        ? <Form form={form} original={applyForm(parse(edit.json)!, {})} serverErrors={errors} isNew={isNew} onType={(name, it) => onEdit({ ...edit, typed: { ...edit.typed, [name]: it } })} />
        : mode === "YAML" ? <Text text={edit.yaml ?? printYaml(wanted)} isYaml onText={onYaml} errors={errors} />
        : <Text text={text} isYaml={false} onText={(json) => onEdit({ json, typed: {}, isForm: false, isJson: true })} errors={errors} />}
    </div>
  );
}

function Text({ text, isYaml, onText, errors }: { text: string; isYaml: boolean; onText: (text: string) => void; errors: ErrorDetail[] }) {
  const area = useRef<HTMLTextAreaElement>(null);
  const id = useId();
  const found = isYaml ? readYaml(text) : read(text);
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
    : !isObject(found.value as Json) ? [{ path: "", why: `expected ${isYaml ? "a mapping" : "a JSON object"} that defines one app`, range: place(found.places, "/") }]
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
