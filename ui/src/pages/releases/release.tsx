// One release: what has changed, what is in it, and where it has arrived.
import { ask, encodeId } from "../../api/client.ts";
import type { Flow, Release } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { ago } from "../../lib/format.ts";
import { labelOf } from "../../lib/labels.ts";
import { pieces } from "../../lib/notes.ts";
import { usePolled } from "../../lib/poll.ts";
import { Origin } from "../../parts/origin.tsx";
import { Act, Ago, Card, Cli, Copy, Empty, Heading, Scroll } from "../../parts/parts.tsx";
import { href } from "../../shell/router.ts";
import { Compare } from "./compare.tsx";
import { PACE } from "./parts.tsx";
import { Placements } from "./placements.tsx";
import { promote } from "./promote.tsx";
import { took } from "./way.tsx";

/** As far back as the server looks, days. */
const DAYS = 3650;

export function ReleasePage({ id }: { id: string }) {
  // It never changes.
  const { value: it, error } = usePolled(id, () => ask<Release>("GET", `/v3/releases${encodeId(id)}`), false);
  const name = id.slice(id.lastIndexOf("/") + 1);
  const crumb = <p class="crumb"><a href={href("/releases")}>Releases</a> /</p>;
  if (!it) return (
    <>
      {crumb}
      <Heading title={name} />
      {error ? <Empty><p role="alert"><strong>{error.status === 404 ? `Release ${id} not found.` : error.message}</strong></p></Empty> : <p class="muted" aria-busy="true">Loading…</p>}
    </>
  );
  const images = Object.entries(it.content?.images ?? {});
  return (
    <>
      {crumb}
      <Heading title={name} aside={it.project}>
        <Act class="primary" onClick={() => promote(id)}>Promote…</Act>
      </Heading>
      <p class="lead">Created {ago(it.at)}{it.git?.subject && <>: {it.git.subject}</>}.</p>
      <Placements project={it.project} />
      <Compare release={it} />
      <Arrived id={id} />
      <div class="grid">
        <Card title="Release notes">
          <Notes of={it.content?.notes ?? ""} />
        </Card>
        <Card title="Images" aside={`${images.length}`}>
          {images.length === 0 ? <Empty>The release uses the images in its app file.</Empty> : (
            <dl class="kv">{images.map(([app, image]) => <><dt>{app}</dt><dd><code>{image}</code> <Copy text={image} what={`the image of ${app}`} /></dd></>)}</dl>
          )}
        </Card>
        <Origin of={it} />
        <Card title="App file">
          <details><summary>Show the released file</summary><pre class="log last file" tabIndex={0} role="group" aria-label="App file">{it.content?.file}</pre></details>
        </Card>
      </div>
      <Cli line={cli.release(id)} />
    </>
  );
}

/** Where it is, and how long that took. */
function Arrived({ id }: { id: string }) {
  const { value, error } = usePolled(`way of ${id}`, () => ask<Flow>("GET", `/v3/flow?days=${DAYS}`), true, PACE);
  const all = value?.releases.filter((it) => it.release === id);
  return (
    <Card title="Deployments" aside={all && `${all.length}`}>
      {error ? <p role="alert"><strong>{error.message}</strong></p>
      : !all ? <p class="muted" aria-busy="true">Loading…</p>
      : all.length === 0 ? <Empty>This release has not been promoted, or its deployments have expired from the history.</Empty>
      : (
        <Scroll label="Deployments of this release">
          <table>
            <thead><tr><th scope="col">Environment</th><th scope="col">Deployed</th><th scope="col">Lead time</th><th scope="col">Slowest stage</th></tr></thead>
            <tbody>
              {all.map((it) => (
                <tr key={it.deployment}>
                  <th scope="row">{it.to ?? "–"}</th>
                  <td class="nowrap"><a href={href(`/deployment/${it.deployment}`)}><Ago time={it.at} /></a></td>
                  <td class="nowrap">{took(it.seconds)}</td>
                  <td>{labelOf(it.slowest)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </Scroll>
      )}
    </Card>
  );
}

function Notes({ of }: { of: string }) {
  const found = pieces(of);
  if (found.length === 0) return <Empty>No release notes.</Empty>;
  return <>{found.map((it, n) => (
    "heading" in it ? <h3 key={n}>{it.heading}</h3>
    : "items" in it ? <ul key={n} class="plain">{it.items.map((one, at) => <li key={at}>{one}</li>)}</ul>
    : <p key={n}>{it.line}</p>
  ))}</>;
}
