// Requests to the API, and what a failure says.
import { signal } from "@preact/signals";
import { ApiError, refusal } from "./refusal.ts";
import { turnAway } from "./session.ts";
import { who } from "./who.ts";

/** An answer takes no longer, or the server is taken for gone, milliseconds. */
const PATIENCE = 20_000;

/** When the server was last heard of, in milliseconds of this machine's clock; 0: never. */
export const heardAt = signal(0);

/** Asks for JSON. `body` goes as JSON where it is given; a `PATCH` is a merge patch. */
export async function ask<T>(method: string, path: string, body?: unknown): Promise<T> {
  const text = await askText(method, path, "application/json", body);
  return (text === "" ? undefined : JSON.parse(text)) as T;
}

/** Like `ask`, for a response of any media type. */
export async function askText(method: string, path: string, accept: string, body?: unknown): Promise<string> {
  const headers: Record<string, string> = { Accept: accept };
  if (body !== undefined) headers["Content-Type"] = method === "PATCH" ? "application/merge-patch+json" : "application/json";
  if (who.peek() !== "") headers["Ekiden-User"] = encodeURIComponent(who.peek());
  let response: Response;
  let text: string;
  try {
    const given = body === undefined ? null : typeof body === "string" ? body : JSON.stringify(body);
    response = await fetch(path, { method, headers, body: given, signal: AbortSignal.timeout(PATIENCE) });
    text = await response.text();
  } catch (error) {
    const late = error instanceof DOMException && error.name === "TimeoutError";
    throw new ApiError(0, late ? `The server did not respond within ${PATIENCE / 1000} s.` : "Cannot reach the server.");
  }
  heardAt.value = Date.now();
  if (response.ok) return text;
  if (response.status === 401 && path !== "/v3/session") turnAway();
  throw refusal(response.status, text);
}

/** The path of an app's resource. */
export const appPath = (id: string): string => `/v2/apps${encodeId(id)}`;

/** The path of how an app or a pod is, in short. */
export const summaryPath = (id: string): string => `/v3/apps${encodeId(id)}`;

/** An id's segments as a URL has them. */
export const encodeId = (id: string): string => id.split("/").map(encodeURIComponent).join("/");
