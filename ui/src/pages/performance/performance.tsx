// Whether builds got slower: what the newest comparison of each app has shown.
import { buildHref, commitHref } from "../../lib/origin.ts";
import { result } from "../../lib/perf.ts";
import { Shown } from "../../parts/origin.tsx";
import { Ago, Empty, Heading, Scroll } from "../../parts/parts.tsx";
import { parameter } from "../../shell/router.ts";
import { Tabs } from "../releases/parts.tsx";
import { Begin, Branches, Verdict, ofBranch, performanceHref, useReports } from "./parts.tsx";

export function PerformancePage() {
  const { value, error } = useReports();
  const all = value?.reports;
  // The newest is the first.
  const newest = ofBranch(all ?? []).filter((it, n, them) => them.findIndex((one) => one.app === it.app) === n);
  return (
    <>
      <Heading title="Performance" aside={newest.length > 0 && `${newest.length}`}><Branches of={all ?? []} /></Heading>
      <Tabs />
      {error ? <Empty><p role="alert"><strong>{error.message}</strong></p></Empty>
      : !all ? <p class="muted" aria-busy="true">Loading…</p>
      : all.length === 0 ? <Begin title="No performance reports" />
      : newest.length === 0 ? <Empty>No reports for branch {parameter("branch")}.</Empty>
      : (
        <div class="card">
          <Scroll label="Latest report of each app">
            <table>
              <thead><tr><th scope="col">App</th><th scope="col">Verdict</th><th scope="col">Result</th><th scope="col">Time</th><th scope="col">Commit</th><th scope="col">Branch</th><th scope="col">Build</th></tr></thead>
              <tbody>
                {newest.map((it) => (
                  <tr key={it.app}>
                    <th scope="row" class="nowrap"><a href={performanceHref(it.app)}>{it.app}</a></th>
                    <td><Verdict of={it.verdict} /></td>
                    <td class="changes">{result(it)}</td>
                    <td class="nowrap"><Ago time={it.at} /></td>
                    <td class="nowrap"><code><Shown at={commitHref(it.git, it.ci)}>{it.git?.sha?.slice(0, 8) ?? "–"}</Shown></code></td>
                    <td>{it.git?.branch ?? "–"}</td>
                    <td><Shown at={buildHref(it.ci)}>{it.ci?.build ?? (it.ci?.url ? "Show build" : "–")}</Shown></td>
                  </tr>
                ))}
              </tbody>
            </table>
          </Scroll>
        </div>
      )}
    </>
  );
}
