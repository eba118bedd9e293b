// Public routes with their traffic, certificates and gateways.
import { problems } from "../../api/problems.ts";
import { useResource } from "../../api/resource.ts";
import type { CertificateList, GatewayList, RouteList } from "../../api/types.ts";
import { AppLink } from "../../kit/app-link.tsx";
import { Loading } from "../../kit/loading.tsx";
import { Table } from "../../kit/table.tsx";
import { clock, now, span } from "../../lib/format.ts";
import { Message } from "../../parts/actions.tsx";
import { Card, CheckedChip, Cli, Empty, Heading, Icon } from "../../parts/parts.tsx";
import { href, parameter, setParameters } from "../../shell/router.ts";
import { AWAITS_APPROVAL, Approval } from "./approval.tsx";
import { CertificateChip, Renew, RouteTable, certificateNote, certificateSubject } from "./parts.tsx";

/** The filter finds the others. */
const ROWS_MAX = 200;

const SOURCES: Record<string, string> = { acme: "ACME", local: "local CA", secret: "secret" };

const matches = (names: string[]): boolean => names.some((it) => it.includes(parameter("filter").trim()));

const More = ({ of }: { of: unknown[] }) => (of.length > ROWS_MAX ? <p class="muted">{of.length - ROWS_MAX} more are not shown. Use the filter to find them.</p> : null);

export function RoutesPage() {
  const { value, error } = useResource<RouteList>("/v3/routes");
  const shown = value?.routes.filter((it) => matches([it.url, it.app])) ?? [];
  return (
    <>
      <Heading title="Routes" aside={value && value.routes.length > 0 && `${value.routes.length}`}>
        <label>Filter <input type="search" data-filter size={16} value={parameter("filter")} placeholder="Host or app" spellcheck={false} onInput={(event) => setParameters({ filter: event.currentTarget.value })} /></label>
      </Heading>
      {value?.problems.filter((it) => matches([it.app, it.message])).slice(0, ROWS_MAX).map((it) => (
        <div key={it.app + it.message} class="notice"><Icon name="warn" /><p><AppLink id={it.app} />: <Message text={it.message} /></p></div>
      ))}
      {!value ? <Loading error={error} />
      : value.routes.length === 0 ? <Card title="No routes"><p class="muted">A route sends public traffic for a host name to an app. To add one, set Public host in the form on the app's Configuration tab, or <code>ingress</code> in its app file.</p></Card>
      : (
        <Card title="Traffic" aside="last minute">
          {shown.length === 0 ? <Empty>No route matches the filter.</Empty> : <RouteTable routes={shown.slice(0, ROWS_MAX)} showsApp />}
          <More of={shown} />
        </Card>
      )}
      <Certificates />
      <Gateways />
      <Cli line="ekiden route list" />
    </>
  );
}

function Certificates() {
  const { value, error } = useResource<CertificateList>("/v3/certificates");
  const shown = value && problems.value.worstFirst(value.certificates.filter((it) => matches([it.name, ...it.hosts, ...it.apps])), certificateSubject);
  const left = (time: string): number => Date.parse(time) - now.peek();
  return (
    <Card title="Certificates">
      {!shown ? <Loading error={error} /> : shown.length === 0 ? <p class="muted">No certificates. Each HTTPS route gets one.</p> : (
        <Table label="Certificates" rows={shown.slice(0, ROWS_MAX)} keyOf={(it) => `${it.name} ${it.secret}`} columns={[
          { title: "Name", cell: (it) => <span class="url">{it.name}</span> },
          { title: "Status", class: "changes", cell: (it) => <><CertificateChip of={it} /><div class="hint"><Message text={certificateNote(it)} /></div></> },
          { title: "Source", cell: (it) => <>{SOURCES[it.source ?? ""] ?? "–"}<div class="hint">{it.secret ?? it.issuer}</div></> },
          { title: "Expires", class: "nowrap", cell: ({ notAfter }) => (notAfter ? <span title={clock(notAfter)}>{left(notAfter) > 0 ? `in ${span(left(notAfter))}` : `${span(-left(notAfter))} ago`}</span> : "–") },
          { title: "", cell: (it) => <Renew of={it} /> },
        ]} />
      )}
      <More of={shown ?? []} />
    </Card>
  );
}

function Gateways() {
  const { value, error } = useResource<GatewayList>("/v3/gateways");
  return (
    <Card title="Gateways">
      {!value ? <Loading error={error} /> : value.gateways.length === 0 ? <p class="muted">No gateway is registered. Run <code>ekiden gateway</code> on each node to serve routes.</p> : (
        <Table label="Gateways" rows={value.gateways} keyOf={(it) => it.node} columns={[
          { title: "Node", cell: (it) => <a href={href(`/node/${encodeURIComponent(it.node)}`)}>{it.node}</a> },
          { title: "Status", cell: (it) => <><CheckedChip subject={{ kind: "node", id: it.node }} check="routes" tone={it.connected ? "ok" : "bad"}>{!it.connected ? "disconnected" : it.awaitsApproval ? "not approved" : "connected"}</CheckedChip>{it.awaitsApproval && <div class="hint">{AWAITS_APPROVAL}</div>}{it.problems.map((text) => <div key={text} class="hint">{text}</div>)}</> },
          { title: "Address", cell: (it) => <code>{it.address}</code> },
          { title: "Public ports", cell: (it) => (it.edge ? [it.httpPort && `HTTP ${it.httpPort}`, it.httpsPort && `HTTPS ${it.httpsPort}`].filter(Boolean).join(", ") || "–" : <span class="muted">not an edge</span>) },
          { title: "", cell: (it) => <Approval of={it} /> },
        ]} />
      )}
    </Card>
  );
}
