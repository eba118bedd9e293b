// What the pages of performance share.
import { ask, encodeId } from "../../api/client.ts";
import type { PerfReport, PerfReportList } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { VERDICTS } from "../../lib/perf.ts";
import { usePolled } from "../../lib/poll.ts";
import { Card, Chip, Cli } from "../../parts/parts.tsx";
import { href, parameter, setParameters } from "../../shell/router.ts";

/** A comparison takes minutes; so often is looked for new ones, milliseconds. */
const PACE = 30_000;

/** The reports of an app, or of all, the newest first. */
export const useReports = (app = "") =>
  usePolled(`perf ${app}`, () => ask<PerfReportList>("GET", `/v3/perf${app && `?${new URLSearchParams({ app })}`}`), true, PACE);

/** The page of an app's reports, of the same branch. */
export const performanceHref = (app: string): string => href(`/performance${encodeId(app)}`, { branch: parameter("branch") });

/** The reports of the branch that the address names. */
export const ofBranch = (all: PerfReport[]): PerfReport[] => all.filter((it) => !parameter("branch") || it.git?.branch === parameter("branch"));

export function Branches({ of }: { of: PerfReport[] }) {
  const branch = parameter("branch");
  const all = [...new Set([...of.flatMap((it) => it.git?.branch || []), ...(branch ? [branch] : [])])].sort();
  return all.length === 0 ? null : (
    <label>Branch <select value={branch} onChange={(event) => setParameters({ branch: event.currentTarget.value })}>
      <option value="">any</option>
      {all.map((it) => <option key={it}>{it}</option>)}
    </select></label>
  );
}

export const Verdict = ({ of }: { of: string }) => <Chip tone={VERDICTS[of] ?? "mute"}>{of}</Chip>;

/** How one begins to compare builds. */
export const Begin = ({ title, app }: { title: string; app?: string }) => (
  <Card title={title}>
    <p>A performance comparison alternates two images of an app on the same node under the same load. This separates a regression in resource use or latency from noise on the node.</p>
    <p class="muted">Run it in CI before you merge a change. It uses a temporary copy of the app, which it deletes afterwards:</p>
    <Cli line={cli.compare(app ?? "pay/api")} />
  </Card>
);
