// Tells the user, before they confirm an action, what it does to the data in persistent volumes.
import type { App } from "../api/store.ts";
import type { StoredVolume as Volume } from "../api/types.ts";
import { type VolumeFilter, useVolumes, volumesOf } from "../api/volumes.ts";
import { count, mib } from "../lib/format.ts";
import { retention, scalingNote, volumeName } from "../lib/volumes.ts";
import { setting } from "../lib/settings.ts";

/** A dialog lists at most this many volumes. */
const LISTED_MAX = 10;

export const hasPersistentVolume = (app: App): boolean => (app.container?.volumes ?? []).some((it) => it.persistent);

/** Names the volumes, and says whether they are destroyed or for how long they are kept. */
export function VolumeFate({ volumes, keptSeconds }: { volumes: Volume[]; keptSeconds: number }) {
  if (volumes.length === 0) return null;
  const what = `The data in ${count(volumes.length, "volume")}`;
  return (
    <div class={keptSeconds > 0 ? "hit" : "failure"} aria-live="polite">
      {keptSeconds > 0
        ? <p>{what} is kept for <strong>{retention(keptSeconds)}</strong> and then destroyed. Until then, you can restore it on the Volumes page.</p>
        : <p><strong>{what} is destroyed immediately and cannot be restored.</strong></p>}
      <ul>
        {volumes.slice(0, LISTED_MAX).map((it) => <li key={it.id}><code>{it.paths.join(", ")}</code> of {it.app} on {it.node}, {mib(it.size)} (<code>{volumeName(it.id)}</code>)</li>)}
      </ul>
      {volumes.length > LISTED_MAX && <p>and {volumes.length - LISTED_MAX} more.</p>}
    </div>
  );
}

/** The volumes that an action destroys immediately. */
export function DestroyedVolumes({ filter }: { filter: VolumeFilter }) {
  const { value } = useVolumes(filter);
  return <VolumeFate volumes={(value?.volumes ?? []).filter((it) => it.status !== "destroying")} keptSeconds={0} />;
}

/** What happens to the volumes of apps that are deleted. */
export function VolumesOfDeleted({ apps }: { apps: string[] }) {
  const { value, error } = useVolumes({});
  if (!value) return <p class="muted" aria-busy={!error}>{error ? `Cannot list the affected volumes: ${error.message}` : "Looking for volumes…"}</p>;
  return <VolumeFate volumes={apps.flatMap((app) => volumesOf(app, value)).filter((it) => it.status !== "retained")} keptSeconds={value.retentionSeconds} />;
}

/** Which data the instances have after the app is scaled by `added` instances. */
export function ScalingNote({ app, added }: { app: App; added: number }) {
  const { value, error } = useVolumes({ app: app.id });
  if (!added) return null;
  if (added > 0 && !value) return <p class="muted" aria-busy={!error}>Each new instance takes an unused volume if there is one, and otherwise starts with an empty volume.</p>;
  return <div class="hit" role="note"><p>{scalingNote(added, volumesOf(app.id, value).filter((it) => it.status === "unused").length, setting(app, "dataSnapshot"))}</p></div>;
}
