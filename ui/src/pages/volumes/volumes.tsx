// All persistent volumes, including unused ones and those retained from deleted apps.
import { useVolumes } from "../../api/volumes.ts";
import { cli } from "../../lib/cli.ts";
import { retention } from "../../lib/volumes.ts";
import { Cli, Empty, Heading } from "../../parts/parts.tsx";
import { STATUSES, VolumeTable } from "../../parts/volumes.tsx";
import { parameter, setParameters } from "../../shell/router.ts";
import { StorageTabs } from "../data/tabs.tsx";

export function VolumesPage() {
  const { value, error } = useVolumes({});
  const [text, status] = [parameter("filter"), parameter("status")];
  const all = value?.volumes ?? [];
  const shown = all.filter((it) => (!status || it.status === status) && [it.app, it.node, it.id].some((name) => name.includes(text.trim())));
  return (
    <>
      <Heading title="Volumes" aside={all.length > 0 && `${shown.length} of ${all.length}`}>
        <label>Filter <input type="search" data-filter size={16} value={text} placeholder="App or node" spellcheck={false} onInput={(event) => setParameters({ filter: event.currentTarget.value })} /></label>
        <label>Status <select value={status} onChange={(event) => setParameters({ status: event.currentTarget.value })}>
          <option value="">any</option>
          {Object.entries(STATUSES).map(([name, { word }]) => <option key={name} value={name}>{word}</option>)}
        </select></label>
      </Heading>
      <StorageTabs current="/volumes" />
      {error ? <Empty><p role="alert"><strong>{error.message}</strong></p></Empty>
      : !value ? <p class="muted" aria-busy="true">Loading…</p>
      : (
        <>
          <p class="muted">
            Each instance has its own persistent volume.{" "}
            {value.retentionSeconds > 0 ? `The volumes of a deleted app are retained for ${retention(value.retentionSeconds)}, and you can restore them during that time.` : "Deleting an app destroys its volumes immediately."}
          </p>
          <div class="card">
            {shown.length > 0 ? <VolumeTable of={shown} showsApp /> : <Empty>{all.length > 0 ? "No volume matches the filter." : "There are no persistent volumes."}</Empty>}
          </div>
        </>
      )}
      <Cli line={cli.volumes()} />
    </>
  );
}
