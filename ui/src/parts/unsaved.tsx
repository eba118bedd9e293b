// Reminds the user of unsaved edits on other pages.
import { NEW_APP, discardDraft, unsaved } from "../lib/drafts.ts";
import { appHref, href, parameter, path } from "../shell/router.ts";
import { Icon } from "./parts.tsx";

const editorHref = (key: string): string => (key === NEW_APP ? href("/new") : appHref(key, "configuration"));

export function UnsavedEdits() {
  if (unsaved.value.length === 0) return null;
  const here = href(path.value, { tab: parameter("tab") });
  return (
    <>
      {unsaved.value.filter((key) => editorHref(key) !== here).map((key) => (
        <div key={key} class="notice warn" role="status">
          <Icon name="warn" />
          <p>You have unsaved changes to {key === NEW_APP ? "a new app" : key}. <a href={editorHref(key)}>Continue editing</a></p>
          <button type="button" class="small" onClick={() => discardDraft(key)}>Discard changes</button>
        </div>
      ))}
    </>
  );
}
