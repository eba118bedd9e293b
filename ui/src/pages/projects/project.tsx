// One project: an environment's URLs, apps, services and deploys.
import { problems } from "../../api/problems.ts";
import { deployments, everything } from "../../api/store.ts";
import type { Route } from "../../api/types.ts";
import { isWithin } from "../../lib/paths.ts";
import { type Project, type ProjectEnvironment, deploysOf, environmentLabel, health, isFirstDeploy, lastDeploy, locate, subjectsOf } from "../../lib/projects.ts";
import { environmentTargets } from "../../lib/rollback.ts";
import { environmentHref, lasts } from "../../parts/environments.tsx";
import { Held, Link } from "../../parts/locks.tsx";
import { Managed } from "../../parts/managed.tsx";
import { Act, Card, Empty, Heading, Icon } from "../../parts/parts.tsx";
import { rollBack } from "../../parts/planned-rollback.tsx";
import { href, projectHref } from "../../shell/router.ts";
import { ActivityCard } from "../activity/card.tsx";
import { ProblemsAbout } from "../problems/cards.tsx";
import { Apps, Services } from "./contents.tsx";
import { LastDeploy } from "./deploys.tsx";
import { HealthChip, HealthIcon, type Overview, ShortUrl, canOpen, routesOf, useProjects } from "./parts.tsx";

export function ProjectPage({ path }: { path: string }) {
  const all = useProjects();
  const found = all && locate(all.projects, path);
  return (
    <>
      <p class="crumb"><a href={href("/projects")}>Projects</a> /</p>
      {all && found ? <Environment all={all} project={found.project} of={found.environment} /> : (
        <>
          <Heading title={path.slice(1)} />
          {!all ? <p class="muted" aria-busy="true">Loading…</p> : (
            <Empty>
              <p><strong>Project {path} not found.</strong> Its apps may have been deleted.</p>
              <p><a href={href("/projects")}>All projects</a> · <a href={href("/apps", { filter: `group:${path}` })}>Apps in this group</a></p>
            </Empty>
          )}
        </>
      )}
    </>
  );
}

function Environment({ all, project, of }: { all: Overview; project: Project; of: ProjectEnvironment }) {
  const { group, apps, preview } = of;
  const routes = routesOf(apps, all.routes);
  const history = deploysOf(apps, deployments.value);
  const last = lastDeploy(history);
  const directories = all.directories.filter((it) => apps.some((app) => Object.hasOwn(it.apps, app.id)));
  const nested = project.environments.filter((it) => it !== of && isWithin(it.group, group));
  const covers = (path: string): boolean => isWithin(path, group) && !nested.some((it) => isWithin(path, it.group));
  const targets = isFirstDeploy(history) ? [] : environmentTargets(of, everything.value, history[0]);
  const site = routes.find(canOpen);
  const hasEnvironments = project.environments.length > 1 || of.name !== "";
  const name = project.path.slice(1);
  return (
    <>
      <div class="row head-row">
        <Heading title={name} />
        <span role="status"><HealthChip of={health([of], problems.value)} /></span>
        <span class="row end toolbar">
          {site && <a class="button primary" href={site.url} target="_blank" rel="noreferrer noopener"><Icon name="open" />Open</a>}
          {targets.length > 0 && <Act onClick={() => rollBack(`Roll back ${name}${hasEnvironments ? ` (${environmentLabel(project, of)})` : ""}`, targets)}><Icon name="undo" />Roll back</Act>}
        </span>
      </div>
      {hasEnvironments && (
        <nav aria-label={`Environments of ${name}`}>
          <ul class="tabs environment-tabs">
            {project.environments.map((it) => (
              <li key={it.group}>
                <a href={projectHref(it.group)} aria-current={it === of ? "page" : undefined}><HealthIcon of={health([it], problems.value)} />{environmentLabel(project, it)}{it.preview && <span class="tag">preview</span>}</a>
              </li>
            ))}
          </ul>
        </nav>
      )}
      {preview && <p class="preview-note muted">Preview of {preview.base} by {preview.owner}. {lasts(preview)}. {preview.link && <><Link of={preview} /> · </>}<a href={environmentHref(preview.path)}>Manage preview</a></p>}
      <Held id={group} />
      {directories.map((it) => <Managed key={`${it.name} ${it.environment}`} by={it} covers={covers} />)}
      <div class="two project">
        <div class="col">
          <ProblemsAbout subjects={subjectsOf([of])} showsLogs />
          {last && <LastDeploy of={last} apps={apps} />}
          <Apps of={of} />
          <Services of={of} />
        </div>
        <div class="col">
          <Urls routes={routes} group={group} />
          <ActivityCard path={group} shows={({ app }) => !nested.some((other) => isWithin(app ?? "", other.group))} />
          <Card title="More in this group" aside={<code>{group}</code>}>
            <p class="links">
              <a href={href("/apps", { filter: `group:${group}` })}>Group actions</a>
              <a href={href("/deployments", { app: `${group}/` })}>Deploy history</a>
              <a href={href("/secrets", { filter: group })}>Secrets</a>
              <a href={href("/data", { filter: group })}>Snapshots</a>
              <a href={href("/events", { filter: group })}>Events</a>
            </p>
          </Card>
        </div>
      </div>
    </>
  );
}

const Urls = ({ routes, group }: { routes: Route[]; group: string }) => (
  <Card title="URLs">
    {routes.length === 0 ? <p class="muted">No public URL. To get one, add <code>ingress</code> to an app in the app file.</p> : (
      <ul class="project-rows">
        {routes.map((it) => (
          <li key={it.url}>
            <div class="what">
              <ShortUrl of={it} />
              <span class="hint">{it.app.slice(group.length + 1)} · {traffic(it)}</span>
              {(it.warning || it.endpoints === 0) && <span class="caution">{it.warning ?? "No instance receives traffic"}</span>}
            </div>
          </li>
        ))}
      </ul>
    )}
  </Card>
);

const traffic = ({ traffic: { requestRate, errorRate } }: Route): string =>
  requestRate === 0 ? "no recent requests" : `${Number(requestRate.toPrecision(2))} requests/s${errorRate > 0 ? `, ${Number((errorRate * 100).toPrecision(2))} % errors` : ""}`;
