// Verifications: test restores of snapshots.
import { mutate } from "../../api/resource.ts";
import type { BackupVerification, DataSnapshot, Verification } from "../../api/types.ts";
import { word } from "../../lib/cli.ts";
import { clock, sentence, span } from "../../lib/format.ts";
import { Ask, Message, open } from "../../parts/actions.tsx";
import { Ago, Chip } from "../../parts/parts.tsx";
import type { Tone } from "../../status.ts";

const TONES: Record<string, Tone> = { passed: "ok", pending: "info", running: "info", readable: "warn", skipped: "warn", failed: "bad" };

function Status({ status, reason, result }: { status: string; reason: string | undefined; result: Verification | null | undefined }) {
  return (
    <>
      <Chip tone={TONES[status] ?? "mute"}>{status}</Chip>
      {result && <div class="hint" title={clock(result.started)}><Ago time={result.started} />{result.status !== "running" && `, took ${span(result.durationMs)}`}</div>}
      {reason && <div class="hint"><Message text={sentence(reason, "")} /></div>}
    </>
  );
}

export const SnapshotVerification = ({ of }: { of: Verification | null | undefined }) => (of ? <Status status={of.status} reason={of.reason} result={of} /> : <>–</>);

export const BackupsVerification = ({ of }: { of: BackupVerification | null | undefined }) =>
  of ? <Status status={of.status} reason={of.reason} result={of.last?.status === of.status ? of.last : undefined} /> : <>–</>;

export const verifySnapshot = ({ id, name, taken, app }: DataSnapshot): void => open(() => (
  <Ask title={`Verify snapshot ${name}`} verb="Verify" line={() => `ekiden data verify ${word(id)}`} run={async () => { await mutate<Verification>("POST", "/v3/verifications", { snapshot: id }); return undefined; }}>
    <p>This restores the snapshot from {clock(taken)} into a temporary instance without a network, and checks its health. {app} is not affected.</p>
  </Ask>
));
