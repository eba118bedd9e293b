// The landing page: every project with its health, URLs and last deploy.
import { problems } from "../../api/problems.ts";
import { may, session } from "../../api/session.ts";
import { deployments } from "../../api/store.ts";
import type { AppSummary, Route } from "../../api/types.ts";
import { count } from "../../lib/format.ts";
import { appSubject } from "../../lib/problems.ts";
import { type Project, deploysOf, environmentLabel, health, lastDeploy, mainEnvironments, subjectsOf, withoutReleaseJobs, worstProjectsFirst } from "../../lib/projects.ts";
import { hasSetting } from "../../lib/settings.ts";
import { Ago, Card, Cli, Empty, Heading, StatusChip } from "../../parts/parts.tsx";
import { ProblemBanner } from "../../parts/problem-banner.tsx";
import { href, parameter, projectHref, setParameters } from "../../shell/router.ts";
import { AppName, HealthChip, HealthIcon, type Overview, ShortUrl, deployResult, deployTitle, routesOf, useProjects } from "./parts.tsx";

/** The page shows at most this many projects, and as many apps outside projects. */
const SHOWN_MAX = 60;
const URLS_MAX = 2;
const PROBLEMS_MAX = 2;

export function ProjectsPage() {
  const all = useProjects();
  const text = parameter("filter").trim().toLowerCase();
  const isEmpty = all?.projects.length === 0 && all.others.length === 0;
  return (
    <>
      <Heading title="Projects" aside={all && all.projects.length > 0 && `${all.projects.length}`}>
        {all && !isEmpty && <input type="search" data-filter aria-label="Filter projects" placeholder="Filter by name or URL" value={parameter("filter")} onInput={(event) => setParameters({ filter: event.currentTarget.value })} />}
        {may("deployer") && <a class="button primary" href={href("/new")}>New app</a>}
      </Heading>
      <ProblemBanner />
      {!all ? <p class="muted" aria-busy="true">Loading…</p> : isEmpty ? <FirstProject /> : <Listing all={all} text={text} />}
    </>
  );
}

function Listing({ all, text }: { all: Overview; text: string }) {
  const byUrl = new Set(all.routes.filter((it) => it.url.includes(text)).map((it) => it.app));
  const matches = (it: AppSummary): boolean => it.id.includes(text) || byUrl.has(it.id);
  const projects = worstProjectsFirst(all.projects.filter((it) => it.environments.some((environment) => environment.apps.some(matches))), problems.value);
  const others = withoutReleaseJobs(all.others).filter(matches);
  if (projects.length + others.length === 0) return <Empty><p><strong>No project or app matches “{text}”.</strong></p></Empty>;
  const loose = others.length > 0 && <OtherApps apps={others} routes={all.routes} />;
  const hasProblems = (apps: AppSummary[]): boolean => problems.value.about(apps.map(appSubject)).attention.length > 0;
  const areOthersFailing = hasProblems(others) && !hasProblems(projects[0]?.environments.flatMap((it) => it.apps) ?? []);
  return (
    <>
      {areOthersFailing && loose}
      {projects.length > 0 && <ul class="projects" aria-label="Projects">{projects.slice(0, SHOWN_MAX).map((it) => <ProjectCard key={it.path} of={it} all={all} />)}</ul>}
      {projects.length > SHOWN_MAX && <p class="muted">Showing {SHOWN_MAX} of {projects.length} projects. Use the filter to find the others.</p>}
      {!areOthersFailing && loose}
    </>
  );
}

function ProjectCard({ of, all }: { of: Project; all: Overview }) {
  const main = of.environments[0]!;
  const lasting = of.environments.filter((it) => !it.preview);
  const previews = of.environments.filter((it) => it.preview);
  const apps = mainEnvironments(of).flatMap((it) => it.apps);
  const routes = routesOf(main.apps, all.routes);
  const { attention } = problems.value.about(subjectsOf(mainEnvironments(of)));
  const last = lastDeploy(deploysOf(apps, deployments.value));
  const hasDrift = all.directories.some((it) => apps.some((app) => it.drifted.includes(app.id)));
  const state = health(mainEnvironments(of), problems.value);
  return (
    <li class={`project-card ${state.tone}`}>
      <div class="title">
        <h2><a href={projectHref(main.group)} title={of.path.slice(1)}>{of.path.slice(1)}</a></h2>
        <HealthChip of={state} />
      </div>
      <p class="muted">{contents(main.apps)}{hasDrift && <> · <span class="drifted">drifted</span></>}</p>
      <div class="urls">
        {routes.slice(0, URLS_MAX).map((it) => <ShortUrl key={it.url} of={it} />)}
        {routes.length > URLS_MAX && <span class="muted">and {routes.length - URLS_MAX} more</span>}
        {routes.length === 0 && <span class="muted">No public URL</span>}
      </div>
      {attention.length > 0 && (
        <ul class="failures">
          {attention.slice(0, PROBLEMS_MAX).map((problem) => <li key={problem.key}>{problem.message}</li>)}
          {attention.length > PROBLEMS_MAX && <li>and {attention.length - PROBLEMS_MAX} more</li>}
        </ul>
      )}
      {(of.environments.length > 1 || main.name !== "") && (
        <div class="environments">
          {lasting.map((it) => <a key={it.group} href={projectHref(it.group)}><HealthIcon of={health([it], problems.value)} />{environmentLabel(of, it)}</a>)}
          {previews[0] && <a href={projectHref(previews[0].group)}><HealthIcon of={health(previews, problems.value)} />{count(previews.length, "preview")}</a>}
        </div>
      )}
      <div class="last-deploy">
        {last ? (
          <>
            <HealthIcon of={deployResult(last)} />
            <a class="one-line" href={href(`/deployment/${last.id}`)}>{deployTitle(last)}</a>
            <span class="nowrap end"><Ago time={last.version} /></span>
          </>
        ) : "No recent deploy"}
      </div>
    </li>
  );
}

/** `2 apps · 1 job · 1 service` */
function contents(all: AppSummary[]): string {
  const kinds = withoutReleaseJobs(all).map((it) => (it.job ? "job" : hasSetting(it, "backingService") ? "service" : "app"));
  return (["app", "job", "service"] as const).flatMap((kind) => (kinds.includes(kind) ? count(kinds.filter((it) => it === kind).length, kind) : [])).join(" · ");
}

function OtherApps({ apps, routes }: { apps: AppSummary[]; routes: Route[] }) {
  const sorted = problems.value.worstFirst(apps, appSubject);
  return (
    <Card title="Apps outside projects" aside={`${apps.length}`} actions={<a href={href("/apps")}>All apps</a>}>
      <ul class="project-rows">
        {sorted.slice(0, SHOWN_MAX).map((it) => (
          <li key={it.id}>
            <div class="what"><AppName of={it} group="/" />{routesOf([it], routes).slice(0, 1).map((route) => <ShortUrl key={route.url} of={route} />)}</div>
            <div class="state"><StatusChip of={it} /></div>
          </li>
        ))}
      </ul>
      {apps.length > SHOWN_MAX && <p class="muted">and {apps.length - SHOWN_MAX} more</p>}
    </Card>
  );
}

const FirstProject = () => (
  <section class="card first-project" aria-labelledby="first-project">
    <h2 id="first-project">Deploy your first project</h2>
    <p class="muted">A project holds apps that belong together, with their databases and URLs. Run these commands in the directory with your code.</p>
    <ol>
      <li>Point the CLI at this cluster.{session.value?.needsToken && <> Also set <code>EKIDEN_TOKEN</code> to your token.</>}<Cli line={`export EKIDEN_URL=${location.origin}`} /></li>
      <li>Write an app file for your code.<Cli line="ekiden init" /></li>
      <li>Build and deploy it. The project appears here.<Cli line="ekiden deploy --wait" /></li>
    </ol>
    {may("deployer") && <p>Already have an image or a Compose file? <a href={href("/new")}>Deploy it from the browser</a>.</p>}
  </section>
);
