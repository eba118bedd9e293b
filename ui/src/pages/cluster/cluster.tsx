// The cluster at a glance: problems first, then capacity, recent changes and servers.
import type { ComponentChildren } from "preact";
import { useResource } from "../../api/resource.ts";
import { deployments, everything, isLoaded, nodes } from "../../api/store.ts";
import type { CertificateList, GatewayList, MemberList, Node, SecretList } from "../../api/types.ts";
import { Loading } from "../../kit/loading.tsx";
import { failing } from "../../lib/attention.ts";
import { count, figure, mib } from "../../lib/format.ts";
import { Message } from "../../parts/actions.tsx";
import { Bar, Card, Chip, Cli, Empty, Heading, Icon } from "../../parts/parts.tsx";
import { SectionTabs } from "../../shell/navigation.tsx";
import { href } from "../../shell/router.ts";
import { BackupChip, BackupProblem, LastBackup, isBackupFailing, useBackups } from "../data/backups.tsx";
import { RecoveryAdvice, useRecovery } from "../data/recovery.tsx";
import { DeploymentTable } from "../deployments/table.tsx";
import { NodeChip } from "../nodes/nodes.tsx";
import { AWAITS_APPROVAL } from "../routes/approval.tsx";
import { CertificateChip, certificateNote, hasProblem } from "../routes/parts.tsx";
import { AppProblem, Problem } from "./problems.tsx";
import { Servers, serverProblem } from "./servers.tsx";

/** Each listed app needs its own request. */
const APPS_MAX = 10;
const NODES_MAX = 10;
const CHANGES_MAX = 5;

export function ClusterPage() {
  const servers = useResource<MemberList>("/v3/members");
  const lookups = {
    servers,
    secrets: useResource<SecretList>("/v3/secrets"),
    certificates: useResource<CertificateList>("/v3/certificates"),
    gateways: useResource<GatewayList>("/v3/gateways"),
    backups: useBackups(),
    recovery: useRecovery("/"),
  };
  const secrets = lookups.secrets.value?.secrets ?? [];
  const certificates = lookups.certificates.value?.certificates ?? [];
  const gateways = lookups.gateways.value?.gateways ?? [];
  const backups = lookups.backups.value ?? [];
  const recovery = lookups.recovery.steps;
  // A missing permission or route is no failure.
  const unchecked = Object.entries(lookups).filter(([, { error }]) => error && ![403, 404].includes(error.status));
  if (!isLoaded.value) return <><Heading title="Cluster" /><Loading error={undefined} /></>;
  const apps = failing(everything.value);
  const badNodes = (nodes.value ?? []).filter((it) => ["lost", "silent", "degraded"].includes(it.status) || it.conditions?.length);
  const problems = [
    ...unchecked.map(([name, { error }]) => (
      <Problem key={`unchecked ${name}`} name={`Check of ${name}`} chip={<Chip tone="bad">not checked</Chip>}><p class="muted">{error?.message}</p></Problem>
    )),
    ...recovery.map((it) => (
      <Problem key={`recovery ${it.id} ${it.advice}`} name={it.id === "/" ? "Cluster" : it.id} chip={<Chip tone="bad">{it.kind.replace("-", " ")}</Chip>}><RecoveryAdvice step={it} /></Problem>
    )),
    ...apps.slice(0, APPS_MAX).map((it) => <AppProblem key={it.id} app={it} />),
    ...badNodes.slice(0, NODES_MAX).map((it) => (
      <Problem key={`node ${it.name}`} name={<a href={href(`/node/${encodeURIComponent(it.name)}`)}>Node {it.name}</a>} chip={<NodeChip of={it} />}>
        <p class="muted">{it.conditions?.map((condition) => condition.message).join(" ") || it.reason || "Its agent does not respond."}</p>
      </Problem>
    )),
    ...(servers.value?.members ?? []).filter(serverProblem).map((it) => (
      <Problem key={`server ${it.address}`} name={`Server ${it.address}`} chip={<Chip tone="bad">unhealthy</Chip>}><p class="muted">{serverProblem(it)}</p></Problem>
    )),
    ...gateways.filter((it) => !it.connected || it.problems.length > 0 || it.awaitsApproval).slice(0, NODES_MAX).map((it) => (
      <Problem key={`gateway ${it.node}`} name={<a href={href("/routes")}>Gateway on {it.node}</a>} chip={<Chip tone={it.connected ? "warn" : "bad"}>{!it.connected ? "disconnected" : it.awaitsApproval ? "not approved" : "degraded"}</Chip>}>
        <p class="muted">{it.problems.join("; ") || (it.connected ? AWAITS_APPROVAL : "It is down, or serves the last routes that it received.")}</p>
      </Problem>
    )),
    ...certificates.filter(hasProblem).slice(0, APPS_MAX).map((it) => (
      <Problem key={`certificate ${it.name} ${it.secret}`} name={<a href={href("/routes", { filter: it.name })}>Certificate {it.name}</a>} chip={<CertificateChip of={it} />}>
        <p class="muted"><Message text={certificateNote(it)} /></p>
      </Problem>
    )),
    ...backups.filter(isBackupFailing).slice(0, APPS_MAX).map((it) => (
      <Problem key={`backup ${it.app}`} name={<a href={href("/backups")}>Backup of {it.app}</a>} chip={<BackupChip of={it} />}>
        <p class="muted"><BackupProblem of={it} /> Last backup: <LastBackup of={it} />.</p>
      </Problem>
    )),
    ...secrets.filter((it) => it.users.some((user) => user.outdated)).map((it) => (
      <Problem key={`secret ${it.path}`} name={<a href={href("/secrets", { filter: it.path })}>Secret {it.path}</a>} chip={<Chip tone="warn">Outdated value</Chip>}>
        <p class="muted">Restart {it.users.filter((user) => user.outdated).map((user) => user.app).join(", ")} to apply the new value.</p>
      </Problem>
    )),
  ];
  const statuses = [...new Set(apps.map((it) => `status:${it.status}`))].join(" ");
  return (
    <>
      <Heading title="Cluster" />
      <SectionTabs page="/cluster" />
      {problems.length === 0 ? <p class="all-well"><Icon name="ok" /> Nothing needs attention.</p> : (
        <Card title="Needs attention" tone="evidence">
          <ul class="problems">{problems}</ul>
          {apps.length > APPS_MAX && <p><a href={href("/apps", { filter: statuses, view: "flat" })}>Show all {apps.length} failing or waiting apps</a></p>}
          {badNodes.length > NODES_MAX && <p><a href={href("/nodes")}>Show all {badNodes.length} unhealthy nodes</a></p>}
        </Card>
      )}
      <Totals failingApps={apps.length} all={nodes.value ?? []} />
      <Card title="Recent changes" actions={<a href={href("/deployments")}>All deployments</a>}>
        {deployments.value.length === 0 ? <Empty>No deployments yet.</Empty> : <DeploymentTable of={deployments.value.slice(0, CHANGES_MAX)} />}
      </Card>
      <Servers of={servers} />
      <Cli line="ekiden cluster doctor" />
    </>
  );
}

const Tile = ({ title, page, value, children }: { title: string; page: string; value: string; children: ComponentChildren }) => (
  <li class="card"><a href={href(page)}>{title}</a><strong>{value}</strong>{children}</li>
);

function Totals({ failingApps, all }: { failingApps: number; all: Node[] }) {
  const live = all.filter((it) => it.status !== "lost");
  const total = everything.value.length;
  const reserved = (title: string, name: "cpus" | "mem", print: (amount: number) => string) => {
    const [used, capacity] = [live.reduce((sum, it) => sum + it.used[name], 0), live.reduce((sum, it) => sum + it.capacity[name], 0)];
    const text = `${print(used)} of ${print(capacity)}`;
    return <Tile title={title} page="/nodes" value={capacity > 0 ? `${Math.round((used / capacity) * 100)} %` : "–"}><Bar used={used} of={capacity} label={text} /><span class="hint">{text}</span></Tile>;
  };
  return (
    <ul class="tiles" aria-label="Totals">
      <Tile title="Healthy apps" page="/apps" value={`${total - failingApps} of ${total}`}>
        <span class="hint">{count(everything.value.reduce((sum, it) => sum + it.instances.running, 0), "running instance")}</span>
      </Tile>
      <Tile title="Ready nodes" page="/nodes" value={`${all.filter((it) => it.status === "ready").length} of ${all.length}`}>
        <span class="hint">{all.filter((it) => it.cordon).length} cordoned, {all.length - live.length} lost</span>
      </Tile>
      {reserved("Reserved CPUs", "cpus", figure)}
      {reserved("Reserved memory", "mem", mib)}
    </ul>
  );
}
