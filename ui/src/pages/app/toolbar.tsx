// The actions in an app's header. Rare and destructive ones are in a menu.
import { summaryPath } from "../../api/client.ts";
import { useResource } from "../../api/resource.ts";
import { may } from "../../api/session.ts";
import type { App } from "../../api/store.ts";
import type { AppSummary, RouteList, VersionList2 as VersionList } from "../../api/types.ts";
import { Icon } from "../../kit/icon.tsx";
import { Menu, type MenuItem } from "../../kit/menu.tsx";
import { openUrl } from "../../lib/urls.ts";
import { rollbackCandidates } from "../../lib/versions.ts";
import { changing, remove, restart, resume, resumeApp, run, scale, suspend } from "../../parts/actions.tsx";
import { lock } from "../../parts/locks.tsx";
import { Act } from "../../parts/parts.tsx";
import { rollBackLastChange } from "../../parts/previous-version.ts";
import { runCommand } from "../jobs/command.tsx";

export function Toolbar({ app, how }: { app: App; how: AppSummary }) {
  const { id } = app;
  const { job } = how;
  const routes = useResource<RouteList>(job ? undefined : `/v3/routes?${new URLSearchParams({ app: id })}`).value?.routes;
  const versions = useResource<VersionList>(may("deployer") ? `${summaryPath(id)}/versions` : undefined).value?.versions ?? [];
  const url = routes && openUrl(app, routes);
  const canRollBack = changing(app) !== undefined || rollbackCandidates(versions, how.configuredAt).length > 0;
  const isSuspended = app.instances === 0;
  const items: (MenuItem | false)[] = [
    !job && !isSuspended && { name: "Restart", icon: "restart", run: () => restart(app) },
    !job && { name: "Run command", icon: "command", run: () => runCommand(id) },
    { name: "Lock", icon: "lock", run: () => lock(id) },
    !isSuspended && { name: "Suspend", icon: "mute", run: () => suspend(app) },
    { name: "Delete", icon: "remove", run: () => remove(app), danger: true },
  ];
  return (
    <div class="row end toolbar">
      {isSuspended ? <Act class="primary" onClick={() => (job ? resume(app, job) : resumeApp(app))}><Icon name="play" />Resume</Act>
      : job ? <Act class="primary" onClick={() => run(app, job)}><Icon name="play" />Run now</Act>
      : url && <a class="button primary" href={url} title={url} target="_blank" rel="noreferrer noopener"><Icon name="open" />Open</a>}
      {canRollBack && <Act onClick={() => void rollBackLastChange(id)}><Icon name="undo" />Roll back</Act>}
      {!job && !isSuspended && <Act onClick={() => scale(app)}><Icon name="scale" />Scale</Act>}
      {may("deployer") && <Menu label="More actions" items={items.filter((it) => it !== false)} />}
    </div>
  );
}
