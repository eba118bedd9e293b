// What an answer that says no says.
import type { ErrorBody, ErrorDetail, LockingDeployment, Problem } from "./types.ts";
import { fieldError } from "../lib/errors.ts";

/** What an answer that says no may have: `/v2` and `/v3` have forms of their own. */
type Said = Partial<ErrorBody> & Partial<Problem>;

/** An answer that says no, or none. */
export class ApiError extends Error {
  /** The HTTP status; 0 where no answer came. */
  readonly status: number;
  /** What is wrong at which place of the body. */
  readonly details: ErrorDetail[];
  /** The deployments that hold what is to be changed. */
  readonly deployments: LockingDeployment[];
  /** The code of `/v3`, which has a page of its own. */
  readonly code: string | undefined;
  /** What may help, where the server says it. */
  readonly hint: string | undefined;

  constructor(status: number, message: string, body?: Said) {
    super(message);
    this.status = status;
    const violations = body?.violations?.map((it) => ({ path: it.path, errors: [it.message] }));
    const details = violations ?? (Array.isArray(body?.details) ? body.details : []);
    this.details = details.map((it) => ({ ...it, errors: [...new Set(it.errors.map((error) => fieldError(it.path, error)))] }));
    this.deployments = body?.deployments ?? [];
    this.code = body?.code;
    this.hint = body?.hint;
  }

  /** Whether nobody can say whether the change was made. */
  get isUnclear(): boolean {
    return this.status === 0;
  }
}

/** Reads it. */
export function refusal(status: number, text: string): ApiError {
  let told: Said = {};
  try {
    told = JSON.parse(text) as Said;
  } catch {
    // Not of the API: something between.
  }
  const detail = typeof told.details === "string" ? `: ${told.details}` : "";
  const message = told.message || (told.violations ? told.title : told.detail) || `The server responded with status ${status}`;
  return new ApiError(status, `${message}${detail}`, told);
}
