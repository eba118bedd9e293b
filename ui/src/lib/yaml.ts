// Reads YAML as JSON data, for display. The server reads the files that are deployed.
import { parseDocument } from "yaml";
import type { Json } from "./diff.ts";

/** The data of a document, or nothing if it is invalid. */
export function readYaml(text: string): Json | undefined {
  const document = parseDocument(text, { stringKeys: true });
  // A warning, such as an unknown tag, means that a value would not be what the user wrote.
  if (document.errors.length + document.warnings.length > 0) return undefined;
  try {
    // The copy fails on a circular alias.
    return JSON.parse(JSON.stringify(document.toJS())) as Json;
  } catch {
    return undefined;
  }
}
