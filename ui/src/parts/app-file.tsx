// Shows and edits definitions as app files.
import { useEffect, useRef, useState } from "preact/hooks";
import { expandAppFile, useAppFile } from "../api/conversions.ts";
import { ApiError } from "../api/refusal.ts";
import type { Expansion, FileDiagnostic } from "../api/types.ts";
import { Loading } from "../kit/loading.tsx";
import { rangeOf } from "../lib/app-file.ts";
import { type Difference, type Json, differences, isObject } from "../lib/diff.ts";
import type { Edit } from "../lib/drafts.ts";
import { readYaml } from "../lib/yaml.ts";
import { Code, type Finding } from "./code.tsx";
import { Differences } from "./parts.tsx";

/** The text is checked once the user has stopped typing for this long. */
const TYPING_MS = 250;
const RETRY_MS = 2000;

interface Props {
  edit: Edit;
  /** The definition to show until the user types. */
  initial: object | undefined;
  strict: boolean;
  onChange: (yaml: string, environment: string | undefined) => void;
  onExpanded: (expansion: Expansion) => void;
}

export function AppFileEditor({ edit: { yaml, environment, expansion }, initial, strict, onChange, onExpanded }: Props) {
  const written = useAppFile(yaml === undefined ? initial : undefined);
  const failure = useExpansion(yaml, environment, strict, onExpanded);
  // The previous findings stay while the next check runs.
  const last = useRef(expansion);
  if (expansion || yaml === undefined) last.current = expansion;
  const { errors = [], warnings = [], environments = [] } = last.current ?? {};
  const text = yaml ?? written.value;
  if (text === undefined) return <div class="source"><Loading error={written.error} /></div>;
  const finding = (it: FileDiagnostic, isWarning: boolean): Finding => ({ isWarning, message: it.message, range: it.line > 0 ? rangeOf(text, it) : undefined });
  const findings = [
    ...(failure ? [{ message: `Cannot check the file. ${failure.message}` }] : []),
    ...errors.map((it) => finding(it, false)),
    ...warnings.map((it) => finding(it, true)),
  ];
  return (
    <div>
      <Code label="App file" language="yaml" text={text} onText={(it) => onChange(it, environment)} findings={findings} hint={<><kbd>Ctrl Space</kbd> suggests keys and values</>} />
      {(environments.length > 0 || environment) && (
        <p>
          <label>
            Apply the overrides of{" "}
            <select value={environment ?? ""} onChange={(event) => onChange(text, event.currentTarget.value || undefined)}>
              <option value="">no environment</option>
              {[...new Set([...environments, ...(environment ? [environment] : [])])].map((it) => <option key={it}>{it}</option>)}
            </select>
          </label>
        </p>
      )}
    </div>
  );
}

/** Sends the text to the server after each change. Returns the error of the last request, if it failed. */
function useExpansion(text: string | undefined, environment: string | undefined, strict: boolean, onExpanded: (it: Expansion) => void): ApiError | undefined {
  const [error, setError] = useState<ApiError>();
  const latest = useRef({ text, environment, onExpanded });
  latest.current = { text, environment, onExpanded };
  useEffect(() => {
    setError(undefined);
    if (text === undefined) return undefined;
    let isActive = true;
    // An effect is cleaned up a frame after the change, and a response may arrive in between.
    const isCurrent = (): boolean => isActive && latest.current.text === text && latest.current.environment === environment;
    const check = async (): Promise<void> => {
      try {
        const expansion = await expandAppFile({ text, environment, lenient: !strict });
        if (!isCurrent()) return;
        setError(undefined);
        latest.current.onExpanded(expansion);
      } catch (caught) {
        if (!(caught instanceof ApiError)) throw caught;
        if (!isCurrent()) return;
        setError(caught);
        if (caught.isUnclear || caught.status >= 500) timer = setTimeout(check, RETRY_MS);
      }
    };
    let timer = setTimeout(check, TYPING_MS);
    return () => {
      isActive = false;
      clearTimeout(timer);
    };
  }, [text, environment, strict]);
  return error;
}

/** A definition as an app file, for users who cannot edit it. */
export function AppFileView({ of }: { of: object }) {
  const { value, error } = useAppFile(of);
  // biome-ignore lint/a11y: a region that scrolls must be reachable with the keyboard.
  return value === undefined ? <Loading error={error} /> : <pre class="log file" tabIndex={0} role="group" aria-label="App file">{value}</pre>;
}

/** The only app in a generated app file. */
function appIn(text: string | undefined): Json | undefined {
  const file = readYaml(text ?? "");
  return isObject(file) && isObject(file.apps) ? Object.values(file.apps)[0] : undefined;
}

/** The differences between two definitions, by the keys of an app file. `fallback` has them by Marathon's fields. */
export function AppFileDifferences({ before, after, fallback }: { before: object; after: object; fallback: Difference[] }) {
  const files = [useAppFile(before), useAppFile(after)];
  if (files.some((it) => it.value === undefined && !it.error)) return <Loading error={undefined} />;
  const [old, next] = files.map((it) => appIn(it.value));
  const found = old && next ? differences(old, next) : [];
  // An app file omits default values, which a field of the same name still shows.
  const complete = (it: Difference): Difference => (it.before !== undefined && it.after !== undefined ? it : (fallback.find(({ path }) => path === it.path) ?? it));
  return <Differences of={found.length > 0 ? found.map(complete) : fallback} />;
}
