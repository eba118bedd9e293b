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

/** The headline of an error, with timestamps in local time. */
export function summarize({ status, message }: { status: number; message: string }): string {
  if (status === 401) return "Authentication failed: the token or login is invalid, expired or revoked.";
  if (message === "Object is not valid") return "Some fields are invalid.";
  // A timestamp in a command is an argument, and stays as it is.
  return message.replace(/`[^`]*`|\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z/g, (it) => (it.startsWith("`") ? it : clock(it)));
}
