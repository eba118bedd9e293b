// Edits an app definition as a form, as an app file or as JSON.
import { useEffect } from "preact/hooks";
import type { DeployBody } from "../api/conversions.ts";
import type { ErrorDetail, Expansion } from "../api/types.ts";
import { needsDeploy, requireApp } from "../lib/app-file.ts";
import { type Json, isObject } from "../lib/diff.ts";
import { type Edit, discardDraft, drafts } from "../lib/drafts.ts";
import { fieldMessage } from "../lib/errors.ts";
import { type Definition, type FormResult, applyForm } from "../lib/form.ts";
import { place, read } from "../lib/json.ts";
import { AppFileEditor } from "./app-file.tsx";
import { Code, type Finding } from "./code.tsx";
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
  /** The deploy request, if the app file describes more than this definition. */
  deploy: DeployBody | undefined;
}

export function evaluate({ json, typed, yaml, expansion }: Edit): Evaluated {
  const original = yaml === undefined || expansion?.request ? parse(json) : undefined;
  const form = original && applyForm(original, typed);
  return {
    form,
    wanted: form && Object.keys(form.errors).length === 0 ? form.definition : undefined,
    text: form && form.definition !== original ? print(form.definition) : json,
    deploy: expansion && needsDeploy(expansion) ? expansion.request : undefined,
  };
}

export const modeOf = (edit: Edit): "Form" | "YAML" | "JSON" => (!parse(edit.json) ? "JSON" : edit.isForm ? "Form" : edit.isJson ? "JSON" : "YAML");

/** Discards a draft without changes when its editor closes, so that the editor next opens with current data. */
export function useDraftCleanup(key: string): void {
  useEffect(() => () => {
    if (drafts.peek().get(key)?.hasChanges === false) discardDraft(key);
  }, [key]);
}

const HINTS = {
  Form: "Common fields only. Use YAML or JSON for the rest.",
  YAML: "The format of ekiden.yaml. Comments are not saved.",
  JSON: "All fields, in Marathon's format.",
};

/** `id` is absent for a new app. */
export function Editor({ edit, onEdit, errors, id, strict }: { edit: Edit; onEdit: (edit: Edit) => void; errors: ErrorDetail[]; id?: string; strict: boolean }) {
  const { form, wanted, text, deploy } = evaluate(edit);
  const mode = modeOf(edit);
  const isChecking = edit.yaml !== undefined && !edit.expansion;
  // The other views could not show invalid input or further apps, which would be lost.
  const isFixed = wanted === undefined || deploy !== undefined;
  const onExpanded = (found: Expansion): void => {
    const expansion = id ? requireApp(found, id) : found;
    // A stored app is compared with its default values filled in. A new one leaves them to the cluster.
    const app = expansion.request && (id ? expansion.definitions.find((it) => it.id === id) : (expansion.request.apps as object[])[0]);
    onEdit({ ...edit, json: app ? print(app) : edit.json, expansion });
  };
  const switchTo = (it: string): void => onEdit({ json: edit.json, typed: edit.typed, isForm: it === "Form", isJson: it === "JSON" });
  return (
    <div class="col">
      <div class="row">
        <span class="seg" role="group" aria-label="Editor mode">
          {["Form", "YAML", "JSON"].map((it) => (
            <button key={it} type="button" aria-pressed={it === mode} disabled={isFixed && it !== mode} onClick={() => it !== mode && switchTo(it)}>{it}</button>
          ))}
        </span>
        <span class="muted">{wanted === undefined && !isChecking ? "Fix the errors below to continue." : HINTS[mode]}</span>
      </div>
      {mode === "Form" && form
        ? <Form form={form} original={applyForm(parse(edit.json)!, {})} serverErrors={errors} isNew={!id} onType={(name, it) => onEdit({ ...edit, typed: { ...edit.typed, [name]: it } })} />
        : mode === "YAML" ? <AppFileEditor edit={edit} initial={wanted} strict={strict} onChange={(yaml, environment) => onEdit({ json: text, typed: {}, isForm: false, yaml, environment })} onExpanded={onExpanded} />
        : <Text text={text} onText={(json) => onEdit({ json, typed: {}, isForm: false, isJson: true })} errors={errors} />}
    </div>
  );
}

function Text({ text, onText, errors }: { text: string; onText: (text: string) => void; errors: ErrorDetail[] }) {
  const found = read(text);
  const findings: Finding[] = !found.ok ? [{ message: found.why, range: [found.at, found.at + 1] }]
    : !isObject(found.value as Json) ? [{ message: "expected a JSON object that defines one app", range: place(found.places, "/") }]
    : errors.map((it) => ({ message: fieldMessage(it.path, it.errors.join("; ")), range: place(found.places, it.path) }));
  return <Code label="Definition" language="json" text={text} onText={onText} findings={findings} />;
}
