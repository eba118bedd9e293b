// The cluster at a glance: problems first, then capacity, activity and servers.
import type { ComponentChildren } from "preact";
import { problems } from "../../api/problems.ts";
import { useResource } from "../../api/resource.ts";
import { everything, isLoaded, nodes } from "../../api/store.ts";
import type { MemberList, Node } from "../../api/types.ts";
import { Loading } from "../../kit/loading.tsx";
import { count, figure, mib } from "../../lib/format.ts";
import { appSubject, badgeOf } from "../../lib/problems.ts";
import { Bar, Cli, Heading } from "../../parts/parts.tsx";
import { SectionTabs } from "../../shell/navigation.tsx";
import { href } from "../../shell/router.ts";
import { ActivityCard } from "../activity/card.tsx";
import { AllWell, Attention, Others } from "../problems/cards.tsx";
import { Servers } from "./servers.tsx";

export function ClusterPage() {
  const servers = useResource<MemberList>("/v3/members");
  const found = problems.value.whole;
  return (
    <>
      <Heading title="Cluster" />
      <SectionTabs page="/cluster" />
      <AllWell of={found} />
      <Attention of={found} showsLogs />
      <Others of={found} />
      {isLoaded.value ? <Totals all={nodes.value ?? []} /> : <Loading error={undefined} />}
      <ActivityCard />
      <Servers of={servers} />
      <Cli line="ekiden cluster doctor" />
    </>
  );
}

const Tile = ({ title, page, value, children }: { title: string; page: string; value: string; children: ComponentChildren }) => (
  <li class="card"><a href={href(page)}>{title}</a><strong>{value}</strong>{children}</li>
);

function Totals({ all }: { all: Node[] }) {
  const live = all.filter((it) => it.status !== "lost");
  const total = everything.value.length;
  const isKnown = !badgeOf(problems.value.about([]));
  const healthy = everything.value.filter((app) => !badgeOf(problems.value.about([appSubject(app)]))).length;
  const reserved = (title: string, name: "cpus" | "mem", print: (amount: number) => string) => {
    const [used, capacity] = [live.reduce((sum, it) => sum + it.used[name], 0), live.reduce((sum, it) => sum + it.capacity[name], 0)];
    const text = `${print(used)} of ${print(capacity)}`;
    return <Tile title={title} page="/nodes" value={capacity > 0 ? `${Math.round((used / capacity) * 100)} %` : "–"}><Bar used={used} of={capacity} label={text} /><span class="hint">{text}</span></Tile>;
  };
  return (
    <ul class="tiles" aria-label="Totals">
      <Tile title="Healthy apps" page="/apps" value={`${isKnown ? healthy : "?"} of ${total}`}>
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
