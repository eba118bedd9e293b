// Keeps one copy of the server's problem list, which every page and badge renders.
import { computed, signal } from "@preact/signals";
import { ProblemIndex } from "../lib/problems.ts";
import { ask } from "./client.ts";
import { onPart } from "./live.ts";
import { ApiError } from "./refusal.ts";
import { revision } from "./resource.ts";
import { isStranger, session } from "./session.ts";
import type { ProblemList } from "./types.ts";

/** Probes change the list without any event, so it is polled. */
const PACE_MS = 5000;
/** The server computes the list at most this often. */
const GAP_MS = 1000;

/** The last list that was read, and the error if the last request failed. */
export const problemResponse = signal<{ list?: ProblemList; error?: ApiError }>({});

export const problems = computed(() => {
  const { list, error } = problemResponse.value;
  return new ProblemIndex(list, error ? "failed" : list ? "current" : "loading");
});

let isBusy = false;
let isDue = false;

/** Reads the list periodically, and whenever the cluster or this user changes something. */
export function followProblems(): void {
  const update = (): void => void read();
  setInterval(update, PACE_MS);
  onPart(update);
  revision.subscribe(update);
  session.subscribe(update);
  document.addEventListener("visibilitychange", update);
}

async function read(): Promise<void> {
  // Each request without a login is an audit log entry.
  if (document.hidden || !session.peek() || isStranger()) return;
  isDue = isBusy;
  if (isBusy) return;
  isBusy = true;
  try {
    problemResponse.value = { list: await ask<ProblemList>("GET", "/v3/problems") };
  } catch (error) {
    problemResponse.value = { ...problemResponse.peek(), error: error instanceof ApiError ? error : new ApiError(0, "The response is not valid JSON.") };
  }
  setTimeout(() => {
    isBusy = false;
    if (isDue) void read();
  }, GAP_MS);
}
