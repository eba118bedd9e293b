// The actions of a backing service, and its card on the pages of the service and of its apps.
import { encodeId } from "../../api/client.ts";
import { type Resource, mutate, useResource } from "../../api/resource.ts";
import { type App, summary, touch } from "../../api/store.ts";
import type { AppList, Secret } from "../../api/types.ts";
import { AppLink } from "../../kit/app-link.tsx";
import { word } from "../../lib/cli.ts";
import { type Service, backingServices } from "../../lib/services.ts";
import { Ask, open } from "../../parts/actions.tsx";
import { Act, Card, Cli, StatusChip } from "../../parts/parts.tsx";
import { hasSetting, setting } from "../../lib/settings.ts";
import { ReplicaTable } from "./replicas.tsx";

/** The request returns every app's definition. */
const PACE_MS = 15_000;

/** All services. Nothing is read unless they are wanted. */
export function useServices(isWanted = true): Resource<Service[]> {
  const { value, error } = useResource<AppList>(isWanted ? "/v2/apps" : undefined, PACE_MS);
  return { value: value && backingServices(value.apps), error };
}

export const Users = ({ of }: { of: Service }) =>
  of.users.length === 0 ? <span class="muted">no app</span> : <span class="links">{of.users.map((it) => <AppLink key={it} id={it} />)}</span>;

export function RotatePassword({ of: { app, secret, users } }: { of: Service }) {
  if (!secret) return null;
  const confirm = (): void => open(() => (
    <Ask
      title={`Rotate password of ${app.id}`}
      verb="Rotate"
      line={(force) => `ekiden service rotate ${word(app.id)}${force ? " --force" : ""}`}
      run={async (force) => {
        const saved = await mutate<Secret>("PUT", `/v3/secrets${encodeId(secret)}?force=${force}`, { generate: true, restart: true });
        touch(app.id, ...users);
        return saved.deploymentId;
      }}
    >
      <p>This sets a new random password and restarts the service{users.length > 0 && `, then ${users.join(", ")}`}.</p>
      {users.length > 0 && (
        <p class="muted">
          {hasSetting(app, "replicaCommand") ? "The old password works until all apps have restarted." : "An app cannot connect from the time the service restarts until the app has restarted too."}
        </p>
      )}
    </Ask>
  ));
  return <Act class="small" aria-label={`Rotate password of ${app.id}`} onClick={confirm}>Rotate password</Act>;
}

/** Describes the app if it is a service. */
export function ServiceCard({ app }: { app: App }) {
  const service = useServices(hasSetting(app, "backingService")).value?.find((it) => it.app.id === app.id);
  if (!service) return null;
  return (
    <Card title="Service" actions={<RotatePassword of={service} />}>
      <dl class="kv">
        <dt>Type</dt><dd><code>{service.type}</code></dd>
        <dt>Used by</dt><dd><Users of={service} /></dd>
      </dl>
      {hasSetting(app, "replicaCommand") && <ReplicaTable app={app.id} />}
      {hasSetting(app, "connectCommand") && <Cli line={`ekiden service connect ${word(app.id)}`} />}
    </Card>
  );
}

/** Lists the services that the app uses. */
export function UsedServices({ app }: { app: App }) {
  const used = (app.dependencies ?? []).flatMap((id) => summary(id)?.value ?? []).filter((it) => hasSetting(it, "backingService"));
  if (used.length === 0) return null;
  return (
    <Card title="Services">
      <ul class="labels">
        {used.map((it) => <li key={it.id} class="row"><div><AppLink id={it.id} /><div class="hint">{setting(it, "backingService")}</div></div><span class="end"><StatusChip of={it} /></span></li>)}
      </ul>
    </Card>
  );
}
