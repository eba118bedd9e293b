// What an instance left behind that failed: how it ended, what its last health check was answered, its last lines.
import type { Evidence } from "../api/types.ts";
import { plain } from "../lib/lines.ts";

export function Left({ of: it }: { of: Evidence }) {
  const ended = [
    it.container && `container ${it.container}`,
    it.exitCode !== undefined && !it.message.includes(`code ${it.exitCode}`) && `exit code ${it.exitCode}`,
    it.signal && `signal ${it.signal}`,
    it.outOfMemory && "out of memory",
  ].filter(Boolean);
  return (
    <>
      <dl class="kv">
        {ended.length > 0 && <><dt>Exit</dt><dd>{ended.join(", ")}</dd></>}
        {it.error && <><dt>Docker</dt><dd>{it.error}</dd></>}
        {it.health && <><dt>Health check</dt><dd>{it.health.cause}{it.health.body && <>: <code>{it.health.body}</code></>}</dd></>}
        {it.missing && <><dt>Logs</dt><dd>{it.missing}</dd></>}
      </dl>
      {it.lines.length > 0 && (
        <div class="log last" tabIndex={0} role="group" aria-label="Last log lines">
          {it.lines.map((line, n) => <div key={n}>{plain(line.text)}</div>)}
        </div>
      )}
    </>
  );
}
