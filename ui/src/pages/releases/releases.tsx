// What builds have made, the newest first.
import { ask } from "../../api/client.ts";
import type { ReleaseList } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { commitHref } from "../../lib/origin.ts";
import { usePolled } from "../../lib/poll.ts";
import { Shown } from "../../parts/origin.tsx";
import { Act, Ago, Card, Cli, Empty, Heading, Scroll } from "../../parts/parts.tsx";
import { parameter, releaseHref, setParameters } from "../../shell/router.ts";
import { Begin, PACE, Tabs, idOf } from "./parts.tsx";
import { Placements } from "./placements.tsx";
import { promote } from "./promote.tsx";

export function ReleasesPage() {
  const { value, error } = usePolled("releases", () => ask<ReleaseList>("GET", "/v3/releases"), true, PACE);
  const project = parameter("project");
  const all = value?.releases;
  const shown = all?.filter((it) => !project || it.project === project) ?? [];
  const projects = [...new Set([...(all ?? []).map((it) => it.project), ...(project ? [project] : [])])].sort();
  return (
    <>
      <Heading title="Releases" aside={shown.length > 0 && `${shown.length}`}>
        {projects.length > 1 && (
          <label>Project <select value={project} onChange={(event) => setParameters({ project: event.currentTarget.value })}>
            <option value="">any</option>
            {projects.map((it) => <option key={it}>{it}</option>)}
          </select></label>
        )}
      </Heading>
      <Tabs />
      <Placements project={project} />
      {error ? <Empty><p role="alert"><strong>{error.message}</strong></p></Empty>
      : !all ? <p class="muted" aria-busy="true">Loading…</p>
      : all.length === 0 ? <Begin title="No releases" />
      : shown.length === 0 ? <Empty>{project} has no releases.</Empty>
      : (
        <Card title="All releases">
          <Scroll label="Releases">
            <table>
              <thead><tr><th scope="col">Release</th><th scope="col">Project</th><th scope="col">Created</th><th scope="col">Commit</th><th scope="col">Branch</th><th scope="col">Author</th><th scope="col">Subject</th><td /></tr></thead>
              <tbody>
                {shown.map((it) => (
                  <tr key={idOf(it)}>
                    <th scope="row" class="nowrap"><a href={releaseHref(idOf(it))}>{it.name}</a></th>
                    <td>{it.project}</td>
                    <td class="nowrap"><Ago time={it.at} /></td>
                    <td><code><Shown at={commitHref(it.git, it.ci)}>{it.git?.sha?.slice(0, 8) ?? "–"}</Shown></code></td>
                    <td>{it.git?.branch ?? "–"}</td>
                    <td>{it.requestedBy.name ?? it.ci?.actor ?? "–"}</td>
                    <td class="changes">{it.git?.subject ?? "–"}</td>
                    <td><span class="actions"><Act class="small" aria-label={`Promote ${idOf(it)}`} onClick={() => promote(idOf(it))}>Promote</Act></span></td>
                  </tr>
                ))}
              </tbody>
            </table>
          </Scroll>
        </Card>
      )}
      <Cli line={cli.releases(project)} />
    </>
  );
}
