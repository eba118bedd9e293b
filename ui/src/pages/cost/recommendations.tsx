// The apps whose CPU or memory should change, with the evidence and the saving.
import { ask } from "../../api/client.ts";
import type { Recommendation, RecommendationList } from "../../api/types.ts";
import { Loading } from "../../kit/loading.tsx";
import { Table } from "../../kit/table.tsx";
import { word } from "../../lib/cli.ts";
import { count, figure, mib, span } from "../../lib/format.ts";
import { usePolled } from "../../lib/poll.ts";
import { Card, Cli } from "../../parts/parts.tsx";
import { appHref } from "../../shell/router.ts";
import { money } from "../../parts/money.ts";

export function Recommendations({ group }: { group: string }) {
  // The request queries every agent, so it is not repeated.
  const path = `/v3/recommendations${group === "/" ? "" : `?${new URLSearchParams({ app: group })}`}`;
  const { value, error } = usePolled(path, () => ask<RecommendationList>("GET", path), false);
  const having = (status: string) => value?.recommendations.filter((it) => it.status === status) ?? [];
  const resize = having("resize").sort((a, b) => (b.monthlySaving ?? 0) - (a.monthlySaving ?? 0));
  const [right, unknown] = [having("keep").length, having("insufficient-data").length];
  const summary = [
    resize.length === 0 && "No changes to recommend.",
    right > 0 && `${count(right, "app has", "apps have")} the right size.`,
    unknown > 0 && `${count(unknown, "app needs", "apps need")} a full day of usage data first.`,
  ];
  const saving = value?.monthlySaving ?? 0;
  return (
    <Card title="Recommendations" aside={saving > 0 && `would free capacity worth ${money(saving)} a month`}>
      {!value ? <Loading error={error} /> : (
        <>
          {value.notices?.map((it) => <p key={it.node} class="notice">{it.message}</p>)}
          {resize.length > 0 && (
            <Table label="Recommended sizes" rows={resize} keyOf={(it) => it.app} columns={[
              { title: "App", cell: (it) => <a href={appHref(it.app)}>{it.app}</a> },
              { title: "Saving per month", class: "num", cell: (it) => money(it.monthlySaving) },
              { title: "CPUs", class: "nowrap", cell: (it) => change(it.current.cpus, it.recommended.cpus, String) },
              { title: "Memory", class: "nowrap", cell: (it) => change(it.current.mem, it.recommended.mem, mib) },
              { title: "Evidence", cell: evidence },
            ]} />
          )}
          <p class="muted">{summary.filter(Boolean).join(" ")}</p>
          {resize.length > 0 && <Cli line={`ekiden recommend${group === "/" ? "" : ` ${word(group)}`}`} />}
        </>
      )}
    </Card>
  );
}

const change = (from: number, to: number, print: (it: number) => string): string => (from === to ? print(from) : `${print(from)} → ${print(to)}`);

const evidence = ({ usage }: Recommendation): string => `${[
  usage.cpusP95 != null && `p95 ${figure(usage.cpusP95)} CPUs`,
  usage.memoryPeakBytes != null && `peak ${mib(usage.memoryPeakBytes / 2 ** 20)}`,
  usage.oomKills > 0 && count(usage.oomKills, "OOM kill"),
].filter(Boolean).join(", ")} in ${span(usage.hours * 3_600_000)}`;
