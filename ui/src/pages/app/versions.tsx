// The stored versions of an app: how each ended, what differs, and the way back.
import { useRef } from "preact/hooks";
import { appPath, ask, summaryPath } from "../../api/client.ts";
import { type App, deployments, locksOver } from "../../api/store.ts";
import type { VersionList2 as VersionList } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { definition, differences, type Json } from "../../lib/diff.ts";
import { clock } from "../../lib/format.ts";
import { wasRolledBack, requester } from "../../lib/history.ts";
import { usePolled } from "../../lib/poll.ts";
import { versionName } from "../../lib/versions.ts";
import { Act, Ago, Card, Chip, Cli, Differences, Scroll } from "../../parts/parts.tsx";
import { rollBackApp } from "../../parts/rollback.tsx";
import { RESULTS } from "../../parts/steps.tsx";
import { href, parameter, setParameters } from "../../shell/router.ts";
import { ChangedFields, DETAILED_ROWS } from "../deployments/changed.tsx";
import type { Part } from "./app.tsx";

export function Versions({ app, how }: Part) {
  const { value, error } = usePolled(`${app.id} ${app.version} ${how.deployment} ${how.status}`, () => ask<VersionList>("GET", `${summaryPath(app.id)}/versions`), false);
  // The previous list stays until the new one has loaded.
  const known = useRef(value);
  known.current = value ?? known.current;
  const versions = known.current?.versions ?? [];
  const all = [...new Set([app.version, ...versions.map((it) => it.version)])].sort().reverse();
  const from = parameter("from") || all[1] || app.version;
  const to = parameter("to") || app.version;
  const describe = (version: string): string => {
    const info = versions.find((it) => it.version === version);
    return info ? `${[...new Set([versionName(info), clock(version)])].join(", ")} by ${requester(info)}` : clock(version);
  };
  const pinned = locksOver(app.id).find((it) => it.kind === "pin")?.version;
  return (
    <div class="col">
      <Card title="Versions" aside={known.current && `${all.length} stored`}>
        {error && <p role="alert">{error.message}</p>}
        <Scroll label={`Versions of ${app.id}`}>
          <table>
            <thead><tr><th scope="col">Version</th><th scope="col">Result</th><th scope="col">Change</th><th scope="col">By</th><td /></tr></thead>
            <tbody>
              {all.map((version, n) => {
                // The app's own result: it may have succeeded in a deployment that failed for another app.
                const info = versions.find((it) => it.version === version);
                const { status = "", deployment } = info ?? {};
                const name = versionName(info ?? { version });
                const isUndone = wasRolledBack(app.id, version, deployments.value);
                const result = RESULTS[isUndone && status === "superseded" ? "rolled-back" : status];
                return (
                  <tr key={version}>
                    <th scope="row">{deployment ? <a class="nowrap" href={href(`/deployment/${deployment}`)}>{name}</a> : <span class="nowrap">{name}</span>}<div class="hint nowrap">{clock(version)}, <Ago time={version} /></div>{version === pinned && <> <Chip tone="warn" icon="lock">pinned</Chip></>}</th>
                    <td>{result ? <Chip tone={result.tone}>{result.word}</Chip> : <span class="muted">–</span>}{isUndone && result !== RESULTS["rolled-back"] && <span class="muted"> then rolled back</span>}</td>
                    <td class="changes"><code>{info?.image}</code>{n < DETAILED_ROWS && all[n + 1] && <ChangedFields app={app.id} from={all[n + 1]!} to={version} />}</td>
                    <td>{info ? requester(info) : "–"}<div class="hint">{info?.comment ?? info?.git?.subject}</div></td>
                    <td>
                      <span class="actions">
                        {version === app.version ? <Chip tone="mute" icon="ok">current</Chip> : (
                          <>
                            <button type="button" class="small" aria-label={`Compare ${clock(version)} with the current version`} onClick={() => setParameters({ from: version, to: app.version })}>Compare</button>
                            {/* Later versions differ only in the instance count, which a rollback keeps. */}
                            {version < how.configuredAt && <Act class="small" aria-label={`Roll back to ${clock(version)}`} onClick={() => rollBackApp(app.id, version)}>Roll back</Act>}
                          </>
                        )}
                      </span>
                    </td>
                  </tr>
                );
              })}
            </tbody>
          </table>
        </Scroll>
        <Cli line={cli.versions(app.id)} />
      </Card>
      {all.length > 1 && (
        <Card title="Compare">
          <div class="row">
            <label>From <select value={from} onChange={(event) => setParameters({ from: event.currentTarget.value })}>{all.map((it) => <option key={it} value={it}>{describe(it)}</option>)}</select></label>
            <label>to <select value={to} onChange={(event) => setParameters({ to: event.currentTarget.value })}>{all.map((it) => <option key={it} value={it}>{describe(it)}</option>)}</select></label>
          </div>
          <Compared app={app.id} from={from} to={to} />
        </Card>
      )}
    </div>
  );
}

/** What differs between two stored versions. */
export function Compared({ app, from, to }: { app: string; from: string; to: string }) {
  const load = (version: string): Promise<App> => ask<App>("GET", `${appPath(app)}/versions/${version}`);
  const { value, error } = usePolled(`${app} ${from} ${to}`, () => Promise.all([load(from), load(to)]), false);
  if (error) return <p class="muted">{error.status === 404 ? "One of these versions is no longer stored." : error.message}</p>;
  if (!value) return <p class="muted" aria-busy="true">Loading…</p>;
  return <Differences of={differences(definition(value[0]) as Json, definition(value[1]) as Json)} />;
}
