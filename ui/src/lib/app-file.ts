// Interprets the server's expansion of an app file.
import type { Expansion, FileDiagnostic } from "../api/types.ts";

/** The start and end of a diagnostic in `text`. The server counts characters, and the editor UTF-16 code units. */
export function rangeOf(text: string, { line, column, length }: FileDiagnostic): [number, number] {
  const lines = text.split("\n");
  const characters = [...(lines[line - 1] ?? "")];
  const lineStart = lines.slice(0, line - 1).reduce((sum, it) => sum + it.length + 1, 0);
  const offset = (n: number): number => lineStart + characters.slice(0, Math.max(0, n)).join("").length;
  return [offset(column - 1), offset(column - 1 + Math.max(1, length))];
}

/** Whether the file describes more than one app's definition, so that only a deploy request can apply it. */
export const needsDeploy = ({ request, definitions }: Expansion): boolean =>
  definitions.length > 1 || Object.keys(request ?? {}).some((name) => name !== "apps");

/** Adds an error unless the file defines the app that is being edited. */
export function requireApp(expansion: Expansion, id: string): Expansion {
  if (!expansion.request || expansion.definitions.some((it) => it.id === id)) return expansion;
  const message = `the file must define ${id}; an app cannot be renamed`;
  return { ...expansion, request: undefined, errors: [{ line: 0, column: 0, length: 0, message }] };
}
