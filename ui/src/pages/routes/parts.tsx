// The table of routes and the status of certificates, for the Routes page and an app's page.
import { mutate } from "../../api/resource.ts";
import type { Certificate, ProblemSubject, Route } from "../../api/types.ts";
import { AppLink } from "../../kit/app-link.tsx";
import { type Column, Table } from "../../kit/table.tsx";
import { Url } from "../../kit/url.tsx";
import { word } from "../../lib/cli.ts";
import { summarize } from "../../lib/errors.ts";
import { clock, figure, sentence } from "../../lib/format.ts";
import { Ask, Message, open } from "../../parts/actions.tsx";
import { Act, CheckedChip, Chip } from "../../parts/parts.tsx";
import type { Tone } from "../../status.ts";

const TONES: Record<string, Tone> = { valid: "ok", expiring: "warn", expired: "bad", pending: "info", failing: "bad", unavailable: "bad", unused: "mute" };

/** An error rate from here on is highlighted. */
const ERROR_RATE_HIGH = 0.01;

const latency = (ms: number | null | undefined): string => (ms == null ? "–" : ms < 1000 ? `${Number(ms.toPrecision(2))} ms` : `${figure(ms / 1000)} s`);

function errors({ traffic }: Route) {
  if (traffic.requestRate === 0) return "–";
  const text = `${Number((traffic.errorRate * 100).toPrecision(2))} %`;
  return traffic.errorRate >= ERROR_RATE_HIGH ? <Chip tone="bad">{text}</Chip> : text;
}

export function RouteTable({ routes, showsApp }: { routes: Route[]; showsApp: boolean }) {
  const app: Column<Route>[] = showsApp ? [{ title: "App", cell: (it) => <AppLink id={it.app} /> }] : [];
  return (
    <Table label="Routes" rows={routes} keyOf={(it) => `${it.app} ${it.name}`} columns={[
      { title: "URL", cell: (it) => <><Url of={it.url} />{it.maintenance && <> <Chip tone="warn">maintenance</Chip></>}{it.options && <div class="hint">{it.options.join(", ")}</div>}{it.warning && <div class="caution"><Message text={it.warning} /></div>}</> },
      ...app,
      { title: "Instances", class: "num", cell: (it) => (it.endpoints === 0 ? <Chip tone="warn">none</Chip> : it.endpoints) },
      { title: "Requests/s", class: "num", cell: (it) => figure(it.traffic.requestRate) },
      { title: "Errors", class: "num", cell: errors },
      { title: "Latency p50", class: "num", cell: (it) => latency(it.traffic.p50Ms) },
      { title: "p99", class: "num", cell: (it) => latency(it.traffic.p99Ms) },
    ]} />
  );
}

export const certificateSubject = ({ name }: Certificate): ProblemSubject => ({ kind: "certificate", id: name });

export const CertificateChip = ({ of }: { of: Certificate }) => <CheckedChip subject={certificateSubject(of)} check="certificates" tone={TONES[of.status] ?? "mute"}>{of.status}</CheckedChip>;

/** The reason for a certificate's status, and the next attempt. */
export const certificateNote = ({ message, failure, renewing }: Certificate): string =>
  [message && sentence(summarize({ status: 200, message }).replace(/\.$/, ""), ""), renewing ? "Renewal is in progress." : failure && `Next attempt at ${clock(failure.retryAt)}.`].filter(Boolean).join(" ");

/** Ekiden renews only the certificates that it requested itself and still uses. */
export function Renew({ of: { name, source, status, renewing } }: { of: Certificate }) {
  if (source === "secret" || status === "unused" || status === "unavailable" || renewing) return null;
  const confirm = (): void => open(() => (
    <Ask title={`Renew the certificate of ${name}`} verb="Renew" result="requested" line={() => `ekiden cert renew ${word(name)}`} run={async () => void await mutate("POST", "/v3/certificates/renew", { host: name })}>
      <p>This requests a new certificate now. Any current one is served until the new one arrives. Certificate authorities limit how often you can do this.</p>
    </Ask>
  ));
  return <Act class="small" aria-label={`Renew ${name}`} onClick={confirm}>Renew</Act>;
}
