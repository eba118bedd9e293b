// One problem, with its fixes and its effects.
import { summaryPath } from "../../api/client.ts";
import { useResource } from "../../api/resource.ts";
import { summary } from "../../api/store.ts";
import type { ClusterProblem, Explanation, ProblemSubject } from "../../api/types.ts";
import { AppLink } from "../../kit/app-link.tsx";
import { LongList } from "../../kit/long-list.tsx";
import { withLocalTimes } from "../../lib/errors.ts";
import { clock, count } from "../../lib/format.ts";
import { likelyCause } from "../../lib/likely-cause.ts";
import { SEVERITY_TONES, subjectName } from "../../lib/problems.ts";
import { Ago, Chip } from "../../parts/parts.tsx";
import { appHref, href } from "../../shell/router.ts";
import { isAtRest } from "../../status.ts";
import { Fix } from "./fix.tsx";
import { MuteButton, UnmuteButton } from "./mute.tsx";
import { showRunbook } from "./runbook.tsx";

const FIRST_EFFECTS = 20;
const NAMED_EFFECTS_MAX = 3;

/** The page for each kind of subject other than an app. */
const PAGES: Record<string, (id: string) => string> = {
  node: (id) => href(`/node/${encodeURIComponent(id)}`),
  group: (id) => href("/apps", { filter: `group:${id}` }),
  secret: (id) => href("/secrets", { filter: id }),
  certificate: (id) => href("/routes", { filter: id }),
  channel: () => href("/notifications"),
};

export function Problem({ of, showsLog }: { of: ClusterProblem; showsLog?: boolean }) {
  const { mute, severity, subject } = of;
  return (
    <li class="problem">
      <div class="row">
        <Chip tone={mute ? "mute" : SEVERITY_TONES[severity]} icon={!mute && severity === "notice" ? "about" : undefined}>{severity}</Chip>
        <strong>{of.title}</strong>
        <SubjectLink of={subject} />
        <span class="row end">
          <button type="button" class="small" aria-label={`Runbook for ${of.code}`} onClick={() => showRunbook(of)}>Runbook</button>
          {!mute ? <MuteButton of={of} /> : mute.code === of.code && mute.subject === subject.id && <UnmuteButton of={mute} />}
        </span>
      </div>
      <p class="message">{withLocalTimes(of.message)}</p>
      <p class="hint"><code>{of.code}</code> · since <time dateTime={of.since}>{clock(of.since)}</time> (<Ago time={of.since} />)</p>
      {mute && <p class="muted">Muted until {clock(mute.until)}{mute.by && ` by ${mute.by}`}: {mute.reason}</p>}
      {showsLog && subject.kind === "app" && of.check === "apps" && <LogLine app={subject.id} message={of.message} />}
      {of.fixes.length > 0 && <ul class="fixes" aria-label="Fixes">{of.fixes.map((fix) => <Fix key={fix.description} of={fix} problem={of} />)}</ul>}
      {of.effects.length > 0 && <Effects of={of.effects} />}
    </li>
  );
}

export const SubjectLink = ({ of }: { of: ProblemSubject }) =>
  of.kind === "app" ? <AppLink id={of.id} /> : <a href={PAGES[of.kind]?.(of.id) ?? href("/cluster")}>{subjectName(of)}</a>;

function Effects({ of }: { of: ClusterProblem[] }) {
  const names = [...new Set(of.map((effect) => subjectName(effect.subject)))];
  return (
    <details class="effects">
      <summary>{count(of.length, "effect")} on {names.slice(0, NAMED_EFFECTS_MAX).join(", ")}{names.length > NAMED_EFFECTS_MAX && ` and ${names.length - NAMED_EFFECTS_MAX} more`}</summary>
      <LongList class="problems" of={of} first={FIRST_EFFECTS} item={(effect) => <Problem key={effect.key} of={effect} />} />
    </details>
  );
}

/** The line of a failed instance's log that most likely explains the failure, unless the message quotes it. */
function LogLine({ app, message }: { app: string; message: string }) {
  const known = summary(app)?.value;
  const hasFailed = known && !isAtRest(known.status) && known.status !== "waiting";
  const evidence = useResource<Explanation>(hasFailed ? `${summaryPath(app)}/explain` : undefined).value?.evidence;
  const line = evidence && likelyCause(evidence);
  if (!line || message.includes(line)) return null;
  return <p class="cause"><code>{line}</code>{known?.kind === "app" && <a href={appHref(app, "logs", evidence.task)} aria-label={`Logs of the failed instance of ${app}`}>Logs</a>}</p>;
}
