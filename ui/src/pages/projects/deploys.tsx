// The last deploy of a project's environment.
import { ask } from "../../api/client.ts";
import type { Deployment } from "../../api/store.ts";
import type { AppSummary } from "../../api/types.ts";
import { withUnits } from "../../lib/format.ts";
import { failedApps } from "../../lib/history.ts";
import { commitHref } from "../../lib/origin.ts";
import { usePolled } from "../../lib/poll.ts";
import { Left } from "../../parts/evidence.tsx";
import { Shown } from "../../parts/origin.tsx";
import { Card } from "../../parts/parts.tsx";
import { Steps } from "../../parts/steps.tsx";
import { appHref, href } from "../../shell/router.ts";
import { DeployByline, HealthChip, deployResult, deployTitle } from "./parts.tsx";

export function LastDeploy({ of, apps }: { of: Deployment; apps: AppSummary[] }) {
  const [isRunning, hasFailed] = [of.status === "running", of.status === "failed"];
  // The stream has neither progress nor log lines, and the lines arrive shortly after the failure.
  const read = async (): Promise<Deployment | undefined> => (isRunning || hasFailed ? ask<Deployment>("GET", `/v3/deployments/${encodeURIComponent(of.id)}`) : undefined);
  const it = usePolled(`${of.id} ${of.status}`, read, isRunning || hasFailed, isRunning ? 2000 : 5000).value ?? of;
  const own = (it.evidence ?? []).filter((left) => apps.some((app) => app.id === left.app));
  const evidence = own.find((left) => failedApps(it).includes(left.app)) ?? own[0];
  return (
    <Card title="Last deploy" tone={hasFailed ? "evidence" : isRunning ? "busy" : ""} aside={<HealthChip of={deployResult(it)} />} actions={<a href={href(`/deployment/${it.id}`)}>Details</a>}>
      <p class="deploy-title">{deployTitle(it)}</p>
      <p class="deploy-byline muted">
        <DeployByline of={it} />
        {it.git?.sha && <> · <code><Shown at={commitHref(it.git, it.ci)}>{it.git.sha.slice(0, 8)}</Shown></code></>}
        {it.git?.branch && ` on ${it.git.branch}`}
      </p>
      {hasFailed && it.by && <p>It was <a href={href(`/deployment/${it.by}`)}>rolled back automatically</a>.</p>}
      {isRunning && <Steps of={it} />}
      {hasFailed && !evidence && <ul class="plain">{it.waiting.map((text) => <li key={text}>{withUnits(text)}</li>)}</ul>}
      {evidence && (
        <div class="deploy-failure">
          <p class="row"><span><a href={appHref(evidence.app)}>{evidence.app}</a>: <strong>{evidence.message}</strong></span><a class="end" href={appHref(evidence.app, "logs", evidence.task)}>Show logs</a></p>
          <Left of={evidence} />
        </div>
      )}
    </Card>
  );
}
