// The app at a glance: why it fails, what changes it, what runs, where it answers.
import { ask, summaryPath } from "../../api/client.ts";
import { may } from "../../api/session.ts";
import { type App, isOutdated } from "../../api/store.ts";
import type { Evidence, VersionList2 as VersionList } from "../../api/types.ts";
import { cli, word } from "../../lib/cli.ts";
import { ago, clock, count, figure, mib, short } from "../../lib/format.ts";
import { plain } from "../../lib/lines.ts";
import { usePolled } from "../../lib/poll.ts";
import { appSubject } from "../../lib/problems.ts";
import { changing, resetDelay } from "../../parts/actions.tsx";
import { Blocked, useRunningDefinition } from "../../parts/blocked.tsx";
import { hasPersistentVolume } from "../../parts/data-loss.tsx";
import { Act, Card, Cli, Copy, Words } from "../../parts/parts.tsx";
import { Reasons } from "../../parts/reasons.tsx";
import { CancelDeployment } from "../../parts/rollback.tsx";
import { Steps } from "../../parts/steps.tsx";
import { AppVolumes } from "../../parts/volumes.tsx";
import { appHref, href } from "../../shell/router.ts";
import { isAtRest } from "../../status.ts";
import { ActivityCard } from "../activity/card.tsx";
import { AppBackups } from "../data/backups.tsx";
import { takeSnapshot } from "../data/dialogs.tsx";
import { ProblemsAbout } from "../problems/cards.tsx";
import { ServiceCard, UsedServices } from "../services/parts.tsx";
import { Variables } from "../variables/variables.tsx";
import type { Part } from "./app.tsx";
import { Autoscaling } from "./autoscaling.tsx";
import { Endpoints } from "./endpoints.tsx";
import { Cards } from "./instances.tsx";
import { AppRoutes } from "./routes.tsx";
import { Runs } from "./runs.tsx";
import { hasSetting, isSettingLabel } from "../../lib/settings.ts";
import { versionName } from "../../lib/versions.ts";

export function Overview({ app, why, how }: Part) {
  const isWell = isAtRest(how.status);
  const deployment = changing(app);
  const running = useRunningDefinition(app, how);
  const command = running.cmd || (running.args ?? []).map(word).join(" ");
  const hasData = hasPersistentVolume(app) || hasSetting(app, "dataDump");
  const versions = usePolled(`${app.id} ${app.version}`, () => ask<VersionList>("GET", `${summaryPath(app.id)}/versions`), false).value?.versions;
  const labels = Object.entries(running.labels);
  const isFailing = how.status === "crash-looping" || how.status === "delayed";
  const failure = app.lastTaskFailure && !(how.job && isWell) && <LastFailure app={app} hasEarlier={versions?.some((it) => it.version < how.configuredAt) ?? false} isOver={isWell} left={why?.evidence?.version === app.lastTaskFailure.version ? why.evidence : undefined} />;
  return (
    <div class="two">
      <div class="col">
        <ProblemsAbout subjects={[appSubject(app)]} />
        <Blocked how={how} />
        {isFailing && failure}
        {why && how.waits && (
          <Card title={isFailing ? "Retries" : "Waiting for placement"} tone="held" aside={`${why.missing > 0 ? `${count(why.missing, "instance")} missing ` : ""}since ${clock(how.since)}${how.restarts > 0 ? `, ${count(how.restarts, "restart")}` : ""}`}
            actions={how.nextRetryAt && <Act class="small" onClick={() => void resetDelay(app.id)}>Retry now</Act>}>
            <Reasons of={isFailing ? { ...why, nodes: [], reasons: [], closest: undefined } : why} needs={app} />
            {how.nextRetryAt ? <Cli line={cli.reset(app.id)} /> : <Cli line={cli.explain(app.id)} />}
          </Card>
        )}
        {deployment && (
          <Card title="Deployment in progress" tone="busy" aside={`since ${clock(deployment.version)}`}
            actions={<CancelDeployment of={deployment} size="small" />}>
            <Steps of={deployment} />
            <p><a href={href(`/deployment/${deployment.id}`)}>Deployment details</a></p>
          </Card>
        )}
        {!isFailing && !isWell && failure}
        {!how.job && <AppRoutes app={app} />}
        {how.job ? <Runs id={app.id} job={how.job} /> : <Card title="Instances" aside={`${app.instances} desired, ${app.tasksRunning} running${(app.healthChecks ?? []).length > 0 ? `, ${app.tasksHealthy} healthy` : ""}`}
          actions={<a href={appHref(app.id, "instances")}>All instances</a>}>
          <Cards app={app} />
        </Card>}
        <Autoscaling app={app} />
        <Variables app={app} />
        <AppVolumes id={app.id} app={app} hasData={hasData}>
          {hasData && <p class="row"><Act class="small" onClick={() => takeSnapshot(app.id)}>Take snapshot</Act><a href={href("/data", { filter: app.id })}>Snapshots of this app</a></p>}
        </AppVolumes>
        {hasData && <AppBackups id={app.id} />}
        {isWell && failure}
      </div>
      <div class="col">
        <ServiceCard app={app} />
        <UsedServices app={app} />
        {!how.job && <Endpoints app={app} />}
        <ActivityCard path={app.id} />
        <Card title="Definition" aside={running !== app && "of the running version"}>
          <dl class="kv">
            <dt>Image</dt><dd><code>{running.container?.docker?.image ?? "–"}</code>{how.digest && running === app && <div class="hint" title={`All instances use ${how.digest}, even if the tag has moved.`}><code>{how.digest.slice(0, 19)}…</code></div>}</dd>
            <dt>Per instance</dt><dd>{figure(running.cpus)} CPU, {mib(running.mem)}</dd>
            <dt>Version</dt><dd><a href={appHref(app.id, "versions")} title={running.version}>{versionName(versions?.find((it) => it.version === running.version) ?? running)}</a> <span class="muted nowrap">{ago(running.version)}</span></dd>
            {!how.job && <><dt>Health check</dt><dd>{(running.healthChecks ?? []).map((it) => `${it.command ? "A command" : it.protocol.replace("MESOS_", "")} ${it.path ?? ""} every ${it.intervalSeconds} s`).join("; ") || "none"}</dd></>}
          </dl>
          {command && <><h3>Command</h3><Command line={command} /></>}
          {labels.some(isOwn) && <><h3>Labels</h3><Labels of={labels.filter(isOwn)} /></>}
          {!labels.every(isOwn) && <details><summary>Ekiden settings</summary><Labels of={labels.filter((it) => !isOwn(it))} /></details>}
          <Cli line={cli.app(app.id)} />
        </Card>
      </div>
    </div>
  );
}

/** Whether a label is the user's own, and not a setting. */
const isOwn = ([name]: [string, string]): boolean => !isSettingLabel(name);

/** Collapses a long script, such as that of a backing service. */
function Command({ line }: { line: string }) {
  const code = <code class="verbatim command"><Words text={line} /></code>;
  const count = line.split("\n").length;
  return count > 10 ? <details><summary>A script of {count} lines</summary>{code}</details> : code;
}

const Labels = ({ of }: { of: [string, string][] }) => <ul class="labels">{of.map(([name, it]) => <li key={name}><code class="verbatim">{name}={it}</code></li>)}</ul>;

/** How the last one failed. */
function LastFailure({ app, hasEarlier, isOver, left }: { app: App; hasEarlier: boolean; isOver: boolean; left: Evidence | undefined }) {
  const it = app.lastTaskFailure!;
  const isOld = isOutdated(app.id, it.version);
  const text = `${it.appId} instance ${it.taskId} on ${it.slaveId ?? it.host}, ${it.timestamp}: ${it.state}: ${it.message}`;
  return (
    <Card title="Last failure" tone={isOld || isOver ? "" : "evidence"} aside={`instance ${short(it.taskId)} on ${it.slaveId ?? it.host}, ${ago(it.timestamp)}`} actions={<Copy text={text} what="the failure details" />}>
      <dl class="kv">
        <dt>Error</dt><dd><strong>{it.message}</strong></dd>
        {left?.health && (left.exitCode === undefined || left.health.status !== undefined) && <><dt>Health check</dt><dd>{left.health.cause}{left.health.body && <>: <code>{left.health.body}</code></>}</dd></>}
        <dt>Version</dt><dd>from {clock(it.version)}{isOld ? " (superseded)" : ""}</dd>
      </dl>
      {left && left.lines.length > 0 && (
        <div class="log last" tabIndex={0} role="group" aria-label="Last log lines">
          {left.lines.map((line, n) => <div key={n}>{plain(line.text)}</div>)}
        </div>
      )}
      <p class="links">{!isOld && !isOver && may("deployer") && hasEarlier && <a href={appHref(app.id, "versions")}>Choose a version to roll back to</a>}<a href={appHref(app.id, "logs", it.taskId)}>Show logs</a><a href={href("/events", { filter: app.id })}>Show events</a></p>
    </Card>
  );
}
