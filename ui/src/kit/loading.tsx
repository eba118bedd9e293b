// Stands in for data that has not arrived.
import type { ApiError } from "../api/refusal.ts";
import { Failure } from "../parts/actions.tsx";

/** Shows the error, or that the request is in progress. */
export function Loading({ error }: { error: ApiError | undefined }) {
  if (!error) return <p class="muted" aria-busy="true">Loading…</p>;
  // A request that only reads cannot have changed anything.
  return error.isUnclear ? <p class="wrong" role="alert">{error.message}</p> : <Failure error={error} />;
}
