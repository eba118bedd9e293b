// Labelled inputs for dialogs.
import { useId } from "preact/hooks";
import { TextInput } from "../parts/input.tsx";

interface Props {
  label: string;
  value: string;
  onValue: (value: string) => void;
  hint?: string;
  /** Replaces the hint. */
  error?: string;
}

const Hint = ({ id, hint, error }: { id: string; hint?: string; error?: string }) => <span id={id} class={error ? "wrong" : "hint"}>{error || hint}</span>;

export function Field({ label, value, onValue, hint, error, placeholder, suggestions }: Props & { placeholder?: string; suggestions?: string[] }) {
  const id = useId();
  return (
    <div class="field-label">
      <label for={id}>{label}</label>
      <TextInput
        id={id} value={value} onValue={onValue} placeholder={placeholder} autocomplete="off" spellcheck={false}
        list={suggestions && `${id}-list`} aria-describedby={`${id}-hint`} aria-invalid={!!error}
      />
      {suggestions && <datalist id={`${id}-list`}>{suggestions.map((it) => <option key={it} value={it} />)}</datalist>}
      <Hint id={`${id}-hint`} hint={hint} error={error} />
    </div>
  );
}

/** `options` are pairs of a value and its text. */
export function Choice({ label, value, onValue, hint, error, options }: Props & { options: (readonly [string, string])[] }) {
  const id = useId();
  return (
    <div class="field-label">
      <label for={id}>{label}</label>
      <select id={id} value={value} aria-describedby={`${id}-hint`} onChange={(event) => onValue(event.currentTarget.value)}>
        {options.map(([it, text]) => <option key={it} value={it}>{text}</option>)}
      </select>
      <Hint id={`${id}-hint`} hint={hint} error={error} />
    </div>
  );
}

export const Check = ({ label, checked, onChecked }: { label: string; checked: boolean; onChecked: (checked: boolean) => void }) => (
  <p><label><input type="checkbox" checked={checked} onChange={(event) => onChecked(event.currentTarget.checked)} /> {label}</label></p>
);
