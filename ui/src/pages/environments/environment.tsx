// One environment: what is in it, in whose stead, and where that answers.
import { environments, readEnvironments } from "../../api/environments.ts";
import { nodes, summary } from "../../api/store.ts";
import type { Environment, EnvironmentApp } from "../../api/types.ts";
import { Url } from "../../kit/url.tsx";
import { cli } from "../../lib/cli.ts";
import { original } from "../../lib/environments.ts";
import { ago, count, now, span } from "../../lib/format.ts";
import { usePolled } from "../../lib/poll.ts";
import { end, extend, lasts, rest, swap } from "../../parts/environments.tsx";
import { Link } from "../../parts/locks.tsx";
import { Act, Card, Cli, Copy, Empty, Heading, Scroll, StatusChip } from "../../parts/parts.tsx";
import { appHref, href } from "../../shell/router.ts";
import { usesConsul } from "../../lib/consul.ts";

export function EnvironmentPage({ path }: { path: string }) {
  const { error } = usePolled("environments", readEnvironments, true);
  const it = environments.value?.find((known) => known.path === path);
  if (!it) return (
    <>
      <Heading title={path} />
      {error || environments.value
        ? <Empty><p><strong>{error?.message ?? `Environment ${path} not found.`}</strong> {!error && "It may have expired or been deleted."}</p><p><a href={href("/environments")}>All environments</a></p></Empty>
        : <p class="muted" aria-busy="true">Loading…</p>}
    </>
  );
  const { apps, base } = it;
  return (
    <>
      <p class="crumb"><a href={href("/environments")}>Environments</a> /</p>
      <Heading title={path}>
        <Act onClick={() => extend(it)}>Extend</Act>
        {apps.length > 0 && <Act onClick={() => rest(it)}>{it.asleep ? "Resume" : "Suspend"}</Act>}
        {base && <Act onClick={() => swap(it)}>Add apps</Act>}
        <Act class="danger" onClick={() => end(it)}>Delete</Act>
      </Heading>
      <p class="lead">
        {base && <>Runs {count(apps.length, "app")}; the rest come from <a href={href("/apps", { filter: `group:${base}` })}>{base}</a>. </>}{lasts(it)}.
        {it.wakesOnRequest ? " Sleeping: the next request wakes its apps."
          : it.asleep ? " Suspended: its apps have no instances until you resume it."
          : it.sleepsAt && ` Sleeps within ${span(Date.parse(it.sleepsAt) - now.value)} unless it is changed or used.`}
      </p>
      <p class="muted">Created by {it.owner} {ago(it.since)}. <Link of={it} /></p>
      <Card title="Apps" aside={`${apps.length}`}>
        {apps.length === 0 ? <Empty>No apps yet. Apps that you deploy here are deleted with the environment.</Empty> : (
          <Scroll label={`Apps of ${path}`}>
            <table>
              <thead><tr><th scope="col">App</th><th scope="col">Status</th><th scope="col">Image</th><th scope="col">Endpoints</th><td /></tr></thead>
              <tbody>{apps.map((app) => <Row key={app.id} of={it} app={app} />)}</tbody>
            </table>
          </Scroll>
        )}
        <Cli line={cli.environment(path)} />
      </Card>
    </>
  );
}

function Row({ of, app: { id, status, image, services, serviceAddress, addresses, urls } }: { of: Environment; app: EnvironmentApp }) {
  const how = summary(id)?.value;
  const name = id.slice(of.path.length + 1);
  const first = original(of, id);
  return (
    <tr>
      <th scope="row">{how?.kind === "pod" ? name : <a href={appHref(id)}>{name}</a>}</th>
      <td><StatusChip of={how ?? { id, status }} /></td>
      <td class="image"><code>{image ?? "–"}</code></td>
      <td class="endpoints">
        {urls?.map((it) => <div key={it}><Url of={it} /></div>)}
        {addresses.filter((it) => /:\d+$/.test(it)).map((it) => <div key={it}><a href={`http://${it}/`} target="_blank" rel="noreferrer noopener"><code>{it}</code></a></div>)}
        {serviceAddress && <div><code>{serviceAddress}</code> <Copy text={serviceAddress} what={serviceAddress} /></div>}
        {services.length > 0 && usesConsul(nodes.value ?? []) && <details><summary>Consul names</summary>{services.map((it) => <div key={it}><code>{it}</code> <Copy text={it} what={it} /></div>)}</details>}
      </td>
      <td>{first && summary(first) && <Act class="small" aria-label={`Change image of ${name}`} onClick={() => swap(of, name, image)}>Change image</Act>}</td>
    </tr>
  );
}
