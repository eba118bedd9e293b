// What waits, and why.
import { ask, summaryPath } from "../../api/client.ts";
import { waiting } from "../../api/store.ts";
import type { AppSummary, Explanation } from "../../api/types.ts";
import { cli } from "../../lib/cli.ts";
import { clock, count, now, span } from "../../lib/format.ts";
import { usePolled } from "../../lib/poll.ts";
import { resetDelay } from "../../parts/actions.tsx";
import { Act, Card, Cli, Empty, Heading, StatusChip } from "../../parts/parts.tsx";
import { Reasons } from "../../parts/reasons.tsx";
import { SectionTabs } from "../../shell/navigation.tsx";
import { appHref } from "../../shell/router.ts";

export function WaitingPage() {
  const all = waiting.value;
  return (
    <>
      <Heading title="Waiting" aside={all.length > 0 && `${count(all.reduce((sum, it) => sum + it.instances.missing, 0), "instance")} of ${count(all.length, "app")}`} />
      <SectionTabs page="/waiting" />
      {all.length === 0 && <Card title="No apps are waiting"><p class="muted">This page lists apps that cannot be placed or are being retried after failures, with the reason for each node.</p></Card>}
      {all.map((it) => <Waits key={it.id} it={it} />)}
      <Cli line={cli.queue()} />
    </>
  );
}

function Waits({ it }: { it: AppSummary }) {
  const { id, lastFailure: failure } = it;
  const { value } = usePolled(id, () => ask<Explanation>("GET", `${summaryPath(id)}/explain`), true);
  const isOfFailures = it.status === "crash-looping" || it.status === "delayed";
  return (
    <Card tone="held" title={it.kind === "app" ? <a href={appHref(id)}>{id}</a> : id}
      aside={<>{it.instances.missing > 0 && `${count(it.instances.missing, "instance")} missing `}since {clock(it.since)} ({span(now.value - Date.parse(it.since))}){it.restarts > 0 && `, ${count(it.restarts, "restart")}`}</>}
      actions={<>
        <StatusChip of={it} />
        {it.nextRetryAt && <Act class="small" aria-label={`Retry now: ${id}`} onClick={() => void resetDelay(id)}>Retry now</Act>}
      </>}>
      {value && <Reasons of={value} needs={it} />}
      {isOfFailures && failure && <p>Last failure, on {failure.node} at {clock(failure.at)}: <strong>{failure.message}</strong></p>}
      {it.reason === "no node" && <Empty>The cluster has no nodes. Add one with <code>ekiden agent</code>.</Empty>}
      <Cli line={it.nextRetryAt ? cli.reset(id) : cli.explain(id)} />
    </Card>
  );
}
