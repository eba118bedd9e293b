// The frame around every page: where to go, how the server is, what was done.
import { signal } from "@preact/signals";
import { useEffect } from "preact/hooks";
import { heardAt } from "../api/client.ts";
import { link, tryNow } from "../api/live.ts";
import { isStranger, may } from "../api/session.ts";
import { refresh, trouble } from "../api/store.ts";
import { clock, now, span } from "../lib/format.ts";
import { dialog, lastingDialog } from "../parts/actions.tsx";
import { later } from "../parts/later.tsx";
import { Chip, Heading, Icon } from "../parts/parts.tsx";
import { UnsavedEdits } from "../parts/unsaved.tsx";
import { AboutPage } from "../pages/about/about.tsx";
import { AppsPage } from "../pages/apps/apps.tsx";
import { LocksPage } from "../pages/locks/locks.tsx";
import logo from "../icon.svg";
import { AccountButton } from "./account.tsx";
import { Login } from "./login.tsx";
import { Navigation, isMenuOpen } from "./navigation.tsx";
import { Notices } from "./notices.tsx";
import { Palette, isPaletteOpen } from "./palette.tsx";
import { PLACES } from "./places.ts";
import { go, href, path, url } from "./router.ts";
import { areKeysOn, Help, isHelpOpen } from "./keys.tsx";
import { theme } from "./theme.ts";

const CreatePage = later("New app", () => import("../pages/editing.ts").then((it) => it.CreatePage));
const CostPage = later("Cost", () => import("../pages/cost/cost.tsx").then((it) => it.CostPage));
const AppPage = later("App", () => import("../pages/app/app.tsx").then((it) => it.AppPage));
const projects = () => import("../pages/projects.ts");
const ProjectsPage = later("Projects", () => projects().then((it) => it.ProjectsPage));
const ProjectPage = later("Project", () => projects().then((it) => it.ProjectPage));
const operations = () => import("../pages/operations.ts");
const ClusterPage = later("Cluster", () => operations().then((it) => it.ClusterPage));
const DeploymentPage = later("Deployment", () => operations().then((it) => it.DeploymentPage));
const DeploymentsPage = later("Deployments", () => operations().then((it) => it.DeploymentsPage));
const EventsPage = later("Events", () => operations().then((it) => it.EventsPage));
const JobsPage = later("Jobs", () => operations().then((it) => it.JobsPage));
const NodePage = later("Node", () => operations().then((it) => it.NodePage));
const NodesPage = later("Nodes", () => operations().then((it) => it.NodesPage));
const ActivityPage = later("Activity", () => operations().then((pages) => pages.ActivityPage));
const NotificationsPage = later("Notifications", () => operations().then((pages) => pages.NotificationsPage));
const ProblemsPage = later("Problems", () => operations().then((pages) => pages.ProblemsPage));
const RoutesPage = later("Routes", () => operations().then((it) => it.RoutesPage));
const ServicesPage = later("Services", () => operations().then((it) => it.ServicesPage));
const WaitingPage = later("Waiting", () => operations().then((it) => it.WaitingPage));
const security = () => import("../pages/security.ts");
const AuditPage = later("Audit log", () => security().then((it) => it.AuditPage));
const PoliciesPage = later("Policies", () => security().then((it) => it.PoliciesPage));
const SecretsPage = later("Secrets", () => security().then((it) => it.SecretsPage));
const TokensPage = later("Tokens", () => security().then((it) => it.TokensPage));
const together = () => import("../pages/together.ts");
const ReleasesPage = later("Releases", () => together().then((it) => it.ReleasesPage));
const ReleasePage = later("Release", () => together().then((it) => it.ReleasePage));
const FlowPage = later("Release stats", () => together().then((it) => it.FlowPage));
const PerformancePage = later("Performance", () => together().then((it) => it.PerformancePage));
const AppPerformancePage = later("Performance", () => together().then((it) => it.AppPerformancePage));
const EnvironmentsPage = later("Environments", () => together().then((it) => it.EnvironmentsPage));
const EnvironmentPage = later("Environment", () => together().then((it) => it.EnvironmentPage));
const DataPage = later("Data snapshots", () => together().then((it) => it.DataPage));
const BackupsPage = later("Backups", () => together().then((it) => it.BackupsPage));
const VolumesPage = later("Volumes", () => together().then((it) => it.VolumesPage));

export function Shell() {
  useKeys();
  theme.value;
  return <>{isStranger() ? <Login /> : <Frame />}{lastingDialog.value?.()}</>;
}

function Frame() {
  return (
    <>
      <a class="skip" href="#main">Skip to content</a>
      <div class="frame">
        <header>
          <button type="button" class="narrow-only square quiet" aria-label="Menu" aria-expanded={isMenuOpen.value} aria-controls="menu" onClick={() => (isMenuOpen.value = !isMenuOpen.value)}><Icon name="menu" /></button>
          <a class="brand" href={href("/projects")}><img src={logo} alt="" width={24} height={24} class="wide-only" />Ekiden</a>
          <span class="end" />
          <button type="button" class="find" aria-keyshortcuts="Control+K" aria-haspopup="dialog" onClick={() => (isPaletteOpen.value = true)}>
            <Icon name="search" /> <span class="wide-only">Search or run… </span><kbd class="wide-only">Ctrl K</kbd><span class="vh narrow-only">Search or run</span>
          </button>
          <LinkChip />
          <AccountButton />
        </header>
        <Navigation />
        <main id="main" tabIndex={-1}>
          <Banner />
          <UnsavedEdits />
          <Page />
        </main>
      </div>
      <Notices />
      {dialog.value?.()}
      {isPaletteOpen.value && <Palette />}
      {isHelpOpen.value && <Help />}
    </>
  );
}

function Page() {
  const here = path.value;
  if (here === "/projects" || (here === "/" && url.value.search === "")) return <ProjectsPage />;
  if (here.startsWith("/project/")) return <ProjectPage path={decodeURIComponent(here.slice("/project".length))} />;
  // Older links to the list of apps have no path, only a filter.
  if (here === "/apps" || here === "/") return <AppsPage />;
  if (here === "/cluster") return <ClusterPage />;
  if (here === "/activity") return <ActivityPage />;
  if (here === "/notifications") return <NotificationsPage />;
  if (here === "/problems") return <ProblemsPage />;
  if (here === "/jobs") return <JobsPage />;
  if (here === "/services") return <ServicesPage />;
  if (here === "/routes") return <RoutesPage />;
  if (here === "/new") return <CreatePage />;
  if (here.startsWith("/app/")) return <AppPage id={decodeURIComponent(here.slice(4))} key={here} />;
  if (here === "/deployments") return <DeploymentsPage />;
  if (here.startsWith("/deployment/")) return <DeploymentPage id={here.slice("/deployment/".length)} />;
  if (here === "/releases") return <ReleasesPage />;
  if (here.startsWith("/release/")) return <ReleasePage id={decodeURIComponent(here.slice("/release".length))} />;
  if (here === "/flow") return <FlowPage />;
  if (here === "/performance") return <PerformancePage />;
  if (here.startsWith("/performance/")) return <AppPerformancePage id={decodeURIComponent(here.slice("/performance".length))} />;
  if (here === "/waiting") return <WaitingPage />;
  if (here === "/nodes") return <NodesPage />;
  if (here === "/cost") return <CostPage />;
  if (here.startsWith("/node/")) return <NodePage name={decodeURIComponent(here.slice("/node/".length))} key={here} />;
  if (here === "/environments") return <EnvironmentsPage />;
  if (here.startsWith("/environment/")) return <EnvironmentPage path={decodeURIComponent(here.slice("/environment".length))} />;
  if (here === "/data") return <DataPage />;
  if (here === "/backups") return <BackupsPage />;
  if (here === "/volumes") return <VolumesPage />;
  if (here === "/locks") return <LocksPage />;
  if (here === "/secrets") return <SecretsPage />;
  if (here === "/events") return <EventsPage />;
  if (here === "/tokens" || (here === "/access" && may("admin"))) return <TokensPage />;
  if (here === "/policies" || here === "/access") return <PoliciesPage />;
  if (here === "/audit") return <AuditPage />;
  if (here === "/about") return <AboutPage />;
  return (
    <>
      <Heading title="Page not found" />
      <p>There is no page at <code>{here}</code>. <a href={href("/apps")}>Show all apps</a></p>
    </>
  );
}

function LinkChip() {
  const { how } = link.value;
  const names = { live: "Live", connecting: "Connecting", lost: "Reconnecting" };
  const tones = { live: "ok", connecting: "info", lost: "warn" } as const;
  return <span role="status"><Chip tone={tones[how]}>{names[how]}</Chip></span>;
}

/** It is asked every three seconds; after so long without an answer it is away, milliseconds. */
const SILENCE = 4000;

/** Says that the server is away, and how old is what is shown. */
function Banner() {
  const { how, since } = link.value;
  // A moment's interruption is not worth a word.
  const isLost = how === "lost" && now.value - since > 1500;
  const isAway = isLost && now.value - heardAt.value > SILENCE;
  if (isLost && !isAway && trouble.value === "") {
    return <div class="notice warn" role="alert"><Icon name="warn" /><p>No updates since {clock(since)}, so this page may be out of date. Reconnecting…</p></div>;
  }
  if (!isAway && trouble.value === "") return null;
  const age = heardAt.value === 0 ? "No data has been loaded." : `This data is ${span(now.value - heardAt.value)} old.`;
  return (
    <div class="notice warn" role="alert">
      <Icon name="warn" />
      <p>
        <strong>{isAway ? `The server has not responded since ${clock(since)}.` : trouble.value}</strong> {age} Retrying every few seconds.
      </p>
      <button type="button" class="small" onClick={() => (tryNow(), refresh())}>Retry now</button>
    </div>
  );
}

const beganWithG = signal(0);

/** Keys of every page. Single letters can be turned off: about. */
function useKeys(): void {
  useEffect(() => {
    const press = (event: KeyboardEvent): void => {
      if (event.defaultPrevented) return;
      if ((event.ctrlKey || event.metaKey) && event.key.toLowerCase() === "k") {
        event.preventDefault();
        isPaletteOpen.value = !isPaletteOpen.value;
        return;
      }
      // The code editor is in a shadow root, which hides it from `event.target`.
      const target = event.composedPath()[0] as HTMLElement;
      const types = /^(INPUT|TEXTAREA|SELECT)$/.test(target.tagName) || target.isContentEditable;
      if (!areKeysOn.value || types || event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]")) return;
      if (Date.now() - beganWithG.value < 1500) {
        beganWithG.value = 0;
        const place = PLACES.find((it) => it.key === event.key);
        if (place) {
          event.preventDefault();
          go(href(place.page));
        }
        return;
      }
      const filter = document.querySelector<HTMLElement>("[data-filter]");
      if (event.key === "g") beganWithG.value = Date.now();
      else if (event.key === "?") isHelpOpen.value = true;
      else if (event.key === "c") go(href("/new"));
      else if (event.key === "/" && filter) filter.focus();
      else return;
      event.preventDefault();
    };
    addEventListener("keydown", press);
    return () => removeEventListener("keydown", press);
  }, []);
}
