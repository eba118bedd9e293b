// What the pages of releases share.
import { deployments } from "../../api/store.ts";
import { cli } from "../../lib/cli.ts";
import { Card, Cli } from "../../parts/parts.tsx";
import { href, path } from "../../shell/router.ts";

/** They are read by who shows them, so often, milliseconds. */
export const PACE = 5000;

/** The one name of a release: `/pay/1.4.0`. */
export const idOf = (it: { project: string; name: string }): string => `${it.project === "/" ? "" : it.project}/${it.name}`;

/** The environments to which something was deployed. */
export const places = (): string[] => [...new Set(deployments.value.flatMap((it) => it.environment || []))].sort();

export const Tabs = () => (
  <nav aria-label="Release pages">
    <ul class="tabs">
      {[["Releases", "/releases"], ["Stats", "/flow"], ["Performance", "/performance"]].map(([name, page]) => (
        <li key={page}><a href={href(page!)} aria-current={path.value === page ? "page" : undefined}>{name}</a></li>
      ))}
    </ul>
  </nav>
);

/** How one begins with releases. */
export const Begin = ({ title }: { title: string }) => (
  <Card title={title}>
    <p>A release is a named build: an app file, its images and a changelog. You promote it unchanged from one environment to the next, so production runs what you tested.</p>
    <p class="muted">Create one in CI after each merge. Its version is derived from the commit messages:</p>
    <Cli line={cli.newRelease()} />
    <p class="muted">Then promote it:</p>
    <Cli line={cli.promote("1.4.0", "staging")} />
  </Card>
);
