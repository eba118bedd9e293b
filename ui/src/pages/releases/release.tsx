// One release: what has changed, what is in it, and where it has arrived.
import { useState } from "preact/hooks";
import { ask, encodeId } from "../../api/client.ts";
import type { Flow, Release } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { ago } from "../../lib/format.ts";
import { pieces } from "../../lib/notes.ts";
import { usePolled } from "../../lib/poll.ts";
import { close, open } from "../../parts/actions.tsx";
import { Origin } from "../../parts/origin.tsx";
import { TextInput } from "../../parts/input.tsx";
import { Act, Ago, Card, Cli, Copy, Dialog, Empty, Heading, Scroll } from "../../parts/parts.tsx";
import { href } from "../../shell/router.ts";
import { PACE, places } from "./parts.tsx";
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
      {error ? <Empty><p role="alert"><strong>{error.status === 404 ? `There is no release ${id}.` : error.message}</strong></p></Empty> : <p class="muted" aria-busy="true">Reading…</p>}
    </>
  );
  const images = Object.entries(it.content?.images ?? {});
  return (
    <>
      {crumb}
      <Heading title={name} aside={it.project}>
        <Act class="primary" onClick={() => open(() => <Promote id={id} />)}>Promote…</Act>
      </Heading>
      <p class="lead">Made {ago(it.at)}{it.git?.subject && <>: {it.git.subject}</>}.</p>
      <Arrived id={id} />
      <div class="grid">
        <Card title="What has changed"><Notes of={it.content?.notes ?? ""} /></Card>
        <Card title="Images" aside={`${images.length}`}>
          {images.length === 0 ? <Empty>Those that its app file names.</Empty> : (
            <dl class="kv">{images.map(([app, image]) => <><dt>{app}</dt><dd><code>{image}</code> <Copy text={image} what={`the image of ${app}`} /></dd></>)}</dl>
          )}
        </Card>
        <Origin of={it} />
        <Card title="App file">
          <details><summary>As it was released</summary><pre class="log last" tabIndex={0} role="group" aria-label="App file">{it.content?.file}</pre></details>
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
    <Card title="Where it has arrived" aside={all && `${all.length}`}>
      {error ? <p role="alert"><strong>{error.message}</strong></p>
      : !all ? <p class="muted" aria-busy="true">Reading…</p>
      : all.length === 0 ? <Empty>Nowhere yet, or longer ago than deployments are remembered: to promote it brings it somewhere.</Empty>
      : (
        <Scroll label="Where it has arrived">
          <table>
            <thead><tr><th scope="col">Environment</th><th scope="col">Arrived</th><th scope="col">Took</th><th scope="col">Slowest</th></tr></thead>
            <tbody>
              {all.map((it) => (
                <tr key={it.deployment}>
                  <th scope="row">{it.to ?? "–"}</th>
                  <td class="nowrap"><a href={href(`/deployment/${it.deployment}`)}><Ago time={it.at} /></a></td>
                  <td class="nowrap">{took(it.seconds)}</td>
                  <td>{it.slowest}</td>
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
  if (found.length === 0) return <Empty>Nobody wrote it down.</Empty>;
  return <>{found.map((it, n) => (
    "heading" in it ? <h3 key={n}>{it.heading}</h3>
    : "items" in it ? <ul key={n} class="plain">{it.items.map((one, at) => <li key={at}>{one}</li>)}</ul>
    : <p key={n}>{it.line}</p>
  ))}</>;
}

/** The app file is read where it is deployed from: on the command line. */
function Promote({ id }: { id: string }) {
  const [to, setTo] = useState("");
  return (
    <Dialog title={`Promote ${id}`} onClose={close}>
      <p>The command line does it: it lays what differs in the environment over the release's app file, and deploys that with the very images that were released.</p>
      <p><label>Environment, as the app file names it <TextInput class="full" autofocus spellcheck={false} list="places" value={to} onValue={setTo} /></label></p>
      <datalist id="places">{places().map((it) => <option key={it} value={it} />)}</datalist>
      <Cli line={cli.promote(id, to)} />
      <p class="muted">Where a newer release is, this brings the older one back.</p>
    </Dialog>
  );
}
