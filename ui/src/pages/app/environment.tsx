// An app's environment variables and secrets.
import { useResource } from "../../api/resource.ts";
import type { App } from "../../api/store.ts";
import type { SecretList } from "../../api/types.ts";
import { secretUses } from "../../lib/secrets.ts";
import { Act, Card, Chip } from "../../parts/parts.tsx";
import { href } from "../../shell/router.ts";
import { attachSecret, detachSecret, setSecret } from "../secrets/dialogs.tsx";

/** More variables than this are collapsed. */
const OPEN_MAX = 8;

export function Variables({ app }: { app: App }) {
  const uses = secretUses(app);
  const secrets = useResource<SecretList>(uses.length > 0 ? "/v3/secrets" : undefined).value?.secrets;
  const variables = Object.entries(app.env ?? {}).filter((it): it is [string, string] => typeof it[1] === "string");
  const list = <dl class="kv pairs">{variables.map(([name, value]) => [<dt key={name}><code>{name}</code></dt>, <dd key={`${name}=`}><code class="verbatim">{value}</code></dd>])}</dl>;
  return (
    <Card title="Variables and secrets" actions={<Act class="small" onClick={() => attachSecret({ app: app.id })}>Attach a secret</Act>}>
      {uses.length + variables.length === 0 && <p class="muted">This app has no environment variables or secrets.</p>}
      {uses.length > 0 && (
        <dl class="kv pairs">
          {uses.map((use) => {
            const secret = secrets?.find((it) => it.path === use.source);
            return [
              <dt key={use.kind + use.target}><code>{use.target}</code></dt>,
              <dd key={`${use.kind + use.target}=`} class="row">
                <span>secret <a href={href("/secrets", { filter: use.source })}>{use.source}</a></span>
                <span class="actions end">
                  {secret && <Act class="small" aria-label={`Rotate ${use.source}`} onClick={() => setSecret(secret)}>Rotate</Act>}
                  <Act class="small" aria-label={`Detach ${use.target}`} onClick={() => detachSecret(app.id, use)}>Detach</Act>
                </span>
                {secret?.users.some((it) => it.app === app.id && it.outdated) && <span class="full"><Chip tone="warn">Outdated value: restart to apply</Chip></span>}
              </dd>,
            ];
          })}
        </dl>
      )}
      {variables.length > OPEN_MAX ? <details><summary>{variables.length} variables</summary>{list}</details> : variables.length > 0 && list}
    </Card>
  );
}
