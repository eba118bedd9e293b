// The apps, jobs and services of a project's environment.
import { problems } from "../../api/problems.ts";
import { useResource } from "../../api/resource.ts";
import { locks } from "../../api/store.ts";
import type { AppSummary, BackupList } from "../../api/types.ts";
import { clock } from "../../lib/format.ts";
import { appSubject } from "../../lib/problems.ts";
import { type ProjectEnvironment, withoutReleaseJobs } from "../../lib/projects.ts";
import { hasSetting, setting } from "../../lib/settings.ts";
import { Ago, Card, StatusChip } from "../../parts/parts.tsx";
import { appHref, href } from "../../shell/router.ts";
import { job } from "../app/headline.ts";
import { BackupChip, LastBackup } from "../data/backups.tsx";
import { AppName } from "./parts.tsx";

const isService = (it: AppSummary): boolean => hasSetting(it, "backingService");

export function Apps({ of: { apps, group } }: { of: ProjectEnvironment }) {
  const own = withoutReleaseJobs(apps).filter((it) => !isService(it));
  const sorted = problems.value.worstFirst(own.toSorted((a, b) => Number(!!a.job) - Number(!!b.job)), appSubject);
  if (sorted.length === 0) return null;
  return (
    <Card title="Apps" aside={`${sorted.length}`}>
      <ul class="project-rows">
        {sorted.map((it) => (
          <li key={it.id}>
            <div class="what">
              <span><AppName of={it} group={group} />{it.job && <span class="tag">job</span>}{isPinned(it) && <span class="tag">pinned</span>}</span>
              {it.job ? <span class="hint">{job(it.job)}</span> : <code class="hint one-line" title={image(it)}>{image(it)}</code>}
            </div>
            <div class="state">
              <StatusChip of={it} />
              {!it.job && <span class="hint">{it.instances.healthy} of {it.instances.wanted} {it.instances.checked ? "healthy" : "running"}</span>}
            </div>
            {it.kind === "app" && (
              <div class="shortcuts">
                <a href={appHref(it.id, "logs")} aria-label={`Logs of ${it.id}`}>Logs</a>
                <a href={appHref(it.id, "metrics")} aria-label={`Metrics of ${it.id}`}>Metrics</a>
              </div>
            )}
          </li>
        ))}
      </ul>
    </Card>
  );
}

/** What the instances run, which is not the desired image during a failed update. */
const image = (it: AppSummary): string => (it.runningImages ?? [it.image ?? ""]).map((name) => name.replace(/@sha256:(.{12}).*/, "@$1")).join(", ");

const isPinned = ({ id }: AppSummary): boolean => locks.value?.some((it) => it.kind === "pin" && it.path === id) ?? false;

export function Services({ of: { apps, group, preview } }: { of: ProjectEnvironment }) {
  const services = apps.filter(isService);
  const { value } = useResource<BackupList>(services.length > 0 && !preview ? "/v3/backups" : undefined);
  if (services.length === 0) return null;
  return (
    <Card title="Services" aside={`${services.length}`}>
      <ul class="project-rows">
        {services.map((it) => (
          <li key={it.id}>
            <div class="what">
              <span><AppName of={it} group={group} /><span class="tag">{setting(it, "backingService")}</span></span>
              {value && <Backups app={it.id} all={value} />}
            </div>
            <div class="state"><StatusChip of={it} /></div>
          </li>
        ))}
      </ul>
    </Card>
  );
}

function Backups({ app, all }: { app: string; all: BackupList }) {
  const scheduled = all.backups.find((it) => it.app === app);
  const continuous = all.continuous?.find((it) => it.app === app);
  if (!scheduled && !continuous) {
    return all.unprotected?.some((it) => it.app === app) ? <span class="hint"><span class="caution">No backups.</span> <a href={href("/backups")}>Schedule them</a></span> : null;
  }
  return (
    <>
      {scheduled && (
        <span class="hint">
          Backups <BackupChip of={scheduled} /> {scheduled.lastTaken ? <>last <LastBackup of={scheduled} /></> : scheduled.next && `first at ${clock(scheduled.next)}`}
          {scheduled.onlyOnNode && <span class="caution"> only on {scheduled.onlyOnNode}</span>}
        </span>
      )}
      {continuous && (
        <span class="hint">
          Continuous backup <BackupChip of={continuous} />
          {" "}{continuous.until && <>restorable up to <Ago time={continuous.until} /> </>}{continuous.reason}
        </span>
      )}
    </>
  );
}
