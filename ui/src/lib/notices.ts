// Decides what the notice of an action says, and for how long.
import type { Tone } from "../status.ts";

export interface Outcome {
  tone: Tone;
  word: string;
}

const IN_PROGRESS: Outcome = { tone: "info", word: "in progress" };

const OUTCOMES: Record<string, Outcome> = {
  succeeded: { tone: "ok", word: "succeeded" },
  kept: { tone: "ok", word: "succeeded" },
  failed: { tone: "bad", word: "failed" },
  broken: { tone: "bad", word: "failed" },
  "rolled-back": { tone: "warn", word: "rolled back" },
  superseded: { tone: "warn", word: "superseded" },
  cancelled: { tone: "warn", word: "cancelled" },
};

/** The outcome for the status of a deployment, a restore or a snapshot. */
export function outcomeOf(status: string | undefined, reason?: string): Outcome {
  const outcome = OUTCOMES[status ?? ""] ?? IN_PROGRESS;
  return outcome.tone === "bad" && reason ? { tone: "bad", word: `failed: ${reason}` } : outcome;
}

/** How long a notice is shown. One that is still in progress then hides, and returns with its result. */
export const lifetimeMs = ({ tone }: Outcome): number => (tone === "ok" ? 8000 : tone === "bad" ? 30_000 : 15_000);
