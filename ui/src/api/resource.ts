// Reads API resources that no stream reports, and reads them again after a change.
import { signal } from "@preact/signals";
import { useRef } from "preact/hooks";
import { usePolled } from "../lib/poll.ts";
import { ask } from "./client.ts";
import type { ApiError } from "./refusal.ts";

const PACE_MS = 5000;

/** Counts the changes that were made with `mutate`. */
export const revision = signal(0);

export interface Resource<T> {
  value: T | undefined;
  error: ApiError | undefined;
}

/** The response to `GET path`, kept current. Without a path, nothing is read. */
export function useResource<T>(path: string | undefined, paceMs = PACE_MS): Resource<T> {
  const { value, error } = usePolled(`${revision.value} ${path}`, async () => (path ? ask<T>("GET", path) : undefined), path !== undefined, paceMs);
  // The previous response stays until the next one arrives.
  const last = useRef({ path, value });
  if (value !== undefined || error || last.current.path !== path) last.current = { path, value };
  return { value: last.current.value, error };
}

/** Sends a change, then reads every resource in use again. */
export async function mutate<T>(method: string, path: string, body?: unknown): Promise<T> {
  try {
    return await ask<T>(method, path, body);
  } finally {
    revision.value++;
  }
}
