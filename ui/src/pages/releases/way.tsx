// Where the time of a release went, as a bar of its stages.
import type { ReleaseFlow } from "../../api/types.ts";
import { STAGES, parts } from "../../lib/flow.ts";
import { span } from "../../lib/format.ts";
import { labelOf } from "../../lib/labels.ts";

/** How long something took, of seconds. */
export const took = (seconds: number): string => span(seconds * 1000);

/** A smaller part has no room for its name. */
const NAMED = 0.16;

export function Way({ of: { stages, slowest } }: { of: ReleaseFlow }) {
  const there = parts(stages);
  const label = there.map((it) => `${labelOf(it.name)} ${took(it.seconds)}`).join(", ") || "0 s";
  return (
    <div class="way" role="img" aria-label={label} title={label}>
      {there.map((it) => (
        <span key={it.name} class={`s-${it.name} ${it.name === slowest ? "longest" : ""}`} style={{ flexGrow: it.part * 100 }}>{it.part >= NAMED && labelOf(it.name)}</span>
      ))}
    </div>
  );
}

/** Which colour is which stage. */
export const Legend = () => (
  <ul class="stages" aria-label="Stages">
    {Object.entries(STAGES).map(([name, what]) => <li key={name}><i class={`s-${name}`} /><strong>{labelOf(name)}</strong> <span class="muted">{what}</span></li>)}
  </ul>
);
