// The app at a glance: why it fails, what changes it, what runs, where it answers.
import { ask, summaryPath } from "../../api/client.ts";
import { type App, isOutdated } from "../../api/store.ts";
import type { Evidence, VersionList } from "../../api/types.ts";
import { services } from "../../lib/consul.ts";
import { cli, word } from "../../lib/cli.ts";
import { ago, clock, count, figure, mib, short } from "../../lib/format.ts";
import { plain } from "../../lib/lines.ts";
import { usePolled } from "../../lib/poll.ts";
import { changing, resetDelay } from "../../parts/actions.tsx";
import { Act, Card, Cli, Copy } from "../../parts/parts.tsx";
import { Reasons } from "../../parts/reasons.tsx";
import { DeploymentActions } from "../../parts/rollback.tsx";
import { Steps } from "../../parts/steps.tsx";
import { AppVolumes } from "../../parts/volumes.tsx";
import { appHref, href } from "../../shell/router.ts";
import { isAtRest } from "../../status.ts";
import type { Part } from "./app.tsx";
import { Cards } from "./instances.tsx";
import { Runs } from "./runs.tsx";

export function Overview({ app, why, how }: Part) {
  const isWell = isAtRest(how.status);
  const deployment = changing(app);
  const command = app.cmd || (app.args ?? []).map(word).join(" ");
  const isFailing = how.status === "crash-looping" || how.status === "delayed";
  const failure = app.lastTaskFailure && !(how.job && isWell) && <LastFailure app={app} isOver={isWell} left={why?.evidence?.task === app.lastTaskFailure.taskId ? why.evidence : undefined} />;
  return (
    <div class="two">
      <div class="col">
        {isFailing && failure}
        {why && how.waits && (
          <Card title={isFailing ? "Retries" : "Waiting for placement"} tone="held" aside={`${why.missing > 0 ? `${count(why.missing, "instance")} missing ` : ""}since ${clock(how.since)}${how.restarts > 0 ? `, ${count(how.restarts, "restart")}` : ""}`}
            actions={how.nextRetryAt && <Act onClick={() => void resetDelay(app.id)}>Retry now</Act>}>
            <Reasons of={why} needs={app} />
            {how.nextRetryAt ? <Cli line={cli.reset(app.id)} /> : <Cli line={cli.explain(app.id)} />}
          </Card>
        )}
        {!isFailing && !isWell && failure}
        {how.job ? <Runs id={app.id} job={how.job} /> : <Card title="Instances" aside={`${app.instances} desired, ${app.tasksRunning} running${(app.healthChecks ?? []).length > 0 ? `, ${app.tasksHealthy} healthy` : ""}`}
          actions={<a href={appHref(app.id, "instances")}>All instances</a>}>
          <Cards app={app} />
        </Card>}
        {isWell && failure}
        <AppVolumes id={app.id} app={app} />
      </div>
      <div class="col">
        {deployment && (
          <Card title="Deployment in progress" tone="busy" aside={`since ${clock(deployment.version)}`}
            actions={<DeploymentActions of={deployment} />}>
            <Steps of={deployment} />
            <p><a href={href(`/deployment/${deployment.id}`)}>Deployment details</a></p>
          </Card>
        )}
        {!how.job && <Endpoints app={app} />}
        <Card title="Definition">
          <dl class="kv">
            <dt>Image</dt><dd><code>{app.container?.docker?.image ?? "–"}</code>{how.digest && <div class="hint" title={`All instances use ${how.digest}, even if the tag has moved.`}><code>{how.digest.slice(0, 19)}…</code></div>}</dd>
            {command && <><dt>Command</dt><dd><code class="verbatim">{command}</code></dd></>}
            <dt>Resources</dt><dd>{figure(app.cpus)} CPU, {mib(app.mem)} per instance</dd>
            <dt>Version</dt><dd><a href={appHref(app.id, "versions")}>{clock(app.version)}</a> <span class="muted">{ago(app.version)}</span></dd>
            {Object.entries(app.labels).map(([name, it]) => [<dt key={name}>{name}</dt>, <dd key={`${name}=`} class="verbatim">{it || "–"}</dd>])}
          </dl>
          <Cli line={cli.app(app.id)} />
        </Card>
      </div>
    </div>
  );
}

/** How the last one failed. */
function LastFailure({ app, isOver, left }: { app: App; isOver: boolean; left: Evidence | undefined }) {
  const it = app.lastTaskFailure!;
  const isOld = isOutdated(app.id, it.version);
  const versions = usePolled(`${app.id} ${app.version}`, () => ask<VersionList>("GET", `${summaryPath(app.id)}/versions`), false).value?.versions;
  const text = `${it.appId} instance ${it.taskId} on ${it.slaveId ?? it.host}, ${it.timestamp}: ${it.state}: ${it.message}`;
  return (
    <Card title="Last failure" tone={isOld || isOver ? "" : "evidence"} aside={`instance ${short(it.taskId)} on ${it.slaveId ?? it.host}, ${ago(it.timestamp)}`} actions={<Copy text={text} what="the failure details" />}>
      <dl class="kv">
        <dt>Error</dt><dd><strong>{it.message}</strong></dd>
        <dt>Time</dt><dd>{clock(it.timestamp)}</dd>
        {left?.health && <><dt>Health check</dt><dd>{left.health.cause}{left.health.body && <>: <code>{left.health.body}</code></>}</dd></>}
        <dt>Version</dt><dd>{clock(it.version)}{isOld ? " (superseded)" : ""}</dd>
        <dt>Instance</dt><dd><code>{it.taskId}</code></dd>
      </dl>
      {left && left.lines.length > 0 && (
        <div class="log last" tabIndex={0} role="group" aria-label="Last log lines">
          {left.lines.map((line, n) => <div key={n}>{plain(line.text)}</div>)}
        </div>
      )}
      <p>{!isOld && !isOver && (versions?.length ?? 0) > 1 && <><a href={appHref(app.id, "versions")}>Choose a version to roll back to</a> · </>}<a href={appHref(app.id, "logs", it.taskId)}>Show logs</a> · <a href={href("/events", { filter: app.id })}>Show events</a></p>
    </Card>
  );
}

function Endpoints({ app }: { app: App }) {
  const ports = app.container?.portMappings ?? app.portDefinitions ?? [];
  const names = ports.length > 0 ? services(app) : [];
  const tasks = (app.tasks ?? []).filter((it) => it.state === "TASK_RUNNING");
  return (
    <Card title="Endpoints">
      <dl class="kv">
        {ports.map((it, n) => {
          const at = tasks.flatMap((task) => (task.ports?.[n] ? [`${task.host}:${task.ports[n]}`] : []));
          return [
            <dt key={n}>{it.name ?? `Port ${n}`}</dt>,
            <dd key={`${n}.`}>
              {at.length === 0 ? <span class="muted">no running instances</span> : at.slice(0, 6).map((address) => <div key={address}><a href={`http://${address}/`} target="_blank" rel="noreferrer noopener"><code>{address}</code></a></div>)}
              {at.length > 6 && <span class="muted">and {at.length - 6} more</span>}
            </dd>,
          ];
        })}
        {ports.length > 0 && <><dt>Service port</dt><dd>{ports.map((it) => ("servicePort" in it ? it.servicePort : it.port)).join(", ")}</dd></>}
        {names.map((it) => [
          <dt key={it.name}>Consul{it.port ? `, ${it.port}` : ""}</dt>,
          <dd key={`${it.name}.`}><code>{it.name}.service.consul</code> <Copy text={`${it.name}.service.consul`} what={`${it.name}.service.consul`} /></dd>,
        ])}
      </dl>
      {ports.length === 0 && <p class="muted">This app has no ports.</p>}
      {names.length > 0 && <p class="hint">Consul names resolve only if the agents are configured to use Consul. Only healthy instances are registered.</p>}
    </Card>
  );
}
