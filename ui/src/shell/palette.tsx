// Ctrl-K: every page, app and node by its name, and every action in the CLI's words.
import { signal } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { environments, readEnvironments } from "../api/environments.ts";
import { useResource } from "../api/resource.ts";
import { may, mayEverywhere } from "../api/session.ts";
import { deployments, ids, nodes, summary, waiting } from "../api/store.ts";
import type { Route, RouteList, Secret, SecretList } from "../api/types.ts";
import { cli } from "../lib/cli.ts";
import { usePolled } from "../lib/poll.ts";
import { firstVersions } from "../lib/versions.ts";
import { resetDelay, verbs } from "../parts/actions.tsx";
import { end, environmentHref, extend, preview } from "../parts/environments.tsx";
import { lock } from "../parts/locks.tsx";
import { Dialog } from "../parts/parts.tsx";
import { PLACES } from "./places.ts";
import { appHref, go, href, path } from "./router.ts";

export const isPaletteOpen = signal(false);

/** More are not shown: who types on sees others. */
const SHOWN_MAX = 12;

interface Entry {
  name: string;
  line: string;
  run: () => void;
}

function entries(routes: Route[], secrets: Secret[]): Entry[] {
  const here = path.peek();
  const current = here.startsWith("/app/") ? summary(decodeURIComponent(here.slice(4)))?.peek() : undefined;
  const lines: Record<string, string> = {
    Cluster: "ekiden cluster doctor", Jobs: "ekiden job list", Services: "ekiden service list", Routes: "ekiden route list", Apps: cli.apps(), Deployments: cli.deployments(), Releases: cli.releases(), Waiting: cli.queue(), Nodes: cli.nodes(), Volumes: cli.volumes(), Environments: cli.environments(), Locks: cli.locks(), Secrets: cli.secrets(), Events: cli.events(), About: cli.version(),
  };
  const all = ids.value.flatMap((id) => summary(id)?.peek() ?? []);
  const created = firstVersions(deployments.peek());
  const acts = may("deployer");
  const does = (it: typeof all) => (acts ? it : []).flatMap((one) => verbs(one).map((verb) => ({ name: `${verb.name} ${one.id}`, line: verb.line, run: verb.run })));
  const opens = (it: typeof all) => it.flatMap(({ id, configuredAt }) => [
    { name: `Logs of ${id}`, line: cli.logs(id), run: () => go(appHref(id, "logs")) },
    ...(acts ? [
      ...(created.has(`${id} ${configuredAt}`) ? [] : [{ name: `Roll back ${id}`, line: `ekiden rollback ${id}`, run: () => void import("../parts/previous-version.ts").then((it) => it.rollBackLastChange(id)) }]),
      { name: `Run a command in ${id}`, line: `ekiden run ${id} -- COMMAND`, run: () => void import("../pages/jobs/command.tsx").then((it) => it.runCommand(id)) },
      { name: `Edit ${id}`, line: cli.edit(id), run: () => go(appHref(id, "configuration")) },
    ] : []),
  ]);
  return [
    ...(current ? [...does([current]), ...opens([current])] : []),
    ...PLACES.map((it) => ({ name: it.name, line: lines[it.name] ?? "", run: () => go(href(it.page)) })),
    { name: "Release stats", line: cli.flow(), run: () => go(href("/flow")) },
    { name: "Performance", line: cli.compare("APP"), run: () => go(href("/performance")) },
    { name: "Policies and quotas", line: "ekiden auth policy list", run: () => go(href("/policies")) },
    { name: "Data snapshots", line: cli.data(), run: () => go(href("/data")) },
    { name: "Backups", line: cli.data(), run: () => go(href("/backups")) },
    ...(acts ? [
      { name: "New app", line: cli.create(), run: () => go(href("/new")) },
      { name: "New job", line: cli.create(), run: () => go(href("/new", { kind: "job" })) },
      { name: "New preview", line: "ekiden preview up", run: preview },
      { name: "Lock a group", line: cli.lock("", "", "2h"), run: () => lock() },
    ] : []),
    ...(may("admin") ? [{ name: "Users and tokens", line: "ekiden auth token list", run: () => go(href("/tokens")) }] : []),
    ...(mayEverywhere("admin") ? [{ name: "Audit log", line: cli.audit(false), run: () => go(href("/audit")) }] : []),
    ...all.map((it) => ({ name: it.id, line: cli.app(it.id), run: () => go(appHref(it.id)) })),
    ...(environments.value ?? []).flatMap((it) => [
      { name: it.path, line: cli.environment(it.path), run: () => go(environmentHref(it.path)) },
      ...(acts ? [{ name: `Extend ${it.path}`, line: cli.extend(it.path, "72h"), run: () => extend(it) }, { name: `Delete ${it.path}`, line: cli.end(it.path), run: () => end(it) }] : []),
    ]),
    ...routes.map((it) => ({ name: `${it.name} → ${it.app}`, line: "ekiden route list", run: () => go(appHref(it.app)) })),
    ...secrets.map((it) => ({ name: `secret ${it.path}`, line: cli.secrets(), run: () => go(href("/secrets", { filter: it.path })) })),
    ...(nodes.value ?? []).map((it) => ({ name: `node ${it.name}`, line: cli.nodes(), run: () => go(href(`/node/${encodeURIComponent(it.name)}`)) })),
    ...does(all.filter((it) => it !== current)),
    ...opens(all.filter((it) => it !== current)),
    ...waiting.value.filter((it) => acts && it.nextRetryAt).map(({ id }) => ({ name: `Retry ${id} now`, line: cli.reset(id), run: () => void resetDelay(id) })),
  ];
}

/** How well a name fits what was typed: less is better; nothing if it does not. */
export function fits(name: string, typed: string): number | undefined {
  const [text, wanted] = [name.toLowerCase(), typed.toLowerCase().split(/\s+/).filter(Boolean)];
  let rank = text.length / 1000;
  for (const it of wanted) {
    const at = text.indexOf(it);
    if (at < 0) return undefined;
    rank += at === 0 || /[\s/-]/.test(text[at - 1] ?? "") ? 0 : 1;
  }
  return rank;
}

export function Palette() {
  usePolled("environments", readEnvironments, false);
  const [typed, setTyped] = useState("");
  const [at, setAt] = useState(0);
  const list = useRef<HTMLUListElement>(null);
  const routes = useResource<RouteList>("/v3/routes").value?.routes ?? [];
  const secrets = useResource<SecretList>("/v3/secrets").value?.secrets ?? [];
  const ranked = entries(routes, secrets).flatMap((it, n) => {
    const rank = fits(`${it.name} ${it.line.replace(/^ekiden /, "")}`, typed);
    const own = fits(it.name, typed);
    return rank === undefined ? [] : [{ it, rank: typed ? (own ?? rank + 2) : n / 1000 }];
  });
  const found = ranked.sort((a, b) => a.rank - b.rank).slice(0, SHOWN_MAX).map((it) => it.it);
  const chosen = Math.min(at, found.length - 1);
  useEffect(() => {
    list.current?.querySelector("[aria-selected=true]")?.scrollIntoView({ block: "nearest" });
  }, [chosen]);
  const close = (): void => {
    isPaletteOpen.value = false;
  };
  const run = (it: Entry | undefined): void => {
    if (!it) return;
    close();
    // The dialog gives the keyboard back first.
    setTimeout(it.run, 0);
  };
  const press = (event: KeyboardEvent): void => {
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    if (step && found.length > 0) setAt((chosen + step + found.length) % found.length);
    else if (event.key === "Enter") run(found[chosen]);
    else return;
    event.preventDefault();
  };
  return (
    <Dialog title="Search or run" onClose={close} wide>
      <input
        class="full"
        role="combobox"
        aria-label="Name of a page, app, node or action"
        aria-expanded="true"
        aria-controls="palette-list"
        aria-activedescendant={found.length > 0 ? `palette-${chosen}` : undefined}
        autocomplete="off"
        spellcheck={false}
        autofocus
        placeholder="Search apps, hosts, secrets, pages and actions"
        value={typed}
        onInput={(event) => (setTyped(event.currentTarget.value), setAt(0))}
        onKeyDown={press}
      />
      <ul class="palette" role="listbox" id="palette-list" aria-label="Results" ref={list}>
        {found.map((it, n) => (
          <li key={it.name} id={`palette-${n}`} role="option" aria-selected={n === chosen} onClick={() => run(it)} onMouseMove={() => n !== chosen && setAt(n)}>
            <span>{it.name}</span>
            <code class="muted">{it.line}</code>
          </li>
        ))}
      </ul>
      {found.length === 0 && <p class="muted" role="status">No results.</p>}
    </Dialog>
  );
}
