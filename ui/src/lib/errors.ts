// Rewords API errors that are written for programs, or that `/v2` shares with Marathon.
import { clock } from "./format.ts";

const TYPES = new Map([
  ["jsnumber", "must be a number"],
  ["int", "must be a whole number"],
  ["jsstring", "must be a string"],
  ["jsboolean", "must be true or false"],
  ["jsarray", "must be a list"],
  ["jsobject", "must be an object"],
]);

/** The text for one validation error of the field at `path`. */
export function fieldError(path: string, message: string): string {
  if (message === "error.path.missing") return "is required";
  if (path.endsWith("/id") && message.startsWith("must fully match regular expression")) {
    return "must contain only lowercase letters, digits, hyphens and dots, and each part must start and end with a letter or digit";
  }
  return TYPES.get(message.replace(/^error\.expected\./, "")) ?? message;
}

/** Writes `/apps(0)/healthChecks(0)/path` as `healthChecks[0].path`. */
export const fieldName = (path: string): string => path.replace(/^(\/apps\(\d+\)(\/set(?=\/|$))?)?\/?/, "").replaceAll("/", ".").replace(/\((\d+)\)/g, "[$1]");

/** A message about a field, with the field's name as code. */
export const fieldMessage = (path: string, message: string): string => (fieldName(path) ? `\`${fieldName(path)}\` ${message}` : message);

/** A message with its timestamps in local time. One in a command is an argument, and stays as it is. */
export const withLocalTimes = (message: string): string =>
  message.replace(/`[^`]*`|\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z/g, (it) => (it.startsWith("`") ? it : clock(it)));

/** The headline of an error, with timestamps in local time. */
export function summarize({ status, message }: { status: number; message: string }): string {
  if (status === 401) return "Authentication failed: the token or login is invalid, expired or revoked.";
  if (message === "Object is not valid") return "Some fields are invalid.";
  return withLocalTimes(message);
}
