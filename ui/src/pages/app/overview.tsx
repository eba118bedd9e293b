// The app at a glance: why it fails, what changes it, what runs, where it answers.
import { ask, summaryPath } from "../../api/client.ts";
import { may } from "../../api/session.ts";
import { type App, isOutdated } from "../../api/store.ts";
import type { Evidence, VersionList2 as VersionList } from "../../api/types.ts";
import { services } from "../../lib/consul.ts";
import { cli, word } from "../../lib/cli.ts";
import { ago, clock, count, figure, mib, short } from "../../lib/format.ts";
import { plain } from "../../lib/lines.ts";
import { usePolled } from "../../lib/poll.ts";
import { changing, resetDelay } from "../../parts/actions.tsx";
import { hasPersistentVolume } from "../../parts/data-loss.tsx";
import { Act, Card, Cli, Copy } from "../../parts/parts.tsx";
import { Reasons } from "../../parts/reasons.tsx";
import { DeploymentActions } from "../../parts/rollback.tsx";
import { Steps } from "../../parts/steps.tsx";
import { AppVolumes } from "../../parts/volumes.tsx";
import { appHref, href } from "../../shell/router.ts";
import { isAtRest } from "../../status.ts";
import { AppBackups } from "../data/backups.tsx";
import { LastRestore, takeSnapshot } from "../data/dialogs.tsx";
import { AppRecovery } from "../data/recovery.tsx";
import { ServiceCard, UsedServices } from "../services/parts.tsx";
import type { Part } from "./app.tsx";
import { Autoscaling } from "./autoscaling.tsx";
import { Variables } from "./environment.tsx";
import { Cards } from "./instances.tsx";
import { AppRoutes } from "./routes.tsx";
import { Runs } from "./runs.tsx";
import { hasSetting, isSettingLabel, portSetting } from "../../lib/settings.ts";

export function Overview({ app, why, how }: Part) {
  const isWell = isAtRest(how.status);
  const deployment = changing(app);
  const command = app.cmd || (app.args ?? []).map(word).join(" ");
  const hasData = hasPersistentVolume(app) || hasSetting(app, "dataDump");
  const labels = Object.entries(app.labels);
  const isFailing = how.status === "crash-looping" || how.status === "delayed";
  const failure = app.lastTaskFailure && !(how.job && isWell) && <LastFailure app={app} configuredAt={how.configuredAt} isOver={isWell} left={why?.evidence?.version === app.lastTaskFailure.version ? why.evidence : undefined} />;
  return (
    <div class="two">
      <div class="col">
        <AppRecovery id={app.id} />
        {isFailing && failure}
        {why && how.waits && (
          <Card title={isFailing ? "Retries" : "Waiting for placement"} tone="held" aside={`${why.missing > 0 ? `${count(why.missing, "instance")} missing ` : ""}since ${clock(how.since)}${how.restarts > 0 ? `, ${count(how.restarts, "restart")}` : ""}`}
            actions={how.nextRetryAt && <Act onClick={() => void resetDelay(app.id)}>Retry now</Act>}>
            <Reasons of={isFailing ? { ...why, nodes: [], reasons: [], closest: undefined } : why} needs={app} />
            {how.nextRetryAt ? <Cli line={cli.reset(app.id)} /> : <Cli line={cli.explain(app.id)} />}
          </Card>
        )}
        {deployment && (
          <Card title="Deployment in progress" tone="busy" aside={`since ${clock(deployment.version)}`}
            actions={<DeploymentActions of={deployment} />}>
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
          {hasData && (
            <>
              <LastRestore app={app.id} />
              <p class="row"><Act class="small" onClick={() => takeSnapshot(app.id)}>Take snapshot</Act><a href={href("/data", { filter: app.id })}>Snapshots of this app</a></p>
            </>
          )}
        </AppVolumes>
        {hasData && <AppBackups id={app.id} />}
        {isWell && failure}
      </div>
      <div class="col">
        <ServiceCard app={app} />
        <UsedServices app={app} />
        {!how.job && <Endpoints app={app} />}
        <Card title="Definition">
          <dl class="kv">
            <dt>Image</dt><dd><code>{app.container?.docker?.image ?? "–"}</code>{how.digest && <div class="hint" title={`All instances use ${how.digest}, even if the tag has moved.`}><code>{how.digest.slice(0, 19)}…</code></div>}</dd>
            {command && <><dt>Command</dt><dd><Command line={command} /></dd></>}
            <dt>Resources</dt><dd>{figure(app.cpus)} CPU, {mib(app.mem)} per instance</dd>
            <dt>Version</dt><dd><a href={appHref(app.id, "versions")}>{clock(app.version)}</a> <span class="muted">{ago(app.version)}</span></dd>
            {!how.job && <><dt>Health check</dt><dd>{(app.healthChecks ?? []).map((it) => `${it.command ? "A command" : it.protocol.replace("MESOS_", "")} ${it.path ?? ""} every ${it.intervalSeconds} s`).join("; ") || "none"}</dd></>}
          </dl>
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
  const code = <code class="verbatim">{line}</code>;
  const count = line.split("\n").length;
  return count > 10 ? <details><summary>A script of {count} lines</summary>{code}</details> : code;
}

const Labels = ({ of }: { of: [string, string][] }) => <ul class="labels">{of.map(([name, it]) => <li key={name}><code class="verbatim">{name}={it}</code></li>)}</ul>;

/** How the last one failed. */
function LastFailure({ app, configuredAt, isOver, left }: { app: App; configuredAt: string; isOver: boolean; left: Evidence | undefined }) {
  const it = app.lastTaskFailure!;
  const isOld = isOutdated(app.id, it.version);
  const versions = usePolled(`${app.id} ${app.version}`, () => ask<VersionList>("GET", `${summaryPath(app.id)}/versions`), false).value?.versions;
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
      <p>{!isOld && !isOver && may("deployer") && versions?.some((one) => one.version < configuredAt) && <><a href={appHref(app.id, "versions")}>Choose a version to roll back to</a> · </>}<a href={appHref(app.id, "logs", it.taskId)}>Show logs</a> · <a href={href("/events", { filter: app.id })}>Show events</a></p>
    </Card>
  );
}

function Endpoints({ app }: { app: App }) {
  const ports = app.container?.portMappings ?? app.portDefinitions ?? [];
  const names = ports.length > 0 ? services(app) : [];
  const tasks = (app.tasks ?? []).filter((it) => it.state === "TASK_RUNNING");
  // An instance lists only the ports that are published on its node.
  const published = ports.filter((it) => !("containerPort" in it) || (it.hostPort !== undefined && portSetting(it, "publish") !== "false"));
  return (
    <Card title="Endpoints">
      <dl class="kv">
        {ports.map((it, n) => {
          const index = published.indexOf(it);
          const at = tasks.flatMap((task) => (task.ports?.[index] ? [`${task.host}:${task.ports[index]}`] : []));
          return [
            <dt key={n}>{it.name ?? `Port ${n}`}</dt>,
            <dd key={`${n}.`}>
              {at.length === 0 ? <span class="muted">{index < 0 && "containerPort" in it ? `port ${it.containerPort}, only for other apps` : "no running instances"}</span> : at.slice(0, 6).map((address) => <div key={address}><a href={`http://${address}/`} target="_blank" rel="noreferrer noopener"><code>{address}</code></a></div>)}
              {at.length > 6 && <span class="muted">and {at.length - 6} more</span>}
            </dd>,
          ];
        })}
        {ports.length > 0 && <><dt>Service port</dt><dd>{ports.map((it) => ("servicePort" in it ? it.servicePort : it.port)).join(", ")}</dd></>}
      </dl>
      {ports.length === 0 && <p class="muted">This app has no ports.</p>}
      {names.length > 0 && (
        <details>
          <summary>Consul names</summary>
          <ul class="labels">{names.map((it) => <li key={it.name}><code>{it.name}.service.consul</code> <Copy text={`${it.name}.service.consul`} what={`${it.name}.service.consul`} /></li>)}</ul>
          <p class="hint">These names resolve only if the agents are configured to use Consul. Only healthy instances are registered.</p>
        </details>
      )}
    </Card>
  );
}
