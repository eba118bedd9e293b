// The runs of a job: how each ended, when, how long it took, and why.
import { runs } from "../../api/store.ts";
import type { Job, JobRun } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { clock, now, span, timeZone } from "../../lib/format.ts";
import { Ago, Card, Chip, Cli, Empty, Scroll } from "../../parts/parts.tsx";
import { appHref, href } from "../../shell/router.ts";
import type { Tone } from "../../status.ts";

const TONES: Record<string, Tone> = { succeeded: "ok", failed: "bad", stopped: "warn", skipped: "mute" };

export function Runs({ id, job }: { id: string; job: Job }) {
  // The stream tells of the newest at once; of what is known twice the end counts.
  const all = [...new Map([job.run, ...job.runs, ...runs(id)].flatMap((it): [number, JobRun][] => (it ? [[it.number, it]] : []))).values()];
  return (
    <Card title="Runs" aside={job.schedule ? <><code>{job.schedule}</code> in {job.timeZone ?? "UTC"}</> : "on each deployment"}>
      {all.length === 0 ? <Empty>No runs yet.</Empty> : (
        <Scroll label={`Runs of ${id}`}>
          <table>
            <thead><tr><th scope="col" class="num">Run</th><th scope="col">Result</th><th scope="col">Started ({timeZone})</th><th scope="col" class="num">Duration</th><th scope="col">Details</th><td /></tr></thead>
            <tbody>{all.map((it) => <Row key={it.number} id={id} of={it} />)}</tbody>
          </table>
        </Scroll>
      )}
      <Cli line={cli.job(id)} />
    </Card>
  );
}

const Row = ({ id, of: it }: { id: string; of: JobRun }) => (
  <tr>
    <th scope="row" class="num">{it.number}</th>
    <td><Chip tone={TONES[it.result ?? ""] ?? "info"}>{it.result ?? "running"}</Chip></td>
    <td>{clock(it.startedAt)} <span class="muted opt nowrap"><Ago time={it.startedAt} /></span></td>
    <td class="num">{!it.task ? "–" : it.endedAt ? span(Date.parse(it.endedAt) - Date.parse(it.startedAt)) : <Age of={it} />}</td>
    <td class="changes">{it.message}<div class="hint">{it.deployment ? <a href={href(`/deployment/${it.deployment}`)}>manual run or deployment</a> : "scheduled"}</div></td>
    <td>{it.task && <a href={appHref(id, "logs", it.task)} aria-label={`Logs of run ${it.number}`}>Logs</a>}</td>
  </tr>
);

const Age = ({ of }: { of: JobRun }) => <>{span(now.value - Date.parse(of.startedAt))}</>;
