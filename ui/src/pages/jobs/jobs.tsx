// All jobs, with their schedules and last runs.
import { may } from "../../api/session.ts";
import { everything, isLoaded } from "../../api/store.ts";
import type { AppSummary, Job } from "../../api/types.ts";
import { Loading } from "../../kit/loading.tsx";
import { Table } from "../../kit/table.tsx";
import { nextRun, now, span } from "../../lib/format.ts";
import { verbs } from "../../parts/actions.tsx";
import { Act, Ago, Card, Cli, Heading, StatusChip } from "../../parts/parts.tsx";
import { SectionTabs } from "../../shell/navigation.tsx";
import { appHref, href } from "../../shell/router.ts";
import { runCommand } from "./command.tsx";

export function JobsPage() {
  const jobs = everything.value
    .filter((it): it is AppSummary & { job: Job } => !!it.job)
    .sort((a, b) => Number(b.status === "failed") - Number(a.status === "failed") || a.id.localeCompare(b.id));
  return (
    <>
      <Heading title="Jobs" aside={jobs.length > 0 && `${jobs.length}`}>
        <Act onClick={() => runCommand()}>Run a command</Act>
        {may("deployer") && <a class="button primary" href={href("/new", { kind: "job" })}>New job</a>}
      </Heading>
      <SectionTabs page="/jobs" />
      {!isLoaded.value ? <Loading error={undefined} />
      : jobs.length === 0 ? <Card title="No jobs"><p class="muted">A job runs to completion, on a schedule or each time you deploy it. Use one for reports, cleanups and migrations.</p></Card>
      : (
        <div class="card">
          <Table label="Jobs" rows={jobs} keyOf={(it) => it.id} columns={[
            { title: "Job", cell: (it) => <a href={appHref(it.id)}>{it.id}</a> },
            { title: "Status", cell: (it) => <StatusChip of={it} /> },
            { title: "Schedule", cell: ({ job }) => (job.schedule ? <><code class="nowrap">{job.schedule}</code><div class="hint">{job.timeZone ?? "UTC"}</div></> : <span class="muted">on each deployment</span>) },
            { title: "Last run", cell: (it) => <LastRun id={it.id} job={it.job} /> },
            { title: "Next run", class: "nowrap", cell: ({ job }) => (job.nextRunAt ? <>{nextRun(job.nextRunAt, job.timeZone)}<div class="hint">in {span(Date.parse(job.nextRunAt) - now.value)}</div></> : "–") },
            { title: "", cell: (it) => verbs(it).filter(({ name }) => name !== "Delete").map(({ name, run }) => <Act key={name} class="small" aria-label={`${name}: ${it.id}`} onClick={run}>{name}</Act>) },
          ]} />
        </div>
      )}
      <Cli line="ekiden job list" />
    </>
  );
}

function LastRun({ id, job }: { id: string; job: Job }) {
  const run = job.run ?? job.runs[0];
  if (!run) return <span class="muted">none yet</span>;
  return (
    <>
      {run.result ?? "started"} <span class="nowrap"><Ago time={run.endedAt ?? run.startedAt} /></span>
      {run.task && <div class="hint"><a href={appHref(id, "logs", run.task)} aria-label={`Logs of ${id}`}>Logs</a></div>}
    </>
  );
}
