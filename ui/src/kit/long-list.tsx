// A list that shows its first items, and more on request.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

const STEP = 100;

export function LongList<T>({ of, first, class: name, item }: { of: readonly T[]; first: number; class: string; item: (value: T, at: number) => ComponentChildren }) {
  const [shown, setShown] = useState(first);
  return (
    <>
      <ul class={name}>{of.slice(0, shown).map(item)}</ul>
      {of.length > shown && <p><button type="button" class="small" onClick={() => setShown(shown + STEP)}>Show {Math.min(STEP, of.length - shown)} more of {of.length}</button></p>}
    </>
  );
}
