// How an app is, in a sentence or two.
import type { AppSummary, Explanation, Job } from "../../api/types.ts";
import { ago, count, nextRun, now, sentence, span } from "../../lib/format.ts";
import { REASONS, type Word, isBlocked, there } from "../../status.ts";

/** The sentences over an app's page. */
export function headline(it: AppSummary, why: Explanation | undefined): string {
  const old = why && why.instances.oldServing > 0 ? ` ${count(why.instances.oldServing, "instance")} of the previous version ${why.instances.oldServing === 1 ? "is" : "are"} still running.` : "";
  const failure = it.lastFailure?.message ?? "unknown cause";
  const next = it.nextRetryAt ? ` Next retry in ${span(Date.parse(it.nextRetryAt) - now.value)}.` : " Retrying now.";
  const since = span(now.value - Date.parse(it.since));
  const says = why?.waiting[0] === undefined ? "" : ` ${sentence(why.waiting[0], it.id)}`;
  if (isBlocked(it) && !it.job) return `${there(it)} on the previous version. The update waits for ${it.blockedBy?.join(", ")}.`;
  if (it.job && !it.waits && it.status !== "suspended" && it.status !== "sleeping") return job(it.job) + (it.status === "deploying" && !it.job.run ? says : "");
  switch (it.status as Word) {
    case "lost":
      return `${there(it)}. Some instances are on a lost node. The app's unreachable strategy determines when they are replaced.`;
    case "crash-looping":
      return `Crashing for ${since}: ${failure}. ${there(it)}.${old}${next}`;
    case "delayed":
      return `Cannot start: ${failure}. ${there(it)}.${old}${next}`;
    case "waiting":
      return `${there(it)}; ${it.instances.missing} ${it.instances.missing === 1 ? "has" : "have"} been waiting for ${since}: ${because(why) ?? it.reason}.${old}`;
    case "deploying":
      return `${there(it)}.${says || " A deployment is in progress."}${old}`;
    case "suspended":
      return it.job ? "Suspended. The job does not run until you resume it." : "Suspended. Resume the app to start instances.";
    case "sleeping":
      return it.job ? "Sleeping. The job does not run until its environment wakes." : `Sleeping for ${since}. The next request wakes the app.`;
    case "waking":
      return `Waking for ${since}. Requests wait until an instance is healthy.${says}`;
    case "degraded":
      return `${there(it)}.${says}${it.lastFailure ? ` Last failure: ${failure}.` : ""}`;
    default:
      return `${there(it)}.`;
  }
}

/** How a job ran last, or runs, and when it will. */
export function job({ run, runs: [last], schedule, nextRunAt, timeZone: own }: Job): string {
  const next = nextRunAt ? ` Next run at ${nextRun(nextRunAt, own)}, in ${span(Date.parse(nextRunAt) - now.value)}.` : schedule ? "" : " The job runs when you deploy it or start it manually.";
  if (run) return `Run ${run.number} has been in progress for ${span(now.value - Date.parse(run.startedAt))}.${run.failures > 0 ? ` ${count(run.failures, "attempt")} failed.` : ""}`;
  if (!last) return `No runs yet.${next}`;
  const how = last.result === "succeeded" || last.result === "failed" ? last.result : `was ${last.result}`;
  return `The last run ${how} ${ago(last.endedAt ?? last.startedAt)}${last.message && last.result !== "succeeded" ? `: ${last.message}` : ""}.${next}`;
}

/** Why no node takes one: what most of them say. */
function because(why: Explanation | undefined): string | undefined {
  const n = why?.reasons[0]?.processed ?? 0;
  if (!why || n === 0) return undefined;
  const most = why.reasons.reduce((most, it) => (it.declined > most.declined ? it : most));
  const who = most.declined < n ? `${most.declined} of ${n} nodes` : n === 1 ? "the only node" : `each of ${n} nodes`;
  return `${who} ${REASONS[most.reason] ?? most.reason}`;
}
