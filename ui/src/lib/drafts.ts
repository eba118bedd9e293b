// Unsaved edits of app definitions. They outlive the page that shows them, and the browser asks before it discards them.
import { computed, signal } from "@preact/signals";
import type { App } from "../api/store.ts";
import type { Expansion } from "../api/types.ts";
import type { FieldTexts } from "./form.ts";
import type { VariableEdits } from "./variables.ts";

/** The content of the editor. */
export interface Edit {
  /** The definition as JSON, without the form's edits. */
  json: string;
  /** What the user typed into the form since `json` last changed. */
  typed: FieldTexts;
  isForm: boolean;
  /** Whether the text view shows JSON instead of YAML. */
  isJson?: boolean;
  /** The app file as the user typed it. While it is invalid or unchecked, `json` is the last valid state. */
  yaml?: string;
  /** The entry of the file's `environments` to apply. */
  environment?: string;
  /** The server's reading of `yaml`. Absent until it arrives. */
  expansion?: Expansion;
}

export interface Draft {
  edit: Edit;
  /** The version that the edit started from; absent for a new app. */
  base?: App;
  hasChanges: boolean;
}

/** The key of the draft of a new app. Every other key is an app's id. */
export const NEW_APP = "new";

export const drafts = signal<ReadonlyMap<string, Draft>>(new Map());

/** The keys of the drafts that differ from what is stored. */
export const unsaved = computed(() => [...drafts.value].filter(([, it]) => it.hasChanges).map(([key]) => key));

export function keepDraft(key: string, draft: Draft): void {
  drafts.value = new Map(drafts.peek()).set(key, draft);
}

export function discardDraft(key: string): void {
  drafts.value = new Map([...drafts.peek()].filter(([it]) => it !== key));
}

/** The unsaved edits of variables, by app. */
export const variableEdits = signal<ReadonlyMap<string, VariableEdits>>(new Map());

export function keepVariableEdits(app: string, edits: VariableEdits): void {
  variableEdits.value = new Map([...new Map(variableEdits.peek()).set(app, edits)].filter(([, it]) => it.size > 0));
}

/** Makes the browser ask before a reload, or before it closes the tab, while there are unsaved edits. */
export function guardDrafts(): void {
  addEventListener("beforeunload", (event) => {
    if (unsaved.peek().length + variableEdits.peek().size > 0) event.preventDefault();
  });
}
