// The keys, and where they are told.
import { signal } from "@preact/signals";
import { Dialog } from "../parts/parts.tsx";

const NAME = "ekiden-keys";

/** Whether single letters do something. */
export const areKeysOn = signal(localStorage.getItem(NAME) !== "off");
areKeysOn.subscribe((on) => (on ? localStorage.removeItem(NAME) : localStorage.setItem(NAME, "off")));

export const isHelpOpen = signal(false);

const KEYS: [string, string][] = [
  ["Ctrl K", "search pages, apps and actions"],
  ["g c", "cluster overview"],
  ["g a", "apps"],
  ["g x", "problems"],
  ["g y", "activity"],
  ["g m", "notifications"],
  ["g j", "jobs"],
  ["g u", "routes and certificates"],
  ["g v", "volumes and snapshots"],
  ["g t", "tokens, policies and the audit log"],
  ["g d", "deployments"],
  ["g r", "releases, stats and performance"],
  ["g w", "waiting apps"],
  ["g n", "nodes"],
  ["g p", "previews and other environments"],
  ["g l", "locks"],
  ["g s", "secrets"],
  ["g e", "events"],
  ["g i", "about"],
  ["c", "create an app"],
  ["/", "focus the filter"],
  ["Esc", "close"],
  ["?", "show this list"],
];

/** All keys. */
export const Help = () => (
  <Dialog title="Keyboard shortcuts" onClose={() => (isHelpOpen.value = false)}>
    <dl class="kv">
      {KEYS.map(([key, what]) => [<dt key={key}><kbd>{key}</kbd></dt>, <dd key={what}>{what}</dd>])}
    </dl>
    <p><label><input type="checkbox" checked={areKeysOn.value} onChange={(event) => (areKeysOn.value = event.currentTarget.checked)} /> Enable single-key shortcuts</label></p>
  </Dialog>
);
