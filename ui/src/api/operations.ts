// Reads the cluster's long-running changes.
import { type Resource, useResource } from "./resource.ts";
import type { Operation, OperationList } from "./types.ts";

/** The server returns no more. */
export const OPERATIONS_MAX = 1000;

const PACE_MS = 2000;

export interface Activity {
  active: Operation[];
  /** Those among the newest `limit` that have finished. */
  finished: Operation[];
  hasOlder: boolean;
}

/** Active operations are read separately, because any number of newer ones may have finished. */
export function useOperations(filter: { app?: string; kind?: string }, limit: number): Resource<Activity> {
  const path = (more: Record<string, string>): string => `/v3/operations?${new URLSearchParams(Object.entries({ ...filter, ...more }).filter(([, value]) => value))}`;
  const active = useResource<OperationList>(path({ limit: `${OPERATIONS_MAX}` }), PACE_MS);
  const recent = useResource<OperationList>(path({ all: "true", limit: `${limit}` }), PACE_MS);
  if (!active.value || !recent.value) return { value: undefined, error: active.error ?? recent.error };
  const finished = recent.value.operations.filter((operation) => operation.endedAt);
  // An operation that ends between the two responses must appear exactly once.
  const byId = new Map([...active.value.operations, ...recent.value.operations].map((operation) => [operation.id, operation]));
  const hasOlder = recent.value.operations.length === limit && limit < OPERATIONS_MAX;
  return { value: { active: [...byId.values()].filter((operation) => !operation.endedAt), finished, hasOlder }, error: undefined };
}
