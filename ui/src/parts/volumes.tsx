// Lists persistent volumes, with the dialogs that restore and remove them.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { ask } from "../api/client.ts";
import { type App, ids, touch } from "../api/store.ts";
import type { StoredVolume as Volume, VolumeRestore } from "../api/types.ts";
import { destroyVolume, useVolumes, volumesOf } from "../api/volumes.ts";
import { cli } from "../lib/cli.ts";
import { clock, count, mib } from "../lib/format.ts";
import { volumeName } from "../lib/volumes.ts";
import { appHref, href } from "../shell/router.ts";
import type { Tone } from "../status.ts";
import { Ask, Typed, open } from "./actions.tsx";
import { VolumeFate, hasPersistentVolume } from "./data-loss.tsx";
import { TextInput } from "./input.tsx";
import { Act, Card, CheckedChip, Chip, Cli, Scroll } from "./parts.tsx";

export const STATUSES: Record<string, { tone: Tone; word: string; hint?: string }> = {
  "in-use": { tone: "ok", word: "in use" },
  unused: { tone: "mute", word: "unused", hint: "Kept for a future instance of the app." },
  importing: { tone: "info", word: "importing", hint: "An import is loading data into it." },
  fallback: { tone: "wait", word: "fallback", hint: "It is used again if the import fails." },
  incoming: { tone: "info", word: "incoming", hint: "A move is copying a volume into it." },
  retained: { tone: "warn", word: "retained" },
  destroying: { tone: "bad", word: "destroying" },
};

const REASONS: Record<string, string> = { "app-removed": "The app was deleted.", replaced: "It was replaced.", moved: "Its data was moved to another node.", "node-lost": "Its node stayed lost, and the app was restored from a backup.", "forced-switchover": "Another replica was forced to become the primary.", "import-failed": "The import failed.", "cluster-restore": "It was set aside when the cluster was restored.", "node-rejoined": "Its node joined again after the app had been given other data." };

export const VolumeTable = ({ of, showsApp }: { of: Volume[]; showsApp: boolean }) => (
  <Scroll label="Persistent volumes">
    <table>
      <thead>
        <tr>
          <th scope="col">Volume</th>{showsApp && <th scope="col">App</th>}<th scope="col">Status</th>
          <th scope="col">Node</th><th scope="col" class="num">Used</th><th scope="col" class="num">Size</th><td />
        </tr>
      </thead>
      <tbody>
        {of.map((it) => {
          const status = STATUSES[it.status] ?? { tone: "mute", word: it.status };
          return (
            <tr key={it.id}>
              <th scope="row"><code class="nowrap" title={it.id}>{volumeName(it.id)}</code><div class="hint">{it.paths.join(", ")}</div></th>
              {showsApp && <td><a href={appHref(it.app)}>{it.app}</a></td>}
              <td class="changes">{it.fault && <Chip tone="bad">{it.fault}</Chip>} {it.status !== "in-use" ? <Chip tone={status.tone}>{status.word}</Chip> : !it.fault && <CheckedChip subject={{ kind: "app", id: it.app }} check="volumes" tone={status.tone}>{status.word}</CheckedChip>}<div class="hint">{status.hint ?? REASONS[it.reason ?? ""]} {it.movingTo && `Moving to ${it.movingTo}. `}{it.expiresAt && `Expires ${clock(it.expiresAt)}.`}</div></td>
              <td><a href={href(`/node/${encodeURIComponent(it.node)}`)}>{it.node}</a></td>
              <td class="num">{it.usedBytes == null ? "–" : mib(Math.ceil(it.usedBytes / 2 ** 20))}</td>
              <td class="num">{mib(it.size)}</td>
              <td class="nowrap">
                {(it.status === "unused" || it.status === "retained") && (
                  <span class="actions">
                    <Act class="small" aria-label={`Restore volume ${volumeName(it.id)}`} onClick={() => open(() => <Restore volume={it} />)}>Restore</Act>
                    <Act class="small danger" aria-label={`Remove volume ${volumeName(it.id)}`} onClick={() => open(() => <Remove volume={it} />)}>Remove</Act>
                  </span>
                )}
              </td>
            </tr>
          );
        })}
      </tbody>
    </table>
  </Scroll>
);

/** An app's volumes of every kind. `app` is absent if the app has been deleted. */
export function AppVolumes({ id, app, hasData, children }: { id: string; app?: App; hasData?: boolean; children?: ComponentChildren }) {
  const { value, error } = useVolumes({ app: id });
  const persistent = (value?.volumes ?? []).filter((it) => it.app === id);
  const mounts = (app?.container?.volumes ?? []).filter((it) => it.external || it.shared || it.hostPath?.startsWith("/"));
  const isDeclared = app !== undefined && hasPersistentVolume(app);
  if (persistent.length === 0 && mounts.length === 0 && !isDeclared && !hasData) return null;
  return (
    <Card title="Volumes" actions={<a href={href("/volumes")}>All volumes</a>}>
      {mounts.length > 0 && (
        <dl class="kv">
          {mounts.map((it) => [
            <dt key={it.containerPath}><code>{it.containerPath}</code></dt>,
            <dd key={`${it.containerPath}=`}>{it.external ? "External volume" : it.shared ? `Volume of ${it.shared.app}` : "Host path"} <code>{it.external?.name ?? it.shared?.name ?? it.hostPath}</code>{it.mode === "RO" && ", read-only"}</dd>,
          ])}
        </dl>
      )}
      {error ? <p class="wrong">Cannot list the persistent volumes: {error.message}</p>
      : persistent.length > 0 ? <VolumeTable of={persistent} showsApp={false} />
      : isDeclared && <p class="muted" aria-busy={!value}>{value ? "No persistent volume exists yet. Each instance gets its own when it first starts." : "Loading…"}</p>}
      {children}
      {persistent.length > 0 && <Cli line={cli.volumes(id)} />}
    </Card>
  );
}

function Restore({ volume }: { volume: Volume }) {
  const { value, error } = useVolumes({});
  const [target, setTarget] = useState(volume.app);
  const [chosen, choose] = useState("");
  const exists = ids.value.includes(target);
  const others = volumesOf(target, value).filter((it) => it.id !== volume.id);
  const inUse = others.filter((it) => it.status === "in-use");
  // A stopped app's current volumes are unused, like those left over from scaling down. Only the server can tell them apart.
  const candidates = inUse.length > 0 ? inUse : others.filter((it) => it.status === "unused");
  const replaced = candidates.length === 1 ? candidates[0] : candidates.find((it) => it.id === chosen);
  // An app that is re-created gets back the volumes of all its instances.
  const isSibling = (it: Volume): boolean => it.id !== volume.id && it.reason === "app-removed" && it.retainedAt === volume.retainedAt;
  const restored = [volume, ...(exists ? [] : volumesOf(volume.app, value).filter(isSibling))].map((it) => it.id);
  const to = target === volume.app ? undefined : target;
  const replace = candidates.length > 1 ? replaced?.id : undefined;
  return (
    <Ask title={`Restore volume ${volumeName(volume.id)}`} verb="Restore" danger={replaced !== undefined}
      ready={value !== undefined && (exists || !to) && (candidates.length === 0 || replaced !== undefined)}
      line={() => cli.restoreVolumes(restored, to, replace)}
      run={async () => {
        const result = await ask<VolumeRestore>("POST", "/v3/volumes/restore", { volumes: restored, app: to, replace: replace && [replace] });
        touch(target);
        return result.deploymentId;
      }}>
      <p>The volume holds <code>{volume.paths.join(", ")}</code> of {volume.app} on {volume.node}.</p>
      <p><label>Restore to app <TextInput name="app" autocomplete="off" spellcheck={false} value={target} onValue={setTarget} /></label></p>
      {error && <p class="wrong" role="alert">{error.message}</p>}
      {!value ? <p class="muted" aria-busy={!error}>Loading…</p>
      : !exists && to ? <p class="wrong">No app has this ID.</p>
      : !exists ? <p>{target} is created again from its last definition, with {count(restored.length, "retained volume")}.</p>
      : candidates.length === 0 ? <p>{target} has no other volume. Its next instance starts with this one.</p>
      : (
        <>
          {candidates.length > 1 && (
            <p><label>Volume to replace <select value={replaced?.id ?? ""} onChange={(event) => choose(event.currentTarget.value)}>
              <option value="">Choose a volume</option>
              {candidates.map((it) => <option key={it.id} value={it.id}>{volumeName(it.id)} on {it.node}</option>)}
            </select></label></p>
          )}
          <p>{inUse.length > 0 ? `An instance of ${target} restarts` : `The next instance of ${target} starts`} with this volume in place of its current one.</p>
          <VolumeFate volumes={replaced ? [replaced] : []} keptSeconds={value.retentionSeconds} />
        </>
      )}
    </Ask>
  );
}

function Remove({ volume }: { volume: Volume }) {
  const [typed, setTyped] = useState("");
  return (
    <Ask title={`Remove volume ${volumeName(volume.id)}`} verb="Destroy data" danger ready={typed === volume.app} line={() => cli.removeVolume(volume.id)}
      run={async () => void await destroyVolume(volume.id)}>
      <VolumeFate volumes={[volume]} keptSeconds={0} />
      <Typed name={volume.app} typed={typed} onTyped={setTyped} />
    </Ask>
  );
}
