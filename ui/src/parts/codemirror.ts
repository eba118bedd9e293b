// The code editor. This module is loaded on demand, because CodeMirror is large.
import { type CompletionSource, acceptCompletion, autocompletion } from "@codemirror/autocomplete";
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { json } from "@codemirror/lang-json";
import { yaml } from "@codemirror/lang-yaml";
import { HighlightStyle, bracketMatching, indentOnInput, indentService, syntaxHighlighting } from "@codemirror/language";
import { Annotation, Compartment, type Extension } from "@codemirror/state";
import { Decoration, EditorView, drawSelection, highlightActiveLineGutter, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { ask } from "../api/client.ts";
import { type Schema, suggest } from "../lib/completion.ts";

export type Range = [from: number, to: number];

export interface Problem {
  range: Range;
  message: string;
}

export interface Options {
  label: string;
  /** YAML is completed as an app file. */
  language: "yaml" | "json";
  text: string;
  onText: (text: string) => void;
}

export interface Editor {
  /** Shows a text with its problems, without calling `onText`. */
  update: (text: string, problems: Problem[]) => void;
  /** Selects a part of the text, and scrolls to it. */
  reveal: (range: Range) => void;
  destroy: () => void;
}

const COLORS = HighlightStyle.define([
  { tag: tags.propertyName, color: "var(--accent)" },
  { tag: tags.string, color: "var(--ok)" },
  { tag: [tags.number, tags.bool, tags.null, tags.labelName, tags.typeName], color: "var(--wait)" },
  { tag: tags.comment, color: "var(--muted)", fontStyle: "italic" },
  { tag: tags.punctuation, color: "var(--muted)" },
]);

const THEME = EditorView.theme({
  "&": { minHeight: "inherit", maxHeight: "inherit", font: "var(--t-sm) var(--mono)" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { flex: "auto", font: "inherit", borderRadius: "var(--r-2)" },
  ".cm-content": { padding: "8px 0" },
  ".cm-line": { padding: "0 12px" },
  ".cm-cursor": { borderLeftColor: "var(--text)" },
  ".cm-selectionBackground, &.cm-focused > .cm-scroller > .cm-selectionLayer .cm-selectionBackground": { background: "color-mix(in srgb, var(--accent) 22%, transparent)" },
  ".cm-gutters": { background: "var(--sunken)", color: "var(--muted)", borderColor: "var(--border)" },
  ".cm-lineNumbers .cm-gutterElement": { padding: "0 8px", minWidth: "36px" },
  ".cm-activeLineGutter": { background: "none", color: "var(--text)" },
  ".cm-problem": { textDecoration: "underline wavy var(--bad)", textDecorationSkipInk: "none", textUnderlineOffset: "3px" },
  ".cm-tooltip": { background: "var(--surface)", border: "1px solid var(--edge)", borderRadius: "var(--r-2)", boxShadow: "var(--shadow-high)" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul": { font: "inherit", padding: "4px", maxHeight: "16em", minWidth: "180px" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li": { padding: "4px 8px", borderRadius: "var(--r-1)" },
  ".cm-tooltip.cm-tooltip-autocomplete > ul > li[aria-selected]": { background: "var(--acc-bg)", color: "var(--accent)" },
  ".cm-completionMatchedText": { textDecoration: "none", fontWeight: "600" },
  ".cm-tooltip.cm-completionInfo": { padding: "8px 12px", font: "var(--t-sm) var(--font)" },
});

let schema: Schema | undefined;

/** Without the schema there are no suggestions, and the next key press requests it again. */
const completeAppFile: CompletionSource = async ({ state, pos, explicit }) => {
  schema ??= await ask<Schema>("GET", "/v3/schemas/app-file").catch(() => undefined);
  const found = schema && suggest(schema, state.doc.toString(), pos);
  return found && (explicit || found.from < pos) ? { ...found, validFor: /^[\w.-]*$/ } : null;
};

/** The YAML grammar does not indent the line after a key that has no value yet. */
const INDENT_AFTER_KEY = indentService.of((context, position) => {
  const { text } = context.lineAt(position, -1);
  return /^[^#]*:\s*$/.test(text) ? text.search(/[^\s-]/) + context.unit : undefined;
});

const LANGUAGES: Record<Options["language"], () => Extension> = {
  json,
  // Tab moves the focus unless a suggestion is shown.
  yaml: () => [yaml(), INDENT_AFTER_KEY, autocompletion({ override: [completeAppFile], icons: false }), keymap.of([{ key: "Tab", run: acceptCompletion }])],
};

/** When typing replaces coloured text, Chromium keeps the colour in an inline style, which the content security policy forbids. */
const REPLACE_SELECTION = EditorView.domEventHandlers({
  beforeinput({ inputType, data }, view) {
    if (inputType !== "insertText" || data === null || view.state.selection.main.empty) return false;
    view.dispatch(view.state.replaceSelection(data), { userEvent: "input.type", scrollIntoView: true });
    return true;
  },
});

function markProblems(problems: Problem[], length: number): Extension {
  const marks = problems
    .filter(({ range: [from, to] }) => from < Math.min(to, length))
    .map(({ range: [from, to], message }) => Decoration.mark({ class: "cm-problem", attributes: { title: message } }).range(from, Math.min(to, length)));
  // The list of problems is outside the shadow root, where `aria-describedby` cannot reach.
  const attributes = { "aria-invalid": `${problems.length > 0}`, "aria-description": problems.map((it) => it.message).join(". ") };
  return [EditorView.decorations.of(Decoration.set(marks, true)), EditorView.contentAttributes.of(attributes)];
}

export function createEditor(host: HTMLElement, { label, language, text, onText }: Options): Editor {
  // In a shadow root, CodeMirror uses a constructed style sheet. The content security policy forbids a style element.
  const root = host.shadowRoot ?? host.attachShadow({ mode: "open" });
  const problemMarks = new Compartment();
  const isUpdate = Annotation.define<boolean>();
  const view = new EditorView({
    root,
    parent: root,
    doc: text,
    extensions: [
      LANGUAGES[language](), lineNumbers(), highlightActiveLineGutter(), drawSelection(), history(), indentOnInput(), bracketMatching(),
      syntaxHighlighting(COLORS), THEME, REPLACE_SELECTION, keymap.of([...defaultKeymap, ...historyKeymap]), problemMarks.of([]),
      EditorView.contentAttributes.of({ "aria-label": label, tabindex: "0" }),
      EditorView.updateListener.of((it) => {
        if (it.docChanged && !it.transactions.some((one) => one.annotation(isUpdate))) onText(it.state.doc.toString());
      }),
    ],
  });
  return {
    update(next, problems) {
      const { doc } = view.state;
      const insert = view.state.toText(next);
      const changes = doc.eq(insert) ? [] : { from: 0, to: doc.length, insert };
      view.dispatch({ changes, effects: problemMarks.reconfigure(markProblems(problems, insert.length)), annotations: isUpdate.of(true) });
    },
    reveal(range) {
      const [anchor, head] = range.map((it) => Math.min(it, view.state.doc.length)) as Range;
      view.focus();
      view.dispatch({ selection: { anchor, head }, effects: EditorView.scrollIntoView(anchor, { y: "center" }) });
    },
    destroy: () => view.destroy(),
  };
}
