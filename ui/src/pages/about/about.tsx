// What this is, who leads, and how the UI looks.
import { heardAt } from "../../api/client.ts";
import { ask } from "../../api/client.ts";
import { link } from "../../api/live.ts";
import { mayEverywhere, session } from "../../api/session.ts";
import { ids, nodes } from "../../api/store.ts";
import type { Info, Session } from "../../api/types.ts";
import { CHARS_MAX, call, who } from "../../api/who.ts";
import { cli } from "../../lib/cli.ts";
import { clock, now, span, timeZone } from "../../lib/format.ts";
import { usePolled } from "../../lib/poll.ts";
import { Card, Cli, Heading } from "../../parts/parts.tsx";
import { leave } from "../../shell/login.tsx";
import { areKeysOn, isHelpOpen } from "../../shell/keys.tsx";
import { href } from "../../shell/router.ts";
import { theme } from "../../shell/theme.ts";

const THEMES = [["system", "System"], ["light", "Light"], ["dark", "Dark"]] as const;

export function AboutPage() {
  const { value, error } = usePolled("info", () => ask<Info>("GET", "/v2/info"), true);
  return (
    <>
      <Heading title="About" />
      <div class="grid">
        <Card title="Cluster">
          {error && <p role="alert">{error.message}</p>}
          {value && (
            <dl class="kv">
              <dt>Version</dt><dd>{value.buildref}</dd>
              <dt>API</dt><dd>Compatible with Marathon {value.version}</dd>
              <dt>Leader</dt><dd><code>{value.leader ?? "none"}</code></dd>
              <dt>Servers</dt><dd>{value.marathon_config.ha ? "multiple (high availability)" : "single server"}</dd>
              <dt>ID</dt><dd><code>{value.frameworkId ?? "–"}</code></dd>
              <dt>Apps</dt><dd>{ids.value.length}</dd>
              <dt>Nodes</dt><dd>{nodes.value?.length ?? "–"}</dd>
            </dl>
          )}
          {mayEverywhere("admin") && <p><a href={href("/audit")}>Audit log</a></p>}
          <Cli line={cli.version()} />
        </Card>
        <Card title="This browser">
          <dl class="kv">
            <dt>Event stream</dt><dd>{link.value.how === "live" ? "live" : link.value.how}, since {clock(link.value.since)}</dd>
            <dt>Time zone</dt><dd>{timeZone}</dd>
            <dt>Last update</dt><dd>{heardAt.value === 0 ? "none yet" : `${span(now.value - heardAt.value)} ago`}</dd>
          </dl>
          <fieldset>
            <legend>Theme</legend>
            {THEMES.map(([name, text]) => <label key={name}><input type="radio" name="theme" checked={theme.value === name} onChange={() => (theme.value = name)} /> {text}</label>)}
          </fieldset>
          {session.value?.name ? <Owner of={session.value} /> : <p><label>Your name, shown to other users <input name="who" autocomplete="username" maxLength={CHARS_MAX} defaultValue={who.peek()} onChange={(event) => call(event.currentTarget.value)} /></label></p>}
          <p><label><input type="checkbox" checked={areKeysOn.value} onChange={(event) => (areKeysOn.value = event.currentTarget.checked)} /> Enable single-key shortcuts</label> <button type="button" class="small" onClick={() => (isHelpOpen.value = true)}>Show shortcuts</button></p>
        </Card>
        <Card title="API and metrics">
          <ul class="plain">
            <li><a href="/help" target="_blank" rel="noopener">API routes</a></li>
            <li><a href="/v3/openapi.json" target="_blank" rel="noopener">OpenAPI specification</a></li>
            <li><a href="/metrics/prometheus" target="_blank" rel="noopener">Prometheus metrics of this server</a></li>
          </ul>
        </Card>
      </div>
    </>
  );
}

/** Who sits here, by his token. */
function Owner({ of }: { of: Session }) {
  const until = of.until ? `, until ${clock(of.until)}` : "";
  return <p>You are <strong>{of.name}</strong>: {of.role} of <code>{of.scope}</code>{until}. <button type="button" class="small" onClick={() => void leave()}>Log out</button>{of.ofLogin && <> <button type="button" class="small" onClick={() => void leave(true)}>Log out everywhere</button></>}</p>;
}
