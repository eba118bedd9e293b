// Mutes a problem until a time, and ends a mute.
import { useState } from "preact/hooks";
import { mutate } from "../../api/resource.ts";
import { may, mayEverywhere } from "../../api/session.ts";
import type { ClusterProblem, MuteRequest, ProblemMute } from "../../api/types.ts";
import { Choice, Field } from "../../kit/fields.tsx";
import { word } from "../../lib/cli.ts";
import { clock, timeZone } from "../../lib/format.ts";
import { Ask, open } from "../../parts/actions.tsx";

const PATH = "/v3/problems/mutes";
const DURATIONS = [["1h", "1 hour"], ["4h", "4 hours"], ["1d", "1 day"], ["7d", "7 days"], ["30d", "30 days"], ["", "Until a time…"]] as const;

export const MuteButton = ({ of }: { of: ClusterProblem }) =>
  mayMute(of.subject.id) && <button type="button" class="small" aria-label={`Mute ${of.code} of ${of.subject.id}`} onClick={() => open(() => <Mute problem={of} />)}>Mute</button>;

export function UnmuteButton({ of: { code, subject, until, reason } }: { of: ProblemMute }) {
  const title = `Unmute ${code} of ${subject}`;
  const confirm = (): void => open(() => (
    <Ask title={title} verb="Unmute" line={() => `ekiden problem unmute ${code} ${word(subject)}`} run={() => mutate<undefined>("DELETE", `${PATH}?${new URLSearchParams({ code, subject })}`)}>
      <p class="url">It is muted until {clock(until)}: {reason}</p>
      <p>Once you unmute it, the problem raises alerts and notifications again.</p>
    </Ask>
  ));
  return mayMute(subject) && <button type="button" class="small" aria-label={title} onClick={confirm}>Unmute</button>;
}

/** Deployers mute the problems of paths, and operators those of the cluster. */
const mayMute = (subject: string): boolean => (/^\/./.test(subject) ? may("deployer") : mayEverywhere("operator"));

function Mute({ problem: { code, subject, effects } }: { problem: ClusterProblem }) {
  const [reason, setReason] = useState("");
  const [ttl, setTtl] = useState("4h");
  const [localTime, setLocalTime] = useState("");
  const until = Date.parse(localTime) > Date.now() ? new Date(localTime).toISOString() : undefined;
  const request: MuteRequest = { code, subject: subject.id, reason, ...(ttl ? { for: ttl } : { until }) };
  return (
    <Ask
      title={`Mute ${code} of ${subject.id}`}
      verb="Mute"
      ready={reason !== "" && (ttl !== "" || until !== undefined)}
      line={() => `ekiden problem mute ${code} ${word(subject.id)} ${ttl ? `--ttl ${ttl}` : `--until ${until ?? "TIME"}`} --reason ${word(reason || "REASON")}`}
      run={async () => void await mutate("POST", PATH, request)}
    >
      <p>A muted problem stays in the list, but raises no alert or notification.{effects.length > 0 && " This also mutes all of its effects."}</p>
      <div class="stack">
        <Field label="Reason" value={reason} onValue={setReason} hint="Everyone who sees the problem can read it." />
        <Choice label="Duration" value={ttl} onValue={setTtl} options={[...DURATIONS]} />
        {!ttl && <label class="field-label">Until ({timeZone})<input type="datetime-local" aria-invalid={localTime !== "" && !until} onInput={(event) => setLocalTime(event.currentTarget.value)} /></label>}
        {!ttl && localTime && !until && <p class="wrong" role="alert">Enter a time in the future.</p>}
      </div>
    </Ask>
  );
}
