// One app: how it is and why, what runs of it, how it came to that, and how to change it.
import { useEffect, useRef } from "preact/hooks";
import { appPath, ask, summaryPath } from "../../api/client.ts";
import { ApiError } from "../../api/refusal.ts";
import { may } from "../../api/session.ts";
import { type App, app, summary } from "../../api/store.ts";
import type { AppSingle, AppSummary, Evidence, Explanation } from "../../api/types.ts";
import { watch } from "../../api/store.ts";
import { likelyCause } from "../../lib/likely-cause.ts";
import { parentOf } from "../../lib/paths.ts";
import { usePolled } from "../../lib/poll.ts";
import { changing } from "../../parts/actions.tsx";
import { Empty, Heading, StatusChip, showCurrent } from "../../parts/parts.tsx";
import { Inside } from "../../parts/environments.tsx";
import { later } from "../../parts/later.tsx";
import { Held } from "../../parts/locks.tsx";
import { ManagedApp } from "../../parts/managed.tsx";
import { AppVolumes } from "../../parts/volumes.tsx";
import { appHref, href, parameter, projectHref } from "../../shell/router.ts";
import { isAtRest } from "../../status.ts";
import { AppDeployments } from "./history.tsx";
import { headline } from "./headline.ts";
import { Instances } from "./instances.tsx";
import { Logs } from "./logs.tsx";
import { Metrics } from "./metrics.tsx";
import { Overview } from "./overview.tsx";
import { Shells } from "./terminal.tsx";
import { Toolbar } from "./toolbar.tsx";
import { Versions } from "./versions.tsx";

/** What the tabs get. */
export interface Part {
  app: App;
  /** Why it misses instances, and what its deployment waits for. */
  why: Explanation | undefined;
  /** How it is. */
  how: AppSummary;
}

const Configuration = later<Part>(undefined, () => import("../editing.ts").then((it) => it.Configuration));

/** The parts of the page, by the name in its address. */
const TABS: { name: string; tab: string; count?: (it: App) => number; part: preact.ComponentType<Part> }[] = [
  { name: "Overview", tab: "", part: Overview },
  { name: "Instances", tab: "instances", count: (it) => it.tasks?.length ?? 0, part: Instances },
  { name: "Logs", tab: "logs", part: Logs },
  { name: "Terminal", tab: "terminal", part: Shells },
  { name: "Metrics", tab: "metrics", part: Metrics },
  { name: "Deployments", tab: "deployments", part: AppDeployments },
  { name: "Configuration", tab: "configuration", part: Configuration },
  { name: "Versions", tab: "versions", part: Versions },
];

export function AppPage({ id }: { id: string }) {
  useEffect(() => watch(id), [id]);
  const it = app(id);
  const known = summary(id)?.value;
  const rests = isAtRest(known?.status ?? "");
  const explained = usePolled(id, () => ask<Explanation>("GET", `${summaryPath(id)}/explain`), it !== undefined && !rests);
  // The first reading says sooner than the list that there is none.
  const found = usePolled(id, () => Promise.all([ask<AppSingle>("GET", appPath(id)), ask<AppSummary>("GET", summaryPath(id))]), false);
  // What was there and is no more was deleted; the first reading says nothing of that.
  const wasThere = useRef(false);
  const strip = useRef<HTMLUListElement>(null);
  useEffect(() => showCurrent(strip.current), [parameter("tab"), it === undefined]);
  wasThere.current ||= it !== undefined;
  const isGone = wasThere.current && !it;
  const shown = isGone ? undefined : (it ?? found.value?.[0].app);
  const how = known ?? found.value?.[1];
  // Between two crashes, the explanation has no log lines for a moment.
  const lastLogged = useRef<Evidence>(undefined);
  const evidence = explained.value?.evidence;
  if (evidence && (evidence.lines.length > 0 || evidence.version !== lastLogged.current?.version)) lastLogged.current = evidence;
  if (!shown || !how) return <Missing id={id} error={isGone ? new ApiError(404, "The app was deleted.") : found.error} />;
  const isCurrent = explained.value?.deployment === changing(shown)?.id || !rests;
  const why = isCurrent && explained.value ? { ...explained.value, evidence: evidence && lastLogged.current } : undefined;
  const cause = why?.evidence && (how.status === "crash-looping" || how.status === "delayed" || how.status === "failed") ? likelyCause(why.evidence) : undefined;
  const tab = TABS.find((part) => part.tab === parameter("tab")) ?? TABS[0]!;
  const group = parentOf(id);
  return (
    <>
      <p class="crumb">
        {group === "/" ? <a href={href("/apps")}>Apps</a> : <><a href={href("/projects")}>Projects</a> / <a href={projectHref(group)}>{group.slice(1)}</a></>} /
      </p>
      <div class="row head-row">
        <Heading title={id.slice(id.lastIndexOf("/") + 1)} />
        <span role="status"><StatusChip of={how} /></span>
        <Toolbar app={shown} how={how} />
      </div>
      <p class="lead">{headline(how, why)}</p>
      {cause && <p class="cause"><code>{cause}</code></p>}
      <Inside id={id} />
      <Held id={id} />
      <ManagedApp id={id} />
      <nav aria-label={`Sections of ${id}`}>
        <ul class="tabs" ref={strip}>
          {TABS.filter((part) => part.tab !== "terminal" || may("operator")).map((part) => (
            <li key={part.tab}>
              <a href={appHref(id, part.tab)} aria-current={part === tab ? "page" : undefined}>{part.name}{part.count ? ` ${part.count(shown)}` : ""}</a>
            </li>
          ))}
        </ul>
      </nav>
      <tab.part app={shown} why={why} how={how} />
    </>
  );
}

function Missing({ id, error }: { id: string; error: ApiError | undefined }) {
  return (
    <>
      <Heading title={id} />
      {!error ? <p class="muted" aria-busy="true">Loading…</p>
      : error.status === 404 ? (
        <Empty>
          <p><strong>App {id} not found.</strong> It may have been deleted.</p>
          <p><a href={href("/apps")}>All apps</a> · <a href={href("/events", { filter: id })}>Show events</a></p>
        </Empty>
      ) : <p role="alert">{error.message}</p>}
      {error?.status === 404 && <AppVolumes id={id} />}
    </>
  );
}
