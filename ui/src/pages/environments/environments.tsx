// Environments, such as the previews of pull requests: until when each is there, and how its apps are.
import { environments, readEnvironments } from "../../api/environments.ts";
import type { Environment } from "../../api/types.ts";
import { Url } from "../../kit/url.tsx";
import { cli } from "../../lib/cli.ts";
import { usePolled } from "../../lib/poll.ts";
import { end, ends, environmentHref, extend, preview } from "../../parts/environments.tsx";
import { Link } from "../../parts/locks.tsx";
import { Act, Card, Chip, Cli, Empty, Heading, Scroll } from "../../parts/parts.tsx";
import { href } from "../../shell/router.ts";
import { tone } from "../../status.ts";
import { Placements } from "../releases/placements.tsx";

/** What it is made of where there is none yet. */
const EXAMPLE = cli.preview("/previews/pr-1423", { base: "/staging", ttl: "72h", apps: { "pay/api": { image: "registry.example/pay-api:pr-1423" } } });

/** The environment's page has the others. */
const URLS_MAX = 3;

export function EnvironmentsPage() {
  const { error } = usePolled("environments", readEnvironments, true);
  const all = environments.value;
  return (
    <>
      <Heading title="Environments">
        <a class="button" href={href("/data")}>Data snapshots</a>
        <Act class="primary" onClick={preview}>New preview…</Act>
      </Heading>
      <Placements />
      {error ? <Empty><p role="alert"><strong>{error.message}</strong></p></Empty>
      : !all ? <p class="muted" aria-busy="true">Loading…</p>
      : all.length === 0 ? (
        <Card title="No previews">
          <p>A preview runs only the apps that a pull request changes. The other apps come from a base environment, such as staging.</p>
          <p class="muted">Previews are deleted automatically when they expire. A CI job can create one for each pull request:</p>
          <Cli line={EXAMPLE} />
        </Card>
      ) : (
        <Card title="Previews" aside={`${all.length}`}>
          <Scroll label="Environments">
            <table>
              <thead><tr><th scope="col">Environment</th><th scope="col">Apps</th><th scope="col">Base</th><th scope="col">Owner</th><th scope="col">Expires</th><th scope="col">Link</th><td /></tr></thead>
              <tbody>
                {all.map((it) => (
                  <tr key={it.path}>
                    <th scope="row" class="endpoints"><div><a class="nowrap" href={environmentHref(it.path)}>{it.path}</a></div>{it.apps.flatMap((app) => app.urls ?? []).slice(0, URLS_MAX).map((url) => <div key={url}><Url of={url} /></div>)}</th>
                    <td>{it.asleep ? <Chip tone="mute">{it.wakesOnRequest ? "sleeping" : "suspended"}</Chip> : <Words of={it} />}</td>
                    <td>{it.base ?? "–"}{it.shared && <details><summary>Shared with the base</summary><ul>{it.shared.map(({ kind, name }) => <li key={kind + name}>{name} <span class="muted">({kind})</span></li>)}</ul></details>}</td>
                    <td>{it.owner}</td>
                    <td>{ends(it)}</td>
                    <td><Link of={it} /></td>
                    <td><span class="actions">
                      <Act class="small" aria-label={`Extend ${it.path}`} onClick={() => extend(it)}>Extend</Act>
                      <Act class="small danger" aria-label={`Delete ${it.path}`} onClick={() => end(it)}>Delete</Act>
                    </span></td>
                  </tr>
                ))}
              </tbody>
            </table>
          </Scroll>
        </Card>
      )}
      {all?.length !== 0 && <Cli line={cli.environments()} />}
    </>
  );
}

/** How many of its apps are how. */
function Words({ of: { apps } }: { of: Environment }) {
  const words = [...new Set(apps.map((it) => it.status))];
  return <>{words.length === 0 ? "none" : words.map((word) => <span key={word}><Chip tone={tone(word)}>{apps.filter((it) => it.status === word).length} {word}</Chip> </span>)}</>;
}
