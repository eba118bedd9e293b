// Shortens the differences in an app's `files`, whose values are whole files.
import { type Difference, type Json, differences, isObject } from "./diff.ts";

/** Replaces a file's content with its size, or with the lines from its first to its last change. */
export function withoutWholeFiles(change: Difference): Difference[] {
  const { path, before, after } = change;
  if (path !== "files" && !path.startsWith("files./")) return [change];
  if (isObject(before) !== isObject(after) && (before === undefined || after === undefined)) {
    return differences(before ?? {}, after ?? {}, path).flatMap(withoutWholeFiles);
  }
  const isBinary = path.endsWith(".base64");
  if (!isBinary && !path.endsWith(".content")) return [change];
  if (!isBinary && typeof before === "string" && typeof after === "string") return [{ path, ...differingLines(before, after) }];
  const size = (text: Json) => `${isBinary ? Math.floor((String(text).replace(/=+$/, "").length * 3) / 4) : new Blob([String(text)]).size} bytes`;
  return [{ path, ...(before === undefined ? {} : { before: size(before) }), ...(after === undefined ? {} : { after: size(after) }) }];
}

function differingLines(before: string, after: string): { before: string; after: string } {
  const [old, next] = [before.split("\n"), after.split("\n")];
  const shared = Math.min(old.length, next.length);
  let [start, end] = [0, 0];
  while (start < shared && old[start] === next[start]) start++;
  while (start + end < shared && old[old.length - 1 - end] === next[next.length - 1 - end]) end++;
  return { before: old.slice(start, old.length - end).join("\n"), after: next.slice(start, next.length - end).join("\n") };
}
