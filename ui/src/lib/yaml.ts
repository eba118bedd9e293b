// Reads and prints JSON data as YAML, with the position of each field.
import { isMap, isNode, isScalar, isSeq, parseDocument, stringify } from "yaml";
import type { Json } from "./diff.ts";

/** Places are named as the API names fields: `/container/portMappings(0)/hostPort`. */
export type YamlResult = { ok: true; value: Json; places: Map<string, [number, number]> } | { ok: false; at: number; why: string };

export const printYaml = (value: unknown): string => stringify(value, { lineWidth: 0, aliasDuplicateObjects: false });

export function readYaml(text: string): YamlResult {
  const document = parseDocument(text, { prettyErrors: false, stringKeys: true });
  // A warning, such as an unknown tag, means that a value would not be what the user wrote.
  const problem = document.errors[0] ?? document.warnings[0];
  if (problem) return { ok: false, at: problem.pos[0], why: problem.code === "MULTIPLE_DOCS" ? "expected a single YAML document" : problem.message };
  const places = new Map<string, [number, number]>();
  let notFinite: number | undefined;
  const visit = (node: unknown, path: string): void => {
    if (!isNode(node) || !node.range) return;
    places.set(path || "/", [node.range[0], node.range[1]]);
    if (isScalar(node) && typeof node.value === "number" && !Number.isFinite(node.value)) notFinite ??= node.range[0];
    if (isMap(node)) for (const { key, value } of node.items) visit(value, `${path}/${isScalar(key) ? String(key.value) : ""}`);
    if (isSeq(node)) for (const [n, item] of node.items.entries()) visit(item, `${path}(${n})`);
  };
  visit(document.contents, "");
  if (notFinite !== undefined) return { ok: false, at: notFinite, why: "expected a finite number" };
  try {
    // The copy fails on a circular alias.
    return { ok: true, value: JSON.parse(JSON.stringify(document.toJS())) as Json, places };
  } catch {
    return { ok: false, at: 0, why: "an alias is undefined, circular or expands too often" };
  }
}
