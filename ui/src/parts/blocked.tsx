// Explains why an app's new version does not start: a job that it waits for, such as its migration, has not succeeded.
import { appPath, ask, summaryPath } from "../api/client.ts";
import { type App, deployments, summary } from "../api/store.ts";
import type { AppSummary, Explanation } from "../api/types.ts";
import { clock } from "../lib/format.ts";
import { usePolled } from "../lib/poll.ts";
import { appHref, href } from "../shell/router.ts";
import { Left } from "./evidence.tsx";
import { Card } from "./parts.tsx";

/** The definition that the instances run. It differs from the desired one while that is blocked. */
export function useRunningDefinition(app: App, { fallbackVersion: version }: AppSummary): App {
  const read = async (): Promise<App | undefined> => (version ? ask<App>("GET", `${appPath(app.id)}/versions/${version}`) : undefined);
  return usePolled(`${app.id} ${version}`, read, false).value ?? app;
}

export function Blocked({ how }: { how: AppSummary }) {
  // While a deployment runs the job, its own card shows the progress.
  const jobs = (how.blockedBy ?? []).filter((it) => !how.deployment || summary(it)?.value.status === "failed");
  return <>{jobs.map((job) => <BlockingJob key={job} app={how} id={job} />)}</>;
}

function BlockingJob({ app, id }: { app: AppSummary; id: string }) {
  const job = summary(id)?.value;
  const run = job?.job?.run ?? job?.job?.runs[0];
  const explain = (): Promise<Explanation> => ask<Explanation>("GET", `${summaryPath(id)}/explain`);
  const hasFailed = run?.result === "failed";
  const evidence = usePolled(`${id} ${run?.number}`, explain, hasFailed, 5000).value?.evidence;
  const deployment = deployments.value.find((it) => it.changes.some((change) => change.app === app.id && change.to === app.configuredAt));
  const name = id === `${app.id}-release` ? "Release command" : `Job ${id}`;
  return (
    <Card title={`${name} ${hasFailed ? "failed" : "has not succeeded"}`} tone="evidence" aside={run?.endedAt && clock(run.endedAt)}>
      <p>
        {run?.message && <><strong>{run.message[0]?.toUpperCase()}{run.message.slice(1)}.</strong> </>}
        The version from {clock(app.configuredAt)} does not start until the job succeeds.
        {app.fallbackVersion && ` The app still runs the version from ${clock(app.fallbackVersion)}, with the variables that it had then.`}
      </p>
      {hasFailed && evidence && <Left of={evidence} />}
      <p class="row links">
        <a href={appHref(id, "logs")}>Show logs</a>
        <a href={appHref(id)}>Open job {id}</a>
        {deployment && <a href={href(`/deployment/${deployment.id}`)}>Show deployment</a>}
      </p>
    </Card>
  );
}
