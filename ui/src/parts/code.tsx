// A labelled code editor with the list of its problems.
import type { ComponentChildren } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { position } from "../lib/json.ts";
import { Message } from "./actions.tsx";
import type { Editor, Options, Range } from "./codemirror.ts";

export interface Finding {
  isWarning?: boolean;
  /** Absent if the finding is about the whole text. */
  range?: Range;
  message: string;
}

export function Code({ label, language, text, onText, findings, hint }: Options & { findings: Finding[]; hint?: ComponentChildren }) {
  const host = useRef<HTMLDivElement>(null);
  const [editor, setEditor] = useState<Editor>();
  const [hasFailed, setFailed] = useState(false);
  const latest = useRef({ text, onText });
  latest.current = { text, onText };
  useEffect(() => {
    let isActive = true;
    let created: Editor | undefined;
    import("./codemirror.ts").then(({ createEditor }) => {
      if (!isActive || !host.current) return;
      created = createEditor(host.current, { label, language, text: latest.current.text, onText: (it) => latest.current.onText(it) });
      setEditor(created);
    }, () => setFailed(true));
    return () => {
      isActive = false;
      created?.destroy();
    };
  }, [label, language]);
  const problems = findings.flatMap(({ isWarning, range = [0, 0] as Range, message }) => (isWarning ? [] : [{ range, message }]));
  // A later effect could replace what the user has typed since with an older text.
  useLayoutEffect(() => editor?.update(text, problems), [editor, text, JSON.stringify(problems)]);
  return (
    <div>
      <div class="row code-label"><strong>{label}</strong><span class="hint end wide-only">{hint}</span></div>
      {hasFailed
        ? <textarea class="source" aria-label={label} spellcheck={false} value={text} onInput={(event) => onText(event.currentTarget.value)} />
        : <div ref={host} class={`source code ${problems.length > 0 ? "invalid" : ""}`} aria-busy={!editor} />}
      <ul class="findings" aria-live="polite">
        {findings.map(({ isWarning, range, message }) => {
          const at = range && position(text, range[0]);
          return (
            <li key={`${range} ${message}`} class={isWarning ? "caution" : "wrong"}>
              {at && <button type="button" class="small" onClick={() => editor?.reveal(range)}>Line {at.line}, column {at.column}</button>}
              <span><Message text={message} /></span>
            </li>
          );
        })}
      </ul>
    </div>
  );
}
