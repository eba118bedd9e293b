// Tells that `ekiden apply` manages an app or a group, and what has drifted since.
import { useDirectories } from "../api/directories.ts";
import { useResource } from "../api/resource.ts";
import type { AppliedDirectory, Drift, DriftChange } from "../api/types.ts";
import { Loading } from "../kit/loading.tsx";
import { word } from "../lib/cli.ts";
import { count } from "../lib/format.ts";
import { fieldDifferences } from "../lib/rollback.ts";
import { Ago, Chip, Differences, Icon } from "./parts.tsx";
import "./managed.css";

const applyCommand = ({ environment }: AppliedDirectory): string => `ekiden apply${environment ? ` --env ${word(environment)}` : ""}`;

/** For the page of an app. */
export function ManagedApp({ id }: { id: string }) {
  const own = useDirectories().value?.filter((it) => Object.hasOwn(it.apps, id)) ?? [];
  return <>{own.map((it) => <Managed key={`${it.name} ${it.environment}`} by={it} covers={(path) => path === id} file={it.apps[id]} />)}</>;
}

/** For the review of a change to these apps. */
export function ManagedWarning({ ids }: { ids: string[] }) {
  const by = useDirectories().value?.find((it) => ids.some((id) => Object.hasOwn(it.apps, id)));
  if (!by) return null;
  const own = ids.filter((id) => Object.hasOwn(by.apps, id));
  const file = own.length === 1 && by.apps[own[0]!];
  return (
    <div class="notice warn managed-warning" role="note">
      <Icon name="warn" />
      <p>
        <strong><code>{applyCommand(by)}</code> manages {own.join(", ")}.</strong> The next apply undoes this change, unless you also make it
        in {file && <><code>{file}</code> of </>}<code>{by.name}</code>.
      </p>
    </div>
  );
}

/** A directory and the drift of the objects that `covers` selects. */
export function Managed({ by, covers, file }: { by: AppliedDirectory; covers: (path: string) => boolean; file?: string }) {
  const drifted = by.drifted.filter(covers);
  return (
    <div class={`managed ${drifted.length > 0 ? "drifted" : ""}`} role="note">
      <p>
        {drifted.length > 0 ? <Chip tone="warn">Drifted</Chip> : <Chip tone="ok">In sync</Chip>}
        <span>Managed by <code>{applyCommand(by)}</code> from {file && <><code>{file}</code> in </>}<code>{by.name}</code></span>
      </p>
      {drifted.length > 0 && <Changes by={by} covers={covers} showsPaths={file === undefined} />}
    </div>
  );
}

/** More changes than this are folded away. */
const OPEN_MAX = 2;

function Changes({ by, covers, showsPaths }: { by: AppliedDirectory; covers: (path: string) => boolean; showsPaths: boolean }) {
  const { value, error } = useResource<Drift>(`/v3/drift?${new URLSearchParams({ directory: by.name, environment: by.environment ?? "" })}`);
  if (!value) return <Loading error={error} />;
  const changes = value.changes.filter((it) => covers(it.path));
  return (
    <details open={showsPaths && changes.length <= OPEN_MAX}>
      <summary>{count(changes.length, "change")} since the last apply, which the next one undoes</summary>
      <ul class="drift">{changes.map((it) => <Change key={`${it.kind} ${it.path} ${it.field?.path}`} of={it} showsPath={showsPaths} />)}</ul>
    </details>
  );
}

const Change = ({ of: it, showsPath }: { of: DriftChange; showsPath: boolean }) => (
  <li>
    {showsPath ? <><strong>{it.kind !== "app" && `${it.kind} `}{it.path}</strong> {it.action}</> : `${it.action[0]?.toUpperCase()}${it.action.slice(1)}`}
    {" "}by {it.by.name ?? it.by.address ?? "Ekiden"} <Ago time={it.at} />{it.comment && `: ${it.comment}`}
    {it.field && <Differences of={fieldDifferences(it.field)} />}
  </li>
);
