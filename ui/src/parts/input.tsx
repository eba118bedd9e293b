// A text input that reports its value without surrounding spaces, and never rewrites what the user is typing.
import { useState } from "preact/hooks";

interface Props {
  value: string;
  onValue: (value: string) => void;
  id?: string;
  "aria-describedby"?: string;
  "aria-invalid"?: boolean;
  name?: string;
  class?: string;
  /** The id of a list of suggestions. */
  list?: string;
  placeholder?: string;
  size?: number;
  maxLength?: number;
  inputMode?: "numeric" | "url";
  autocomplete?: "off" | "username";
  autofocus?: boolean;
  spellcheck?: boolean;
}

export function TextInput({ value, onValue, list, ...rest }: Props) {
  const [typed, setTyped] = useState(value);
  return (
    <input {...rest} type="text" list={list} value={typed.trim() === value ? typed : value} onInput={(event) => {
      setTyped(event.currentTarget.value);
      onValue(event.currentTarget.value.trim());
    }} />
  );
}
