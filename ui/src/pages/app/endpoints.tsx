// The addresses at which an app's ports are reachable.
import { useResource } from "../../api/resource.ts";
import { type App, nodes } from "../../api/store.ts";
import type { GatewayList } from "../../api/types.ts";
import { Url } from "../../kit/url.tsx";
import { services, usesConsul } from "../../lib/consul.ts";
import { endpoints, serviceName } from "../../lib/urls.ts";
import { Card, Copy } from "../../parts/parts.tsx";

const ADDRESSES_MAX = 6;
/** Gateways rarely change. */
const PACE_MS = 60_000;

export function Endpoints({ app }: { app: App }) {
  const ports = endpoints(app);
  const gateways = useResource<GatewayList>(ports.length > 0 ? "/v3/gateways" : undefined, PACE_MS).value?.gateways ?? [];
  if (ports.length === 0) return <Card title="Endpoints"><p class="muted">This app has no ports.</p></Card>;
  const consulNames = usesConsul(nodes.value ?? []) ? services(app).map((it) => `${it.name}.service.consul`) : [];
  const servicePorts = (app.container?.portMappings ?? app.portDefinitions ?? []).flatMap((it) => ("servicePort" in it ? it.servicePort : "port" in it && it.port) || []);
  return (
    <Card title="Endpoints">
      {gateways.some((it) => it.names !== "off") && <><h3>Name for other apps</h3><Name of={serviceName(app.id)} /></>}
      <dl class="kv">
        {ports.map(({ name, containerPort, addresses }, n) => [
          <dt key={n}>{name ?? `Port ${n}`}{containerPort ? ` (${containerPort})` : ""}</dt>,
          <dd key={`${n}.`}>
            {!addresses?.length && <span class="muted">{addresses ? "no running instances" : "only for other apps"}</span>}
            {addresses?.slice(0, ADDRESSES_MAX).map((it) => <div key={it}><a href={`http://${it}/`} target="_blank" rel="noreferrer noopener"><code>{it}</code></a></div>)}
            {addresses && addresses.length > ADDRESSES_MAX && <span class="muted">and {addresses.length - ADDRESSES_MAX} more</span>}
          </dd>,
        ])}
        {servicePorts.length > 0 && <><dt>Service port</dt><dd>{servicePorts.join(", ")}</dd></>}
      </dl>
      {consulNames.length > 0 && (
        <details>
          <summary>Consul names</summary>
          {consulNames.map((it) => <Name key={it} of={it} />)}
          <p class="hint">Only healthy instances are registered.</p>
        </details>
      )}
    </Card>
  );
}

const Name = ({ of }: { of: string }) => <div class="copyable"><Url of={of} /><Copy text={of} what={of} /></div>;
