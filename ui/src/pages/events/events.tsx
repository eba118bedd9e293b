// What happened, and what happens, with a filter.
import { useEffect, useState } from "preact/hooks";
import { onPart } from "../../api/live.ts";
import { stream } from "../../api/sse.ts";
import type { ClusterEvent } from "../../api/types.ts";
import { AppLink } from "../../kit/app-link.tsx";
import { cli } from "../../lib/cli.ts";
import { withLocalTimes } from "../../lib/errors.ts";
import { clock, withUnits } from "../../lib/format.ts";
import { eventLabel } from "../../lib/labels.ts";
import { Message } from "../../parts/actions.tsx";
import { Card, Cli, Empty, Heading } from "../../parts/parts.tsx";
import { SectionTabs } from "../../shell/navigation.tsx";
import { parameter, setParameters } from "../../shell/router.ts";

/** So many are kept here, and so many shown at once: the newest. */
const KEPT = 5000;
const SHOWN = 300;
/** What is new is asked for so often at most, milliseconds. */
const PACE = 300;

/** What nobody wishes to see. */
const BAD = /-(lost|degraded|unhealthy|exited)$/;
/** An exit that was requested, or a job that finished. */
const EXPECTED = /^(stopped by|exited with code 0\b)/;

interface Line extends ClusterEvent {
  id: string;
}

export function EventsPage() {
  const [lines, setLines] = useState<Line[]>([]);
  const [isReading, setReading] = useState(true);
  const filter = parameter("filter").toLowerCase();
  const kind = parameter("type");
  const isHeld = parameter("follow") === "off";
  useEffect(() => {
    const end = new AbortController();
    let [last, isBusy, isDue, timer] = ["", false, false, 0];
    // The one stream that all tabs share says that something happened; what it was is asked for behind what is known.
    const look = async (): Promise<void> => {
      isDue = isBusy;
      if (isBusy) return;
      isBusy = true;
      const fresh: Line[] = [];
      await stream(`/v3/events?tail=${KEPT}`, last || undefined, end.signal, () => {}, (told) => {
        last = told.id;
        if (told.name !== "reset") fresh.unshift({ id: told.id, ...(JSON.parse(told.data) as ClusterEvent) });
      }).catch(() => {});
      if (end.signal.aborted) return;
      if (fresh.length > 0) setLines((known) => [...fresh, ...known].slice(0, KEPT));
      setReading(false);
      timer = setTimeout(() => {
        isBusy = false;
        if (isDue) void look();
      }, PACE);
    };
    void look();
    const stop = onPart(() => void look());
    return () => {
      stop();
      end.abort();
      clearTimeout(timer);
    };
  }, []);
  const [held, hold] = useState<Line[]>();
  useEffect(() => hold(isHeld ? lines : undefined), [isHeld]);
  const all = held ?? lines;
  const shown = all.filter((it) => (!kind || it.type === kind) && (!filter || said(it).toLowerCase().includes(filter)));
  const kinds = [...new Set(lines.map((it) => it.type))].sort();
  if (kind && !kinds.includes(kind)) kinds.push(kind);
  return (
    <>
      <Heading title="Events" aside={shown.length === all.length ? `${all.length}` : `${shown.length} of ${all.length}`}>
        <label>Filter <input type="search" data-filter size={16} value={parameter("filter")} placeholder="/pay/api failed" spellcheck={false} onInput={(event) => setParameters({ filter: event.currentTarget.value })} /></label>
        <label>Type <select value={kind} onChange={(event) => setParameters({ type: event.currentTarget.value })}><option value="">all</option>{kinds.map((it) => <option key={it} value={it}>{eventLabel(it)}</option>)}</select></label>
        <button type="button" aria-pressed={!isHeld} onClick={() => setParameters({ follow: isHeld ? "" : "off" })}>Follow</button>
      </Heading>
      <SectionTabs page="/events" />
      {held && lines.length > held.length && <p class="muted" role="status">Paused. New events: {lines.length - held.length}</p>}
      <Card title="Newest first">
        {shown.length === 0 ? <Empty>{isReading ? <span aria-busy="true">Loading…</span> : all.length === 0 ? "No events." : "No events match the filter."}</Empty> : (
          <ol class="log events" tabIndex={0} aria-label="Events, newest first">
            {shown.slice(0, SHOWN).map((it) => (
              <li key={it.id}>
                <time dateTime={it.at}>{clock(it.at)}</time>
                <span class={(BAD.test(it.type) && !EXPECTED.test(it.message)) || it.message.startsWith("failed") ? "bad" : "kind"}>{eventLabel(it.type)}</span>
                <span>{it.app && <AppLink id={it.app} />}</span>
                <span class="said"><Message text={[withLocalTimes(withUnits(it.message.replace(`${it.app}: `, ""))), it.node && `on ${it.node}`, it.by && `by ${it.by}`].filter(Boolean).join(", ")} /></span>
              </li>
            ))}
          </ol>
        )}
        {shown.length > SHOWN && <p class="muted">Older events not shown: {shown.length - SHOWN}. Use the filter to find them.</p>}
        <Cli line={cli.events()} />
      </Card>
    </>
  );
}

/** All that a filter looks in. */
const said = (it: Line): string => [it.type, eventLabel(it.type), it.app, it.instance, it.node, it.message, it.by].filter(Boolean).join(" ");
