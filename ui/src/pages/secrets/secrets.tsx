// What secrets there are, and which apps have them. Nobody reads a value, and none is typed in here.
import { ask } from "../../api/client.ts";
import { summary } from "../../api/store.ts";
import type { SecretList } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { clock } from "../../lib/format.ts";
import { usePolled } from "../../lib/poll.ts";
import { Ago, Card, Chip, Cli, Empty, Heading, Scroll } from "../../parts/parts.tsx";
import { appHref } from "../../shell/router.ts";

export function SecretsPage() {
  const { value, error } = usePolled("secrets", () => ask<SecretList>("GET", "/v3/secrets"), true);
  const all = value?.secrets;
  return (
    <>
      <Heading title="Secrets" aside={all && all.length > 0 && `${all.length}`} />
      {error ? <Empty><p role="alert"><strong>{error.message}</strong></p></Empty>
      : !all ? <p class="muted" aria-busy="true">Loading…</p>
      : all.length === 0 ? (
        <Card title="No secrets">
          <p class="muted">Apps receive a secret as an environment variable or a file. Users cannot read its value. Set secrets with the CLI.</p>
        </Card>
      ) : (
        <div class="card">
          <Scroll label="Secrets">
            <table>
              <thead><tr><th scope="col">Secret</th><th scope="col">Updated</th><th scope="col">Updated by</th><th scope="col">Used by</th></tr></thead>
              <tbody>
                {all.map((it) => (
                  <tr key={it.path}>
                    <th scope="row">{it.path}</th>
                    <td class="nowrap" title={it.version}><Ago time={it.version} /></td>
                    <td>{it.by}</td>
                    <td>
                      {it.users.length === 0 && "none"}
                      {it.users.map(({ app, outdated }) => (
                        <div key={app}>{summary(app)?.peek().kind === "app" ? <a href={appHref(app)}>{app}</a> : app} {outdated && <Chip tone="warn"><span title={`Uses the value from ${clock(outdated)}`}>Outdated value: restart to apply</span></Chip>}</div>
                      ))}
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          </Scroll>
        </div>
      )}
      <Cli line={all?.length === 0 ? cli.setSecret() : cli.secrets()} />
    </>
  );
}
