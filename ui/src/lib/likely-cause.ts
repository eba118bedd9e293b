// Finds the cause of a failure in an instance's last log lines.
import type { Evidence } from "../api/types.ts";
import { plain } from "./lines.ts";

/** The log line that most likely names the cause of a failure: the last one that reads like an error, or else the last one. */
export function likelyCause({ lines }: Pick<Evidence, "lines">): string | undefined {
  const texts = lines.map((it) => plain(it.text)).filter((it) => it.trim() !== "");
  // The frames of a stack trace are indented.
  return (texts.findLast((it) => /^\S/.test(it) && /panic|fatal|error|exception/i.test(it)) ?? texts.at(-1))?.trim();
}
