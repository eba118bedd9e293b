// All apps: what runs, and how.
import { computed } from "@preact/signals";
import { useEffect, useRef, useState } from "preact/hooks";
import { may } from "../../api/session.ts";
import { appsChanged, everything, ids, isLoaded, summary } from "../../api/store.ts";
import { cli } from "../../lib/cli.ts";
import { passes, toggleStatus } from "../../lib/filter.ts";
import { figure, imageName, mib, nextRun } from "../../lib/format.ts";
import { absolute, treeOrder } from "../../lib/paths.ts";
import { later } from "../../parts/later.tsx";
import { Ago, Card, Cli, Empty, HealthBar, Heading, Icon, Scroll, StatusChip } from "../../parts/parts.tsx";
import { LockChips } from "../../parts/locks.tsx";
import { ProblemBanner } from "../../parts/problem-banner.tsx";
import { SectionTabs } from "../../shell/navigation.tsx";
import { appHref, href, parameter, setParameters } from "../../shell/router.ts";
import { WORDS, capital, tone } from "../../status.ts";

const GroupActions = later(undefined, () => import("./group.tsx").then((it) => it.GroupActions));
const Pods = later(undefined, () => import("./group.tsx").then((it) => it.Pods));

/** So many rows are drawn at once; more come as they are scrolled to. */
const ROWS = 120;

/** A longer reason is shown below the status, where it can wrap. */
const REASON_CHARS_MAX = 16;

/** The word of every app. */
const words = computed(() => {
  appsChanged.value;
  return new Map(ids.value.map((id) => [id, summary(id)?.peek().status ?? ""] as const));
});

const counts = computed(() => {
  const found = new Map<string, number>();
  for (const word of words.value.values()) found.set(word, (found.get(word) ?? 0) + 1);
  return found;
});

/** A line of the list: an app, or a group and how many are in it. */
type Row = { app: string; depth: number } | { group: string; depth: number; n: number; isOpen: boolean };

export function AppsPage() {
  const filter = parameter("filter");
  const isFlat = parameter("view") === "flat";
  const shown = ids.value.filter((id) => words.value.has(id) && passes(summary(id)!.peek(), filter));
  const closed = new Set(parameter("closed").split(",").filter(Boolean));
  const rows = isFlat ? shown.map((id) => ({ app: id, depth: 0 })) : tree(shown.toSorted(treeOrder), filter ? new Set() : closed);
  const all = ids.value.length;
  const group = absolute(/^group:(\/\S+)$/.exec(filter.trim())?.[1] ?? "");
  const pods = everything.value.filter((it) => it.kind === "pod" && passes(it, filter));
  return (
    <>
      <Heading title="Apps" aside={isLoaded.value && all > 0 && (shown.length === all ? `${all}` : `${shown.length} of ${all} shown`)}>
        {all > 0 && (
          <span class="seg" role="group" aria-label="View">
            <button type="button" aria-pressed={!isFlat} onClick={() => setParameters({ view: "" })}>Tree</button>
            <button type="button" aria-pressed={isFlat} onClick={() => setParameters({ view: "flat" })}>Flat</button>
          </span>
        )}
        {may("deployer") && <a class="button primary" href={href("/new")}>New app</a>}
      </Heading>
      <SectionTabs page="/apps" />
      {!filter && <ProblemBanner />}
      {all > 0 && (
        <div class="row" role="search">
          <label class="row">
            Filter
            <input type="search" data-filter size={28} value={filter} placeholder="status:waiting label:team=pay" spellcheck={false}
              onInput={(event) => setParameters({ filter: event.currentTarget.value })} />
          </label>
          <span class="row" role="group" aria-label="Filter by status">
            {WORDS.filter((it) => counts.value.has(it)).map((it) => (
              <button key={it} type="button" class="small" aria-pressed={filter.split(/\s+/).includes(`status:${it}`)}
                onClick={() => setParameters({ filter: toggleStatus(filter, it) })}>
                <Icon name={tone(it)} /> {capital(it)} {counts.value.get(it)}
              </button>
            ))}
          </span>
        </div>
      )}
      {group !== "/" && shown.length > 0 && may("deployer") && <GroupActions group={group} />}
      {!isLoaded.value ? <p class="muted" aria-busy="true">Loading…</p>
      : all === 0 ? <First />
      : shown.length === 0 ? (
        <Empty><p><strong>No apps match the filter.</strong></p><button type="button" onClick={() => setParameters({ filter: "" })}>Show all {all}</button></Empty>
      ) : <Table rows={rows} closed={closed} />}
      {all > 0 && <Cli line={cli.apps()} />}
      {pods.length > 0 && <Pods pods={pods} />}
    </>
  );
}

/** Nothing runs yet. */
const First = () => (
  <Card title="No apps yet">
    <p>An app runs identical instances of a Docker image on nodes that have free capacity.</p>
    {may("deployer") && <p><a class="button primary" href={href("/new")}>Create an app</a></p>}
    <p class="muted">Or use the CLI:</p>
    <Cli line="ekiden deploy app.json --wait" />
  </Card>
);

function tree(shown: string[], closed: Set<string>): Row[] {
  const sizes = new Map<string, number>();
  const parents = (id: string): string[] => {
    const parts = id.split("/").slice(1, -1);
    return parts.map((_, n) => `/${parts.slice(0, n + 1).join("/")}`);
  };
  for (const id of shown) for (const it of parents(id)) sizes.set(it, (sizes.get(it) ?? 0) + 1);
  const rows: Row[] = [];
  const told = new Set<string>();
  for (const id of shown) {
    const groups = parents(id);
    let isHidden = false;
    for (const [depth, group] of groups.entries()) {
      if (!told.has(group) && !isHidden) rows.push({ group, depth, n: sizes.get(group) ?? 0, isOpen: !closed.has(group) });
      told.add(group);
      isHidden ||= closed.has(group);
    }
    if (!isHidden) rows.push({ app: id, depth: groups.length });
  }
  return rows;
}

function Table({ rows, closed }: { rows: Row[]; closed: Set<string> }) {
  const [n, setN] = useState(ROWS);
  const end = useRef<HTMLTableRowElement>(null);
  useEffect(() => {
    if (!end.current) return;
    const seen = new IntersectionObserver((entries) => entries.some((it) => it.isIntersecting) && setN((before) => before + ROWS), { rootMargin: "400px" });
    seen.observe(end.current);
    return () => seen.disconnect();
  }, [n, rows.length > n]);
  const toggle = (group: string): void => {
    const next = new Set(closed);
    if (!next.delete(group)) next.add(group);
    setParameters({ closed: [...next].join(",") });
  };
  return (
    <div class="card">
      <Scroll label="Apps">
        <table class="bare" aria-rowcount={rows.length + 1}>
          <thead>
            <tr>
              <th scope="col">App</th><th scope="col">Status</th><th scope="col">Instances</th>
              <th scope="col" class="num opt" title="CPUs and memory, for all instances">Reserved</th><th scope="col" class="opt">Image</th><th scope="col" class="opt">Changed</th>
            </tr>
          </thead>
          <tbody>
            {rows.slice(0, n).map((row) =>
              "app" in row ? <AppRow key={row.app} id={row.app} depth={row.depth} /> : (
                <tr key={`${row.group}/`} class="group">
                  <th scope="row" colSpan={6} style={{ "--depth": row.depth }} class="indented">
                    <button type="button" class="twist" aria-expanded={row.isOpen} aria-label={`Group ${row.group}`} onClick={() => toggle(row.group)}><Icon name="right" /></button>
                    <a href={href("/apps", { filter: `group:${row.group}` })}>{row.group}</a> <span class="hint">{row.n}</span>
                  </th>
                </tr>
              ),
            )}
            {rows.length > n && <tr ref={end}><td colSpan={6} class="muted">{rows.length - n} more…</td></tr>}
          </tbody>
        </table>
      </Scroll>
    </div>
  );
}

function AppRow({ id, depth }: { id: string; depth: number }) {
  const it = summary(id)?.value;
  if (!it) return null;
  const isLong = (it.reason?.length ?? 0) > REASON_CHARS_MAX;
  const isBad = it.status === "crash-looping" || it.status === "delayed" || it.status === "degraded";
  return (
    <tr>
      <th scope="row" style={{ "--depth": depth }} class="indented">
        <a href={appHref(id)}>{depth > 0 ? id.slice(id.lastIndexOf("/") + 1) : id}</a>
      </th>
      <td>
        <span class="row"><StatusChip of={isLong ? { id, status: it.status } : it} /><LockChips id={id} /></span>
        {isLong && <div class="hint reason" title={it.reason}>{clip(it.reason ?? "")}</div>}
        {isBad && it.lastFailure && !/^exited with code \d+$/.test(it.lastFailure.message) && <div class="hint reason opt">{clip(it.lastFailure.message)}</div>}
      </td>
      {it.job && !it.job.run
        ? <td class="hint">{it.job.nextRunAt ? <>next run <span class="nowrap">{nextRun(it.job.nextRunAt, it.job.timeZone)}</span></> : it.status === "suspended" ? "not scheduled" : "runs when deployed"}</td>
        : <td class="nowrap"><span class="opt"><HealthBar of={it.instances} /> </span>{`${it.instances.running} / ${it.instances.wanted}`}</td>}
      <td class="num opt hint">{figure(it.cpus * it.instances.wanted)} CPU<br />{mib(it.mem * it.instances.wanted)}</td>
      <td class="opt image"><code class="clipped" title={it.image}>{imageName(it.image ?? "no image")}</code>{it.runningImages && <div class="hint clipped" title={it.runningImages.join(", ")}>running: {it.runningImages.map(imageName).join(", ")}</div>}</td>
      <td class="opt hint nowrap"><Ago time={it.configuredAt} /></td>
    </tr>
  );
}

const clip = (text: string, max = 70): string => (text.length > max ? `${text.slice(0, max - 1)}…` : text);
