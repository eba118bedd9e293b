// Reminds the user of unsaved edits on other pages.
import { NEW_APP, discardDraft, keepVariableEdits, unsaved, variableEdits } from "../lib/drafts.ts";
import { appHref, href, parameter, path } from "../shell/router.ts";
import { Icon } from "./parts.tsx";

const editorHref = (key: string): string => (key === NEW_APP ? href("/new") : appHref(key, "configuration"));

export function UnsavedEdits() {
  const all = [
    ...unsaved.value.map((key) => ({ what: key === NEW_APP ? "a new app" : key, editor: editorHref(key), discard: () => discardDraft(key) })),
    ...[...variableEdits.value.keys()].map((id) => ({ what: `the variables of ${id}`, editor: appHref(id), discard: () => keepVariableEdits(id, new Map()) })),
  ];
  if (all.length === 0) return null;
  const here = href(path.value, { tab: parameter("tab") });
  return (
    <>
      {all.filter((it) => it.editor !== here).map((it) => (
        <div key={it.editor} class="notice warn" role="status">
          <Icon name="warn" />
          <p>You have unsaved changes to {it.what}. <a href={it.editor}>Continue editing</a></p>
          <button type="button" class="small" onClick={it.discard}>Discard changes</button>
        </div>
      ))}
    </>
  );
}
